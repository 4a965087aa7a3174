// SPDX-License-Identifier: Apache-2.0
// directory/server/decision_store.hh -- seam: says whether this directory leads, and keeps the
// leader's decisions. See docs/internals/leader.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "base/object_id.hh"
#include "directory/epoch.hh"
#include "directory/etcd_health.hh"

namespace obj::directory {

// The numbers are stored: append, never renumber.
enum class DecisionTable : uint8_t {
  kMembers,
  kRemovals,
  kScopes,
  kLosses,
  kCommits,
  kHistory,
  kFormerFolders,  // only release 0.5 wrote it
  kFolderCounts,
  kFileNames,
  kLast = kFileNames
};
inline constexpr size_t kDecisionTables = static_cast<size_t>(DecisionTable::kLast) + 1;
inline constexpr size_t kDecisionBytesMax = 4096;

// One entry of a table, or a change of one.
struct Decision {
  DecisionTable table = DecisionTable::kMembers;
  ObjectId key{};
  std::vector<std::byte> value{};  // empty: the entry is erased
};

// This directory leads until `until_ns` of the monotonic clock. No other one does before that.
struct Lease {
  Epoch epoch;
  uint64_t until_ns = kForeverNs;
};

// No call blocks. A store whose answers come from another thread wakes the directory's reactor.
//
// Threads: the directory's reactor thread.
class DecisionStore {
 public:
  virtual ~DecisionStore() = default;

  // The other calls change their answers only in this one and in change_identity().
  virtual void step(uint64_t now_ns) = 0;
  virtual uint64_t next_deadline_ns() const { return kForeverNs; }

  // Returns nothing unless this directory leads. Renewals extend `until_ns`. Once a step() has seen
  // that time pass, the epoch is over for good, and a later lease has a greater term.
  virtual std::optional<Lease> lease() const = 0;
  // All entries, as the earlier epochs left them. REQUIRES: once for each epoch of lease().
  virtual std::vector<Decision> load() = 0;

  // Stores the changes in order, unless another epoch has begun. The store repeats failed writes
  // for as long as the epoch lasts; at its end, only a prefix of all changes may be durable.
  // REQUIRES: `epoch` is that of the last load(), and `number` is greater than the last one.
  virtual void commit(const Epoch& epoch, uint64_t number, std::vector<Decision> changes) = 0;
  // The greatest number whose changes are durable, or 0.
  virtual uint64_t committed() const = 0;

  // The store has lost commits. This ends the epoch, and the next one finds the same entries under
  // a new identity. If that fails, the next epoch has the old identity. Only a store that can be
  // restored under a cluster needs it.
  virtual void change_identity() {}

  // True: etcd chooses the leader. False: the first directory of the nodes' list leads.
  virtual bool is_elected() const = 0;
  // Says why writes fail, in a sentence that names the fix. It is empty while they succeed.
  virtual std::string error() const = 0;
  // Returns nothing if the store is not etcd, or has not looked at it yet.
  virtual std::optional<EtcdHealth> etcd_health() const { return std::nullopt; }
};

// For a directory without a disk. Each start has a new identity, and has forgotten everything.
class MemoryDecisionStore : public DecisionStore {
 public:
  explicit MemoryDecisionStore(uint64_t random) : identity_(random | 1) {}

  void step(uint64_t /*now_ns*/) override {}
  std::optional<Lease> lease() const override { return Lease{{identity_, 1}}; }
  std::vector<Decision> load() override { return {}; }
  void commit(const Epoch& /*epoch*/, uint64_t number, std::vector<Decision> /*changes*/) override {
    committed_ = number;
  }
  uint64_t committed() const override { return committed_; }
  bool is_elected() const override { return false; }
  std::string error() const override { return {}; }

 private:
  const uint64_t identity_;
  uint64_t committed_ = 0;
};

}  // namespace obj::directory
