// SPDX-License-Identifier: Apache-2.0
// node/service/set_aside_puts.hh -- keeps an older put out of sight while the put that replaces it
// may still fail. See docs/internals/replace.md.
#pragma once

#include <cstdint>
#include <map>

#include "base/timer_queue.hh"
#include "directory/tombstone.hh"
#include "node/base/local_tombstones.hh"
#include "node/service/get_service.hh"
#include "node/service/service_context.hh"

namespace obj {

// Such a put is withheld, in memory or in storage, so its id is free and a restart finds it.
//
// Threads: the reactor thread.
class SetAsidePuts {
 public:
  // For a replace of another node, which may die before it says how that has ended.
  static constexpr uint64_t kPatienceNs = 60'000'000'000;

  SetAsidePuts(ServiceContext& context, GetService& gets, LocalTombstones& tombstones)
      : context_(context), gets_(gets), tombstones_(tombstones) {}

  // The version of the put for which one is set aside; 0: none is.
  [[nodiscard]] Version successor(const ObjectId& id) const {
    const auto found = entries_.find(id);
    return found == entries_.end() ? 0 : found->second.successor;
  }
  // The caller must remove a copy in memory that has a record, and tell the gets.
  // REQUIRES: this node has a record or a sealed primary of the id.
  void add(const directory::PutName& successor, uint64_t until_ns);
  // These two have no effect if none is set aside.
  void remove(const ObjectId& id);
  // REQUIRES: the id is free.
  void restore(const ObjectId& id);

 private:
  struct Entry {
    Version successor;
    uint64_t until_ns;
  };

  // Of the put that is set aside. UINT64_MAX: a delete has taken it.
  [[nodiscard]] Version own_version(const ObjectId& id) const;
  void end_overdue(uint64_t now_ns);

  ServiceContext& context_;
  GetService& gets_;
  LocalTombstones& tombstones_;
  std::map<ObjectId, Entry> entries_;
  Timer timer_{context_.timers, [this](uint64_t now_ns) { end_overdue(now_ns); }};
};

}  // namespace obj
