// SPDX-License-Identifier: Apache-2.0
#include "directory/wire/replication_codec.hh"

#include <string>
#include <tuple>
#include <type_traits>
#include <variant>

namespace obj::replication {
namespace {

void write_field(ByteWriter& out, bool value) { out.flag(value); }
void write_field(ByteWriter& out, uint32_t value) { out.u32(value); }
void write_field(ByteWriter& out, uint64_t value) { out.u64(value); }
void write_field(ByteWriter& out, const ObjectId& value) { out.id(value); }
void write_field(ByteWriter& out, const std::string& value) { out.text(value); }
template <class Enum>
  requires std::is_enum_v<Enum>
void write_field(ByteWriter& out, Enum value) {
  out.choice(value);
}

void read_field(ByteReader& in, bool& value) { value = in.flag(); }
void read_field(ByteReader& in, uint32_t& value) { value = in.u32(); }
void read_field(ByteReader& in, uint64_t& value) { value = in.u64(); }
void read_field(ByteReader& in, ObjectId& value) { value = in.id(); }
void read_field(ByteReader& in, std::string& value) { value = in.text(kDomainBytesMax); }
template <class Enum>
  requires std::is_enum_v<Enum>
void read_field(ByteReader& in, Enum& value) {
  value = in.choice(Enum::kLast);
}

template <class Variant>
void write_message(const Variant& message, ByteWriter& out) {
  out.u8(static_cast<uint8_t>(message.index()));
  const auto write_all = [&](const auto&... field) { (write_field(out, field), ...); };
  std::visit([&](const auto& each) { std::apply(write_all, each.fields(each)); }, message);
}

template <class Variant, size_t kIndex = 0>
void read_message(size_t index, ByteReader& in, Variant& message) {
  if constexpr (kIndex == std::variant_size_v<Variant>) {
    in.fail();
  } else if (index == kIndex) {
    auto& each = message.template emplace<kIndex>();
    std::apply([&](auto&... field) { (read_field(in, field), ...); }, each.fields(each));
  } else {
    read_message<Variant, kIndex + 1>(index, in, message);
  }
}

template <class Variant>
std::optional<std::vector<Variant>> read_batch(std::span<const std::byte> batch) {
  ByteReader in(batch);
  std::vector<Variant> messages;
  while (in.left() > 0) {
    const size_t index = in.u8();
    read_message(index, in, messages.emplace_back());
  }
  if (!in.is_complete()) return std::nullopt;
  return messages;
}

}  // namespace

void encode(const ToDirectory& message, ByteWriter& batch) { write_message(message, batch); }
void encode(const ToNode& message, ByteWriter& batch) { write_message(message, batch); }

std::optional<std::vector<ToDirectory>> decode_to_directory(std::span<const std::byte> batch) {
  return read_batch<ToDirectory>(batch);
}

std::optional<std::vector<ToNode>> decode_to_node(std::span<const std::byte> batch) {
  return read_batch<ToNode>(batch);
}

}  // namespace obj::replication
