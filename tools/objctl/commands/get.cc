// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/get.cc -- `objctl get`: an object becomes a file, written straight from the
// arena if it fits there. `objctl follow` gets it again whenever it changes.
#include <algorithm>
#include <chrono>
#include <cstring>
#include <functional>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/commands/get_folder.hh"
#include "tools/objctl/commands/get_ranges.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/io/output_file.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/io/stored_files.hh"
#include "tools/objctl/pages/cluster_pages.hh"
#include "tools/objctl/term/progress.hh"
#include "tools/objctl/term/screen.hh"

namespace objctl {
namespace {

// The first wait for an object that is known to be somewhere. The next ones are longer, since a
// pull that is given up begins anew.
constexpr int32_t kFirstWaitMs = 60'000;
constexpr int32_t kLongestWaitMs = kFirstWaitMs << 10;
constexpr size_t kChunkBytes = size_t{8} << 20;
// How far to look for a zero byte, the mark of data that is no text.
constexpr size_t kPeekBytes = 4096;

std::span<const std::byte> bytes_of(const obj_view& view, const GetOptions& options) {
  if (options.metadata_only) {
    return {static_cast<const std::byte*>(view.metadata), view.metadata_bytes};
  }
  return {static_cast<const std::byte*>(view.data), view.data_bytes};
}

bool looks_binary(std::span<const std::byte> bytes) {
  return std::memchr(bytes.data(), 0, bytes.size()) != nullptr;
}

// Returns the bytes of the output at an offset. They are valid until the next call.
using ChunkSource =
    std::function<Outcome<std::span<const std::byte>>(uint64_t offset, size_t size_bytes)>;

Outcome<void> write_to(OutputFile& output, uint64_t size_bytes, const ChunkSource& source,
                       const GetOptions& options) {
  Progress progress(output.label(), size_bytes, Progress::unless(options.no_progress));
  for (uint64_t offset = 0; offset < size_bytes; offset += kChunkBytes) {
    const auto chunk = source(offset, std::min(size_bytes - offset, kChunkBytes));
    if (Interruption::noted()) return interrupted(output.label());
    if (!chunk) return std::unexpected(chunk.error());
    OBJ_DO(write_whole(output.fd(), *chunk, output.label()));
    progress.advance(chunk->size());
  }
  return {};
}

// In this node's storage, being made here, or on another node. Fails if it is missing or lost.
Outcome<bool> is_known(const Session& session, const ObjectName& object) {
  obj_info info = {};
  if (obj_stat(session.get(), &object.id, &info) == OBJ_OK) return true;
  const Outcome<Json> locations = location_report(session, object);
  if (locations.has_value()) {
    const Json& state = field(*locations, "state");
    if (!state.is_string()) return is_somewhere(*locations);
    return std::unexpected(
        Failure{state == "lost" ? OBJ_ELOST : OBJ_EUNAVAILABLE, "get " + object.spelling,
                "it is " + as_text(state) + ": " + as_text(field(*locations, "note"))});
  }
  OBJ_TRY(const Json status, status_report(session, 0));
  const bool is_alone = !field(status, "cluster").is_object();
  if (is_alone) return false;
  const Failure& why = locations.error();
  return std::unexpected(Failure{why.status, "get " + object.spelling, why.cause});
}

Outcome<obj_view> get(const Session& session, const ObjectName& object, int32_t timeout_ms,
                      bool if_exists = false) {
  obj_view view = {};
  const uint32_t flags = if_exists ? OBJ_GET_IF_EXISTS : 0;
  const int status =
      object.ticket ? obj_get_by_ticket(session.get(), &*object.ticket, timeout_ms, flags, &view)
                    : obj_get_with(session.get(), &object.id, timeout_ms, flags, &view);
  if (status != OBJ_OK) return library_failure(status, "get " + object.spelling);
  return view;
}

// Without a time limit of the user's: as long as somebody has the object, and no longer.
Outcome<obj_view> get_known(const Session& session, const ObjectName& object, bool as_json) {
  for (int32_t wait_ms = 0;; wait_ms = std::clamp(wait_ms * 2, kFirstWaitMs, kLongestWaitMs)) {
    Outcome<obj_view> view = get(session, object, wait_ms);
    if (view.has_value()) return view;
    const int status = view.error().status;
    const bool may_come = status == OBJ_ENOTFOUND || status == OBJ_ETIMEOUT;
    if (!may_come) return view;
    OBJ_TRY(const bool is_to_come, is_known(session, object));
    if (!is_to_come) return view;
    if (wait_ms == 0 || as_json) continue;  // a program reads an end, not how it is going
    Failure so_far = view.error();
    so_far.cause += "; still waiting";
    complain(failure_line(so_far, false));
  }
}

Outcome<obj_view> get_as_asked(const Session& session, const GetOptions& options,
                               const GlobalOptions& global) {
  if (global.timeout_ms) return get(session, options.object, *global.timeout_ms, options.if_exists);
  if (options.if_exists || options.object.ticket) {
    Outcome<obj_view> view = get(session, options.object, kFirstWaitMs, true);
    if (view.has_value() || view.error().status != OBJ_ETIMEOUT) return view;
  }
  return get_known(session, options.object, global.json);
}

// The search for a folder may have waited for a silent node. Only whole seconds count, so that a
// quick search does not use up a short limit.
GlobalOptions with_time_left(GlobalOptions global, std::chrono::steady_clock::time_point start) {
  const std::chrono::milliseconds waited =
      std::chrono::floor<std::chrono::seconds>(std::chrono::steady_clock::now() - start);
  if (global.timeout_ms && *global.timeout_ms > 0) {
    global.timeout_ms =
        static_cast<int32_t>(std::max<int64_t>(*global.timeout_ms - waited.count(), 1));
  }
  return global;
}

Outcome<RangeBytes> get_ranges(const Session& session, const GetOptions& options,
                               std::optional<int32_t> timeout_ms) {
  const uint32_t flags = options.if_exists ? OBJ_RANGE_NO_WAIT : 0;
  Outcome<RangeBytes> read = read_ranges(session, options, timeout_ms.value_or(0), flags);
  if (read.has_value() || timeout_ms) return read;
  const int status = read.error().status;
  if (status != OBJ_ENOTFOUND && status != OBJ_ETIMEOUT) return read;
  OBJ_TRY(const bool is_to_come, is_known(session, options.object));
  if (!is_to_come) {
    return std::unexpected(Failure{OBJ_ENOTFOUND, read.error().what,
                                   "no node has it; with --timeout, objctl waits for a put"});
  }
  return read_ranges(session, options, OBJ_FOREVER, OBJ_RANGE_NO_WAIT);
}

// `mode` is that of the stored file, or 0.
Outcome<int> deliver(uint64_t size_bytes, const ChunkSource& source, uint32_t mode,
                     const GetOptions& options, const GlobalOptions& global) {
  const std::string what = "get " + options.object.spelling;
  if (options.file.empty() && is_terminal(STDOUT_FILENO)) {
    OBJ_TRY(const auto head, source(0, std::min(size_bytes, kPeekBytes)));
    if (looks_binary(head)) {
      return std::unexpected(Failure{
          OBJ_EINVAL, what, "binary data could upset the terminal; name a FILE, or - to insist"});
    }
  }
  const Interruption interruption;
  const auto start = std::chrono::steady_clock::now();
  OBJ_TRY(OutputFile output, OutputFile::open(options.file.empty() ? "-" : options.file, mode));
  OBJ_DO(write_to(output, size_bytes, source, options));
  OBJ_DO(output.commit(options.sync));
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  // Where the object itself goes to standard output there is no room for a report.
  if (global.json && output.fd() != STDOUT_FILENO) {
    OBJ_DO(print(json_line({{"id", id_text(options.object.id)},
                            {"file", options.file},
                            {"bytes", size_bytes},
                            {"seconds", took.count()}})));
  }
  return kExitOk;
}

Outcome<int> deliver(std::span<const std::byte> bytes, uint32_t mode, const GetOptions& options,
                     const GlobalOptions& global) {
  const auto source = [&](uint64_t offset, size_t count) { return bytes.subspan(offset, count); };
  return deliver(bytes.size(), source, mode, options, global);
}

// For a file in parts, and for an object that does not fit into the arena.
Outcome<int> deliver_by_ranges(const Session& session, const GetOptions& options,
                               const GlobalOptions& global) {
  const std::string what = "get " + options.object.spelling;
  obj_item item = {};
  const int status = obj_describe_item(session.get(), &options.object.id, OBJ_CLUSTER, &item);
  if (status != OBJ_OK) return library_failure(status, what);
  const StoredFiles files(session, global);
  const StoredFile file = StoredFile::of(options.object, item);
  if (options.metadata_only) {
    OBJ_TRY(const std::string metadata, files.read_metadata(file));
    return deliver(std::as_bytes(std::span(metadata)), 0, options, global);
  }
  OBJ_TRY(const RangeBytes chunk, RangeBytes::allocate(kChunkBytes, what));
  const auto source = [&](uint64_t offset, size_t count) -> Outcome<std::span<const std::byte>> {
    OBJ_DO(files.read(file, offset, {chunk.memory.get(), count}));
    return chunk.bytes().first(count);
  };
  return deliver(file.size_bytes, source, file.mode, options, global);
}

// Of this node's copy. 0: it has none.
uint32_t stored_mode(const Session& session, const GetOptions& options) {
  obj_item item = {};
  if (!can_take_folder(options)) return 0;
  return obj_describe_item(session.get(), &options.object.id, 0, &item) == OBJ_OK ? item.mode : 0;
}

Outcome<int> run_get(const GetOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  if (!options.ranges.empty()) {
    OBJ_TRY(const RangeBytes read, get_ranges(session, options, global.timeout_ms));
    return deliver(read.bytes(), 0, options, global);
  }
  // The search for a folder costs messages. So it comes first only where a get would wait for a
  // put, or would find the empty object that marks a folder.
  const bool is_folder_first =
      can_take_folder(options) && (global.timeout_ms || options.object.spelling.ends_with('/'));
  const auto start = std::chrono::steady_clock::now();
  const bool waits = global.timeout_ms.value_or(0) != 0 && !options.if_exists;
  if (is_folder_first) {
    OBJ_TRY(const bool is_done, get_folder(session, options, global, waits));
    if (is_done) return kExitOk;
  }
  const Outcome<obj_view> got = get_as_asked(session, options, with_time_left(global, start));
  if (!got && (!is_folder_first || waits) &&
      (got.error().status == OBJ_ENOTFOUND || got.error().status == OBJ_ETIMEOUT)) {
    OBJ_TRY(const bool is_done, get_folder(session, options, with_time_left(global, start), false));
    if (is_done) return kExitOk;
  }
  if (!got && got.error().status == OBJ_ETOOLARGE)
    return deliver_by_ranges(session, options, global);
  OBJ_TRY(const obj_view view, got);
  return deliver(bytes_of(view, options), stored_mode(session, options), options, global);
}

// With --name the only positional argument is the file.
Problem finish_get(GetOptions& options) {
  for (const std::string& text : options.range_texts) {
    const auto range = byte_range_from(text);
    if (!range) return "--range: `" + text + "` is not OFFSET:LENGTH, as in 1M:4K";
    options.ranges.push_back(*range);
  }
  const std::string first = options.first_word.value_or("");
  if (!options.name.empty()) {
    if (!options.file.empty()) return "with --name only one FILE may follow";
    // A script's variable that is not set must not become standard output.
    if (options.first_word && first.empty()) return "FILE: `` must not be empty";
    options.object = object_named(options.name);
    options.file = first;
    return {};
  }
  if (first.empty()) return "an ID or --name is required";
  const auto object = object_name_from(first);
  if (!object)
    return "ID: `" + first + "` is neither 32 hex digits nor name:NAME nor an intact ticket";
  options.object = *object;
  return {};
}

struct FollowOptions {
  ObjectName object{};
  uint64_t after = 0;
  uint64_t count = UINT64_MAX;
};

Outcome<void> print_as_line(const obj_view& view, const std::string& what) {
  const std::string_view text(static_cast<const char*>(view.data), view.data_bytes);
  if (text.substr(0, kPeekBytes).contains('\0') && is_terminal(STDOUT_FILENO)) {
    return std::unexpected(
        Failure{OBJ_EINVAL, what, "binary data could upset the terminal; use a pipe, or --json"});
  }
  OBJ_DO(print(text));
  return print(text.ends_with('\n') ? "" : "\n");
}

// There is nothing to tidy up, so signals kill as usual.
Outcome<int> run_follow(const FollowOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  const std::string what = "follow " + options.object.spelling;
  uint64_t version = options.after;
  for (uint64_t printed = 0; printed < options.count; printed++) {
    obj_view view = {};
    const int status = obj_get_newer(session.get(), &options.object.id, version,
                                     global.timeout_ms.value_or(OBJ_FOREVER),
                                     global.json ? nullptr : &view, &version);
    if (status != OBJ_OK) return library_failure(status, what);
    if (global.json) {
      OBJ_DO(print(json_line({{"id", id_text(options.object.id)}, {"version", version}})));
    } else {
      OBJ_DO(print_as_line(view, what));
      obj_release(session.get(), &view);
    }
  }
  return kExitOk;
}

}  // namespace

void add_get_command(CommandTable& table) {
  const auto [app, options] =
      table.add({"get", "Write an object to a file, or get a folder",
                 "  objctl get name:model-7 model.bin\n"
                 "  objctl get name:models/bert/ ./bert\n"
                 "  objctl get name:model-7 --range 1G:4K part.bin\n"
                 "  objctl get --name model-7 --timeout 5000 - | sha256sum\n"},
                run_get, finish_get);
  add_text(app, "ID", options.first_word, "The object: 32 hex digits, name:NAME or a ticket")
      ->type_name("");
  app.add_option("FILE", options.file, "Where to; - or nothing is standard output")
      ->check(is_not_empty())
      ->type_name("");
  app.add_option("--name", options.name, "The object's name, instead of ID")
      ->check(is_not_empty())
      ->type_name("NAME");
  app.add_flag("--metadata", options.metadata_only, "Write the metadata instead of the data");
  app.add_flag("--if-exists", options.if_exists,
               "Fail as soon as no node has it, also with --timeout");
  app.add_option("--range", options.range_texts, "Only these bytes, and leave no copy on this node")
      ->allow_extra_args(false)
      ->excludes("--metadata")
      ->type_name("OFFSET:[LENGTH]");
  app.add_flag("--partial", options.partial, "Take the files of a folder that is not whole");
  app.add_flag("--delete", options.removes_others, "Remove the local files that the folder lacks")
      ->excludes("--partial");
  app.add_flag("--merge", options.keeps_others, "Keep the local files that the folder lacks")
      ->excludes("--delete");
  app.add_flag("--sync", options.sync, "Return when the file is safe on disk");
  add_no_progress(app, options.no_progress);
}

void add_follow_command(CommandTable& table) {
  const auto [app, options] =
      table.add({"follow", "Print an object, and again whenever it is replaced",
                 "  objctl follow name:progress\n"
                 "  objctl follow name:model --json --after \"$version\" --count 1\n"},
                run_follow);
  app.add_option("ID", options.object, "The object: 32 hex digits or name:NAME")
      ->required()
      ->check(is_object_name())
      ->type_name("");
  app.add_option("--after", options.after, "Only versions above this one")
      ->transform(is_version())
      ->type_name("VERSION");
  app.add_option("--count", options.count, "End after this many values")
      ->check(is_count())
      ->type_name("COUNT");
}

}  // namespace objctl
