// SPDX-License-Identifier: Apache-2.0
#include "directory/server/delete_coordinator.hh"

#include <algorithm>

#include "directory/server/tombstone_expiry.hh"
#include "directory/wire/messages.hh"

namespace obj::directory {

// ---- requests -----------------------------------------------------------------------------------

bool DeleteCoordinator::on_request(NodeId asker, uint64_t cookie, std::vector<FreeRequest> frees) {
  if (std::ranges::count(requests_, asker, &Request::asker) >= kRequestsOfOneNodeMax) return false;
  Request request{asker, cookie, std::move(frees)};
  for (const FreeRequest& free : request.frees) {
    const uint32_t copies = state_.delete_up_to(free.tombstone, state_.peer_of(asker));
    if (copies == 0 && !free.is_final) request.are_all_known = false;
  }
  requests_.push_back(std::move(request));
  rounds_.want_round();
  return true;
}

void DeleteCoordinator::on_order(NodeId node, const FreeOrder& order) {
  // A dead writer that no journal names may return too.
  if (order.writer != kNoNode && state_.members().find(order.writer) == nullptr) {
    state_.members().merge({.node = order.writer, .presence = Presence::kAbsent});
  }
  if (const auto* const entry = state_.tombstones().find(order.tombstone.id)) {
    rounds_.on_order(node, entry->sequence);
  }
}

bool DeleteCoordinator::on_message(NodeId from, std::span<const std::byte> message) {
  const auto ack = decode_barrier_ack(message);
  if (ack) rounds_.on_ack(from, *ack);
  return ack.has_value();
}

// The node repeats its requests.
void DeleteCoordinator::on_connected(const NodeRef& node) {
  std::erase_if(requests_, [&](const Request& request) { return request.asker == node.node; });
  rounds_.on_connected(node.node);
}

void DeleteCoordinator::step(uint64_t now_ns) {
  for (auto last = requests_.rbegin(); last != requests_.rend() && last->arrived == 0; ++last) {
    last->arrived_ns = now_ns;
    last->arrived = state_.clock().stamp();
  }
  rounds_.step();
  if (rounds_.is_over(now_ns)) end_round();
  if (now_ns >= maintain_ns_) maintain(now_ns);
  if (!rounds_.is_due(now_ns)) return;
  for (Request& request : requests_) request.is_in_round = true;
  rounds_.begin(now_ns);
}

void DeleteCoordinator::end_round() {
  check_complete();
  const BarrierRounds::Outcome outcome = rounds_.finish();
  std::erase_if(requests_, [&](Request& request) {
    const bool is_done = std::exchange(request.is_in_round, false) &&
                         outcome != BarrierRounds::Outcome::kRepeat && may_answer(request);
    if (is_done) answer(request, outcome);
    return is_done;
  });
}

// While the directory rebuilds, a live holder may still be reconnecting.
bool DeleteCoordinator::may_answer(const Request& request) const {
  if (!state_.rebuilding()) return true;
  const auto is_expected = [](const auto& each) {
    return each.second.member.presence == Presence::kPresent && !each.second.is_heard;
  };
  return request.are_all_known && std::ranges::none_of(state_.members().all(), is_expected);
}

void DeleteCoordinator::answer(const Request& request, BarrierRounds::Outcome outcome) {
  using enum BarrierRounds::Outcome;
  std::vector<Version> results;
  for (const FreeRequest& free : request.frees) {
    const Version missed =
        free.is_final ? 0 : missed_version(request, free.tombstone, outcome != kApplied);
    results.push_back(missed == 0 && outcome == kNotStored ? wire::kNotStored : missed);
  }
  reply_(request.asker, request.cookie, results);
}

// The asker's clock may be behind that of a node that put the id before the delete. Returns the
// greatest version that such a put has or may have; 0 if the tombstone covers them all.
Version DeleteCoordinator::missed_version(const Request& request, const Tombstone& tombstone,
                                          bool is_stored) {
  Version missed = 0;
  state_.for_each_put(tombstone.id, [&](NodeId holder, Version put) {
    const Version bound = std::max(request.arrived, rounds_.clock_at(holder, request.arrived_ns));
    if (holder != request.asker && put <= bound) missed = std::max(missed, put);
  });
  // The copies of an absent member are unknown. The clock may have learned of a faster one since.
  const Version now = state_.clock().now();
  const Version arrived =
      std::max(request.arrived, now - std::min(now, state_.now_ns() - request.arrived_ns));
  if (is_stored && tombstone.version + kClockToleranceNs < arrived) {
    missed = std::max(missed, arrived);
  }
  return missed > tombstone.version ? missed : 0;
}

// ---- periodic work ------------------------------------------------------------------------------

void DeleteCoordinator::maintain(uint64_t now_ns) {
  maintain_ns_ = now_ns + kMaintainEveryNs;
  check_complete();
  stop_waiting_for_lost();
  expire_tombstones(state_, rounds_);
  std::erase_if(requests_, [&](const Request& request) { return !state_.peer_of(request.asker); });
  const bool keeps_alive = now_ns >= keep_alive_ns_;
  if (keeps_alive) keep_alive_ns_ = now_ns + kKeepAliveEveryNs;
  for (const Request& request : requests_) {
    if (!request.is_in_round && may_answer(request)) rounds_.want_round();
    if (keeps_alive && now_ns - request.arrived_ns >= kKeepAliveEveryNs) {
      channel_.send(request.asker, Topic::kDeletes, encode(Barrier{}).bytes());
    }
  }
}

void DeleteCoordinator::check_complete() {
  if (is_complete_ || state_.members().all().empty()) return;
  const bool has_heard_all = std::ranges::all_of(state_.members().all(), [](const auto& each) {
    return each.second.is_heard || !each.second.member.needs_tombstones();
  });
  is_complete_ =
      (has_heard_all && rounds_.has_history()) || (!state_.is_in_grace() && has_heard_keepers());
  if (is_complete_) rounds_.set_complete();
}

// The keepers from before this directory's start. After the loss timeout, a majority of them is
// enough, or one that has kept running.
bool DeleteCoordinator::has_heard_keepers() const {
  size_t heard = 0;
  size_t missing = 0;
  bool has_witness = false;
  for (const auto& [node, entry] : state_.members().all()) {
    if (heard + missing == kKeepers) break;
    if (!entry.member.has_journal) continue;
    if (entry.is_heard) {
      heard++;
      has_witness = has_witness || rounds_.is_witness(node);
    } else if (entry.member.presence == Presence::kPresent) {
      missing++;
    }
  }
  return missing == 0 || (state_.is_settled() && (heard > missing || has_witness));
}

// The next directory need not wait for a member that this one has done without.
void DeleteCoordinator::stop_waiting_for_lost() {
  if (!is_complete_ || !state_.is_settled()) return;
  Members& members = state_.members();
  bool is_any_absent = false;
  for (const auto& [node, entry] : members.all()) {
    const bool is_alive = state_.is_alive(node);
    is_any_absent |= entry.member.needs_tombstones() &&
                     (!is_alive || entry.applied < state_.tombstones().finished_sequence());
    if (entry.is_heard || is_alive) continue;
    members.find(node)->is_heard = true;
    members.mark_absent(node, state_.clock().stamp());
  }
  if (!is_any_absent) members.forget_held();
}

}  // namespace obj::directory
