// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_manifest.cc -- the manifest of a restart, with any frames and right checksums.
//
// The input is the number of a bit as u16, then frames: a kind as u8, the length as u16, the body.
// What a reader accepts does not change when it is handed on. With that bit changed it is refused.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "base/byte_codec.hh"
#include "base/check.hh"
#include "node/restart/manifest.hh"
#include "spill/checksum.hh"
#include "tests/fuzz/fuzz_input.hh"

namespace obj::manifest {
namespace {

using Bytes = std::vector<std::byte>;

// A struct grows by the fields that the input has left out, and must stay below 64 KiB.
constexpr size_t kInputBytesMax = 8192;

Bytes framed(FuzzInput input) {
  ByteWriter out;
  out.u64(kMagic).u64(kProtocol);
  uint64_t checksum = kProtocol;
  for (Frame kind = Frame::kMessages; kind != Frame::kEnd;) {
    kind = input.is_empty() ? Frame::kEnd : static_cast<Frame>(input.below(4));
    const auto body = std::as_bytes(input.take_bytes(input.take<uint16_t>()));
    checksum = spill_checksum(body, checksum + static_cast<uint32_t>(kind));
    out.u32(static_cast<uint32_t>(kind)).u32(static_cast<uint32_t>(body.size()));
    out.u64(checksum).raw(body);
  }
  return {out.bytes().begin(), out.bytes().end()};
}

template <class... Kinds>
void copy_messages(const Reader& reader, Writer& writer, const std::variant<Kinds...>& /*kinds*/) {
  const auto copy = [&writer](const auto& messages) {
    for (const auto& message : messages) writer.add(Message(message));
  };
  (copy(reader.all<Kinds>()), ...);
}

// Nothing: the reader has refused the bytes.
std::optional<Bytes> handed_on(std::span<const std::byte> bytes) {
  const auto reader = Reader::open(bytes);
  if (!reader) return std::nullopt;
  Bytes copy;
  Writer writer([&copy](std::span<const std::byte> more) {
    copy.insert(copy.end(), more.begin(), more.end());
  });
  copy_messages(*reader, writer, Message{});
  size_t expected = 0;
  size_t taken = 0;
  const auto take = [&](const SavedObject& object) {
    OBJ_CHECK(taken < expected && object.state <= SavedObject::State::kLast);
    taken++;
    writer.add(object);
    return true;
  };
  if (!reader->read_objects(take, [&](const SavedObject&) { expected++; })) return std::nullopt;
  OBJ_CHECK(taken == expected);
  writer.finish();
  return copy;
}

void check(FuzzInput input) {
  (void)handed_on(std::as_bytes(input.rest()));
  const auto bit = input.take<uint16_t>();
  Bytes bytes = framed(input);
  const std::optional<Bytes> copy = handed_on(bytes);
  if (!copy) return;
  // A field that the input has left out has its default, which may be invalid once it is written.
  const std::optional<Bytes> second = handed_on(*copy);
  OBJ_CHECK(!second || second == copy);
  bytes[bit / 8U % bytes.size()] ^= std::byte{1} << (bit % 8);
  OBJ_CHECK(!Reader::open(bytes).has_value());
}

}  // namespace
}  // namespace obj::manifest

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  obj::manifest::check({data, std::min(size_bytes, obj::manifest::kInputBytesMax)});
  return 0;
}
