// SPDX-License-Identifier: Apache-2.0
// All transports agree on what may be read. One holder's slot is put into each state, and each
// transport asks for it in each way that it has. Verbs runs on a mock card.
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/log.hh"
#include "fabric/direct/batch.hh"
#include "fabric/direct/server.hh"
#include "fabric/direct/transport.hh"
#include "fabric/shm/neighbour_copies.hh"
#include "fabric/ucx/ucx_reads.hh"
#include "fabric/verbs/plugin/verbs_channel.hh"
#include "node/serve/held_copies.hh"
#include "node/serve/readable_memory.hh"
#include "tests/cards/mock_cards.h"
#include "tests/fabric/manual_records.hh"
#include "tests/fabric/verbs/fake_node.hh"
#include "tests/node/same_host_memory.hh"
#include "tests/sim/fake_reads.hh"
#include "tests/store/fake_readers.hh"

namespace obj::read_contract_test {
namespace {

using enum SlotState;
using verbs::fake_node::kOwner;
using verbs::fake_node::kReader;

constexpr ObjectId kId{{7}};
constexpr uint32_t kBytes = 2 * direct::kCheckedBytesMin;
constexpr std::byte kContent{0x5a};
constexpr uint64_t kShown = 77;

struct State {
  const char* name;
  std::array<bool, 4> is_readable;  // by AskKind: id, ticket, location, begun
  SlotState state = kSealed;
  bool is_linked = true;
  uint64_t mark = kShown;
  uint64_t ready_bytes = kBytes;
  bool is_reused = false;
  bool is_in_file = false;
};

constexpr std::array<bool, 4> kAll{true, true, true, true};
constexpr std::array<bool, 4> kNotById{false, true, true, true};
constexpr std::array<bool, 4> kNotByClients{false, false, true, true};
constexpr std::array<bool, 4> kOnlyBegun{false, false, false, true};
constexpr std::array<bool, 4> kNone{};

// A reader may see a slot between two stores, so the mark stays where it does not decide.
constexpr auto kStates = std::to_array<State>({
    {.name = "shown", .is_readable = kAll},
    {.name = "not yet reported", .is_readable = kNotById, .mark = kMarkUnknown},
    {.name = "hidden", .is_readable = kNotById, .mark = kMarkHidden},
    {.name = "filled, not sealed", .is_readable = kNotByClients, .state = kCreating},
    {.name = "victim of an eviction", .is_readable = kNotByClients, .state = kEvicting},
    {.name = "at the end of a move", .is_readable = kNotByClients, .state = kMoving},
    {.name = "staged", .is_readable = kOnlyBegun, .state = kCreating, .is_linked = false},
    {.name = "withheld", .is_readable = kOnlyBegun, .is_linked = false},
    {.name = "replaced", .is_readable = kOnlyBegun, .state = kEvicting, .is_linked = false},
    {.name = "not yet filled", .is_readable = kNone, .state = kCreating, .ready_bytes = 0},
    {.name = "in the fallback file", .is_readable = kNone, .is_in_file = true},
    {.name = "free", .is_readable = kNone, .state = kFree, .is_linked = false},
    {.name = "reused for its id", .is_readable = kNone, .state = kCreating, .is_reused = true},
});

std::array<UniqueFd, 2> socket_pair() {
  std::array<int, 2> ends{};
  EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
  return {UniqueFd(ends[0]), UniqueFd(ends[1])};
}

class ReadContract : public testing::Test {
 protected:
  ReadContract() {
    log::open(log::Level::kError, "/dev/null");
    std::ranges::fill(holder_.arena().subspan(put_.offset, kBytes), kContent);
    EXPECT_TRUE(store_.seal(put_.ref, 1));
  }

  void enter(const State& state) {
    auto& slot = const_cast<Slot&>(view_.slot(put_.ref.slot));
    slot.control = make_control(state.state, put_.ref.generation + (state.is_reused ? 1 : 0));
    slot.is_unlinked = state.is_linked ? 0 : 1;
    slot.ready_bytes = state.ready_bytes;
    slot.offset = state.is_in_file ? SameHostMemory::kArenaBytes : put_.offset;
    holder_.table().marks()[put_.ref.slot] = state.mark;
  }
  void run_until(const std::function<bool()>& is_done) {
    const uint64_t until_ns = monotonic_ns() + 30'000'000'000;
    while (!is_done()) {
      OBJ_CHECK(monotonic_ns() < until_ns);
      timers_.run(reactor_.run_before(monotonic_ns() + 100'000));
      if (turn_) turn_();
    }
  }
  std::span<std::byte> destination() { return reader_.arena().first(kBytes); }

  // `read` enters the state at its own moment, and returns whether the bytes count.
  void expect(AskKind kind, uint32_t size_bytes, const std::function<bool(const State&)>& read) {
    for (const State& state : kStates) {
      SCOPED_TRACE(testing::Message() << state.name << ", kind " << int{std::to_underlying(kind)}
                                      << ", " << size_bytes << " bytes");
      std::ranges::fill(destination(), std::byte{});
      enter(kStates.front());
      const bool is_read = read(state);
      EXPECT_EQ(is_read, state.is_readable.at(std::to_underlying(kind)));
      EXPECT_TRUE(!is_read || std::ranges::count(destination(), kContent) == size_bytes);
    }
    enter(kStates.front());
  }

  // A small read, a part and a whole one, each with the check that it needs.
  void expect_of_daemon(const std::function<void(const ReadOrder&)>& post_read,
                        const std::function<void(const CheckOrder&)>& post_check) {
    const auto read = [&](ReadOrder order) {
      post_read(order);
      run_until([&] { return done_.reads.contains(order.cookie); });
      const Result<ReadProof> proof = done_.reads.at(order.cookie);
      EXPECT_TRUE(proof || proof.error().code == ErrorCode::kStale);
      if (!proof || *proof == ReadProof::kSameGeneration) return proof.has_value();
      order.copy.has_begun |= *proof == ReadProof::kAccepted;
      post_check({order.cookie, order.copy});
      run_until([&] { return done_.checks.contains(order.cookie); });
      const Result<SlotSighting> seen = done_.checks.at(order.cookie);
      return seen && order.is_covered_by(*seen);
    };
    for (const AskKind kind : {AskKind::kByLocation, AskKind::kBegun}) {
      const RemoteCopy copy{
          kOwner, kId, put_.ref.slot, put_.ref.generation, put_.offset, kind == AskKind::kBegun};
      for (const uint32_t size_bytes : {100U, kBytes / 2, kBytes}) {
        expect(kind, size_bytes, [&](const State& state) {
          enter(state);
          return read(
              {++cookie_, copy, 0, size_bytes, destination().data(), size_bytes == kBytes / 2});
        });
      }
    }
  }
  void expect_of_daemon(ReadTransport& reads, ReadTransport& checks) {
    expect_of_daemon([&](const ReadOrder& order) { reads.post_read(order); },
                     [&](const CheckOrder& order) { checks.post_check(order); });
  }

  SameHostMemory holder_{kOwner.incarnation};
  SameHostMemory reader_{kReader.incarnation};
  const TableView view_ = TableView::over(holder_.table().segment()).value();
  FakeReaders readers_;
  ObjectStore store_{holder_.table(), SameHostMemory::kArenaBytes, readers_};
  const Placement put_ = store_.create({kId, kBytes, 0, 1, CopyRole::kPrimary}).value();
  DaemonPins pins_;
  ReadLeases leases_;
  ManualRecords records_;
  HeldCopies held_{store_, pins_, leases_, records_, holder_.arena(), [](ObjectRef) {}};

  verbs::fake_node::OnceCompletions done_;
  ReadCookie cookie_ = 0;
  std::unique_ptr<WorkerPool> no_workers_ = WorkerPool::create(0).value();
  Reactor reactor_ = Reactor::create().value();
  TimerQueue timers_;
  std::function<void()> turn_;
};

TEST_F(ReadContract, holds_on_the_same_host) {
  const auto memory = std::make_shared<const NeighbourMemory>(
      NeighbourMemory::map(holder_.table().file(), holder_.arena_file(), kOwner.incarnation)
          .value());
  NeighbourCopies copies({[&](SourceNode) { return NeighbourCopies::Memory(memory); }, done_,
                          reactor_, timers_, *no_workers_});
  turn_ = [&] { copies.run(1); };
  const auto post = [&](const auto& order) { copies.post(order); };
  expect_of_daemon(post, post);
}

TEST_F(ReadContract, holds_in_the_simulator) {
  sim::FakeFabric fabric(1);
  sim::FakeReads holder(fabric, kOwner);
  sim::FakeReads reader(fabric, kReader);
  holder.attach(done_, held_, holder_.arena());
  reader.attach(done_, held_, reader_.arena());
  reader.connect(kOwner, "");
  turn_ = [&] { reader.step(0); };
  for (const bool proves : {true, false}) {
    for (const uint32_t slow_steps : {0U, 2U}) {
      fabric.proves = proves;
      fabric.slow_steps[kOwner.node] = slow_steps;
      expect_of_daemon(reader, reader);
    }
  }
}

class ReadContractOverTcp : public ReadContract {
 protected:
  struct Node {
    std::unique_ptr<UcxReads> reads;
    std::unique_ptr<UcxFabric> fabric;  // ends first
  };

  ReadContractOverTcp() {
    ucx().connect(kOwner, nodes_[0].fabric->listen_address());
    turn_ = [this] {
      for (const auto& [reads, fabric] : nodes_) {
        fabric->progress(64);
        reads->progress(64);
        fabric->step(monotonic_ns());
      }
    };
  }
  Node start(SourceNode self) {
    UcxFabricOptions options;
    options.self = self;
    options.listen = "127.0.0.1:0";
    auto fabric = UcxFabric::create(options).value();
    auto reads = std::make_unique<UcxReads>(*fabric, held_, done_, timers_);
    return {std::move(reads), std::move(fabric)};
  }
  ReadTransport& ucx() { return nodes_[1].reads->transport(); }

  std::array<Node, 2> nodes_{start(kOwner), start(kReader)};
  direct::Server server_{
      {view_, holder_.table().marks(), holder_.arena(), [](uint32_t, uint64_t) {}},
      {.threads_max = 1}};
};

TEST_F(ReadContractOverTcp, holds_for_ucx) { expect_of_daemon(ucx(), ucx()); }

// A serving thread can pin only a sealed copy, so it leaves some whole reads to UCX, but no part.
TEST_F(ReadContractOverTcp, holds_for_a_daemons_direct_connection) {
  ucx::SocketAddress address = ucx::parse_numeric_address("127.0.0.1:0").value();
  UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0));
  ASSERT_EQ(::bind(socket.get(), address.get(), address.size_bytes), 0);
  ASSERT_EQ(::listen(socket.get(), 1), 0);
  ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address.storage), &address.size_bytes);
  direct::Connector listener(reactor_, timers_, kOwner, "");
  direct::Connector dialler(reactor_, timers_, kReader, "");
  ASSERT_TRUE(listener.listen(
      std::move(socket),
      {[](direct::Role) { return true; }, std::bind_front(&direct::Server::add, &server_)}));
  const auto pass_on = [this](const ReadOrder& order) {
    if (!order.is_part) return ucx().post_read(order);
    done_.on_read_done(order.cookie, std::unexpected(Error{ErrorCode::kStale}));
  };
  direct::Transport direct(
      {dialler, reactor_, timers_, *no_workers_, done_, pass_on, [](SourceNode) {}});
  direct.add_holder(kOwner, address);
  run_until([&] { return direct.reaches(kOwner); });
  expect_of_daemon(direct, ucx());
}

TEST_F(ReadContractOverTcp, holds_for_a_client) {
  auto [own, served] = socket_pair();
  server_.add(std::move(served), direct::Role::kClient);
  const auto read_as = [&](uint32_t flags, ObjectRef ref, const State& state) {
    enter(state);
    direct::Read read{{kId, 0, 100, ref.generation, ref.slot, flags}, destination().data()};
    direct::Batch batch;
    EXPECT_TRUE(batch.send(own.get(), {&read, 1}, true));
    run_until([&] { return !batch.receive(own.get(), MSG_DONTWAIT) || batch.is_complete(); });
    return read.head.is_hit();
  };
  expect(AskKind::kById, 100, std::bind_front(read_as, 0U, ObjectRef{}));
  expect(AskKind::kByTicket, 100, std::bind_front(read_as, direct::kByTicket, ObjectRef{}));
  expect(AskKind::kBegun, 100,
         std::bind_front(read_as, direct::kHasBegun | direct::kIsChecked, put_.ref));
}

class ReadContractOverVerbs : public ReadContract {
 protected:
  struct Node {
    Node(SourceNode self, SameHostMemory& own, ReadCompletions& done)
        : memory(own.arena(), own.table()),
          messages(self),
          reads(VerbsReads::create(
                    {.devices = "", .address = "127.0.0.1:1"}, messages,
                    [this](PeerId peer) { return messages.identity(peer); }, memory, done,
                    shared_workers())
                    .value()) {
      messages.attach(*reads);
    }

    ReadableMemory memory;
    verbs::FakeMessages messages;
    std::unique_ptr<VerbsReads> reads;
  };

  ReadContractOverVerbs() {
    turn_ = [this] {
      for (Node* const node : {&far_, &near_}) {
        node->reads->step(monotonic_ns());
        node->messages.deliver();
        node->reads->progress(64);
      }
    };
    near_.messages.know("holder:1", far_.messages);
    near_.reads->transport().connect(kOwner, "holder:1");
    run_until([this] { return !near_.reads->client_routes(kOwner, -1).empty(); });
  }

  // It remembers no location.
  std::unique_ptr<direct::Channel> new_client() {
    auto [own, served] = socket_pair();
    queues_.add(std::move(served), 100);
    const verbs::ClientPath path = near_.reads->client_routes(kOwner, -1).front().path;
    std::unique_ptr<direct::Channel> channel = verbs::VerbsChannel::open(
        verbs::Card::open(path.device.data(), true), std::move(own), path);
    run_until([&] { return channel->connect() == direct::Channel::State::kReady; });
    return channel;
  }
  // The slot enters `later` once the client has seen it linked, and has asked for the data.
  bool reads(direct::Channel& channel, uint32_t flags, const State* later = nullptr) {
    direct::Read read{{.id = kId, .size_bytes = size_bytes_, .flags = flags}, destination().data()};
    direct::CallClock clock{1, kForeverNs};
    const int64_t reads_before = mock_cards_count(0, "reads");
    EXPECT_TRUE(channel.start({&read, 1}, clock));
    run_until([&] {
      // The chain's head and the slot have come. The mark has not, so it stays.
      if (later != nullptr && mock_cards_count(0, "reads") == reads_before + 2) {
        State next = *std::exchange(later, nullptr);
        next.mark = kShown;
        enter(next);
      }
      return channel.advance(clock, false).state == direct::Channel::State::kReady;
    });
    EXPECT_EQ(later, nullptr);
    return read.is_done && read.head.is_hit();
  }

  uint32_t size_bytes_ = kBytes;
  Node far_{kOwner, holder_, done_};
  Node near_{kReader, reader_, done_};
  verbs::ClientQueues& queues_ = far_.reads->open_client_queues(reactor_, far_.memory, held_);
};

TEST_F(ReadContractOverVerbs, holds_for_a_daemon) {
  expect_of_daemon(near_.reads->transport(), near_.reads->transport());
}

TEST_F(ReadContractOverVerbs, holds_for_a_client) {
  for (const AskKind kind : {AskKind::kById, AskKind::kByTicket}) {
    expect(kind, kBytes, [&](const State& state) {
      enter(state);
      return reads(*new_client(), kind == AskKind::kById ? 0 : direct::kByTicket);
    });
  }
  // A slot's ready bytes never shrink, so no read meets an unfilled slot after it has begun.
  expect(AskKind::kBegun, kBytes, [&](const State& state) {
    return state.ready_bytes > 0 && reads(*new_client(), 0, &state);
  });
}

// A short read remembers the mark too, for a second.
TEST_F(ReadContractOverVerbs, holds_for_a_remembered_location) {
  for (const uint32_t size_bytes : {100U, kBytes}) {
    size_bytes_ = size_bytes;
    expect(size_bytes == kBytes ? AskKind::kById : AskKind::kByTicket, size_bytes,
           [&](const State& state) {
             const auto client = new_client();
             EXPECT_TRUE(reads(*client, 0));
             enter(state);
             return reads(*client, 0);
           });
  }
}

}  // namespace
}  // namespace obj::read_contract_test
