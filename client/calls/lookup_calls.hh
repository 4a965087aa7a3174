// SPDX-License-Identifier: Apache-2.0
// client/calls/lookup_calls.hh -- one obj_lookup().
#pragma once

#include <obj/obj.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "client/api/client.hh"
#include "client/rpc/batch.hh"

namespace obj::client {

// Answers for the objects in this node's memory at once, and asks objd for the others.
class LookupBatch final : public Batch {
 public:
  // As in session::LookupHolders.
  struct Holder {
    uint32_t node = 0;
    bool is_absent = false;
  };

  // `found` has one element for each id, and so has `versions` unless it is empty. Only objd knows
  // versions. `holders` likewise: it gets a node for a direct read, or stays as it is.
  LookupBatch(Client& client, std::span<const obj_id> ids, int32_t timeout_ms, uint32_t flags,
              std::span<obj_presence> found, std::span<uint64_t> versions = {},
              std::span<Holder> holders = {});

  bool has_more() const override { return started_ < misses_.size() && !is_stopped(); }
  bool may_abandon() const override { return true; }
  std::optional<size_t> next(const Room& room, Order& order) override;
  void on_end(size_t entry, Operation& operation) override;
  Status finish() override;

 private:
  // As many ids as objd has in flight to the directory.
  static constexpr uint32_t kRequestsMax = 32;

  void note_holders(size_t entry, const Order& order);
  void note_local_hits();
  void show_files();

  Client& client_;
  const bool misses_fast_;
  const bool is_use_;
  const std::span<obj_presence> found_;
  const std::span<uint64_t> versions_;
  const std::span<Holder> holders_;
  std::vector<size_t> misses_;                         // indices in `found_`
  std::vector<obj_id> ids_;                            // of the misses
  std::vector<session::Presence> answers_;             // for the misses
  std::vector<session::VersionedPresence> versioned_;  // replaces answers_ if versions are wanted
  std::vector<session::LookupHolders> named_;          // for each request; may be empty
  uint32_t number_ = 0;                                // see Order::batch
  size_t started_ = 0;
  size_t answered_ = 0;
  bool has_suspects_ = false;  // an answer may be about a manifest
  uint32_t silent_node_ = 0;   // has one of the objects
};

}  // namespace obj::client
