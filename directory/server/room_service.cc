// SPDX-License-Identifier: Apache-2.0
#include "directory/server/room_service.hh"

#include "base/fields.hh"
#include "directory/room_notice.hh"

namespace obj::directory {

void RoomService::step(uint64_t now_ns) {
  constexpr uint64_t kRepeatNs = 100'000'000;
  const uint32_t objects = state_.objects();
  if (headroom_.is_due(objects, now_ns)) {
    headroom_.measure(objects, now_ns);
    state_.set_takes_objects(!headroom_.is_at_ceiling());
  }
  const Pressure pressure = headroom_.pressure(objects);
  if (pressure == told_ && now_ns < repeat_at_ns_) return;
  told_ = pressure;
  repeat_at_ns_ = pressure == Pressure::kNone ? kForeverNs : now_ns + kRepeatNs;
  const ByteWriter notice = encode_record(RoomNotice{pressure});
  for (const NodeId node : connected_) nodes_.send(node, Topic::kRoom, notice.bytes());
}

}  // namespace obj::directory
