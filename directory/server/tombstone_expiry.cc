// SPDX-License-Identifier: Apache-2.0
#include "directory/server/tombstone_expiry.hh"

#include <algorithm>
#include <cstddef>

namespace obj::directory {
namespace {

// Takes tombstones whose round has ended, up to a number.
struct DroppedTombstones {
  BarrierRounds& rounds;
  uint64_t finished_sequence;
  size_t left;
  uint64_t last_sequence = 0;
  Version greatest_version = 0;

  bool take(const Tombstones::Entry& entry) {
    if (left == 0 || entry.sequence > finished_sequence) return false;
    left--;
    last_sequence = entry.sequence;
    greatest_version = std::max(greatest_version, entry.tombstone.version);
    if (entry.is_kept) rounds.release(entry.tombstone);
    return true;
  }
};

// An applied tombstone stays for a lease, for pulls of nodes that query another directory.
void expire_by_age(DirectoryState& state, BarrierRounds& rounds) {
  constexpr size_t kAtOnce = size_t{1} << 16;
  const uint64_t lease_ns = uint64_t{state.options().lease_ms} * 1'000'000;
  const uint64_t retention_ns = uint64_t{state.options().tombstone_retention_s} * 1'000'000'000;
  const uint64_t applied = state.rebuilding() ? 0 : state.members().least_applied();
  DroppedTombstones dropped{rounds, state.tombstones().finished_sequence(), kAtOnce};
  state.tombstones().drop_oldest([&](const Tombstones::Entry& entry) {
    const uint64_t age_ns = state.now_ns() - entry.since_ns;
    const bool is_needless = entry.sequence <= applied && age_ns >= lease_ns;
    return (is_needless || (age_ns >= retention_ns && state.is_settled())) && dropped.take(entry);
  });
  state.members().write_off(dropped.last_sequence, state.clock().now());
}

// An eighth goes at a time, because the first pass looks at all.
void expire_by_count(DirectoryState& state, BarrierRounds& rounds) {
  Tombstones& tombstones = state.tombstones();
  Members& members = state.members();
  const size_t limit = state.options().tombstones_max;
  if (tombstones.size() <= limit) return;
  DroppedTombstones unneeded{rounds, tombstones.finished_sequence(),
                             tombstones.size() - limit + limit / 8};
  tombstones.drop_each([&](const Tombstones::Entry& entry) {
    return !members.may_be_held(entry.tombstone.id) && unneeded.take(entry);
  });
  const uint64_t two_leases_ns = uint64_t{state.options().lease_ms} * 2'000'000;
  members.suspect_unreported(unneeded.last_sequence, unneeded.greatest_version, two_leases_ns,
                             state.clock().now());
  if (tombstones.size() <= limit) return;
  DroppedTombstones needed{rounds, tombstones.finished_sequence(), unneeded.left};
  tombstones.drop_oldest([&](const Tombstones::Entry& entry) { return needed.take(entry); });
  members.write_off(needed.last_sequence, state.clock().now());
}

}  // namespace

void expire_tombstones(DirectoryState& state, BarrierRounds& rounds) {
  if (state.tombstones().size() == 0) return;
  expire_by_age(state, rounds);
  expire_by_count(state, rounds);
}

}  // namespace obj::directory
