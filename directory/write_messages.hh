// SPDX-License-Identifier: Apache-2.0
// directory/write_messages.hh -- the messages of Topic::kWrites, by which the leader orders the
// puts, replaces and deletes of each name. See docs/internals/writes.md.
//
//   writer                  leader                  other holders
//   Claims ---------------->
//          <---------------- Answers: kDecide       these two only if something of value goes
//   Replies: kDecided ----->
//                            Revokes -------------> only if they have copies
//                                    <------------- Applied
//          <---------------- the grant
//   its reports, kEnded --->
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "base/access.hh"
#include "base/attributes.hh"
#include "base/fields.hh"
#include "base/inherited_attributes.hh"
#include "directory/location.hh"
#include "directory/replication_messages.hh"
#include "directory/tombstone.hh"
#include "directory/topic.hh"

namespace obj::directory::writes {

// The greatest length of a list in one message.
inline constexpr size_t kListMax = 1024;
// In a refusal: a node that is away may have the object, and the leader does not know whose it is.
inline constexpr UserId kUnknownOwner = kNoUser - 1;

// Says the same of several names or puts.
template <class Kind, class Item>
struct Run {
  Kind kind{};
  std::vector<Item> items{};

  [[nodiscard]] bool is_valid() const {
    if constexpr (std::is_same_v<Item, PutName>) {
      return std::ranges::all_of(items, &PutName::has_valid_version);
    } else {
      return true;
    }
  }
  static auto fields(auto& m) { return std::tie(m.kind, m.items); }
};

// ---- from a node --------------------------------------------------------------------------------

struct Claim {
  enum class Kind : uint8_t {
    kPut,       // of a free name
    kEarly,     // the same, before the put has memory
    kExpected,  // the same, for a put that a reader expects; it never waits
    kReplace,
    kDelete,
    kLast = kDelete,
  };

  ObjectId id{};
  Kind kind = Kind::kPut;
  // These three also describe the loss, if the node dies in its turn.
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;
  AttributesRef attributes{};
  Access access{};
  std::optional<Version> condition{};  // that the object must have; 0: there must be none
  Inherits inherits = 0;
  Version basis = 0;  // the put from which `attributes` has inherited; 0: none
  // A put follows the rules for paths and marks, and a delete needs an object.
  bool is_file = false;
  uint64_t guard = 0;  // with is_file: guard_of() the mark that its writer must have; 0: none

  [[nodiscard]] bool needs_free_name() const { return kind < Kind::kReplace; }
  [[nodiscard]] bool is_delete() const { return kind == Kind::kDelete; }
  // Its copies are made before it takes effect.
  [[nodiscard]] bool is_staged() const {
    return (kind == Kind::kPut || kind == Kind::kReplace) && needs_copies(attributes);
  }
  static auto fields(auto& m) {
    return std::tie(m.id, m.kind, m.data_bytes, m.metadata_bytes, m.attributes, m.access,
                    m.condition, m.inherits, m.basis, m.is_file, m.guard);
  }
};

// The node sends the next batch when this one is answered. It has one claim of a name at a time.
struct Claims {
  std::vector<Claim> claims{};

  [[nodiscard]] bool is_valid() const { return claims.size() <= kListMax; }
  static auto fields(auto& m) { return std::tie(m.claims); }
};

// The node has a decided write that it has not finished.
struct Resume {
  Claim claim{};
  Version version = 0;
  bool has_call = false;  // it is the writer, whose grant comes last

  [[nodiscard]] bool is_valid() const { return PutName{claim.id, version}.has_valid_version(); }
  static auto fields(auto& m) { return std::tie(m.claim, m.version, m.has_call); }
};

// Answers kStage: other nodes can fetch the put from there.
struct Begin {
  ObjectId id{};
  PutSource source{};

  static auto fields(auto& m) { return std::tie(m.id, m.source); }
};

// Answers Stage.
struct Staged {
  PutName put{};
  uint64_t number = 0;
  replication::Reply reply = replication::Reply::kDone;
  std::string why{};  // as in OrderEnded

  static auto fields(auto& m) { return std::tie(m.put, m.number, m.reply, m.why); }
};

// Answers kDecide.
enum class Reply : uint8_t { kDecided, kLacking, kLast = kLacking };
using Replies = Run<Reply, PutName>;

enum class End : uint8_t {
  kEnded,     // the write has taken effect, and its reports precede this
  kDeclined,  // the node gives up a claim whose write is not decided
  kLast = kDeclined,
};
using Ends = Run<End, ObjectId>;

// The node has carried out so many further orders.
struct Applied {
  uint32_t count = 0;
  bool is_durable = false;  // false: neither its storage nor its journal has confirmed that

  static auto fields(auto& m) { return std::tie(m.count, m.is_durable); }
};

// The node has given up a record that may return after a crash. No write would revoke that one.
struct Unsynced {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

using ToLeader = std::variant<Claims, Resume, Begin, Staged, Replies, Ends, Applied, Unsynced>;

// ---- from the leader ----------------------------------------------------------------------------

struct Verdict {
  enum class Kind : uint8_t {
    kGranted,
    kDecide,  // the node takes a version, and is bound to finish the write from then on
    kStage,   // the node takes a version, and sends Begin
    // Another verdict follows these five.
    kBusy,      // the name's turn has not come
    kStoring,   // the leader must first store that the folder changes, or the name of a file
    kRevoking,  // it has, and readers have copies
    kAwaiting,  // `node` is silent and may hold the name; kNoNode: some node has not reported yet
    kMinority,  // the leader hears under half of the members
    // The node claims again after these two.
    kAgain,
    kInherit,  // from the put with `version` and `attributes`; version 0: the name is free
    // The rest are refusals.
    kExists,     // on `node`, with `data_bytes`
    kMismatch,   // the object has `version`
    kLost,       // with `node`, so its version cannot be compared
    kNotOwner,   // it is that of `owner`
    kNoRoom,     // in the leader's table
    kNotStored,  // the decision store fails
    kAbsent,     // there is no such file
    kIsFolder,
    kBelowFile,   // whose name is the first `data_bytes` of this one
    kMarked,      // a put or removal has the folder whose name has `data_bytes`
    kUnmarked,    // the writer has lost its mark
    kHolderAway,  // and may have files of the folder that the leader does not know
    kScopeEnded,
    kLast = kScopeEnded,
  };

  ObjectId id{};
  Kind kind = Kind::kGranted;
  NodeId node = kNoNode;
  uint64_t data_bytes = 0;
  UserId owner = kNoUser;
  Version version = 0;
  AttributesRef attributes{};

  [[nodiscard]] bool is_wait() const { return Kind::kBusy <= kind && kind <= Kind::kMinority; }
  static auto fields(auto& m) {
    return std::tie(m.id, m.kind, m.node, m.data_bytes, m.owner, m.version, m.attributes);
  }
};

// Answers a batch. A verdict that comes by itself before it is about an earlier claim.
struct Answers {
  // In the order of the claims, without those that are kGranted. None has attributes, so that all
  // fit into one message.
  std::vector<Verdict> others{};

  static auto fields(auto& m) { return std::tie(m.others); }
};

// The node fetches the put unless it has it, writes it to storage if it is durable, and hides it.
struct Stage {
  ObjectId id{};
  PutSource source{};
  uint64_t number = 0;

  static auto fields(auto& m) { return std::tie(m.id, m.source, m.number); }
};

// For a write that has its version.
enum class Step : uint8_t {
  kDecide,
  kSwap,        // a grant, for which the node removes its own older copy
  kGrant,       // all older copies are gone
  kGrantShort,  // the same, and the put lacks replicas
  kDrop,        // a newer put has the name
  kLast = kDrop,
};
using Steps = Run<Step, PutName>;

// That node is about to put an object that this one subscribes to.
struct Coming {
  ObjectId id{};
  NodeId writer = kNoNode;

  static auto fields(auto& m) { return std::tie(m.id, m.writer); }
};

// Another put has the name, so the node must stop serving this one.
struct GiveWay {
  PutName put{};

  static auto fields(auto& m) { return std::tie(m.put); }
};

// The node acknowledges each of these, and each FreeOrder, in Applied.
enum class Order : uint8_t {
  // These two revoke the puts below that version. A subscriber gets a snapshot at the turn's end.
  kReplaced,
  kDeleted,
  kCommitted,  // the node's record of that put is of a decided write
  kSync,       // answers Unsynced
  kLast = kSync,
};
using Orders = Run<Order, PutName>;

using ToNode = std::variant<Verdict, Answers, Stage, Steps, Coming, GiveWay, Orders, FreeOrder>;

// A TopicBatch that joins consecutive items of one kind into a run. Their order stays.
template <class Variant>
class Mail {
 public:
  void add(const Variant& message) {
    end_run();
    batch_.add(message);
  }
  template <class Kind, class Item>
  void add(Kind kind, const Item& item) {
    using Same = Run<Kind, Item>;
    Same* run = has_run_ ? std::get_if<Same>(&run_) : nullptr;
    if (run == nullptr || run->kind != kind || run->items.size() == kListMax) {
      end_run();
      run = &run_.template emplace<Same>(Same{kind});
      has_run_ = true;
    }
    run->items.push_back(item);
  }
  [[nodiscard]] bool empty() const { return !has_run_ && batch_.empty(); }
  std::vector<ByteWriter> take() {
    end_run();
    return batch_.take();
  }

 private:
  void end_run() {
    if (std::exchange(has_run_, false)) batch_.add(run_);
  }

  TopicBatch<Variant> batch_;
  Variant run_;
  bool has_run_ = false;
};

}  // namespace obj::directory::writes
