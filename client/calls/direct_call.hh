// SPDX-License-Identifier: Apache-2.0
// client/calls/direct_call.hh -- the part of one obj_read_ranges() that reads straight from the
// holders. See docs/internals/direct.md.
#pragma once

#include <obj/obj.h>

#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "client/api/client.hh"
#include "client/calls/range_batch.hh"
#include "client/direct/transfers.hh"

namespace obj::client {

// The node of that range's ticket. 0: it has none, or names this node. REQUIRES: it is valid.
uint32_t ticket_node(const Client& client, const obj_range_options& options, size_t index);

// A direct read can only succeed. The ranges of an id get OBJ_OK together, from one copy, or else
// keep their status and are left to objd. Their buffers may have been written by then.
class DirectCall {
 public:
  // `ranges`: all of the call. REQUIRES: the options' tickets are valid.
  DirectCall(Client& client, const HintTable& table, std::span<obj_range> ranges,
             const obj_range_options& options, uint64_t now_ns, uint64_t deadline_ns);

  // For a call with one range, whose object is not in the table. It allocates nothing.
  void read_only_range();
  // `misses` are grouped by id. `uses`: as RangeMisses::uses.
  void read(std::span<obj_range* const> misses, std::span<const BufferUse> uses);
  [[nodiscard]] bool was_cancelled() const { return transfers_.was_cancelled(); }
  std::vector<DirectAttempt> take_attempts() { return std::move(attempts_); }

 private:
  // An object of which more goes into registered buffers stays with objd, which has several
  // connections and rails. Over TCP, so does a call above this size.
  static constexpr uint64_t kRegisteredBytesMax = 16 << 20;
  // For less, the round trips of a lookup and a direct read take as long as objd does.
  static constexpr uint64_t kLookupBytesMin = 1 << 20;
  static constexpr size_t kLookupIdsMin = 8;

  // The ranges of one id.
  struct Group {
    std::span<obj_range* const> ranges;
    HintKey key;
    uint32_t node = 0;
    bool is_by_ticket = false;
    bool is_by_hint = false;
  };

  [[nodiscard]] size_t index_of(const obj_range* range) const {
    return static_cast<size_t>(range - ranges_.data());
  }
  void find_holders(std::span<Group> groups);
  void look_up(std::span<Group> groups);
  void run(std::span<Transfer> all, bool has_all_ids);
  void finish(Transfer& transfer, std::span<const Group> groups);
  void note_miss(const Group& group);
  void note_begun(const Transfer& transfer, const Group& group,
                  std::span<const direct::Read> reads);
  [[nodiscard]] bool takes_version(const obj_range* range, uint64_t version) const {
    const uint64_t wanted =
        options_.if_versions != nullptr ? options_.if_versions[index_of(range)] : 0;
    return wanted == 0 || wanted == version;
  }
  [[nodiscard]] bool is_whole(const Group& group, std::span<const direct::Read> reads) const;

  Client& client_;
  DirectReads& direct_;
  const HintTable table_;
  const std::span<obj_range> ranges_;
  const obj_range_options& options_;
  const uint64_t now_ns_;
  const uint64_t deadline_ns_;
  Transfers transfers_;
  std::vector<DirectAttempt> attempts_;
};

}  // namespace obj::client
