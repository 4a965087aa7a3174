// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/operations.hh -- the reads, checks and probes that are not complete. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/check.hh"
#include "base/containers/flat_map.hh"
#include "fabric/message_transport.hh"
#include "fabric/read_transport.hh"
#include "fabric/verbs/memory_layout.hh"
#include "fabric/verbs/read_window.hh"

namespace obj::verbs {

struct Destination;
struct Lane;
struct Link;

// Names one operation, and nothing once that has ended.
using OperationName = uint64_t;

struct Operation {
  enum class Kind : uint8_t {
    kPart,        // data that the poster checks
    kProvenRead,  // data and its check
    kCheck,
    kProbe,
    kTest,
    kLook,    // at the slot of a slow read, which has begun if that shows its copy
    kStripe,  // a part of the data of another operation
    kLoan     // the same of a record, with its check; its order names the owner's window once it is
              // lent
  };
  static constexpr uint32_t kNoCell = UINT32_MAX;

  // A ReadTransport call made it, so it has a cookie.
  bool has_poster() const { return kind <= Kind::kCheck; }
  bool is_stripe() const { return kind >= Kind::kStripe; }
  bool awaits_loan() const { return kind == Kind::kLoan && lane == nullptr && !is_ending; }
  // Its next READs include object bytes.
  bool needs_data() const { return kind != Kind::kCheck && kind != Kind::kLook && !is_striped; }
  uint32_t size_bytes() const { return needs_data() ? order.size_bytes : kSlotBytes; }

  ReadOrder order;  // of a check: without size and destination; of a look: likewise, and the cookie
                    // names its read; of a probe: unused
  Kind kind = Kind::kPart;
  bool is_used = false;
  bool is_ending = false;    // its lane has let go of it, and its completion is on the way
  bool is_striped = false;   // stripes read its data
  bool has_look = false;     // a kLook for it is under way
  bool has_arrived = false;  // it waits only for that
  uint32_t serial = 0;
  uint32_t cell = kNoCell;             // where the slot's line goes, from when that READ is posted
  Link* link = nullptr;                // whom it is asked of
  Lane* lane = nullptr;                // null: it waits for a lane
  uint64_t remote_bytes = 0;           // of the owner's memory that it reads
  uint64_t hurry_ns = 0;               // it must end by then; 0: no hurry
  std::optional<Error> error{};        // if it is the one that broke its lane
  Destination* destination = nullptr;  // null: the arena, or it has not been looked up
  uint32_t stripes = 0;                // that have not ended
  OperationIndex whole = 0;            // of a stripe
  PeerId lender = 0;                   // of a loan
};

// Limits: none of its own; what is posted is bounded by the poster.
class Operations {
 public:
  OperationIndex add(Operation::Kind kind, const ReadOrder& order) {
    if (free_.empty()) {
      free_.push_back(static_cast<OperationIndex>(all_.size()));
      all_.emplace_back();
    }
    const OperationIndex index = free_.back();
    free_.pop_back();
    all_[index] = {.order = order, .kind = kind, .is_used = true, .serial = ++last_serial_};
    if (!all_[index].has_poster()) return index;
    with_poster_++;
    if (!by_cookie_.empty()) by_cookie_[order.cookie] = index;
    return index;
  }

  // REQUIRES: added and not removed. Valid until the next add().
  Operation& at(OperationIndex index) {
    OBJ_CHECK(all_[index].is_used);
    return all_[index];
  }
  OperationName name_of(OperationIndex index) const {
    return uint64_t{all_[index].serial} << 32 | index;
  }
  // `name` may be a peer's input.
  std::optional<OperationIndex> named(OperationName name) const {
    const auto index = static_cast<OperationIndex>(name);
    const bool is_open = index < all_.size() && all_[index].is_used && name_of(index) == name;
    return is_open ? std::optional(index) : std::nullopt;
  }
  void remove(OperationIndex index) {
    Operation& operation = at(index);
    operation.is_used = false;
    free_.push_back(index);
    if (!operation.has_poster()) return;
    with_poster_--;
    if (!by_cookie_.empty()) by_cookie_.erase(operation.order.cookie);
  }

  // Only a cancel needs this. So the first call builds the index, and it is kept up until it is
  // empty.
  std::optional<OperationIndex> find(ReadCookie cookie) {
    if (by_cookie_.empty() && with_poster_ > 0) {
      for (OperationIndex i = 0; i < all_.size(); i++) {
        if (all_[i].is_used && all_[i].has_poster()) by_cookie_[all_[i].order.cookie] = i;
      }
    }
    const auto found = by_cookie_.find(cookie);
    if (found == by_cookie_.end()) return std::nullopt;
    return found->second;
  }

  bool has_posters() const { return with_poster_ > 0; }
  // These two look at every operation, so they are not for the path of a read.
  template <class Predicate>
  std::vector<OperationIndex> all_that(Predicate matches) const {
    std::vector<OperationIndex> found;
    for (OperationIndex i = 0; i < all_.size(); i++) {
      if (all_[i].is_used && matches(all_[i])) found.push_back(i);
    }
    return found;
  }
  std::vector<OperationIndex> stripes_of(OperationIndex whole) const {
    return all_that(
        [whole](const Operation& each) { return each.is_stripe() && each.whole == whole; });
  }

 private:
  std::vector<Operation> all_;
  std::vector<OperationIndex> free_;
  uint32_t last_serial_ = 0;
  size_t with_poster_ = 0;
  FlatMap<ReadCookie, OperationIndex> by_cookie_;  // empty, or complete
};

}  // namespace obj::verbs
