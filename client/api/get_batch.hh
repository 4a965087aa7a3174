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

// Not 0, and different for all long calls that are open at one time.
uint32_t next_call_number();

// The objects of one obj_get_many() that the daemon must be asked for. They reach it as one call,
// however many they are: see "Multi-gets" in docs/internals/session_protocol.md.
class GetBatch {
 public:
  // `timeout_ms`: from now, as deadline_after_ms() takes it.
  GetBatch(Client& client, int32_t timeout_ms, size_t misses_max)
      : client_(client),
        is_poll_(timeout_ms == 0),
        deadline_ns_(deadline_after_ms(monotonic_ns(), timeout_ms)) {
    // So that nothing fails once it holds pins.
    indices_.reserve(misses_max);
    orders_.reserve(misses_max);
    asked_.reserve(misses_max);
  }
  GetBatch(const GetBatch&) = delete;
  GetBatch& operator=(const GetBatch&) = delete;

  // OBJ_ELIMIT: there is no pin for it. REQUIRES: called at most misses_max times.
  Status add(size_t index, const ObjectId& id, GetHints hints = {});
  // Asks for all of them, and returns when all have ended. Writes their views and statuses.
  void run(std::span<obj_view> views, std::span<int> statuses);
  // Why one of them failed, if objd said more of that than its status does; else "".
  const char* cause() const { return cause_.data(); }

 private:
  bool ask_together();
  void ask_as_long_call();
  Status send_ids(uint32_t call);
  Status ask_in_order(std::span<const Order> orders);
  void note_time();
  Status finish(Operation& operation, obj_view& view);

  Client& client_;
  const bool is_poll_;
  const uint64_t deadline_ns_;
  std::vector<size_t> indices_;  // in the user's arrays
  std::vector<Order> orders_;
  std::vector<obj_request*> asked_;  // the first of `orders_`
  Waiter waiter_;
  Status failure_ = OBJ_ENOMEM;  // why the rest could not be asked for
  bool is_late_ = false;         // the time was up before objd could ask other nodes
  std::array<char, kSentenceBytes> cause_{};
  bool is_cause_final_ = false;  // it is of an object that more time would not have brought
};

}  // namespace obj::client
