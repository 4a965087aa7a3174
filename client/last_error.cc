// SPDX-License-Identifier: Apache-2.0
#include "client/last_error.hh"

#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <new>
#include <string>
#include <string_view>

#include "base/utf8.hh"

namespace obj::client {
namespace {

// On the heap: thread-local storage of a library that may be loaded by dlopen() is scarce.
constinit thread_local char* sentence = nullptr;
constinit thread_local bool thread_is_ending = false;
constinit thread_local bool is_unknown_outcome = false;
constinit thread_local bool* unknown_entries = nullptr;  // owned
constinit thread_local size_t entry_count = 0;

struct FreeAtThreadExit {
  ~FreeAtThreadExit() {
    thread_is_ending = true;  // a later destructor of this thread may still fail
    std::free(sentence);
    sentence = nullptr;
    set_outcome_unknown(false);
  }
  void arm() {}
};
thread_local FreeAtThreadExit free_at_thread_exit;

char* own_sentence() {
  if (sentence == nullptr && !thread_is_ending) {
    free_at_thread_exit.arm();
    sentence = static_cast<char*>(std::malloc(kSentenceBytes));
  }
  return sentence;
}

// Names and paths may have any bytes, and programs print the sentence. Usually it allocates
// nothing.
void escape_in_place(char* text) {
  constexpr size_t kOvershootBytes = 16;  // of escaped_text(), and the NUL
  const std::string_view raw(text);
  size_t harmless = 0;
  while (harmless < raw.size()) {
    const bool is_ascii = raw[harmless] >= ' ' && raw[harmless] <= '~';
    const size_t length = is_ascii ? 1 : harmless_bytes(raw, harmless);
    if (length == 0) break;
    harmless += length;
  }
  if (harmless == raw.size()) return;
  try {
    const std::string shown = escaped_text(raw, kSentenceBytes - kOvershootBytes);
    text[shown.copy(text, kSentenceBytes - 1)] = '\0';
  } catch (const std::bad_alloc&) {
    text[harmless] = '\0';
  }
}

}  // namespace

Status fail(Status status, const char* format, ...) {
  set_outcome_unknown(false);
  char* const text = own_sentence();
  if (text == nullptr) return status;
  va_list arguments;
  va_start(arguments, format);
  std::vsnprintf(text, kSentenceBytes, format, arguments);
  va_end(arguments);
  escape_in_place(text);
  return status;
}

Status disconnected() {
  return fail(OBJ_EDISCONNECTED,
              "objd is gone: this client reconnects at its next call, once objd is back");
}

const char* last_error() { return sentence != nullptr ? sentence : "no error"; }

// fail() has armed the destructor that frees the entries.
void set_outcome_unknown(bool is_unknown, std::unique_ptr<bool[]> entries, size_t count) {
  delete[] unknown_entries;
  is_unknown_outcome = is_unknown;
  unknown_entries = thread_is_ending ? nullptr : entries.release();
  entry_count = unknown_entries != nullptr ? count : 0;
}

bool is_outcome_unknown() { return is_unknown_outcome; }

bool is_outcome_unknown(size_t entry) {
  return entry < entry_count ? unknown_entries[entry] : is_unknown_outcome;
}

}  // namespace obj::client
