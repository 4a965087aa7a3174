// SPDX-License-Identifier: Apache-2.0
#include "node/journal/spill_ids.hh"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <set>
#include <system_error>
#include <tuple>
#include <utility>

#include "base/fields.hh"
#include "base/log.hh"
#include "base/os/own_file.hh"
#include "base/os/small_file.hh"
#include "base/os/unique_fd.hh"
#include "node/journal/state_places.hh"
#include "spill/journal/journal_file.hh"

namespace obj {
namespace {

// What the journal keeps under a directory's id.
struct SpillRecord {
  std::string path;
  bool is_retired = false;  // its loss has been counted

  static auto fields(auto& m) { return std::tie(m.path, m.is_retired); }
};

constexpr const char* kLabelEnding = ".state";

// The id and the stem, each with a line end.
std::optional<SpillIds::Label> read_label(const std::string& path) {
  if (!is_own_file(path)) return std::nullopt;
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const std::string text = read_small_file(file.get()).value_or("");
  const size_t end = text.find('\n');
  const auto id = object_id_from_hex(text.substr(0, end));
  if (!id || !text.ends_with('\n') || end + 1 == text.size()) return std::nullopt;
  return SpillIds::Label{*id, text.substr(end + 1, text.size() - end - 2)};
}

bool write_label(const std::string& path, const SpillIds::Label& label) {
  const std::string draft = path + ".new";
  const std::string text = to_hex(label.id) + '\n' + label.stem + '\n';
  ::unlink(draft.c_str());
  const UniqueFd file(::open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.get() < 0 || ::write(file.get(), text.data(), text.size()) != std::ssize(text) ||
      ::fsync(file.get()) != 0 || ::rename(draft.c_str(), path.c_str()) != 0) {
    log::warn("spill_label_not_saved",
              {{"file", path}, {"error", Error{ErrorCode::kSystem, errno, "write"}}});
    ::unlink(draft.c_str());
    return false;
  }
  const std::string folder = std::filesystem::path(path).parent_path();
  const UniqueFd parent(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (parent.get() >= 0) ::fsync(parent.get());
  return true;
}

}  // namespace

SpillIds::SpillIds(const NodeConfig& config, const WhyAway& why_away)
    : stem_(own_stem(config)), is_alone_(config.cluster.is_alone()) {
  for (const SpillPath& each : config.spill.directories) {
    if (each.is_bucket()) continue;
    std::error_code ignored;
    Folder& folder = folders_.emplace_back(each.path, stem_in(each, config) + kLabelEnding);
    folder.is_present =
        std::filesystem::is_directory(each.path, ignored) && why_away(each.path).empty();
    if (folder.is_present) folder.label = read_label(folder.label_path);
    if (folder.label && folder.label->stem != stem_ && owns_journal(folder)) {
      former_.push_back(folder.label->stem);
    }
  }
}

// The journal is another node's if that node runs, has gone on without this directory, or has the
// original of which this directory is a copy.
bool SpillIds::owns_journal(const Folder& folder) const {
  namespace fs = std::filesystem;
  JournalFile file(folder.label->stem + kJournalEnding);
  if (!is_own_file(file.path()) || !file.load()) return false;
  const auto entry =
      file.state().find({std::to_underlying(JournalTable::kSpillIds), folder.label->id});
  if (entry == file.state().end()) return false;
  const auto record = decode_record<SpillRecord>(entry->second);
  if (!record || record->is_retired) return false;
  std::error_code ignored;
  if (fs::equivalent(record->path, folder.path, ignored)) return true;
  const auto original = read_label(record->path / fs::path(folder.label_path).filename());
  return !original || original->id != folder.label->id;
}

bool SpillIds::find_losses(Journal& journal) {
  std::set<ObjectId> recorded;
  std::vector<std::string> missing;
  bool has_same_storage = false;
  for (const JournalEntry& entry : journal.load(JournalTable::kSpillIds)) {
    recorded.insert(entry.key);
    const auto record = decode_record<SpillRecord>(entry.value);
    if (!record || record->is_retired) continue;
    const bool is_found = std::ranges::any_of(
        folders_, [&](const Folder& each) { return each.label && each.label->id == entry.key; });
    const auto in_its_place = std::ranges::find(folders_, record->path, &Folder::path);
    has_same_storage = has_same_storage || is_found || in_its_place != folders_.end();
    if (is_found) continue;
    missing.push_back(record->path);
    // One that is away may return while the node runs, and get objects again.
    if (in_its_place != folders_.end() && !in_its_place->is_present) continue;
    const ByteWriter value = encode_record(SpillRecord{record->path, true});
    retired_.push_back({entry.key, {value.bytes().begin(), value.bytes().end()}});
  }
  // A node that is alone and has other directories altogether holds no rest of what those had.
  if (is_alone_ && !has_same_storage) missing.clear();
  constexpr const char* kThen = "this start counts as one after a crash";
  for (const std::string& path : missing) {
    log::warn("spill_directory_missing", {{"directory", path}, {"then", kThen}});
  }
  bool has_losses = !missing.empty();
  for (const Folder& folder : folders_) {
    if (!folder.label || recorded.contains(folder.label->id)) continue;
    has_losses = true;
    log::error("journal_missing", {{"directory", folder.path},
                                   {"its_journal", folder.label->stem + kJournalEnding},
                                   {"then", kThen},
                                   {"mend",
                                    "set state_directory to a folder that lasts as long "
                                    "as the spill directories, such as one of them"}});
  }
  return has_losses;
}

void SpillIds::save(Journal& journal) const {
  for (const JournalEntry& each : retired_) {
    journal.put(JournalTable::kSpillIds, each.key, each.value);
  }
  for (const Folder& folder : folders_) {
    if (!folder.is_present) continue;
    const Label label{folder.label ? folder.label->id : random_object_id(), stem_};
    if (!folder.label && !write_label(folder.label_path, label)) continue;
    journal.put(JournalTable::kSpillIds, label.id, encode_record(SpillRecord{folder.path}).bytes());
    if (!folder.label || folder.label->stem == stem_) continue;
    // Until this journal is durable, the next start must find the former one.
    journal.sync([path = folder.label_path, label](const Result<void>& synced, const std::string&) {
      if (synced) write_label(path, label);
    });
  }
  // A node that starts there later must not take this node's id.
  for (const std::string& stem : former_) {
    if (!is_own_file(stem + kLabelEnding)) ::unlink((stem + kNodeIdEnding).c_str());
  }
}

}  // namespace obj
