// SPDX-License-Identifier: Apache-2.0
// client/stream/watches.hh -- how a side learns of the other one without a message for each look.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/stream/access.hh"

namespace obj::client::stream {

// Has objd fetch numbered objects as soon as they are put, so that Access::is_here() finds them.
class Window {
 public:
  static constexpr uint64_t kAheadMax = 16;

  // Covers `count` numbers from `first` on, and is renewed by halves, which share a message. With a
  // holder, the asks wait there. False: it has begun anew, as it does every few seconds. Objects
  // may then exist that are not here, since other prefetches can hold these up.
  template <class NameOf>
  bool cover(const Access& access, GetHints hints, uint64_t first, uint64_t count, NameOf name_of) {
    const uint64_t now_ns = monotonic_ns();
    const bool was_open = now_ns < renew_at_ns_;
    if (!was_open) {
      renew_at_ns_ = now_ns + kWantedNs / 2;
      end_ = first;
    }
    end_ = std::max(end_, first);
    if (end_ - first > count / 2) return was_open;
    std::vector<obj_id> ids;
    while (end_ < first + count) ids.push_back(id_named(name_of(end_++)));
    access.prefetch(ids, hints, kWantedNs / 1'000'000);
    return was_open;
  }

 private:
  static constexpr uint64_t kWantedNs = 10'000'000'000;

  uint64_t end_ = 0;
  uint64_t renew_at_ns_ = 0;
};

// One record that may come. Usually a look sends no message.
class Expected {
 public:
  [[nodiscard]] bool has_come(const Access& access, const std::string& name) {
    const obj_id id = id_named(name);
    if (access.is_here(id)) return true;
    const bool was_open = window_.cover(access, {}, 0, 1, [&](uint64_t) { return name; });
    return !was_open && access.count_to_last({&id, 1}) > 0;
  }

 private:
  Window window_;
};

// Whether a scope has lost its members. The scope's end removes the copy of its object from this
// node, which makes it ask at once. Otherwise it asks once a second.
class Life {
 public:
  [[nodiscard]] bool is_over(const Access& access, const std::string& scope,
                             const Deadline& deadline) {
    constexpr uint64_t kAskEveryNs = 1'000'000'000;
    const obj_id id = id_named(scope);
    if (access.is_here(id) == was_here_ && monotonic_ns() < ask_at_ns_) return is_over_;
    const int32_t timeout_ms = std::max(deadline.left_ms(Deadline::kQueryMs), Deadline::kSliceMs);
    is_over_ = access.find_member(scope, timeout_ms) == OBJ_ENOTFOUND;
    was_here_ = access.is_here(id);
    ask_at_ns_ = monotonic_ns() + kAskEveryNs;
    return is_over_;
  }

 private:
  uint64_t ask_at_ns_ = 0;
  bool was_here_ = false;
  bool is_over_ = false;
};

}  // namespace obj::client::stream
