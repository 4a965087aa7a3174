// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put.cc -- `objctl put`: a file becomes an object, read straight into the
// arena.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>

#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/input.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/term/size_text.hh"
#include "tools/objctl/io/spool.hh"

namespace objctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr int32_t kTimeoutMs = 10000;  // for room
constexpr int32_t kTickMs = 100;       // how often signals are looked for

Progress::Shown shown(const PutOptions& options) {
  return options.no_progress ? Progress::Shown::kNever : Progress::Shown::kAuto;
}

Outcome<std::string> metadata_of(const PutOptions& options) {
  if (!options.metadata.starts_with('@')) return options.metadata;
  const std::string path = options.metadata.substr(1);
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY));
  if (!file.is_open()) return system_failure(errno, "--metadata " + options.metadata);
  Spool spool;
  Progress silent(path, 0, Progress::Shown::kNever);
  OBJCTL_DO(spool.collect(file.get(), OBJ_METADATA_BYTES_MAX, path, silent));
  std::string text(spool.bytes().size(), '\0');
  if (!text.empty()) std::memcpy(text.data(), spool.bytes().data(), text.size());
  return text;
}

// No object can be larger than the arena; if objd does not say how large that is, half of memory.
uint64_t size_bytes_max(const Session& session) {
  const auto text = session.status(0);
  if (text.has_value()) {
    const Json status = Json::parse(*text, nullptr, false);
    if (const auto capacity = as_count(field(status, "arena", "capacity_bytes"))) return *capacity;
  }
  const long pages = ::sysconf(_SC_PHYS_PAGES);
  const long page_bytes = ::sysconf(_SC_PAGESIZE);
  return static_cast<uint64_t>(pages) * static_cast<uint64_t>(page_bytes) / 2;
}

// obj_create(), which a signal ends: room may never come. After a failure the session may still
// hold `object` and `buffer`.
Outcome<void> create(const Session& session, const ObjectName& object, uint64_t data_bytes,
                     uint64_t metadata_bytes, int32_t timeout_ms, obj_buffer& buffer) {
  const std::string what = "put " + object.spelling;
  const auto patience = patience_for(timeout_ms);
  const auto start = Clock::now();
  obj_request* request = nullptr;
  int status = obj_create_async(session.get(), &object.id, data_bytes, metadata_bytes, timeout_ms,
                                &buffer, &request);
  while (request != nullptr) {
    if (Interruption::noted()) return interrupted(what);
    if (patience && Clock::now() - start > *patience) return unanswered(what);
    status = obj_wait_all(session.get(), &request, 1, kTickMs, nullptr);
  }
  if (status != OBJ_OK) return library_failure(status, what);
  return {};
}

// Until it is sealed nobody sees the object; after any failure the session's end aborts it.
Outcome<void> fill(const Session& session, const ObjectName& object, Input& input,
                   const std::string& metadata, const PutOptions& options, obj_buffer& buffer) {
  if (!metadata.empty()) std::memcpy(buffer.metadata, metadata.data(), metadata.size());
  Progress progress(input.label(), input.size_bytes(), shown(options));
  OBJCTL_DO(input.copy_to({static_cast<std::byte*>(buffer.data), input.size_bytes()}, progress));
  const int status = obj_seal(session.get(), &buffer);
  if (status != OBJ_OK) return library_failure(status, "put " + object.spelling);
  return {};
}

ObjectName random_name() {
  ObjectName object;
  obj_id_random(&object.id);
  object.spelling = id_text(object.id);
  return object;
}

}  // namespace

Outcome<int> run(const PutOptions& options, const GlobalOptions& global) {
  // Whatever can fail without objd fails first.
  OBJCTL_TRY(Input input, Input::open(options.file));
  OBJCTL_TRY(const std::string metadata, metadata_of(options));
  const ObjectName object = options.object.value_or(random_name());
  obj_buffer buffer = {};
  OBJCTL_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  const Interruption interruption;
  if (!input.has_size()) OBJCTL_DO(input.measure(size_bytes_max(session), shown(options)));

  const auto start = Clock::now();
  OBJCTL_DO(create(session, object, input.size_bytes(), metadata.size(),
                   global.timeout_ms.value_or(kTimeoutMs), buffer));
  OBJCTL_DO(fill(session, object, input, metadata, options, buffer));
  const std::chrono::duration<double> took = Clock::now() - start;
  const std::string id = id_text(object.id);
  std::signal(SIGPIPE, SIG_IGN);  // who reads the id may be gone: print() fails then
  const auto printed = print(global.json ? json_line({{"id", id},
                                                      {"data_bytes", input.size_bytes()},
                                                      {"metadata_bytes", metadata.size()},
                                                      {"seconds", took.count()}})
                                         : id + "\n");
  if (printed) return kExitOk;
  obj_delete(session.get(), &object.id);  // nobody would know its name
  return std::unexpected(printed.error());
}

}  // namespace objctl
