// SPDX-License-Identifier: Apache-2.0
// client/calls/batch_results.hh -- the status of each entry of a batch, and the cause of a failure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "client/last_error.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// Why an entry of a batch has no answer of its own.
const char* text_of_stop(Status status);

// Lifetime: `statuses`, the user's array, must outlive it.
class BatchResults {
 public:
  // Marks all entries as open.
  explicit BatchResults(std::span<int> statuses);

  bool is_open(size_t entry) const { return statuses_[entry] == kOpen; }
  Status status(size_t entry) const { return static_cast<Status>(statuses_[entry]); }
  // For a result that needs no message.
  void set(size_t entry, Status status) { statuses_[entry] = status; }
  // The entry's outcome is unknown from now until record().
  void note_sent(size_t entry) { unknown_[entry] = true; }
  // Gives the entry the same failure as the entry `other`.
  void copy(size_t entry, size_t other);
  // Records a failure whose message is the thread's last error.
  void refuse(size_t entry, Status status);
  // Records the result of an operation that is Done. It may move from the operation.
  void record(size_t entry, Operation& operation);

  // Gives the open entries the status `cause`.
  void close(Status cause);
  // The first failure, with its message. `done`: what became of the others, such as "put".
  // REQUIRES: it is the last call.
  [[nodiscard]] Status report(const char* done);

 private:
  static constexpr int kOpen = 1;

  void explain(size_t entry, const char* done) const;

  std::span<int> statuses_;
  std::unique_ptr<bool[]> unknown_;  // by entry: its outcome is unknown
  size_t refused_entry_ = SIZE_MAX;  // the first, and its message
  std::array<char, kSentenceBytes> refusal_{};
  size_t failed_entry_ = SIZE_MAX;  // the first, and its operation
  Operation failed_;
};

}  // namespace obj::client
