// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/replica_placement.hh"

#include <tuple>

namespace obj::replication {
namespace {

// Sizes come from other nodes. Capped at 1 EiB, their sums cannot overflow.
int64_t capped(uint64_t bytes) { return static_cast<int64_t>(std::min(bytes, uint64_t{1} << 60)); }

bool has_room(const NodeState& state, const Constraints& constraints, uint64_t promised_bytes,
              bool may_drop) {
  int64_t room = capped(state.storage_bytes) - capped(promised_bytes);
  if (constraints.storing != Storing::kRequired) {
    room += capped(state.free_bytes) + (may_drop ? capped(state.droppable_bytes) : 0);
  }
  return constraints.may_copy && constraints.put.bytes <= state.capacity_bytes &&
         capped(constraints.put.bytes) <= room;
}

bool is_candidate(NodeId node, const Member& member, const Constraints& constraints) {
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

// A vacancy names only the coldest object, so guests displace a small part of a node at a time.
bool is_crowded(const Member& member, const Vacancy& vacancy, const Guest& guest, Fit fit) {
  constexpr uint64_t kDisplacedShare = 8;
  uint64_t room_bytes =
      fit == Fit::kFree ? vacancy.free_bytes : member.state.capacity_bytes / kDisplacedShare;
  if (guest.is_kept) {
    room_bytes = std::min(room_bytes, guest.is_rescued ? vacancy.rescue_bytes : vacancy.kept_bytes);
  }
  return member.promised_bytes > 0 &&
         capped(member.promised_bytes) + capped(guest.bytes) > capped(room_bytes);
}

}  // namespace

std::optional<Target> choose_target(const Members& members, const Constraints& constraints) {
  const PutView& put = constraints.put;
  std::optional<Target> best;
  std::tuple<bool, bool, bool, bool, bool, bool, int64_t> best_merit;
  for (const auto& [node, member] : members) {
    if (!is_candidate(node, member, constraints)) continue;
    const bool is_primary = has(put.primaries, node) || has(put.rivals, node);
    const bool is_there = is_primary || put.is_at(node);
    const uint64_t promised = member.promised_bytes;
    if (!is_there && !has_room(member.state, constraints, promised, constraints.may_drop)) continue;
    const bool fits = is_there || has_room(member.state, constraints, promised, false);
    const std::tuple merit(is_primary, !has(constraints.last_resort, node),
                           constraints.storing != Storing::kAny && member.state.has_storage,
                           is_new_domain(members, member, constraints), fits, is_there,
                           is_primary ? rank_of(node, put.origin)
                                      : capped(member.state.free_bytes) - capped(promised));
    if (best && merit <= best_merit) continue;
    best = Target{node, !fits};
    best_merit = merit;
  }
  return best;
}

bool may_find_room(const Members& members, const Constraints& constraints) {
  return std::ranges::any_of(members, [&](const auto& each) {
    return is_candidate(each.first, each.second, constraints) &&
           has_room(each.second.state, constraints, 0, constraints.may_drop);
  });
}

std::optional<Host> choose_host(const Members& members, const Constraints& constraints,
                                NodeId giver, const Guest& guest, uint64_t now_ns) {
  const bool needs_domain = is_new_domain(members, members.at(giver), constraints);
  std::optional<Host> best;
  std::tuple<bool, Fit, bool, bool, int64_t> best_merit;
  for (const auto& [node, member] : members) {
    if (!is_candidate(node, member, constraints) || has(constraints.put.primaries, node)) continue;
    const Vacancy vacancy = vacancy_of(member, now_ns);
    const Fit fit = fit_of(vacancy, guest);
    if (!member.vacancy || fit == Fit::kNone) continue;
    if (needs_domain && !is_new_domain(members, member, constraints)) continue;
    const bool must_wait = is_crowded(member, vacancy, guest, fit);
    const bool is_free = fit == Fit::kFree;
    const std::tuple merit(now_ns >= member.slow_until_ns, fit, is_free && !must_wait,
                           constraints.put.is_at(node),
                           is_free ? capped(vacancy.free_bytes) - capped(member.promised_bytes)
                                   : capped(victim_age_ns(vacancy, guest)));
    if (best && merit <= best_merit) continue;
    best = Host{node, must_wait};
    best_merit = merit;
  }
  return best;
}

Vacancy best_vacancy(const Members& members, NodeId giver, uint64_t now_ns) {
  Vacancy best;
  for (const auto& [node, member] : members) {
    if (node != giver) best = best_of(best, vacancy_of(member, now_ns));
  }
  return best;
}

size_t count_takers(const Members& members, bool with_storage) {
  return static_cast<size_t>(std::ranges::count_if(members, [&](const auto& each) {
    return each.second.takes_copies() && (!with_storage || each.second.state.has_storage);
  }));
}

}  // namespace obj::replication
