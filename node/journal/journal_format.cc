// SPDX-License-Identifier: Apache-2.0
#include "node/journal/journal_format.hh"

#include "base/byte_codec.hh"
#include "node/base/journal.hh"
#include "spill/checksum.hh"

namespace obj {
namespace {

constexpr uint64_t kJournalMagic = 0x4e52554f4a4a424f;  // OBJJOURN
constexpr uint64_t kJournalVersion = 1;
constexpr size_t kJournalHeaderBytes = 16;
constexpr uint32_t kJournalFrameMagic = 0x4d52464f;  // OFRM
constexpr size_t kJournalFrameHeadBytes = 16;
// A rewrite makes frames of about this size, so that damage costs few entries.
constexpr size_t kJournalFrameBytes = 4096;

void write_change(const JournalKey& key, const std::vector<std::byte>* value, ByteWriter& out) {
  out.u8(key.first).id(key.second).flag(value != nullptr);
  if (value != nullptr) out.u16(static_cast<uint16_t>(value->size())).raw(*value);
}

void write_frame(std::span<const std::byte> body, uint64_t offset, ByteWriter& out) {
  out.u32(kJournalFrameMagic).u32(static_cast<uint32_t>(body.size()));
  out.u64(spill_checksum(body, offset)).raw(body);
}

std::optional<std::vector<JournalChange>> read_changes(std::span<const std::byte> body) {
  std::vector<JournalChange> changes;
  ByteReader in(body);
  while (in.left() > 0) {
    JournalChange& change = changes.emplace_back();
    change.key.first = in.u8();
    change.key.second = in.id();
    if (!in.flag()) continue;
    const auto value = in.raw(in.u16());
    if (value.size() > Journal::kValueBytesMax) in.fail();
    change.value.emplace(value.begin(), value.end());
  }
  if (in.has_failed()) return std::nullopt;
  return changes;
}

// Applies the frame at `offset`, and returns its size. 0: no intact frame begins there.
size_t apply_frame(std::span<const std::byte> file, size_t offset, JournalState& state) {
  ByteReader in(file.subspan(offset));
  if (in.u32() != kJournalFrameMagic) return 0;
  const uint32_t body_bytes = in.u32();
  const uint64_t checksum = in.u64();
  const auto body = in.raw(body_bytes);
  if (in.has_failed() || spill_checksum(body, offset) != checksum) return 0;
  auto changes = read_changes(body);
  if (!changes) return 0;
  for (JournalChange& change : *changes) apply_change(std::move(change), state);
  return kJournalFrameHeadBytes + body.size();
}

}  // namespace

void apply_change(JournalChange change, JournalState& state) {
  if (change.value) {
    state[change.key] = std::move(*change.value);
  } else {
    state.erase(change.key);
  }
}

std::vector<std::byte> encode_journal(const JournalState& state) {
  ByteWriter file;
  file.u64(kJournalMagic).u64(kJournalVersion);
  ByteWriter body;
  for (const auto& [key, value] : state) {
    write_change(key, &value, body);
    if (body.size() < kJournalFrameBytes) continue;
    write_frame(body.bytes(), file.size(), file);
    body.clear();
  }
  if (body.size() > 0) write_frame(body.bytes(), file.size(), file);
  return {file.bytes().begin(), file.bytes().end()};
}

std::vector<std::byte> encode_journal_frame(std::span<const JournalChange> changes,
                                            uint64_t offset) {
  ByteWriter body;
  for (const JournalChange& each : changes) {
    write_change(each.key, each.value ? &*each.value : nullptr, body);
  }
  ByteWriter frame;
  write_frame(body.bytes(), offset, frame);
  return {frame.bytes().begin(), frame.bytes().end()};
}

Result<JournalContents> decode_journal(std::span<const std::byte> file) {
  JournalContents contents;
  if (file.empty()) return contents;
  ByteReader header(file);
  if (header.u64() != kJournalMagic) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "it is not a journal of objd"});
  }
  if (header.u64() != kJournalVersion) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "it has the format of another objd"});
  }
  for (size_t offset = kJournalHeaderBytes; offset < file.size();) {
    const size_t frame_bytes = apply_frame(file, offset, contents.state);
    if (frame_bytes == 0) {
      contents.torn_bytes++;
      offset++;
    } else {
      contents.damaged_bytes += std::exchange(contents.torn_bytes, 0);
      offset += frame_bytes;
    }
  }
  return contents;
}

}  // namespace obj
