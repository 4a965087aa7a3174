// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/holder_answers.hh"

#include <algorithm>
#include <span>

#include "base/containers/take_front.hh"
#include "directory/location.hh"
#include "node/base/location_reporter.hh"
#include "node/lookup/holder_links.hh"
#include "node/members/membership.hh"
#include "node/write/writes.hh"
#include "node/serve/held_copies.hh"

namespace obj {

using Wait = peer_wire::HolderQuery::Wait;

void HolderAnswers::take(PeerId peer, const peer_wire::HolderQuery& query) {
  if (query.wait != Wait::kNo) {
    askers_[peer].last = query;
    askers_[peer].last.ids = {};
  }
  answer(peer, query);
}

void HolderAnswers::answer(PeerId peer, const peer_wire::HolderQuery& query) {
  peer_wire::HolderAnswer answer{query.tag, parts_.self, parts_.store.clock().now()};
  answer.is_by_rdma = query.wants_bytes_by_rdma && cluster_.links.replies_by_rdma(peer);
  const bool may_carry =
      (query.wants_bytes || answer.is_by_rdma) && query.ids.size() <= peer_wire::kCarryingIdsMax;
  size_t room_bytes = may_carry ? peer_wire::kCarriedBytesMax : 0;
  // The leader knows nothing of the copies that a standby has located.
  const bool has_unknown_pulls =
      cluster_.membership.allows_stale_reads() && !cluster_.membership.is_admitted();
  for (const ObjectId& id : query.ids) {
    auto held = parts_.own_lease.has_begun() ? cluster_.reporter.find_copy(id) : std::nullopt;
    if (!held || (has_unknown_pulls && held->copy.role == CopyRole::kSecondary)) {
      const bool is_parked = query.wait != Wait::kNo && park(peer, id);
      if (is_parked && query.wait == Wait::kQuietly) parts_.writes->claim_expected(id, query.scope);
      if (!is_parked || query.wait != Wait::kQuietly) answer.entries.push_back({.id = id});
      continue;
    }
    Entry& entry = answer.entries.emplace_back(id);
    entry.held = {std::move(held->shape), held->copy};
    if (held->copy.state != directory::CopyState::kSealed) continue;
    const ShownMark& mark = parts_.store.table().marks()[held->copy.slot];
    entry.is_shown = shown_version(mark.load(std::memory_order_relaxed)) != 0;
    add_bytes(entry, room_bytes);
    // A use notice would cost a single get by RDMA as many packets as its query.
    answer.has_counted = query.ids.size() == 1 && !query.is_for_ranges;
    const bool is_sent_by_ucx = !entry.bytes.empty() && !answer.is_by_rdma;
    if (is_sent_by_ucx) cluster_.held.on_sent(entry.bytes.size());
    if (answer.has_counted || is_sent_by_ucx) {
      cluster_.held.on_used(held->copy.slot, held->copy.generation);
    }
  }
  if (query.wait != Wait::kQuietly || !answer.entries.empty())
    cluster_.links.reply(peer, std::move(answer));
}

void HolderAnswers::add_bytes(Entry& entry, size_t& room_bytes) {
  const auto& [shape, copy] = entry.held.value();
  const uint64_t size_bytes = transfer_bytes(shape.data_bytes, shape.metadata_bytes);
  if (size_bytes == 0 || size_bytes > room_bytes || copy.offset >= parts_.arena.size()) return;
  room_bytes -= size_bytes;
  entry.bytes.assign(reinterpret_cast<const char*>(&parts_.arena[copy.offset]), size_bytes);
}

// ---- parked asks --------------------------------------------------------------------------------

bool HolderAnswers::park(PeerId peer, const ObjectId& id) {
  if (parked_.size() >= kParkedMax) return false;
  if (!std::exchange(is_listening_, true)) parts_.store.listeners().add(*this);
  parked_.emplace(id, peer);
  askers_[peer].parked.insert(id);
  return true;
}

void HolderAnswers::unpark(PeerId peer, const ObjectId& id) {
  if (parked_.erase({id, peer}) > 0) askers_.at(peer).parked.erase(id);
}

void HolderAnswers::take(PeerId peer, const peer_wire::Unpark& unpark) {
  for (const ObjectId& id : unpark.ids) this->unpark(peer, id);
}

void HolderAnswers::on_peer_down(PeerId peer) {
  const auto asker = askers_.extract(peer);
  if (asker.empty()) return;
  for (const ObjectId& id : asker.mapped().parked) parked_.erase({id, peer});
  sealed_.erase(peer);
}

void HolderAnswers::on_sealed(const Placement& placement) {
  auto each = parked_.lower_bound({placement.id, 0});
  while (each != parked_.end() && each->first == placement.id) {
    const PeerId peer = each++->second;
    sealed_[peer].push_back(placement.id);
    unpark(peer, placement.id);
  }
}

// The answer follows the connection's last query, so it may bear that tag. An object that has gone
// again is parked again.
void HolderAnswers::answer_sealed() {
  for (const auto& [peer, ids] : std::exchange(sealed_, {})) {
    peer_wire::HolderQuery query = askers_.at(peer).last;
    query.wait = Wait::kQuietly;
    for (std::span rest(ids); !rest.empty();) {
      const auto some = take_front(rest, peer_wire::kCarryingIdsMax);
      query.ids.assign(some.begin(), some.end());
      answer(peer, query);
    }
  }
  is_listening_ = !parked_.empty();
  if (!is_listening_) parts_.store.listeners().remove(*this);
}

}  // namespace obj
