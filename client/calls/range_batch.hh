// SPDX-License-Identifier: Apache-2.0
// client/calls/range_batch.hh -- the ranges of one obj_read_ranges() that need the daemon: how they
// are cut into lanes and joined again. Pure. See docs/internals/reads.md.
#pragma once

#include <obj/obj.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/clock.hh"
#include "client/session/range_lane.hh"

namespace obj::client {

// A part of an object's data.
struct Window {
  uint64_t offset;
  uint64_t size_bytes;
};

inline bool counts_from_end(const obj_range& range, uint32_t flags) {
  return (flags & OBJ_RANGE_FROM_END) != 0 && static_cast<int64_t>(range.offset) < 0;
}

// What the range reads of an object of this size, under the flags of obj_range_options. Returns
// nothing if the range fails with OBJ_ERANGE.
inline std::optional<Window> window_of(const obj_range& range, uint64_t object_bytes,
                                       uint32_t flags) {
  if (range.offset <= object_bytes && range.size_bytes <= object_bytes - range.offset &&
      static_cast<int64_t>(range.offset) >= 0) [[likely]] {
    return Window{range.offset, range.size_bytes};
  }
  const bool is_from_end = counts_from_end(range, flags);
  if (!is_from_end && static_cast<int64_t>(range.offset) < 0) return std::nullopt;
  const uint64_t distance = is_from_end ? -range.offset : range.offset;
  const uint64_t inside = std::min(distance, object_bytes);
  const uint64_t offset = is_from_end ? object_bytes - inside : inside;
  const Window window{offset, std::min(range.size_bytes, object_bytes - offset)};
  const bool is_clipped = inside < distance || window.size_bytes < range.size_bytes;
  if (is_clipped && (flags & OBJ_RANGE_CLIP) == 0) return std::nullopt;
  return window;
}

inline bool has_same_id(const obj_range& one, const obj_range& other) {
  return std::ranges::equal(one.id.bytes, other.id.bytes);
}

// The ranges in their order, except that each follows the earlier ones of its id directly.
std::vector<obj_range*> grouped_by_id(std::span<obj_range> ranges);
// Of such a list, those with the first id. REQUIRES: it is not empty.
inline std::span<obj_range* const> first_group(std::span<obj_range* const> grouped) {
  size_t count = 1;
  while (count < grouped.size() && has_same_id(*grouped[0], *grouped[count])) count++;
  return grouped.first(count);
}

// Where a range's destination lies in a registered buffer.
struct BufferPlace {
  uint32_t number = 0;  // 0: in none
  uint64_t offset = 0;
};

// What the direct part of a call has learnt of an id that it leaves to objd.
struct DirectAttempt {
  const obj_range* range;  // the first of its id
  bool is_absent = false;  // so says the directory, and the call does not wait
  // The put that it has begun and not finished, unless the version is 0.
  uint64_t object_bytes = 0;
  uint64_t version = 0;
  uint32_t origin = 0;
  session::RangeHolder holder{};
};

// A *round* asks once for all that is missing of each open range, in pieces that fit a lane. A
// range whose piece fails continues in the next round, unless objd calls the failure final. If a
// piece is from another put than an earlier piece of its id, all ranges of that id start again. A
// long range that counts from the end first asks for the object's size. Later pieces name the put
// of the first, so that objd can go on with it after a replace.
class RangeBatch {
 public:
  // A lane names so many bytes in registered buffers at most.
  static constexpr uint64_t kDirectBytesMax = 16 << 20;

  struct Piece {
    size_t entry;
    const obj_range* range;
    uint64_t begin;  // in the range
    uint32_t size_bytes;
    uint32_t at;     // in the lane's data
    bool is_direct;  // objd writes it to the range's buffer
    bool is_placed;  // the object's size was known
  };
  struct Failure {
    session::RangeVerdict verdict = session::RangeVerdict::kLate;
    uint32_t node = 0;
  };

  // `is_local`: the timeout is 0. `flags`: of obj_range_options.
  RangeBatch(uint64_t deadline_ns, bool is_local, uint32_t flags)
      : deadline_ns_(deadline_ns), is_local_(is_local), flags_(flags) {}

  uint64_t deadline_ns() const { return deadline_ns_; }
  bool counts_from_end(const obj_range& range) const {
    return client::counts_from_end(range, flags_);
  }

  // Before the first fill(). The range's status is OBJ_ETIMEOUT until more is known.
  // REQUIRES: the ranges of one id are added one after the other.
  void add(obj_range& range, BufferPlace place = {}, uint64_t if_version = 0);
  // These two follow the last add() of an id. See session::RangeAdvice.
  void advise(uint32_t ticket_node) { objects_.back().advice.ticket.node = ticket_node; }
  void resume(const DirectAttempt& attempt);
  // For the request of the last fill().
  uint32_t request_flags() const;
  size_t object_count() const { return objects_.size(); }
  bool has_unsent() const { return next_ < round_.size(); }
  // Writes the next requests of this round to the lane, and their pieces to `pieces`.
  // Returns how much of the lane's data they use. REQUIRES: has_unsent().
  uint32_t fill(session::RangeLane& lane, std::vector<Piece>& pieces);
  // Copies what the lane has into the buffers. Any thread may do so, beside any other call.
  void copy(const session::RangeLane& lane, std::span<const Piece> pieces) const;
  // Takes the daemon's results after copy(), one for each piece; null means that it has read
  // nothing. REQUIRES: they come in the order in which the lanes were filled.
  void take(const session::RangeResult* results, std::span<const Piece> pieces);
  // Whether another round could change a status. These two REQUIRE that all lanes are back.
  bool has_open() const;
  void next_round(uint64_t now_ns);
  // Some range has had to wait for the size of its object.
  bool has_learned_size() const { return has_learned_size_; }
  // Ends the open ranges with this status.
  void fail_open(int status);
  // Calls `visit(id, node, version, size_bytes)` for each object whose first range has succeeded.
  // `node` is 0 if no other node has sent its bytes.
  template <class Visit>
  void for_each_read(Visit visit) const {
    for (const Object& object : objects_) {
      const Entry& first = entries_[object.first_entry];
      if (first.range->status != OBJ_OK || !object.put) continue;
      visit(object.holder.node, first.done_bytes);
    }
  }
  // REQUIRES: the range has failed.
  Failure failure_of(const obj_range& range) const;

 private:
  enum class State : uint8_t { kActive, kWaiting, kFinal };
  struct Put {
    uint64_t object_bytes;
    uint64_t version;
    uint32_t origin;

    bool operator==(const Put&) const = default;
  };
  // What the ranges of one id share.
  struct Object {
    size_t first_entry;
    size_t entry_count = 0;
    std::optional<Put> put{};       // of all bytes and sizes that its ranges have got
    session::RangeHolder holder{};  // where it was found last
    session::RangeAdvice advice{.follows_hint = 1};
  };
  struct Entry {
    obj_range* range;
    size_t object;
    Window window;  // what it asks for
    BufferPlace place;
    uint64_t if_version;  // 0: any
    State state = State::kActive;
    uint64_t sent_bytes = 0;
    uint64_t done_bytes = 0;
    session::RangeFailure failure{};
  };

  Window first_window(const obj_range& range) const;
  void take_bytes(Entry& entry, const Piece& piece, const session::RangeResult& result);
  void take_replaced(Entry& entry, const Piece& piece, uint32_t origin);
  void take_failure(Entry& entry, session::RangeFailure failure);
  static void conclude(Entry& entry, int status, bool is_final);
  void start_again(Object& object);
  std::span<Entry> entries_of(const Object& object) {
    return std::span(entries_).subspan(object.first_entry, object.entry_count);
  }
  void skip_inactive();

  const uint64_t deadline_ns_;
  const bool is_local_;
  const uint32_t flags_;
  std::vector<Object> objects_;
  std::vector<Entry> entries_;
  std::vector<size_t> round_;  // entries
  size_t next_ = 0;            // in `round_`
  bool is_last_moment_ = false;
  bool has_learned_size_ = false;
};

}  // namespace obj::client
