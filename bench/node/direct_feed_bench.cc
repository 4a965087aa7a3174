// SPDX-License-Identifier: Apache-2.0
// Direct reads of 4 KiB a second that a client's threads could ask of an RDMA card, to set beside
// the daemon's figure in verbs_feed_bench.cc. Each thread has the plug-in's own channel, over
// an instant mock card, and reads into a registered buffer. No id is read twice in a row, so each
// is searched in the holder's table. libobj's part of the call and its lookup are left out.
#include <benchmark/benchmark.h>
#include <sys/socket.h>

#include <array>
#include <cstring>
#include <memory>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "fabric/verbs/plugin/verbs_channel.hh"
#include "store/object_table.hh"
#include "tests/cards/mock_cards.h"

namespace obj {
namespace {

constexpr uint32_t kHeldObjects = 16'384;  // many more than a channel remembers locations of
constexpr uint64_t kHeldBytes = 4096;
constexpr verbs::QueueAddress kAnyQueue{.mtu_bytes = 4096, .reads_max = 16};

ObjectId held_id(uint64_t number) {
  ObjectId id;
  std::memcpy(id.bytes.data(), &number, sizeof number);
  return id;
}

ObjectTable held_table() {
  ObjectTable table = ObjectTable::create({.slot_count = 4 * kHeldObjects}).value();
  for (uint32_t i = 0; i < kHeldObjects; i++) {
    const uint32_t slot = table.add({held_id(i), i * kHeldBytes, kHeldBytes, 0}).slot;
    table.seal(slot);
    table.marks()[slot] = kMarkHidden + 1;
  }
  return table;
}

verbs::MemoryLayout one_piece(const void* start, uint64_t size_bytes) {
  return {reinterpret_cast<uintptr_t>(start), size_bytes, size_bytes, {1}};
}

std::unique_ptr<direct::Channel> channel_to(const ObjectTable& table, UniqueFd& holders_end,
                                            const std::shared_ptr<verbs::Card>& card) {
  std::array<int, 2> ends{};
  OBJ_CHECK(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  holders_end = UniqueFd(ends[1]);
  verbs::ClientAnswer answer{.holder = kAnyQueue,
                             .memory = {one_piece(nullptr, kHeldObjects * kHeldBytes),
                                        one_piece(table.segment().data(), table.segment_bytes())},
                             .marks = one_piece(table.marks().data(), table.marks().size_bytes())};
  std::memcpy(answer.header.data(), table.segment().data(), answer.header.size());
  OBJ_CHECK(verbs::send_record(holders_end.get(), answer));
  verbs::ClientPath path{};
  path.address = kAnyQueue;
  path.settings.port = 1;
  path.has_fences = true;
  auto channel = verbs::VerbsChannel::open(card, UniqueFd(ends[0]), path);
  OBJ_CHECK(channel->connect() == direct::Channel::State::kReady);
  return channel;
}

void direct_feed_4k(benchmark::State& state) {
  static const ObjectTable table = held_table();
  static const std::shared_ptr<verbs::Card> card = [] {
    mock_cards_make_instant(verbs::kSlotBytes);
    return verbs::Card::open("mock0", true);
  }();
  UniqueFd holders_end(-1);
  std::vector<std::byte> uses(1 << 20);
  const std::unique_ptr<direct::Channel> channel = channel_to(table, holders_end, card);
  std::vector<direct::Read> reads(static_cast<size_t>(state.range(0)));
  std::vector<std::byte> buffer(reads.size() * kHeldBytes);
  uint64_t next = 0;
  for ([[maybe_unused]] auto _ : state) {
    for (size_t i = 0; i < reads.size(); i++) {
      reads[i] = {.ask = {.id = held_id(next++ % kHeldObjects), .size_bytes = kHeldBytes},
                  .destination = &buffer[i * kHeldBytes],
                  .buffer = buffer};
    }
    direct::CallClock clock{monotonic_ns(), UINT64_MAX};
    OBJ_CHECK(channel->start(reads, clock));
    while (channel->advance(clock, false).state == direct::Channel::State::kBusy) {
    }
    for (const direct::Read& read : reads) OBJ_CHECK(read.head.size_bytes == kHeldBytes);
    if (next % 4096 == 0) ::recv(holders_end.get(), uses.data(), uses.size(), MSG_DONTWAIT);
  }
  card->forget(buffer.data());
  state.SetItemsProcessed(state.iterations() * state.range(0));
}
BENCHMARK(direct_feed_4k)
    ->ArgName("ids_a_call")
    ->Arg(1)
    ->Arg(256)
    ->ThreadRange(1, 2)
    ->UseRealTime();

}  // namespace
}  // namespace obj
