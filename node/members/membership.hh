// SPDX-License-Identifier: Apache-2.0
// node/members/membership.hh -- the node's side of Topic::kMembers: it joins each leader, renews
// its lease, and says goodbye. See docs/internals/leader.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <tuple>
#include <vector>

#include "base/byte_codec.hh"
#include "base/done_callback.hh"
#include "base/loop/open_requests.hh"
#include "base/loop/timer_queue.hh"
#include "base/version_clock.hh"
#include "directory/client/directory_client.hh"
#include "directory/member_messages.hh"
#include "node/base/local_tombstones.hh"
#include "node/base/node_parts.hh"
#include "node/members/inherited_journal.hh"
#include "node/members/return_review.hh"
#include "spill/journal/journal.hh"

namespace obj {

// Lifetime: the arguments must outlive it.  Threads: the reactor thread.
class Membership : private directory::TopicListener {
 public:
  struct Events {
    // A leader takes this node's requests from now on. Those of earlier connections are void.
    std::function<void()> on_welcome;
    // is_admitted() has become true.
    std::function<void()> on_admitted;
    // What it sends now reaches the leader before the node is admitted.
    std::function<void()> on_listed;
    // Another node has announced a restart, or is present again.
    std::function<void(directory::NodeId, bool is_restarting)> on_restarting;
  };

  // The journal stores these numbers.
  enum class Drain : uint8_t { kOff, kOn, kEvicting, kLast = kEvicting };

  Membership(NodeParts& parts, directory::DirectoryClient& directory, UnconfirmedPolicy policy,
             Events events);

  // The node may lack kept objects that its storage has had. Call it before any step.
  void begin_new_life() {
    life_ = record_.storage_life = parts_.self.incarnation;
    save_life(0, false);
  }

  // With true, this node's clients need no lease, and a standby may say where an object is.
  void allow_stale_reads(bool is_allowed);

  // Call it on each tick. It renews the lease, saves the clock, and notices a lost leader or slow
  // storage.
  void keep_house() { timer_.wake(); }

  bool is_welcome() const { return directory_.has_leader() && stage_ >= Stage::kOwing; }
  bool is_admitted() const { return directory_.has_leader() && stage_ == Stage::kAdmitted; }
  bool has_lease() const { return parts_.own_lease.runs(parts_.now_ns); }
  bool allows_stale_reads() const { return !parts_.own_lease.is_required(); }
  // The node has applied the removals that it had missed.
  bool is_up_to_date() const { return directory_.has_leader() && stage_ >= Stage::kReviewing; }
  // The part of a tombstone that spares the puts of Record::unconfirmed_from.
  directory::Tombstone narrow(directory::Tombstone tombstone) const;
  // Tells the leader at once if the node has begun or ceased to have copies that it does not
  // report.
  void tell_hidden_copies() {
    if (stage_ >= Stage::kListing && has_hidden_copies() != told_hidden_) send_ready();
  }

  // A drain outlasts a crash, and ends with say_goodbye().
  Drain drain() const { return record_.drain; }
  void save_drain(Drain drain);
  bool is_saving_drain() const { return timer_.now_ns() < saving_drain_until_ns_; }

  // Tells the leader that this node stops serving. With `is_leaving`, it also ends its membership.
  // `has_lost`: the last copies of kept objects end with this process, and so does its life.
  void say_goodbye(bool is_leaving, bool has_lost = false);
  // The process must not end yet: a leader drops what it has not handled of a closed connection.
  bool is_saying_goodbye() const { return awaits_left_ && directory_.has_leader(); }
  // Makes other nodes wait for this node's objects. is_announcing() is true until the leader has
  // echoed the message.
  void announce_restart();
  bool is_announcing() const { return is_announcing_ && is_welcome(); }
  // A successor takes over the objects in memory, and continues this life.
  void prepare_handover();
  bool has_left() const { return is_leaving_ && !awaits_left_; }
  // Asks the leader which of at most kListMax puts another member has.
  void confirm(bool is_stopping, std::vector<directory::PutName> puts,
               ReturnReview::Confirmed done);
  // Removes a dead member, or with kNoNode ends all gaps. `done` is called once, never from inside
  // this call.
  void forget(directory::NodeId node, uint64_t now_ns, DoneCallback done);

  ReturnReview& review() { return review_; }
  // Counts those in this node's journal, and those that the leader stores for absent members.
  uint64_t tombstones() const { return parts_.tombstones->size() + owed_removals_; }

 private:
  // How long a standby waits for withheld records.
  static constexpr uint64_t kHoldInventoryNs = 5'000'000'000;
  // A busy leader names a new mark many times a second.
  static constexpr uint64_t kMarkPauseNs = 1'000'000'000;
  static constexpr uint64_t kRenewEveryNsMax = 1'000'000'000;
  static constexpr uint64_t kAnswerNs = 5'000'000'000;

  enum class Stage : uint8_t { kAway, kGreeting, kOwing, kReviewing, kListing, kAdmitted };

  // What the journal keeps.
  struct Record {
    uint64_t store = 0;
    // Only a journal of release 0.5 or earlier has it: no leader knows the puts from this one on,
    // so they may be newer than a delete that the node has missed.
    Version unconfirmed_from = 0;
    directory::StoreMark mark{};
    Drain drain = Drain::kOff;
    // That the next process continues, or 0. After a handover it does so only with the objects.
    uint64_t life = 0;
    bool is_handover = false;
    uint64_t storage_life = 0;  // see membership::Hello

    static auto fields(auto& m) {
      return std::tie(m.store, m.unconfirmed_from, m.mark, m.drain, m.life, m.is_handover,
                      m.storage_life);
    }
    friend bool operator==(const Record&, const Record&) = default;
  };
  // A Forget or a Confirm. `done` gets null if no answer comes.
  struct Question {
    directory::membership::ToLeader message;
    std::function<void(const directory::membership::ToNode*)> done;
  };

  // TopicListener.
  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_queried(size_t directory) override;

  void take(const directory::membership::More& more);
  void take(const directory::membership::Welcome& welcome);
  void take(const directory::membership::Absence& absence);
  void take(const directory::membership::Proceed& proceed);
  void take(const directory::membership::Admitted& admitted);
  void take(const directory::membership::Renewed& renewed);
  void take(const directory::membership::Stored& stored) { directory_.set_mark(stored.mark); }
  void take(const directory::membership::Left& left);
  void take(const directory::membership::Owed& owed);
  void take(const directory::membership::Restarting& restarting);
  template <class Answer>
  void take(const Answer& answer);

  void step(uint64_t now_ns);
  void greet();
  void send_ready();
  void renew_if_due(uint64_t now_ns);
  void renew();
  bool has_hidden_copies() const;
  void ask(const directory::membership::ToLeader& message, uint64_t now_ns,
           std::function<void(const directory::membership::ToNode*)> done);
  uint64_t save_mark_ns() const;
  void save(uint64_t store, Version unconfirmed_from);
  void save_life(uint64_t life, bool is_handover);
  void send(const directory::membership::ToLeader& message);

  NodeParts& parts_;
  directory::DirectoryClient& directory_;
  const Events events_;
  Timer timer_;
  InheritedJournal inherited_;
  ReturnReview review_;
  Record record_;
  uint64_t life_ = parts_.self.incarnation;  // see membership::Hello

  Stage stage_ = Stage::kAway;
  size_t pages_sent_ = 0;
  const uint64_t started_ns_ = parts_.store.clock().now_ns();
  Version started_ = 0;  // the same by the leader's clock, or a little earlier
  uint64_t saved_ns_ = 0;
  uint64_t saving_drain_until_ns_ = 0;
  bool told_hidden_ = false;
  uint64_t told_dropped_ = 0;
  uint64_t renewed_ns_ = 0;  // when the last Renew was sent
  uint64_t renew_every_ns_ = kRenewEveryNsMax;

  bool was_admitted_ = false;  // since the start
  bool had_records_ = false;   // at the start, or objects of a predecessor
  bool is_stopping_ = false;
  bool is_announcing_ = false;
  bool is_leaving_ = false;
  bool awaits_left_ = false;
  bool holds_inventory_ = false;
  uint64_t hold_until_ns_ = kForeverNs;
  uint64_t owed_removals_ = 0;
  OpenRequests<Question> asked_{
      parts_.timers, [this](uint64_t tag, bool /*is_late*/) { asked_.take(tag).done(nullptr); }};
};

}  // namespace obj
