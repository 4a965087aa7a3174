// SPDX-License-Identifier: Apache-2.0
// tests/fabric/lanes/fake_ends.hh -- two channels, with TCP and queue pairs in memory.
//
// Either way may stall for a while. A queue pair may also fail, lose all that it sends, or never be
// made. Bytes that arrive are whole and in order, as on a reliable connection.
#pragma once

#include <algorithm>
#include <cstring>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "fabric/lanes/channel.hh"

namespace obj::lanes {

using Bytes = std::vector<std::byte>;
inline constexpr uint64_t kMs = 1'000'000;

struct FakeEnd;

struct FakeQueue final : verbs::SendingQueue {
  explicit FakeQueue(FakeEnd& of);
  ~FakeQueue() override;

  std::optional<Result<void>> created() override;
  [[nodiscard]] verbs::QueueAddress address() const override {
    return {.queue_number = number, .mtu_bytes = 1024, .reads_max = 1};
  }
  void connect(const verbs::QueueAddress& to) override { partner = to.queue_number; }
  std::optional<Result<void>> connected() override { return Result<void>(); }
  [[nodiscard]] const std::byte* incoming(uint32_t slot) const override { return &slots[at(slot)]; }
  [[nodiscard]] std::byte* outgoing(uint32_t slot) override { return &slots[at(kSlots + slot)]; }
  bool send(uint32_t slot, uint32_t size_bytes, bool is_signalled) override {
    OBJ_CHECK(size_bytes <= kSlotBytes && ++open_sends <= kSlots);
    leaving.push_back({slot, size_bytes, is_signalled});
    return true;
  }
  bool receive(uint32_t /*slot*/) override { return ++receives <= kSlots; }
  static size_t at(uint32_t slot) { return size_t{slot} * kSlotBytes; }

  struct Send {
    uint32_t slot;
    uint32_t size_bytes;
    bool is_signalled;
  };
  FakeEnd& end;
  const uint32_t number;
  uint32_t partner = 0;
  Bytes slots = Bytes(kBytes);
  std::deque<Send> leaving;  // the card reads a slot as late as it may
  uint32_t open_sends = 0;
  uint32_t unsignalled = 0;
  uint32_t receives = kSlots;
  uint32_t received = 0;
};

struct FakeEnd final : ChannelHost {
  static constexpr size_t kQueueBytesMax = 1 << 20;

  FakeEnd(const uint64_t& clock, bool has_dialled)
      : clock_ns(clock), channel(*this, has_dialled, kQueueBytesMax, has_dialled ? 1 : 2) {}

  [[nodiscard]] uint64_t now_ns() const override { return clock_ns; }
  void wake_by(uint64_t at_ns) override { due_ns = std::min(due_ns, at_ns); }
  Result<void> send_message(std::span<const std::byte> message) override {
    resend_message(message);
    return {};
  }
  void resend_message(std::span<const std::byte> message) override {
    tcp.emplace_back(false, Bytes(message.begin(), message.end()));
    tcp_frames++;
  }
  void send_control(std::span<const std::byte> frame) override {
    tcp.emplace_back(true, Bytes(frame.begin(), frame.end()));
    tcp_frames++;
  }
  void break_off(const Error& why) override { broken_off = why.where; }
  void deliver(std::span<const std::byte> message) override {
    delivered.emplace_back(message.begin(), message.end());
  }
  void on_echo() override { echoes++; }
  std::expected<NewQueue, Trouble> make_queue(uint32_t attempt) override {
    attempts.push_back(attempt);
    if (!has_port) return std::unexpected(Trouble{Reason::kNoPort, ""});
    return NewQueue{std::make_unique<FakeQueue>(*this)};
  }
  std::expected<NewQueue, Trouble> make_queue_for(const verbs::OfferedLane&) override {
    return make_queue(0);
  }
  void on_trouble(const Trouble& trouble) override { troubles[trouble.reason]++; }

  // Puts these bytes into the next receive.
  void arrive(std::span<const std::byte> bytes) {
    OBJ_CHECK(queue->receives-- > 0);
    const uint32_t slot = queue->received++ % FakeQueue::kSlots;
    std::ranges::copy(bytes, &queue->slots[FakeQueue::at(slot)]);
    channel.on_completion(true, {});
  }
  // Carries up to `most` SENDs to the other end.
  void carry_lane(FakeEnd& other, size_t most) {
    for (; most > 0 && queue != nullptr && !queue->leaving.empty(); most--) {
      if (other.queue == nullptr || other.queue->number != queue->partner) return;
      const FakeQueue::Send send = queue->leaving.front();
      queue->leaving.pop_front();
      other.arrive({queue->outgoing(send.slot), send.size_bytes});
      queue->unsignalled++;
      if (!send.is_signalled) continue;
      queue->open_sends -= std::exchange(queue->unsignalled, 0);
      channel.on_completion(false, {});
    }
  }
  void carry_tcp(FakeEnd& other) {
    for (; !tcp.empty(); tcp.pop_front()) {
      const auto& [is_control, bytes] = tcp.front();
      is_control ? other.channel.on_control(bytes) : other.channel.on_message(bytes);
    }
  }
  // A channel gets a step only when it has asked for one.
  void turn() {
    channel.poll_set_up();
    if (clock_ns < due_ns) return;
    due_ns = kForeverNs;
    channel.step();
  }

  const uint64_t& clock_ns;
  uint64_t due_ns = kForeverNs;
  bool has_port = true;
  bool is_card_stuck = false;  // it makes no queue pair
  uint64_t tcp_stalled_until_ns = 0;
  uint64_t lane_stalled_until_ns = 0;
  std::deque<std::pair<bool, Bytes>> tcp;  // leaving; true: a control frame
  uint64_t tcp_frames = 0;
  FakeQueue* queue = nullptr;
  uint32_t queues = 0;
  std::vector<uint32_t> attempts;
  std::deque<Bytes> delivered;
  std::map<Reason, uint32_t> troubles;
  uint32_t echoes = 0;
  std::string broken_off;
  Channel channel;
};

inline FakeQueue::FakeQueue(FakeEnd& of) : end(of), number(++of.queues) { end.queue = this; }
inline FakeQueue::~FakeQueue() { end.queue = nullptr; }
inline std::optional<Result<void>> FakeQueue::created() {
  return end.is_card_stuck ? std::nullopt : std::optional(Result<void>());
}

struct FakeEnds {
  FakeEnds() {
    dialler.channel.start();
    listener.channel.start();
  }
  FakeEnd& other(const FakeEnd& end) { return &end == &dialler ? listener : dialler; }

  // One millisecond.
  void turn(size_t sends_max = 256) {
    now_ns += kMs;
    for (FakeEnd* const end : {&dialler, &listener}) {
      if (now_ns >= end->tcp_stalled_until_ns) end->carry_tcp(other(*end));
      if (now_ns >= end->lane_stalled_until_ns) end->carry_lane(other(*end), sends_max);
      end->turn();
    }
  }
  void run(uint64_t ms) {
    while (ms-- > 0) turn();
  }
  bool bring_up() {
    dialler.channel.want_lane();
    run(20);
    return dialler.channel.is_on_lane() && listener.channel.is_on_lane();
  }

  uint64_t now_ns = 1000 * kMs;
  FakeEnd dialler{now_ns, true};
  FakeEnd listener{now_ns, false};
};

}  // namespace obj::lanes
