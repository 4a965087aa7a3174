// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/read_ranges.cc -- `objctl read-ranges`: ranges of many objects into files.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/commands/get_ranges.hh"
#include "tools/objctl/io/batch_list.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/io/output_file.hh"

namespace objctl {
namespace {

struct ReadRangesOptions {
  std::string list;  // "-": standard input
  bool if_exists = false;
};

constexpr int32_t kRangesTimeoutMs = 60'000;

struct ListedRange {
  std::string what() const { return "read " + object.spelling + " into " + file; }

  ObjectName object;
  ByteRange wanted;
  std::string file;
  std::optional<uint64_t> object_bytes{};  // if it was asked for ahead of the range
  bool has_failed = false;
};

// The same for `a`, `./a` and a symbolic link to it.
std::string canonical_name(const std::string& file) {
  std::error_code error;
  const auto path = std::filesystem::weakly_canonical(std::filesystem::path(".") / file, error);
  return error ? file : path.string();
}

Outcome<ListedRange> range_of(const BatchList& list, const ListLine& line) {
  const auto wanted =
      line.fields.size() == 2 ? byte_range_from(std::string(line.fields[0])) : std::nullopt;
  if (!wanted) {
    return list.malformed(line.number,
                          "write ID OFFSET:LENGTH FILE, as in `name:a 1M:4K part.bin`, with tabs "
                          "between them if one has blanks");
  }
  return ListedRange{line.object, *wanted, std::string(line.fields[1])};
}

Outcome<BatchList> ranges_listed_in(const std::string& path) {
  OBJ_TRY(BatchList list, BatchList::read(path));
  // A digest of each file's name, and its line: a set of the names would take far more memory.
  using Digest = std::array<uint8_t, OBJ_ID_BYTES>;
  std::vector<std::pair<Digest, size_t>> files;
  OBJ_DO(list.for_each([&](const ListLine& line) -> Outcome<void> {
    OBJ_TRY(const ListedRange listed, range_of(list, line));
    obj_id digest;
    obj_id_from_name(canonical_name(listed.file).c_str(), &digest);
    files.emplace_back(std::to_array(digest.bytes), line.number);
    return {};
  }));
  std::ranges::sort(files);
  const auto twin = std::ranges::adjacent_find(files, {}, &std::pair<Digest, size_t>::first);
  if (twin == files.end()) return list;
  return list.malformed((twin + 1)->second, "the range of line " + std::to_string(twin->second) +
                                                " has this FILE too: give each its own");
}

Outcome<void> save_range(const ListedRange& listed, const obj_range& range) {
  if (listed.object_bytes.value_or(range.object_bytes) != range.object_bytes) {
    return std::unexpected(
        Failure{OBJ_EUNAVAILABLE, listed.what(), "the object was put again meanwhile: try again"});
  }
  const Interruption interruption;
  OBJ_TRY(OutputFile output, OutputFile::open(listed.file));
  const std::span bytes(static_cast<const std::byte*>(range.buffer), range.size_bytes);
  OBJ_DO(write_whole(output.fd(), bytes, output.label()));
  return output.commit(false);
}

// Reads the ranges of a list with one obj_read_ranges() for each kBatchBytes.
class BatchReader {
 public:
  BatchReader(const Session& session, bool if_exists, const GlobalOptions& global)
      : session_(session), waits_for_puts_(global.timeout_ms && !if_exists), global_(global) {}

  // Returns the worst exit code of the entries.
  Outcome<int> read(const BatchList& list) {
    std::vector<ListedRange> part;
    OBJ_DO(list.for_each([&](const ListLine& line) -> Outcome<void> {
      OBJ_TRY(ListedRange listed, range_of(list, line));
      part.push_back(std::move(listed));
      if (part.size() < kBatchEntries) return {};
      return read_part(std::exchange(part, {}));
    }));
    OBJ_DO(read_part(std::move(part)));
    return worst_;
  }

 private:
  Outcome<void> read_part(std::vector<ListedRange> part) {
    OBJ_DO(measure(part));
    for (ListedRange& listed : part) {
      if (listed.has_failed) continue;
      if (const Outcome<void> held = hold(listed); !held) fail(listed, held.error());
      if (held_bytes_ >= kBatchBytes) OBJ_DO(flush());
    }
    return flush();
  }

  // An open or very long range needs the object's size before it gets a buffer.
  Outcome<void> measure(std::span<ListedRange> list) {
    for (ListedRange& listed : list) {
      if (listed.wanted.size_bytes.value_or(UINT64_MAX) > kBatchBytes) add(listed, 0, {});
    }
    OBJ_DO(call());
    for (size_t i = 0; i < held_.size(); i++) held_[i]->object_bytes = ranges_[i].object_bytes;
    clear();
    return {};
  }

  Outcome<void> hold(ListedRange& listed) {
    uint64_t size_bytes = listed.wanted.size_bytes.value_or(0);
    if (listed.object_bytes) {
      OBJ_TRY(size_bytes, size_within(listed.wanted, *listed.object_bytes, listed.what()));
    }
    OBJ_TRY(RangeBytes buffer, RangeBytes::allocate(size_bytes, listed.what()));
    add(listed, listed.wanted.offset, std::move(buffer));
    return {};
  }

  void add(ListedRange& listed, uint64_t offset, RangeBytes buffer) {
    held_.push_back(&listed);
    ranges_.push_back({listed.object.id, offset, buffer.size_bytes, buffer.memory.get(), 0, 0, 0});
    held_bytes_ += buffer.size_bytes;
    buffers_.push_back(std::move(buffer));
  }

  // Reports the ranges that fail, and fails itself only if objd is gone.
  Outcome<void> call() {
    obj_range_options how = OBJ_RANGE_OPTIONS_INIT;
    how.flags = waits_for_puts_ ? 0 : OBJ_RANGE_NO_WAIT;
    obj_read_ranges(session_.get(), ranges_.data(), ranges_.size(),
                    global_.timeout_ms.value_or(kRangesTimeoutMs), &how);
    bool is_first = true;
    for (size_t i = 0; i < held_.size(); i++) {
      const obj_range& range = ranges_[i];
      if (range.status == OBJ_OK) continue;
      const std::string what = held_[i]->what();
      const Failure failure = entry_failure(range.status, what, std::exchange(is_first, false));
      if (range.status == OBJ_EDISCONNECTED) return std::unexpected(failure);
      const bool is_outside = range.status == OBJ_ERANGE;
      fail(*held_[i],
           is_outside ? outside_object(range.offset, range.object_bytes, what) : failure);
    }
    return {};
  }

  Outcome<void> flush() {
    OBJ_DO(call());
    for (size_t i = 0; i < held_.size(); i++) {
      ListedRange& listed = *held_[i];
      if (listed.has_failed) continue;
      const Outcome<void> saved = save_range(listed, ranges_[i]);
      if (Interruption::noted()) return interrupted(listed.what());
      if (!saved) fail(listed, saved.error());
      if (!saved || !global_.json) continue;
      OBJ_DO(print(json_line({{"id", id_text(listed.object.id)},
                              {"file", listed.file},
                              {"offset", ranges_[i].offset},
                              {"bytes", ranges_[i].size_bytes}})));
    }
    clear();
    return {};
  }

  void clear() {
    held_.clear();
    ranges_.clear();
    buffers_.clear();
    held_bytes_ = 0;
  }

  void fail(ListedRange& listed, const Failure& failure) {
    listed.has_failed = true;
    worst_ = std::max(worst_, report(failure, global_));
  }

  const Session& session_;
  bool waits_for_puts_;
  const GlobalOptions& global_;
  // These three have an element for each range of the next call.
  std::vector<ListedRange*> held_;
  std::vector<obj_range> ranges_;
  std::vector<RangeBytes> buffers_;
  uint64_t held_bytes_ = 0;
  int worst_ = kExitOk;
};

Outcome<int> run_read_ranges(const ReadRangesOptions& options, const GlobalOptions& global) {
  const Outcome<BatchList> list = ranges_listed_in(options.list);
  if (!list.has_value()) {
    report(list.error(), global);
    return kExitUsage;
  }
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  return BatchReader(session, options.if_exists, global).read(*list);
}

}  // namespace

void add_read_ranges_command(CommandTable& table) {
  const auto [app, options] =
      table.add({"read-ranges", "Write byte ranges of many objects to files",
                 "  printf 'name:shard-%s 0:4K head-%s\\n' 1 1 2 2 | objctl read-ranges -\n"},
                run_read_ranges);
  add_list(app, options.list, "ID OFFSET:[LENGTH] FILE");
  app.add_flag("--if-exists", options.if_exists, "Wait for no put, also with --timeout");
}

}  // namespace objctl
