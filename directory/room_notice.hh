// SPDX-License-Identifier: Apache-2.0
// directory/room_notice.hh -- the message of Topic::kRoom, a record of base/fields.hh. A directory
// sends it to every node; one that does not know the topic skips it.
#pragma once

#include <tuple>

#include "base/memory_limit.hh"

namespace obj::directory {

struct RoomNotice {
  Pressure pressure = Pressure::kNone;

  static auto fields(auto& m) { return std::tie(m.pressure); }
};

}  // namespace obj::directory
