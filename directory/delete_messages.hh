// SPDX-License-Identifier: Apache-2.0
// directory/delete_messages.hh -- the messages of Topic::kDeletes. See docs/internals/deletes.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <tuple>
#include <variant>
#include <vector>

#include "base/access.hh"
#include "directory/location.hh"
#include "directory/tombstone.hh"

namespace obj::directory::deletes {

// In a refusal: a node that is away may have the object, and the leader does not know whose it is.
inline constexpr UserId kUnknownOwner = kNoUser - 1;

// A node sends no more requests before it has answers.
inline constexpr size_t kRequestsMax = 16'384;

// A *run* stands for up to so many messages of one kind.
inline constexpr size_t kRunMax = 1024;

inline bool are_puts(const std::vector<Version>& puts) {
  return std::ranges::all_of(
      puts, [](Version put) { return put != 0 && put <= VersionClock::kObservedMax; });
}

// Names a replacing put that is published, so that the older puts are removed. The leader sends it
// before each order that belongs to that replace. The node does not acknowledge it.
struct ReplaceResult {
  PutName put{};  // version 0: there is no replace

  bool is_valid() const { return put.version != 0 && put.version <= VersionClock::kObservedMax; }
  static auto fields(auto& m) { return std::tie(m.put); }
};

// ---- from a node --------------------------------------------------------------------------------

// What the deleting node held, and has removed.
struct OwnCopy {
  Version put = 0;  // 0: nothing
  bool is_primary = false;
  bool may_return = false;  // its storage has not confirmed the removal, or it may pull it again
  Access deleter{};         // the client
  uint32_t origin = 0;      // of the put

  static auto fields(auto& m) {
    return std::tie(m.put, m.is_primary, m.may_return, m.deleter, m.origin);
  }
};

struct Request {
  uint64_t cookie = 0;
  ObjectId id{};
  // The node's clock at the call; its own later puts stay. 0: only the put of `own` goes.
  Version called = 0;
  Version expires = 0;  // by the leader's clock; the node has given up by then
  OwnCopy own{};
  bool is_repeat = false;  // a leader may have carried it out, and its answer was lost

  bool is_valid() const {
    return own.put <= VersionClock::kObservedMax && called <= VersionClock::kObservedMax &&
           (called != 0 || own.put != 0);
  }
  static auto fields(auto& m) {
    return std::tie(m.cookie, m.id, m.called, m.expires, m.own, m.is_repeat);
  }
};

// The node has carried out so many further orders.
struct Applied {
  uint32_t count = 0;
  bool is_durable = false;  // false: neither its storage nor its journal has confirmed that

  static auto fields(auto& m) { return std::tie(m.count, m.is_durable); }
};

// The request of a replace, which follows the report of its put. `called` is the version before
// that put.
struct ReplaceEnded {
  Request request{};
  ReplaceResult replace{};
  bool has_replicas = false;  // so other nodes have removed older puts without an order

  bool is_valid() const {
    return replace.put.id == request.id && request.called == replace.put.version - 1;
  }
  static auto fields(auto& m) { return std::tie(m.request, m.replace, m.has_replicas); }
};

// `first`, and a request like it for each id. Their `cookie` and `called` count on from its own.
struct RequestRun {
  Request first{};
  std::vector<ObjectId> ids{};
  std::vector<Version> puts{};  // these two: of their own copies; empty if `first` has none
  std::vector<uint32_t> origins{};

  [[nodiscard]] size_t size() const { return ids.size(); }
  [[nodiscard]] bool is_valid() const {
    return first.called != 0 && first.called + size() <= VersionClock::kObservedMax &&
           puts.size() == (first.own.put != 0 ? size() : 0) && origins.size() == puts.size() &&
           are_puts(puts);
  }
  static auto fields(auto& m) { return std::tie(m.first, m.ids, m.puts, m.origins); }
};

using ToLeader = std::variant<Request, Applied, ReplaceEnded, RequestRun>;

// ---- from the leader ----------------------------------------------------------------------------

struct Answer {
  enum class Outcome : uint8_t {
    kDone,
    kExpired,    // nothing was done
    kMinority,   // nothing was done, because the leader hears under half of the members
    kNotStored,  // a member is absent, and the decision store cannot take the removal
    kNotOwner,   // only the node's own put was removed; sent only for a deleter that is limited
    kOvertaken,  // of a repeat: a later put may build on the first try, and stays
    kLast = kOvertaken,
  };

  uint64_t cookie = 0;
  Outcome outcome = Outcome::kDone;
  Version clock = 0;       // the leader's
  UserId owner = kNoUser;  // with kNotOwner

  static auto fields(auto& m) { return std::tie(m.cookie, m.outcome, m.clock, m.owner); }
};

// Orders that each name one put.
struct OrderRun {
  std::vector<ObjectId> ids{};
  std::vector<Version> puts{};
  std::vector<uint32_t> origins{};

  [[nodiscard]] size_t size() const { return ids.size(); }
  [[nodiscard]] bool is_valid() const {
    return puts.size() == size() && origins.size() == size() && are_puts(puts);
  }
  static auto fields(auto& m) { return std::tie(m.ids, m.puts, m.origins); }
};

// Answers with the outcome kDone.
struct DoneRun {
  std::vector<uint64_t> cookies{};
  Version clock = 0;

  [[nodiscard]] size_t size() const { return cookies.size(); }
  static auto fields(auto& m) { return std::tie(m.cookies, m.clock); }
};

using ToNode = std::variant<FreeOrder, Answer, ReplaceResult, OrderRun, DoneRun>;

}  // namespace obj::directory::deletes
