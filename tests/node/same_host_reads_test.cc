// SPDX-License-Identifier: Apache-2.0
// Goal: two daemons that find that they share a host read each other's memory; nobody else gets
// it; each read and check completes exactly once, whatever happens to the owner.
//
// The sockets and the memory are real. The messages are not: FakeWire carries them between the two
// of this test, whose identities it knows.
#include "fabric/shm/same_host_reads.hh"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "base/clock.hh"
#include "base/os/packet.hh"
#include "fabric/shm/same_host_wire.hh"
#include "tests/base/fake_workers.hh"
#include "tests/fabric/told_leases.hh"
#include "tests/node/same_host_memory.hh"

namespace obj::same_host_reads_test {
namespace {

constexpr SourceNode kReader{1, 11};
constexpr SourceNode kOwner{2, 22};
constexpr uint64_t kSecondNs = 1'000'000'000;
const ObjectId kId = object_id_from_name("object");
using Bytes = std::vector<std::byte>;

// One end of a connection between two nodes: dial() reaches `other`, if it is set.
class FakeWire final : public MessageTransport {
 public:
  struct Event {
    enum class Kind { kUp, kMessage, kDown } kind;
    PeerId peer;
    bool is_ours = false;
    Bytes message{};
  };

  Result<PeerId> dial(const std::string&) override {
    const PeerId peer = next_peer_++;
    dials++;
    if (other == nullptr) {
      events.push_back({Event::Kind::kDown, peer});
      return peer;
    }
    const PeerId theirs = other->next_peer_++;
    peers_[peer] = theirs;
    other->peers_[theirs] = peer;
    events.push_back({Event::Kind::kUp, peer, true});
    other->events.push_back({Event::Kind::kUp, theirs, false});
    return peer;
  }
  Result<void> send(PeerId peer, std::span<const std::byte> message) override {
    other->events.push_back(
        {Event::Kind::kMessage, peers_.at(peer), false, Bytes(message.begin(), message.end())});
    return {};
  }
  void hang_up(PeerId peer) override {
    const auto node = peers_.extract(peer);
    if (node.empty()) return;
    other->peers_.erase(node.mapped());
    events.push_back({Event::Kind::kDown, peer});
    other->events.push_back({Event::Kind::kDown, node.mapped()});
  }
  bool knows(PeerId peer) const { return peers_.contains(peer); }

  FakeWire* other = nullptr;
  std::deque<Event> events;
  uint32_t dials = 0;
  std::vector<Bytes> heard;  // all messages

 private:
  PeerId next_peer_ = 1;
  std::map<PeerId, PeerId> peers_;  // the number of the same connection at the other end
};

struct Completions final : ReadCompletions {
  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override {
    EXPECT_TRUE(reads.emplace(cookie, result).second) << "told twice";
  }
  void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) override {
    EXPECT_TRUE(checks.emplace(cookie, result).second) << "told twice";
  }
  std::map<ReadCookie, Result<ReadProof>> reads;
  std::map<ReadCookie, Result<SlotSighting>> checks;
};

class Daemon {
 public:
  Daemon(SourceNode self, SourceNode other, bool is_on, uint32_t workers_count)
      : workers(1, workers_count),
        memory(std::make_unique<SameHostMemory>(self.incarnation)),
        others_identity(other),
        reads({.messages = wire,
               .identity = [this](PeerId) { return std::optional(others_identity); },
               .completions = completions,
               .source = leases,
               .memory = memory->files(),
               .reactor = reactor,
               .timers = timers,
               .workers = workers},
              {.is_on = is_on}) {
    EXPECT_TRUE(reactor.add(reads));
    EXPECT_TRUE(reads.start());
  }

  void turn(uint64_t now_ns) {
    while (!wire.events.empty()) {
      const FakeWire::Event event = wire.events.front();
      wire.events.pop_front();
      switch (event.kind) {
        case FakeWire::Event::Kind::kUp: reads.on_peer_up(event.peer, event.is_ours); break;
        case FakeWire::Event::Kind::kMessage:
          if (!wire.knows(event.peer)) break;
          wire.heard.push_back(event.message);
          reads.on_message(event.peer, event.message);
          break;
        case FakeWire::Event::Kind::kDown:
          reads.on_peer_down(event.peer, Error{ErrorCode::kDisconnected, 0, "test"});
          break;
      }
    }
    reactor.run_once(0);
    workers.step();
    timers.run(now_ns);
  }

  Reactor reactor = *Reactor::create();
  TimerQueue timers;
  FakeWorkers workers;
  FakeWire wire;
  Completions completions;
  ToldLeases leases;
  std::unique_ptr<SameHostMemory> memory;
  SourceNode others_identity;
  SameHostReads reads;
};

class SameHostReadsTest : public testing::Test {
 protected:
  void start(bool reader_is_on = true, bool owner_is_on = true) {
    reader_ = std::make_unique<Daemon>(kReader, kOwner, reader_is_on, workers_);
    owner_ = std::make_unique<Daemon>(kOwner, kReader, owner_is_on, workers_);
    reader_->wire.other = &owner_->wire;
    owner_->wire.other = &reader_->wire;
  }
  void start_and_connect() {
    start();
    reader_->reads.connect(kOwner, "owner:1");
    ASSERT_TRUE(turn_until([this] { return reader_->reads.reaches(kOwner); }));
  }
  template <class Condition>
  bool turn_until(const Condition& condition) {
    for (int i = 0; i < 200 && !condition(); i++) turn();
    return condition();
  }
  // The owner may be gone.
  void turn() {
    now_ns_ += 1'000'000;
    reader_->turn(now_ns_);
    if (owner_) owner_->turn(now_ns_);
  }

  uint32_t workers_ = 0;
  uint64_t now_ns_ = 1;
  std::unique_ptr<Daemon> owner_;
  std::unique_ptr<Daemon> reader_;
};

TEST_F(SameHostReadsTest, the_owner_is_told_once_of_what_comes_in_several_reads) {
  start_and_connect();
  const RemoteCopy copy = owner_->memory->put(kOwner, kId, 1 << 20, Bytes(1'000, std::byte{9}));
  Bytes bytes(100);
  ReadOrder order = order_of(copy, 1, bytes);
  reader_->reads.post_read(order);  // alone
  order.is_part = true;
  for (order.cookie = 2; order.cookie < 5; order.cookie++) reader_->reads.post_read(order);
  ASSERT_TRUE(turn_until([this] { return !owner_->leases.told.empty(); }));
  for (int i = 0; i < 10; i++) turn();
  EXPECT_EQ(owner_->leases.told, (std::vector<LeasedCopy>{{copy.slot, copy.generation}}));
  EXPECT_EQ(reader_->completions.reads.size(), 4u);
  EXPECT_TRUE(reader_->reads.reaches(kOwner)) << "it was dropped";
}

TEST_F(SameHostReadsTest, reads_and_checks_come_from_the_owners_memory_without_its_help) {
  start_and_connect();
  const Bytes data(3'000'000, std::byte{9});
  const RemoteCopy copy = owner_->memory->put(kOwner, kId, 1 << 20, data);
  Bytes bytes(data.size());
  reader_->reads.post_read(order_of(copy, 1, bytes));
  reader_->reads.post_check({.cookie = 2, .copy = copy});
  EXPECT_TRUE(reader_->completions.reads.empty()) << "from inside the call";
  EXPECT_FALSE(reader_->reads.arm());
  // More than a turn's worth: local clients are served in between.
  EXPECT_GT(reader_->reads.progress(64), 0u);
  EXPECT_TRUE(reader_->completions.reads.empty());
  for (int i = 0; i < 3; i++) reader_->reads.progress(64);
  EXPECT_EQ(reader_->completions.reads.at(1), ReadProof::kSameGeneration);
  EXPECT_EQ(reader_->completions.checks.at(2)->ready_bytes, data.size());
  EXPECT_TRUE(bytes == data);
  EXPECT_TRUE(reader_->reads.arm());
}

TEST_F(SameHostReadsTest, an_owner_that_hangs_up_is_let_go_of_and_not_asked_again) {
  start_and_connect();
  const RemoteCopy copy = owner_->memory->put(kOwner, kId, 0, Bytes(100));
  Bytes bytes(100);
  reader_->reads.post_read(order_of(copy, 1, bytes));
  reader_->wire.other = nullptr;
  owner_.reset();
  turn();
  // Posted before: still good. The mapping outlives its owner.
  EXPECT_TRUE(reader_->completions.reads.at(1).has_value());
  EXPECT_TRUE(turn_until([this] { return !reader_->reads.reaches(kOwner); }));
  reader_->reads.post_read(order_of(copy, 2, bytes));
  turn();
  EXPECT_EQ(reader_->completions.reads.at(2).error().code, ErrorCode::kDisconnected);
  reader_->turn(now_ns_ += 10 * kSecondNs);
  EXPECT_EQ(reader_->timers.next_ns(), kForeverNs);
}

TEST_F(SameHostReadsTest, a_copy_that_is_gone_is_stale) {
  start_and_connect();
  const RemoteCopy copy = owner_->memory->put(kOwner, kId, 0, Bytes(100));
  owner_->memory->evict(copy.slot);
  Bytes bytes(100);
  reader_->reads.post_read(order_of(copy, 1, bytes));
  reader_->reads.post_check({.cookie = 2, .copy = copy});
  turn();
  EXPECT_EQ(reader_->completions.reads.at(1).error().code, ErrorCode::kStale);
  EXPECT_EQ(reader_->completions.checks.at(2).error().code, ErrorCode::kStale);
}

TEST_F(SameHostReadsTest, a_copy_with_other_sizes_than_stated_is_stale) {
  start_and_connect();
  Bytes bytes(50);
  ReadOrder order = order_of(owner_->memory->put(kOwner, kId, 0, Bytes(100)), 1, bytes);
  order.data_bytes = 100;
  reader_->reads.post_read(order);
  order.cookie = 2;
  order.data_bytes = 50;
  reader_->reads.post_read(order);
  turn();
  EXPECT_TRUE(reader_->completions.reads.at(1).has_value());
  ASSERT_FALSE(reader_->completions.reads.at(2).has_value());
  EXPECT_EQ(reader_->completions.reads.at(2).error().code, ErrorCode::kStale);
}

TEST_F(SameHostReadsTest, a_copy_reused_between_two_turns_of_its_read_is_stale) {
  start_and_connect();
  const RemoteCopy copy = owner_->memory->put(kOwner, kId, 0, Bytes(3'000'000));
  Bytes bytes(3'000'000);
  reader_->reads.post_read(order_of(copy, 1, bytes));
  reader_->reads.progress(64);
  owner_->memory->evict(copy.slot);
  owner_->memory->put(kOwner, object_id_from_name("other"), 0, Bytes(3'000'000, std::byte{1}));
  for (int i = 0; i < 3; i++) reader_->reads.progress(64);
  EXPECT_EQ(reader_->completions.reads.at(1).error().code, ErrorCode::kStale);
}

TEST_F(SameHostReadsTest, a_victim_of_an_eviction_is_read_and_a_deleted_copy_is_not) {
  start_and_connect();
  const RemoteCopy stays = owner_->memory->put(kOwner, kId, 0, Bytes(100));
  owner_->memory->table().begin_eviction(stays.slot);
  Bytes bytes(100);
  reader_->reads.post_read(order_of(stays, 1, bytes));
  reader_->reads.progress(64);
  EXPECT_TRUE(reader_->completions.reads.at(1).has_value());
  // Deleted, and held by a view of its own node.
  owner_->memory->table().unlink(stays.slot);
  reader_->reads.post_read(order_of(stays, 3, bytes));
  reader_->reads.progress(64);
  EXPECT_EQ(reader_->completions.reads.at(3).error().code, ErrorCode::kStale);
}

TEST_F(SameHostReadsTest, hurried_reads_complete_without_touching_their_destination_again) {
  start_and_connect();
  const RemoteCopy copy = owner_->memory->put(kOwner, kId, 0, Bytes(100, std::byte{3}));
  Bytes bytes(100);
  reader_->reads.post_read(order_of(copy, 1, bytes));
  reader_->reads.hurry(1);
  reader_->reads.hurry(99);
  turn();
  EXPECT_EQ(reader_->completions.reads.at(1).error().code, ErrorCode::kCancelled);
  EXPECT_EQ(bytes, Bytes(100));
}

TEST_F(SameHostReadsTest, forgetting_a_node_ends_its_reads_and_gives_its_memory_back) {
  start_and_connect();
  const RemoteCopy copy = owner_->memory->put(kOwner, kId, 0, Bytes(100));
  Bytes bytes(100);
  reader_->reads.post_read(order_of(copy, 1, bytes));
  EXPECT_EQ(owner_->reads.readers(), 1u);
  reader_->reads.forget(kOwner);
  turn();
  EXPECT_EQ(reader_->completions.reads.at(1).error().code, ErrorCode::kDisconnected);
  EXPECT_TRUE(turn_until([this] { return owner_->reads.readers() == 0; }));
}

// The reader has posted four reads of a megabyte each, and its workers have not begun.
class SameHostWorkersTest : public SameHostReadsTest {
 protected:
  static constexpr size_t kReadBytes = 1 << 20;

  void SetUp() override {
    workers_ = 2;
    start_and_connect();
    copy_ = owner_->memory->put(kOwner, kId, 0, data_);
    reader_->workers.is_stalled = true;
    for (uint64_t i = 0; i < 4; i++) {
      ReadOrder order = order_of(copy_, i, std::span(got_).subspan(i * kReadBytes, kReadBytes));
      order.object_offset = i * kReadBytes;
      reader_->reads.post_read(order);
    }
    turn();
  }
  void finish() {
    reader_->workers.is_stalled = false;
    ASSERT_TRUE(turn_until([this] { return reader_->workers.is_idle(); }));
  }

  const Bytes data_ = Bytes(4 * kReadBytes, std::byte{9});
  Bytes got_ = Bytes(4 * kReadBytes);
  RemoteCopy copy_;
};

TEST_F(SameHostWorkersTest, large_reads_go_in_a_batch_for_each_worker_and_small_ones_pass_them) {
  EXPECT_EQ(reader_->workers.posted(), 2u);
  EXPECT_TRUE(reader_->reads.arm());
  Bytes small(4096);
  reader_->reads.post_read(order_of(copy_, 9, small));
  turn();
  EXPECT_EQ(reader_->completions.reads.size(), 1u);
  finish();
  EXPECT_EQ(reader_->completions.reads.size(), 5u);
  EXPECT_TRUE(got_ == data_);
  EXPECT_EQ(reader_->reads.payload().core_bytes, small.size());
  EXPECT_EQ(reader_->reads.payload().worker_bytes, data_.size());
}

TEST_F(SameHostWorkersTest, a_job_checks_the_generation_itself) {
  owner_->memory->evict(copy_.slot);
  finish();
  for (uint64_t i = 0; i < 4; i++) {
    EXPECT_EQ(reader_->completions.reads.at(i).error().code, ErrorCode::kStale);
  }
}

TEST_F(SameHostWorkersTest, a_hurried_read_completes_only_after_its_job) {
  reader_->reads.hurry(1);
  turn();
  EXPECT_TRUE(reader_->completions.reads.empty());
  finish();
  EXPECT_EQ(reader_->completions.reads.size(), 4u);
}

TEST_F(SameHostWorkersTest, a_dead_neighbour_is_unmapped_by_a_job_after_its_copies) {
  reader_->wire.other = nullptr;
  owner_.reset();
  ASSERT_TRUE(turn_until([this] { return !reader_->reads.reaches(kOwner); }));
  EXPECT_EQ(reader_->workers.posted(), 2u);
  finish();
  EXPECT_TRUE(got_ == data_);
  EXPECT_EQ(reader_->workers.posted(), 3u);
}

TEST_F(SameHostReadsTest, off_means_neither_asking_nor_giving) {
  start(true, false);
  reader_->reads.connect(kOwner, "owner:1");
  for (int i = 0; i < 50; i++) turn();
  EXPECT_FALSE(reader_->reads.reaches(kOwner));
  EXPECT_EQ(reader_->wire.dials, 1u);
  start(false, true);
  reader_->reads.connect(kOwner, "owner:1");
  turn();
  EXPECT_EQ(reader_->wire.dials, 0u);
}

TEST_F(SameHostReadsTest, another_host_is_told_nothing) {
  start();
  reader_->reads.connect(kOwner, "owner:1");
  owner_->wire.events.clear();
  reader_->turn(1);
  ASSERT_FALSE(owner_->wire.events.empty());
  Bytes& ask = owner_->wire.events.back().message;
  ask.back() ^= std::byte{1};  // of the network namespace
  for (int i = 0; i < 50; i++) turn();
  EXPECT_FALSE(reader_->reads.reaches(kOwner));
  const auto answer = same_host::decode<same_host::Answer>(reader_->wire.heard.at(0));
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->verdict, same_host::Verdict::kElsewhere);
  EXPECT_EQ(answer->key, same_host::Key{});
  EXPECT_EQ(answer->socket_name, same_host::SocketName{});
}

TEST_F(SameHostReadsTest, whoever_answers_in_the_name_of_another_is_not_believed) {
  start();
  reader_->others_identity = {kOwner.node, kOwner.incarnation + 1};
  reader_->reads.connect(kOwner, "owner:1");
  for (int i = 0; i < 50; i++) turn();
  EXPECT_FALSE(reader_->reads.reaches(kOwner));
  EXPECT_EQ(owner_->wire.heard.size(), 0u);
}

TEST_F(SameHostReadsTest, an_owner_that_cannot_be_reached_is_tried_a_bounded_number_of_times) {
  start();
  reader_->wire.other = nullptr;
  reader_->reads.connect(kOwner, "owner:1");
  for (int i = 0; i < 1000; i++) {
    now_ns_ += kSecondNs;
    turn();
  }
  EXPECT_GT(reader_->wire.dials, 1u);
  EXPECT_LT(reader_->wire.dials, 20u);
  EXPECT_EQ(reader_->timers.next_ns(), kForeverNs);
}

// A process of our own user, which so passes the server, but was given no key.
TEST_F(SameHostReadsTest, a_stranger_at_the_socket_gets_nothing) {
  start_and_connect();
  const auto answer = same_host::decode<same_host::Answer>(reader_->wire.heard.at(0));
  ASSERT_TRUE(answer);
  const AbstractAddress address(answer->socket_name);
  // The key was good once. Then: another key, garbage, nothing at all.
  for (const Bytes& claim : {same_host::encode(same_host::Claim{answer->key}),
                             same_host::encode(same_host::Claim{}), Bytes(7), Bytes()}) {
    const UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
    ASSERT_EQ(::connect(socket.get(), address.get(), address.size()), 0);
    ASSERT_TRUE(claim.empty() || send_packet(socket.get(), claim, {}));
    Bytes heard(100);
    Result<Packet> packet = std::unexpected(Error{ErrorCode::kTimeout});
    ASSERT_TRUE(turn_until([&] {
      now_ns_ += kSecondNs / 2;
      packet = receive_packet(socket.get(), heard.data(), heard.size(), 0);
      return packet || packet.error().code != ErrorCode::kTimeout;
    }));
    EXPECT_FALSE(packet) << "got " << packet->size_bytes << " bytes";
  }
  EXPECT_EQ(owner_->reads.readers(), 1u);
}

TEST_F(SameHostReadsTest, nobody_can_send_the_server_descriptors) {
  const UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  if (!refuse_descriptors(socket.get())) GTEST_SKIP() << "needs Linux 6.16";
  start_and_connect();
  const auto answer = same_host::decode<same_host::Answer>(reader_->wire.heard.at(0));
  ASSERT_TRUE(answer);
  const AbstractAddress address(answer->socket_name);
  ASSERT_EQ(::connect(socket.get(), address.get(), address.size()), 0);
  const auto sent = send_packet(socket.get(), Bytes(7), std::array{socket.get()});
  ASSERT_FALSE(sent);
  EXPECT_EQ(sent.error().system_errno, EPERM);
}

TEST_F(SameHostReadsTest, garbage_in_messages_costs_its_connection) {
  start();
  FakeWire& stranger = reader_->wire;
  const PeerId peer = *stranger.dial("owner:1");
  ASSERT_TRUE(stranger.send(peer, Bytes(32)));
  owner_->turn(1);
  EXPECT_FALSE(stranger.knows(peer));
}

}  // namespace
}  // namespace obj::same_host_reads_test
