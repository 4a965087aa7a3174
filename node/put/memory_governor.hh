// SPDX-License-Identifier: Apache-2.0
// node/put/memory_governor.hh -- keeps the number of a node's objects within its memory limit,
// and within those of its directories. See "The memory limit" in docs/internals/memory.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/memory_limit.hh"
#include "directory/client/directory_client.hh"
#include "directory/client/directory_client_owner.hh"
#include "directory/topic.hh"
#include "node/base/node_parts.hh"

namespace obj {

// Lifetime: `parts` and the limit must outlive it.  Threads: the reactor thread.
class MemoryGovernor : private directory::TopicListener {
 public:
  struct Counters {
    uint64_t evicted_objects = 0;  // and records
    uint64_t refused_puts = 0;
  };

  explicit MemoryGovernor(NodeParts& parts);

  // Without this call, only the directories' notices limit the node.
  void set_limit(MemoryLimit& limit) {
    limit_ = &limit;
    headroom_ = Headroom(limit_);
  }
  // Listens for the notices of directories that are short of memory.
  void attach(directory::DirectoryClient& client) { client.listen(directory::Topic::kRoom, *this); }

  // Call it before each create of a client. It evicts objects if necessary. If it returns false,
  // the caller must refuse the create.
  [[nodiscard]] bool admits(const ObjectId& id);
  // A sentence with the cause, after admits() has returned false.
  [[nodiscard]] std::string why_refused() const;

  // A directory repeats its notice for as long as its pressure lasts.
  void on_notice(size_t directory, const directory::RoomNotice& notice);
  // Call it on each tick, because pulls, spills and the directory's thread take memory too.
  void keep_house();

  // Evicts a batch of the coldest objects and records that may be dropped. False: none can go.
  bool evict();
  // The objects and records that take memory.
  [[nodiscard]] uint64_t objects() const;

  // Returns null if the node has no limit.
  [[nodiscard]] const MemoryLimit* limit() const { return limit_; }
  [[nodiscard]] const Counters& counters() const { return counters_; }

 private:
  struct Notice {
    Pressure pressure;
    uint64_t until_ns;
  };

  // What the node may drop for a directory.
  struct Coldest {
    std::optional<uint64_t> age_ns{};  // nothing: it has no such object
    std::vector<ObjectRef> victims{};  // in memory, and old enough
    bool is_hidden = false;  // behind too many stored objects, of which the age is that of the last
  };

  [[nodiscard]] Coldest find_coldest(uint64_t age_ns_min, uint64_t count_max);
  [[nodiscard]] uint64_t allowed_by(const directory::RoomNotice& notice);
  void answer(size_t directory);
  bool evict_for_directory(uint64_t count_max);
  bool make_way(uint64_t objects);

  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  [[nodiscard]] uint64_t reserved_bytes() const;
  [[nodiscard]] bool is_over(uint64_t objects) const {
    return objects >= headroom_.high_from() || objects >= directory_allows_;
  }
  void measure_if_due(uint64_t objects);
  void review_notices();

  NodeParts& parts_;
  MemoryLimit* limit_ = nullptr;
  Headroom headroom_{nullptr};
  uint64_t age_ns_min_ = 0;                 // of the objects that go for the last notice
  std::map<size_t, Notice> notices_;        // by directory; none has Pressure::kNone
  uint64_t directory_allows_ = UINT64_MAX;  // objects on this node
  bool is_directory_full_ = false;
  uint64_t refused_reports_ = 0;  // when all reports were last sent again
  Counters counters_;
  Timer timer_;
};

}  // namespace obj
