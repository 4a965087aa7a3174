// SPDX-License-Identifier: Apache-2.0
#include "node/base/operation.hh"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "base/attributes.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

using session::Layout;
using session::Request;
using session::RequestOp;

std::unexpected<Error> invalid(const char* field) {
  return std::unexpected(Error{ErrorCode::kInvalid, 0, field});
}

ObjectId id_of(const Request& request) {
  ObjectId id;
  std::memcpy(id.bytes.data(), request.id, sizeof request.id);
  return id;
}

ObjectRef ref_of(const Request& request) {
  return {request.object.slot, request.object.generation};
}

// Adds the request's options to `put`, which is a Create or a PutInline.
template <class Put>
Result<Operation> add_options(Put put, const Request& request, std::span<const std::byte> blocks,
                              Access access) {
  const size_t attributes_bytes = request.create.attributes_bytes;
  const size_t size_bytes = attributes_bytes + request.create.scope_bytes;
  if (size_bytes == 0) {
    if (access.owns_plain_puts()) put.attributes = AttributesRef::of_owner(access.user());
    return put;
  }
  const size_t start = size_t{request.tag} * session::kOptionsBlockBytes;
  if (size_bytes > session::kOptionsBlockBytes || start >= blocks.size()) return invalid("options");
  std::array<char, session::kOptionsBlockBytes> copy;
  std::memcpy(copy.data(), blocks.data() + start, size_bytes);
  auto attributes =
      decode_attributes(std::as_bytes(std::span(copy).first(attributes_bytes)), access.user());
  if (!attributes) return invalid("attributes");
  put.attributes = std::move(*attributes);
  const std::string& name = put.attributes->name;
  if (!name.empty() && (name.contains('\0') || object_id_from_name(name) != put.id))
    return invalid("name");
  put.scope_name.assign(copy.data() + attributes_bytes, request.create.scope_bytes);
  if (put.scope_name.size() > kScopeNameBytesMax || put.scope_name.contains('\0') ||
      put.attributes->scope != (put.scope_name.empty() ? kNoScope : scope_id_of(put.scope_name))) {
    return invalid("scope");
  }
  return put;
}

Result<Operation> decode_put_inline(const Request& request, const Layout& layout,
                                    std::span<const std::byte> options, Access access) {
  const auto& put = request.create;
  if (put.staging_block >= layout.staging_blocks) return invalid("staging_block");
  if (put.data_bytes > session::kStagingBlockBytes) return invalid("data_bytes");
  const uint64_t metadata_start = metadata_offset(put.data_bytes);
  if (put.metadata_bytes > session::kStagingBlockBytes - metadata_start) {
    return invalid("metadata_bytes");
  }
  return add_options(op::PutInline{.id = id_of(request),
                                   .data_bytes = static_cast<uint32_t>(put.data_bytes),
                                   .metadata_bytes = put.metadata_bytes,
                                   .staging_block = put.staging_block,
                                   .timeout_ms = put.timeout_ms,
                                   .terms = request.put.terms,
                                   .access = access},
                     request, options, access);
}

Result<Operation> decode_open_scope(const Request& request, std::span<const std::byte> blocks) {
  const Request::Scope& scope = request.scope;
  const size_t start = size_t{request.tag} * session::kOptionsBlockBytes;
  if (scope.name_bytes > kScopeNameBytesMax || start >= blocks.size()) return invalid("name_bytes");
  op::OpenScope open{{reinterpret_cast<const char*>(blocks.data() + start), scope.name_bytes}};
  if (!is_scope_name(open.name) || open.name.contains('\0')) return invalid("scope");
  if (scope.grace_ms > static_cast<int64_t>(kScopeGraceMsMax)) return invalid("grace_ms");
  if (scope.grace_ms >= 0) open.grace_ms = static_cast<uint64_t>(scope.grace_ms);
  if (scope.lasting >= 0) open.is_lasting = scope.lasting > 0;
  if (scope.quota_bytes >= 0) open.quota_bytes = static_cast<uint64_t>(scope.quota_bytes);
  return open;
}

GetHints hints_of(const Request& request) {
  const bool if_exists = request.get.if_exists != 0;
  return {request.get.holder, if_exists, !if_exists && request.get.is_expected != 0,
          request.get.after};
}

Result<Operation> decode_lookup(const Request& request, std::span<const std::byte> blocks) {
  const uint32_t count = request.lookup.count;
  const size_t start = size_t{request.tag} * session::kOptionsBlockBytes;
  const bool with_versions = request.lookup.with_versions != 0;
  const uint32_t count_max =
      with_versions ? session::kVersionedLookupIdsMax : session::kLookupIdsMax;
  if (count == 0 || count > count_max || start >= blocks.size()) return invalid("count");
  op::Lookup lookup{std::vector<ObjectId>(count),
                    request.lookup.timeout_ms,
                    request.lookup.batch,
                    with_versions,
                    request.lookup.misses_fast != 0,
                    request.lookup.is_for_read != 0,
                    request.lookup.is_no_use != 0};
  std::memcpy(static_cast<void*>(lookup.ids.data()), blocks.data() + start,
              count * sizeof(ObjectId));
  return lookup;
}

[[gnu::noinline]] Result<Operation> decode_flagged(const Request& request, const Layout& layout) {
  if (request.flags != session::kNewer) return invalid("flags");
  op::GetNewer get{id_of(request), request.get.after, request.get.timeout_ms};
  if (request.op == RequestOp::kWait) return get;
  if (request.op != RequestOp::kGet) return invalid("flags");
  if (request.get.pin_cell >= layout.pins_max) return invalid("pin_cell");
  get.pin_cell = request.get.pin_cell;
  return get;
}

// Empty if it is not 1..kOwnerBytesMax bytes and a NUL.
std::string owner_of(const Request& request) {
  const auto& owner = request.pin.owner;
  const char* const end = std::find(std::begin(owner), std::end(owner), '\0');
  if (end == std::end(owner)) return {};
  return {std::begin(owner), end};
}

}  // namespace

Result<Operation> decode(const Request& request, const Layout& layout,
                         std::span<const std::byte> options, Access access) {
  const bool may_have_more = request.op == RequestOp::kGet || request.op == RequestOp::kPrefetch;
  const bool more = may_have_more && request.flags == session::kMore;
  if (request.tag >= layout.requests_max) return invalid("tag");
  if (request.flags != 0 && !more) return decode_flagged(request, layout);
  const ObjectId id = id_of(request);
  // Not a switch over known enumerators alone: the value comes from the client.
  switch (request.op) {
    case RequestOp::kCreate:
      return add_options(op::Create{id,
                                    request.create.data_bytes,
                                    request.create.metadata_bytes,
                                    request.create.timeout_ms,
                                    {},
                                    {},
                                    request.put.terms,
                                    access},
                         request, options, access);
    case RequestOp::kPutInline: return decode_put_inline(request, layout, options, access);
    case RequestOp::kSeal:
      return op::Seal{ref_of(request), request.object.timeout_ms, request.put.terms, access};
    case RequestOp::kAbort: return op::Abort{ref_of(request)};
    case RequestOp::kGet:
      if (request.get.pin_cell >= layout.pins_max) return invalid("pin_cell");
      return op::Get{id,
                     request.get.timeout_ms,
                     request.get.pin_cell,
                     more,
                     request.get.call,
                     request.get.member,
                     hints_of(request)};
    case RequestOp::kCallAdd:
      return op::CallAdd{request.get.call, id, layout.pins_max, hints_of(request)};
    case RequestOp::kCallWait: return op::CallWait{request.get.call, request.get.timeout_ms};
    case RequestOp::kCallEnd: return op::CallEnd{request.get.call};
    case RequestOp::kWait: return op::Wait{id, request.get.timeout_ms};
    case RequestOp::kDelete: return op::Delete{id, request.put.terms};
    case RequestOp::kPin:
    case RequestOp::kUnpin: {
      std::string owner = owner_of(request);
      if (owner.empty()) return invalid("owner");
      if (request.op == RequestOp::kPin) {
        return op::Pin{id, std::move(owner), request.pin.timeout_ms};
      }
      return op::Unpin{id, std::move(owner)};
    }
    case RequestOp::kStat: return op::Stat{id};
    case RequestOp::kViewVersion: return op::ViewVersion{request.view.pin};
    case RequestOp::kLookup: return decode_lookup(request, options);
    case RequestOp::kCancel:
      if (request.cancel.target_tag >= layout.requests_max) return invalid("target_tag");
      return op::Cancel{request.cancel.target_tag};
    case RequestOp::kPrefetch:
      return op::Prefetch{id, request.get.timeout_ms, more, request.get.holder, request.get.after};
    case RequestOp::kPush:
      if (request.push.node == 0) return invalid("node");
      return op::Push{id, request.push.node};
    case RequestOp::kForget: return op::Forget{request.push.node};
    case RequestOp::kDrain:
      if (request.drain.action > session::DrainAction::kStartEvicting) return invalid("action");
      return op::Drain{request.drain.action, request.drain.timeout_ms};
    case RequestOp::kReadRanges:
      if (request.ranges.lane >= layout.range_lanes) return invalid("lane");
      if (request.ranges.count > session::kLaneRangesMax) return invalid("count");
      return op::ReadRanges{request.ranges.lane,
                            request.ranges.count,
                            request.ranges.timeout_ms,
                            request.ranges.batch,
                            request.ranges.misses_fast != 0,
                            layout.range_lanes,
                            request.ranges.flags};
    case RequestOp::kSpill: return op::Spill{id};
    case RequestOp::kRestore: return op::Restore{id, request.get.timeout_ms};
    case RequestOp::kOpenScope: return decode_open_scope(request, options);
    case RequestOp::kCloseScope: return op::CloseScope{request.scope.id};
    case RequestOp::kEndScope:
      if (request.scope.id == kNoScope) return invalid("scope");
      return op::EndScope{request.scope.id};
  }
  return invalid("op");
}

}  // namespace obj
