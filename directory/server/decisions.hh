// SPDX-License-Identifier: Apache-2.0
// directory/server/decisions.hh -- the services' access to the decision store: it gathers the
// changes of one step into one commit.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/fields.hh"
#include "base/log.hh"
#include "base/version_clock.hh"
#include "directory/epoch.hh"
#include "directory/server/decision_store.hh"

namespace obj::directory {

// The key of an entry that a number names.
inline ObjectId decision_key(uint64_t number) {
  ObjectId key;
  std::memcpy(key.bytes.data(), &number, sizeof number);
  return key;
}

// A service changes its own state and the store together, and tells nobody of a decision before
// is_stored() holds for it. If the epoch ends first, the service drops its state.
//
// Lifetime: `store` must outlive it.  Threads: the directory's reactor thread.
class Decisions {
 public:
  explicit Decisions(DecisionStore& store) : store_(store) {}

  // Returns true if an epoch has begun or ended.
  bool advance(uint64_t now_ns) {
    store_.step(now_ns);
    const std::optional<Lease> lease = store_.lease();
    const bool is_valid = lease && now_ns < lease->until_ns;
    const std::optional<Epoch> epoch = is_valid ? std::optional(lease->epoch) : std::nullopt;
    until_ns_ = is_valid ? lease->until_ns : kForeverNs;
    if (std::exchange(epoch_, epoch) == epoch) return false;
    changes_.clear();
    loaded_ = {};
    if (!epoch_) return true;
    for (Decision& entry : store_.load()) {
      loaded_.at(static_cast<size_t>(entry.table)).push_back(std::move(entry));
    }
    return true;
  }
  // Hands the changes since the last call to the store. Returns false if there were none.
  bool commit() {
    if (changes_.empty()) return false;
    store_.commit(*epoch_, last_change_, std::exchange(changes_, {}));
    return true;
  }
  bool has_changes() const { return !changes_.empty(); }
  uint64_t last_change() const { return last_change_; }
  // The next advance() ends the epoch.
  void change_identity() { store_.change_identity(); }
  uint64_t next_deadline_ns() const {
    return changes_.empty() ? std::min(until_ns_, store_.next_deadline_ns()) : 0;
  }

  // It is empty unless this directory holds the lease.
  const std::optional<Epoch>& epoch() const { return epoch_; }
  const DecisionStore& store() const { return store_; }

  // The table as the epoch found it. Only the first call in an epoch returns anything.
  template <HasFields Record>
  std::vector<Record> load(DecisionTable table) {
    std::vector<Record> records;
    for (const Decision& entry : std::exchange(loaded_.at(static_cast<size_t>(table)), {})) {
      if (auto record = decode_record<Record>(entry.value)) {
        records.push_back(std::move(*record));
      } else {
        log::error("decision_unreadable",
                   {{"table", static_cast<int>(table)}, {"key", to_hex(entry.key)}});
      }
    }
    return records;
  }

  // These two return the number of the change. REQUIRES: there is an epoch.
  template <HasFields Record>
  uint64_t put(DecisionTable table, const ObjectId& key, const Record& record) {
    const ByteWriter value = encode_record(record);
    OBJ_CHECK(value.size() <= kDecisionBytesMax);
    return add({table, key, {value.bytes().begin(), value.bytes().end()}});
  }
  uint64_t erase(DecisionTable table, const ObjectId& key) { return add({table, key, {}}); }

  // Whether that change and all before it are durable. True for 0.
  // REQUIRES: `change` is 0 or of this epoch.
  bool is_stored(uint64_t change) const { return store_.committed() >= change; }
  // A sole directory whose disk has failed goes on. It fails only the requests that it cannot
  // store.
  bool is_failing() const { return !store_.is_elected() && !store_.error().empty(); }
  bool is_stored_or_failing(uint64_t change) const { return is_stored(change) || is_failing(); }

 private:
  uint64_t add(Decision change) {
    OBJ_CHECK(epoch_.has_value());
    changes_.push_back(std::move(change));
    return ++last_change_;
  }

  DecisionStore& store_;
  std::optional<Epoch> epoch_;
  uint64_t until_ns_ = kForeverNs;
  std::array<std::vector<Decision>, kDecisionTables> loaded_;
  std::vector<Decision> changes_;
  uint64_t last_change_ = 0;
};

// Records how far the decision store came in its latest epochs. The leader compares that with what
// nodes have seen, and so notices a store that has gone back to a backup. See "A store that goes
// back" in docs/internals/decision_stores.md.
//
// Lifetime: `decisions` must outlive it.  Threads: the reactor thread.
class StoreHistory {
  struct Record {
    uint64_t ordinal = 0;  // counts the epochs that have committed
    StoreMark mark{};
    bool has_deleted = false;
    Version clock = 0;  // the leader's

    static auto fields(auto& m) { return std::tie(m.ordinal, m.mark, m.has_deleted, m.clock); }
  };

 public:
  explicit StoreHistory(Decisions& decisions) : decisions_(decisions) {}

  void on_epoch(VersionClock& clock) {
    earlier_ = decisions_.load<Record>(DecisionTable::kHistory);
    std::ranges::sort(earlier_, {}, &Record::ordinal);
    const Record last = earlier_.empty() ? Record() : earlier_.back();
    clock.observe(last.clock);
    const uint64_t store = decisions_.epoch().value_or(Epoch()).store;
    had_deleted_ = last.has_deleted && last.mark.store == store;
    own_ = {.ordinal = last.ordinal + 1, .mark = {.store = store}, .has_deleted = had_deleted_};
    first_change_ = 0;
  }

  // Ends the changes of a commit with its mark. Returns the number of that change.
  uint64_t add_mark(VersionClock& clock) {
    own_.mark.change = decisions_.last_change() + 1;
    own_.clock = clock.now();
    if (first_change_ == 0) {
      first_change_ = own_.mark.change;
      own_.mark.began = clock.stamp();
    }
    return decisions_.put(DecisionTable::kHistory, decision_key(own_.ordinal % kEpochsMax), own_);
  }
  // The mark of the last durable commit. Its `change` is 0 if this epoch has none.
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
  bool is_behind(const SeenStoreState& seen) const {
    if (!decisions_.epoch()) return false;
    const Epoch& epoch = *decisions_.epoch();
    return (seen.newest.store == epoch.store && seen.newest.term > epoch.term) ||
           (seen.mark.store == epoch.store && !contains(seen.mark));
  }

  // Records that a delete was decided. Returns the store's change, or 0 if it is on record already.
  uint64_t note_delete(VersionClock& clock) {
    if (own_.has_deleted) return 0;
    own_.has_deleted = true;
    return add_mark(clock);
  }
  // An earlier epoch has decided a delete, under the store's present identity.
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
