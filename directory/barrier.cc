// SPDX-License-Identifier: Apache-2.0
#include "directory/barrier.hh"

#include <utility>

namespace obj::directory {
namespace {

template <class Item>
void encode_barrier_list(const std::vector<Item>& items, ByteWriter& out) {
  out.u16(static_cast<uint16_t>(items.size()));
  for (const Item& item : items) encode(item, out);
}

template <class Item>
std::vector<Item> decode_barrier_list(ByteReader& in, size_t count_max,
                                      Item (*decode_item)(ByteReader&)) {
  const size_t count = in.u16();
  if (count > count_max) in.fail();
  std::vector<Item> items;
  while (items.size() < count && !in.has_failed()) items.push_back(decode_item(in));
  return items;
}

// No clock could pass a greater version.
Version decode_version(ByteReader& in) {
  const Version version = in.u64();
  if (version > VersionClock::kObservedMax) in.fail();
  return version;
}

}  // namespace

void encode(const Tombstone& tombstone, ByteWriter& out) {
  out.id(tombstone.id).u64(tombstone.version).u64(tombstone.spared);
}

void encode(const Member& member, ByteWriter& out) {
  out.u32(member.node).choice(member.presence).flag(member.has_journal).u64(member.changed);
  out.u64(member.suspect_from).u64(member.suspect_to).u64(member.written_off).u64(member.cleared);
}

Tombstone decode_tombstone(ByteReader& in) {
  return {.id = in.id(), .version = decode_version(in), .spared = decode_version(in)};
}

Member decode_member(ByteReader& in) {
  const Member member{.node = in.u32(),
                      .presence = in.choice(Presence::kLeft),
                      .has_journal = in.flag(),
                      .changed = decode_version(in),
                      .suspect_from = decode_version(in),
                      .suspect_to = decode_version(in),
                      .written_off = decode_version(in),
                      .cleared = decode_version(in)};
  if (member.node == kNoNode) in.fail();
  return member;
}

ByteWriter encode(const Barrier& barrier) {
  ByteWriter out;
  out.u64(barrier.number).flag(barrier.has_more).flag(barrier.has_all).flag(barrier.is_complete);
  encode_barrier_list(barrier.members, out);
  encode_barrier_list(barrier.keep, out);
  encode_barrier_list(barrier.release, out);
  out.u64(barrier.round);
  return out;
}

ByteWriter encode(const BarrierAck& ack) {
  ByteWriter out;
  out.u64(ack.number).u64(ack.clock).flag(ack.has_more).flag(ack.is_applied).flag(ack.is_stored);
  out.flag(ack.wants_all).flag(ack.is_waiting).flag(ack.has_history).flag(ack.is_witness);
  out.flag(ack.is_stopping);
  encode_barrier_list(ack.members, out);
  encode_barrier_list(ack.tombstones, out);
  return out;
}

std::optional<Barrier> decode_barrier(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  Barrier barrier{.number = in.u64(),
                  .has_more = in.flag(),
                  .has_all = in.flag(),
                  .is_complete = in.flag(),
                  .members = decode_barrier_list(in, kBarrierMembersMax, decode_member),
                  .keep = decode_barrier_list(in, kBarrierTombstonesMax, decode_tombstone),
                  .release = decode_barrier_list(in, kBarrierTombstonesMax, decode_tombstone),
                  .round = decode_version(in)};
  return in.is_complete() ? std::optional(std::move(barrier)) : std::nullopt;
}

std::optional<BarrierAck> decode_barrier_ack(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  BarrierAck ack{.number = in.u64(),
                 .clock = decode_version(in),
                 .has_more = in.flag(),
                 .is_applied = in.flag(),
                 .is_stored = in.flag(),
                 .wants_all = in.flag(),
                 .is_waiting = in.flag(),
                 .has_history = in.flag(),
                 .is_witness = in.flag(),
                 .is_stopping = in.flag(),
                 .members = decode_barrier_list(in, kBarrierMembersMax, decode_member),
                 .tombstones = decode_barrier_list(in, kBarrierTombstonesMax, decode_tombstone)};
  return in.is_complete() ? std::optional(std::move(ack)) : std::nullopt;
}

}  // namespace obj::directory
