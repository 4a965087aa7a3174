// SPDX-License-Identifier: Apache-2.0
#include "base/attributes.hh"

#include <array>
#include <cstring>

#include "base/check.hh"
#include "base/object_id.hh"

namespace obj {
namespace {

constexpr uint8_t kCacheByte = 2;
constexpr uint8_t kDurableExtension = 1 | kRequiredExtension;
constexpr uint8_t kOwnerExtension = 2;
constexpr uint8_t kReplacingExtension = 3;
constexpr uint8_t kModeExtension = 4;

std::string_view characters_of(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

bool read_extensions(std::span<const std::byte> bytes, Attributes& attributes) {
  ByteReader in(bytes);
  std::string unknown;
  for (int previous = 0; in.left() > 0;) {
    const auto rest = bytes.last(in.left());
    const uint8_t tag = in.u8();
    const auto value = in.raw(in.u8());
    const size_t value_bytes = value.size();
    const int number = tag % kRequiredExtension;
    if (in.has_failed() || number <= std::exchange(previous, number)) return false;
    if (tag == kDurableExtension && value_bytes == 0) {
      attributes.is_durable = true;
    } else if (tag == kOwnerExtension && value_bytes == sizeof(UserId)) {
      attributes.owner = ByteReader(value).u32();
      if (attributes.owner == kNoUser) return false;
    } else if (tag == kReplacingExtension && value_bytes == 0) {
      attributes.is_replacing = true;
    } else if (tag == kModeExtension && value_bytes == sizeof attributes.mode) {
      attributes.mode = ByteReader(value).u16();
      if (attributes.mode == 0) return false;
    } else if (tag >= kRequiredExtension || number <= kModeExtension) {
      return false;
    } else {
      unknown += characters_of(rest.first(kExtensionHeadBytes + value_bytes));
    }
  }
  attributes.unknown_extensions = RareBytes(std::move(unknown));
  return true;
}

}  // namespace

ScopeId scope_id_of(std::string_view name) {
  const ObjectId id = object_id_from_name(name);
  const ScopeId scope = ByteReader(std::as_bytes(std::span(id.bytes))).u64();
  return scope == kNoScope ? 1 : scope;
}

bool Attributes::is_valid() const {
  const bool has_valid_replicas =
      replicas == 1 || (replicas > 1 && replicas <= kReplicasMax && retention == Retention::kKeep);
  return has_valid_replicas && (!is_durable || retention == Retention::kKeep) &&
         ttl_ms <= kTtlMsMax && name.size() <= kNameBytesMax &&
         extensions_bytes(*this) <= kExtensionsBytesMax;
}

AttributesRef::AttributesRef(Attributes attributes)
    : shared_(attributes == defaults() ? nullptr : new Shared{.value = std::move(attributes)}) {}

// The table keeps a reference to each of its entries for good.
AttributesRef AttributesRef::of_owner(UserId owner) {
  if (owner == kNoUser) return {};
  static std::array<std::atomic<Shared*>, 251> by_owner{};
  std::atomic<Shared*>& entry = by_owner.at(owner % by_owner.size());
  AttributesRef result;
  // Pairs with the exchange below.
  Shared* known = entry.load(std::memory_order_acquire);
  if (known != nullptr && known->value.owner == owner) {
    result.shared_ = known;
  } else {
    result = AttributesRef({.owner = owner});
    if (known != nullptr || !entry.compare_exchange_strong(known, result.shared_)) return result;
  }
  result.shared_->references.fetch_add(1, std::memory_order_relaxed);
  return result;
}

const Attributes& AttributesRef::defaults() {
  static const Attributes kDefaults;
  return kDefaults;
}

void AttributesRef::release() noexcept {
  // Pairs with the same operation of the other owners: their reads precede the delete.
  if (shared_->references.fetch_sub(1, std::memory_order_acq_rel) == 1) delete shared_;
}

void encode_attributes(const AttributesRef& attributes, ByteWriter& out) {
  if (!attributes) return;
  OBJ_CHECK(attributes->is_valid());
  // One append for the fixed fields, because an empty writer would grow for each of them.
  const uint8_t former = attributes->former_flags;
  const uint8_t bytes[] = {attributes.is_cache() ? kCacheByte : static_cast<uint8_t>(former & 1),
                           static_cast<uint8_t>(former >> 1), attributes->replicas,
                           static_cast<uint8_t>(extensions_bytes(*attributes))};
  std::array<std::byte, kAttributesFixedBytes> fixed{};
  std::memcpy(fixed.data(), bytes, sizeof bytes);
  std::memcpy(&fixed[4], &attributes->scope, sizeof attributes->scope);
  std::memcpy(&fixed[12], &attributes->ttl_ms, sizeof attributes->ttl_ms);
  out.raw(fixed);
  if (attributes->is_durable) out.u8(kDurableExtension).u8(0);
  if (attributes->owner != kNoUser)
    out.u8(kOwnerExtension).u8(sizeof(UserId)).u32(attributes->owner);
  if (attributes->is_replacing) out.u8(kReplacingExtension).u8(0);
  if (attributes->mode != 0) out.u8(kModeExtension).u8(sizeof(uint16_t)).u16(attributes->mode);
  out.raw(std::as_bytes(std::span(attributes->unknown_extensions.view())));
  out.raw(std::as_bytes(std::span(attributes->name)));
}

std::optional<AttributesRef> decode_attributes(std::span<const std::byte> bytes, UserId owner) {
  if (bytes.empty()) return AttributesRef::of_owner(owner);
  ByteReader in(bytes);
  Attributes attributes;
  const uint8_t retention = in.u8();
  if (retention > kCacheByte) return std::nullopt;
  if (retention == kCacheByte) attributes.retention = Retention::kCache;
  attributes.former_flags = static_cast<uint8_t>((retention & 1) | (in.flag() ? 2 : 0));
  attributes.replicas = in.u8();
  const size_t extension_bytes = in.u8();
  attributes.scope = in.u64();
  attributes.ttl_ms = in.u64();
  if (!read_extensions(in.raw(extension_bytes), attributes) || in.has_failed()) return std::nullopt;
  attributes.name = characters_of(in.raw(in.left()));
  if (attributes == Attributes{}) return std::nullopt;
  if (owner != kNoUser) attributes.owner = owner;
  if (!attributes.is_valid()) return std::nullopt;
  if (attributes == Attributes{.owner = attributes.owner})
    return AttributesRef::of_owner(attributes.owner);
  return AttributesRef(std::move(attributes));
}

void write_attributes(const AttributesRef& attributes, ByteWriter& out) {
  out.u16(static_cast<uint16_t>(encoded_bytes(attributes)));
  encode_attributes(attributes, out);
}

AttributesRef read_attributes(ByteReader& in) {
  const size_t length = in.u16();
  auto attributes = decode_attributes(in.raw(length));
  if (attributes) return std::move(*attributes);
  in.fail();
  return {};
}

}  // namespace obj
