// SPDX-License-Identifier: Apache-2.0
#include "base/attributes.hh"

#include "base/check.hh"
#include "base/object_id.hh"

namespace obj {

ScopeId scope_id_of(std::string_view name) {
  const ObjectId id = object_id_from_name(name);
  const ScopeId scope = ByteReader(std::as_bytes(std::span(id.bytes))).u64();
  return scope == kNoScope ? 1 : scope;
}

bool Attributes::is_valid() const {
  const bool has_valid_replicas =
      replicas == 1 || (replicas > 1 && replicas <= kReplicasMax && retention == Retention::kKeep);
  return has_valid_replicas && ttl_ms <= kTtlMsMax && name.size() <= kNameBytesMax;
}

AttributesRef::AttributesRef(Attributes attributes)
    : shared_(attributes == defaults() ? nullptr : new Shared{.value = std::move(attributes)}) {}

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
  out.choice(attributes->retention).flag(attributes->is_exclusive).u8(attributes->replicas).u8(0);
  out.u64(attributes->scope).u64(attributes->ttl_ms);
  out.raw(std::as_bytes(std::span(attributes->name)));
}

std::optional<AttributesRef> decode_attributes(std::span<const std::byte> bytes) {
  if (bytes.empty()) return AttributesRef{};
  ByteReader in(bytes);
  Attributes attributes;
  attributes.retention = in.choice(Retention::kCache);
  attributes.is_exclusive = in.flag();
  attributes.replicas = in.u8();
  const uint8_t reserved = in.u8();
  attributes.scope = in.u64();
  attributes.ttl_ms = in.u64();
  if (in.has_failed() || reserved != 0) return std::nullopt;
  const auto name = in.raw(in.left());
  attributes.name.assign(reinterpret_cast<const char*>(name.data()), name.size());
  if (!attributes.is_valid() || attributes == Attributes{}) return std::nullopt;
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
