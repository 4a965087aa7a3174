// SPDX-License-Identifier: Apache-2.0
// node/base/local_tombstones.hh -- the tombstones in this node's journal, and whether the node's
// deletes are durable. See docs/internals/writes.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>
#include <utility>

#include "base/loop/timer_queue.hh"
#include "directory/tombstone.hh"
#include "node/storage/storage.hh"
#include "spill/journal/journal.hh"

namespace obj {

// The node keeps a tombstone when its storage cannot confirm the removal. It forgets a released
// tombstone only when all its storage is open and has confirmed.
//
// Lifetime: the journal and the storage must live until the last call, and call nobody afterwards.
// Threads:  the reactor thread.
class LocalTombstones : private RecordListener {
 public:
  explicit LocalTombstones(TimerQueue& timers)
      : timer_(timers, [this](uint64_t now_ns) { step(now_ns); }) {}

  // Loads the journal's tombstones, has `clock` observe them, and returns those that it has loaded.
  std::vector<directory::Tombstone> attach(Journal& journal, VersionClock& clock);
  // Removes the records that the tombstones cover, including records that are found later.
  void attach(Storage& storage);

  // Calls `done` from its timer, in the order of the calls. Its argument is true if no record that
  // the tombstones cover can return, since storage has confirmed all removals so far or the journal
  // has the tombstones.
  void secure(std::vector<directory::Tombstone> tombstones, std::function<void(bool)> done);
  // A tombstone from the journal stays until one of these releases it.
  void release(const directory::Tombstone& tombstone);
  void release_all();
  bool covers(const SpillCopy& copy) const { return covering_key(copy).has_value(); }
  std::vector<directory::Tombstone> all() const;
  size_t size() const { return kept_.size(); }

  // Calls `remove`, which deletes an object. The records that go meanwhile are not dropped ones.
  template <class Remove>
  void as_delete(Remove&& remove) {
    const bool was_deleting = std::exchange(is_deleting_, true);
    remove();
    is_deleting_ = was_deleting;
  }
  bool is_deleting() const { return is_deleting_; }
  // `listener` hears of each record that goes for another reason, such as an eviction. Such a
  // record can return after a crash too, and a later delete must wait for it.
  void on_dropped(std::function<void(const ObjectId&)> listener) {
    on_dropped_ = std::move(listener);
  }
  bool has_pending_removals() const { return last_removal_ > synced_removal_; }
  // Storage is removing a record, or a write, of this id.
  void note_removal(const ObjectId& id);
  bool is_removal_pending(const ObjectId& id) const {
    return last_removals_[bucket_of(id)] > synced_removal_;
  }
  // A spill directory or bucket is not open, or has not confirmed a removal in time.
  bool is_storage_behind() const;
  // A record of this id could return after a crash.
  bool may_return(const ObjectId& id) const;

 private:
  // The limit on released tombstones that wait for storage.
  static constexpr size_t kReleasedMax = 1'000'000;
  static constexpr uint64_t kStorageTimeoutNs = 1'000'000'000;
  static constexpr uint64_t kJournalTimeoutNs = 3'000'000'000;

  struct Kept {
    directory::Tombstone tombstone;
    bool is_released = false;
  };
  struct Waiter {
    std::vector<directory::Tombstone> tombstones;
    std::function<void(bool)> done;
    uint64_t removal;
    uint64_t write = 0;     // of its tombstones; 0: they are not in the journal
    uint64_t since_ns = 0;  // 0 until the next step
  };

  // RecordListener.
  void on_recorded(const SpilledObject& object) override;
  void on_forgotten(const SpilledObject& object) override;
  void on_left_removed(const LeftRecord& /*record*/) override {}
  void on_left_found(const std::vector<LeftRecord>& /*records*/) override {}

  size_t bucket_of(const ObjectId& id) const { return hash(id, 0) % last_removals_.size(); }
  bool are_all_stores_open() const { return storage_ == nullptr || storage_->are_all_open(); }
  std::optional<ObjectId> covering_key(const SpillCopy& copy) const;
  void keep(const directory::Tombstone& tombstone);
  void write(const directory::Tombstone& tombstone);
  void step(uint64_t now_ns);
  void keep_waiting();
  uint64_t due_ns(const Waiter& waiter) const;
  bool wants_storage_sync() const;
  void sync_storage();
  void sync_journal();
  void forget(const std::vector<ObjectId>& ids);

  Timer timer_;
  Journal* journal_ = nullptr;
  Storage* storage_ = nullptr;
  std::function<void(const ObjectId&)> on_dropped_;
  bool is_deleting_ = false;
  std::map<ObjectId, Kept> kept_;
  std::vector<ObjectId> released_;
  std::deque<Waiter> waiters_;

  // Removals and journal writes are numbered.
  uint64_t last_removal_ = 0;
  uint64_t synced_removal_ = 0;
  std::array<uint64_t, 1024> last_removals_{};  // by a hash of the id
  bool is_syncing_storage_ = false;
  bool is_storage_late_ = false;
  uint64_t storage_retry_ns_ = 0;
  uint64_t last_write_ = 0;
  uint64_t synced_write_ = 0;
  uint64_t answered_write_ = 0;  // the journal has answered up to this one, perhaps with an error
};

}  // namespace obj
