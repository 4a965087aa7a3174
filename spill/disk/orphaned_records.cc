// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/orphaned_records.hh"

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>
#include <unordered_map>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "spill/disk/local_spill.hh"

namespace obj {
namespace {

constexpr uint64_t kNsPerSecond = 1'000'000'000;
constexpr uint64_t kClosePatienceNs = 10 * kNsPerSecond;
constexpr uint64_t kLookPatienceNs = 30 * kNsPerSecond;

// Between two visits. A node that comes back tries to have its lock every 50 ms.
constexpr uint64_t kVisitPauseNs = 200'000'000;

// What a visit opens only reads indexes and removes.
class Nobody : public SpillCompletions {
 public:
  void on_written(SpillCookie, const Result<SpillPlace>&) override {}
  void on_restored(SpillCookie, const Result<void>&) override {}
  void on_moved(const ObjectId&, const SpillPlace&, const SpillPlace&) override {}
};

// Null: the owner lives, or the directory cannot be read.
std::unique_ptr<LocalSpill> open_store_of(const OrphanedRecords::OpenDisk& open_disk,
                                          SpillDirectoryOptions directory, uint32_t owner) {
  directory.owner = owner;
  // Another node may be at it just now. A living owner does not let go.
  directory.lock_timeout_ns = kNsPerSecond;
  auto disk = open_disk();
  if (!disk) return nullptr;
  auto opened = LocalSpill::open({.directories = {directory}, .writer = {}}, std::move(*disk));
  return opened ? std::move(*opened) : nullptr;
}

// False: what was removed may not be gone for good.
bool close_store(LocalSpill& store) {
  Nobody nobody;
  store.set_completions(nobody);
  store.sync_removals();
  // A store that fails is closed all the same.
  return store.close(monotonic_ns() + kClosePatienceNs) && store.are_removals_synced();
}

// Those of `records`, all of one writer, that are gone for good afterwards. Blocks.
std::vector<LeftRecord> remove_all(const OrphanedRecords::OpenDisk& open_disk,
                                   const SpillDirectoryOptions& directory,
                                   const std::vector<LeftRecord>& records) {
  const auto store = open_store_of(open_disk, directory, directory.owner);
  if (store == nullptr) return {};
  // The path may lead to a bare mount point by now, which has another identity.
  if (!store->place(records.front().place)) return {};
  struct Wanted {
    LeftRecord record;
    bool is_found = false;
  };
  std::unordered_multimap<ObjectId, Wanted, ObjectIdHash> wanted;
  for (const LeftRecord& record : records) wanted.emplace(record.copy.id, Wanted{record});
  for (const FoundRecord& found : store->findings().records) {
    auto [each, end] = wanted.equal_range(found.copy.id);
    for (; each != end; ++each) {
      if (each->second.record.copy.origin != found.copy.origin) continue;
      each->second.is_found = true;
      store->remove(found.place);
    }
  }
  // What is not there is gone, unless it is in what could not be read.
  const bool is_all_read = store->are_all_open();
  if (!close_store(*store)) return {};
  std::vector<LeftRecord> gone;
  for (const auto& [id, each] : wanted) {
    if (each.is_found || is_all_read) gone.push_back(each.record);
  }
  return gone;
}

// Who was ever here, by their locks: first the one before `self` in the ring, and so on.
std::vector<uint32_t> predecessors(const OrphanedRecords::OpenDisk& open_disk,
                                   const SpillDirectoryOptions& directory) {
  std::vector<uint32_t> owners;
  const auto disk = open_disk();
  if (!disk) return owners;
  const auto opened = (*disk)->open_directory(directory.path);
  const auto names = opened ? (*disk)->list(*opened) : Result<std::vector<std::string>>{};
  if (!names) return owners;
  for (const std::string& name : *names) {
    const auto owner = lock_owner(name);
    if (owner && *owner != directory.owner) owners.push_back(*owner);
  }
  std::ranges::sort(owners, {}, [&](uint32_t owner) { return directory.owner - owner; });
  return owners;
}

// Blocks.
std::vector<LeftRecord> find_all(const OrphanedRecords::OpenDisk& open_disk,
                                 const SpillDirectoryOptions& directory) {
  std::vector<LeftRecord> records;
  for (const uint32_t owner : predecessors(open_disk, directory)) {
    const auto store = open_store_of(open_disk, directory, owner);
    if (store == nullptr) break;
    for (const FoundRecord& found : store->findings().records) {
      const auto place = store->shared_place(found.place);
      if (place) records.push_back({found.copy, *place});
    }
    close_store(*store);
  }
  return records;
}

}  // namespace

struct OrphanedRecords::Visit {
  bool is_look() const { return orders.front().record.place.store == 0; }
  // Blocks.
  void run() {
    const uint64_t now_ns = monotonic_ns();
    if (now_ns < begin_ns) std::this_thread::sleep_for(std::chrono::nanoseconds(begin_ns - now_ns));
    const SpillDirectoryOptions& directory = orders.front().directory;
    if (is_look()) {
      news.found = find_all(open_disk, directory);
      return;
    }
    std::vector<LeftRecord> records;
    for (const Order& order : orders) records.push_back(order.record);
    news.removed = remove_all(open_disk, directory, records);
  }

  OpenDisk open_disk;
  std::vector<Order> orders;
  uint64_t begin_ns;
  News news{};
};

OrphanedRecords::OrphanedRecords(OpenDisk open_disk, Workers* workers)
    : open_disk_(std::move(open_disk)),
      visits_(workers != nullptr ? workers->open(JobKind::kMayHang, 1) : nullptr) {}

void OrphanedRecords::remove(const SpillDirectoryOptions& directory, const LeftRecord& record) {
  SpillDirectoryOptions its_own = directory;
  its_own.owner = record.place.writer();
  orders_.push_back({its_own, record});
}

void OrphanedRecords::look(const SpillDirectoryOptions& directory) {
  if (pending_looks_++ == 0) looking_since_ns_ = monotonic_ns();
  orders_.push_back({directory, {}});
}

bool OrphanedRecords::is_looking() const {
  return pending_looks_ > 0 && monotonic_ns() - looking_since_ns_ < kLookPatienceNs;
}

OrphanedRecords::News OrphanedRecords::step() {
  if (visit_ == nullptr && !orders_.empty()) {
    visit_ = std::make_shared<Visit>(Visit{open_disk_, take_orders(), paused_until_ns_});
    if (visits_ != nullptr) {
      visits_->post([visit = visit_] { visit->run(); }, [this] { has_visited_ = true; });
    } else {
      visit_->run();
      has_visited_ = true;
    }
  }
  if (!std::exchange(has_visited_, false)) return {};
  const std::shared_ptr<Visit> visit = std::move(visit_);
  if (visit->is_look()) pending_looks_ -= visit->orders.size();
  paused_until_ns_ = monotonic_ns() + kVisitPauseNs;
  return std::move(visit->news);
}

// The oldest one, with all that are about the same node's records: opening those reads indexes.
std::vector<OrphanedRecords::Order> OrphanedRecords::take_orders() {
  const Order first = orders_.front();
  const auto is_other = [&](const Order& order) {
    return order.directory.path != first.directory.path ||
           order.directory.owner != first.directory.owner ||
           (order.record.place.store == 0) != (first.record.place.store == 0);
  };
  const auto same = std::stable_partition(orders_.begin(), orders_.end(), is_other);
  std::vector<Order> orders(same, orders_.end());
  orders_.erase(same, orders_.end());
  return orders;
}

}  // namespace obj
