// SPDX-License-Identifier: Apache-2.0
// client/stream/reader.hh -- one reader of a stream.
#pragma once

#include <cstdint>
#include <string>

#include "client/stream/pieces.hh"
#include "client/stream/run.hh"

namespace obj::client::stream {

// The calls are those of obj.h. Threads: one at a time.
class Reader {
 public:
  Reader(obj_client* client, const std::string& stream, const obj_stream_options& /*options*/)
      : access_(client), run_(access_, stream), pieces_(client, run_, plan_), reports_(client) {}

  // These three are as Writer's.
  [[nodiscard]] int open(const Deadline& deadline);
  [[nodiscard]] bool is_refused() const { return is_refused_; }
  void leave();

  [[nodiscard]] int next(const Deadline& deadline, obj_step& step);
  [[nodiscard]] int prefetch(uint32_t rank);
  [[nodiscard]] int get(uint32_t rank, int32_t timeout_ms, obj_view& view);

 private:
  int check_run(const Deadline& deadline, Plan& plan);
  int refuse(uint32_t readers);
  int take_index(uint32_t readers, const Deadline& deadline);
  int await_plan(const Deadline& deadline);
  int await_step(const Deadline& deadline);
  int check_writers(const Deadline& deadline);
  int report(const Deadline& deadline);

  Access access_;
  Run run_;
  Plan plan_;  // without ranks until the first step is awaited
  Pieces pieces_;
  const uint64_t token_ = random_token();
  std::string cursor_;
  uint32_t index_ = 0;  // among the readers
  bool is_refused_ = false;
  bool has_step_ = false;
  uint64_t judge_at_ns_ = 0;
  uint64_t lost_at_ns_ = kForeverNs;
  uint64_t reported_ = 0;  // the cursor's value, or 0 if its last put has failed
  iovec part_{&reported_, sizeof reported_};
  obj_put_options options_{};
  obj_put_entry entry_{nullptr, &part_, 1, nullptr, 0, &options_};
  int report_status_ = OBJ_OK;
  Background reports_;
};

}  // namespace obj::client::stream
