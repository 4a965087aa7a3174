// SPDX-License-Identifier: Apache-2.0
// node/scope/scope_uses.hh -- this node's members and objects of each scope, and which of these
// counts the leader has yet to hear. Pure.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "directory/scope_message.hh"

namespace obj {

class ScopeUses {
 public:
  using Use = directory::ScopeUse;

  // `timer` is woken by the first change after take_changes(), and by an urgent one.
  explicit ScopeUses(Timer& timer) : timer_(timer) {}

  Use of(ScopeId id) const {
    const auto found = uses_.find(id);
    return found != uses_.end() ? found->second : Use{.id = id};
  }
  const std::map<ScopeId, Use>& all() const { return uses_; }

  template <class Change>
  void change(ScopeId id, Change apply) {
    Use& use = uses_.try_emplace(id, Use{.id = id}).first->second;
    const bool was_held = use.is_held();
    apply(use);
    if (use.copies == 0) use.newest = 0;
    is_urgent_ |= use.is_held() != was_held;
    if (is_urgent_ || changed_.empty()) timer_.wake();
    changed_.insert(id);
    if (use.is_empty()) uses_.erase(id);
  }

  bool has_changes() const { return !changed_.empty(); }
  // A scope has got its first member here, or lost its last.
  bool is_urgent() const { return is_urgent_; }
  std::vector<Use> take_changes() {
    std::vector<Use> uses;
    for (const ScopeId id : std::exchange(changed_, {})) uses.push_back(of(id));
    is_urgent_ = false;
    return uses;
  }

 private:
  Timer& timer_;
  std::map<ScopeId, Use> uses_;  // none is empty
  std::set<ScopeId> changed_;
  bool is_urgent_ = false;
};

}  // namespace obj
