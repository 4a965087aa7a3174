// SPDX-License-Identifier: Apache-2.0
// A spill directory that comes late, or anew, holds records of ids that memory has by now. What is
// deleted stays deleted, whatever is cleaned and started again meanwhile. Method: Storage over
// segment files on a disk in memory.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "node/storage/storage.hh"
#include "spill/disk/local_spill.hh"
#include "spill/io/aligned_buffer.hh"
#include "tests/base/fake_workers.hh"
#include "tests/node/storage_parts.hh"
#include "tests/spill/fake_disk.hh"
#include "tests/store/test_store.hh"

namespace obj::storage_reopened_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kObjectBytes = 3000;
constexpr uint64_t kObjects = 400;  // more than one segment of 1 MiB

class NoNews : public RestoreListener {
 public:
  void on_restored(const Placement&) override {}
  void on_restore_failed(const ObjectId&, const Error&, const std::string&) override {}
  void on_record_dropped(const ObjectId&) override {}
  void on_record_found(const ObjectId&) override {}
};

// A daemon's life, as far as storage is concerned.
class Life {
 public:
  Life(FakeStorage& media, const std::vector<std::string>& paths, uint32_t number,
       uint32_t copies = 1)
      : media_(media), number_(number), tier_(open(paths, copies)) {
    tier_->set_completions(storage_);
    for (const FoundRecord& record : tier_->take_found()) storage_.found(record);
  }
  ~Life() {
    settle();
    media_.daemon_died();
  }

  void put(uint64_t first, uint64_t end) {
    for (uint64_t id = first; id < end; id++) memory_.put(id, kObjectBytes);
  }
  void remove(uint64_t id) {
    memory_.store.remove(numbered_id(id));
    storage_.remove(numbered_id(id));
  }
  void spill_all() {
    storage_.spiller().request_all();
    settle();
  }
  bool has_record(uint64_t id) const { return storage_.find(numbered_id(id)) != nullptr; }
  size_t count_unsafe() const { return storage_.spiller().count_unsafe(); }

  void let_pass(uint64_t ns) { now_ns_ += ns; }
  // Until nothing is in flight, removals are durable, and what was worth it is cleaned. A directory
  // that is away is not waited for.
  void settle() {
    for (int quiet_turns = 0; quiet_turns < 2; quiet_turns++) {
      now_ns_ += kMs;
      storage_.step(now_ns_);
      tier_->step(now_ns_);
      disk_->progress(1);
      if (!tier_->is_idle() || tier_->due_ns() <= now_ns_ + 100 * kMs) quiet_turns = -1;
    }
  }

 private:
  std::unique_ptr<LocalSpill> open(const std::vector<std::string>& paths, uint32_t copies) {
    LocalSpillOptions options;
    options.writer.copies = copies;
    for (const std::string& path : paths) {
      options.directories.push_back({.path = path, .segment_bytes = kMiB});
    }
    auto disk = std::make_unique<FakeDisk>(media_, number_);
    disk_ = disk.get();
    return LocalSpill::open(options, std::move(disk)).value();
  }
  uint32_t origin_of(const Placement& placement) const {
    return number_ << 20 | static_cast<uint32_t>(placement.ref.generation << 10) |
           placement.ref.slot;
  }

  FakeStorage& media_;
  const uint32_t number_;
  AlignedBuffer arena_{4 * kMiB};
  TestStore memory_{1024, 4 * kMiB};
  Admission admission_{memory_.store};
  NoNews news_;
  TimerQueue timers_;
  FakeWorkers workers_;
  FakeDisk* disk_ = nullptr;
  std::unique_ptr<LocalSpill> tier_;
  StorageParts parts_{memory_.store,
                      admission_,
                      arena_.bytes(),
                      timers_,
                      workers_,
                      news_,
                      [this](const Placement& each) { return origin_of(each); }};
  Storage storage_{parts_, *tier_, {}};
  uint64_t now_ns_ = kMs;
};

TEST(StorageReopened, an_object_put_anew_before_its_directory_came_is_deleted_for_good) {
  FakeStorage media;
  {
    Life life(media, {"/late"}, 1);
    life.put(0, kObjects);
    life.spill_all();
  }
  media.directories["/late"]->is_read_only = true;
  {
    Life life(media, {"/late", "/other"}, 2);
    life.put(0, 8);
    life.settle();
    media.directories["/late"]->is_read_only = false;
    life.let_pass(2000 * kMs);
    life.settle();
    ASSERT_TRUE(life.has_record(8)) << "the directory is not there yet";
    // So many that the rest is moved.
    for (uint64_t id = 8; id < kObjects; id++) {
      if (id % 4 > 0) life.remove(id);
    }
    life.settle();
    for (uint64_t id = 0; id < 8; id++) life.remove(id);
  }
  Life life(media, {"/late", "/other"}, 3);
  for (uint64_t id = 0; id < kObjects; id++) {
    EXPECT_EQ(life.has_record(id), id >= 8 && id % 4 == 0) << id;
  }
}

TEST(StorageReopened, a_directory_that_comes_late_keeps_its_second_copies) {
  const std::vector<std::string> paths{"/one", "/other"};
  for (size_t late = 0; late < paths.size(); late++) {
    SCOPED_TRACE(paths[late]);
    FakeStorage media;
    {
      Life life(media, paths, 1, 2);
      life.put(0, kObjects);
      life.spill_all();
    }
    media.directories[paths[late]]->is_read_only = true;
    {
      Life life(media, paths, 2, 2);
      life.settle();  // it finds that the directory is not there
      media.directories[paths[late]]->is_read_only = false;
      life.let_pass(2000 * kMs);
      life.settle();
      life.remove(0);
    }
    // What it had is all that is left.
    media.directories[paths[1 - late]]->is_read_only = true;
    Life life(media, paths, 3, 2);
    for (uint64_t id = 0; id < kObjects; id++) EXPECT_EQ(life.has_record(id), id > 0) << id;
  }
}

TEST(StorageReopened, what_one_lost_segment_leaves_of_a_directory_is_not_written_again) {
  FakeStorage media;
  {
    Life life(media, {"/spill"}, 1);
    life.put(0, kObjects);
    life.spill_all();
    auto& files = media.directories["/spill"]->files;
    ASSERT_GE(files.size(), 2U);
    files.extract(files.begin()).mapped()->is_linked = false;
    life.remove(0);  // with its commit this is found out
    life.settle();
    EXPECT_EQ(life.count_unsafe(), kObjects - 1);
    life.let_pass(2000 * kMs);
    life.settle();
    EXPECT_LT(life.count_unsafe(), kObjects - 1);
    EXPECT_GT(life.count_unsafe(), 0U);
    life.spill_all();
    EXPECT_EQ(life.count_unsafe(), 0U);
    for (uint64_t id = 2; id < kObjects; id += 2) life.remove(id);
  }
  Life life(media, {"/spill"}, 2);
  for (uint64_t id = 0; id < kObjects; id++) EXPECT_EQ(life.has_record(id), id % 2 == 1) << id;
}

}  // namespace
}  // namespace obj::storage_reopened_test
