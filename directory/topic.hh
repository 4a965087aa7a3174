// SPDX-License-Identifier: Apache-2.0
// directory/topic.hh -- names the services that exchange their own messages over the connection
// between a node and a directory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "base/fields.hh"
#include "base/memory_limit.hh"

namespace obj::directory {

// The numbers are part of the wire format.
enum class Topic : uint8_t {
  kWrites = 0,
  kNames = 1,
  kScopes = 2,
  kReplicas = 3,
  kLosses = 4,
  kProgress = 5,
  kMembers = 6,
  kRoom = 7,
};
inline constexpr size_t kTopics = 8;

// Nodes and standbys ignore each other's messages of these topics.
inline constexpr bool needs_leader(Topic topic) {
  return topic == Topic::kWrites || topic == Topic::kScopes || topic == Topic::kMembers;
}

// The greatest size of one message of a topic.
inline constexpr size_t kTopicMessageBytesMax = size_t{63} * 1024;

// Gathers small messages of one topic for one receiver. Nothing else joins messages, since one with
// a name can take more than a kilobyte.
template <class Variant>
class TopicBatch {
 public:
  TopicBatch() = default;
  // Each part begins with the messages of `head`. It is a part even if nothing is added.
  explicit TopicBatch(ByteWriter head) : head_bytes_(head.size()) {
    parts_.push_back(std::move(head));
  }

  // REQUIRES: the message and the head take at most kTopicMessageBytesMax.
  void add(const Variant& message) {
    scratch_.clear();
    write_message(scratch_, message);
    add_encoded(scratch_.bytes());
  }
  // The same for whole messages that write_message() has written.
  void add_encoded(std::span<const std::byte> messages) {
    if (parts_.empty() || parts_.back().size() + messages.size() > kTopicMessageBytesMax) {
      parts_.emplace_back();
      if (head_bytes_ > 0) parts_.back().raw(parts_.front().bytes().first(head_bytes_));
    }
    parts_.back().raw(messages);
  }
  bool empty() const { return parts_.empty(); }
  // Each part fits into one message of the topic.
  std::vector<ByteWriter> take() {
    head_bytes_ = 0;
    return std::exchange(parts_, {});
  }

 private:
  size_t head_bytes_ = 0;
  ByteWriter scratch_;
  std::vector<ByteWriter> parts_;
};

// ---- the topics that have a single message ------------------------------------------------------

// The message of Topic::kRoom. A directory sends it to every node.
struct RoomNotice {
  Pressure pressure = Pressure::kNone;
  uint64_t age_ns = 0;     // only objects go that have been unused for so long
  uint32_t allowance = 0;  // with kFull: the puts that a node without cache objects may still take
  uint32_t quota = 0;      // the objects that each node with cold ones should drop

  static auto fields(auto& m) { return std::tie(m.pressure, m.age_ns, m.allowance, m.quota); }
};

// A node's answer to each notice: for how long the coldest objects that it may drop have been
// unused.
struct RoomAnswer {
  uint64_t age_ns = 0;

  static auto fields(auto& m) { return std::tie(m.age_ns); }
};

}  // namespace obj::directory

namespace obj::directory::wire {

// The message of Topic::kProgress. The directory asks how far a node's pulls have come, and the
// node sends the message back with the numbers filled in.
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
