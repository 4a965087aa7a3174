// SPDX-License-Identifier: Apache-2.0
#include "directory/host/file_decision_store.hh"

#include <algorithm>
#include <filesystem>
#include <system_error>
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
  OBJ_TRY(const std::string path, choose_place());
  JournalFile file(path, why_away_);
  if (const auto read = file.load(); !read) return std::unexpected(file.describe(read.error()));
  // A link must never lead to a file that has not been made yet. A failure shows in later writes.
  if (!file.state().empty() || file.write({})) leave_links_to(path);
  journal_.emplace(std::move(file), timers_, workers_);
  // Only the first load of a table returns anything, so the store then finds no identity.
  if (std::exchange(drops_identity_, false)) journal_->load(JournalTable::kEpoch);
  store_.emplace(*journal_, random_);
  log::info("decisions_opened", {{"file", path}});
  return {};
}

std::expected<std::string, std::string> FileDecisionStore::choose_place() const {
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
  for (const std::string& path : places_) {
    const std::string target = fs::read_symlink(path, ignored);
    if (std::ranges::find(places_, target) == places_.end()) continue;
    return std::unexpected("the directory's decisions are in " + target +
                           ", which is missing; mount its disk, or if that is lost, take it out of "
                           "spill_directory");
  }
  for (const std::string& path : places_) {
    if (!fs::is_directory(fs::absolute(path, ignored).parent_path(), ignored)) continue;
    if (fs::is_symlink(path, ignored)) fs::remove(path, ignored);
    return path;
  }
  return std::unexpected("the folder of the directory's decisions, " + places_.front() +
                         ", does not exist; mount or create it, or set state_directory");
}

// The links tell a later start that the file exists, if its own folder is away then.
void FileDecisionStore::leave_links_to(const std::string& path) const {
  namespace fs = std::filesystem;
  std::error_code ignored;
  for (const std::string& other : places_) {
    if (other == path || fs::read_symlink(other, ignored) == path) continue;
    if (!why_away_(fs::path(other).parent_path()).empty()) continue;
    if (fs::is_symlink(other, ignored)) fs::remove(other, ignored);
    fs::create_symlink(path, other, ignored);
  }
}

}  // namespace obj
