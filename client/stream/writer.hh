// SPDX-License-Identifier: Apache-2.0
// client/stream/writer.hh -- one rank of a stream's writer.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/stream/run.hh"

namespace obj::client::stream {

// The calls are those of obj.h. Threads: one at a time.
class Writer {
 public:
  Writer(obj_client* client, const std::string& stream, const obj_stream_options& options)
      : plan_{options.ranks, options.depth, options.readers},
        rank_(options.rank),
        access_(client),
        run_(access_, stream),
        deletes_(client) {}

  // One attempt. After a failure, also kOpenAgain, the writer is of no use.
  [[nodiscard]] int open(const Deadline& deadline);
  // Whether the attempt has failed because a run lives, which may be about to end.
  [[nodiscard]] bool is_refused() const { return is_refused_; }
  void leave();

  [[nodiscard]] int reserve(const Deadline& deadline, obj_put_options& options);
  [[nodiscard]] int advance();
  // Takes the status of the reserved piece's put, and returns that of the stream's call.
  [[nodiscard]] int finish_put(int status, uint64_t data_bytes);
  [[nodiscard]] int end(const Deadline& deadline);

 private:
  // What this rank knows of a reader.
  struct Cursor {
    static constexpr uint64_t kDropped = UINT64_MAX;

    std::string name;     // empty: the reader has not joined
    uint64_t passed = 0;  // the number of steps, or kDropped
    uint64_t version = 0;
  };

  int check_run(const Deadline& deadline);
  int refuse(const Plan& plan);
  int agree_on_plan(const Deadline& deadline);
  [[nodiscard]] uint32_t slowest() const;
  int await_reader(uint32_t reader, const Deadline& deadline);
  int await_cursor(uint32_t reader, const Deadline& deadline);
  int await_turn(const Deadline& deadline);
  [[nodiscard]] int report_slow(uint32_t reader) const;
  int check_pieces(const Deadline& deadline);
  int delete_passed(const Deadline& deadline);
  int put_mark(bool is_end, int32_t timeout_ms);

  const Plan plan_;
  const uint32_t rank_;
  Access access_;
  Run run_;
  std::vector<Cursor> cursors_;
  std::string scope_;
  std::string reserved_;  // the name of the next piece, from reserve() to advance()
  uint64_t step_ = 0;     // the next one
  uint64_t deleted_ = 0;  // the steps whose pieces are deleted, or being deleted
  bool is_refused_ = false;
  bool is_put_unknown_ = false;  // an earlier put of this step may have taken effect
  bool has_ended_ = false;
  std::vector<obj_id> deleting_;
  std::vector<int> delete_statuses_;
  Background deletes_;
};

}  // namespace obj::client::stream
