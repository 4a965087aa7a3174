// SPDX-License-Identifier: Apache-2.0
// base/attributes.hh -- the options of a put. Every copy of the object carries them.
#pragma once

#include <atomic>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/access.hh"
#include "base/byte_codec.hh"

namespace obj {

// When objd may drop an object that nobody has deleted.
enum class Retention : uint8_t {
  kKeep,   // never
  kCache,  // from memory, and from storage when that is full
};

inline constexpr size_t kNameBytesMax = 1024;
inline constexpr uint32_t kReplicasMax = 16;
// A hundred years, so that version + TTL cannot overflow.
inline constexpr uint64_t kTtlMsMax = uint64_t{100} * 365 * 24 * 3600 * 1000;

using ScopeId = uint64_t;
inline constexpr ScopeId kNoScope = 0;
// Never kNoScope.
ScopeId scope_id_of(std::string_view name);

// Bytes that nearly all objects lack, in one pointer.
class RareBytes {
 public:
  RareBytes() = default;
  explicit RareBytes(std::string bytes)
      : bytes_(bytes.empty() ? nullptr : std::make_unique<std::string>(std::move(bytes))) {}
  RareBytes(const RareBytes& other) : RareBytes(std::string(other.view())) {}
  RareBytes(RareBytes&&) = default;
  RareBytes& operator=(RareBytes other) noexcept {
    bytes_ = std::move(other.bytes_);
    return *this;
  }

  std::string_view view() const { return bytes_ ? std::string_view(*bytes_) : std::string_view(); }
  size_t size() const { return view().size(); }
  friend bool operator==(const RareBytes& left, const RareBytes& right) {
    return left.view() == right.view();
  }

 private:
  std::unique_ptr<std::string> bytes_;
};

// Every named object pays for each byte here, on its node and in the directory.
struct Attributes {
  Retention retention = Retention::kKeep;
  // What a record of release 0.5 or earlier has in two bytes that now mean nothing. Storage
  // computes a record's size from its attributes, so they must encode as they were read.
  uint8_t former_flags = 0;
  uint8_t replicas = 1;    // 1..kReplicasMax; more than 1 only with kKeep
  UserId owner = kNoUser;  // who made the put; its node says so, and not the client
  ScopeId scope = kNoScope;
  uint64_t ttl_ms = 0;  // the object expires this long after its version; 0: never
  std::string name{};   // empty: none
  // The encoded extensions of a later release, which every copy carries along unchanged.
  RareBytes unknown_extensions{};
  bool is_durable = false;    // each replica is in storage; only with kKeep
  bool is_replacing = false;  // it supersedes all older puts of its id
  uint16_t mode = 0;          // of a file, as in struct stat; 0: none

  bool is_valid() const;
  friend bool operator==(const Attributes&, const Attributes&) = default;
};

// Shared, immutable attributes in one pointer, half the size of a shared_ptr: the directory has one
// for each object. A plain put has none and allocates nothing; `->` then shows the defaults.
class AttributesRef {
 public:
  AttributesRef() = default;
  // Empty if `attributes` are the defaults.
  explicit AttributesRef(Attributes attributes);
  // Those of a plain put with an owner. A user's plain puts share one allocation.
  static AttributesRef of_owner(UserId owner);
  AttributesRef(const AttributesRef& other) : shared_(other.shared_) {
    if (shared_ != nullptr) shared_->references.fetch_add(1, std::memory_order_relaxed);
  }
  AttributesRef(AttributesRef&& other) noexcept : shared_(std::exchange(other.shared_, nullptr)) {}
  AttributesRef& operator=(AttributesRef other) noexcept {
    std::swap(shared_, other.shared_);
    return *this;
  }
  ~AttributesRef() {
    if (shared_ != nullptr) release();
  }

  explicit operator bool() const { return shared_ != nullptr; }
  const Attributes& operator*() const { return shared_ != nullptr ? shared_->value : defaults(); }
  const Attributes* operator->() const { return &**this; }
  bool is_kept() const { return !is_cache(); }
  bool is_durable() const { return shared_ != nullptr && shared_->value.is_durable; }
  bool is_replacing() const { return shared_ != nullptr && shared_->value.is_replacing; }
  bool is_cache() const {
    return shared_ != nullptr && shared_->value.retention == Retention::kCache;
  }

  friend bool operator==(const AttributesRef& left, const AttributesRef& right) {
    return left.shared_ == right.shared_ || *left == *right;
  }

 private:
  struct Shared {
    [[no_unique_address]] const Attributes value;  // the count lies in its padding
    std::atomic<uint32_t> references{1};
  };

  static const Attributes& defaults();
  void release() noexcept;

  Shared* shared_ = nullptr;
};

// The encoding, which sessions, the directory and storage share. It is part of the stored formats.
//
//   0 retention u8   1 unused u8      2 replicas u8   3 bytes of the extensions u8
//   4 scope u64     12 TTL in ms u64  20 the extensions, then the name, to the end
//
// The retention is 0 for a kept object and 2 for a cache object. Older records may have 1 for a
// kept one, and 1 in the unused byte.
//
// An extension is a tag u8, the length of its value u8, and the value. Tags ascend, apart from
// their bit kRequiredExtension. A reader refuses attributes with an unknown tag that has this bit.
//
//   tag 1, required   durable; no value
//   tag 2             the owner, u32
//   tag 3             replacing; no value
//   tag 4             the mode of a file, u16
//
// Empty attributes take no bytes, and every value has exactly one encoding.
inline constexpr uint8_t kRequiredExtension = 0x80;
inline constexpr size_t kAttributesFixedBytes = 20;
inline constexpr size_t kExtensionHeadBytes = 2;
inline constexpr size_t kOwnerExtensionBytes = kExtensionHeadBytes + sizeof(UserId);
// What the options block of a session has left beside the longest name and scope.
inline constexpr size_t kExtensionsBytesMax = 108;
inline constexpr size_t kAttributesBytesMax =
    kAttributesFixedBytes + kExtensionsBytesMax + kNameBytesMax;

inline size_t extensions_bytes(const Attributes& attributes) {
  return (attributes.is_durable ? kExtensionHeadBytes : 0) +
         (attributes.is_replacing ? kExtensionHeadBytes : 0) +
         (attributes.owner != kNoUser ? kOwnerExtensionBytes : 0) +
         (attributes.mode != 0 ? kExtensionHeadBytes + sizeof attributes.mode : 0) +
         attributes.unknown_extensions.size();
}
inline size_t encoded_bytes(const AttributesRef& attributes) {
  if (!attributes) return 0;
  return kAttributesFixedBytes + extensions_bytes(*attributes) + attributes->name.size();
}
// Appends encoded_bytes() bytes. REQUIRES: is_valid().
void encode_attributes(const AttributesRef& attributes, ByteWriter& out);
// Nothing: no valid attributes have these bytes. `owner` replaces the one that they name, unless it
// is kNoUser.
std::optional<AttributesRef> decode_attributes(std::span<const std::byte> bytes,
                                               UserId owner = kNoUser);

// The same behind their length as u16, for use among other fields.
void write_attributes(const AttributesRef& attributes, ByteWriter& out);
AttributesRef read_attributes(ByteReader& in);

// What a copy is to its node. A primary was put there, or took the place of such a copy. A
// secondary was pulled from another node, and is evicted first.
enum class CopyRole : uint8_t { kSecondary, kPrimary };

// ---- the names and limits of scopes -------------------------------------------------------------

inline constexpr size_t kScopeNameBytesMax = 255;
// A year.
inline constexpr uint64_t kScopeGraceMsMax = uint64_t{365} * 24 * 3600 * 1000;

// The text for a scope without a name: "id:" and 16 hex digits.
inline std::string scope_id_text(ScopeId id) {
  std::string text = "id:";
  for (int shift = 60; shift >= 0; shift -= 4) text += "0123456789abcdef"[id >> shift & 15];
  return text;
}

// Returns nothing unless `text` is a result of scope_id_text().
inline std::optional<ScopeId> parse_scope_id(std::string_view text) {
  constexpr std::string_view kPrefix = "id:";
  if (text.size() != kPrefix.size() + 16 || !text.starts_with(kPrefix)) return std::nullopt;
  ScopeId id = kNoScope;
  const char* const end = text.data() + text.size();
  const bool is_hex = std::from_chars(text.data() + kPrefix.size(), end, id, 16).ptr == end;
  return is_hex && id != kNoScope ? std::optional(id) : std::nullopt;
}

inline bool is_scope_name(std::string_view text) {
  return !text.empty() && text.size() <= kScopeNameBytesMax && !parse_scope_id(text);
}

}  // namespace obj
