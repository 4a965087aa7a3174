// SPDX-License-Identifier: Apache-2.0
// tests/sim/history.hh -- what happened in a run of whole nodes: the clients' calls, the faults,
// and where each put was. tests/sim/promises.hh judges it.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/attributes.hh"
#include "client/session/layout.hh"

namespace obj::sim::history {

// Nanoseconds. The events between two steps count up from there, so that all have an order.
using Time = uint64_t;
inline constexpr Time kMs = 1'000'000;
inline constexpr Time kNever = UINT64_MAX / 2;

// A bit for each node number.
using NodeSet = uint32_t;
constexpr NodeSet only(uint32_t node) { return NodeSet{1} << node; }
inline std::vector<uint32_t> nodes_in(NodeSet set) {
  std::vector<uint32_t> nodes;
  for (uint32_t node = 0; set >> node != 0; node++) {
    if ((set & only(node)) != 0) nodes.push_back(node);
  }
  return nodes;
}

// What a node that stops could do for its objects. See tests/sim/stop_watch.hh.
struct StopChance {
  Time begin = 0;
  NodeSet takers = 0;  // could take copies from its beginning to its end
};

// The nodes that keep a put from `since` on: as a primary copy in memory, or as a record.
struct Holders {
  Time since = 0;
  NodeSet nodes = 0;
  NodeSet stored = 0;       // those with a record
  bool is_by_kill = false;  // a fault made this change, not objd
  // A stop has left the put short of copies, although some node could take one in time.
  std::optional<StopChance> stop{};
};

struct Call {
  enum class Kind : uint8_t {
    kPut,
    kDelete,
    kEndScope,
    kDrain,
    kGet,
    kRange,
    kLookup,
    // These return no bytes, so a get follows them.
    kWait,
    kPrefetch,
    kPush,
    kPin,
    kRestore
  };

  Kind kind = Kind::kPut;
  uint32_t number = 0;  // its index; a put's bytes begin with it
  uint32_t node = 0;
  uint32_t name = 0;            // not for kEndScope and kDrain
  std::optional<size_t> job{};  // whose scope it puts into, or ends
  Time begin = 0;
  Time end = kNever;                          // when it was answered, or its node was killed
  std::optional<session::Outcome> outcome{};  // nothing: there was no answer
  std::string detail{};
  bool is_unknown = false;  // it has no answer, or an error that leaves its effect open
  // A call without success may take effect until the cluster has recovered from its faults.
  Time acts_until = kNever;

  // A put.
  Attributes attributes{};
  bool is_conditional = false;
  bool misses_fast = false;
  bool is_inline = false;
  bool inherits = false;       // its request leaves its attributes to the expected put
  Time published_at = kNever;  // when a node first served it as its primary copy
  Time may_expire_at = kNever;
  uint64_t if_version = 0;
  std::optional<uint32_t> expected{};  // the put whose version it names; nothing: version 0
  std::optional<uint32_t> based_on{};  // of a counter's step: the put whose value it has read
  std::vector<Holders> holders{};
  NodeSet readers = 0;
  Time pulled_until = 0;  // when a reader's node last had a copy
  uint64_t sealed_version = 0;

  // A read.
  bool is_step = false;  // of a counter: its client goes on with the next call of the loop
  uint64_t version = 0;  // that a lookup or get has found
  std::optional<uint32_t> version_of{};  // the put that was seen with that version
  // An op::GetNewer: a kGet if it has a pin cell, and otherwise a kLookup.
  std::optional<uint64_t> after{};
  bool is_follower = false;  // it has no timeout, and its client then waits for the next version
  uint32_t ticket = 0;
  bool is_expected = false;  // OBJ_GET_EXPECTED
  bool is_in_multi_get = false;
  bool is_hit = false;             // its daemon had no part in it
  bool must_find = false;          // the cluster has recovered, and the get has plenty of time
  bool is_called_absent = false;   // it was told in time that no node has the object
  std::optional<uint32_t> read{};  // the put whose bytes or version it got

  bool is_ok() const { return outcome == session::Outcome::kOk; }
  bool has_failed() const { return outcome && !is_ok(); }
  bool has_failed_cleanly() const { return has_failed() && !is_unknown; }
  bool is_read() const { return kind >= Kind::kGet; }
  bool is_plain() const { return kind == Kind::kPut && !attributes.is_replacing; }
  // Whether it succeeds only if there is no object.
  bool needs_absence() const { return is_plain() || (is_conditional && !expected); }
  Holders holders_at(Time time) const {
    Holders found;
    for (const Holders& each : holders) {
      if (each.since <= time) found = each;
    }
    return found;
  }
};

// A time in which a node had not joined the leader.
struct Absence {
  Time begin = 0;
  Time end = kNever;
  bool has_cause = false;  // a fault stood between the two, or the node was dead
};

// A node was killed, or has stopped.
struct Death {
  // By node: when it had got all that the leader sent until that knew of the death.
  std::map<uint32_t, Time> heard_at{};
};

// Sessions that have opened one scope.
struct Job {
  std::string scope;
  NodeSet nodes = 0;
  Time may_end_at = kNever;  // all members have died, or exception 3 applies
};

struct Violation {
  std::string promise;
  std::optional<uint32_t> name;
  std::string what;
  Time at = kNever;  // nothing later has a part in it
};

// A node is silent for up to a heartbeat timeout and a lease before its Absence begins.
inline constexpr Time kDetection = 1'200 * kMs;
// A giver that hears nothing more obeys a release for a second, and the observer needs 50 ms.
inline constexpr Time kReleaseTime = 1'050 * kMs;

struct History {
  Time loss_timeout = 0;
  bool is_pooled = false;
  NodeSet with_storage = 0;
  std::deque<Call> calls;
  std::vector<Job> jobs;
  std::map<Time, Death> deaths;  // by the time of the Holders that they have made
  std::map<uint32_t, std::vector<Absence>> absences;  // by node
  std::map<uint32_t, std::vector<Time>> starts;       // by node
  std::vector<Time> wipes;                            // of the sole directory's disk
  std::vector<Time> recoveries;                       // from all faults before
  std::vector<std::pair<Time, std::string>> faults;

  // The calls that concern the name, and all faults: one line for each event, in order.
  std::string text(std::optional<uint32_t> name, Time until = kNever) const;
};

inline std::string time_text(Time time) {
  if (time == kNever) return "never";
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.3f", static_cast<double>(time) / 1e9);
  return text.data();
}

inline std::string nodes_text(NodeSet set) {
  std::string text;
  for (const uint32_t node : nodes_in(set))
    text += (text.empty() ? "" : ",") + std::to_string(node);
  return "{" + text + "}";
}

inline constexpr std::array kKindNames{"put",      "delete", "end of scope", "drain",
                                       "get",      "range",  "lookup",       "wait",
                                       "prefetch", "push",   "pin",          "restore"};

inline std::string call_text(const Call& call) {
  return kKindNames.at(static_cast<size_t>(call.kind)) + (" #" + std::to_string(call.number)) +
         " on node " + std::to_string(call.node);
}

inline std::string options_text(const Call& call) {
  std::string text;
  if (call.is_inline) text += ", inline";
  if (call.attributes.is_replacing && !call.is_conditional) text += ", replacing";
  if (call.is_conditional) {
    text += call.expected ? ", if #" + std::to_string(*call.expected) : ", if there is none";
  }
  if (call.misses_fast) text += ", miss_fast";
  if (call.is_in_multi_get) text += ", in a multi-get";
  if (call.is_hit) text += ", from the table";
  if (call.after) text += ", newer than " + std::to_string(*call.after);
  if (call.is_follower) text += ", of a follower";
  if (call.inherits) text += ", inheriting";
  if (call.based_on) text += ", built on #" + std::to_string(*call.based_on);
  if (call.must_find) text += ", after the recovery";
  if (call.attributes.replicas > 1)
    text += ", replicas " + std::to_string(call.attributes.replicas);
  if (call.attributes.is_durable) text += ", durable";
  if (call.may_expire_at != kNever) text += ", until " + time_text(call.may_expire_at);
  if (call.job) text += ", job " + std::to_string(*call.job);
  if (call.ticket != 0) text += ", ticket of node " + std::to_string(call.ticket);
  if (call.is_expected) text += ", expected";
  return text;
}

inline std::string answer_text(const Call& call) {
  if (!call.outcome) return "no answer";
  if (call.read) return "read #" + std::to_string(*call.read);
  if (call.is_called_absent) return "absent";
  constexpr std::array kOutcomes{"ok",        "not found", "timeout",    "out of memory",
                                 "exists",    "too large", "not owner",  "read only",
                                 "cancelled", "no room",   "limit",      "unavailable",
                                 "damaged",   "lost",      "unsupported"};
  return (call.is_unknown ? "UNKNOWN, " : "") +
         std::string(kOutcomes.at(static_cast<size_t>(*call.outcome))) +
         (call.detail.empty() ? "" : ": " + call.detail);
}

inline std::string History::text(std::optional<uint32_t> name, Time until) const {
  std::vector<std::pair<Time, std::string>> lines = faults;
  for (const auto& [node, periods] : absences) {
    for (const Absence& each : periods) {
      const std::string who = "  node " + std::to_string(node);
      lines.emplace_back(each.begin, who + " is without the leader");
      lines.emplace_back(each.end, who + " has joined the leader");
    }
  }
  for (const Call& call : calls) {
    const bool has_name = call.kind != Call::Kind::kEndScope && call.kind != Call::Kind::kDrain;
    if (has_name && call.name != name) continue;
    const std::string who = "    " + call_text(call);
    lines.emplace_back(call.begin, who + options_text(call));
    lines.emplace_back(call.end, who + ": " + answer_text(call));
    for (const Holders& each : call.holders) {
      lines.emplace_back(each.since, "      #" + std::to_string(call.number) + " is kept by " +
                                         nodes_text(each.nodes) + ", stored by " +
                                         nodes_text(each.stored));
    }
  }
  std::ranges::sort(lines);
  std::string all;
  for (const auto& [time, line] : lines) {
    if (time != kNever && time <= until) all += time_text(time) + " " + line + "\n";
  }
  return all;
}

}  // namespace obj::sim::history
