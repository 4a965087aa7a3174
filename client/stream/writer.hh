// SPDX-License-Identifier: Apache-2.0
// client/stream/writer.hh -- one rank of a stream's writer.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "client/stream/cursor.hh"
#include "client/stream/launch.hh"
#include "client/stream/run.hh"

namespace obj::client::stream {

// The calls are those of obj.h. Threads: one at a time.  Lifetime: `options` must outlive it.
class Writer {
 public:
  Writer(obj_client* client, const std::string& stream, const obj_stream_options& options)
      : options_(options),
        plan_{options.ranks, options.depth, options.readers, launch_.digest},
        rank_(options.rank),
        access_(client),
        run_(access_, stream),
        deletions_(client) {}

  // One attempt. After a failure, also kOpenAgain, the writer is of no use.
  [[nodiscard]] int open(const Deadline& deadline, bool is_last);
  // Whether the attempt has failed because a run lives, which may be about to end.
  [[nodiscard]] bool is_refused() const { return is_refused_; }
  void leave(bool has_failed);

  [[nodiscard]] int reserve(const Deadline& deadline, obj_put_options& options);
  // While the reserved piece waits for room: frees what the readers have passed.
  void make_room();
  [[nodiscard]] int advance();
  // Takes the status of the reserved piece's put, and returns that of the stream's call.
  [[nodiscard]] int finish_put(int status, uint64_t data_bytes);
  [[nodiscard]] int end(const Deadline& deadline);

 private:
  [[nodiscard]] bool may_work_beside(const Plan& plan) const;
  int check_run(const Deadline& deadline);
  int await_next_run(const Deadline& deadline);
  int refuse(const Plan& plan);
  int agree_on_plan(const Deadline& deadline);
  Cursor& slowest();
  void take_in();
  int await_turn(const Deadline& deadline);
  int check_readers(const Deadline& deadline);
  [[nodiscard]] int report_slow(const Cursor& cursor) const;
  int check_pieces(const Deadline& deadline);
  int delete_passed(const Deadline& deadline);
  int start_deletes();
  int put_mark(bool is_end, int32_t timeout_ms);

  const obj_stream_options& options_;
  const Launch launch_ = Launch::from_environment();
  const Plan plan_;
  const uint32_t rank_;
  Access access_;
  Run run_;
  std::deque<Cursor> cursors_;
  std::string scope_;
  std::string reserved_;     // the name of the next piece, from reserve() to advance()
  uint64_t step_ = 0;        // the next one
  uint64_t deleted_ = 0;     // the steps whose pieces are deleted, or being deleted
  uint64_t large_end_ = 0;   // the step after the last large piece
  uint64_t look_at_ns_ = 0;  // 0: the reserved piece has not waited
  bool is_refused_ = false;
  bool is_put_unknown_ = false;  // an earlier put of this step may have taken effect
  bool has_ended_ = false;
  Deletions deletions_;
};

}  // namespace obj::client::stream
