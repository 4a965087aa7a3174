// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_owners_test.cc -- access = owner on whole nodes: the rule holds wherever an
// object's copies are, and across restarts of nodes and of the directory.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "base/fields.hh"
#include "directory/write_messages.hh"
#include "directory/scope_message.hh"
#include "directory/wire/layout.hh"
#include "tests/hex.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_owners_test {
namespace {

using session::Outcome;
using testing::HasSubstr;

constexpr UserId kRoot = 0;
constexpr UserId kAlice = 1001;
constexpr UserId kBob = 1002;
constexpr AccessPolicy kPolicy{.is_for_owners = true, .daemon_user = 500};

class Owners : public testing::Test {
 protected:
  Owners() {
    cluster.step_ns = 10'000'000;
    for (uint32_t number = 1; number <= 3; number++) start(number);
    EXPECT_TRUE(cluster.settle());
  }

  void start(uint32_t number) {
    WholeNodeOptions options;
    options.disk = &disks[number];
    options.journal_disk = &journals[number];
    cluster.start_node(number, options);
  }
  // Each user has a session of that number, plus one.
  Outcome call(UserId user, uint32_t number, const Operation& operation) {
    WholeNode& node = cluster.node(number);
    node.client_access = Access(kPolicy, user);
    const uint32_t tag = node.ask(operation, user + 1);
    if (!cluster.run_until([&] { return node.answer(tag, user + 1) != nullptr; }))
      return Outcome::kTimeout;
    last = *node.answer(tag, user + 1);
    return last.completion.outcome;
  }
  void put(UserId owner, uint32_t number, uint32_t id) {
    ASSERT_TRUE(cluster.node(number).put(whole_id(id), whole_content(id, 100),
                                         {.retention = Retention::kKeep, .owner = owner}));
    cluster.run_ms(100);
  }
  Outcome remove(UserId user, uint32_t number, uint32_t id) {
    return call(user, number, op::Delete{whole_id(id)});
  }
  bool holds(uint32_t number, uint32_t id) { return cluster.node(number).holds(whole_id(id)); }
  Outcome fetch(uint32_t number, uint32_t id) {
    const Outcome outcome = call(kRoot, number, op::Get{whole_id(id), 5'000, 0});
    cluster.node(number).release(0);
    return outcome;
  }

  std::map<uint32_t, FakeTierDisk> disks;
  std::map<uint32_t, FakeJournalDisk> journals;
  WholeCluster cluster;
  FakeClients::Answer last{};
};

TEST_F(Owners, another_users_delete_changes_nothing_on_any_node) {
  put(kAlice, 1, 7);
  ASSERT_EQ(fetch(2, 7), Outcome::kOk);
  for (uint32_t number = 1; number <= 3; number++) {
    EXPECT_EQ(remove(kBob, number, 7), Outcome::kNotOwner) << number;
    EXPECT_THAT(last.detail, HasSubstr("its owner (user 1001)"));
  }
  EXPECT_TRUE(holds(1, 7) && holds(2, 7));
  EXPECT_EQ(fetch(3, 7), Outcome::kOk);
}

TEST_F(Owners, only_the_owner_replaces_from_any_node) {
  const auto replace = [this](UserId user, uint32_t number) {
    const AttributesRef attributes({.owner = user, .is_replacing = true});
    EXPECT_EQ(call(user, number, op::Create{whole_id(7), 1, 0, 0, attributes}), Outcome::kOk);
    const ObjectRef ref{last.completion.slot, last.completion.generation};
    return call(user, number, op::Seal{.ref = ref, .access = Access(kPolicy, user)});
  };
  put(kAlice, 1, 7);
  for (uint32_t number = 1; number <= 2; number++) {
    EXPECT_EQ(replace(kBob, number), Outcome::kNotOwner) << number;
    EXPECT_THAT(last.detail, HasSubstr("its owner (user 1001)"));
  }
  EXPECT_TRUE(holds(1, 7) && !holds(2, 7));
  EXPECT_EQ(replace(kAlice, 2), Outcome::kOk);
  EXPECT_TRUE(!holds(1, 7) && holds(2, 7));
}

TEST_F(Owners, owner_and_administrator_delete_from_any_node_and_all_delete_what_has_no_owner) {
  put(kAlice, 1, 1);
  put(kAlice, 1, 2);
  put(kNoUser, 1, 3);
  EXPECT_EQ(remove(kAlice, 3, 1), Outcome::kOk);
  EXPECT_EQ(remove(kRoot, 3, 2), Outcome::kOk);
  EXPECT_EQ(remove(kBob, 3, 3), Outcome::kOk);
  EXPECT_EQ(remove(kBob, 3, 4), Outcome::kOk);
  EXPECT_FALSE(holds(1, 1) || holds(1, 2) || holds(1, 3));
}

TEST_F(Owners, an_object_in_storage_keeps_its_owner_while_its_node_is_away_and_afterwards) {
  put(kAlice, 2, 7);
  ASSERT_EQ(call(kAlice, 2, op::Spill{whole_id(7)}), Outcome::kOk);
  cluster.run_ms(100);
  cluster.kill_node(2);
  for (const uint64_t away_ms : {3'000U, 30'000U}) {
    cluster.run_ms(away_ms);
    EXPECT_EQ(remove(kBob, 1, 7), Outcome::kNotOwner) << away_ms;
  }
  start(2);
  EXPECT_EQ(remove(kBob, 2, 7), Outcome::kNotOwner);
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(remove(kBob, 3, 7), Outcome::kNotOwner);
  EXPECT_EQ(fetch(3, 7), Outcome::kOk);
}

TEST_F(Owners, an_object_that_is_not_kept_keeps_its_owner_while_its_node_is_lost) {
  ASSERT_TRUE(cluster.node(2).put(whole_id(7), whole_content(7, 100),
                                  {.retention = Retention::kCache, .owner = kAlice}));
  cluster.run_ms(100);
  cluster.node(2).freeze(true);
  cluster.run_ms(30'000);
  EXPECT_EQ(remove(kBob, 1, 7), Outcome::kNotOwner);
  EXPECT_THAT(last.detail, HasSubstr("its owner (user 1001)"));
  EXPECT_EQ(remove(kBob, 1, 8), Outcome::kOk);
  EXPECT_EQ(remove(kAlice, 1, 7), Outcome::kOk);
}

TEST_F(Owners, a_user_cannot_delete_what_a_node_may_have_that_this_leader_has_not_heard) {
  put(kAlice, 2, 7);
  put(kBob, 3, 8);
  cluster.node(2).freeze(true);
  cluster.kill_directory();
  cluster.start_directory(0);
  cluster.run_ms(30'000);
  EXPECT_EQ(remove(kBob, 1, 7), Outcome::kNotOwner);
  EXPECT_THAT(last.detail, HasSubstr("unknown until all nodes are back"));
  EXPECT_EQ(remove(kBob, 1, 8), Outcome::kOk);
  EXPECT_EQ(remove(kRoot, 1, 9), Outcome::kOk);
  cluster.node(2).freeze(false);
  cluster.run_ms(5'000);
  EXPECT_TRUE(holds(2, 7));
  EXPECT_EQ(remove(kBob, 1, 10), Outcome::kOk);
}

TEST_F(Owners, a_user_removes_the_own_pin_of_anothers_object_and_no_other) {
  put(kAlice, 1, 7);
  const op::Pin pin{whole_id(7), "job"};
  const op::Unpin unpin{whole_id(7), "job"};
  ASSERT_EQ(call(kAlice, 1, pin), Outcome::kOk);
  ASSERT_EQ(call(kBob, 1, pin), Outcome::kOk);
  EXPECT_EQ(call(kBob, 1, unpin), Outcome::kOk);
  EXPECT_EQ(call(kBob, 1, unpin), Outcome::kNotOwner);
  EXPECT_EQ(call(kAlice, 1, unpin), Outcome::kOk);
  ASSERT_EQ(call(kBob, 1, pin), Outcome::kOk);
  EXPECT_EQ(call(kRoot, 1, unpin), Outcome::kOk);
  EXPECT_EQ(call(kRoot, 1, unpin), Outcome::kNotOwner);
}

TEST_F(Owners, others_may_join_a_scope_but_neither_change_nor_end_it) {
  const op::OpenScope same{.name = "train", .is_lasting = true};
  const op::EndScope end{scope_id_of("train")};
  ASSERT_EQ(call(kAlice, 1, same), Outcome::kOk);
  for (const bool is_new_directory : {false, true}) {
    if (is_new_directory) {
      cluster.kill_directory();
      cluster.decisions(0).wipe();
      cluster.start_directory();
      cluster.run_ms(5'000);
    }
    EXPECT_EQ(call(kBob, 2, same), Outcome::kOk);
    EXPECT_EQ(call(kBob, 2, op::OpenScope{.name = "train", .is_lasting = false}),
              Outcome::kNotOwner);
    EXPECT_EQ(call(kBob, 2, op::OpenScope{.name = "train", .grace_ms = 1}), Outcome::kNotOwner);
    EXPECT_EQ(call(kBob, 2, op::OpenScope{.name = "train", .quota_bytes = 1}), Outcome::kNotOwner);
    EXPECT_EQ(call(kBob, 3, end), Outcome::kNotOwner);
    EXPECT_THAT(last.detail, HasSubstr("may not end scope train"));
  }
  EXPECT_EQ(call(kAlice, 3, end), Outcome::kOk);
  EXPECT_EQ(call(kBob, 2, same), Outcome::kOk);
  EXPECT_EQ(call(kAlice, 1, end), Outcome::kNotOwner) << "the next life is Bob's";
  EXPECT_EQ(call(kRoot, 1, end), Outcome::kOk);
}

TEST_F(Owners, only_an_administrator_drains_and_forgets) {
  using enum session::DrainAction;
  for (const auto action : {kStart, kStartEvicting, kCancel}) {
    EXPECT_EQ(call(kAlice, 1, op::Drain{action, 0}), Outcome::kNotOwner);
  }
  cluster.kill_node(3);
  cluster.run_ms(15'000);
  EXPECT_EQ(call(kAlice, 1, op::Forget{3}), Outcome::kNotOwner);
  EXPECT_EQ(call(kRoot, 1, op::Forget{3}), Outcome::kOk);
  EXPECT_EQ(call(kRoot, 1, op::Drain{kStart, 0}), Outcome::kOk);
}

}  // namespace
}  // namespace obj::sim::whole_owners_test
