// SPDX-License-Identifier: Apache-2.0
// client/stream/cursor.hh -- what a rank knows of one reader's place: who has it, and how many
// steps that reader has passed.
#pragma once

#include <cstdint>
#include <optional>

#include "client/stream/run.hh"
#include "client/stream/watches.hh"

namespace obj::client::stream {

// Each call that waits does so for one slice, and returns OBJ_ETIMEOUT if nothing has changed.
//
// Lifetime: the constructor's arguments must outlive it.
class Cursor {
 public:
  Cursor(const Access& access, const Run& run, const obj_stream_options& options, uint32_t index)
      : access_(access), run_(run), options_(options), index_(index) {}

  [[nodiscard]] uint32_t index() const { return index_; }
  [[nodiscard]] bool has_joined() const { return seat_.token != 0 || is_dropped_; }
  [[nodiscard]] bool is_dropped() const { return is_dropped_; }
  // The steps that this place no longer needs.
  [[nodiscard]] uint64_t passed() const { return is_dropped_ ? UINT64_MAX : passed_; }

  // Takes in what has come to this node.
  void take_in();
  // Asks the directory, which also finds the reports that have no room here.
  void look_up();
  [[nodiscard]] int await_reader(const Deadline& deadline);
  [[nodiscard]] int await_report(const Deadline& deadline);
  // For a rank that has to wait: drops a reader that is gone, unless it has a successor.
  [[nodiscard]] int settle(const Deadline& deadline);
  // OBJ_ELOST: the reader has died with more than one of so many steps unread. OBJ_ETIMEOUT: it
  // has, and a successor may still come.
  [[nodiscard]] int check_end(uint64_t steps, const Deadline& deadline);

 private:
  int read_seat(const std::string& name, int32_t timeout_ms);
  bool is_gone(const Deadline& deadline);
  [[nodiscard]] bool awaits_successor() const;

  const Access& access_;
  const Run& run_;
  const obj_stream_options& options_;
  const uint32_t index_;
  Seat seat_;
  uint64_t passed_ = 0;
  bool is_dropped_ = false;
  std::optional<uint64_t> gone_since_ns_;
  Expected next_seat_;
  Window reports_;
  Life life_;
};

}  // namespace obj::client::stream
