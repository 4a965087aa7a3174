// SPDX-License-Identifier: Apache-2.0
// client/calls/delete_batch.hh -- one obj_delete_many().
#pragma once

#include <obj/obj.h>

#include <bit>
#include <cstddef>
#include <optional>
#include <span>

#include "client/api/put_options.hh"
#include "client/calls/batch_results.hh"
#include "client/rpc/batch.hh"

namespace obj::client {

// The conditions of obj_delete_with().
struct FileDeletes {
  const uint64_t* if_versions = nullptr;
  uint64_t mark_version = 0;
};

// Keeps as many deletes in flight as it gets tags for. objd sends those that wait to the directory
// together, and one round of barriers serves all of them.
class DeleteBatch final : public Batch {
 public:
  DeleteBatch(std::span<const obj_id> ids, std::span<int> statuses,
              std::optional<FileDeletes> files = {})
      : Batch(0), ids_(ids), files_(files), results_(statuses) {}

  bool deletes() const override { return true; }
  bool has_more() const override { return started_ < ids_.size() && !is_stopped(); }
  std::optional<size_t> next(const Room&, Order& order) override {
    order.kind = Order::Kind::kDelete;
    order.id = std::bit_cast<ObjectId>(ids_[started_]);
    if (files_) {
      const uint64_t version = files_->if_versions != nullptr ? files_->if_versions[started_] : 0;
      order.terms = {version, file_flags(files_->mark_version) |
                                  (version != 0 ? session::PutTerms::kIfVersion : 0)};
    }
    results_.note_sent(started_);
    return started_++;
  }
  void on_end(size_t entry, Operation& operation) override { results_.record(entry, operation); }
  Status finish() override {
    results_.close(stop_cause());
    return results_.report("deleted");
  }

 private:
  const std::span<const obj_id> ids_;
  const std::optional<FileDeletes> files_;
  BatchResults results_;
  size_t started_ = 0;
};

}  // namespace obj::client
