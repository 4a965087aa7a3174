// SPDX-License-Identifier: Apache-2.0
// client/stream/reader.hh -- one reader of a stream.
#pragma once

#include <cstdint>
#include <string>

#include "client/stream/pieces.hh"
#include "client/stream/reports.hh"
#include "client/stream/run.hh"
#include "client/stream/watches.hh"

namespace obj::client::stream {

// The calls are those of obj.h. Threads: one at a time.
class Reader {
 public:
  Reader(obj_client* client, const std::string& stream, const obj_stream_options& /*options*/)
      : access_(client), run_(access_, stream) {}

  // These three are as Writer's. The last attempt takes the place of a reader that is gone.
  [[nodiscard]] int open(const Deadline& deadline, bool is_last);
  [[nodiscard]] bool is_refused() const { return is_refused_; }
  void leave(bool has_failed);

  [[nodiscard]] int next(const Deadline& deadline, obj_step& step);
  [[nodiscard]] int prefetch(uint32_t rank);
  [[nodiscard]] int get(uint32_t rank, int32_t timeout_ms, obj_view& view);

 private:
  int check_run(const Deadline& deadline, Plan& plan);
  int refuse(uint32_t readers);
  int take_index(const Plan& plan, const Deadline& deadline);
  int take_place(const Plan& plan, const Deadline& deadline);
  int find_gone(uint32_t index, const Deadline& deadline, Seat& gone) const;
  int await_plan(const Deadline& deadline);
  int await_step(const Deadline& deadline);
  int check_writers(const Deadline& deadline);
  bool finds_writers_gone(const Deadline& deadline);
  int report(const Deadline& deadline);
  void note_closed(bool has_seen_end);

  Access access_;
  Run run_;
  Plan plan_;        // without ranks until the first step is awaited
  RankNodes nodes_;  // empty until a step has been whole
  Seat seat_{.token = random_token()};
  Pieces pieces_{access_, run_, plan_, nodes_};
  Reports reports_{access_, run_, plan_, seat_.token};
  std::string cursor_;
  uint32_t index_ = 0;  // among the readers
  bool is_refused_ = false;
  bool has_step_ = false;
  bool is_closed_ = false;  // the record of that is put
  uint64_t read_ranks_at_ns_ = 0;
  uint64_t judge_at_ns_ = 0;
  bool are_writers_gone_ = false;
  Life writers_;
  Life own_life_;
  Expected successor_;
};

}  // namespace obj::client::stream
