// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/replica_placement.hh"

#include <bit>
#include <tuple>

#include "base/containers/seeded_id_hash.hh"

namespace obj::replication {
namespace {

// Sizes come from other nodes. Capped at 1 EiB, their sums cannot overflow.
int64_t capped(uint64_t bytes) { return static_cast<int64_t>(std::min(bytes, uint64_t{1} << 60)); }

bool has_room(const Member& member, const Constraints& constraints, uint64_t promised_bytes) {
  const NodeState& state = member.state;
  if (constraints.guest != nullptr && constraints.guest->is_cache && member.vacancy) {
    return constraints.may_copy && capped(constraints.guest->bytes) + capped(promised_bytes) <=
                                       capped(member.vacancy->free_bytes);
  }
  int64_t room = capped(state.storage_bytes) - capped(promised_bytes);
  if (constraints.storing != Storing::kRequired) {
    room += capped(state.free_bytes) + capped(state.unstored_bytes);
  }
  return constraints.may_copy && constraints.put.bytes <= state.capacity_bytes &&
         capped(constraints.put.bytes) <= room;
}

bool is_candidate(NodeId node, const Member& member, const Constraints& constraints) {
  if (constraints.needs_host && !member.vacancy && !has(constraints.put.primaries, node) &&
      !has(constraints.put.rivals, node)) {
    return false;
  }
  return member.takes_copies() && !has(constraints.chosen, node) &&
         !has(constraints.excluded, node) &&
         (constraints.takes_rivals || !has(constraints.put.rivals, node)) &&
         (constraints.storing != Storing::kRequired || member.state.has_storage);
}

bool is_new_domain(const Members& members, const Member& member, const Constraints& constraints) {
  return member.state.domain.empty() || std::ranges::none_of(constraints.chosen, [&](NodeId node) {
           const auto other = members.find(node);
           return other != members.end() && other->second.state.domain == member.state.domain;
         });
}

// Differs from put to put, so that surplus copies do not all leave one node.
int64_t rank_of(NodeId node, uint32_t origin) {
  return static_cast<uint32_t>((node ^ origin) * 0x9e3779b1U);
}

Vacancy vacancy_of(const Member& member, uint64_t now_ns) {
  if (!member.vacancy || !member.takes_copies()) return {};
  return aged(*member.vacancy, now_ns - std::min(now_ns, member.vacancy_ns));
}

// A vacancy names only the coldest object, so guests displace a small part of a node at a time. Nor
// does a host get more than it fetches in a tenth of a second, since that memory stays with the
// giver.
bool is_crowded(const Member& member, const Vacancy& vacancy, const Guest& guest, Fit fit,
                uint64_t now_ns) {
  constexpr uint64_t kDisplacedShare = 8;
  constexpr uint64_t kTrialBytes = 1 << 20;
  const GuestRate& rate = member.rate;
  if (member.guest_bytes >= (rate.is_known(now_ns) ? rate.bytes_per_s(now_ns) / 10 : kTrialBytes)) {
    return true;
  }
  uint64_t room_bytes =
      fit == Fit::kFree ? vacancy.free_bytes : member.state.capacity_bytes / kDisplacedShare;
  if (!guest.is_cache) room_bytes = std::min(room_bytes, vacancy.kept_bytes);
  return member.promised_bytes > 0 &&
         capped(member.promised_bytes) + capped(guest.bytes) > capped(room_bytes);
}

// Rates within a factor of eight count as equal. Nobody waits for the end of a host's trial.
int slowness_of(const Member& member, uint64_t best_rate, bool is_full, uint64_t now_ns) {
  if (!member.rate.is_known(now_ns)) return is_full ? 1 : 0;
  return static_cast<int>(std::bit_width(best_rate / member.rate.bytes_per_s(now_ns) / 8));
}

using Nodes = std::span<const Members::value_type* const>;

// Of equally good nodes, the one with the lowest number wins.
std::optional<Target> best_target(const Members& members, Nodes nodes,
                                  const Constraints& constraints) {
  const PutView& put = constraints.put;
  std::optional<Target> best;
  std::tuple<bool, bool, bool, bool, bool, bool, int64_t, NodeId> best_merit;
  for (const auto* const each : nodes) {
    const auto& [node, member] = *each;
    if (!is_candidate(node, member, constraints)) continue;
    const bool is_primary = has(put.primaries, node) || has(put.rivals, node);
    const bool is_there = is_primary || put.is_at(node);
    const uint64_t promised = member.promised_bytes;
    if (!is_there && !has_room(member, constraints, promised)) continue;
    const std::tuple merit(
        is_primary, !has(constraints.last_resort, node),
        constraints.prefers_hosts && member.vacancy,
        constraints.storing != Storing::kAny && member.state.has_storage,
        is_new_domain(members, member, constraints), is_there,
        is_primary ? rank_of(node, put.origin) : capped(member.state.free_bytes) - capped(promised),
        ~node);
    if (best && merit <= best_merit) continue;
    best = Target{node};
    best_merit = merit;
  }
  return best;
}

std::optional<Host> best_host(const Members& members, Nodes nodes, const Constraints& constraints,
                              NodeId giver, const Guest& guest, uint64_t now_ns) {
  const bool needs_domain = is_new_domain(members, members.at(giver), constraints);
  std::optional<Host> best;
  std::tuple<bool, Fit, int, bool, bool, int64_t, NodeId> best_merit;
  uint64_t best_rate = 0;
  for (const auto* const each : nodes) {
    if (each->first != giver)
      best_rate = std::max(best_rate, each->second.rate.bytes_per_s(now_ns));
  }
  for (const auto* const each : nodes) {
    const auto& [node, member] = *each;
    if (!is_candidate(node, member, constraints) || has(constraints.put.primaries, node)) continue;
    const Vacancy vacancy = vacancy_of(member, now_ns);
    const Fit fit = fit_of(vacancy, guest);
    if (!member.vacancy || fit == Fit::kNone) continue;
    if (needs_domain && !is_new_domain(members, member, constraints)) continue;
    const bool must_wait = is_crowded(member, vacancy, guest, fit, now_ns);
    const int slowness = slowness_of(member, best_rate, must_wait, now_ns);
    const bool is_free = fit == Fit::kFree;
    const std::tuple merit(now_ns >= member.slow_until_ns, fit, -slowness, is_free && !must_wait,
                           constraints.put.is_at(node),
                           is_free ? capped(vacancy.free_bytes) - capped(member.promised_bytes)
                                   : capped(victim_age_ns(vacancy, guest)),
                           ~node);
    if (best && merit <= best_merit) continue;
    best = Host{node, must_wait};
    best_merit = merit;
  }
  return best;
}

}  // namespace

void ReplicaPlacement::add(NodeId node) {
  const auto member = members_.find(node);
  if (!member->second.takes_copies()) return;
  const NodeState& state = member->second.state;
  places_[node] = takers_.size();
  takers_.push_back(&*member);
  if (state.has_storage) with_storage_++;
  if (!state.domain.empty()) domains_[state.domain]++;
}

void ReplicaPlacement::remove(NodeId node) {
  const auto place = places_.find(node);
  if (place == places_.end()) return;
  const NodeState& state = takers_[place->second]->second.state;
  if (state.has_storage) with_storage_--;
  if (!state.domain.empty() && --domains_.at(state.domain) == 0) domains_.erase(state.domain);
  takers_[place->second] = takers_.back();
  places_.at(takers_.back()->first) = place->second;
  takers_.pop_back();
  places_.erase(place);
}

// The nodes that have the object already are always in it.
ReplicaPlacement::Candidates ReplicaPlacement::draw_sample(const PutView& put) {
  Candidates sample;
  const auto add_takers = [&](const auto& nodes) {
    for (const NodeId node : nodes) {
      const auto place = places_.find(node);
      if (place != places_.end()) sample.push_back(takers_[place->second]);
    }
  };
  add_takers(put.primaries);
  add_takers(put.secondaries);
  add_takers(put.rivals);
  add_takers(winners_);
  for (size_t count = 0; count < kSampled; count++) {
    sample.push_back(takers_[spread_bits(++draws_) % takers_.size()]);
  }
  return sample;
}

// A sample would seldom meet the one empty node of a full cluster. So there is also a full scan
// whenever the samples have cost as much as one.
template <class Choose, class Suffices>
auto ReplicaPlacement::choose(const PutView& put, Choose&& choose_among, Suffices&& suffices) {
  if (takers_.size() <= kScannedMax) return choose_among(takers_);
  scan_credit_ += kSampled;
  auto best = choose_among(draw_sample(put));
  if (best && has(put.primaries, best->node)) return best;
  if (best && suffices(members_.at(best->node)) && scan_credit_ < takers_.size()) return best;
  scan_credit_ = 0;
  best = choose_among(takers_);
  if (best && std::ranges::count(winners_, best->node) == 0) winners_.push_back(best->node);
  if (winners_.size() > kWinnersMax) winners_.pop_front();
  return best;
}

// Some taker is outside the failure domains of the chosen nodes.
bool ReplicaPlacement::has_new_domain(const Constraints& constraints) const {
  std::set<std::string> used;
  size_t inside = 0;
  for (const NodeId node : constraints.chosen) {
    const auto member = members_.find(node);
    if (member == members_.end()) continue;
    const auto domain = domains_.find(member->second.state.domain);
    if (domain != domains_.end() && used.insert(domain->first).second) inside += domain->second;
  }
  return inside < takers_.size();
}

std::optional<Target> ReplicaPlacement::choose_target(const Constraints& constraints) {
  const bool wants_storage = constraints.storing != Storing::kAny && with_storage_ > 0;
  return choose(
      constraints.put, [&](Nodes nodes) { return best_target(members_, nodes, constraints); },
      [&](const Member& member) {
        return (member.state.has_storage || !wants_storage) &&
               (is_new_domain(members_, member, constraints) || !has_new_domain(constraints));
      });
}

std::optional<Host> ReplicaPlacement::choose_host(const Constraints& constraints, NodeId giver,
                                                  const Guest& guest, uint64_t now_ns) {
  return choose(
      constraints.put,
      [&](Nodes nodes) { return best_host(members_, nodes, constraints, giver, guest, now_ns); },
      [&](const Member& member) { return now_ns >= member.slow_until_ns; });
}

bool ReplicaPlacement::may_find_room(const Constraints& constraints) const {
  return std::ranges::any_of(takers_, [&](const auto* each) {
    return is_candidate(each->first, each->second, constraints) &&
           has_room(each->second, constraints, 0);
  });
}

Vacancy ReplicaPlacement::best_vacancy(NodeId giver, uint64_t now_ns) const {
  Vacancy best;
  for (const auto* const each : takers_) {
    if (each->first != giver) best = best_of(best, vacancy_of(each->second, now_ns));
  }
  return best;
}

}  // namespace obj::replication
