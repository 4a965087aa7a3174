// SPDX-License-Identifier: Apache-2.0
// client/stream/pieces.hh -- finds out when the pieces of a reader's step exist, and fetches ahead
// those that it keeps viewing.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/stream/run.hh"
#include "client/stream/watches.hh"

namespace obj::client::stream {

// Any other piece stays where it is, since the reader may want only a range of it, or none.
//
// Lifetime: the constructor's arguments must outlive it.
class Pieces {
 public:
  Pieces(const Access& access, const Run& run, const Plan& plan, const RankNodes& nodes)
      : access_(access), client_(access.client()), run_(run), plan_(plan), nodes_(nodes) {}

  void begin(uint64_t step);
  [[nodiscard]] uint64_t step() const { return step_; }
  [[nodiscard]] obj_id id_of(uint32_t rank) const { return id_named(run_.piece(step_, rank)); }

  // OBJ_OK: each rank has put a piece or its end. OBJ_ETIMEOUT: none has come for a slice.
  [[nodiscard]] int await(const Deadline& deadline);
  // OBJ_EEND, or OBJ_ELOST if only some ranks have ended. REQUIRES: await() has succeeded.
  [[nodiscard]] int check_end() const;
  // REQUIRES of both: await() has timed out.
  [[nodiscard]] bool is_one_absent(const Deadline& deadline) const;
  [[nodiscard]] int report_missing(Status status, const std::string& why) const;

  void on_viewed(uint32_t rank);

 private:
  // The steps in which the reader has viewed a rank's pieces without a break.
  struct Streak {
    uint64_t first = 0;
    uint64_t end = 0;
    Window window;
  };

  [[nodiscard]] bool is_followed(uint32_t rank) const;
  void follow(uint32_t rank, uint64_t first);
  int fetch(uint32_t rank, int32_t timeout_ms);
  int look_up(const Deadline& deadline);
  [[nodiscard]] int report_lost() const;

  const Access& access_;
  obj_client* const client_;
  const Run& run_;
  const Plan& plan_;
  const RankNodes& nodes_;
  uint64_t step_ = 0;
  uint64_t steps_that_fit_ = 0;    // of the pieces that were viewed in the last step
  uint64_t viewed_bytes_ = 0;      // in this step
  std::vector<uint64_t> sizes_;    // of its pieces, by rank
  std::vector<uint32_t> missing_;  // ranks; the last one is awaited
  std::vector<uint32_t> ended_;
  uint32_t failed_fetches_ = 0;
  bool is_looked_up_ = false;
  std::map<uint32_t, Streak> streaks_;  // by rank
};

}  // namespace obj::client::stream
