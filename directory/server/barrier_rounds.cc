// SPDX-License-Identifier: Apache-2.0
#include "directory/server/barrier_rounds.hh"

#include <algorithm>
#include <utility>

namespace obj::directory {

// ---- events -------------------------------------------------------------------------------------

void BarrierRounds::on_connected(NodeId node) {
  Link& link = links_[node];
  const bool was_keeper = link.is_keeper;
  stop_awaiting(link);
  link = {};
  link.is_keeper = was_keeper;
  if (is_running_) await(node, link);
}

void BarrierRounds::on_ack(NodeId node, const BarrierAck& ack) {
  const auto found = links_.find(node);
  if (found == links_.end()) return;
  Link& link = found->second;
  learn(node, link, ack);
  if (ack.is_stopping) return stop_awaiting(link);
  if (ack.number == 0) return want_round();
  if (ack.number != link.in_flight) return;
  link.in_flight = 0;
  link.last.clock = ack.clock;
  link.last.is_stored = ack.is_stored;
  if (!link.is_awaited) return want_round();  // it was given up on
  if (link.is_due || ack.has_more) return send(node, link);
  stop_awaiting(link);
  Members::Entry* const entry = members_.find(node);
  if (entry == nullptr || !ack.is_applied) return;
  entry->applied = round_sequence_;
  entry->are_copies_known = !ack.wants_all;
}

void BarrierRounds::learn(NodeId node, Link& link, const BarrierAck& ack) {
  for (const Member& member : ack.members) members_.merge(member);
  for (const Tombstone& tombstone : ack.tombstones) {
    state_.delete_up_to(tombstone);
    state_.tombstones().mark_kept(tombstone.id);
    link.may_keep_any = true;
  }
  has_history_ = has_history_ || ack.has_history;
  link.last.wants_all = ack.wants_all;
  link.last.is_waiting = ack.is_waiting;
  link.last.is_witness = ack.is_witness;
  link.last.is_stopping = ack.is_stopping;
  if (Members::Entry* const entry = members_.find(node); entry != nullptr && !ack.has_more) {
    entry->is_heard = true;
  }
}

// The order may follow the barrier, so the ack does not confirm it.
void BarrierRounds::on_order(NodeId node, uint64_t sequence) {
  const auto found = links_.find(node);
  if (sequence > round_sequence_ || found == links_.end()) return;
  Link& link = found->second;
  if (is_running_ && link.repeats >= kRepeatsMax) return;
  if (Members::Entry* const entry = members_.find(node)) {
    entry->applied = std::min(entry->applied, sequence - 1);
  }
  if (!is_running_) return want_round();
  if (!link.is_due) link.repeats++;
  await(node, link);
}

void BarrierRounds::release(const Tombstone& tombstone) {
  for (auto& [node, link] : links_) {
    if (!link.may_keep_any) continue;
    link.releases.push_back(tombstone);
    want_round();
  }
}

void BarrierRounds::set_complete() {
  is_complete_ = true;
  want_round();
}

// ---- a round ------------------------------------------------------------------------------------

uint64_t BarrierRounds::next_deadline_ns() const {
  if (is_running_) return awaited_ == 0 ? 0 : give_up_ns_;
  const bool has_news = state_.tombstones().last_sequence() > round_sequence_ ||
                        members_.last_change() > round_change_;
  return is_wanted_ || has_news ? next_round_ns_ : kForeverNs;
}

void BarrierRounds::begin(uint64_t now_ns) {
  is_wanted_ = false;
  is_running_ = true;
  next_round_ns_ = now_ns + links_.size() * kNsPerNode;
  give_up_ns_ = now_ns + uint64_t{state_.options().inventory_stall_ms} * 1'000'000;
  round_sequence_ = state_.tombstones().last_sequence();
  round_change_ = members_.last_change();
  round_ = std::max(round_ + 1, state_.clock().now());
  if (will_be_missed()) stored_sequence_ = round_sequence_;
  choose_keepers();
  for (auto& [node, link] : links_) {
    link.repeats = 0;
    link.in_flight = 0;
    if (!link.last.is_stopping) await(node, link);
  }
  step();
}

void BarrierRounds::step() {
  if (links_.size() != state_.nodes_alive()) forget_dead_nodes();
  for (const NodeId node : std::exchange(due_, {})) {
    const auto found = links_.find(node);
    if (found == links_.end()) continue;
    Link& link = found->second;
    if (link.is_awaited && link.in_flight == 0) send(node, link);
  }
}

BarrierRounds::Outcome BarrierRounds::finish() {
  is_running_ = false;
  state_.tombstones().set_finished(round_sequence_);
  for (auto& [node, link] : links_) {
    if (link.is_awaited) link.last.is_stored = false;
    link.has_finished_round = link.has_finished_round || !link.is_awaited;
    stop_awaiting(link);
    const Members::Entry* const entry = members_.find(node);
    link.has_missed = entry != nullptr && entry->applied < round_sequence_;
    if (link.last.is_waiting && is_complete_) want_round();
  }
  if (members_.least_applied() >= round_sequence_) return Outcome::kApplied;
  const bool has_keeper = std::ranges::any_of(links_, [](const auto& each) {
    return each.second.is_keeper && !each.second.last.is_stopping;
  });
  if (stored_sequence_ >= round_sequence_ && has_keeper) {
    return is_stored() ? Outcome::kStored : Outcome::kNotStored;
  }
  if (std::ranges::any_of(links_, [](const auto& each) { return !each.second.last.is_stopping; })) {
    want_round();
  }
  return Outcome::kRepeat;
}

void BarrierRounds::await(NodeId node, Link& link) {
  if (!std::exchange(link.is_awaited, true)) awaited_++;
  link.is_due = true;
  due_.push_back(node);
}

void BarrierRounds::stop_awaiting(Link& link) {
  if (std::exchange(link.is_awaited, false)) awaited_--;
}

// A node that is not connected gets another barrier when it reconnects.
void BarrierRounds::send(NodeId node, Link& link) {
  // Tombstones are stored for it from here on, so only its older copies stay suspect.
  if (const auto* const entry = members_.find(node);
      entry != nullptr && entry->member.is_written_off() && state_.peer_of(node)) {
    const Version now = std::max(state_.clock().stamp(), entry->member.written_off);
    members_.merge({.node = node, .suspect_to = now});
  }
  Barrier barrier{.number = ++last_number_, .round = round_};
  link.member_change =
      members_.list_changes(link.member_change, kBarrierMembersMax, barrier.members);
  Tombstones& tombstones = state_.tombstones();
  uint64_t until = link.is_keeper ? stored_sequence_ : 0;
  if (link.last.wants_all) until = tombstones.last_sequence();
  link.kept_sequence =
      tombstones.list_to_keep(link.kept_sequence, until, kBarrierTombstonesMax, barrier.keep);
  link.may_keep_any = link.may_keep_any || !barrier.keep.empty();
  // A journal gets the news of an expiry before it forgets the tombstone.
  const bool has_more_members = link.member_change < members_.last_change();
  while (!has_more_members && !link.releases.empty() &&
         barrier.release.size() < kBarrierTombstonesMax) {
    barrier.release.push_back(link.releases.front());
    link.releases.pop_front();
  }
  barrier.has_more = has_more_members || link.kept_sequence < until || !link.releases.empty();
  barrier.has_all = link.last.wants_all && !barrier.has_more;
  barrier.is_complete = is_complete_ && link.has_finished_round && !barrier.has_more;
  link.in_flight = barrier.number;
  link.sent_ns = state_.now_ns();
  link.is_due = barrier.has_more;
  channel_.send(node, Topic::kDeletes, encode(barrier).bytes());
}

bool BarrierRounds::will_be_missed() const {
  return std::ranges::any_of(members_.all(), [this](const auto& each) {
    if (!each.second.member.needs_tombstones()) return false;
    const auto link = links_.find(each.first);
    return link == links_.end() || link->second.has_missed || link->second.last.is_stopping;
  });
}

// The live nodes with the lowest numbers, so that a restarted directory knows whom to wait for.
// Nodes without a journal fill up, and keep the tombstones in memory.
void BarrierRounds::choose_keepers() {
  size_t chosen = 0;
  for (const bool with_journal : {true, false}) {
    for (auto& [node, link] : links_) {
      const Members::Entry* const entry = members_.find(node);
      if ((entry != nullptr && entry->member.has_journal) != with_journal) continue;
      link.is_keeper = chosen < kKeepers && !link.last.is_stopping;
      if (link.is_keeper) chosen++;
    }
  }
}

void BarrierRounds::forget_dead_nodes() {
  for (auto link = links_.begin(); link != links_.end();) {
    if (state_.is_alive(link->first)) {
      ++link;
      continue;
    }
    stop_awaiting(link->second);
    members_.mark_absent(link->first, state_.clock().stamp());
    link = links_.erase(link);
  }
}

// Where no keeper has a journal, their memory is all there is.
bool BarrierRounds::is_stored() const {
  bool has_journal = false;
  for (const auto& [node, link] : links_) {
    if (!link.is_keeper) continue;
    if (link.last.is_stored) return true;
    const auto entry = members_.all().find(node);
    has_journal =
        has_journal || (entry != members_.all().end() && entry->second.member.has_journal);
  }
  return !has_journal;
}

bool BarrierRounds::is_witness(NodeId node) const {
  const auto found = links_.find(node);
  return found != links_.end() && found->second.last.is_witness;
}

Version BarrierRounds::clock_at(NodeId node, uint64_t time_ns) const {
  const auto found = links_.find(node);
  if (found == links_.end() || found->second.sent_ns < time_ns) return 0;
  const Link& link = found->second;
  return link.last.clock - std::min(link.last.clock, link.sent_ns - time_ns);
}

}  // namespace obj::directory
