// SPDX-License-Identifier: Apache-2.0
// client/api/get_batch.hh -- what one obj_get_many() asks the daemon for.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include <obj/obj.h>

#include "base/clock.hh"
#include "client/api/client.hh"
#include "client/last_error.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// The objects of one obj_get_many() that the daemon must be asked for.
//
// All are asked for at once if there are tags for them. If not, the next one is asked for as soon
// as one has come. But those that exist nowhere hold their tags until the time is up: when none of
// those that were asked for comes any more, they are cancelled, and from then on all that are left
// take turns; what was on its way comes on meanwhile. So whatever exists is found, wherever it
// stands among the ids.
class GetBatch {
 public:
  // `timeout_ms`: from now, as deadline_after_ms() takes it.
  GetBatch(Client& client, int32_t timeout_ms, size_t misses_max)
      : client_(client),
        began_ns_(monotonic_ns()),
        deadline_ns_(deadline_after_ms(began_ns_, timeout_ms)) {
    // So that nothing fails once it holds pins.
    indices_.reserve(misses_max);
    orders_.reserve(misses_max);
    asked_.reserve(misses_max);
  }
  GetBatch(const GetBatch&) = delete;
  GetBatch& operator=(const GetBatch&) = delete;

  // OBJ_ELIMIT: there is no pin for it. REQUIRES: called at most misses_max times.
  Status add(size_t index, const ObjectId& id);
  // Asks for all of them, and returns when all have ended. Writes their views and statuses.
  void run(std::span<obj_view> views, std::span<int> statuses);
  // Why one of them failed, if objd said more of that than its status does; else "".
  const char* cause() const { return cause_.data(); }

 private:
  bool ask_once(uint64_t longest_ns, std::span<obj_view> views, std::span<int> statuses);
  uint64_t fair_turn_ns(uint64_t longest_ns) const;
  bool ask(uint64_t turn_ns, uint64_t patience_ns, std::span<obj_view> views,
           std::span<int> statuses);
  bool start(Waiter& waiter, uint64_t patience_ns);
  Status start_until(Waiter& waiter, uint64_t until_ns);
  void collect(std::span<obj_view> views, std::span<int> statuses);
  bool finish(Operation& operation, bool was_in_time, obj_view& view, int& status);
  void note_cause(const Operation& operation, bool is_final);

  Client& client_;
  const uint64_t began_ns_;
  const uint64_t deadline_ns_;
  // Those that are still wanted, and where in the user's arrays they belong.
  std::vector<size_t> indices_;
  std::vector<Order> orders_;
  size_t missing_ = 0;  // how many of them nobody is known to have
  // Of the present turn: the first of `orders_`, of which the first in_time_ before the deadline.
  std::vector<obj_request*> asked_;
  size_t in_time_ = 0;
  Status failure_ = OBJ_OK;  // why the rest could not be asked for
  std::array<char, kSentenceBytes> cause_{};
  bool is_cause_final_ = false;  // it is of one that will not be asked for again
};

}  // namespace obj::client
