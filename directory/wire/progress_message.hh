// SPDX-License-Identifier: Apache-2.0
// directory/wire/progress_message.hh -- the messages of Topic::kProgress. The directory asks how
// far a node's pulls have come, and the node sends the message back with the numbers filled in.
#pragma once

#include <cstddef>
#include <cstdint>
#include <tuple>
#include <variant>
#include <vector>

#include "base/fields.hh"

namespace obj::directory::wire {

struct ProgressPoll {
  struct Entry {
    ObjectId id;
    uint64_t ready_bytes = 0;
    static auto fields(auto& m) { return std::tie(m.id, m.ready_bytes); }
  };
  static constexpr size_t kEntriesMax = 1024;

  std::vector<Entry> entries{};

  static auto fields(auto& m) { return std::tie(m.entries); }
  bool is_valid() const { return entries.size() <= kEntriesMax; }
};

using ProgressMessage = std::variant<ProgressPoll>;

}  // namespace obj::directory::wire
