// SPDX-License-Identifier: Apache-2.0
// directory/barrier.hh -- the two messages of Topic::kDeletes. See docs/internals/deletes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/byte_codec.hh"
#include "directory/member.hh"
#include "directory/tombstone.hh"

namespace obj::directory {

// Of each list in one message.
inline constexpr size_t kBarrierTombstonesMax = 800;
inline constexpr size_t kBarrierMembersMax = 200;

// From a directory to a node.
struct Barrier {
  uint64_t number = 0;       // 0: only shows that the directory is alive, and is not acknowledged
  bool has_more = false;     // another one follows the ack, which therefore waits for nothing
  bool has_all = false;      // the node has been sent every tombstone, as it wanted
  bool is_complete = false;  // the directory knows all deletes from before the node connected
  std::vector<Member> members{};
  std::vector<Tombstone> keep{};
  std::vector<Tombstone> release{};
  Version round = 0;  // when its round began; the same for all nodes

  friend bool operator==(const Barrier&, const Barrier&) = default;
};

// From a node to a directory.
struct BarrierAck {
  uint64_t number = 0;       // 0: unasked, after connecting or to ask for a barrier
  Version clock = 0;         // the node's, when the barrier arrived
  bool has_more = false;     // send another barrier; the next two flags mean nothing yet
  bool is_applied = false;   // no copy that a tombstone covers can return from this node
  bool is_stored = false;    // what it was told to keep is durable
  bool wants_all = false;    // it may have records that it has not reported
  bool is_waiting = false;   // for Barrier::is_complete, and withholds its records
  bool has_history = false;  // it knew members before it met this directory
  bool is_witness = false;   // it has been running since it heard of all deletes
  bool is_stopping = false;
  // What the node has stored, and this directory may lack.
  std::vector<Member> members{};
  std::vector<Tombstone> tombstones{};

  friend bool operator==(const BarrierAck&, const BarrierAck&) = default;
};

// Journals store these two encodings.
void encode(const Tombstone& tombstone, ByteWriter& out);
void encode(const Member& member, ByteWriter& out);
Tombstone decode_tombstone(ByteReader& in);
Member decode_member(ByteReader& in);

// REQUIRES: the lists are within their limits.
ByteWriter encode(const Barrier& barrier);
ByteWriter encode(const BarrierAck& ack);
// Nothing: the bytes are malformed.
std::optional<Barrier> decode_barrier(std::span<const std::byte> bytes);
std::optional<BarrierAck> decode_barrier_ack(std::span<const std::byte> bytes);

}  // namespace obj::directory
