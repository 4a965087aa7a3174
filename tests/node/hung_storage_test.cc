// SPDX-License-Identifier: Apache-2.0
// Of two directories one does not answer: memory is still cleared for creates, and objects come
// back from the other one. Method: Storage over segment files on a disk in memory, where nothing
// completes in one directory.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "node/storage/storage.hh"
#include "spill/disk/local_spill.hh"
#include "spill/io/aligned_buffer.hh"
#include "tests/base/fake_workers.hh"
#include "tests/node/storage_parts.hh"
#include "tests/spill/fake_disk.hh"
#include "tests/store/test_store.hh"

namespace obj::hung_storage_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kArenaBytes = 16 * kMiB;
constexpr uint64_t kObjectBytes = kMiB;
constexpr uint16_t kHung = 0;
constexpr uint16_t kHealthy = 1;

class Restored : public RestoreListener {
 public:
  void on_restored(const Placement& placement) override { ids.insert(placement.id); }
  void on_restore_failed(const ObjectId&, const Error&, const std::string&) override {}
  void on_record_dropped(const ObjectId&) override {}
  void on_record_found(const ObjectId&) override {}

  std::set<ObjectId> ids;
};

class HungStorage : public testing::Test {
 protected:
  HungStorage() {
    tier_->set_completions(storage_);
    // Each directory gets a segment, which it could not make when it hangs.
    for (int i = 0; i < 4; i++) EXPECT_TRUE(put(kObjectBytes));
    storage_.spiller().request_all();
    go_on(100);
  }
  ~HungStorage() override {
    answer();
    while (!tier_->is_idle() || storage_.in_flight() > 0) go_on(1);
  }

  void hang() { disk_->hung = {"/hung"}; }
  void answer() { disk_->hung.clear(); }
  void go_on(uint64_t ms) {
    for (const uint64_t until_ns = now_ns_ + ms * kMs; now_ns_ < until_ns; now_ns_ += kMs) {
      storage_.step(now_ns_);
      memory_.store.reaper().reap();
      std::vector<CreateOutcome> outcomes;
      admission_.retry(now_ns_, outcomes);
      for (const CreateOutcome& outcome : outcomes) take(outcome);
      storage_.step(now_ns_);
      tier_->step(now_ns_);
      for (int i = 0; i < 8; i++) disk_->progress(1);
    }
  }
  // Puts one more object. False: there was no memory for it within `patience_ms`.
  bool put(uint64_t data_bytes, uint64_t patience_ms = 1000) {
    created_.reset();
    const CreateSpec spec{numbered_id(++last_number_), data_bytes, 0, 1};
    if (const auto outcome = admission_.submit(spec, {nullptr, 1}, now_ns_, kForeverNs))
      take(*outcome);
    for (uint64_t ms = 0; !created_ && ms < patience_ms; ms++) go_on(1);
    return created_ && memory_.store.seal(created_->ref, 1).has_value();
  }
  // Those in storage and not in memory, of one directory.
  std::vector<ObjectId> cold(uint16_t store) const {
    std::vector<ObjectId> ids;
    for (const ObjectId& id : storage_.list_cold()) {
      if (storage_.find(id)->place.store == store) ids.push_back(id);
    }
    return ids;
  }

  Restored news_;

 private:
  void take(const CreateOutcome& outcome) {
    if (outcome.ticket.listener != nullptr) {
      outcome.ticket.listener->on_admission(outcome, now_ns_);
    } else if (outcome.result) {
      created_ = *outcome.result;
    }
  }
  std::unique_ptr<LocalSpill> open() {
    LocalSpillOptions options;
    for (const char* const path : {"/hung", "/healthy"}) {
      options.directories.push_back({.path = path, .segment_bytes = 64 * kMiB});
    }
    auto disk = std::make_unique<FakeDisk>(media_, 1);
    disk_ = disk.get();
    return LocalSpill::open(options, std::move(disk)).value();
  }

  FakeStorage media_;
  AlignedBuffer arena_{kArenaBytes};
  TestStore memory_{1024, kArenaBytes};
  Admission admission_{memory_.store};
  FakeWorkers workers_;
  FakeDisk* disk_ = nullptr;
  std::unique_ptr<LocalSpill> tier_ = open();

 protected:
  TimerQueue timers_;

  StorageParts parts_{memory_.store,
                      admission_,
                      arena_.bytes(),
                      timers_,
                      workers_,
                      news_,
                      [](const Placement& each) { return each.ref.slot + 1; }};
  Storage storage_{
      parts_, *tier_, {.spiller = {}, .restorer = {.in_flight_bytes_max = 4 * kObjectBytes}}};

 private:
  std::optional<Placement> created_;
  uint64_t last_number_ = 0;
  uint64_t now_ns_ = kMs;
};

TEST_F(HungStorage, objects_of_several_times_the_arena_are_put) {
  hang();
  for (int i = 0; i < 48; i++) ASSERT_TRUE(put(kObjectBytes, 15'000)) << i;
  go_on(12'000);
  // Now it is known, and nobody waits for it.
  for (int i = 0; i < 48; i++) ASSERT_TRUE(put(kObjectBytes, 100)) << i;
}

TEST_F(HungStorage, a_large_create_has_another_stretch_cleared_after_a_while) {
  while (storage_.spiller().counters().written.objects < 20) ASSERT_TRUE(put(kObjectBytes));
  hang();
  for (int i = 0; i < 3; i++) ASSERT_TRUE(put(6 * kMiB, 30'000)) << i;
}

TEST_F(HungStorage, objects_come_back_from_the_other_directory) {
  for (int i = 0; i < 40; i++) ASSERT_TRUE(put(kObjectBytes));
  const std::vector<ObjectId> stuck = cold(kHung);
  const std::vector<ObjectId> others = cold(kHealthy);
  ASSERT_GT(stuck.size(), 4U);
  ASSERT_GT(others.size(), 4U);
  hang();
  for (const ObjectId& id : stuck) storage_.restore(id, kForeverNs, 1);
  go_on(10);
  for (const ObjectId& id : others) storage_.restore(id, kForeverNs, 1);
  go_on(12'000);
  for (const ObjectId& id : others) EXPECT_TRUE(news_.ids.contains(id));
  for (const ObjectId& id : stuck) EXPECT_FALSE(news_.ids.contains(id));
  answer();
  go_on(1000);
  for (const ObjectId& id : stuck) EXPECT_TRUE(news_.ids.contains(id));
}

TEST_F(HungStorage, what_waits_for_it_to_be_read_gives_its_memory_back) {
  for (int i = 0; i < 240; i++) ASSERT_TRUE(put(100'000));
  for (int i = 0; i < 60; i++) ASSERT_TRUE(put(kObjectBytes));
  std::vector<ObjectId> small = cold(kHung);
  std::erase_if(small, [&](const ObjectId& id) {
    return storage_.find(id)->copy.data_bytes == kObjectBytes;
  });
  ASSERT_GT(small.size(), 90U);
  hang();
  for (const ObjectId& id : small) storage_.restore(id, kForeverNs, 1);
  go_on(9'000);
  const size_t before = storage_.restorer().reads_in_flight();
  go_on(3'000);
  EXPECT_LT(storage_.restorer().reads_in_flight(), before) << "those that the disk has";
  EXPECT_EQ(storage_.restorer().wanted(), small.size());
  storage_.set_alarm();
  EXPECT_GT(timers_.next_ns(), 0U) << "there is nothing to do for them";
  answer();
  go_on(1000);
  for (const ObjectId& id : small) EXPECT_TRUE(news_.ids.contains(id));
}

}  // namespace
}  // namespace obj::hung_storage_test
