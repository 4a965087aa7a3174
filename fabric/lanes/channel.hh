// SPDX-License-Identifier: Apache-2.0
// fabric/lanes/channel.hh -- the messages of one connection, in order, over TCP or over its lane.
// It has no clock and no I/O of its own. See docs/internals/lanes.md.
//
//   the lane        None -> Making -> (Offered) -> Connecting -> Connected -> Ready; any -> None
//   our direction   Tcp -> Probing -> Switching -> Lane; any -> Tcp
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/backoff.hh"
#include "base/loop/jitter.hh"
#include "base/result.hh"
#include "fabric/lanes/lane_wire.hh"
#include "fabric/lanes/stream.hh"
#include "fabric/verbs/exchange_wire.hh"

namespace obj::lanes {

struct Trouble {
  Reason reason;
  std::string text;  // for people
};

struct NewQueue {
  std::unique_ptr<verbs::SendingQueue> queue;
  uint32_t rail_id = 0;  // these two as in verbs::OfferedLane
  uint8_t choice = 0;
};

// What a channel needs of the world. Only deliver() and on_echo() may call back into the channel,
// and only its send(), ping() and end().
class ChannelHost {
 public:
  virtual ~ChannelHost() = default;
  [[nodiscard]] virtual uint64_t now_ns() const = 0;
  // Asks for a step() by then.
  virtual void wake_by(uint64_t due_ns) = 0;

  // Over TCP. Only the first may refuse for a full queue.
  virtual Result<void> send_message(std::span<const std::byte> message) = 0;
  virtual void resend_message(std::span<const std::byte> message) = 0;
  virtual void send_control(std::span<const std::byte> frame) = 0;
  // Ends the connection.
  virtual void break_off(const Error& why) = 0;

  virtual void deliver(std::span<const std::byte> message) = 0;
  // The answer to a ping() has come.
  virtual void on_echo() = 0;

  // `attempt` counts the lanes that have led nowhere, since one last worked.
  virtual std::expected<NewQueue, Trouble> make_queue(uint32_t attempt) = 0;
  virtual std::expected<NewQueue, Trouble> make_queue_for(const verbs::OfferedLane& offer) = 0;
  // Messages have left the lane, or have got none. The lane is gone unless has_lane().
  virtual void on_trouble(const Trouble& trouble) = 0;
};

// Lifetime: the host outlives it.
class Channel {
 public:
  static constexpr uint64_t kStallNs = 100'000'000;
  static constexpr size_t kProbeBytes = 8 << 10;

  // Only the side that has dialled offers lanes. `queue_bytes_max`: as in MessageTransport::send().
  Channel(ChannelHost& host, bool has_dialled, size_t queue_bytes_max, uint64_t seed)
      : host_(host), has_dialled_(has_dialled), queue_bytes_max_(queue_bytes_max), jitter_(seed) {}

  // The connection is up, and the peer knows lanes.
  void start();
  // As MessageTransport::send().
  Result<void> send(std::span<const std::byte> message);
  // Before a hang-up: hands all messages to TCP, and delivers no more.
  void end();
  // Hands all messages to TCP, and destroys the lane. Not from inside ChannelHost::deliver().
  void drop(const Trouble& why);

  // From TCP. Bytes that cannot be break the connection off, here and in on_completion().
  void on_message(std::span<const std::byte> message);
  void on_control(std::span<const std::byte> bytes);
  // Of the present queue.
  void on_completion(bool is_receive, const Result<void>& result);
  // Takes the outcome of the queue's making or connecting. False: there is none.
  bool poll_set_up();
  void step();

  // For a test of the path: the connection counts as busy.
  void want_lane() { on_busy(host_.now_ns()); }
  // REQUIRES: is_on_lane().
  void ping() { write(Kind::kProbe, lane_number_); }

  // As MessageHandler::has_work().
  bool has_work() {
    const uint64_t messages = sent_ + delivered_;
    return std::exchange(seen_messages_, messages) != messages || !held_.empty();
  }

  [[nodiscard]] bool has_lane() const { return lane_ != Lane::kNone; }
  [[nodiscard]] bool is_setting_up() const { return has_lane() && lane_ != Lane::kReady; }
  [[nodiscard]] bool is_on_lane() const { return way_ == Way::kLane; }
  [[nodiscard]] uint64_t sent_on_lane() const { return sent_on_lane_; }

 private:
  enum class Lane : uint8_t { kNone, kMaking, kOffered, kConnecting, kConnected, kReady };
  enum class Way : uint8_t { kTcp, kProbing, kSwitching, kLane };
  struct Held {
    std::vector<std::byte> bytes;
    uint64_t queued_ns;
  };

  static constexpr uint64_t kSecondNs = 1'000'000'000;
  static constexpr uint64_t kMinuteNs = 60 * kSecondNs;
  static constexpr uint32_t kBusyMessages = 16;  // in a second
  static constexpr uint64_t kSetUpNs = 10 * kSecondNs;
  static constexpr uint64_t kProbeNs = 2 * kSecondNs;
  static constexpr uint64_t kConfirmNs = 20'000'000;
  static constexpr size_t kConfirmBytes = 64 << 10;
  static constexpr size_t kUnconfirmedBytesMax = 256 << 10;
  // Half of a dialler's shortest pause. Each offer costs the card milliseconds.
  static constexpr uint64_t kBetweenOffersNs = 250'000'000;

  // Messages.
  void count_message();
  void on_busy(uint64_t now_ns);
  void send_held();
  void take_message(uint64_t number, std::span<const std::byte> message, bool is_from_lane);
  [[nodiscard]] bool take_confirmation(uint64_t delivered);
  void confirm();
  void return_to_tcp();

  // Frames.
  Header header_of(Kind kind, uint64_t number, size_t size_bytes);
  void tell(Kind kind, uint64_t number, std::span<const std::byte> payload = {},
            Reason reason = {});
  void write(Kind kind, uint64_t number, std::span<const std::byte> payload = {});
  void on_lane_frame(const Frame& frame);
  void on_set_up_frame(const Frame& frame);
  void refuse(const char* what);

  // The lane.
  void offer();
  void on_offer(const Frame& frame);
  void begin(std::expected<NewQueue, Trouble> made);
  void on_made();
  void connect();
  void on_ready();
  void forget_lane(const Trouble& why);
  void back_off(const Trouble& why);
  void give_up_late(uint64_t now_ns);
  [[nodiscard]] uint64_t next_step_ns(uint64_t now_ns) const;
  [[nodiscard]] bool wants_offer(uint64_t now_ns) const;

  ChannelHost& host_;
  const bool has_dialled_;
  const size_t queue_bytes_max_;
  bool is_started_ = false;
  bool has_ended_ = false;

  // Our direction. A message over TCP has no header: its number follows that of the last one.
  Way way_ = Way::kTcp;
  uint64_t way_until_ns_ = 0;  // while probing or switching
  uint64_t on_lane_since_ns_ = kForeverNs;
  uint64_t sent_ = 0;  // the number of the next message
  uint64_t next_sent_by_tcp_ = 0;
  uint64_t sent_on_lane_ = 0;
  std::deque<Held> held_;   // the unconfirmed ones, and then those that wait
  size_t unconfirmed_ = 0;  // of those
  size_t unconfirmed_bytes_ = 0;
  size_t held_bytes_ = 0;

  // The peer's direction.
  uint64_t delivered_ = 0;
  uint64_t next_by_tcp_ = 0;
  size_t owed_bytes_ = 0;  // from the lane, since the last confirmation
  uint64_t confirm_by_ns_ = 0;

  // Both directions count.
  uint64_t seen_messages_ = 0;  // by has_work()
  uint32_t messages_ = 0;
  uint64_t first_counted_ns_ = 0;
  std::optional<uint64_t> busy_ns_;

  Lane lane_ = Lane::kNone;
  uint64_t lane_number_ = 0;
  uint64_t set_up_until_ns_ = 0;
  uint64_t next_offer_ns_ = 0;  // that a listener takes
  uint64_t retry_ns_ = 0;       // of an offer or a probe
  uint32_t attempt_ = 0;
  bool is_peer_ready_ = false;
  bool is_proven_ = false;  // a probe has returned
  verbs::QueueAddress partner_{};
  NewQueue queue_;
  std::optional<Stream> stream_;  // from kConnected on
  Jitter jitter_;
  Backoff backoff_{kSecondNs, kMinuteNs};
};

}  // namespace obj::lanes
