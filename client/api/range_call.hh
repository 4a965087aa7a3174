// SPDX-License-Identifier: Apache-2.0
// client/api/range_call.hh -- one obj_read_ranges(): copies local objects, and runs a RangeBatch
// with the daemon for the others.
#pragma once

#include <obj/obj.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "client/api/client.hh"
#include "client/api/range_batch.hh"

namespace obj::client {

// Threads: the caller's.
class RangeCall {
 public:
  RangeCall(Client& client, int32_t timeout_ms, const obj_range_options& options);
  RangeCall(const RangeCall&) = delete;
  RangeCall& operator=(const RangeCall&) = delete;
  ~RangeCall();

  // Asks the daemon for these ranges, and writes their statuses. REQUIRES: they are grouped by id.
  void run(std::span<obj_range* const> ranges);
  // Why one of them has failed.
  std::string explain(const obj_range& range) const;

 private:
  static constexpr size_t kLanesMax = 4;

  struct Flight {
    uint32_t lane = 0;
    Operation* operation = nullptr;
    Waiter waiter;
    std::vector<RangeBatch::Piece> pieces;
  };

  OrStatus<void> run_rounds();
  OrStatus<void> run_round();
  OrStatus<uint32_t> await_lane();
  OrStatus<void> send(uint32_t lane);
  OrStatus<void> receive();
  OrStatus<void> sleep_until(uint64_t until_ns);
  OrStatus<void> may_continue();

  Client& client_;
  const obj_range_options options_;
  uint64_t next_question_ns_;  // to options_.is_cancelled
  RangeBatch batch_;
  const uint64_t deadline_ns_;
  std::array<Flight, kLanesMax> flights_;  // a ring
  size_t sent_ = 0;
  size_t received_ = 0;
  Status interruption_ = OBJ_OK;  // what ended the call early; its sentence is recorded
};

// obj_read_ranges().
Status read_ranges(Client& client, std::span<obj_range> ranges, int32_t timeout_ms,
                   const obj_range_options& options);

}  // namespace obj::client
