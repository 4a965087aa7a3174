// SPDX-License-Identifier: Apache-2.0
// client/calls/range_call.hh -- one obj_read_ranges(): copies local objects, and runs a RangeBatch
// with the daemon for the others.
#pragma once

#include <obj/obj.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/api/client.hh"
#include "client/calls/range_batch.hh"
#include "client/rpc/batch.hh"

namespace obj::client {

// What is left of a call after the ranges of local objects have been copied.
struct RangeMisses {
  std::vector<obj_range*> ranges;  // grouped by id
  std::vector<BufferUse> uses;     // of all ranges, in their order; empty if none is in a buffer
  std::vector<DirectAttempt> attempts{};
};

// The nodes from which objd has read for a call, with the bytes of each.
using NodesRead = std::vector<std::pair<uint32_t, uint64_t>>;

// Each operation is one lane. Between two rounds the call holds none.
class RangeCall final : public Batch {
 public:
  // `is_local`: the timeout is 0. finish() fills `nodes`, unless that is null.
  RangeCall(Client& client, std::span<obj_range> ranges, RangeMisses misses, uint64_t until_ns,
            bool is_local, const obj_range_options& options, NodesRead* nodes = nullptr);

  bool has_more() const override { return !is_over_ && !is_stopped(); }
  uint64_t resumes_ns() const override { return resumes_ns_; }
  bool may_abandon() const override { return true; }
  std::optional<size_t> next(const Room& room, Order& order) override;
  void copy_results(size_t entry) override;
  void on_end(size_t entry, Operation& operation) override;
  bool release() override;
  Status finish() override;
  // finish() then reads the files in parts that the ranges have met, and waits for that.
  void follow_files(const obj_range_options& options);

 private:
  static constexpr size_t kLanesMax = 4;
  static constexpr uint64_t kFirstPauseNs = 1'000'000;
  static constexpr uint64_t kLongestPauseNs = 32'000'000;

  struct Flight {
    uint32_t lane = 0;
    std::vector<RangeBatch::Piece> pieces;
    std::vector<session::RangeResult> results;  // while it waits for earlier flights
    bool is_copied = false;
    bool is_back = false;  // it has no lane any more

    [[nodiscard]] bool is_put_off() const {
      return !results.empty() && results.back().verdict == session::RangeVerdict::kLate;
    }
  };

  Flight& flight_of(size_t entry) { return flights_[entry % kLanesMax]; }
  bool begin_round();
  void end_round(uint64_t now_ns);
  void note_holders();
  Status conclude();
  std::string explain(const obj_range& range) const;

  Client& client_;
  const std::span<obj_range> ranges_;
  NodesRead* const nodes_;
  const bool misses_fast_;
  std::vector<BufferUse> uses_;
  RangeBatch batch_;
  RangeLanes::Claim claim_;
  std::vector<obj_range*> missed_;         // those of `batch_`
  std::array<Flight, kLanesMax> flights_;  // a ring
  size_t sent_ = 0;
  size_t received_ = 0;
  bool is_unfenced_ = false;  // objd has gone while it was filling a registered buffer
  bool is_over_ = false;
  std::optional<obj_range_options> follows_;  // see follow_files()
  std::vector<uint64_t> if_versions_;         // of these options
  uint32_t number_ = 0;                       // see Order::batch
  uint64_t round_ns_ = 0;                     // when this round began; 0: it is the first
  uint64_t pause_ns_ = kFirstPauseNs;
  uint64_t resumes_ns_ = kForeverNs;  // kForeverNs: a round is under way
};

// obj_read_ranges(), but it shows the manifest of a file in parts.
Status read_stored_ranges(Client& client, std::span<obj_range> ranges, int32_t timeout_ms,
                          const obj_range_options& options);
// obj_read_ranges() and obj_read_ranges_async().
Status read_ranges(Client& client, std::span<obj_range> ranges, int32_t timeout_ms,
                   const obj_range_options& options);
OrStatus<obj_request*> start_read_ranges(Client& client, std::span<obj_range> ranges,
                                         int32_t timeout_ms, const obj_range_options& options);

}  // namespace obj::client
