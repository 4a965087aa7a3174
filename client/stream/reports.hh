// SPDX-License-Identifier: Apache-2.0
// client/stream/reports.hh -- puts the reports of a reader, and deletes those that no rank needs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/stream/run.hh"

namespace obj::client::stream {

// Lifetime: the constructor's arguments must outlive it.
class Reports {
 public:
  Reports(const Access& access, const Run& run, const Plan& plan, uint64_t token)
      : access_(access),
        run_(run),
        plan_(plan),
        token_(token),
        deletions_(access.client()),
        puts_(access.client()) {}

  // The reader goes on from this step, which needs no report.
  void begin(uint64_t first) { sent_ = deleted_ = first; }
  // Starts the puts up to `passed`, also those that have failed.
  void send(uint64_t passed, const Deadline& deadline);
  void on_whole(uint64_t step);
  // Why the writer may lack a report. Empty: it has all.
  [[nodiscard]] const std::string& trouble() const { return trouble_; }

 private:
  void collect(int32_t timeout_ms);
  [[nodiscard]] uint64_t find_needless(uint64_t step, uint64_t first_back) const;
  void delete_up_to(uint64_t needless);
  [[nodiscard]] bool is_deleted(uint64_t step) const;

  const Access& access_;
  const Run& run_;
  const Plan& plan_;
  const uint64_t token_;
  uint64_t sent_ = 0;     // all reports up to this one are put
  uint64_t deleted_ = 0;  // and up to this one deleted, or being deleted
  uint64_t look_at_step_ = 0;
  std::string trouble_;
  Deletions deletions_;

  // What the running batch borrows.
  uint64_t sending_ = 0;
  iovec part_{&sending_, sizeof sending_};
  std::string scope_;
  std::vector<std::string> names_;
  std::vector<obj_put_options> options_;
  std::vector<obj_put_entry> entries_;
  std::vector<int> statuses_;
  Background puts_;
};

}  // namespace obj::client::stream
