// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/repairs.hh -- corrects the number of copies in the background, for a
// limited number of objects at a time.
#pragma once

#include <cstddef>
#include <cstdint>

#include "directory/server/replicas/orders.hh"
#include "directory/server/replicas/reconciler_state.hh"

namespace obj::replication {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's thread.
class Repairs {
 public:
  // Repairs and releases in flight: objects in all, and bytes for each member.
  static constexpr size_t kBackgroundMax = 256;
  static constexpr uint64_t kBackgroundBytesMax = uint64_t{128} << 20;

  Repairs(ReconcilerState& state, Orders& orders) : state_(state), orders_(orders) {}

  void repair(Job& job, const PutView& put);
  void trim(Job& job, const PutView& put);
  // Updates the job's share of the work in flight.
  void account(Job& job);
  bool has_background_room() const;

 private:
  void begin_trim(Job& job, const PutView& put);
  bool may_start_background(Job& job);

  ReconcilerState& state_;
  Orders& orders_;
  size_t background_jobs_ = 0;
  uint64_t background_bytes_ = 0;
};

}  // namespace obj::replication
