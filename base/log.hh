// SPDX-License-Identifier: Apache-2.0
// base/log.hh -- one line an event, key=value.
//
//   log::debug("session_open", {{"session", 7}, {"pid", 4711}, {"name", "train.py"}});
//   -> 2026-11-22T16:00:00.123Z debug event=session_open session=7 pid=4711 name=train.py
//
// The log limits the lines of each event, so callers need no limit of their own. All functions may
// be called from any thread. See "The log" in docs/internals/threads.md.
#pragma once

#include <concepts>
#include <initializer_list>
#include <string>
#include <string_view>

#include "base/result.hh"

namespace obj::log {

enum class Level : unsigned char { kDebug, kInfo, kWarn, kError };

// One key=value. Values with spaces, quotes, control characters or bytes that are not UTF-8 are
// quoted and escaped, so that a client's name cannot forge a line. A value is cut after 4 KiB.
struct Field {
  Field(std::string_view name, std::string_view text) : key(name), value(text) {}
  Field(std::string_view name, const char* text) : key(name), value(text) {}
  Field(std::string_view name, const std::string& text) : key(name), value(text) {}
  Field(std::string_view name, bool flag) : key(name), value(flag ? "true" : "false") {}
  Field(std::string_view name, std::integral auto number)
      : key(name), value(std::to_string(number)) {}
  Field(std::string_view name, double number) : key(name), value(std::to_string(number)) {}
  // "out of memory, errno 12 (Cannot allocate memory) in mmap".
  Field(std::string_view name, const Error& error);

  std::string_view key;
  std::string value;
};

using Fields = std::initializer_list<Field>;

// Where lines go: a file (appended); if `path` is empty, where they went before, which is standard
// error at first. At any time. False if the file cannot be opened; lines then go on as before.
bool open(Level least, const std::string& path);

// From now on. May be called at any time.
void set_level(Level least);

// From now on a thread of the log writes the lines, so that a stalled reader stops nobody. Its
// queue is bounded, and what does not fit is dropped and counted. Before this call, callers write
// their lines themselves. REQUIRES: the process never forks without an exec.
void write_in_background();

// Waits for the queued lines, unless their reader has stalled. exit() calls it; call it before an
// exec or _Exit().
void flush();

// An event gets 20 lines at once, and then one every 3 s. Each `subject` of an event has that
// allowance to itself. A line says in `left_out` how many before it were left out. Debug lines have
// no limit.
void write(Level level, std::string_view event, Fields fields, std::string_view subject = {});

// For a condition that is noticed again and again until somebody mends it. It gets one line a
// minute for each `cause`, within the limit of the event.
void remind(Level level, std::string_view event, Fields fields, std::string_view cause = {});

inline void debug(std::string_view event, Fields fields = {}) {
  write(Level::kDebug, event, fields);
}
inline void info(std::string_view event, Fields fields = {}) { write(Level::kInfo, event, fields); }
inline void warn(std::string_view event, Fields fields = {}) { write(Level::kWarn, event, fields); }
inline void error(std::string_view event, Fields fields = {}) {
  write(Level::kError, event, fields);
}

}  // namespace obj::log
