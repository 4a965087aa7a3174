// SPDX-License-Identifier: Apache-2.0
// Readers and an owner on fake devices: whatever fails and whenever, each read completes exactly
// once, with the right bytes or an error, and paths come back when the faults end.
#include "fabric/verbs/verbs_reads.hh"

#include <gtest/gtest.h>

#include "tests/fabric/verbs/fake_node.hh"
#include "tests/seed.hh"

namespace obj::verbs::verbs_reads_test {
namespace {

using namespace fake_node;

// A peer that passed the handshake of the messages and speaks as the test says.
class RawPeer final : public MessageHandler {
 public:
  explicit RawPeer(SourceNode self) : messages(self) { messages.attach(*this); }
  void on_peer_up(PeerId peer, bool) override { up.push_back(peer); }
  void on_message(PeerId peer, std::span<const std::byte> message) override {
    heard.emplace_back(message.begin(), message.end());
    if (answer.empty()) return;
    EXPECT_TRUE(messages.send(peer, answer).has_value());
  }
  void on_peer_down(PeerId, const Error&) override { downs++; }

  FakeMessages messages;
  std::vector<std::byte> answer{};  // to whatever comes
  std::vector<PeerId> up;
  std::vector<std::vector<std::byte>> heard;
  uint32_t downs = 0;
};

// For as many lanes as there can be.
Offer eager_offer(uint32_t number, const Gid& from) {
  Offer offer{.number = number, .lanes = {}};
  for (uint8_t i = 0; i < kLanesMax; i++) {
    offer.lanes.push_back(
        {.index = i,
         .reader = {.gid = from, .kind = GidKind::kRoceV2Ipv4, .mtu_bytes = 1024, .reads_max = 1}});
  }
  return offer;
}

class VerbsReadsOnFakes : public testing::Test {
 protected:
  VerbsReadsOnFakes() {
    reader.messages.know("owner:1", owner.messages);
    reader.transport().connect(kOwner, "owner:1");
  }
  bool run_until(const std::function<bool()>& done, int turns = 20'000) {
    for (int i = 0; i < turns && !done(); i++) turn();
    return done();
  }
  void turn() {
    now_ns += kMs;
    reader.turn(now_ns);
    owner.turn(now_ns);
  }
  // One more turn of the owner alone: how many queues were made in it.
  uint32_t queues_of_a_turn() {
    const uint32_t before = wire.last_queue_number;
    owner.turn(now_ns);
    return wire.last_queue_number - before;
  }
  bool is_arena(std::span<const std::byte> got, uint64_t from) const {
    return std::memcmp(got.data(), owner.table.arena().data() + from, got.size()) == 0;
  }

  FakeWire wire;
  uint64_t now_ns = 0;
  FakeNode owner{wire, kOwner};
  FakeNode reader{wire, kReader};
};

TEST_F(VerbsReadsOnFakes, reads_wait_for_the_path_and_are_cut_to_what_a_work_takes) {
  reader.read(1, 12'345, reader.landing().first(300'000));
  EXPECT_EQ(reader.path(), PathState::kConnecting);
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }));
  EXPECT_TRUE(reader.completions.reads.at(1).has_value());
  EXPECT_TRUE(is_arena(reader.landing().first(300'000), 12'345));
  EXPECT_EQ(reader.path(), PathState::kUp);
}

// A reader that has another transport.
class ImpatientReader : public VerbsReadsOnFakes {
 protected:
  ImpatientReader() {
    impatient.messages.know("owner:1", owner.messages);
    impatient.transport().connect(kOwner, "owner:1");
  }
  // Returns the milliseconds until one more read has ended.
  uint64_t wait_ms(bool owner_runs) {
    const uint64_t began_ns = now_ns;
    const auto done = impatient.completions.done();
    while (impatient.completions.done() == done && now_ns < began_ns + (10'000 * kMs)) {
      impatient.turn(now_ns += kMs);
      if (owner_runs) owner.turn(now_ns);
    }
    return (now_ns - began_ns) / kMs;
  }

  FakeNode impatient{wire, {9, 9}, {.connecting_max = 1, .wait_ns = 100 * kMs}};
};

TEST_F(ImpatientReader, gives_a_read_back_when_the_probe_is_late_and_takes_the_path_up_later) {
  impatient.is_card_stuck = true;
  impatient.read(1, 0, impatient.landing().first(100));
  EXPECT_LE(wait_ms(true), 103U);
  EXPECT_EQ(impatient.completions.reads.at(1).error().code, ErrorCode::kDisconnected);
  EXPECT_EQ(impatient.path(), PathState::kDown);
  impatient.is_card_stuck = false;
  for (int i = 0; i < 5; i++) impatient.turn(now_ns += kMs);
  impatient.read(2, 0, impatient.landing().first(100));
  wait_ms(true);
  EXPECT_TRUE(impatient.completions.reads.at(2).has_value());
  EXPECT_EQ(impatient.reads->reader().trouble(kOwner), "");
}

TEST_F(ImpatientReader, does_not_count_the_dial_and_calls_a_path_without_an_answer_only_slow) {
  impatient.read(1, 0, impatient.landing().first(100));
  for (int i = 0; i < 500; i++) impatient.reads->step(now_ns += kMs);  // no event of the dial comes
  EXPECT_EQ(impatient.path(), PathState::kConnecting);
  EXPECT_NEAR(static_cast<double>(wait_ms(false)), 100, 3);
  EXPECT_EQ(impatient.path(), PathState::kSlow);
}

TEST_F(ImpatientReader, gives_a_read_back_whose_link_waits_for_its_turn_to_dial) {
  impatient.is_card_stuck = true;
  impatient.turn(now_ns);
  const SourceNode second{77, 77};
  impatient.transport().connect(second, "second:1");
  impatient.transport().post_check({.cookie = 1, .copy = {.node = second, .id = {}}});
  EXPECT_NEAR(static_cast<double>(wait_ms(true)), 100, 3);
}

TEST_F(VerbsReadsOnFakes, the_owner_is_told_once_of_what_comes_in_several_reads) {
  reader.transport().post_read({.cookie = 1,
                                .copy = {.node = kOwner, .id = {}},
                                .size_bytes = 100,
                                .destination = reader.landing().data()});  // alone
  for (ReadCookie i = 2; i < 5; i++) {
    reader.transport().post_read({.cookie = i,
                                  .copy = {.node = kOwner, .id = {}, .slot = 7, .generation = 3},
                                  .object_offset = 100 * i,
                                  .size_bytes = 100,
                                  .destination = reader.landing().data() + 100 * i,
                                  .is_part = true});
  }
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 4; }));
  ASSERT_TRUE(run_until([&] { return !owner.leases.told.empty(); }));
  for (int i = 0; i < 10; i++) turn();
  EXPECT_EQ(owner.leases.told, (std::vector<LeasedCopy>{{7, 3}}));
  EXPECT_EQ(reader.path(), PathState::kUp);
}

TEST_F(VerbsReadsOnFakes, the_second_gid_is_tried_when_the_first_leads_nowhere) {
  wire.fail_works = 1;
  for (int i = 0; i < 3; i++) turn();
  ASSERT_TRUE(run_until([&] { return wire.last_queue_number >= 6; }));
  wire.fail_works = 0;
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
}

TEST_F(VerbsReadsOnFakes, names_all_that_was_tried_when_nothing_leads_to_the_owner) {
  wire.fail_works = 1;
  reader.read(1, 0, reader.landing().first(100));
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }));
  EXPECT_EQ(reader.completions.reads.at(1).error().code, ErrorCode::kDisconnected);
  const std::string why = reader.reads->reader().paths().front().text;
  EXPECT_NE(why.find("fake0:1 RoCEv2 IPv4 10.0.0.1"), std::string::npos) << why;
  EXPECT_NE(why.find("RoCEv2 link-local"), std::string::npos) << why;
}

TEST_F(VerbsReadsOnFakes, a_peer_that_goes_down_gives_all_back_and_is_connected_to_again) {
  reader.read(0, 0, reader.landing().first(100));
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }));
  for (ReadCookie i = 1; i <= 50; i++) reader.read(i, 0, reader.landing().first(10'000));
  reader.reads->progress(64);
  reader.messages.cut(reader.messages.peers().front());
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 51; }, 3));
  EXPECT_FALSE(reader.completions.reads.at(50).has_value());
  EXPECT_EQ(owner.reads->owner().queues(), 0u);
  reader.read(100, 0, reader.landing().first(100));
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 52; }));
  EXPECT_TRUE(reader.completions.reads.at(100).has_value());
}

TEST_F(VerbsReadsOnFakes, a_path_that_failed_is_down_until_it_is_up_again) {
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  reader.messages.know("owner:1", reader.messages);
  reader.messages.cut(reader.messages.peers().front());
  turn();
  turn();
  for (int i = 0; i < 500; i++) {
    turn();
    ASSERT_EQ(reader.path(), PathState::kDown) << "whoever can go another way would wait";
  }
  reader.messages.know("owner:1", owner.messages);
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
}

TEST_F(VerbsReadsOnFakes, a_lost_device_breaks_its_lanes_and_no_more) {
  reader.has_device = false;
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  for (ReadCookie i = 1; i <= 50; i++) reader.read(i, 0, reader.landing().first(10'000));
  reader.adapter().lose();
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 50; }));
  EXPECT_EQ(reader.path(), PathState::kDown);
  EXPECT_FALSE(reader.reads->has_port());
}

TEST_F(VerbsReadsOnFakes, a_device_that_vanished_is_given_back_within_a_second) {
  reader.has_device = owner.has_device = false;
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  reader.adapter().is_there = owner.adapter().is_there = false;
  ASSERT_TRUE(run_until([&] { return !reader.reads->has_port(); }, 1001));
  EXPECT_EQ(owner.reads->owner().queues(), 0u);
  EXPECT_EQ(reader.path(), PathState::kDown);
}

// A lane whose first GID failed is offered the second one at once, but not on a port that is gone.
TEST_F(VerbsReadsOnFakes, a_device_that_vanished_gets_no_new_queue_for_an_offer_in_flight) {
  ASSERT_TRUE(run_until([&] { return wire.last_queue_number > 0; }));
  ASSERT_EQ(reader.path(), PathState::kConnecting);
  reader.adapter().is_there = false;
  reader.reads->step(now_ns += 1000 * kMs);  // closes it; the fake looks for living queues
  EXPECT_FALSE(reader.reads->has_port());
  const uint64_t until_ns = monotonic_ns() + 20'000'000'000;
  while (!run_until([&] { return reader.path() == PathState::kUp; })) {
    ASSERT_LT(monotonic_ns(), until_ns);
  }
}

// Opening it takes real time, on a thread; the waits between are the test's.
TEST_F(VerbsReadsOnFakes, a_device_that_comes_back_is_read_over_again) {
  ReadCookie last = 0;
  const auto can_read = [&] {
    reader.read(++last, 0, reader.landing().first(10'000));
    EXPECT_TRUE(run_until([&] { return reader.completions.done() == last; }));
    return reader.completions.reads.at(last).has_value();
  };
  for (FakeNode* const node : {&reader, &owner}) {
    ASSERT_TRUE(can_read());
    node->has_device = false;
    node->adapter().lose();
    EXPECT_FALSE(run_until([&] { return node->reads->has_port(); }, 10'000));
    EXPECT_FALSE(can_read());
    node->has_device = true;
    const uint64_t until_ns = monotonic_ns() + 20'000'000'000;
    while (!can_read()) ASSERT_LT(monotonic_ns(), until_ns);
    EXPECT_TRUE(node->reads->has_port());
  }
}

TEST_F(VerbsReadsOnFakes, an_owner_whose_device_is_lost_says_so) {
  owner.has_device = false;
  owner.adapter().lose();
  reader.read(1, 0, reader.landing().first(100));
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }));
  const std::string why = reader.reads->reader().paths().front().text;
  EXPECT_NE(why.find("device is gone"), std::string::npos) << why;
}

TEST_F(VerbsReadsOnFakes, a_hurried_read_ends_in_bounded_time) {
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  reader.read(1, 0, reader.landing().first(1000));
  reader.reads->progress(64);  // posted: the device has it
  reader.transport().hurry(1);
  for (int i = 0; i < 700 && reader.completions.done() == 0; i++) {
    now_ns += kMs;
    reader.reads->step(now_ns);  // and the device says nothing
    reader.reads->progress(64);
  }
  ASSERT_EQ(reader.completions.done(), 1u);
  EXPECT_EQ(reader.completions.reads.at(1).error().code, ErrorCode::kCancelled);
}

TEST_F(VerbsReadsOnFakes, a_cancelled_read_survives_two_timeouts_of_its_queue_pair) {
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  reader.read(1, 0, reader.landing().first(1000));
  reader.reads->progress(64);
  reader.transport().hurry(1);
  reader.reads->step(now_ns += 2 * (uint64_t{4096} << AdapterOptions{}.timeout_exponent));
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }));
  EXPECT_TRUE(reader.completions.reads.at(1).has_value());
}

TEST_F(VerbsReadsOnFakes, a_read_of_a_dropped_queue_ends_only_when_the_device_has_let_go) {
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  reader.read(1, 0, reader.landing().first(1000));
  reader.reads->progress(64);
  wire.delay_releases = 1;
  reader.messages.cut(reader.messages.peers().front());
  turn();
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  const uint32_t queues = wire.last_queue_number;
  reader.transport().hurry(1);
  EXPECT_FALSE(run_until([&] { return reader.completions.done() == 1; }, 2000));
  EXPECT_EQ(wire.last_queue_number, queues) << "the cancel broke the lane's next queue pair";
  wire.delay_releases = 0;
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }, 2));
  EXPECT_EQ(reader.completions.reads.at(1).error().code, ErrorCode::kDisconnected);
}

TEST_F(VerbsReadsOnFakes, idle_links_beyond_the_limit_are_closed_and_opened_again_by_a_read) {
  constexpr SourceNode kOther{3, 30};
  FakeNode other{wire, kOther};
  FakeNode thrifty{wire, {4, 40}, {.idle_links_max = 1, .idle_ns = 1000 * kMs}};
  thrifty.messages.know("owner:1", owner.messages);
  thrifty.messages.know("other:1", other.messages);
  thrifty.transport().connect(kOwner, "owner:1");
  const auto run = [&](int turns) {
    for (int i = 0; i < turns; i++) {
      turn();
      other.turn(now_ns);
      thrifty.turn(now_ns);
    }
  };
  run(100);
  thrifty.transport().connect(kOther, "other:1");
  run(800);
  EXPECT_EQ(owner.reads->owner().readers(), 2u);
  run(5000);
  EXPECT_EQ(owner.reads->owner().readers(), 1u);
  EXPECT_EQ(other.reads->owner().readers(), 1u) << "the last used link stays";
  thrifty.read(1, 0, thrifty.landing().first(100));
  run(100);
  EXPECT_TRUE(thrifty.completions.reads.at(1).has_value());
}

TEST_F(VerbsReadsOnFakes, a_link_that_gives_way_has_not_failed_and_is_opened_again_by_a_read) {
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  reader.messages.give_way(reader.messages.peers().front());
  for (int i = 0; i < 5000; i++) {
    turn();
    ASSERT_NE(reader.path(), PathState::kDown);
  }
  EXPECT_TRUE(reader.messages.peers().empty());
  reader.read(1, 0, reader.landing().first(100));
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }));
  EXPECT_TRUE(reader.completions.reads.at(1).has_value());
}

TEST_F(VerbsReadsOnFakes, a_read_is_work_until_it_has_ended_and_was_noted) {
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  const auto has_work = [&] { return reader.reads->has_work(reader.messages.peers().front()); };
  for (const ReadCookie cookie : {1U, 2U}) {
    for (int i = 0; i < 3000; i++) turn();
    has_work();
    EXPECT_FALSE(has_work());
    reader.read(cookie, 0, reader.landing().first(100));
    if (cookie == 1) {
      EXPECT_TRUE(has_work() && has_work());
    }
    ASSERT_TRUE(run_until([&] { return reader.completions.done() == cookie; }));
    EXPECT_EQ(has_work(), cookie == 2);
  }
}

TEST_F(VerbsReadsOnFakes, a_node_that_is_forgotten_is_hung_up_on_and_its_reads_fail) {
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  reader.transport().forget(kOwner);
  ASSERT_TRUE(run_until([&] { return reader.messages.peers().empty(); }));
  reader.read(1, 0, reader.landing().first(100));
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }));
  EXPECT_FALSE(reader.completions.reads.at(1).has_value());
}

TEST_F(VerbsReadsOnFakes, reads_that_wait_for_a_node_end_when_it_is_forgotten) {
  reader.read(1, 0, reader.landing().first(100));
  reader.transport().forget(kOwner);
  EXPECT_TRUE(run_until([&] { return reader.completions.done() == 1; }, 3));
}

// The clock of the node may have been set back, so the next life's incarnation may be lower.
TEST_F(VerbsReadsOnFakes, a_life_is_given_up_when_another_answers_at_its_address) {
  for (const uint64_t incarnation : {kOwner.incarnation - 1, kOwner.incarnation + 1}) {
    const SourceNode ended{kOwner.node, incarnation};
    reader.transport().connect(ended, "owner:1");
    EXPECT_TRUE(run_until([&] { return !reader.reads->reader().path_state(ended); }, 100));
  }
}

TEST_F(VerbsReadsOnFakes, nodes_that_are_switched_off_keep_no_other_from_connecting) {
  constexpr SourceNode kBack{500, 1};
  constexpr SourceNode kNew{501, 1};
  for (uint32_t node = 100; node < 200; node++) {
    const std::string address = "off:" + std::to_string(node);
    reader.messages.switch_off(address);
    reader.transport().connect({node, 1}, address);
  }
  reader.messages.switch_off("back:1");
  reader.transport().connect(kBack, "back:1");
  run_until([] { return false; }, 60'000);

  FakeNode back{wire, kBack};
  FakeNode fresh{wire, kNew};
  reader.messages.know("back:1", back.messages);
  reader.messages.know("new:1", fresh.messages);
  reader.transport().connect(kNew, "new:1");
  const auto is_up_within = [&](SourceNode node, int turns) {
    return run_until(
        [&] {
          back.turn(now_ns);
          fresh.turn(now_ns);
          return reader.reads->reader().path_state(node) == PathState::kUp;
        },
        turns);
  };
  EXPECT_TRUE(is_up_within(kNew, 100));
  EXPECT_TRUE(is_up_within(kBack, 60'000));
}

// Their lanes are tried for ever, and each attempt takes its full time.
TEST_F(VerbsReadsOnFakes, lanes_that_keep_failing_hold_up_no_read_and_no_other_node) {
  constexpr SourceNode kMute{3, 30};
  FakeNode few{wire, {4, 40}, {.connecting_max = 1}};
  RawPeer mute(kMute);
  few.messages.know("mute:1", mute.messages);
  few.messages.know("owner:1", owner.messages);
  few.transport().connect(kMute, "mute:1");
  const auto run = [&](int turns) {
    for (int i = 0; i < turns; i++) {
      turn();
      few.turn(now_ns);
    }
  };
  run(4200);  // both GIDs have failed, and the second round has begun
  few.transport().post_check({1, {.node = kMute, .id = {}}});
  few.transport().connect(kOwner, "owner:1");
  run(100);
  EXPECT_EQ(few.completions.done(), 1u);
  EXPECT_EQ(few.path(), PathState::kUp);
}

TEST_F(VerbsReadsOnFakes, garbage_costs_the_connection_and_offers_are_limited) {
  FakeNode stranger(wire, {3, 30});
  const auto peer = reader.messages.dial("owner:1");
  for (int i = 0; i < 3; i++) turn();
  const std::byte garbage[] = {std::byte{1}, std::byte{0}, std::byte{9}};
  ASSERT_TRUE(reader.messages.send(*peer, garbage).has_value());
  for (int i = 0; i < 3; i++) turn();
  EXPECT_FALSE(reader.messages.identity(*peer).has_value()) << "still connected";

  const auto second = reader.messages.dial("owner:1");
  for (int i = 0; i < 3; i++) turn();
  for (uint32_t i = 0; i < 200; i++) {
    static_cast<void>(reader.messages.send(*second, encode(Offer{.number = i, .lanes = {}})));
  }
  for (int i = 0; i < 3; i++) turn();
  EXPECT_FALSE(reader.messages.identity(*second).has_value()) << "200 offers were taken";
}

class EagerReader : public VerbsReadsOnFakes {
 protected:
  EagerReader() {
    eager.messages.know("owner:1", owner.messages);
    peer = *eager.messages.dial("owner:1");
    turn();
  }
  void send_offers(uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
      ASSERT_TRUE(eager.messages.send(peer, encode(eager_offer(i, kGid))).has_value());
    }
  }
  bool is_answered(size_t offers) {
    eager.messages.deliver();
    return eager.heard.size() == offers;
  }

  const Gid kGid = *gid_of_address("10.0.0.3");
  RawPeer eager{{3, 30}};
  PeerId peer = 0;
};

// Each lane is system calls.
TEST_F(EagerReader, is_answered_one_offer_a_turn) {
  constexpr uint32_t kOffers = 64;
  send_offers(kOffers);
  uint32_t most = 0;
  EXPECT_TRUE(run_until(
      [&] {
        most = std::max(most, queues_of_a_turn());
        return is_answered(kOffers);
      },
      2 * kOffers));
  EXPECT_LT(most, 2 * kLanesMax);
  EXPECT_EQ(eager.downs, 0u);
}

TEST_F(EagerReader, whom_the_network_does_not_find_keeps_no_other_waiting) {
  wire.silent = {kGid};
  send_offers(2);
  ASSERT_TRUE(run_until([&] { return owner.reads->owner().queues() >= kLanesMax; }, 5));
  reader.read(1, 0, reader.landing().first(100));
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 1; }, 1000));
  EXPECT_TRUE(reader.completions.reads.at(1).has_value());
  EXPECT_TRUE(is_answered(0));
  wire.silent.clear();
  EXPECT_TRUE(run_until([&] { return is_answered(2); }, 5));
}

TEST_F(EagerReader, is_told_at_once_of_the_lanes_that_are_connected) {
  Offer offer = eager_offer(1, kGid);
  offer.lanes.back().reader.gid = *gid_of_address("10.0.0.4");
  wire.silent = {offer.lanes.back().reader.gid};
  ASSERT_TRUE(eager.messages.send(peer, encode(offer)).has_value());
  const auto lanes_of = [&](size_t message) {
    return std::get<Answer>(decode_exchange(eager.heard[message]).value()).lanes.size();
  };
  ASSERT_TRUE(run_until([&] { return is_answered(1); }, 5));
  EXPECT_EQ(lanes_of(0), kLanesMax - 1);
  wire.silent.clear();
  ASSERT_TRUE(run_until([&] { return is_answered(2); }, 5));
  EXPECT_EQ(lanes_of(1), 1u);
}

TEST_F(EagerReader, that_leaves_meanwhile_leaves_nothing_behind) {
  wire.silent = {kGid};
  send_offers(2);
  ASSERT_TRUE(run_until([&] { return owner.reads->owner().queues() >= kLanesMax; }, 5));
  eager.messages.cut(peer);
  ASSERT_TRUE(run_until([&] { return owner.reads->owner().readers() == 1; }, 5));
  EXPECT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  EXPECT_EQ(owner.reads->owner().queues(), 3u);
}

TEST_F(VerbsReadsOnFakes, many_readers_at_once_are_answered_in_several_turns) {
  constexpr uint32_t kReaders = 40;
  std::vector<std::unique_ptr<RawPeer>> eager;
  for (uint32_t i = 0; i < kReaders; i++) {
    eager.push_back(std::make_unique<RawPeer>(SourceNode{100 + i, 1}));
    FakeMessages& messages = eager.back()->messages;
    messages.know("owner:1", owner.messages);
    const PeerId peer = *messages.dial("owner:1");
    ASSERT_TRUE(
        messages.send(peer, encode(eager_offer(1, *gid_of_address("10.0.0.3")))).has_value());
  }
  uint32_t most = 0;
  EXPECT_TRUE(run_until(
      [&] {
        most = std::max(most, queues_of_a_turn());
        for (const auto& each : eager) each->messages.deliver();
        return std::ranges::all_of(eager, [](const auto& each) { return each->heard.size() == 1; });
      },
      kReaders));
  EXPECT_LT(most, OwnerLimits{}.lanes_a_turn + kLanesMax);
}

TEST_F(VerbsReadsOnFakes, an_answer_that_nobody_asked_for_moves_no_slot) {
  const ObjectRef ref = owner.table.add(ObjectId{}, 4096, 100);
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  Answer lie{.number = 0, .table = owner.table.shape(), .lanes = {}, .memories = {}};
  lie.table.slots_offset = uint64_t{1} << 40;
  lie.table.slot_count = UINT32_MAX;
  ASSERT_TRUE(owner.messages.send(owner.messages.peers().front(), encode(lie)));
  for (int i = 0; i < 5; i++) turn();
  for (const uint32_t slot : {ref.slot, TestTable::kSlots}) {
    reader.transport().post_check(
        {slot, {.node = kOwner, .id = {}, .slot = slot, .generation = ref.generation}});
  }
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == 2; }));
  const auto seen = reader.completions.checks.at(ref.slot);
  ASSERT_TRUE(seen.has_value());
  EXPECT_EQ(seen->offset, 4096u);
  EXPECT_FALSE(reader.completions.checks.at(TestTable::kSlots).has_value());
}

TEST_F(VerbsReadsOnFakes, a_reader_that_never_offers_is_hung_up_on) {
  RawPeer silent({3, 30});
  silent.messages.know("owner:1", owner.messages);
  ASSERT_TRUE(silent.messages.dial("owner:1").has_value());
  const auto is_gone = [&] {
    silent.messages.deliver();
    return silent.downs == 1;
  };
  EXPECT_FALSE(run_until(is_gone, 25'000));
  EXPECT_TRUE(run_until(is_gone, 7'000));
  EXPECT_EQ(reader.path(), PathState::kUp);
  EXPECT_TRUE(run_until([&] { return owner.reads->owner().readers() == 1; }));
}

// What an owner answers that is not as it should be.
class OddOwner : public VerbsReadsOnFakes {
 protected:
  static constexpr SourceNode kOdd{3, 30};

  OddOwner() {
    reader.messages.know("odd:1", odd.messages);
    reader.transport().connect(kOdd, "odd:1");
  }
  // A read from it fails within `ms_max`, and one from the other owner does not mind.
  void expect_given_up(int ms_max) {
    reader.transport().post_read({.cookie = 1,
                                  .copy = {.node = kOdd, .id = {}},
                                  .object_offset = 0,
                                  .size_bytes = 100,
                                  .destination = reader.landing().data()});
    reader.read(2, 0, reader.landing().subspan(100, 100));
    ASSERT_TRUE(run_until(
        [&] {
          odd.messages.deliver();
          return reader.completions.done() == 2;
        },
        ms_max));
    ASSERT_FALSE(reader.completions.reads.at(1).has_value());
    EXPECT_EQ(reader.completions.reads.at(1).error().code, ErrorCode::kDisconnected);
    EXPECT_TRUE(reader.completions.reads.at(2).has_value());
    EXPECT_EQ(reader.path(), PathState::kUp);
  }
  std::string why() const {
    for (const PathReport& path : reader.reads->reader().paths()) {
      if (path.node == kOdd) return path.text;
    }
    return {};
  }

  RawPeer odd{kOdd};
};

TEST_F(OddOwner, that_answers_garbage_is_left_with_the_cause) {
  odd.answer = {std::byte{3}, std::byte{0}, std::byte{9}};
  expect_given_up(100);
  EXPECT_NE(why().find("no message of ours"), std::string::npos) << why();
}

TEST_F(OddOwner, that_never_answers_is_given_up_after_each_gid_had_its_time) {
  expect_given_up(4'100);
  EXPECT_NE(why().find("no answer to the offer"), std::string::npos) << why();
}

TEST_F(VerbsReadsOnFakes, random_faults_lose_no_read_and_bring_no_wrong_byte) {
  const uint64_t seed = test_seed();
  wire.random.seed(seed);
  ReadCookie posted = 0;
  const ObjectRef ref = owner.table.add({}, 0, 500'000);
  std::map<ReadCookie, std::pair<uint64_t, std::span<std::byte>>> where;
  for (int turns = 0; turns < 20'000; turns++) {
    const bool has_faults = turns % 4000 < 3000;
    wire.fail_works = has_faults ? 0.01 : 0;
    wire.fail_calls = has_faults ? 0.02 : 0;
    wire.delay_connects = wire.delay_releases = has_faults ? 0.5 : 0;
    if (has_faults && wire.happens(0.002) && !reader.messages.peers().empty()) {
      reader.messages.cut(reader.messages.peers().front());
    }
    if (where.size() < 40) {
      const uint64_t size = 1 + wire.random() % 10'000;
      const uint64_t from = wire.random() % 400'000;
      const auto slot = reader.landing().subspan(posted % 50 * 10'000, size);
      if (posted - (where.empty() ? posted : where.begin()->first) < 50) {
        where[posted] = {from, slot};
        if (wire.happens(0.1)) {
          reader.transport().post_check({posted, {.node = kOwner, .id = {}, .slot = 3}});
        } else {
          reader.transport().post_read({.cookie = posted,
                                        .copy = {kOwner, {}, ref.slot, ref.generation},
                                        .object_offset = from,
                                        .size_bytes = static_cast<uint32_t>(size),
                                        .destination = slot.data(),
                                        .is_part = wire.happens(0.4)});
        }
        if (wire.happens(0.02)) reader.transport().hurry(posted);
        posted++;
      }
    }
    turn();
    for (const auto& [cookie, result] : reader.completions.reads) {
      const auto [from, slot] = where.at(cookie);
      if (result) {
        ASSERT_TRUE(is_arena(slot, from)) << cookie;
      } else {
        ASSERT_NE(result.error().code, ErrorCode::kStale) << cookie;
      }
      std::ranges::fill(slot, std::byte{0xee});
      where.erase(cookie);
    }
    for (const auto& [cookie, result] : reader.completions.checks) where.erase(cookie);
    reader.completions.reads.clear();
    reader.completions.checks.clear();
  }
  wire.fail_works = wire.fail_calls = wire.delay_connects = wire.delay_releases = 0;
  ASSERT_TRUE(run_until([&] { return reader.completions.done() == where.size(); }));
  ASSERT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
  EXPECT_GT(posted, 2000u);
}

TEST(VerbsRefusal, tells_readers_why_this_node_cannot_be_read_over_verbs) {
  FakeWire wire;
  FakeNode reader(wire, kReader);
  FakeMessages owner(kOwner);
  VerbsRefusal refusal(owner, "transport = ucx is set on this node");
  owner.attach(refusal);
  reader.messages.know("owner:1", owner);
  reader.transport().connect(kOwner, "owner:1");
  for (uint64_t i = 0; i < 10; i++) {
    reader.turn(i);
    owner.deliver();
  }
  const std::string why = reader.reads->reader().paths().front().text;
  EXPECT_NE(why.find("transport = ucx"), std::string::npos) << why;
}

}  // namespace
}  // namespace obj::verbs::verbs_reads_test
