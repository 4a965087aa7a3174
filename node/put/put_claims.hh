// SPDX-License-Identifier: Apache-2.0
// node/put/put_claims.hh -- the node's side of Topic::kTurns: it asks the leader for the names that
// its clients put, and ends the turns that it gets. See docs/internals/puts.md.
//
//            one batch is in flight          Grants                 the seal, or after kEarlyNs
//   Queued --------------------------> Sent --------> Granted ----------------------------> Ended
//     ^                                 |  '--------> refused
//     '------------- Paused <-----------'
//                       the name is busy, a member may hold it, or the connection has ended
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "directory/turn_messages.hh"
#include "node/base/node_parts.hh"

namespace obj {

// A request that waits for a name.
class Claimant {
 public:
  virtual ~Claimant() = default;

  // This node has the name's turn.
  virtual void on_granted(RequestId request, const ObjectId& id) = 0;
  // PutClaims has answered the request with its failure.
  virtual void on_refused(RequestId request, const ObjectId& id) = 0;
  // A filled put of the name has taken the claim over. The request is not answered.
  virtual void on_overtaken(RequestId request, const ObjectId& id) = 0;
};

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class PutClaims : private directory::TopicListener {
 public:
  // A put waits so long for a leader or a silent node whatever its timeout, to outlast a failover.
  static constexpr uint64_t kLeastNs = 5'000'000'000;
  // A turn that no put has used is given back so long after its claim was sent.
  static constexpr uint64_t kEarlyNs = 20'000'000;

  struct Waiter {
    Claimant* claimant = nullptr;  // null: nobody waits
    RequestId request{};
    uint64_t deadline_ns = 0;
    bool misses_fast = false;
  };

  PutClaims(NodeParts& parts, directory::DirectoryClient& directory);

  // One of the claimant's functions follows, never from inside this call, unless it is cancelled.
  void claim(directory::turns::Claim claim, const Waiter& waiter);
  // Claims the name for a put that a reader expects, so that its seal needs no round trip.
  void expect(const ObjectId& id, ScopeId scope);
  // The waiter is not called.
  void cancel(const ObjectId& id);
  [[nodiscard]] bool is_awaited(const ObjectId& id) const;
  // A put of the name into that scope may be sealed now.
  [[nodiscard]] bool has_turn(const ObjectId& id, ScopeId scope) const;

  // Ends the turn under which a put was just sealed. True: the name had a lost put.
  bool use_turn(const ObjectId& id);
  // Such a put has succeeded.
  void note_standing(const directory::PutName& put) {
    mail_.add(directory::turns::Stands{put});
    has_mail_ = true;
  }
  // Ends the name's turn, if this node has it, without a put.
  void give_back(const ObjectId& id);
  void give_back_all();

  // Call it in each step, before the directory client's flush().
  void flush() {
    if (has_mail_ || !queue_.empty()) send();
  }

 private:
  using Verdict = directory::turns::Verdict;
  enum class Stage : uint8_t { kQueued, kSent, kPaused, kGranted };

  struct Entry {
    // If this node dies in its turn, the end of the claim's scope ends the loss of the name.
    [[nodiscard]] bool covers(ScopeId scope) const {
      return sent_scope == kNoScope || sent_scope == scope;
    }

    directory::turns::Claim claim{};
    Waiter waiter{};
    uint64_t began_ns = 0;
    uint64_t due_ns = 0;  // kPaused: it is queued again; kGranted: the turn is given back
    Verdict last{};       // kGranted: none has come
    Stage stage = Stage::kQueued;
    ScopeId sent_scope = kNoScope;  // of the claim that the leader has
    uint8_t pauses = 0;
    bool is_newer = false;  // its waiter came after the claim was sent
  };

  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_queried(size_t directory) override;
  bool take(directory::turns::Grants& grants);
  bool take(const directory::turns::Coming& coming);
  bool take(const directory::turns::GiveWay& order);

  void send();
  void send_claims();
  void step();
  void decide(const ObjectId& id, const Verdict& verdict);
  void grant(Entry& entry);
  void pause(Entry& entry);
  void review();
  [[nodiscard]] bool must_give_up(const Entry& entry) const;
  void refuse(Entry& entry);
  [[nodiscard]] std::string why_undecided(const Verdict& last) const;
  Entry* find(const ObjectId& id);
  void look_by(uint64_t due_ns);

  NodeParts& parts_;
  directory::DirectoryClient& directory_;
  FlatMap<ObjectId, Entry, SeededIdHash> entries_{0, SeededIdHash::random()};
  std::vector<ObjectId> queue_;      // some are no longer queued
  std::vector<ObjectId> in_flight_;  // in the order of the batch
  uint64_t sent_ns_ = 0;
  std::optional<directory::turns::Grants> grants_;  // step() acts on it, since it knows the time
  directory::turns::Ended ended_;
  directory::TopicBatch<directory::turns::ToLeader> mail_;  // it follows the reports
  bool has_mail_ = false;
  bool is_mail_urgent_ = false;  // no report of a put will take it along
  uint64_t review_ns_ = kForeverNs;
  Timer timer_{parts_.timers, [this](uint64_t /*now_ns*/) { step(); }};
};

}  // namespace obj
