// SPDX-License-Identifier: Apache-2.0
// node/base/operation.hh -- a client's request, checked: what the daemon acts on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/result.hh"
#include "client/session/layout.hh"
#include "client/session/range_lane.hh"
#include "store/object_ref.hh"

namespace obj {

// A session's array of lanes. A copy keeps the memory mapped after the session has ended.
using SharedLanes = std::shared_ptr<session::RangeLane[]>;

namespace op {

struct Create {
  ObjectId id;
  uint64_t data_bytes;
  uint32_t metadata_bytes;
  int32_t timeout_ms;
  AttributesRef attributes{};  // empty: a plain put
  std::string scope_name{};    // of attributes->scope
  session::PutTerms terms{};
  Access access{};
};
struct PutInline {
  ObjectId id;
  uint32_t data_bytes;  // with the metadata at most one staging block
  uint32_t metadata_bytes;
  uint32_t staging_block;
  int32_t timeout_ms = 0;  // for other nodes; it never waits for room
  AttributesRef attributes{};
  std::string scope_name{};
  session::PutTerms terms{};
  Access access{};
};
struct Seal {
  ObjectRef ref;
  int32_t timeout_ms = 0;  // for other nodes
  session::PutTerms terms{};
  Access access{};
};
struct Abort {
  ObjectRef ref;
};
struct Get {
  ObjectId id;
  int32_t timeout_ms;
  uint32_t pin_cell;
  bool more = false;  // the next request is of the same multi-get
  uint32_t call = 0;  // not 0: takes the view of this long get's `member`
  uint32_t member = 0;
  GetHints hints{};
};
struct GetNewer {
  ObjectId id;
  uint64_t after;
  int32_t timeout_ms;
  std::optional<uint32_t> pin_cell{};  // nothing: only the version is wanted
};
struct CallAdd {
  uint32_t call;
  ObjectId id;
  uint32_t ids_max;  // in all long gets of the session
  GetHints hints{};
};
struct CallWait {
  uint32_t call;
  int32_t timeout_ms;
};
struct CallEnd {
  uint32_t call;
};
struct Wait {
  ObjectId id;
  int32_t timeout_ms;
};
struct Delete {
  ObjectId id;
  session::PutTerms terms{};
};
struct Pin {
  ObjectId id;
  std::string owner;
  int32_t timeout_ms = 0;
};
struct Unpin {
  ObjectId id;
  std::string owner;
};
struct Stat {
  ObjectId id;
};
struct ViewVersion {
  uint64_t pin;  // any word: see store/shared/pin_cell.hh
};
struct Lookup {
  std::vector<ObjectId> ids;  // 1..kLookupIdsMax
  int32_t timeout_ms;
  uint32_t batch = 0;  // see session::Request
  bool with_versions = false;
  bool misses_fast = false;
  bool is_for_read = false;
  bool is_no_use = false;
};
struct Cancel {
  uint32_t target_tag;
};
struct Prefetch {
  ObjectId id;
  int32_t timeout_ms;
  bool more = false;  // the next request is of the same call
  // Of a stream's object: the node that is expected to put it, and the scope of that put.
  uint32_t holder = 0;
  ScopeId scope = kNoScope;
};
struct Push {
  ObjectId id;
  uint32_t node;
};
struct Drain {
  session::DrainAction action;
  int32_t timeout_ms;
};
struct Forget {
  uint32_t node;
};
struct ReadRanges {
  uint32_t lane;
  uint32_t count;
  int32_t timeout_ms;
  uint32_t batch = 0;
  bool misses_fast = false;
  uint32_t session_lanes = session::kRangeLanesMax;
  uint32_t flags = 0;  // session::kRangesClip and its like
};
struct Spill {
  ObjectId id;
};
struct Restore {
  ObjectId id;
  int32_t timeout_ms;
};
struct OpenScope {
  std::string name;
  // Nothing: no change.
  std::optional<uint64_t> grace_ms{};
  std::optional<bool> is_lasting{};
  std::optional<uint64_t> quota_bytes{};
};
struct CloseScope {
  ScopeId scope;
};
struct EndScope {
  ScopeId scope;
};

}  // namespace op

using Operation =
    std::variant<op::Create, op::PutInline, op::Seal, op::Abort, op::Get, op::Wait, op::Delete,
                 op::Pin, op::Unpin, op::Stat, op::Lookup, op::Cancel, op::Prefetch, op::Push,
                 op::Drain, op::Forget, op::ReadRanges, op::Spill, op::Restore, op::CallAdd,
                 op::CallWait, op::CallEnd, op::OpenScope, op::CloseScope, op::EndScope,
                 op::ViewVersion, op::GetNewer>;

// Checks a request against the session's layout. `request` is a private copy: the client can change
// the original at any time. kInvalid, `where` naming the field, is a breach of the protocol.
// `options`: the session's options blocks, which the client can also change. `access` gives puts
// their owner.
Result<Operation> decode(const session::Request& request, const session::Layout& layout,
                         std::span<const std::byte> options = {}, Access access = {});

}  // namespace obj
