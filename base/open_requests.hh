// SPDX-License-Identifier: Apache-2.0
// base/open_requests.hh -- the requests that wait for an answer from a directory or a peer: their
// tags, their deadlines, and when each is to be sent again. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/clock.hh"

namespace obj {

// Each request is due at one time, which is its deadline at the latest. The owner's step() loops
// over first_due(), and either takes the request or gives it a later time. No tag is used twice, so
// a late or repeated answer finds nothing.
//
// Threads: one. A function that takes a tag REQUIRES that it is in the table, except for find().
template <class Request>
class OpenRequests {
 public:
  struct Due {
    uint64_t tag;
    bool is_late;  // its deadline has passed
  };

  bool empty() const { return entries_.empty(); }
  size_t size() const { return entries_.size(); }
  // The tag that the next add() returns.
  uint64_t next_tag() const { return last_tag_ + 1; }

  uint64_t add(Request request, uint64_t deadline_ns, uint64_t due_ns = kForeverNs) {
    due_ns = std::min(due_ns, deadline_ns);
    entries_.emplace_hint(entries_.end(), ++last_tag_,
                          Entry{std::move(request), deadline_ns, due_ns});
    timers_.emplace_hint(timers_.end(), due_ns, last_tag_);
    return last_tag_;
  }
  Request take(uint64_t tag) {
    Request request = std::move(at(tag));
    timers_.erase({entries_.at(tag).due_ns, tag});
    entries_.erase(tag);
    return request;
  }
  // Gives the request a new tag, so that answers to its earlier sends no longer count.
  uint64_t retag(uint64_t tag) {
    const uint64_t deadline = deadline_ns(tag);
    return add(take(tag), deadline);
  }

  Request& at(uint64_t tag) { return entries_.at(tag).request; }
  Request* find(uint64_t tag) {
    const auto found = entries_.find(tag);
    return found == entries_.end() ? nullptr : &found->second.request;
  }
  uint64_t deadline_ns(uint64_t tag) const { return entries_.at(tag).deadline_ns; }
  // Calls visit(tag, request), the oldest tag first. It may call set_due(), but not add or take.
  template <class Visit>
  void for_each(Visit&& visit) {
    for (auto& [tag, entry] : entries_) visit(tag, entry.request);
  }
  template <class Predicate>
  bool any_of(Predicate&& holds) const {
    return std::ranges::any_of(entries_,
                               [&](const auto& each) { return holds(each.second.request); });
  }

  // kForeverNs: it only waits for its answer.
  void set_due(uint64_t tag, uint64_t due_ns) {
    Entry& entry = entries_.at(tag);
    auto timer = timers_.extract({entry.due_ns, tag});
    timer.value().first = entry.due_ns = std::min(due_ns, entry.deadline_ns);
    timers_.insert(std::move(timer));
  }
  // The connection is new, so the requests that only wait for their answer are due.
  void resend_all() {
    for (const auto& [tag, entry] : entries_) {
      if (entry.due_ns == entry.deadline_ns) set_due(tag, 0);
    }
  }

  uint64_t next_due_ns() const { return timers_.empty() ? kForeverNs : timers_.begin()->first; }
  std::optional<Due> first_due(uint64_t now_ns) const {
    if (timers_.empty() || next_due_ns() > now_ns) return std::nullopt;
    const uint64_t tag = timers_.begin()->second;
    return Due{tag, deadline_ns(tag) <= now_ns};
  }

 private:
  struct Entry {
    Request request;
    uint64_t deadline_ns;
    uint64_t due_ns;
  };

  uint64_t last_tag_ = 0;
  std::map<uint64_t, Entry> entries_;
  std::set<std::pair<uint64_t, uint64_t>> timers_;  // {due, tag}
};

}  // namespace obj
