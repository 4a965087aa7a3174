// SPDX-License-Identifier: Apache-2.0
// client/calls/put_batch.hh -- one obj_put_many().
#pragma once

#include <obj/obj.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/object_id.hh"
#include "client/api/client.hh"
#include "client/calls/batch_results.hh"
#include "client/rpc/batch.hh"

namespace obj::client {

// Each entry is filled and sealed as soon as objd grants it, so none waits for a later one. Since
// unsealed objects can be neither evicted nor spilled, those of one batch take only a small share
// of the arena and of the table, and a larger object goes alone.
class PutBatch final : public Batch {
 public:
  // Checks the entries, and gives the bad ones their statuses.
  PutBatch(Client& client, std::span<const obj_put_entry> entries, int32_t timeout_ms,
           std::span<int> statuses, uint64_t* versions = nullptr);

  bool has_more() const override { return started_ < puts_.size() && !is_stopped(); }
  std::optional<size_t> next(const Room& room, Order& order) override;
  void on_end(size_t entry, Operation& operation) override;
  Status finish() override;

 private:
  // An entry that is valid.
  struct Put {
    size_t entry;
    ObjectId id;
    uint64_t data_bytes;
    size_t options_offset;  // in options_
    uint16_t attributes_bytes;
    uint16_t scope_bytes;
    session::PutTerms terms;
    bool always_replaces;
  };

  Status add(const Client& client, size_t entry);
  Status add_options(const Client& client, const obj_put_entry& given, Put& put);
  void set_duplicates_aside();
  void refresh(size_t count);
  void keep_head();

  Client& client_;
  const std::span<const obj_put_entry> entries_;
  const uint64_t unsealed_bytes_max_;
  const uint32_t unsealed_max_;
  BatchResults results_;
  uint64_t* const versions_;  // out, unless it is null
  std::vector<Put> puts_;
  std::vector<std::byte> options_;
  std::vector<std::pair<size_t, size_t>> duplicates_;  // an entry, and the first with its id
  size_t started_ = 0;
  uint64_t unsealed_bytes_ = 0;
  uint64_t started_bytes_ = 0;
  size_t head_ = 0;                  // the first puts, which fill half of the arena
  uint64_t refreshed_at_bytes_ = 0;  // `started_bytes_` when they were refreshed last
};

}  // namespace obj::client
