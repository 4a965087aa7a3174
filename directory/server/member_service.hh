// SPDX-License-Identifier: Apache-2.0
// directory/server/member_service.hh -- the leader's side of Topic::kMembers: nodes join, fall
// absent, leave and are forgotten. See docs/internals/leader.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "directory/member_messages.hh"
#include "directory/server/absence_clock.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/folders/folders.hh"
#include "directory/server/members.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/server/writes/order_queues.hh"
#include "directory/topic.hh"

namespace obj::directory {

// Lifetime: the references must outlive it.  Threads: the reactor thread.
class MemberService : public DirectoryService {
 public:
  struct Events {
    // The node joins. It applies the orders that it gets now before it lists its copies.
    std::function<void(NodeId)> on_hello;
    // The member's connection has ended with these orders unacknowledged.
    std::function<void(NodeId, const std::deque<OrderQueues::Item>&)> on_unlinked;
    std::function<void(NodeId)> on_removed;
  };

  MemberService(DirectoryState& state, NodeChannel& channel, Folders& folders, Events events)
      : state_(state),
        members_(state.members()),
        removals_(state.removals()),
        channel_(channel),
        events_(std::move(events)),
        queues_(channel),
        folders_(folders) {}

  // ---- for writes ------------------------------------------------------------------------------

  OrderQueues& queues() { return queues_; }
  // Every member has joined this leader or is absent. A store that was lost cannot say which
  // members are still finding their way back.
  bool may_delete() const { return !members_.is_any_expected() && !state_.awaits_strangers(); }
  // Stores a jump of the version clock. False: that is not durable yet, so the next leader could
  // grant a version below this one's.
  bool has_stored_clock();
  // Nodes that do not reach this directory may be serving each other.
  bool is_minority() const { return has_standby_ && !members_.hears_half(); }
  // A silent member whose clients may still read a put of the id; kNoNode: there is none.
  NodeId silent_holder(const ObjectId& id);
  bool is_silent(NodeId node) const { return members_.is_silent(node, state_.now_ns()); }
  // The member is absent, and a write must wait for it if it may hold the name.
  bool may_return(NodeId node) const;
  // The leader is about to remove puts. absence_change() then covers the store's note of that.
  void note_delete();
  // The change of the store that recorded the last absence.
  uint64_t absence_change() const { return absence_change_; }
  // Stores the removal for the member, or writes the member off. Returns the store's change.
  uint64_t owe(NodeId node, const Tombstone& tombstone);
  // The same, in one record, for all members that are away and whose copies are unknown.
  uint64_t owe_unreported(const Tombstone& tombstone);
  // Calls owe(), and sends the order if the member is connected. No delete waits for the order.
  uint64_t owe_and_order(NodeId node, const Tombstone& tombstone) {
    order(node, tombstone);
    return owe(node, tombstone);
  }
  void order(NodeId node, const Tombstone& tombstone) { queues_.add(node, {{tombstone}}); }
  // The member has durably applied the removal, and no longer owes it.
  void settle(NodeId node, const Tombstone& tombstone);
  // The staged put is committed, so its holder no longer owes its removal.
  void settle_committed(NodeId holder, const Tombstone& staged);

  // The table lacks puts that the node counts as confirmed, so a repeated removal could hit them.
  void on_refused(NodeId node);

  // Frees the lists of what lost members have held, whose copies are then unknown. Returns false
  // if there was none.
  bool forget_lost_copies();

  // DirectoryService.
  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_connected(const NodeRef& node) override { on_disconnected(node.node); }
  void on_disconnected(NodeId node) override;
  void on_subscribed(NodeId node, std::span<const ObjectId> ids) override;
  void on_epoch() override;
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override;

 private:
  // A delete looks into the list of each silent member. A cluster of any size affords so many.
  static constexpr size_t kHoldingMin = 64;
  // What a stored removal takes in the leader and in its decision store's memory.
  static constexpr uint64_t kRemovalBytes = 400;
  static constexpr uint64_t kMaintainEveryNs = 50'000'000;
  // Work for all members pauses this long for each, so that a large cluster does it in batches.
  static constexpr uint64_t kPauseNsEach = 20'000;
  // Far below kTopicMessageBytesMax, and enough for a thousand notices.
  static constexpr size_t kNoticeBytesMax = size_t{16} << 10;
  // The store gets a greater jump of the cluster's clock.
  static constexpr uint64_t kClockToleranceNs = 10'000'000;

  // What this epoch knows of a member's latest connection.
  struct Link {
    uint64_t incarnation = 0;
    bool has_records = false;
    // Until the first Proceed of a node that joins this store for the first time:
    bool is_new = false;           // it may hold puts from before
    bool is_stranger = false;      // it was a member of another store
    bool may_have_missed = true;   // removals that the leader did not keep
    bool is_goodbye_void = false;  // it was stopping when void_goodbyes() ran
    bool needs_record = false;     // it is new or written off, so it awaits its stored record
    uint64_t turns = 0;            // the last batch that was granted before its Hello
    uint64_t orders = 0;           // that it must have applied for its next stage
    uint64_t change = 0;           // of the store that must be durable for its next stage
    uint64_t lease_change = 0;     // that lets the next leader know of its lease
    uint64_t commit_change = 0;    // the last one that settle_committed() has made
    uint64_t heard_of = 0;         // the last of the recent removals that needs no repeating
    size_t notices_told = 0;       // bytes of notices_
    // For noticing that it makes no progress.
    uint64_t applied = 0;
    uint64_t moved_ns = 0;
  };
  // An answer that waits for the store.
  struct Reply {
    NodeId node;
    membership::ToNode message;
    uint64_t change;
  };

  void take(NodeId from, const membership::Hello& hello);
  void take(NodeId from, const membership::Inherited& page);
  void take(NodeId from, const membership::Ready& ready);
  void take(NodeId from, const membership::Renew& renew);
  void take(NodeId from, const membership::Goodbye& goodbye);
  void take(NodeId from, const membership::Restarting& restarting);
  void take(NodeId from, const membership::Forget& forget);
  void take(NodeId from, const membership::Confirm& confirm);

  template <class Change>
  uint64_t update(NodeId node, Change&& change);
  void queue_missed_removals(NodeId node, Link& link);
  void queue_first_removals(NodeId node);
  bool has_all_removals() const;
  Tombstone spare_survivors(Tombstone tombstone, bool is_of_this_epoch);
  void set_refused(NodeId node, bool is_refused);
  bool record_lease(NodeId node, Link& link);
  void mark_absent(NodeId node);
  void unlink(NodeId node);
  uint64_t remove(NodeId node, const std::optional<MemberRecord>& former = std::nullopt);
  uint64_t make_former(NodeId node, bool is_forgotten);
  bool make_room_for_member();
  uint64_t void_goodbyes();
  uint64_t write_off(NodeId node, const char* why);
  uint64_t limit_removals();
  [[nodiscard]] bool cannot_record() const;
  [[nodiscard]] bool awaits_store(const Link& link) const;
  [[nodiscard]] bool is_unrecorded_newcomer(NodeId node, const Members::Entry& entry) const;
  [[nodiscard]] bool must_let_others_list(NodeId node) const;
  bool advance(NodeId node, Link& link);
  void admit(NodeId node, Link& link);
  void maintain();
  void review(NodeId node, const Members::Entry& entry);
  void run_retention();
  void expel_if_stalled(NodeId node, Link& link);
  void count_unaccounted();
  void tell(NodeId node, const membership::ToNode& message);
  void tell_all(const membership::ToNode& message);
  void tell_notices(NodeId node, Link& link);
  void spread_notices();
  void send_mail();

  DirectoryState& state_;
  Members& members_;
  Removals& removals_;
  NodeChannel& channel_;
  const Events events_;
  OrderQueues queues_;
  Folders& folders_;
  AbsenceClock absences_{state_};
  std::map<NodeId, Link> links_;
  std::set<NodeId> pending_;  // whose links wait for something
  std::set<NodeId> removed_;  // in this epoch, so the nodes still take them for absent
  std::map<NodeId, TopicBatch<membership::ToNode>> mail_;
  ByteWriter notices_;       // for all members; each gets them before its next mail at the latest
  uint64_t notices_ns_ = 0;  // when they may be spread
  std::vector<Reply> replies_;
  bool may_lack_cursors_ = false;  // a member has changed since the last owe_unreported()

  uint64_t absence_change_ = 0;
  bool has_standby_ = false;
  bool had_members_ = false;            // this epoch found member records in the store
  bool has_lost_store_ = false;         // a node was a member of another store
  uint64_t earlier_leases_end_ns_ = 0;  // those of earlier leaders
  uint64_t inherited_until_ns_ = 0;     // further journals of release 0.1 are waited for
  uint64_t clock_lead_ns_ = 0;          // of the version clock over the monotonic one
  uint64_t clock_change_ = 0;           // of the store that has its last jump
  uint64_t told_owed_ = 0;
  uint64_t tell_owed_ns_ = 0;
  uint64_t maintain_ns_ = 0;
};

}  // namespace obj::directory
