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

Outcome<void> put_input(ObjectWriter& writer, PutOptions options, const ObjectName& object,
                        Input& input, const std::string& metadata) {
  options.object = object;
  StoredFile old;
  if ((options.replace || options.if_version) &&
      writer.files().probe(object).data_bytes == sizeof(FileManifest)) {
    OBJ_TRY(old, writer.files().find(object));
    if (old.has_parts()) options.inherits = false;  // its scope ends with it
    if (old.has_parts() && !options.if_version) options.if_version = old.version;
  }
  const auto copy = [&](std::span<std::byte> data) {
    Progress progress(input.label(), data.size(), Progress::unless(options.no_progress));
    return input.copy_to(data, progress);
  };
  return writer.put(options, input.size_bytes(), metadata, copy, old);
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
  ObjectWriter writer(std::move(opened), global);
  const Session& session = writer.session();
  const Interruption interruption;
  if (!input.has_size()) {
    OBJ_DO(input.measure(size_bytes_max(session), Progress::unless(options.no_progress)));
  }

  const auto start = Clock::now();
  OBJ_DO(put_input(writer, options, object, input, metadata));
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

Outcome<void> ObjectWriter::put(const PutOptions& options, uint64_t size_bytes,
                                const std::string& metadata, const Fill& fill,
                                const StoredFile& old) {
  const int32_t timeout_ms = global_.timeout_ms.value_or(default_timeout_ms(options, size_bytes));
  const std::string what = "put " + options.object->spelling;
  id_ = options.object->id;
  const auto create = [&](obj_request** request) {
    const obj_put_options how = library_options(options);
    return obj_create_with_async(session_.get(), &id_, size_bytes, metadata.size(), timeout_ms,
                                 &how, &buffer_, request);
  };
  const auto seal = [&](obj_request** request) {
    return obj_seal_version_async(session_.get(), &buffer_, &sealed_, request);
  };
  const auto publish = [&]() -> Outcome<void> {
    OBJ_DO(await_request(session_.get(), what, timeout_ms, seal, &is_unknown_));
    version_ = sealed_;
    return {};
  };
  version_.reset();
  OBJ_DO(await_request(session_.get(), what, timeout_ms, create));
  if (!metadata.empty()) std::memcpy(buffer_.metadata, metadata.data(), metadata.size());
  OBJ_DO(fill({static_cast<std::byte*>(buffer_.data), size_bytes}));
  return options.if_version == old.version ? files().replace(old, publish) : publish();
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
