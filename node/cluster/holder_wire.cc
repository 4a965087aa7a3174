// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/holder_wire.hh"

#include "base/attributes.hh"
#include "node/cluster/locations.hh"

namespace obj::holder_wire {
namespace {

using directory::CopyState;

constexpr uint32_t kMagic = 0x484e4a4f;  // "OJNH" as bytes

void write_entry(const Entry& entry, ByteWriter& out) {
  out.id(entry.id).flag(entry.is_held);
  if (!entry.is_held) return;
  const directory::ObjectShape& shape = entry.shape;
  out.u64(shape.data_bytes).u32(shape.metadata_bytes).u32(shape.origin).u64(shape.version);
  write_attributes(shape.attributes, out);
  out.u64(entry.copy.offset)
      .u64(entry.copy.generation)
      .u32(entry.copy.slot)
      .choice(entry.copy.state);
}

bool is_possible(const Entry& entry) {
  const directory::Copy& copy = entry.copy;
  return entry.shape.data_bytes <= kDataBytesMax && entry.shape.metadata_bytes <= INT32_MAX &&
         entry.shape.version <= VersionClock::kObservedMax && copy.offset <= kDataBytesMax &&
         copy.generation <= directory::kCopyGenerationMax &&
         (copy.state == CopyState::kSpilled) == (copy.slot == directory::kSpilledSlot);
}

Entry read_entry(ByteReader& in, bool is_answer) {
  Entry entry{.id = in.id(), .is_held = in.flag()};
  if (!entry.is_held) return entry;
  entry.shape = {.data_bytes = in.u64(),
                 .metadata_bytes = in.u32(),
                 .origin = in.u32(),
                 .version = in.u64(),
                 .attributes = read_attributes(in)};
  entry.copy = {.offset = in.u64(),
                .generation = in.u64(),
                .slot = in.u32(),
                .state = in.choice(CopyState::kSpilled)};
  if (!is_answer || !is_possible(entry)) in.fail();
  return entry;
}

}  // namespace

bool has_magic(std::span<const std::byte> bytes) { return ByteReader(bytes).u32() == kMagic; }

ByteWriter encode(const Message& message) {
  ByteWriter out;
  out.u32(kMagic).flag(message.is_answer).u64(message.cookie);
  out.u32(message.holder.node).u64(message.holder.incarnation).u64(message.clock);
  out.u16(static_cast<uint16_t>(message.entries.size()));
  for (const Entry& entry : message.entries) write_entry(entry, out);
  return out;
}

std::optional<Message> decode(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  if (in.u32() != kMagic) return std::nullopt;
  Message message{.is_answer = in.flag(),
                  .cookie = in.u64(),
                  .holder = {in.u32(), in.u64()},
                  .clock = in.u64()};
  const size_t count = in.u16();
  if (count > kEntriesMax) return std::nullopt;
  for (size_t i = 0; i < count; i++) message.entries.push_back(read_entry(in, message.is_answer));
  if (!in.is_complete()) return std::nullopt;
  return message;
}

}  // namespace obj::holder_wire
