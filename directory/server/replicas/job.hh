// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/job.hh -- what the reconciler remembers about one object.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "directory/replication_messages.hh"
#include "directory/server/replicas/replica_placement.hh"

namespace obj::replication {

using directory::kNoNode;

// An unfinished job is examined this often.
inline constexpr uint64_t kRecheckNs = 100'000'000;
// A node's report follows its message within this time, unless the copy has gone again.
inline constexpr uint64_t kReportNs = 10'000'000'000;
// It usually follows within this time. The reconciler hears of reports only for managed objects.
inline constexpr uint64_t kReportSoonNs = 5'000'000;
// A background job leaves a node alone for this long after a refusal.
inline constexpr uint64_t kRefusalNs = 10'000'000'000;

struct SentOrder {
  NodeId node;
  uint64_t number;
  Action action;
  uint64_t promised_bytes;
  uint64_t done_ns = kForeverNs;
  uint64_t guest_since_ns = kForeverNs;  // kForeverNs: it is no GuestOrder

  bool is_done() const { return done_ns != kForeverNs; }
};

struct Waiter {
  NodeId node;
  Request request;
  uint64_t number;
  uint64_t since_ns = kForeverNs;  // the start of its kShortageDelayNs
  std::optional<Guest> guest{};    // of an offer, whose request is like that of a drain

  bool is_put() const { return request.purpose == Purpose::kPut; }
  bool is_take_back() const { return request.purpose == Purpose::kTakeBack; }
};

struct Refusal {
  NodeId node;
  Reply reply;
  uint64_t at_ns;
  std::string why;
};

// A job is in each queue at most once.
enum Queue : uint8_t {
  kReady = 1,
  kBacklog = 2,
  kWaiting = 4,
  kParked = 8,
  kReporting = 16,
  kCrowded = 32
};

// An object that somebody asks for, or that has too few or too many copies.
struct Job {
  ObjectId id;
  uint32_t origin = 0;  // of the put that the orders and refusals are about
  std::vector<Waiter> waiters;
  std::vector<SentOrder> orders;
  std::vector<Refusal> refusals;
  std::vector<NodeId> absent;  // holders that are dead but not lost
  std::vector<NodeId> heirs;   // were ordered to take a new copy from a draining node
  // The orders serve one waiter at a time, and have its terms. 0: none.
  uint64_t served = 0;
  Terms terms;
  NodeId surplus = kNoNode;
  uint64_t surplus_stamp_ns = 0;
  uint64_t short_since_ns = kForeverNs;
  uint64_t blocked_since_ns = kForeverNs;
  uint8_t queues = 0;
  // What the job adds to the reconciler's totals.
  bool is_under_replicated = false;
  bool is_repairing = false;
  bool is_background = false;
  uint64_t background_bytes = 0;
};

// Marks the job as queued. Returns false if it is in that queue already.
inline bool enter(Job& job, Queue queue) {
  const bool is_new = (job.queues & queue) == 0;
  job.queues |= queue;
  return is_new;
}

inline bool is_confirmed(const SentOrder& order, const PutView& put) {
  return order.is_done() && (has(put.primaries, order.node) || has(put.rivals, order.node));
}

inline bool can_serve(const Waiter& waiter, const PutView& put) {
  return waiter.request.origin == put.origin || waiter.request.terms.fingerprint.has_value();
}

inline NodeId refuser(const Job& job, Reply reply) {
  const auto found = std::ranges::find(job.refusals, reply, &Refusal::reply);
  return found != job.refusals.end() ? found->node : kNoNode;
}

inline std::vector<NodeId> ordered_nodes(const Job& job) {
  std::vector<NodeId> nodes(job.orders.size());
  std::ranges::transform(job.orders, nodes.begin(), &SentOrder::node);
  return nodes;
}

inline Constraints constraints_for(const Job& job, const PutView& put) {
  Constraints constraints{
      .put = put, .chosen = ordered_nodes(job), .takes_rivals = job.terms.fingerprint.has_value()};
  for (const Refusal& refusal : job.refusals) constraints.excluded.push_back(refusal.node);
  return constraints;
}

}  // namespace obj::replication
