// SPDX-License-Identifier: Apache-2.0
// directory/host/file_decision_store.hh -- finds, opens and drives the journal in which a directory
// without etcd keeps its decisions. See docs/internals/decision_stores.md.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "directory/host/journal_decision_store.hh"
#include "directory/server/decision_store.hh"
#include "spill/journal/durable_journal.hh"
#include "spill/why_away.hh"

namespace obj {

// It gives no lease while the file may exist and cannot be read, since the directory would act as
// if nothing had been decided. It then tries again every second, and error() says why.
//
// Lifetime: the workers must outlive it.  Threads: the reactor thread, which it blocks to open.
class FileDecisionStore : public directory::DecisionStore {
 public:
  // `places`: the file's path, and then others. The newest file among them is moved to the first.
  // REQUIRES: there is at least one.
  FileDecisionStore(std::vector<std::string> places, uint64_t random, Workers& workers,
                    WhyAway why_away = never_away);

  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override { return timers_.next_ns(); }
  std::optional<directory::Lease> lease() const override {
    return store_ ? store_->lease() : std::nullopt;
  }
  std::vector<directory::Decision> load() override { return store_->load(); }
  void commit(const directory::Epoch& epoch, uint64_t number,
              std::vector<directory::Decision> changes) override;
  uint64_t committed() const override { return store_ ? store_->committed() : 0; }
  void change_identity() override;
  bool is_elected() const override { return false; }
  std::string error() const override { return store_ ? store_->error() : why_closed_; }

 private:
  void try_to_open();
  std::expected<void, std::string> open();
  std::expected<std::string, std::string> find_newest() const;
  std::expected<void, std::string> move_from(const std::string& path) const;

  const std::vector<std::string> places_;
  uint64_t random_;
  Workers& workers_;
  const WhyAway why_away_;
  TimerQueue timers_;
  Timer alarm_{timers_};
  std::optional<DurableJournal> journal_;
  std::optional<JournalDecisionStore> store_;
  std::string why_closed_;
  uint64_t retry_ns_ = 0;
  bool drops_identity_ = false;  // at the next opening
};

}  // namespace obj
