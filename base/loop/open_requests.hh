// SPDX-License-Identifier: Apache-2.0
// base/loop/open_requests.hh -- the requests that wait for an answer from a directory or a peer:
// their tags, their deadlines, and when each is to be sent again. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/loop/timer_queue.hh"

namespace obj {

// Each request is due at one time, which is its deadline at the latest. No tag is used twice, so a
// late or repeated answer finds nothing.
//
// Threads: one. A function that takes a tag REQUIRES that it is in the table, except for find().
template <class Request>
class OpenRequests {
 public:
  // The callback must take the request, or give it a later time. `is_late`: its deadline has
  // passed.
  using OnDue = std::function<void(uint64_t tag, bool is_late)>;
  // At most so many requests are handled in one run of the timers.
  static constexpr size_t kDueMax = 1024;

  OpenRequests(TimerQueue& timers, OnDue on_due)
      : on_due_(std::move(on_due)), timer_(timers, [this](uint64_t now_ns) { run(now_ns); }) {}

  uint64_t now_ns() const { return timer_.now_ns(); }
  bool empty() const { return entries_.empty(); }
  size_t size() const { return entries_.size(); }
  // The tag that the next add() returns.
  uint64_t next_tag() const { return last_tag_ + 1; }
  // The lowest tag in the table that is at least `tag`, or else next_tag().
  uint64_t first_from(uint64_t tag) {
    const auto found = locate(tag) != entries_.end() ? last_found_ : entries_.lower_bound(tag);
    return found == entries_.end() ? next_tag() : found->first;
  }

  uint64_t add(Request request, uint64_t deadline_ns, uint64_t due_ns = kForeverNs) {
    due_ns = std::min(due_ns, deadline_ns);
    const auto due = by_due_.emplace_hint(by_due_.end(), due_ns, ++last_tag_);
    entries_.emplace_hint(entries_.end(), last_tag_, Entry{std::move(request), deadline_ns, due});
    timer_.fire_by(due_ns);
    return last_tag_;
  }
  Request take(uint64_t tag) {
    by_due_.erase(entry_of(tag).due);
    auto taken = entries_.extract(last_found_++);
    return std::move(taken.mapped().request);
  }
  // Gives the request a new tag, so that answers to its earlier sends no longer count.
  uint64_t retag(uint64_t tag) {
    const uint64_t deadline = deadline_ns(tag);
    return add(take(tag), deadline);
  }

  Request& at(uint64_t tag) { return entry_of(tag).request; }
  Request* find(uint64_t tag) {
    const auto found = locate(tag);
    return found == entries_.end() ? nullptr : &found->second.request;
  }
  uint64_t deadline_ns(uint64_t tag) { return entry_of(tag).deadline_ns; }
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
    Entry& entry = entry_of(tag);
    due_ns = std::min(due_ns, entry.deadline_ns);
    if (due_ns != entry.due->first) {
      auto place = by_due_.extract(entry.due);
      place.value().first = due_ns;
      entry.due = by_due_.insert(std::move(place)).position;
    }
    timer_.fire_by(due_ns);
  }
  // The connection is new, so the requests that only wait for their answer are due.
  void resend_all() {
    for (const auto& [tag, entry] : entries_) {
      if (entry.due->first == entry.deadline_ns) set_due(tag, 0);
    }
  }

 private:
  using ByDue = std::set<std::pair<uint64_t, uint64_t>>;  // {due, tag}
  struct Entry {
    Request request;
    uint64_t deadline_ns;
    ByDue::iterator due;
  };
  using Entries = std::map<uint64_t, Entry>;

  // Callers mostly use one tag several times, and take the requests in the order of their tags.
  Entries::iterator locate(uint64_t tag) {
    if (last_found_ == entries_.end() || last_found_->first != tag)
      last_found_ = entries_.find(tag);
    return last_found_;
  }
  Entry& entry_of(uint64_t tag) {
    const auto found = locate(tag);
    OBJ_CHECK(found != entries_.end());
    return found->second;
  }

  void run(uint64_t now_ns) {
    for (size_t count = 0; !by_due_.empty(); count++) {
      const auto [due_ns, tag] = *by_due_.begin();
      if (due_ns > now_ns || count == kDueMax) return timer_.fire_by(due_ns);
      on_due_(tag, deadline_ns(tag) <= now_ns);
    }
  }

  const OnDue on_due_;
  Timer timer_;
  uint64_t last_tag_ = 0;
  Entries entries_;
  Entries::iterator last_found_ = entries_.end();
  ByDue by_due_;
};

}  // namespace obj
