// SPDX-License-Identifier: Apache-2.0
// directory/host/journal_decision_store.hh -- the DecisionStore of a directory that needs no
// election: it keeps the decisions in a Journal. See docs/internals/decision_stores.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "directory/server/decision_store.hh"
#include "spill/journal/journal.hh"

namespace obj {

// It has one epoch, whose lease begins at once and never ends. It writes nothing to a journal that
// has never held a decision until the first commit. The journal's owner steps the journal.
//
// Lifetime: `journal` must outlive it.  Threads: the journal's.
class JournalDecisionStore : public directory::DecisionStore {
 public:
  // `random` becomes the identity of a journal that has none. The journal calls `wake` when
  // step() becomes due, also after this store has gone.
  JournalDecisionStore(Journal& journal, uint64_t random, std::function<void()> wake = {});

  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override;
  std::optional<directory::Lease> lease() const override { return directory::Lease{epoch_}; }
  std::vector<directory::Decision> load() override;
  void commit(const directory::Epoch& epoch, uint64_t number,
              std::vector<directory::Decision> changes) override;
  uint64_t committed() const override { return committed_; }
  bool is_elected() const override { return false; }
  std::string error() const override { return error_; }

 private:
  // The journal's callback fills it in, perhaps after this store has gone.
  struct Sync {
    uint64_t number = 0;
    bool has_ended = false;
    std::string failure{};
  };

  void put_epoch();
  void start_sync();

  Journal& journal_;
  const std::function<void()> wake_;
  directory::Epoch epoch_;
  bool has_put_epoch_ = false;
  uint64_t written_ = 0;  // the number of the last commit
  uint64_t committed_ = 0;
  std::shared_ptr<Sync> sync_;  // at most one runs
  uint64_t retry_ns_ = kForeverNs;
  std::string error_;
};

}  // namespace obj
