// SPDX-License-Identifier: Apache-2.0
// directory/member_messages.hh -- the messages of Topic::kMembers, by which a node joins the
// leader. See docs/internals/leader.md.
//
//   node                          leader
//   Hello ----------------------->
//         <----------------------- Welcome, Absence..., the removals that it owes, Proceed
//   its inventory, Ready -------->
//         <----------------------- Admitted
//   Renew -----------------------> once a second
//         <----------------------- Renewed
#pragma once

#include <cstddef>
#include <cstdint>
#include <tuple>
#include <variant>
#include <vector>

#include "directory/epoch.hh"
#include "directory/lease_time.hh"
#include "directory/location.hh"
#include "directory/tombstone.hh"

namespace obj::directory {

// Which of a returning node's objects may have been deleted without a removal that says so.
enum class Doubt : uint8_t { kNone, kPulledCopies, kAll, kLast = kAll };

namespace membership {

// The greatest length of a list in one message.
inline constexpr size_t kListMax = 1024;

// ---- from a node --------------------------------------------------------------------------------

struct Hello {
  uint64_t store = 0;  // the decision store of which it last was a member; 0: none
  bool has_records = false;
  bool has_standby = false;  // it can look objects up without the leader
  StoreMark mark{};          // the last one that it has heard
  bool has_storage = false;
  bool was_admitted = false;  // this process, by any leader
  // The incarnation of the first process whose kept objects this one has, or has handed on. A
  // crash begins a new life.
  uint64_t life = 0;
  uint64_t storage_life = 0;  // the same for its storage, which outlasts a crash

  static auto fields(auto& m) {
    return std::tie(m.store, m.has_records, m.has_standby, m.mark, m.has_storage, m.was_admitted,
                    m.life, m.storage_life);
  }
};

// Follows the reports of all that the node holds, and comes again when the flag changes.
struct Ready {
  bool has_hidden_copies = false;  // storage is away, or it withholds objects
  bool has_dropped = false;        // objects that nobody confirmed, since its last Ready

  static auto fields(auto& m) { return std::tie(m.has_hidden_copies, m.has_dropped); }
};

// The node asks for a lease.
struct Renew {
  LeaseTime sent{};

  static auto fields(auto& m) { return std::tie(m.sent); }
};

struct Goodbye {
  bool is_leaving = false;  // for good

  static auto fields(auto& m) { return std::tie(m.is_leaving); }
};

// The node is about to hand its objects over to a new process. The leader passes it on to all
// members, and to that node too.
struct Restarting {
  NodeId node = kNoNode;

  static auto fields(auto& m) { return std::tie(m.node); }
};

// In a Forget: the nodes of an earlier decision store that have not joined.
inline constexpr NodeId kUnknownNodes = UINT32_MAX;

struct Forget {
  uint64_t cookie = 0;
  NodeId node = kNoNode;  // kNoNode: all gaps instead

  static auto fields(auto& m) { return std::tie(m.cookie, m.node); }
};

// Does another member have these puts?
struct Confirm {
  uint64_t cookie = 0;
  std::vector<PutName> puts{};
  bool is_stopping = false;  // so only present members count that are not stopping too

  bool is_valid() const { return puts.size() <= kListMax; }
  static auto fields(auto& m) { return std::tie(m.cookie, m.puts, m.is_stopping); }
};

// What a journal of release 0.1 says of a node.
struct InheritedMember {
  NodeId node = kNoNode;
  bool is_written_off = false;

  bool is_valid() const { return node != kNoNode; }
  static auto fields(auto& m) { return std::tie(m.node, m.is_written_off); }
};

// A page of such a journal. The node sends them before its Hello, each after the last one's More.
struct Inherited {
  std::vector<InheritedMember> members{};
  std::vector<Tombstone> tombstones{};

  static auto fields(auto& m) { return std::tie(m.members, m.tombstones); }
};

using ToLeader = std::variant<Hello, Ready, Goodbye, Forget, Confirm, Inherited, Restarting, Renew>;

// ---- from the leader ----------------------------------------------------------------------------

// The node forgets which members were absent.
struct Welcome {
  Version clock = 0;  // the leader's, after the Hello had arrived

  static auto fields(auto& m) { return std::tie(m.clock); }
};

// A member that is not present may hold deleted objects, so no node reads from it.
struct Absence {
  NodeId node = kNoNode;
  bool is_absent = false;

  static auto fields(auto& m) { return std::tie(m.node, m.is_absent); }
};

// The node has applied the removals that it owed, and may report its objects.
struct Proceed {
  Doubt doubt = Doubt::kNone;

  static auto fields(auto& m) { return std::tie(m.doubt); }
};

struct Admitted {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

// No write skips this node, or one that it reads from, for so long after `sent`.
struct Renewed {
  LeaseTime sent{};
  uint32_t lease_ms = 0;

  bool is_valid() const { return lease_ms >= 100; }
  static auto fields(auto& m) { return std::tie(m.sent, m.lease_ms); }
};

// Answers a Goodbye when the store has it.
struct Left {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

struct Forgotten {
  enum class Outcome : uint8_t { kDone, kUnknown, kAlive, kNotStored, kLast = kNotStored };

  uint64_t cookie = 0;
  Outcome outcome = Outcome::kDone;

  static auto fields(auto& m) { return std::tie(m.cookie, m.outcome); }
};

struct Confirmed {
  uint64_t cookie = 0;
  std::vector<uint8_t> answers{};  // 1 or 0 for each put

  static auto fields(auto& m) { return std::tie(m.cookie, m.answers); }
};

struct More {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

// For the status: the removals that the leader stores for absent members.
struct Owed {
  uint64_t removals = 0;

  static auto fields(auto& m) { return std::tie(m.removals); }
};

// Precedes any message that may depend on that commit.
struct Stored {
  StoreMark mark{};

  static auto fields(auto& m) { return std::tie(m.mark); }
};

using ToNode = std::variant<Welcome, Absence, Proceed, Admitted, Left, Forgotten, Confirmed, More,
                            Owed, Restarting, Stored, Renewed>;

}  // namespace membership
}  // namespace obj::directory
