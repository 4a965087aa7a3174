// SPDX-License-Identifier: Apache-2.0
// directory/member.hh -- what the cluster remembers of a node that has ever registered. See
// docs/internals/deletes.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <tuple>

#include "base/version_clock.hh"
#include "directory/location.hh"

namespace obj::directory {

// The numbers are stored.
enum class Presence : uint8_t {
  kPresent = 0,
  kAbsent = 1,  // it may return with objects
  kLeft = 2,    // it has stopped, and had no storage
};

// Records of further nodes are ignored.
inline constexpr size_t kMembersMax = size_t{1} << 16;

// Nodes and directories exchange these records, and merge() gives the same result in any order.
struct Member {
  NodeId node = kNoNode;
  Presence presence = Presence::kPresent;
  bool has_journal = false;
  Version changed = 0;  // when the two fields above were set

  // Tombstones have expired that it may have needed for its copies of these versions.
  Version suspect_from = 0;
  Version suspect_to = 0;
  // When the cluster stopped storing tombstones for it. Its return sets a later suspect_to.
  Version written_off = 0;
  // The node has dealt with its suspect copies up to this version.
  Version cleared = 0;

  bool is_written_off() const { return written_off > suspect_to; }
  bool has_suspects() const { return std::max(suspect_to, written_off) > cleared; }
  bool is_suspect(Version put) const {
    return is_written_off() || (has_suspects() && suspect_from <= put && put <= suspect_to);
  }
  bool needs_tombstones() const { return presence != Presence::kLeft && !is_written_off(); }

  // True: it has changed. REQUIRES: the same node.
  bool merge(Member other) {
    const Member before = *this;
    if (std::tie(other.changed, other.presence, other.has_journal) >
        std::tie(changed, presence, has_journal)) {
      presence = other.presence;
      has_journal = other.has_journal;
      changed = other.changed;
    }
    cleared = other.cleared = std::max(cleared, other.cleared);
    suspect_from = std::min(has_suspects() ? suspect_from : UINT64_MAX,
                            other.has_suspects() ? other.suspect_from : UINT64_MAX);
    suspect_to = std::max(suspect_to, other.suspect_to);
    written_off = std::max(written_off, other.written_off);
    if (!has_suspects()) suspect_from = 0;
    return *this != before;
  }

  friend bool operator==(const Member&, const Member&) = default;
};

}  // namespace obj::directory
