// SPDX-License-Identifier: Apache-2.0
// tests/store/succession_test.cc -- a second store takes over the objects of a first in place.
#include "store/succession.hh"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "tests/store/test_store.hh"

namespace obj::succession_test {
namespace {

constexpr uint32_t kSlots = 64;
constexpr uint64_t kBytes = 4096;
constexpr uint64_t kArenaBytes = 8 * kBytes;
constexpr uint64_t kNowNs = 1'000'000'000;

class Succession : public testing::Test {
 protected:
  void save() {
    saved_ = old_.store.save([this](const SavedObject& object) { objects_.push_back(object); });
  }
  void hand_over() {
    save();
    old_.table.end_handover();
    Adoption adoption = new_.store.adopt(saved_);
    for (const SavedObject& object : objects_) ASSERT_TRUE(adoption.add(object));
    adoption.finish(kNowNs);
    ASSERT_TRUE(new_.is_consistent());
  }

  TestStore old_{kSlots, kArenaBytes};
  TestStore new_{kSlots, kArenaBytes};
  SavedStore saved_;
  std::vector<SavedObject> objects_;
};

TEST_F(Succession, keeps_place_version_role_and_state) {
  old_.put(1, kBytes);
  old_.put(2, 100, CopyRole::kSecondary);
  old_.attributes = cache_attributes();
  old_.put(3, kBytes);
  old_.attributes = {};
  old_.put(4, kBytes);
  ASSERT_TRUE(old_.store.pin(numbered_id(4), "owner"));
  old_.put(5, kBytes);
  old_.store.withheld().add(numbered_id(5));
  old_.put(6, kBytes);
  old_.store.withdraw(numbered_id(6));
  const ObjectRef unsealed = old_.create(7, kBytes, 9).value().ref;
  const Ledger ledger = old_.store.ledger();
  const Placement first = old_.store.find_sealed(numbered_id(1)).value();
  hand_over();

  EXPECT_TRUE(new_.store.ledger() == ledger);
  const Placement again = new_.store.find_sealed(numbered_id(1)).value();
  EXPECT_EQ(again.ref, first.ref);
  EXPECT_EQ(again.offset, first.offset);
  EXPECT_EQ(again.version, first.version);
  EXPECT_TRUE(new_.store.unpin(numbered_id(4), "owner"));
  EXPECT_TRUE(new_.store.withheld().release(numbered_id(5)));
  EXPECT_FALSE(new_.has(6));
  EXPECT_GT(new_.store.seal(unsealed, 9).value().version, first.version);
}

TEST_F(Succession, keeps_the_order_of_eviction) {
  old_.attributes = cache_attributes();
  for (uint64_t number = 0; number < 8; number++) old_.put(number, kBytes);
  ASSERT_TRUE(old_.store.find_sealed(numbered_id(0)));
  hand_over();
  new_.put(100, kBytes);
  EXPECT_TRUE(new_.has(0));
  EXPECT_FALSE(new_.has(1));
}

// An earlier release saves an object without options so.
TEST_F(Succession, keeps_an_object_without_attributes_that_was_not_saved_as_kept) {
  old_.put(1, kArenaBytes);
  save();
  objects_.at(0).is_kept = false;
  Adoption adoption = new_.store.adopt(saved_);
  ASSERT_TRUE(adoption.add(objects_[0]));
  adoption.finish(kNowNs);
  EXPECT_FALSE(new_.create(2, kBytes));
  EXPECT_TRUE(new_.has(1));
}

TEST_F(Succession, leaves_no_old_sighting_valid_but_for_the_same_object) {
  old_.put(1, kBytes);
  old_.put(2, kBytes);
  const Sighting gone = old_.view().find_sealed(numbered_id(1)).value();
  const Sighting kept = old_.view().find_sealed(numbered_id(2)).value();
  old_.store.remove(numbered_id(1));
  hand_over();
  EXPECT_FALSE(old_.view().still(kept.slot, kept.control));
  EXPECT_TRUE(new_.view().still(kept.slot, kept.control));
  EXPECT_EQ(new_.put(3, kBytes).slot, gone.slot);
  EXPECT_FALSE(new_.view().still(gone.slot, gone.control));
}

TEST_F(Succession, drops_what_the_daemon_was_filling) {
  ASSERT_TRUE(old_.create(1, kBytes, kPullSession, CopyRole::kSecondary));
  hand_over();
  EXPECT_EQ(new_.store.ledger().free_bytes, kArenaBytes);
}

TEST_F(Succession, refuses_an_impossible_object) {
  old_.put(1, kBytes);
  old_.put(2, kBytes);
  save();
  Adoption adoption = new_.store.adopt(saved_);
  ASSERT_TRUE(adoption.add(objects_[0]));
  EXPECT_FALSE(adoption.add(objects_[0]));
  for (const uint64_t offset : {uint64_t{0}, kBytes + 64, kArenaBytes, UINT64_MAX - 4095}) {
    SavedObject misplaced = objects_[1];
    misplaced.offset = offset;
    EXPECT_FALSE(adoption.add(misplaced)) << offset;
  }
  SavedObject beyond = objects_[1];
  beyond.slot = kSlots;
  EXPECT_FALSE(adoption.add(beyond));
}

}  // namespace
}  // namespace obj::succession_test
