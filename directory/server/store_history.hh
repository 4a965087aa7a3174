// SPDX-License-Identifier: Apache-2.0
// directory/server/store_history.hh -- how far the decision store came in its latest epochs. The
// leader compares that with what nodes have seen, and so notices a store that has gone back to a
// backup. See "A store that goes back" in docs/internals/decision_stores.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <tuple>
#include <vector>

#include "base/version_clock.hh"
#include "directory/epoch.hh"
#include "directory/server/decisions.hh"

namespace obj::directory {

// Lifetime: `decisions` must outlive it.  Threads: the reactor thread.
class StoreHistory {
  struct Record {
    uint64_t ordinal = 0;  // counts the epochs that have committed
    StoreMark mark{};
    bool has_deleted = false;

    static auto fields(auto& m) { return std::tie(m.ordinal, m.mark, m.has_deleted); }
  };

 public:
  explicit StoreHistory(Decisions& decisions) : decisions_(decisions) {}

  void on_epoch() {
    earlier_ = decisions_.load<Record>(DecisionTable::kHistory);
    std::ranges::sort(earlier_, {}, &Record::ordinal);
    const Record last = earlier_.empty() ? Record() : earlier_.back();
    const uint64_t store = decisions_.epoch().value_or(Epoch()).store;
    had_deleted_ = last.has_deleted && last.mark.store == store;
    own_ = {.ordinal = last.ordinal + 1, .mark = {.store = store}, .has_deleted = had_deleted_};
    first_change_ = 0;
  }

  // Ends the changes of a commit with its mark. Returns the number of that change.
  uint64_t add_mark(VersionClock& clock) {
    own_.mark.change = decisions_.last_change() + 1;
    if (first_change_ == 0) {
      first_change_ = own_.mark.change;
      own_.mark.began = clock.stamp();
    }
    return decisions_.put(DecisionTable::kHistory, decision_key(own_.ordinal % kEpochsMax), own_);
  }
  // Of the last durable commit. Its `change` is 0 if this epoch has none.
  StoreMark stored() const {
    const uint64_t change = decisions_.store().committed();
    if (first_change_ == 0 || change < first_change_) return {};
    return {own_.mark.store, own_.mark.began, change};
  }

  // The store has that commit, under its present identity or an earlier one.
  bool contains(const StoreMark& mark) const {
    const auto reaches = [&mark](const Record& record) {
      return record.mark.store == mark.store && record.mark.began == mark.began &&
             record.mark.change >= mark.change;
    };
    if (reaches(own_) || std::ranges::any_of(earlier_, reaches)) return true;
    if (earlier_.size() < kEpochsMax) return false;
    return mark.store == earlier_.front().mark.store && mark.began < earlier_.front().mark.began;
  }
  // This directory has an epoch, and a node has seen a later state of its store.
  bool is_behind(const StoreSight& seen) const {
    if (!decisions_.epoch()) return false;
    const Epoch& epoch = *decisions_.epoch();
    return (seen.newest.store == epoch.store && seen.newest.term > epoch.term) ||
           (seen.mark.store == epoch.store && !contains(seen.mark));
  }

  // The store notes its first delete. Returns the store's change, or 0 if it has done that.
  uint64_t note_delete(VersionClock& clock) {
    if (own_.has_deleted) return 0;
    own_.has_deleted = true;
    return add_mark(clock);
  }
  // An earlier epoch has decided one, under the store's present identity.
  bool had_deleted() const { return had_deleted_; }

 private:
  // A mark from before these epochs counts as contained.
  static constexpr uint64_t kEpochsMax = 256;

  Decisions& decisions_;
  std::vector<Record> earlier_;  // the oldest first
  Record own_;
  uint64_t first_change_ = 0;  // of this epoch's first mark
  bool had_deleted_ = false;
};

}  // namespace obj::directory
