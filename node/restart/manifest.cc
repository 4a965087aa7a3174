// SPDX-License-Identifier: Apache-2.0
#include "node/restart/manifest.hh"

#include <algorithm>
#include <iterator>
#include <utility>

#include "spill/checksum.hh"

namespace obj::manifest {
namespace {

// A frame stays in the cache while it is summed and written.
constexpr size_t kFrameBytes = size_t{256} << 10;

uint64_t checksum_of(Frame kind, std::span<const std::byte> body, uint64_t before) {
  return spill_checksum(body, before + static_cast<uint32_t>(kind));
}

}  // namespace

Writer::Writer(Sink sink) : sink_(std::move(sink)) {
  sink_(ByteWriter().u64(kMagic).u64(kProtocol).bytes());
}

void Writer::add(const Message& message) {
  begin(Frame::kMessages);
  write_message(body_, message);
}

void Writer::add(const SavedObject& object) {
  begin(Frame::kObjects);
  write_field(body_, object);
}

void Writer::finish() {
  begin(Frame::kEnd);
  flush();
}

void Writer::begin(Frame kind) {
  if (body_.size() > 0 && (kind != kind_ || body_.size() >= kFrameBytes)) flush();
  kind_ = kind;
}

void Writer::flush() {
  checksum_ = checksum_of(kind_, body_.bytes(), checksum_);
  ByteWriter head;
  head.u32(static_cast<uint32_t>(kind_)).u32(static_cast<uint32_t>(body_.size())).u64(checksum_);
  sink_(head.bytes());
  sink_(body_.bytes());
  body_.clear();
}

std::expected<Reader, std::string> Reader::open(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  if (in.u64() != kMagic) return std::unexpected("it is no manifest of objd");
  uint64_t checksum = in.u64();
  if (checksum != kProtocol) {
    const auto theirs = static_cast<uint16_t>(checksum);
    return std::unexpected(why_refused("the running objd", theirs, "the new one"));
  }
  Reader reader;
  while (true) {
    const auto kind = static_cast<Frame>(in.u32());
    const uint32_t size_bytes = in.u32();
    const uint64_t stated = in.u64();
    const std::span<const std::byte> body = in.raw(size_bytes);
    if (in.has_failed()) return std::unexpected("it is cut short");
    checksum = checksum_of(kind, body, checksum);
    if (checksum != stated) return std::unexpected("its checksum is wrong");
    if (kind == Frame::kEnd) return reader;
    if (kind == Frame::kObjects) reader.objects_.push_back(body);
    if (kind != Frame::kMessages) continue;
    auto batch = decode_batch<Message>(body);
    if (!batch) return std::unexpected("it has a message that this objd cannot read");
    std::ranges::move(*batch, std::back_inserter(reader.messages_));
  }
}

bool Reader::read_objects(const std::function<bool(const SavedObject&)>& take,
                          const std::function<void(const SavedObject&)>& expect) const {
  constexpr size_t kAhead = 16;
  std::vector<SavedObject> ahead;
  for (const std::span<const std::byte> body : objects_) {
    for (ByteReader in(body); in.left() > 0; ahead.clear()) {
      while (in.left() > 0 && ahead.size() < kAhead) {
        read_field(in, ahead.emplace_back());
        if (in.has_failed()) return false;
        expect(ahead.back());
      }
      if (!std::ranges::all_of(ahead, std::cref(take))) return false;
    }
  }
  return true;
}

}  // namespace obj::manifest
