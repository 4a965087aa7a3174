// SPDX-License-Identifier: Apache-2.0
#include "client/api/put_options.hh"

#include <algorithm>
#include <bit>
#include <cinttypes>
#include <cstddef>
#include <cstdlib>
#include <span>
#include <string_view>
#include <utility>

#include "base/attributes.hh"
#include "base/inherited_attributes.hh"
#include "client/api/client.hh"
#include "client/options_struct.hh"
#include "client/session/layout.hh"

namespace obj::client {
namespace {

static_assert(OBJ_NAME_BYTES_MAX == kNameBytesMax && OBJ_REPLICAS_MAX == kReplicasMax);
static_assert(OBJ_SCOPE_BYTES_MAX == kScopeNameBytesMax);
static_assert(kAttributesBytesMax + kScopeNameBytesMax <= session::kOptionsBlockBytes);

constexpr size_t kFirstPutOptionsBytes = offsetof(obj_put_options, scope) + sizeof(const char*);

constexpr uint32_t kReplacingFlags = OBJ_PUT_REPLACE | OBJ_PUT_IF_VERSION;

Status check_replace(const obj_put_options& options) {
  if (options.if_version != 0 && (options.flags & OBJ_PUT_IF_VERSION) == 0) {
    return fail(OBJ_EINVAL, "put options: if_version needs the flag OBJ_PUT_IF_VERSION");
  }
  if ((options.flags & kReplacingFlags) != 0 && (options.flags & OBJ_PUT_EXCLUSIVE) != 0) {
    return fail(OBJ_EINVAL, "put options: replace and exclusive exclude each other: choose one");
  }
  return OBJ_OK;
}

Inherits inherits_of_put(const obj_put_options& options) {
  if ((options.flags & kReplacingFlags) == 0) return 0;
  const bool names_durability = (options.flags & (OBJ_PUT_DURABLE | OBJ_PUT_NOT_DURABLE)) != 0;
  const bool keeps_ttl = (options.flags & OBJ_PUT_KEEP_TTL) != 0 && options.ttl_ms == 0;
  return (options.replicas == 0 ? kInheritReplicas : 0) |
         (names_durability ? 0 : kInheritDurability) |
         (options.scope == nullptr ? kInheritScope : 0) | (keeps_ttl ? kInheritTtl : 0);
}

session::PutTerms terms_of_put(const obj_put_options& options) {
  using session::PutTerms;
  return {options.if_version,
          ((options.flags & OBJ_PUT_MISS_FAST) != 0 ? PutTerms::kMissFast : 0) |
              ((options.flags & OBJ_PUT_IF_VERSION) != 0 ? PutTerms::kIfVersion : 0) |
              ((options.flags & OBJ_PUT_FILE) != 0 ? file_flags(options.mark_version) : 0) |
              (uint64_t{inherits_of_put(options)} << PutTerms::kInheritsShift)};
}

Status check_lifetime(const obj_put_options& options) {
  constexpr uint32_t kKnownFlags =
      OBJ_PUT_KEEP | OBJ_PUT_CACHE | OBJ_PUT_EXCLUSIVE | OBJ_PUT_DURABLE | kReplacingFlags |
      OBJ_PUT_VISIBLE | OBJ_PUT_MISS_FAST | OBJ_PUT_NOT_DURABLE | OBJ_PUT_KEEP_TTL | OBJ_PUT_FILE;
  if ((options.flags & ~kKnownFlags) != 0) {
    return fail(OBJ_EINVAL, "put options: unknown flags 0x%x", options.flags & ~kKnownFlags);
  }
  if (options.mode > UINT16_MAX)
    return fail(OBJ_EINVAL, "put options: %#o is no mode", options.mode);
  if (options.reserved != 0 || options.reserved_2 != 0) {
    return fail(OBJ_EINVAL, "put options: `reserved` is not 0: start from OBJ_PUT_OPTIONS_INIT");
  }
  if ((options.flags & OBJ_PUT_DURABLE) != 0 && (options.flags & OBJ_PUT_NOT_DURABLE) != 0) {
    return fail(OBJ_EINVAL, "put options: durable and not durable exclude each other: choose one");
  }
  const bool is_cache = (options.flags & OBJ_PUT_CACHE) != 0;
  if (is_cache && (options.flags & OBJ_PUT_KEEP) != 0) {
    return fail(OBJ_EINVAL, "put options: keep and cache exclude each other: choose one");
  }
  if (is_cache && options.replicas > 1) {
    return fail(OBJ_EINVAL, "put options: replicas imply keep, which excludes cache: choose one");
  }
  if (is_cache && (options.flags & OBJ_PUT_DURABLE) != 0) {
    return fail(OBJ_EINVAL, "put options: durable implies keep, which excludes cache: choose one");
  }
  if (options.replicas > kReplicasMax) {
    return fail(OBJ_EINVAL, "put options: %u replicas are more than the limit of %u",
                options.replicas, kReplicasMax);
  }
  if (options.ttl_ms > kTtlMsMax) {
    return fail(OBJ_EINVAL, "put options: a TTL of %" PRIu64 " ms is over 100 years: 0 means none",
                options.ttl_ms);
  }
  return OBJ_OK;
}

// Empty: none.
OrStatus<std::string_view> scope_of_put(const char* given) {
  const char* const chosen = given != nullptr ? given : std::getenv("OBJD_SCOPE");
  const std::string_view scope = chosen != nullptr ? chosen : "";
  if (parse_scope_id(scope)) {
    return std::unexpected(fail(OBJ_EINVAL, "a put needs the name of its scope, not its id"));
  }
  if (scope.size() <= kScopeNameBytesMax) return scope;
  return std::unexpected(fail(OBJ_EINVAL, "%s has %zu bytes, more than the limit of %zu",
                              given != nullptr ? "put options: the scope's name" : "$OBJD_SCOPE",
                              scope.size(), kScopeNameBytesMax));
}

AttributesRef attributes_of_put(const obj_put_options& options, std::string_view scope) {
  Attributes attributes;
  attributes.replicas = static_cast<uint8_t>(std::max(options.replicas, 1u));
  attributes.is_durable = (options.flags & OBJ_PUT_DURABLE) != 0;
  if ((options.flags & OBJ_PUT_CACHE) != 0) attributes.retention = Retention::kCache;
  attributes.is_replacing = (options.flags & kReplacingFlags) != 0;
  attributes.scope = scope.empty() ? kNoScope : scope_id_of(scope);
  attributes.ttl_ms = options.ttl_ms;
  attributes.mode = static_cast<uint16_t>(options.mode);
  if (options.name != nullptr) attributes.name = options.name;
  return AttributesRef(std::move(attributes));
}

}  // namespace

OrStatus<ObjectId> id_of_put(const char* name, const obj_id* given) {
  if (name == nullptr) {
    if (given != nullptr) return std::bit_cast<ObjectId>(*given);
    return std::unexpected(fail(OBJ_EINVAL, "a put needs an id, or a name in its options"));
  }
  const std::string_view text = name;
  if (text.empty() || text.size() > kNameBytesMax) {
    return std::unexpected(fail(OBJ_EINVAL,
                                "put options: the name has %zu bytes, not 1 to %zu: change it, or "
                                "put the object by its id alone",
                                text.size(), kNameBytesMax));
  }
  const ObjectId id = object_id_from_name(text);
  if (given == nullptr || std::bit_cast<ObjectId>(*given) == id) return id;
  return std::unexpected(
      fail(OBJ_EINVAL, "put options: the name has the id %s, not %s: pass that id, or NULL",
           hex_text(id).data(), hex_text(std::bit_cast<ObjectId>(*given)).data()));
}

OrStatus<obj_put_options> checked_put_options(const obj_put_options* options) {
  const obj_put_options defaults = OBJ_PUT_OPTIONS_INIT;
  const auto known = known_part(options != nullptr ? *options : defaults, defaults,
                                kFirstPutOptionsBytes, "put options", "OBJ_PUT_OPTIONS_INIT");
  if (!known) return known;
  if (const Status status = check_lifetime(*known); status != OBJ_OK)
    return std::unexpected(status);
  if (const Status status = check_replace(*known); status != OBJ_OK) return std::unexpected(status);
  return known;
}

OrStatus<EncodedOptions> encode_options(const Client& client, const obj_put_options* options,
                                        const obj_id* given_id) {
  const auto known = checked_put_options(options);
  if (!known) return std::unexpected(known.error());
  if ((known->flags & OBJ_PUT_FILE) != 0 && known->name == nullptr)
    return std::unexpected(fail(OBJ_EINVAL, "put options: OBJ_PUT_FILE needs a name"));
  const auto id = id_of_put(known->name, given_id);
  if (!id) return std::unexpected(id.error());
  const auto scope = scope_of_put(known->scope);
  if (!scope) return std::unexpected(scope.error());

  EncodedOptions encoded{.id = *id,
                         .terms = terms_of_put(*known),
                         .always_replaces = (known->flags & kReplacingFlags) == OBJ_PUT_REPLACE};
  const AttributesRef attributes = attributes_of_put(*known, *scope);
  if (!scope->empty()) client.open_scopes()->add(attributes->scope);
  encode_attributes(attributes, encoded.block);
  encoded.attributes_bytes = static_cast<uint16_t>(encoded.block.size());
  encoded.block.raw(std::as_bytes(std::span(*scope)));
  return encoded;
}

}  // namespace obj::client
