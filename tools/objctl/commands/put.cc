// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put.cc -- `objctl put`: a file becomes an object, read straight into the
// arena.
#include "tools/objctl/commands/put.hh"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cmath>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>

#include "tools/job_store.hh"
#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/input.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {
namespace {

using Clock = std::chrono::steady_clock;

// Replicas also get the time that their bytes take at 10 MB/s.
constexpr uint64_t kSlowBytesPerMs = 10000;

// A mode that says no more than a new file's is not worth its bytes.
uint32_t mode_worth_storing(const Input& input) {
  constexpr uint32_t kReadable = S_IRGRP | S_IROTH;
  return (input.mode() & (kReadable | S_IXUSR)) == kReadable ? 0 : input.mode();
}

// Puts an object that is filled in place. Its end aborts the object of a put that has failed.
struct ObjectWriter {
  Outcome<void> put(const PutOptions& options, Input& input, const std::string& metadata,
                    const GlobalOptions& global) {
    const int32_t timeout_ms =
        global.timeout_ms.value_or(default_timeout_ms(options, input.size_bytes()));
    const std::string what = "put " + object.spelling;
    obj_put_options how = library_options(options);
    how.mode = mode_worth_storing(input);
    const auto create = [&](obj_request** request) {
      return obj_create_with_async(session.get(), &object.id, input.size_bytes(), metadata.size(),
                                   timeout_ms, &how, &buffer, request);
    };
    const auto seal = [&](obj_request** request) {
      return obj_seal_async(session.get(), &buffer, request);
    };
    const Outcome<void> created = await_request(session.get(), what, timeout_ms, create);
    const bool needs_parts =
        !created && created.error().status == OBJ_ETOOLARGE && how.name != nullptr;
    if (!needs_parts) OBJ_DO(created);
    Progress progress(input.label(), input.size_bytes(), Progress::unless(options.no_progress));
    if (needs_parts) {
      OBJ_DO(put_file(session, how, input, metadata, timeout_ms, progress, global));
      return {};
    }
    if (!metadata.empty()) std::memcpy(buffer.metadata, metadata.data(), metadata.size());
    OBJ_DO(input.copy_to({static_cast<std::byte*>(buffer.data), input.size_bytes()}, progress));
    OBJ_DO(input.check_unchanged());
    return await_request(session.get(), what, timeout_ms, seal);
  }

  // An interrupted request borrows these two until the session ends.
  const ObjectName object;
  obj_buffer buffer;
  const Session session;
};

// The store that objrun has started for a job ends with the job's scope anyway.
bool is_in_jobs_own_scope(const GlobalOptions& global) {
  const auto variable = [](const char* name) -> std::string_view {
    const char* const value = std::getenv(name);
    return value != nullptr ? value : "";
  };
  const std::string_view socket = global.socket.empty() ? variable("OBJD_SOCKET") : global.socket;
  return !socket.empty() && socket == variable(objtool::kOwnSocketVariable) &&
         variable("OBJD_SCOPE") == objtool::kOwnStoreScope;
}

Outcome<int> run_put(const PutOptions& options, const GlobalOptions& global) {
  std::error_code ignored;
  if (options.file != "-" && std::filesystem::is_directory(options.file, ignored)) {
    return put_folder(options, global);
  }
  if (options.removes_others) {
    return std::unexpected(
        Failure{OBJ_EINVAL, "put " + options.file, "--delete needs a folder: pass --replace"});
  }
  // Whatever can fail without objd fails first.
  OBJ_TRY(Input input, Input::open(options.file));
  OBJ_TRY(const std::string metadata, metadata_of(options));
  const ObjectName object = options.object.value_or(random_object());
  OBJ_TRY(Session opened, Session::open(global, Session::Access::kWrite));
  ObjectWriter writer{object, {}, std::move(opened)};
  const Session& session = writer.session;
  const Interruption interruption;
  if (!input.has_size()) {
    OBJ_DO(input.measure(size_bytes_max(session), Progress::unless(options.no_progress)));
  }

  const auto start = Clock::now();
  OBJ_DO(writer.put(options, input, metadata, global));
  const std::chrono::duration<double> took = Clock::now() - start;
  const std::string id = id_text(object.id);
  std::signal(SIGPIPE, SIG_IGN);  // who reads the id may be gone: print() fails then
  const auto printed = print(global.json ? json_line({{"id", id},
                                                      {"data_bytes", input.size_bytes()},
                                                      {"metadata_bytes", metadata.size()},
                                                      {"seconds", took.count()}})
                                         : id + "\n");
  if (printed) return kExitOk;
  // Nobody would know its name. The old value of a replace is gone, so the new one stays.
  if (!options.replace && !options.if_version) obj_delete(session.get(), &object.id);
  return std::unexpected(printed.error());
}

Problem finish_put(PutOptions& options) {
  options.name = options.object ? name_in(*options.object) : "";
  if (options.name.size() > OBJ_NAME_BYTES_MAX) return "a name has at most 1024 bytes: shorten it";
  options.replace = options.replace || options.removes_others;
  return check_put_options(options);
}

}  // namespace

Outcome<uint64_t> put_file(const Session& session, obj_put_options how, Input& input,
                           const std::string& metadata, int32_t timeout_ms, Progress& progress,
                           const GlobalOptions& global) {
  const std::string what = std::string("put name:") + how.name;
  const bool has_jobs_scope =
      how.scope == nullptr || std::string_view(how.scope) == objtool::kOwnStoreScope;
  if (has_jobs_scope && is_in_jobs_own_scope(global) &&
      input.size_bytes() > size_bytes_max(session) / 2)
    how.scope = "";  // a file in parts can have none
  obj_file_options options = OBJ_FILE_OPTIONS_INIT;
  options.size_bytes = input.size_bytes();
  options.metadata = metadata.data();
  options.metadata_bytes = metadata.size();
  options.is_cancelled = [](void*) { return Interruption::noted() ? 1 : 0; };
  obj_file* created = nullptr;
  int status = obj_file_create(session.get(), &how, &options, &created);
  std::unique_ptr<obj_file, decltype(&obj_file_abort)> file(created, obj_file_abort);
  while (status == OBJ_OK && obj_file_size(created) < options.size_bytes) {
    iovec room = {};
    status =
        obj_file_extend(created, options.size_bytes - obj_file_size(created), timeout_ms, &room);
    OBJ_DO(input.copy_to({static_cast<std::byte*>(room.iov_base), room.iov_len}, progress));
  }
  OBJ_DO(input.check_unchanged());
  uint64_t version = 0;
  if (status == OBJ_OK) status = obj_file_close(created, timeout_ms, &version);
  if (status == OBJ_OK) return (void)file.release(), version;
  auto failure = Interruption::noted() ? interrupted(what) : library_failure(status, what);
  failure.error().may_have_changed = obj_outcome_unknown() != 0;
  return failure;
}

Outcome<std::string> metadata_of(const PutOptions& options) {
  if (!options.metadata.starts_with('@')) return options.metadata;
  const std::string path = options.metadata.substr(1);
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY));
  if (!file.is_open()) return system_failure(errno, "--metadata " + options.metadata);
  Spool spool;
  Progress silent(path, 0, Progress::Shown::kNever);
  OBJ_DO(spool.collect(file.get(), OBJ_METADATA_BYTES_MAX, path, silent));
  std::string text(spool.bytes().size(), '\0');
  if (!text.empty()) std::memcpy(text.data(), spool.bytes().data(), text.size());
  return text;
}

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

int32_t default_timeout_ms(const PutOptions& options, uint64_t size_bytes) {
  const uint32_t transfers = std::max(options.replicas, 1U) - 1 + (options.durable ? 1 : 0);
  const uint64_t copy_ms = size_bytes / kSlowBytesPerMs * transfers;
  return static_cast<int32_t>(std::min<uint64_t>(kPutTimeoutMs + copy_ms, INT32_MAX));
}

obj_put_options library_options(const PutOptions& options) {
  obj_put_options how = OBJ_PUT_OPTIONS_INIT;
  how.flags = (options.cache ? OBJ_PUT_CACHE : 0) | (options.durable ? OBJ_PUT_DURABLE : 0) |
              (options.replace ? OBJ_PUT_REPLACE : 0) |
              (options.if_version ? OBJ_PUT_IF_VERSION : 0);
  if (options.if_version && options.inherits) how.flags |= OBJ_PUT_KEEP_TTL;
  how.if_version = options.if_version.value_or(0);
  how.replicas = options.replicas;
  how.ttl_ms = static_cast<uint64_t>(std::ceil(options.ttl_s * 1000));
  if (!options.name.empty()) how.name = options.name.c_str();
  if (!options.scope.empty()) how.scope = options.scope.c_str();
  if (options.inherits) return how;
  how.replicas = std::max(how.replicas, 1U);
  if (!options.durable) how.flags |= OBJ_PUT_NOT_DURABLE;
  if (how.scope == nullptr) how.scope = std::getenv("OBJD_SCOPE");
  if (how.scope == nullptr) how.scope = "";
  return how;
}

void add_put_options(CLI::App& app, PutOptions& options) {
  app.add_option("--metadata", options.metadata, "Text to keep beside the data, or @FILE")
      ->type_name("TEXT|@FILE");
  app.add_flag("--cache", options.cache, "Let objd drop it when memory or storage is full");
  app.add_option("--scope", options.scope, "Free it when this scope ends")
      ->check(is_not_empty())
      ->type_name("NAME");
  app.add_option("--ttl", options.ttl_s, "Free it after this time")
      ->check(is_duration())
      ->type_name("SECONDS");
  app.add_option("--replicas", options.replicas, "Return when so many nodes keep it")
      ->transform(is_replica_count())
      ->type_name("N");
  app.add_flag("--durable", options.durable, "Return when each replica is in storage");
  app.add_flag("--replace", options.replace, "Take the place of the object with this id");
  app.add_flag("!--no-inherit", options.inherits,
               "Do not take over the old object's replicas, durability and scope");
  // These describe every put, so the help leaves them out.
  app.add_flag("--keep", options.says_keep)->group("");
  app.add_flag("--exclusive", options.says_exclusive)->group("");
  app.add_flag("--visible")->group("");
}

Problem check_put_options(const PutOptions& options) {
  if (options.cache && options.replicas > 1) return "--cache excludes --replicas above 1";
  if (options.cache && options.durable) return "--cache excludes --durable";
  if (options.cache && options.says_keep) return "--cache excludes --keep";
  if (options.says_exclusive && (options.replace || options.if_version))
    return "--exclusive excludes --replace and --if-version";
  return {};
}

void add_put_command(CommandTable& table) {
  const auto [app, options] =
      table.add({"put", "Store a file as an object, or a folder; prints its id",
                 "  objctl put model.bin --name model-7\n"
                 "  objctl put ./bert --name models/bert --delete\n"
                 "  tar c data | objctl put - --metadata '{\"kind\":\"tar\"}'\n"},
                run_put, finish_put);
  app.add_option("FILE", options.file, "A file or a folder; - is standard input")
      ->required()
      ->check(is_not_empty())
      ->type_name("");
  const auto set_id = [&object = options.object](const ObjectName& given) { object = given; };
  const auto set_name = [&object = options.object](const std::string& name) {
    object = object_named(name);
  };
  CLI::Option* const id =
      app.add_option_function<ObjectName>("--id", set_id, "Its id; otherwise a random one")
          ->check(is_object_name())
          ->type_name("ID");
  app.add_option_function<std::string>("--name", set_name, "Its name, from which the id follows")
      ->check(is_not_empty())
      ->type_name("NAME")
      ->excludes(id);
  add_put_options(app, options);
  app.add_flag("--delete", options.removes_others,
               "Replace a folder, and remove the stored files that it lacks");
  app.add_option("--if-version", options.if_version,
                 "Replace only this version; 0: only if there is no object")
      ->transform(is_version())
      ->type_name("VERSION");
  add_no_progress(app, options.no_progress);
}

}  // namespace objctl
