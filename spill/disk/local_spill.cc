// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/local_spill.hh"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <functional>
#include <map>
#include <set>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/unique_fd.hh"
#include "spill/disk/room_forecast.hh"
#include "spill/io/open_disk.hh"
#include "spill/segment_format.hh"

namespace obj {
namespace {

static_assert(SharedPlace::kUnitBytes == kRecordAlign);

// Begins with a semicolon; empty where the cause says it all.
std::string mend_for(const std::string& path, int system_errno) {
  constexpr const char* kManyFiles =
      "; each segment file stays open: raise the limit of open files ";
  switch (system_errno) {
    case ENOENT: return "; create it, or name another one";
    case ENOTDIR: return "; name a folder, not a file";
    case EACCES:
    case EPERM:
      // As after a trial run as root.
      return "; it and the files in it must belong to objd's user: chown -R " +
             std::to_string(::geteuid()) + " " + path;
    case EMFILE: return kManyFiles + std::string("(LimitNOFILE=, ulimit -Hn)");
    case ENFILE: return kManyFiles + std::string("(sysctl fs.file-max)");
  }
  return "";
}

std::string sentence_for(const std::string& path, const Error& error, const std::string& why_away) {
  if (!why_away.empty()) return "spill directory " + path + " cannot be used: " + why_away;
  if (error.code == ErrorCode::kExists) {
    return "spill directory " + path +
           " is in use by another daemon: each needs a directory of its own (or shared=true)";
  }
  return "spill directory " + path + " cannot be used: " + error.where + ": " +
         std::strerror(error.system_errno) + mend_for(path, error.system_errno);
}

void put_newest_first(std::vector<FoundRecord>& records) { std::ranges::sort(records, is_newer); }

}  // namespace

// One attempt to open a directory. A job that makes it may outlive the tier.
struct LocalSpill::Opening {
  Opening(const LocalSpillOptions& options, uint16_t store, DiskIo& own,
          std::unique_ptr<DiskIo> other)
      : companion(std::move(other)),
        io(companion != nullptr ? *companion : own),
        work(io),
        files{.options = options.directories[store], .store = store, .io = io, .work = work},
        ask_why_away(options.why_away) {}

  // Blocks.
  void run() {
    why_away = ask_why_away(files.options.path);
    if (!why_away.empty()) return;
    recovered = recover_directory(files, findings);
    if (recovered) (void)io.room(files.directory);  // the first answer is waited for
  }

  const std::unique_ptr<DiskIo> companion;
  DiskIo& io;
  DiskWork work;
  SegmentFiles files;
  const WhyAway ask_why_away;
  std::string why_away;
  SpillFindings findings;
  Result<RecoveredDirectory> recovered =
      std::unexpected(Error{ErrorCode::kSystem, ENODEV, "open of a spill directory"});
};

LocalSpill::LocalSpill(const LocalSpillOptions& options, std::unique_ptr<DiskIo> io)
    : options_(options),
      io_(std::move(io)),
      directories_(options.directories.size()),
      cleaners_(options.directories.size()),
      absences_(options.directories.size()),
      jobs_(options.workers.workers),
      writer_(options.writer, directories_, twins_, jobs_),
      reader_(directories_, twins_, jobs_),
      orphans_([] { return open_disk(DiskDriver::kThreads); }, options.workers.workers) {
  if (Workers* const workers = options.workers.workers) {
    openings_ = workers->open(JobKind::kMayHang, static_cast<uint32_t>(directories_.size()));
  }
}

LocalSpill::~LocalSpill() {
  for (const auto& means : means_) OBJ_CHECK(means->work.in_flight() == 0);
}

std::expected<void, std::string> LocalSpill::look_for(const std::string& path,
                                                      const WhyAway& why_away) {
  const std::string why = why_away(path);
  const UniqueFd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() >= 0 && why.empty()) return {};
  const Error error{ErrorCode::kSystem, errno, "open of a spill directory"};
  return std::unexpected(sentence_for(path, error, why));
}

std::expected<std::unique_ptr<LocalSpill>, SpillRefusal> LocalSpill::open(
    const LocalSpillOptions& options, std::unique_ptr<DiskIo> io) {
  std::unique_ptr<LocalSpill> spill(new LocalSpill(options, std::move(io)));
  // The arena is not registered. That would save little, and Linux before 6.12 takes time with the
  // square of the size for it.
  std::vector<std::span<std::byte>> memory;
  SpillRefusal why{{ErrorCode::kInvalid, 0, "spill"}, "no spill directory is configured"};
  bool has_any = false;
  for (uint16_t store = 0; store < options.directories.size(); store++) {
    auto staging = Staging::create();
    if (!staging) {
      return std::unexpected(SpillRefusal{staging.error(), "no memory for the spill staging"});
    }
    memory.push_back(staging->bytes());
    spill->means_.push_back(std::make_unique<Means>(DiskWork(*spill->io_), std::move(*staging)));
    Opening opening(options, store, *spill->io_, nullptr);
    opening.findings = std::move(spill->findings_);  // they add up
    opening.run();
    const auto opened = spill->take_over(opening);
    has_any |= opened.has_value();
    if (opened) continue;
    const SpillDirectoryOptions& directory = options.directories[store];
    why = {opened.error(),
           sentence_for(directory.path, opened.error(), spill->absences_[store].why_away)};
    const bool is_for_all = why.error.code == ErrorCode::kExists || is_out_of_files(why.error);
    if (is_for_all) return std::unexpected(why);
    log::error("spill_directory_left_out",
               {{"directory", directory.path}, {"cause", why.sentence}});
  }
  if (!has_any) return std::unexpected(why);
  spill->match_copies();
  spill->io_->register_memory(memory);
  return spill;
}

Result<void> LocalSpill::take_over(Opening& opening) {
  const uint16_t store = opening.files.store;
  Means& means = *means_[store];
  absences_[store].why_away = opening.why_away;
  findings_ = std::move(opening.findings);
  OBJ_TRY(RecoveredDirectory recovered, std::move(opening.recovered));
  directories_[store] = std::make_unique<SpillDirectory>(
      std::move(opening.files).hand_over(*io_, means.work), means.staging, std::move(recovered));
  cleaners_[store] = std::make_unique<Cleaner>(store, *directories_[store],
                                               std::bind_front(&LocalSpill::on_moved, this));
  return {};
}

void LocalSpill::on_moved(const ObjectId& id, const SpillPlace& from, const SpillPlace& to) {
  reader_.follow(from, to);
  const bool is_known = !writer_.follow(from, to) && !twins_.move(from, to);
  if (is_known) completions_->on_moved(id, from, to);
}

// By its path: what was mounted, or made anew, since is another directory than the one before.
void LocalSpill::look_after_directories(uint64_t now_ns) {
  for (uint16_t store = 0; store < directories_.size(); store++) {
    const auto& directory = directories_[store];
    Absence& absence = absences_[store];
    if (directory != nullptr && directory->is_gone() && directory->is_at_rest() &&
        !reader_.is_reading(store)) {
      lose(store);
      absence = {};
    }
    if (directory != nullptr || absence.is_opening) continue;
    if (absence.retry_ns == 0) absence.retry_ns = now_ns + kReopenNs;
    if (now_ns < absence.retry_ns) continue;
    absence.backoff_ns = std::min(2 * absence.backoff_ns, kReopenNsMax);
    absence.retry_ns = now_ns + absence.backoff_ns;
    reopen(store);
  }
}

void LocalSpill::lose(uint16_t store) {
  cleaners_[store].reset();
  writer_.forget(store);
  for (const auto& [first, second] : twins_.lose(store)) {
    reader_.follow(first, second);
    const IndexEntry* const left = directories_[second.store]->find(second.segment, second.offset);
    if (left != nullptr) completions_->on_moved(left->id, first, second);
  }
  completions_->on_store_lost(store);
  directories_[store]->close_files();
  directories_[store].reset();
}

void LocalSpill::reopen(uint16_t store) {
  const auto opening = std::make_shared<Opening>(
      options_, store, *io_, openings_ != nullptr ? io_->open_companion() : nullptr);
  opening->files.options.lock_timeout_ns = 0;  // the next attempt comes anyway
  if (opening->companion == nullptr) {
    opening->run();
    return on_reopened(*opening);
  }
  absences_[store].is_opening = true;
  openings_->post([opening] { opening->run(); }, [this, opening] { on_reopened(*opening); });
}

void LocalSpill::on_reopened(Opening& opening) {
  const uint16_t store = opening.files.store;
  absences_[store].is_opening = false;
  const std::string said = absences_[store].why_away;
  if (!take_over(opening)) {
    const std::string& why = absences_[store].why_away;
    if (why.empty() || why == said) return;
    return log::error("spill_directory_left_out",
                      {{"directory", options_.directories[store].path}, {"cause", why}});
  }
  log::info("spill_directory_works_again", {{"directory", options_.directories[store].path}});
  absences_[store] = {};
  match_copies();
  late_.add(take_found());
}

bool LocalSpill::are_all_open() const {
  return late_.empty() && std::ranges::all_of(directories_, [](const auto& directory) {
           return directory != nullptr && !directory->is_gone() && directory->is_all_read();
         });
}

bool LocalSpill::pair(const SpillPlace& known, const SpillPlace& found) {
  const bool is_wanted = options_.writer.copies > 1 && known.store != found.store &&
                         !twins_.has(known) && !twins_.has(found);
  if (is_wanted) twins_.add(known, found);
  return is_wanted;
}

// Of a record that was being moved when the last daemon ended, both places are found, and the owner
// removes the older one: so a second copy belongs to the newest, and goes with it only. One whose
// first is gone, with its directory perhaps, is the record.
void LocalSpill::match_copies() {
  put_newest_first(findings_.records);
  put_newest_first(findings_.second_copies);
  drop_unread(findings_.records);
  drop_unread(findings_.second_copies);
  std::unordered_multimap<ObjectId, FoundRecord, ObjectIdHash> seconds;
  for (const FoundRecord& each : std::exchange(findings_.second_copies, {})) {
    seconds.emplace(each.copy.id, each);
  }
  for (const FoundRecord& each : findings_.records) {
    auto [second, end] = seconds.equal_range(each.copy.id);
    while (second != end) {
      const FoundRecord& found = second->second;
      if (!is_same_put(found.copy, each.copy)) {
        ++second;
        continue;
      }
      twins_.find(each.place) ? remove(found.place) : twins_.add(each.place, found.place);
      second = seconds.erase(second);
    }
  }
  if (seconds.empty()) return;
  for (const auto& [id, second] : seconds) findings_.records.push_back(second);
  put_newest_first(findings_.records);
}

// Of those that the last daemon was moving or writing anew: the bytes may never have come. An older
// record of the same put was durable before, and has them.
// REQUIRES: the newest come first.
void LocalSpill::drop_unread(std::vector<FoundRecord>& records) {
  if (findings_.unread.empty()) return;
  std::unordered_multimap<ObjectId, FoundRecord, ObjectIdHash> newer;  // none of them was read
  std::unordered_set<SpillPlace, SpillPlaceHash> dropped;
  for (const FoundRecord& each : records) {
    auto [unread, end] = newer.equal_range(each.copy.id);
    for (; unread != end; ++unread) {
      if (is_same_put(unread->second.copy, each.copy)) dropped.insert(unread->second.place);
    }
    if (findings_.unread.contains(each.place)) newer.emplace(each.copy.id, each);
  }
  for (const SpillPlace& each : dropped) remove(each);
  std::erase_if(records, [&](const FoundRecord& each) { return dropped.contains(each.place); });
}

void LocalSpill::set_completions(SpillCompletions& completions) {
  completions_ = &completions;
  writer_.set_completions(completions);
  reader_.set_completions(completions);
}

bool LocalSpill::step(uint64_t now_ns) {
  if (late_.empty()) look_after_directories(now_ns);
  if (!late_.empty()) late_.tell_some(*completions_);
  // Directories know the time first; commits begin before new writes take the staging.
  for (uint16_t store = 0; store < directories_.size(); store++) {
    const bool is_there = directories_[store] != nullptr;
    if (is_there && !directories_[store]->step(now_ns)) writer_.tell_delayed(store);
  }
  for (const auto& cleaner : cleaners_) {
    if (cleaner != nullptr && late_.empty()) cleaner->step(now_ns);
  }
  const bool has_writes = writer_.step();
  const bool has_reads = reader_.step();
  for (const auto& means : means_) means->work.submit();
  if (orphans_.is_busy()) {
    const OrphanedRecords::News news = orphans_.step();
    for (const LeftRecord& record : news.removed) completions_->on_left_removed(record);
    if (!news.found.empty()) completions_->on_left_found(news.found);
  }
  return has_writes || has_reads || !late_.empty();
}

uint64_t LocalSpill::due_ns() const {
  uint64_t due_ns = orphans_.has_work() || !late_.empty() ? 0 : kForeverNs;
  for (size_t store = 0; store < directories_.size(); store++) {
    if (directories_[store] != nullptr) {
      due_ns = std::min({due_ns, directories_[store]->due_ns(), cleaners_[store]->due_ns()});
    } else if (!absences_[store].is_opening) {
      due_ns = std::min(due_ns, absences_[store].retry_ns);
    }
  }
  return due_ns;
}

bool LocalSpill::is_idle() const {
  const auto is_done = [](const auto& each) { return each == nullptr || each->is_idle(); };
  return writer_.is_idle() && reader_.is_idle() && std::ranges::all_of(cleaners_, is_done) &&
         std::ranges::all_of(directories_, is_done) &&
         std::ranges::all_of(means_,
                             [](const auto& means) { return means->work.in_flight() == 0; });
}

bool LocalSpill::close(uint64_t deadline_ns) {
  openings_.reset();
  for (const auto& cleaner : cleaners_) {
    if (cleaner != nullptr) cleaner->stop();
  }
  for (const auto& directory : directories_) {
    if (directory != nullptr) directory->hurry();
  }
  bool is_in_time = true;
  while (!is_idle()) {
    const uint64_t now_ns = monotonic_ns();
    is_in_time = now_ns < deadline_ns;
    step(now_ns);
    io_->progress(64);
    options_.workers.deliver();
    if (is_in_time) continue;
    writer_.cancel_waiting();
    reader_.cancel_waiting();
  }
  return is_in_time;
}

// Of a record with a second copy, either will do.
bool LocalSpill::is_answering(const SpillPlace& place) const {
  const bool is_open = place.store < directories_.size() && directories_[place.store] != nullptr;
  if (!is_open || !directories_[place.store]->is_silent()) return true;
  const auto second = twins_.find(place);
  return second && !directories_[second->store]->is_silent();
}

void LocalSpill::remove(const SpillPlace& place) {
  if (const auto second = twins_.take(place)) remove(*second);
  if (place.store >= directories_.size() || directories_[place.store] == nullptr) return;
  directories_[place.store]->remove(place.segment, place.offset);
}

bool LocalSpill::may_removed_return() const {
  return std::ranges::any_of(
      directories_, [](const auto& each) { return each != nullptr && each->may_removed_return(); });
}

void LocalSpill::sync_removals() {
  for (size_t store = 0; store < directories_.size(); store++) {
    if (directories_[store] == nullptr) continue;
    directories_[store]->sync_removals();
    cleaners_[store]->sync_removals();
  }
}

bool LocalSpill::are_removals_synced() const {
  const auto is_synced = [](const auto& each) {
    return each == nullptr || each->are_removals_synced();
  };
  return std::ranges::all_of(directories_, is_synced) && std::ranges::all_of(cleaners_, is_synced);
}

void LocalSpill::remove_left(const LeftRecord& record) {
  const auto here = place(record.place);
  if (here) orphans_.remove(directories_[here->store]->options(), record);
}

void LocalSpill::look_for_left() {
  for (const auto& directory : directories_) {
    if (directory != nullptr && directory->mark() != 0) orphans_.look(directory->options());
  }
}

std::string LocalSpill::url(const SpillPlace& place) const {
  if (place.store >= options_.directories.size()) return {};
  return to_url({options_.directories[place.store].path, place.segment, place.offset, place.size});
}

Result<SpillPlace> LocalSpill::place(std::string_view url) const {
  const auto parts = parse_file_url(url);
  if (!parts) return std::unexpected(Error{ErrorCode::kInvalid, 0, "spill URL: malformed"});
  for (size_t store = 0; store < options_.directories.size(); store++) {
    if (options_.directories[store].path != parts->directory) continue;
    return SpillPlace{static_cast<uint16_t>(store), parts->segment, parts->offset, parts->size};
  }
  return std::unexpected(Error{ErrorCode::kInvalid, 0, "spill URL: of no directory of this node"});
}

std::optional<SharedPlace> LocalSpill::shared_place(const SpillPlace& place) const {
  const uint32_t mark = mark_of(place.store);
  if (mark == 0) {
    const auto second = twins_.find(place);
    return second && mark_of(second->store) != 0 ? shared_place(*second) : std::nullopt;
  }
  return SharedPlace{.store = mark,
                     .segment = place.segment,
                     .offset_units = static_cast<uint32_t>(place.offset / SharedPlace::kUnitBytes),
                     .size_units = static_cast<uint32_t>(place.size / SharedPlace::kUnitBytes)};
}

Result<SpillPlace> LocalSpill::place(const SharedPlace& shared) const {
  for (uint16_t store = 0; store < directories_.size(); store++) {
    if (shared.store == 0 || mark_of(store) != shared.store) continue;
    return SpillPlace{.store = store,
                      .segment = shared.segment,
                      .offset = shared.offset_units * SharedPlace::kUnitBytes,
                      .size = shared.size_units * SharedPlace::kUnitBytes};
  }
  return std::unexpected(Error{ErrorCode::kNotFound, 0, "shared storage: not of this node"});
}

// 0: that store is not shared, or does not work.
uint32_t LocalSpill::mark_of(uint16_t store) const {
  const bool is_open = store < directories_.size() && directories_[store] != nullptr;
  return is_open ? directories_[store]->mark() : 0;
}

uint64_t LocalSpill::room_bytes() const {
  uint64_t sum = 0;
  for (const auto& directory : directories_) {
    if (directory != nullptr) sum += directory->room_bytes();
  }
  return sum;
}

// A record lies in one directory, so only the candidates of the first one that they open count. The
// search for a second copy's directory may take as long again.
std::vector<size_t> LocalSpill::choose_victims(uint64_t payload_bytes,
                                               const Candidates& candidates) {
  constexpr size_t kFurtherMin = 1024;
  std::map<uint16_t, RoomForecast> forecasts;
  for (uint16_t store = 0; store < directories_.size(); store++) {
    if (directories_[store] == nullptr || !directories_[store]->is_working()) continue;
    forecasts.try_emplace(store, *directories_[store], raw_shape(payload_bytes));
  }
  std::set<size_t> victims;
  uint32_t copies = 0;
  size_t position = 0;
  size_t end = SIZE_MAX;
  const auto consider = [&](const SpillPlace& place) {
    const auto forecast = forecasts.find(place.store);
    if (forecast == forecasts.end() || !forecast->second.add(position, place)) return;
    for (const size_t each : forecast->second.victims()) victims.insert(each);
    forecasts.erase(forecast);
    cleaners_[place.store]->look_soon();
    copies++;
    end = 2 * position + kFurtherMin;
  };
  candidates([&](const SpillPlace& place) {
    consider(place);
    if (const auto second = twins_.find(place)) consider(*second);
    return ++position < end && copies < options_.writer.copies && !forecasts.empty();
  });
  return {victims.begin(), victims.end()};
}

SpillStatus LocalSpill::status() const {
  SpillStatus status;
  status.driver = io_->name();
  for (size_t store = 0; store < directories_.size(); store++) {
    if (directories_[store] != nullptr) {
      status.directories.push_back(directories_[store]->status());
      continue;
    }
    SpillDirectoryStatus left_out;
    left_out.path = options_.directories[store].path;
    left_out.is_working = false;
    left_out.failure = absences_[store].why_away;
    if (left_out.failure.empty()) left_out.failure = "cannot be opened";
    status.directories.push_back(left_out);
  }
  status.waiting_writes = writer_.waiting();
  status.waiting_restores = reader_.waiting();
  for (const auto& means : means_) {
    status.reads_in_flight += means->work.reads_in_flight();
    status.writes_in_flight += means->work.writes_in_flight();
  }
  return status;
}

void LocalSpill::check_invariants() const {
  for (const auto& directory : directories_) {
    if (directory != nullptr) directory->check_invariants();
  }
}

}  // namespace obj
