// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_writes_test.cc -- replaces and deletes on whole nodes: their hops and messages,
// what a replace inherits, what others see meanwhile, and failures in their midst.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <optional>
#include <ostream>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/inherited_attributes.hh"
#include "base/log.hh"
#include "directory/wire/messages.hh"
#include "node/status/listing_report.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_writes_test {
namespace {

using session::Outcome;
using session::PutTerms;

constexpr uint32_t kNodes = 4;
constexpr uint64_t kMs = 1'000'000;
constexpr int32_t kTimeoutMs = 30'000;
constexpr uint32_t kAbsent = 0;
constexpr Inherits kInheritAllButTtl = kInheritReplicas | kInheritDurability | kInheritScope;

struct Asked {
  uint32_t node;
  uint32_t tag;
};

// All calls are about one name, whose value is a number.
class Site {
 public:
  explicit Site(uint64_t seed = 1, bool has_disks = true) : cluster(seed) {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = kMs;
    for (uint32_t at = 1; at <= kNodes; at++) {
      cluster.start_node(at, {.arena_bytes = 1 << 20,
                              .slots = 4096,
                              .disk = has_disks ? &disks.at(at) : nullptr,
                              .journal_disk = &journals.at(at)});
    }
    EXPECT_TRUE(cluster.settle());
    cluster.run_ms(100);
  }

  WholeNode& node(uint32_t at) { return cluster.node(at); }
  Asked ask(uint32_t at, const Operation& operation) { return {at, node(at).ask(operation)}; }
  const FakeClients::Answer* answer(Asked asked) { return node(asked.node).answer(asked.tag); }
  Outcome outcome(Asked asked) { return node(asked.node).await(asked.tag).completion.outcome; }

  Asked begin_replace(uint32_t at, uint32_t value, Attributes attributes = {},
                      Inherits inherits = 0, Version if_version = 0) {
    const uint64_t flags = uint64_t{inherits} << PutTerms::kInheritsShift |
                           (if_version != 0 ? PutTerms::kIfVersion : 0);
    attributes.name = name;
    attributes.is_replacing = true;
    node(at).stage(std::as_bytes(std::span(&value, 1)));
    return ask(at, op::PutInline{.id = id,
                                 .data_bytes = sizeof value,
                                 .metadata_bytes = 0,
                                 .staging_block = 0,
                                 .timeout_ms = kTimeoutMs,
                                 .attributes = AttributesRef(attributes),
                                 .scope_name = attributes.scope != kNoScope ? "job" : "",
                                 .terms = {if_version, flags}});
  }
  void replace(uint32_t at, uint32_t value, const Attributes& attributes = {},
               Inherits inherits = 0) {
    const Asked asked = begin_replace(at, value, attributes, inherits);
    ASSERT_EQ(outcome(asked), Outcome::kOk) << answer(asked)->detail;
  }
  Asked begin_delete(uint32_t at) { return ask(at, op::Delete{id}); }
  uint32_t read(uint32_t at) {
    const Asked get = ask(
        at,
        op::Get{.id = id, .timeout_ms = kTimeoutMs, .pin_cell = 0, .hints = {.if_exists = true}});
    if (outcome(get) != Outcome::kOk) {
      EXPECT_EQ(outcome(get), Outcome::kNotFound) << answer(get)->detail;
      return kAbsent;
    }
    uint32_t value = 0;
    std::memcpy(&value, node(at).bytes(*answer(get)).data(), sizeof value);
    node(at).release(0);
    return value;
  }
  uint32_t count_holders() {
    uint32_t count = 0;
    for (uint32_t at = 1; at <= kNodes; at++)
      count += cluster.has(at) && node(at).holds(id) ? 1U : 0U;
    return count;
  }
  size_t count_records() const {
    size_t count = 0;
    for (const FakeTierDisk& disk : disks) count += disk.records.size();
    return count;
  }

  const std::string name = "name";
  const ObjectId id = object_id_from_name(name);
  std::array<FakeTierDisk, kNodes + 1> disks;
  std::array<FakeJournalDisk, kNodes + 1> journals;
  WholeCluster cluster;
};

// ---- hops and messages --------------------------------------------------------------------------

struct Cost {
  uint64_t hops = 0;  // until the answer
  uint32_t messages = 0;

  bool operator==(const Cost&) const = default;
  friend std::ostream& operator<<(std::ostream& out, const Cost& cost) {
    return out << cost.hops << " hops, " << cost.messages << " messages";
  }
};

// The parameter: whether the write is a delete. Node 1 writes.
class WriteCosts : public testing::TestWithParam<bool>, protected Site {
 protected:
  WriteCosts() : Site(1, false) {
    replace(1, 1);  // a store notes its first removal
  }

  // The acknowledgement of a report does not count, since nobody waits for it.
  static bool is_about_writes(const directory::wire::Message& message) {
    const auto* const topic = std::get_if<directory::wire::TopicMessage>(&message);
    return topic != nullptr ? topic->topic == directory::Topic::kWrites
                            : std::holds_alternative<directory::wire::Report>(message);
  }
  // The last so many nodes read the holder's put before the write.
  Cost cost_beside(uint32_t holder, uint32_t readers) {
    replace(holder, 2);
    for (uint32_t reader = 0; reader < readers; reader++) EXPECT_EQ(read(kNodes - reader), 2U);
    cluster.run_ms(3'000);  // the readers' subscriptions end

    // A step is one hop, and far shorter than any timer.
    cluster.network.is_lockstep = true;
    cluster.step_ns = 2'000;
    Cost cost;
    cluster.network.on_send = [&](const std::string& /*from*/, std::span<const std::byte> bytes) {
      if (std::ranges::any_of(messages_in(bytes), is_about_writes)) cost.messages++;
    };
    const Asked write = GetParam() ? begin_delete(1) : begin_replace(1, 3);
    cluster.step();  // the claim leaves
    const uint64_t sent_ns = cluster.now_ns();
    EXPECT_EQ(outcome(write), Outcome::kOk);
    cost.hops = (cluster.now_ns() - sent_ns) / cluster.step_ns;
    cluster.step_ns = kMs;
    cluster.run_ms(300);  // for what follows the answer
    cluster.network.on_send = nullptr;
    EXPECT_EQ(count_holders(), GetParam() ? 0U : 1U);
    return cost;
  }
};

INSTANTIATE_TEST_SUITE_P(Each, WriteCosts, testing::Bool());

TEST_P(WriteCosts, of_an_own_copy) { EXPECT_EQ(cost_beside(1, 0), (Cost{2, 3})); }

TEST_P(WriteCosts, of_an_own_copy_beside_those_of_readers) {
  for (const uint32_t k : {1U, 3U}) EXPECT_EQ(cost_beside(1, k), (Cost{4, 3 + (2 * k)})) << k;
}

// The deleter has nothing to report.
TEST_P(WriteCosts, of_another_nodes_put) {
  const uint32_t own = GetParam() ? 4 : 5;
  for (const uint32_t k : {1U, 3U}) EXPECT_EQ(cost_beside(2, k - 1), (Cost{6, own + (2 * k)})) << k;
}

// ---- what a replace inherits --------------------------------------------------------------------

// The parameter: whether the writer holds the old value, which node 1 has put.
class Inheritance : public testing::TestWithParam<bool>, protected Site {
 protected:
  // It replaces on the holder or on a node without a copy, and returns what the put has got.
  Attributes replace_again(Inherits inherits, const Attributes& named = {}) {
    uint32_t writer = 1;
    while (node(writer).holds(id) != GetParam()) writer++;
    replace(writer, 2, named, inherits);
    return *node(writer).parts().puts.current(id).value().attributes;
  }
  void put_in_scope() {
    ASSERT_EQ(outcome(ask(1, op::OpenScope{"job"})), Outcome::kOk);
    replace(1, 1, {.scope = job});
  }
  void end_scope() { ASSERT_EQ(outcome(ask(1, op::EndScope{job})), Outcome::kOk); }

  const ScopeId job = scope_id_of("job");
};

INSTANTIATE_TEST_SUITE_P(Each, Inheritance, testing::Bool());

TEST_P(Inheritance, keeps_replicas_and_durability) {
  replace(1, 1, {.replicas = 2, .is_durable = true});
  const Attributes got = replace_again(kInheritAllButTtl);
  EXPECT_EQ(got.replicas, 2);
  EXPECT_TRUE(got.is_durable);
  EXPECT_EQ(count_holders(), 2U);
  EXPECT_EQ(count_records(), 2U);
  cluster.run_ms(100);
  EXPECT_EQ(cluster.decisions().entries(directory::DecisionTable::kCommits), 0U);
  for (uint32_t at = 1; at <= kNodes; at++)
    cluster.start_node(at, {.disk = &disks.at(at), .journal_disk = &journals.at(at)});
  EXPECT_EQ(read(kNodes), 2U);
}

TEST_P(Inheritance, yields_to_the_replicas_that_the_call_names) {
  replace(1, 1, {.replicas = 2, .is_durable = true});
  EXPECT_EQ(replace_again(kInheritDurability | kInheritScope).replicas, 1);
  EXPECT_EQ(count_holders(), 1U);
  EXPECT_EQ(count_records(), 1U);
}

TEST_P(Inheritance, yields_to_the_durability_that_the_call_names) {
  replace(1, 1, {.replicas = 2, .is_durable = true});
  EXPECT_FALSE(replace_again(kInheritReplicas | kInheritScope).is_durable);
  EXPECT_EQ(count_holders(), 2U);
  EXPECT_EQ(count_records(), 0U);
}

TEST_P(Inheritance, keeps_the_scope) {
  put_in_scope();
  EXPECT_EQ(replace_again(kInheritAllButTtl).scope, job);
  EXPECT_EQ(read(kNodes), 2U);
  end_scope();
  for (uint32_t at = 1; at <= kNodes; at++) EXPECT_EQ(read(at), kAbsent) << at;
}

TEST_P(Inheritance, leaves_the_scope_if_the_call_names_none) {
  put_in_scope();
  replace_again(kInheritReplicas | kInheritDurability);
  end_scope();
  EXPECT_EQ(read(kNodes), 2U);
}

TEST_P(Inheritance, keeps_the_end_of_a_ttl_over_many_replaces_if_asked) {
  replace(1, 1, {.ttl_ms = 2'000});
  const uint64_t end_ns = cluster.now_ns() + (2'000 * kMs);
  while (cluster.now_ns() < end_ns - (200 * kMs)) {
    replace_again(kInheritAllButTtl | kInheritTtl);
    cluster.run_ms(17);
  }
  cluster.run_until([&] { return cluster.now_ns() >= end_ns - (30 * kMs); });
  EXPECT_EQ(read(kNodes), 2U);
  cluster.run_until([&] { return cluster.now_ns() >= end_ns + (30 * kMs); });
  for (uint32_t at = 1; at <= kNodes; at++) EXPECT_EQ(read(at), kAbsent) << at;
}

TEST_P(Inheritance, drops_the_ttl_otherwise) {
  replace(1, 1, {.ttl_ms = 500});
  replace_again(kInheritAllButTtl);
  cluster.run_ms(1'000);
  EXPECT_EQ(read(kNodes), 2U);
}

TEST_P(Inheritance, takes_nothing_from_a_deleted_put) {
  replace(1, 1, {.replicas = 2, .is_durable = true});
  ASSERT_EQ(outcome(begin_delete(1)), Outcome::kOk);
  replace(GetParam() ? 1 : kNodes, 2, {}, kInheritAllButTtl);
  EXPECT_EQ(count_holders(), 1U);
  EXPECT_EQ(count_records(), 0U);
}

// ---- beside continuous replaces -----------------------------------------------------------------

struct Load {
  uint32_t writers;  // the first nodes
  uint8_t replicas;
};

// Each writer always has a replace under way.
class ContinuousReplaces : public testing::TestWithParam<Load>, protected Site {
 protected:
  static constexpr uint64_t kPromptMs = 15;

  void SetUp() override {
    replace(1, kFirst, {.replicas = GetParam().replicas});
    cluster.step_ns = 50'000;
    for (uint32_t at = 1; at <= GetParam().writers; at++) open_.push_back(begin_next(at));
    cluster.after_step = [this] {
      for (Asked& write : open_) {
        if (answer(write) == nullptr) continue;
        EXPECT_EQ(outcome(write), Outcome::kOk) << answer(write)->detail;
        returned++;
        last_returned = std::max(last_returned, values_.at(write.node));
        write = begin_next(write.node);
      }
    };
  }

  static constexpr uint32_t kFirst = 1;
  uint32_t returned = 0;
  uint32_t last_returned = kFirst;

 private:
  Asked begin_next(uint32_t at) {
    values_.at(at) = ++last_value_;
    return begin_replace(at, last_value_, {.replicas = GetParam().replicas});
  }

  std::vector<Asked> open_;
  std::array<uint32_t, kNodes + 1> values_{};  // of each node's open write
  uint32_t last_value_ = kFirst;
};

INSTANTIATE_TEST_SUITE_P(Each, ContinuousReplaces,
                         testing::Values(Load{1, 1}, Load{2, 1}, Load{1, 2}, Load{2, 2}));

TEST_P(ContinuousReplaces, a_listing_always_shows_the_name_once) {
  for (uint32_t round = 0; round < 200; round++) {
    std::vector<std::string> names;
    const uint64_t began_ns = cluster.now_ns();
    for (ListQuery query{.is_cluster = true}; query.from.part != ListPart::kEnd;) {
      std::optional<ListPage> page;
      report_listing(node(1 + (round % kNodes)).parts(), query, cluster.now_ns(),
                     [&](const ListPage& answered) { page = answered; });
      ASSERT_TRUE(cluster.run_until([&] { return page.has_value(); }));
      ASSERT_EQ(page->error, "");
      for (const ListedObject& object : page->objects) names.push_back(object.attributes->name);
      query.from = page->next;
    }
    ASSERT_EQ(names, std::vector{name}) << round;
    ASSERT_LT(cluster.now_ns() - began_ns, kPromptMs * kMs) << round;
    for (uint32_t step = 0; step < round % 7; step++) cluster.step();
  }
  EXPECT_GT(returned, 20U);
}

TEST_P(ContinuousReplaces, a_reader_finishes) {
  for (uint32_t round = 0; round < 200; round++) {
    // The values of several writers take effect in any order.
    const uint32_t least = GetParam().writers == 1 ? last_returned : kFirst;
    const uint64_t began_ns = cluster.now_ns();
    ASSERT_GE(read(1 + (round % kNodes)), least) << round;
    ASSERT_LT(cluster.now_ns() - began_ns, kPromptMs * kMs) << round;
    for (uint32_t step = 0; step < round % 7; step++) cluster.step();
  }
  EXPECT_GT(returned, 20U);
}

// ---- a restart of the leader --------------------------------------------------------------------

// Node 2 has put the old value, and node 3 has read it. A write is either claimed again or resumed.
void restart_the_leader_at_each_step(const std::optional<Attributes>& replacement) {
  const uint32_t value = replacement ? 2 : kAbsent;
  uint32_t resumed = 0;
  uint32_t voided = 0;
  for (uint32_t steps = 0;; steps++) {
    SCOPED_TRACE(steps);
    Site site(steps + 1);
    site.replace(2, 1, {.is_durable = true});
    ASSERT_EQ(site.read(3), 1U);
    site.cluster.run_ms(100);
    site.cluster.network.is_lockstep = true;
    const Asked write =
        replacement ? site.begin_replace(1, value, *replacement) : site.begin_delete(1);
    for (uint32_t step = 0; step < steps; step++) site.cluster.step();
    if (site.answer(write) != nullptr) break;
    site.cluster.kill_directory();
    site.cluster.run_ms(50);
    // Only the resumed write can give the name a value now.
    resumed += site.answer(write) == nullptr && site.count_holders() == 0 ? 1U : 0U;
    site.cluster.start_directory();

    // A durable write is void without its stored commit, and nothing is revoked before that.
    if (site.outcome(write) == Outcome::kUnavailable && replacement && replacement->is_durable) {
      for (uint32_t at = 1; at <= kNodes; at++) EXPECT_EQ(site.read(at), 1U) << at;
      EXPECT_EQ(voided++, 0U);
      continue;
    }
    ASSERT_EQ(site.outcome(write), Outcome::kOk) << site.answer(write)->detail;
    EXPECT_EQ(site.count_holders(), replacement ? replacement->replicas : 0U);
    for (uint32_t at = 1; at <= kNodes; at++) EXPECT_EQ(site.read(at), value) << at;
  }
  EXPECT_GT(resumed, 0U) << "no restart came between the revokes and the grant";
}

TEST(LeaderRestart, at_any_moment_of_a_replace_lets_it_finish) {
  restart_the_leader_at_each_step(Attributes{});
}
TEST(LeaderRestart, at_any_moment_of_a_replicated_replace_lets_it_finish) {
  restart_the_leader_at_each_step(Attributes{.replicas = 2});
}
TEST(LeaderRestart,
     at_any_moment_of_a_durable_replicated_replace_lets_it_finish_once_it_is_stored) {
  restart_the_leader_at_each_step(Attributes{.replicas = 2, .is_durable = true});
}
TEST(LeaderRestart, at_any_moment_of_a_delete_lets_it_finish) {
  restart_the_leader_at_each_step(std::nullopt);
}

// ---- decided writes -----------------------------------------------------------------------------

// Node 1 has decided to replace the value of node 2, which has given it up. The grant has not come.
class RevokedValue : public testing::Test, protected Site {
 protected:
  RevokedValue() : Site(1, false) {
    replace(2, 1);
    cluster.run_ms(100);
    cluster.network.is_lockstep = true;
    write = begin_replace(1, 2);
    EXPECT_TRUE(cluster.run_until([&] { return !node(2).holds(id); }));
    cluster.network.silent_steps_max = 200;
    part_writer(true);
  }
  void part_writer(bool is_parted) {
    cluster.network.set_dropping(address_of(1), "directory:1", is_parted);
    cluster.network.set_dropping("directory:1", address_of(1), is_parted);
  }
  Asked begin_put(uint32_t at, uint32_t value) {
    return {at, node(at).begin_put(id, std::as_bytes(std::span(&value, 1)), {}, kTimeoutMs)};
  }

  Asked write{};
};

TEST_F(RevokedValue, leaves_no_free_name_for_a_put_that_reaches_the_next_leader_first) {
  cluster.start_directory();
  const Asked put = begin_put(3, 3);
  cluster.run_ms(1'000);
  part_writer(false);
  EXPECT_EQ(outcome(put), Outcome::kExists);
  EXPECT_EQ(read(kNodes), 2U);
}

TEST_F(RevokedValue, is_not_replaced_late_if_its_name_has_been_put_again) {
  ASSERT_EQ(outcome(begin_put(3, 3)), Outcome::kOk);
  part_writer(false);
  EXPECT_FALSE(cluster.run_until([&] { return node(1).holds(id); }, 5'000));
  EXPECT_EQ(read(1), 3U);
}

TEST(DecidedReplace, revokes_nothing_before_all_its_holders_have_decided) {
  for (uint32_t seed = 1; seed <= 30; seed++) {
    Site site(seed, false);
    site.replace(kNodes, 1);
    const Asked write = site.begin_replace(1, 2, {.replicas = 3});
    ASSERT_TRUE(site.cluster.run_until([&] { return !site.node(kNodes).holds(site.id); }));
    for (uint32_t at = 1; at <= kNodes; at++) {
      NodeParts& parts = site.node(at).parts();
      EXPECT_EQ(parts.staged.all().size(), parts.cluster->write_link.holdership().decided().size())
          << seed;
    }
    EXPECT_EQ(site.outcome(write), Outcome::kOk);
  }
}

TEST(DecidedReplace, keeps_its_turn_after_its_writers_crash_until_the_revokes_are_answered) {
  Site site(1, false);
  site.replace(2, 1);
  site.cluster.run_ms(100);
  site.node(2).freeze(true);
  site.begin_replace(1, 2);
  site.cluster.run_ms(20);
  site.cluster.start_node(1);
  ASSERT_EQ(site.outcome(site.begin_delete(3)), Outcome::kOk);
  EXPECT_FALSE(site.node(2).hit(site.id, site.cluster.now_ns()));
}

TEST(DecidedReplace, is_resumed_by_its_commit_when_all_daemons_have_died) {
  Site site;
  site.replace(2, 1, {.is_durable = true});
  site.cluster.run_ms(100);
  site.node(2).freeze(true);  // so it keeps its record
  site.begin_replace(1, 2, {.is_durable = true});
  ASSERT_TRUE(site.cluster.run_until(
      [&] { return site.cluster.decisions().entries(directory::DecisionTable::kCommits) > 0; }));
  site.cluster.start_directory();
  for (uint32_t at = 1; at <= kNodes; at++)
    site.cluster.start_node(at,
                            {.disk = &site.disks.at(at), .journal_disk = &site.journals.at(at)});
  ASSERT_TRUE(site.cluster.run_until([&] { return site.node(1).holds(site.id); }));
  EXPECT_FALSE(site.node(2).holds(site.id));
  EXPECT_EQ(site.read(2), 2U);
}

// ---- a frozen holder ----------------------------------------------------------------------------

// A frozen daemon frees nothing, so its clients read past the TTL until the lease ends.
TEST(FrozenHolder, keeps_an_expired_name_from_being_absent_or_free) {
  for (const bool is_put : {false, true}) {
    Site site(1, false);
    site.replace(1, 1, {.ttl_ms = 500});
    site.cluster.run_ms(100);
    site.node(1).freeze(true);
    site.cluster.run_ms(3'000);
    ASSERT_TRUE(site.node(1).hit(site.id, site.cluster.now_ns()));
    if (is_put) {
      const op::Create create{site.id, 8, 0, kTimeoutMs};
      EXPECT_EQ(site.outcome(site.ask(2, create)), Outcome::kOk);
    } else {
      EXPECT_EQ(site.read(2), kAbsent);
    }
    EXPECT_FALSE(site.node(1).hit(site.id, site.cluster.now_ns())) << is_put;
  }
}

TEST(FrozenHolder, of_a_readers_copy_keeps_the_name_from_being_free_too) {
  Site site(1, false);
  site.replace(3, 1, {.ttl_ms = 500});
  ASSERT_EQ(site.read(1), 1U);
  site.cluster.run_ms(100);
  site.node(1).freeze(true);
  site.cluster.run_ms(3'000);
  ASSERT_TRUE(site.node(1).hit(site.id, site.cluster.now_ns()));
  EXPECT_EQ(site.outcome(site.ask(2, op::Create{site.id, 8, 0, kTimeoutMs})), Outcome::kOk);
  EXPECT_FALSE(site.node(1).hit(site.id, site.cluster.now_ns()));
}

TEST(FrozenHolder, of_a_repaired_copy_that_it_has_not_reported_holds_up_a_delete) {
  Site site(1, false);
  site.replace(1, 1, {.replicas = 2});
  const auto other_holder = [&] {
    for (uint32_t at = 2; at <= kNodes; at++) {
      if (site.cluster.has(at) && site.node(at).holds(site.id)) return at;
    }
    return 0U;
  };
  site.cluster.kill_node(other_holder());
  site.cluster.network.is_lockstep = true;
  ASSERT_TRUE(site.cluster.run_until([&] { return other_holder() != 0; }));
  const uint32_t heir = other_holder();
  site.cluster.hold_reports(heir, true);
  site.node(heir).freeze(true);
  site.cluster.run_ms(2'000);
  ASSERT_TRUE(site.node(heir).hit(site.id, site.cluster.now_ns()));
  ASSERT_EQ(site.outcome(site.begin_delete(1)), Outcome::kOk);
  EXPECT_FALSE(site.node(heir).hit(site.id, site.cluster.now_ns()));
}

// ---- the death of a holder ----------------------------------------------------------------------

TEST(HoldersDeath, between_its_grant_and_its_report_is_repaired) {
  Site site(1, false);
  site.cluster.network.is_lockstep = true;
  const Asked write = site.begin_replace(1, 1, {.replicas = 2});
  ASSERT_TRUE(site.cluster.run_until([&] { return site.count_holders() == 1; }));
  ASSERT_EQ(site.answer(write), nullptr);
  uint32_t victim = 2;
  while (!site.node(victim).holds(site.id)) victim++;
  site.cluster.hold_reports(victim, true);
  site.cluster.network.set_partition(address_of(victim) + "/directory", "directory:1", true);
  site.cluster.kill_node(victim);
  site.cluster.step_ns = 10 * kMs;
  EXPECT_EQ(site.outcome(write), Outcome::kOk) << site.answer(write)->detail;
  EXPECT_EQ(site.count_holders(), 2U);
}

// Node 4 does not join the next leader, which therefore cannot finish the write at once.
TEST(HoldersDeath, before_a_new_leader_has_finished_its_replace_leaves_the_name_lost) {
  Site site(1, false);
  site.replace(3, 1);
  site.cluster.network.is_lockstep = true;
  site.cluster.run_ms(100);
  site.begin_replace(1, 2);
  ASSERT_TRUE(site.cluster.run_until([&] { return !site.node(3).holds(site.id); }));
  site.cluster.kill_directory();
  site.cluster.kill_node(4);
  site.cluster.start_directory();
  site.cluster.run_ms(3'000);
  site.cluster.kill_node(1);
  const op::Get get{
      .id = site.id, .timeout_ms = 50'000, .pin_cell = 0, .hints = {.if_exists = true}};
  EXPECT_EQ(site.outcome(site.ask(2, get)), Outcome::kLost);
}

TEST(DecidedPut, is_never_linked_after_the_end_of_its_scope) {
  const ScopeId job = scope_id_of("job");
  for (uint32_t steps = 0;; steps++) {
    Site site(1, false);
    ASSERT_EQ(site.outcome(site.ask(1, op::OpenScope{"job"})), Outcome::kOk);
    site.cluster.network.is_lockstep = true;
    const Asked write = site.begin_replace(1, 1, {.replicas = 3, .scope = job});
    for (uint32_t step = 0; step < steps; step++) site.cluster.step();
    if (site.answer(write) != nullptr) break;
    ASSERT_EQ(site.outcome(site.ask(kNodes, op::EndScope{job})), Outcome::kOk);
    EXPECT_FALSE(site.cluster.run_until([&] { return site.count_holders() > 0; }, 200)) << steps;
  }
}

TEST(DecidedPut, takes_all_old_copies_or_none_when_its_scope_ends) {
  const ScopeId job = scope_id_of("job");
  for (uint32_t steps = 0; steps < 20; steps++) {
    Site site(1, false);
    site.replace(2, 1);
    ASSERT_EQ(site.read(1), 1U);
    ASSERT_EQ(site.outcome(site.ask(1, op::OpenScope{"job"})), Outcome::kOk);
    site.cluster.run_ms(500);
    site.cluster.network.is_lockstep = true;
    const Asked end = site.ask(kNodes, op::EndScope{job});
    for (uint32_t step = 0; step < steps; step++) site.cluster.step();
    if (site.answer(end) != nullptr) break;
    site.outcome(site.begin_replace(1, 2, {.scope = job}));
    site.cluster.run_ms(100);
    EXPECT_EQ(site.read(1), site.read(3)) << steps;
  }
}

// The leader still shows the old value, because its holder's reports are late.
TEST(Step, does_not_outlive_the_scope_or_ttl_of_the_value_that_it_builds_on) {
  const ScopeId job = scope_id_of("job");
  for (const Attributes& old : {Attributes{.scope = job}, Attributes{.ttl_ms = 200}}) {
    Site site(1, false);
    ASSERT_EQ(site.outcome(site.ask(1, op::OpenScope{"job"})), Outcome::kOk);
    site.replace(1, 1, old);
    const Version version = site.node(1).store.look_up(site.id)->placement.version;
    site.cluster.run_ms(50);
    site.cluster.hold_reports(1, true);
    site.ask(3, op::EndScope{job});
    site.cluster.run_ms(250);
    const Asked step = site.begin_replace(2, 2, {}, kInheritAllButTtl | kInheritTtl, version);
    site.cluster.run_ms(50);
    site.cluster.hold_reports(1, false);
    EXPECT_EQ(site.outcome(step), Outcome::kExists) << old.ttl_ms;
    EXPECT_EQ(site.read(3), kAbsent) << old.ttl_ms;
  }
}

TEST(ReplicatedPut, deletes_no_value_of_a_node_that_a_new_store_has_not_met) {
  Site site(1, false);
  ASSERT_TRUE(site.node(1).put(site.id, whole_content(1, 4)));
  site.cluster.hold_reports(1, true);
  for (uint32_t at = 2; at <= kNodes; at++) site.cluster.kill_node(at);
  site.cluster.kill_directory();
  site.cluster.decisions().wipe();
  site.cluster.start_directory();
  for (uint32_t at = 2; at <= kNodes; at++) site.cluster.start_node(at);
  ASSERT_TRUE(site.node(2).put(site.id, whole_content(1, 8), {.replicas = 2}));
  site.cluster.hold_reports(1, false);
  site.cluster.run_ms(15'000);
  EXPECT_TRUE(site.node(1).parts().is_withheld(site.id));
}

TEST(ReplicatedPut, returns_when_all_its_holders_show_it) {
  for (uint32_t seed = 1; seed <= 20; seed++) {
    Site site(seed, false);
    site.cluster.step_ns = 10'000;
    site.replace(1, 1, {.replicas = 3});
    EXPECT_EQ(site.count_holders(), 3U) << seed;
  }
}

}  // namespace
}  // namespace obj::sim::whole_writes_test
