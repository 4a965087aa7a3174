// SPDX-License-Identifier: Apache-2.0
// directory/server/decisions.hh -- the services' access to the decision store: it gathers the
// changes of one step into one commit.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>
#include <algorithm>

#include "base/fields.hh"
#include "base/log.hh"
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

  // True: an epoch has begun or ended.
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
  // Hands the changes since the last call to the store. False: there were none.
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

  // Nothing: this directory does not hold the lease.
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
  bool is_failing() const { return !store_.is_elected() && !store_.trouble().empty(); }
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

}  // namespace obj::directory
