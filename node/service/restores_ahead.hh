// SPDX-License-Identifier: Apache-2.0
// node/service/restores_ahead.hh -- what prefetches want from this node's storage. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_map>

#include "base/object_id.hh"
#include "base/seeded_id_hash.hh"

namespace obj {

// Threads: the reactor thread.
class RestoresAhead {
 public:
  struct Wanted {
    ObjectId id;
    uint64_t deadline_ns;
  };

  // In line.
  void add(const Wanted& wanted) { waiting_.push_back(wanted); }
  bool has_waiting() const { return !waiting_.empty(); }
  const Wanted& next() const { return waiting_.front(); }
  void drop_next() { waiting_.pop_front(); }

  // Being read, until end() or `until_ns`: not every end is told.
  void begin(const ObjectId& id, uint64_t bytes, uint64_t until_ns) {
    end(id);
    reading_.emplace(id, Reading{bytes, until_ns});
    reading_bytes_ += bytes;
  }
  // False: it is none of these.
  bool end(const ObjectId& id) {
    const auto found = reading_.find(id);
    if (found == reading_.end()) return false;
    reading_bytes_ -= found->second.bytes;
    reading_.erase(found);
    return true;
  }
  void expire(uint64_t now_ns) {
    std::erase_if(reading_, [&](const auto& each) {
      if (each.second.until_ns > now_ns) return false;
      reading_bytes_ -= each.second.bytes;
      return true;
    });
  }
  bool is_empty() const { return waiting_.empty() && reading_.empty(); }
  uint64_t reading_bytes() const { return reading_bytes_; }

 private:
  struct Reading {
    uint64_t bytes;
    uint64_t until_ns;
  };

  std::deque<Wanted> waiting_;
  std::unordered_map<ObjectId, Reading, SeededIdHash> reading_{16, SeededIdHash::random()};
  uint64_t reading_bytes_ = 0;
};

}  // namespace obj
