// SPDX-License-Identifier: Apache-2.0
#include "directory/host/file_decision_store.hh"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <tuple>
#include <utility>

#include "base/log.hh"
#include "base/loop/jitter.hh"
#include "spill/journal/journal_file.hh"

namespace obj {

FileDecisionStore::FileDecisionStore(std::vector<std::string> places, uint64_t random,
                                     Workers& workers, WhyAway why_away)
    : places_(std::move(places)),
      random_(random),
      workers_(workers),
      why_away_(std::move(why_away)) {
  try_to_open();
  if (!store_) alarm_.wake();
}

void FileDecisionStore::step(uint64_t now_ns) {
  constexpr uint64_t kRetryPauseNs = 1'000'000'000;
  timers_.run(now_ns);
  // A disk was mounted over the folder. Its decisions are in the file now, and a new epoch loads
  // them before anybody hears of the last commit.
  const bool is_outdated = store_ && journal_->has_found_entries();
  if (is_outdated) {
    store_.reset();
    journal_.reset();
  }
  if (store_) {
    store_->step(now_ns);
  } else if (is_outdated || now_ns >= retry_ns_) {
    retry_ns_ = now_ns + kRetryPauseNs;
    try_to_open();
  }
  alarm_.fire_at(store_ ? store_->next_deadline_ns() : retry_ns_);
}

void FileDecisionStore::commit(const directory::Epoch& epoch, uint64_t number,
                               std::vector<directory::Decision> changes) {
  if (store_) store_->commit(epoch, number, std::move(changes));
}

void FileDecisionStore::change_identity() {
  store_.reset();
  journal_.reset();
  random_ = Jitter(random_).next();
  drops_identity_ = true;
  retry_ns_ = 0;
}

void FileDecisionStore::try_to_open() {
  const auto opened = open();
  const std::string why = opened ? "" : opened.error();
  if (std::exchange(why_closed_, why) == why || opened) return;
  log::error("decisions_unavailable",
             {{"cause", why}, {"then", "the directory decides nothing until it has read them"}});
}

std::expected<void, std::string> FileDecisionStore::open() {
  const std::string& path = places_.front();
  OBJ_TRY(const std::string newest, find_newest());
  if (newest != path) {
    if (auto moved = move_from(newest); !moved) return moved;
  }
  JournalFile file(path, why_away_);
  if (const auto read = file.load(); !read) return std::unexpected(file.describe(read.error()));
  // It is locked only once it exists. A failure shows in later writes.
  if (file.state().empty()) std::ignore = file.write({});
  journal_.emplace(std::move(file), timers_, workers_);
  // Only the first load of a table returns anything, so the store then finds no identity.
  if (std::exchange(drops_identity_, false)) journal_->load(JournalTable::kEpoch);
  store_.emplace(*journal_, random_);
  log::info("decisions_opened", {{"file", path}});
  return {};
}

std::expected<std::string, std::string> FileDecisionStore::find_newest() const {
  namespace fs = std::filesystem;
  std::error_code ignored;
  std::string newest;
  for (const std::string& path : places_) {
    if (fs::is_symlink(path, ignored) || !fs::exists(path, ignored)) continue;
    if (newest.empty() ||
        fs::last_write_time(path, ignored) > fs::last_write_time(newest, ignored)) {
      newest = path;
    }
  }
  if (!newest.empty()) return newest;
  // Releases up to 0.5 stored the file in one spill directory, and links to it in the others.
  for (const std::string& path : places_) {
    const std::string target = fs::read_symlink(path, ignored);
    if (std::ranges::find(places_, target) == places_.end()) continue;
    return std::unexpected("the directory's decisions are in " + target +
                           ", which is missing; mount its disk, or if that is lost, take it out of "
                           "spill_directory");
  }
  const std::string& own = places_.front();
  if (fs::is_directory(fs::absolute(own, ignored).parent_path(), ignored)) {
    if (fs::is_symlink(own, ignored)) fs::remove(own, ignored);
    return own;
  }
  return std::unexpected("the folder of the directory's decisions, " + places_.front() +
                         ", does not exist; mount or create it, or set state_directory");
}

// The new file is whole and durable before it gets its name, and the old one goes last. So after a
// crash the newest file has all decisions.
std::expected<void, std::string> FileDecisionStore::move_from(const std::string& path) const {
  namespace fs = std::filesystem;
  const std::string& own = places_.front();
  JournalFile from(path, why_away_);
  if (const auto read = from.load(); !read) return std::unexpected(from.describe(read.error()));
  std::error_code error;
  if (fs::is_symlink(own, error)) fs::remove(own, error);
  JournalFile outdated(own, why_away_);  // its lock shows that no other directory uses the place
  if (const auto read = outdated.load(); !read) {
    return std::unexpected(outdated.describe(read.error()));
  }
  std::vector<JournalChange> entries;
  for (const auto& [key, value] : from.state()) entries.push_back({key, value});
  fs::remove(own + ".moving", error);
  JournalFile draft(own + ".moving", why_away_);
  if (const auto written = draft.write(std::move(entries)); !written) {
    return std::unexpected(draft.describe(written.error()));
  }
  fs::rename(draft.path(), own, error);
  const std::string folder = fs::path(own).parent_path() / ".";
  const UniqueFd parent(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!error && ::fsync(parent.get()) != 0 && errno != EINVAL) {
    error.assign(errno, std::generic_category());
  }
  if (error) return std::unexpected("cannot move " + path + " to " + own + ": " + error.message());
  for (const std::string& other : places_) {
    if (other != own && fs::is_symlink(other, error)) fs::remove(other, error);
  }
  fs::remove(path, error);
  log::info("decisions_moved", {{"from", path}, {"to", own}});
  return {};
}

}  // namespace obj
