// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_request_input.hh -- requests from a fuzzer's bytes: arbitrary or nearly right.
#pragma once

#include <algorithm>
#include <array>
#include <cstring>
#include <span>

#include "base/attributes.hh"
#include "client/session/layout.hh"
#include "tests/fuzz/fuzz_input.hh"

namespace obj {

// Any combination of the known flags and an unknown one.
inline session::PutTerms take_terms_from(FuzzInput& input) {
  const uint32_t choice = input.below(32);
  return {.if_version = choice / 8, .flags = choice % 8};
}

// Ids of few kinds, so that requests meet; sizes around what the arena and a block hold.
inline session::Request take_request_from(FuzzInput& input, uint64_t arena_bytes) {
  using enum session::RequestOp;
  if (input.below(8) == 0) return input.take<session::Request>();
  session::Request request{};
  request.op = static_cast<session::RequestOp>(input.below(42));
  request.tag = input.below(18);
  request.id[0] = static_cast<uint8_t>(input.below(6));
  switch (request.op) {
    case kCreate:
    case kPutInline:
      request.create.data_bytes = input.pick(
          {0, 1, 64, 4000, 4096, arena_bytes / 4, arena_bytes, arena_bytes + 1, UINT64_MAX});
      request.create.metadata_bytes =
          static_cast<uint32_t>(input.pick({0, 1, 8, 96, 4096, UINT32_MAX}));
      request.create.timeout_ms = static_cast<int32_t>(input.pick({0, 1, 20, UINT32_MAX}));
      request.create.staging_block = input.below(18);
      request.put.terms = take_terms_from(input);
      break;
    case kSeal:
    case kAbort:
      request.object.slot = input.below(40);
      request.object.generation = input.pick({0, 1, 2, 3, 4, 5, 6, 7});
      request.put.terms = take_terms_from(input);
      break;
    case kGet:
    case kWait:
    case kPrefetch:
    case kRestore:
    case kCallAdd:
    case kCallWait:
    case kCallEnd:
      request.flags =
          std::array<uint16_t, 4>{0, session::kMore, 0, session::kNewer}.at(input.below(4));
      request.get.after = std::array<uint64_t, 3>{0, 1, UINT64_MAX}.at(request.tag % 3);
      request.get.timeout_ms = static_cast<int32_t>(input.pick({0, 1, 20, UINT32_MAX}));
      request.get.pin_cell = input.below(18);
      request.get.call = request.id[0] / 2 % 2;
      request.get.member = request.tag % 3;
      request.get.holder = request.tag % 2;
      request.get.if_exists = request.tag / 2 % 2;
      break;
    case kLookup:
      request.lookup = {static_cast<int32_t>(input.pick({0, 20, UINT32_MAX})),
                        input.below(66),
                        input.below(3),
                        input.below(2),
                        input.below(2),
                        input.below(2),
                        0};
      break;
    case kPin:
    case kUnpin: request.pin.owner[0] = static_cast<char>(input.below(4)); break;
    case kCancel: request.cancel.target_tag = input.below(18); break;
    case kViewVersion: request.view.pin = input.take<uint64_t>(); break;
    case kReadRanges:
      request.ranges = {static_cast<int32_t>(input.pick({0, 1, 20, UINT32_MAX})),
                        input.below(5),
                        static_cast<uint32_t>(input.pick({0, 1, 3, 256, 257})),
                        input.below(3),
                        input.below(2),
                        input.below(8)};
      break;
    case kForget:
    case kPush: request.push.node = input.below(3); break;
    case kOpenScope:
    case kCloseScope:
    case kEndScope:
      request.scope.id = input.below(3);
      request.scope.grace_ms = static_cast<int64_t>(input.pick({0, 20, UINT64_MAX}));
      request.scope.quota_bytes = static_cast<int64_t>(input.pick({0, 64, UINT64_MAX}));
      request.scope.lasting = static_cast<int32_t>(input.below(3)) - 1;
      request.scope.name_bytes = input.below(3);
      break;
    case kDrain:
      request.drain = {static_cast<session::DrainAction>(input.below(5)),
                       static_cast<int32_t>(input.pick({0, 20, UINT32_MAX}))};
      break;
    case kDelete:
    case kSpill:
    case kStat: break;
  }
  return request;
}

// Writes the first few ranges of a lane. The others stay as they are.
inline void take_ranges_from(FuzzInput& input, session::RangeLane& lane) {
  constexpr uint64_t kBytes = session::kLaneDataBytes;
  for (session::RangeRequest& range : std::span(lane.requests).first(input.below(4))) {
    range = {{static_cast<uint8_t>(input.below(6))},
             input.pick({0, 1, 64, 4096, UINT64_MAX}),
             static_cast<uint32_t>(input.pick({0, 1, 64, 4096, kBytes, UINT32_MAX})),
             static_cast<uint32_t>(input.pick({0, 1, kBytes - 64, kBytes, UINT32_MAX})),
             {input.below(3), 0},
             input.pick({0, session::kInBuffer, session::kInBuffer + 64})};
  }
}

// Writes a lookup's first ids and a scope's name. Gives some puts options: valid ones, of which a
// byte may be changed.
inline void take_options_from(FuzzInput& input, session::Request& request,
                              std::span<std::byte> blocks) {
  using enum session::RequestOp;
  const size_t start = size_t{request.tag} * session::kOptionsBlockBytes;
  if (start >= blocks.size()) return;
  if (request.op == kLookup) {
    for (size_t i = 0; i < std::min(request.lookup.count, 4U); i++) {
      const ObjectId id{{static_cast<uint8_t>(input.below(6))}};
      std::memcpy(&blocks[start + i * sizeof id], &id, sizeof id);
    }
  }
  if (request.op == kOpenScope) std::ranges::fill(blocks.subspan(start, 2), std::byte{'s'});
  const bool is_put = request.op == kCreate || request.op == kPutInline;
  if (!is_put || input.below(2) == 0) return;
  Attributes attributes{.retention = input.below(3) == 2 ? Retention::kCache : Retention::kKeep};
  attributes.name.assign(input.pick({0, 1, kNameBytesMax}) % (kNameBytesMax + 1), 'n');
  if (!attributes.name.empty()) {
    std::ranges::copy(object_id_from_name(attributes.name).bytes, request.id);
  }
  ByteWriter block;
  encode_attributes(AttributesRef(attributes), block);
  std::ranges::copy(block.bytes(), blocks.subspan(start).begin());
  request.create.attributes_bytes = static_cast<uint16_t>(block.size());
  if (input.below(4) == 0) blocks[start + input.below(24)] = input.take<std::byte>();
  if (input.below(8) == 0) request.create.scope_bytes = input.take<uint16_t>();
}

}  // namespace obj
