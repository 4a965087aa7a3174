// SPDX-License-Identifier: Apache-2.0
// tests/store/retention_test.cc -- which objects the store drops: cache objects, and no others.
//
// Method: stores of a few KiB that are filled, and then asked for one more object.
#include <gtest/gtest.h>

#include <vector>

#include "tests/store/test_store.hh"

namespace obj::retention_test {
namespace {

constexpr uint64_t kKiB = 1024;
using enum Retention;

struct NoneTaken : TakenIds {
  bool is_taken(const ObjectId&) const override { return false; }
};

struct Store : TestStore {
  using TestStore::TestStore;

  static CreateSpec spec(uint64_t number, Retention retention, ScopeId scope = kNoScope) {
    CreateSpec spec{numbered_id(number), kKiB, 0, 1};
    spec.attributes = AttributesRef({.retention = retention, .scope = scope});
    return spec;
  }
  ObjectRef add(const CreateSpec& spec) {
    return store.seal(store.create(spec).value().ref, 1).value().ref;
  }
  ObjectRef add(uint64_t number, Retention retention) { return add(spec(number, retention)); }
  bool has_room() {
    const auto created = create(1000, kKiB);
    return created && store.abort(created->ref, 1);
  }

  NoneTaken none;
};

TEST(Retention, cache_objects_go_and_kept_ones_never) {
  Store test(64, 3 * kKiB);
  test.add(1, kKeep);
  test.put(2, kKiB);  // without attributes
  test.add(3, kCache);
  test.add(4, kKeep);
  EXPECT_TRUE(test.has(2));
  EXPECT_FALSE(test.has(3));
  EXPECT_FALSE(test.has_room());
  EXPECT_EQ(test.store.ledger().kept, (Holding{3, 3 * kKiB}));
  EXPECT_TRUE(test.is_consistent());
  test.store.remove(numbered_id(1));
  EXPECT_TRUE(test.has_room());
}

TEST(Retention, kept_objects_that_fill_the_table_are_named_by_scope) {
  Store test(3, 64 * kKiB);
  test.add(1, kKeep);
  test.add(Store::spec(2, kKeep, 7));
  test.add(Store::spec(3, kKeep, 7));
  EXPECT_FALSE(test.has_room());
  const std::vector<Blocker> expected = {{Blocker::Why::kKept, 0, "", {2, 2 * kKiB}, 7},
                                         {Blocker::Why::kKept, 0, "", {1, kKiB}, kNoScope}};
  EXPECT_EQ(test.store.room().blockers(10), expected);
}

TEST(Retention, only_a_primary_is_kept) {
  Store test(64, kKiB);
  CreateSpec copy = Store::spec(1, kKeep);
  copy.role = CopyRole::kSecondary;
  test.add(copy);
  EXPECT_TRUE(test.has_room());
  const ObjectRef ref = test.add(copy);
  ASSERT_TRUE(test.store.promote(ref));
  EXPECT_FALSE(test.has_room());
  EXPECT_EQ(test.store.demote(ref).value().role, CopyRole::kSecondary);
  EXPECT_TRUE(test.has_room());
}

TEST(Retention, a_kept_object_stays_in_the_fallback_file_and_when_it_has_left_that) {
  Store test(64, kKiB);
  test.store.file().set_capacity(FileRoom::kGranuleBytes);
  const ObjectRef in_file = test.store.create_in_file(Store::spec(1, kKeep)).value().ref;
  ASSERT_TRUE(test.store.seal(in_file, 1));
  EXPECT_FALSE(test.store.create_in_file(Store::spec(2, kKeep)));
  ASSERT_EQ(test.store.file().list_movable(10).size(), 1u);
  ASSERT_TRUE(
      test.store.file().end_move(in_file, test.store.file().begin_move(in_file).value().ref));
  EXPECT_FALSE(test.has_room());
  EXPECT_TRUE(test.is_consistent());
}

TEST(Retention, a_kept_object_leaves_memory_once_storage_has_it) {
  Store test(64, kKiB);
  test.store.keep_only_copies(test.none);
  const ObjectRef ref = test.add(1, kKeep);
  EXPECT_FALSE(test.has_room());
  std::vector<Placement> chosen;
  test.store.choose_unsafe(kKiB, UINT64_MAX, 10, chosen);
  EXPECT_EQ(chosen.size(), 1u);
  ASSERT_TRUE(test.store.set_safety(ref, Safety::kSpilled));
  EXPECT_FALSE(test.store.demote(ref));
  EXPECT_TRUE(test.has_room());
}

TEST(Retention, cache_objects_wait_for_storage_unless_it_fails) {
  Store test(64, 3 * kKiB);
  test.store.keep_only_copies(test.none);
  test.add(1, kKeep);
  test.add(2, kCache);
  test.add(3, kCache);
  EXPECT_FALSE(test.has_room());
  test.store.room().set_storage_failing(true);
  test.add(4, kKeep);
  EXPECT_FALSE(test.has(2));
  EXPECT_TRUE(test.has(3));
  test.add(5, kKeep);
  EXPECT_FALSE(test.has_room());
  EXPECT_TRUE(test.has(1));
  EXPECT_TRUE(test.is_consistent());
}

}  // namespace
}  // namespace obj::retention_test
