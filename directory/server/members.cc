// SPDX-License-Identifier: Apache-2.0
#include "directory/server/members.hh"

#include <algorithm>

#include "base/log.hh"

namespace obj::directory {

Members::Entry* Members::find(NodeId node) {
  const auto found = entries_.find(node);
  return found == entries_.end() ? nullptr : &found->second;
}

void Members::merge(const Member& member) {
  const bool is_new = !entries_.contains(member.node);
  if (is_new && entries_.size() >= kMembersMax) return;
  Entry& entry = entries_[member.node];
  entry.member.node = member.node;
  const bool had_suspects = entry.member.has_suspects();
  if (!entry.member.merge(member) && !is_new) return;
  if (had_suspects) with_suspects_--;
  if (entry.member.has_suspects()) with_suspects_++;
  changes_.erase(entry.change);
  entry.change = ++last_change_;
  changes_.emplace(entry.change, member.node);
}

void Members::mark_absent(NodeId node, Version now) {
  const Entry* const entry = find(node);
  if (entry == nullptr || entry->member.presence != Presence::kPresent) return;
  Member absent = entry->member;
  absent.presence = Presence::kAbsent;
  absent.changed = std::max(now, absent.changed);
  merge(absent);
}

uint64_t Members::list_changes(uint64_t after, size_t count_max, std::vector<Member>& out) const {
  for (auto change = changes_.upper_bound(after); change != changes_.end(); ++change) {
    if (out.size() == count_max) return change->first - 1;
    out.push_back(entries_.at(change->second).member);
  }
  return last_change_;
}

uint64_t Members::least_applied() const {
  uint64_t least = UINT64_MAX;
  for (const auto& [node, entry] : entries_) {
    if (entry.member.needs_tombstones()) least = std::min(least, entry.applied);
  }
  return least;
}

void Members::write_off(uint64_t sequence, Version now) {
  for (const auto& [node, entry] : entries_) {
    if (lacks(entry, sequence)) write_off(entry.member, now);
  }
}

void Members::write_off(const Member& member, Version now) {
  log::warn("member_written_off",
            {{"node", member.node},
             {"why", "tombstones that it has missed have expired"},
             {"note", "if it returns, it withholds the objects that no other node confirms"}});
  merge({.node = member.node, .written_off = std::max(now, member.suspect_to + 1)});
}

void Members::suspect_unreported(uint64_t sequence, Version version, uint64_t margin_ns,
                                 Version now) {
  for (const auto& [node, entry] : entries_) {
    if (!lacks(entry, sequence)) continue;
    const Version from = entry.member.changed - std::min(entry.member.changed, margin_ns);
    if (entry.are_copies_known) {
      merge({.node = node, .suspect_from = from, .suspect_to = version});
    } else {
      write_off(entry.member, now);
    }
  }
}

bool Members::is_suspect(NodeId holder, Version put) const {
  if (with_suspects_ == 0) return false;
  const auto found = entries_.find(holder);
  return found != entries_.end() && found->second.member.is_suspect(put);
}

void Members::note_held(const ObjectId& id) {
  held_.resize(kHeldBits);
  held_[hash(id, seed_) % kHeldBits] = true;
}

bool Members::may_be_held(const ObjectId& id) const {
  return !held_.empty() && held_[hash(id, seed_) % kHeldBits];
}

}  // namespace obj::directory
