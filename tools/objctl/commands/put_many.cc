// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put_many.cc -- `objctl put-many`: a batch of objects, each from its files.
#include <sys/uio.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/commands/put.hh"
#include "tools/objctl/io/batch_list.hh"
#include "tools/objctl/io/input.hh"
#include "tools/objctl/io/json_fields.hh"

namespace objctl {
namespace {

struct PutManyOptions {
  std::string list;  // "-": standard input
  PutOptions each;   // without file, object and name
};

struct LoadedObject {
  ObjectName object;
  std::string name;  // empty: none
  std::vector<std::vector<std::byte>> files;
  std::vector<iovec> parts;  // of `files`
  uint64_t size_bytes = 0;
};

Outcome<BatchList> objects_listed_in(const std::string& path) {
  OBJ_TRY(BatchList list, BatchList::read(path));
  OBJ_DO(list.for_each([&](const ListLine& line) -> Outcome<void> {
    if (line.fields.empty()) {
      return list.malformed(line.number, "a FILE must follow the id, after a tab or a blank");
    }
    if (name_in(line.object).size() > OBJ_NAME_BYTES_MAX) {
      return list.malformed(line.number, "a name has at most 1024 bytes");
    }
    return {};
  }));
  return list;
}

Outcome<LoadedObject> load_object(const ListLine& line, uint64_t limit_bytes) {
  LoadedObject loaded{line.object, std::string(name_in(line.object)), {}, {}, 0};
  for (const std::string_view field : line.fields) {
    const std::string path(field);
    OBJ_TRY(Input input, Input::open(path));
    OBJ_TRY(std::vector<std::byte> bytes, input.read_all(limit_bytes));
    loaded.size_bytes += bytes.size();
    if (loaded.size_bytes > limit_bytes) {
      return std::unexpected(Failure{OBJ_ETOOLARGE, path,
                                     "with this file the object is larger than the arena "
                                     "(object_store_memory)"});
    }
    std::vector<std::byte>& file = loaded.files.emplace_back(std::move(bytes));
    loaded.parts.push_back({file.data(), file.size()});
  }
  return loaded;
}

// Reads the files of a list, and stores them with one obj_put_many() for each kBatchBytes.
class BatchWriter {
 public:
  BatchWriter(const Session& session, const PutOptions& options, std::string metadata,
              const GlobalOptions& global)
      : session_(session), options_(options), metadata_(std::move(metadata)), global_(global) {}

  // Returns the worst exit code of the entries.
  Outcome<int> write(const BatchList& list) {
    const uint64_t limit_bytes = size_bytes_max(session_);
    OBJ_DO(list.for_each([&](const ListLine& line) { return add(line, limit_bytes); }));
    OBJ_DO(flush());
    return worst_;
  }

 private:
  Outcome<void> add(const ListLine& line, uint64_t limit_bytes) {
    Outcome<LoadedObject> loaded = load_object(line, limit_bytes);
    if (!loaded.has_value()) {
      const Failure& why = loaded.error();
      fail({why.status, "put " + line.object.spelling, why.what + ": " + why.cause});
      return {};
    }
    held_bytes_ += loaded->size_bytes;
    held_files_ += loaded->files.size();
    held_.push_back(std::move(*loaded));
    if (held_bytes_ >= kBatchBytes || held_files_ >= kBatchEntries) return flush();
    return {};
  }

  std::vector<int> put_held() const {
    std::vector<obj_put_options> options(held_.size(), library_options(options_));
    std::vector<obj_put_entry> entries;
    for (size_t i = 0; i < held_.size(); i++) {
      const LoadedObject& loaded = held_[i];
      if (!loaded.name.empty()) options[i].name = loaded.name.c_str();
      entries.push_back({&loaded.object.id, loaded.parts.data(), loaded.parts.size(),
                         metadata_.data(), metadata_.size(), &options[i]});
    }
    std::vector<int> statuses(entries.size());
    obj_put_many(session_.get(), entries.data(), entries.size(),
                 global_.timeout_ms.value_or(default_timeout_ms(options_, held_bytes_)),
                 statuses.data());
    return statuses;
  }

  Outcome<void> flush() {
    const std::vector<int> statuses = put_held();
    std::string stored;
    bool is_first = true;
    for (size_t i = 0; i < held_.size(); i++) {
      if (statuses[i] == OBJ_OK) {
        stored += line_of(held_[i]);
        continue;
      }
      const Failure failure = entry_failure(statuses[i], "put " + held_[i].object.spelling,
                                            std::exchange(is_first, false));
      if (failure.status == OBJ_EDISCONNECTED) return std::unexpected(failure);
      fail(failure);
    }
    held_.clear();
    held_bytes_ = 0;
    held_files_ = 0;
    return print(stored);
  }

  std::string line_of(const LoadedObject& loaded) const {
    const std::string id = id_text(loaded.object.id);
    if (!global_.json) return id + "\n";
    return json_line(
        {{"id", id}, {"data_bytes", loaded.size_bytes}, {"metadata_bytes", metadata_.size()}});
  }

  void fail(const Failure& failure) { worst_ = std::max(worst_, report(failure, global_)); }

  const Session& session_;
  const PutOptions& options_;
  std::string metadata_;
  const GlobalOptions& global_;
  std::vector<LoadedObject> held_;
  uint64_t held_bytes_ = 0;
  size_t held_files_ = 0;
  int worst_ = kExitOk;
};

Outcome<int> run_put_many(const PutManyOptions& options, const GlobalOptions& global) {
  const Outcome<BatchList> list = objects_listed_in(options.list);
  if (!list.has_value()) {
    report(list.error(), global);
    return kExitUsage;
  }
  OBJ_TRY(std::string metadata, metadata_of(options.each));
  OBJ_TRY(const Session session,
          Session::open(global, Session::Access::kWrite, Session::kDaemonDefault));
  std::signal(SIGPIPE, SIG_IGN);  // a reader that leaves ends the batch with an error
  return BatchWriter(session, options.each, std::move(metadata), global).write(*list);
}

Problem finish_put_many(PutManyOptions& options) { return check_put_options(options.each); }

}  // namespace

void add_put_many_command(CommandTable& table) {
  const auto [app, options] =
      table.add({"put-many", "Store a batch of objects, each from one or more files",
                 "  find data -type f -printf 'name:%p\\t%p\\n' | objctl put-many -\n"
                 "  echo name:model-7 header.bin weights.bin | objctl put-many -\n"},
                run_put_many, finish_put_many);
  add_list(app, options.list, "ID FILE...");
  add_put_options(app, options.each);
}

}  // namespace objctl
