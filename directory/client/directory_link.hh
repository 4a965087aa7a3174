// SPDX-License-Identifier: Apache-2.0
// directory/client/directory_link.hh -- a node's connection to the directory: dialled, registered,
// kept alive.
//
//          delay over             peer up               registered
//   Down -------------> Dialling ---------> Registering ----------> Ready
//    ^                      |                    |                     |
//    '----------------------'--------------------'---------------------'
//       peer down, refused, no answer in time, the transport's queue is full
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "base/clock.hh"
#include "base/loop/backoff.hh"
#include "base/loop/jitter.hh"
#include "base/result.hh"
#include "directory/location.hh"
#include "directory/wire/message_writer.hh"
#include "directory/wire/messages.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

struct LinkOptions {
  uint32_t connect_timeout_ms = 5000;  // from the dial until we are registered
  uint32_t reply_timeout_ms = 3000;    // while an answer is due and nothing at all is heard
  uint32_t redial_least_ms = 50;
  uint32_t redial_most_ms = 2000;
  // The node's. Each message carries its time, and it observes the directories'. Null: none.
  VersionClock* clock = nullptr;
  bool is_first = true;                  // of the node's list
  const SeenStoreState* seen = nullptr;  // for each Register; null: nothing
};

// Lifetime: `transport` must outlive it.  Threads: the reactor thread.
class DirectoryLink {
 public:
  enum class State : uint8_t { kDown, kDialling, kRegistering, kReady };

  // `address`: of the directory, "host:port".
  DirectoryLink(MessageTransport& transport, const std::string& address, const LinkOptions& options,
                const NodeInfo& node, uint64_t seed, uint64_t now_ns);

  State state() const { return state_; }
  bool ready() const { return state_ == State::kReady; }
  // Whether this is the present connection. Events of other peers are none of ours.
  bool is(PeerId peer) const { return state_ != State::kDown && peer == peer_; }

  // Dials, beats, and gives up on what is overdue. `answer_due`: we wait for the directory.
  void step(uint64_t now_ns, const NodeLoad& load, bool answer_due);
  uint64_t next_step_ns() const;

  void on_up(uint64_t now_ns);
  void on_heard(uint64_t now_ns) { heard_ns_ = now_ns; }
  // False: refused, or out of turn; the link is down.
  bool on_registered(const wire::Registered& answer, uint64_t now_ns);
  void on_store_trouble(const std::string& text) { store_trouble_ = text; }
  // Why the directory cannot use its decision store, as it said on this connection or the last.
  const std::string& store_trouble() const { return store_trouble_; }
  void on_down(const Error& why, uint64_t now_ns);

  // Queues a message. If that fails, the link is down. REQUIRES: is up.
  void send(std::span<const std::byte> message);
  // The messages between these two calls travel as one.
  void begin_bundle() { is_bundling_ = ready(); }
  void end_bundle();
  // Hangs up and dials again after the delay.
  void fail(const Error& why);

  // It is the directory that we reach as `other` as well. Each attempt costs that connection: the
  // next one comes after a long pause.
  void give_way_to(const std::string& other);

  // Hangs up, though nothing is wrong, and dials again at once: the directory forgets what we asked
  // for.
  void begin_anew();

  const std::string& address() const { return address_; }
  // Why it is not ready, as far as is known. Nothing: it is.
  const std::optional<Error>& trouble() const { return trouble_; }

  // It was ready at some time after `other` had dialled.
  bool was_ready_beside(const DirectoryLink& other) const {
    return ready() || lost_ns_ >= other.dialled_ns_;
  }
  // Whether a link that was ready went down since the last call.
  bool take_lost() { return std::exchange(lost_, false); }

 private:
  // Nodes and their directory start in any order; who misses it for longer has perhaps a wrong
  // name.
  static constexpr uint64_t kMissedAfterNs = 5'000'000'000;
  static constexpr uint64_t kGivenWayNs = 60'000'000'000;

  void dial(uint64_t now_ns);
  void go_down(const Error& why);
  void refuse_as_outdated();
  void tell(const Error& why);

  // Fixed after construction.
  MessageTransport& transport_;
  const std::string address_;
  const LinkOptions options_;
  const NodeInfo node_;
  const uint64_t began_ns_;

  Version accepted_ = 0;  // see wire::Register
  std::string store_trouble_;
  State state_ = State::kDown;
  PeerId peer_ = 0;  // unless down
  bool lost_ = false;
  bool said_outdated_ = false;  // once for each refusal after it was ready
  std::optional<Error> trouble_;
  std::string told_;                      // the refusal that was logged last
  bool is_missed_ = false;                // it was logged that there is none
  uint64_t now_ns_;                       // of the last event
  uint64_t redial_at_ns_;                 // while down
  uint64_t dialled_ns_ = 0;               // the last time
  uint64_t connect_until_ns_ = 0;         // while dialling or registering
  uint64_t lost_ns_ = 0;                  // when it was ready last, unless it is
  uint64_t heard_ns_ = 0;                 // the directory said anything
  std::optional<uint64_t> due_since_ns_;  // an answer is due since
  uint64_t beat_every_ns_ = 0;
  uint64_t next_beat_ns_ = 0;
  Jitter jitter_;
  Backoff redial_;
  wire::MessageWriter writer_{options_.clock};
  bool is_bundling_ = false;
  wire::MessageWriter bundle_;
};

}  // namespace obj::directory
