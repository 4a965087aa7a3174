// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/replica_placement.hh -- which node should keep the next copy of an
// object. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "directory/replication_messages.hh"

namespace obj::replication {

inline bool has(std::span<const NodeId> nodes, NodeId node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

// The put that the directory shows for an id, and the live nodes that have all of it.
struct PutView {
  uint32_t origin = 0;
  uint64_t bytes = 0;
  uint32_t replicas = 1;
  std::vector<NodeId> primaries;  // in memory or in storage
  std::vector<NodeId> secondaries;
  std::vector<NodeId> rivals{};  // have another put of the id
  bool is_durable = false;
  bool has_uncounted = false;  // a node that is not admitted yet has a copy too
  bool is_replacing = false;   // and published

  // Whether the reconciler hears of its copies, and keeps their number.
  bool is_managed() const { return replicas > 1 || is_durable; }
  bool is_at(NodeId node) const { return has(primaries, node) || has(secondaries, node); }
};

// Returns a view of the put that lists no copies.
inline PutView view_of(const directory::ObjectShape& put) {
  PutView view;
  view.origin = put.origin;
  view.bytes = put.data_bytes + put.metadata_bytes;
  view.replicas = put.attributes->replicas;
  view.is_durable = put.attributes.is_durable();
  return view;
}

// How fast a host has fetched its latest guests, while it had any to fetch.
class GuestRate {
 public:
  // Of a host that has fetched none lately, so that it is tried again.
  static constexpr uint64_t kAssumedBytesPerS = 1'000'000'000;

  void on_arrived(uint64_t size_bytes, uint64_t ordered_ns, uint64_t now_ns) {
    if (!is_known(now_ns)) bytes_ = busy_ns_ = 0;
    bytes_ += std::clamp(size_bytes, kGuestBytesMin, kGuestBytesMax) - bytes_ / kSmoothing;
    busy_ns_ += now_ns - std::max(ordered_ns, arrived_ns_) - busy_ns_ / kSmoothing;
    arrived_ns_ = now_ns;
  }
  [[nodiscard]] bool is_known(uint64_t now_ns) const {
    return bytes_ > 0 && now_ns < arrived_ns_ + kValidNs;
  }
  // Never 0.
  [[nodiscard]] uint64_t bytes_per_s(uint64_t now_ns) const {
    if (!is_known(now_ns)) return kAssumedBytesPerS;
    return 1 + (bytes_ * 1'000'000 / (busy_ns_ / 1000 + 1));
  }

 private:
  static constexpr uint64_t kValidNs = 10'000'000'000;
  static constexpr uint64_t kSmoothing = 16;
  // A smaller guest takes as long, because of its round trips.
  static constexpr uint64_t kGuestBytesMin = 256 << 10;
  static constexpr uint64_t kGuestBytesMax = uint64_t{1} << 38;  // against an overflow

  uint64_t bytes_ = 0;
  uint64_t busy_ns_ = 0;
  uint64_t arrived_ns_ = 0;
};

// A node that has sent its state to this directory.
struct Member {
  NodeState state;
  bool is_connected = false;
  uint64_t promised_bytes = 0;  // of the copies that it was ordered to fetch
  uint64_t guest_bytes = 0;     // of those, the guests
  std::set<NodeId> heirs;       // while it drains: the nodes that confirmed its objects

  std::optional<Vacancy> vacancy{};  // nothing: it takes no guests
  uint64_t vacancy_ns = 0;           // when it said so
  uint64_t slow_until_ns = 0;        // a guest has taken very long to arrive there
  GuestRate rate{};

  bool takes_copies() const { return is_connected && !state.is_draining; }
};
using Members = std::map<NodeId, Member>;

enum class Storing : uint8_t { kAny, kPreferred, kRequired };

// What the node for the next copy of a put must satisfy.
struct Constraints {
  const PutView& put;
  std::vector<NodeId> chosen{};    // keep a copy, or will
  std::vector<NodeId> excluded{};  // have refused
  std::span<const NodeId> last_resort{};
  Storing storing = Storing::kAny;  // whether the node must have storage
  bool may_copy = true;             // false: only a node that has the object will do
  bool takes_rivals = false;        // a rival's put counts as a primary copy
  bool prefers_hosts = false;       // a node that takes no guests may be a job's, and end soon
  bool needs_host = false;          // a new primary needs a node that takes guests
  const Guest* guest = nullptr;     // a cache object takes only free memory
};

struct Target {
  NodeId node;
};

struct Host {
  NodeId node;
  bool is_crowded;  // the guest must wait until others have arrived there
};

// Knows the members that take copies, and chooses among them. In a large cluster it compares only a
// sample, unless no node of the sample will do.
//
// Lifetime: `members` must outlive it.  Threads: the directory's thread.
class ReplicaPlacement {
 public:
  ReplicaPlacement(const Members& members, uint64_t seed) : members_(members), draws_(seed) {}

  // These two must surround each change of a member's domain, storage or takes_copies().
  void remove(NodeId node);
  void add(NodeId node);

  [[nodiscard]] size_t count_takers(bool with_storage) const {
    return with_storage ? with_storage_ : takers_.size();
  }

  // Prefers, in this order: a node with a primary copy, no last resort, a host and storage if those
  // are preferred, a failure domain without a chosen node, a node
  // with a secondary copy, and the most free memory.
  std::optional<Target> choose_target(const Constraints& constraints);
  // Whether a node might have room once the copies that it is fetching have arrived or failed.
  [[nodiscard]] bool may_find_room(const Constraints& constraints) const;

  // Where the giver's copy can go, beside those of `constraints.chosen`, without leaving fewer
  // failure domains. Prefers, in this order: a node that has not stalled, free memory, a rate
  // near that of the fastest, a secondary copy, and the most free memory or else the coldest
  // objects.
  std::optional<Host> choose_host(const Constraints& constraints, NodeId giver, const Guest& guest,
                                  uint64_t now_ns);
  // Combines the vacancies of all nodes but the giver.
  [[nodiscard]] Vacancy best_vacancy(NodeId giver, uint64_t now_ns) const;

 private:
  using Candidates = std::vector<const Members::value_type*>;

  // Up to so many takers, a sample would save nothing.
  static constexpr size_t kScannedMax = 32;
  // The best of so many is nearly as good as the best of all.
  static constexpr size_t kSampled = 8;
  static constexpr size_t kWinnersMax = 4;

  template <class Choose, class Suffices>
  auto choose(const PutView& put, Choose&& choose_among, Suffices&& suffices);
  Candidates draw_sample(const PutView& put);
  [[nodiscard]] bool has_new_domain(const Constraints& constraints) const;

  const Members& members_;
  Candidates takers_;
  std::unordered_map<NodeId, size_t> places_;  // in takers_
  std::map<std::string, size_t> domains_;      // counts the takers that name one
  size_t with_storage_ = 0;
  std::deque<NodeId> winners_;  // of the last full scans; they are in each sample
  size_t scan_credit_ = 0;      // nodes sampled since the last full scan
  uint64_t draws_;
};

}  // namespace obj::replication
