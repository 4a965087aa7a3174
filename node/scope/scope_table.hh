// SPDX-License-Identifier: Apache-2.0
// node/scope/scope_table.hh -- a node's copy of all scope records. It stores them in the journal,
// and exchanges them with every directory. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/version_clock.hh"
#include "directory/scope_message.hh"
#include "node/base/journal.hh"
#include "node/scope/scope_uses.hh"

namespace obj {

// The directories, by their position in the node's list.
class ScopeDirectories {
 public:
  virtual ~ScopeDirectories() = default;

  virtual size_t count() const = 0;
  virtual bool is_connected(size_t directory) const = 0;
  virtual std::optional<size_t> queried() const = 0;
  virtual void send(size_t directory, const directory::ScopeMessage& message) = 0;
};

// Lifetime: the arguments of the constructor and of attach() must outlive it.
// Threads:  the reactor thread.
class ScopeTable {
 public:
  using Record = directory::ScopeRecord;
  using Ticket = uint64_t;

  // Of live and ended scopes together. All of them fit into a connection's queue.
  static constexpr size_t kRecordsMax = 32'768;

  // `journal` may be null.
  ScopeTable(VersionClock& clock, ScopeUses& uses, Journal* journal)
      : clock_(clock), uses_(uses), journal_(journal) {}
  // Reads the journal. Call it once, first.
  void load();
  void attach(ScopeDirectories& directories);

  // `listener` hears of each later change of a record. It may call change().
  void add_listener(std::function<void(const Record&)> listener) {
    listeners_.push_back(std::move(listener));
  }

  // Null: there is none. Valid until the next call of step().
  const Record* find(ScopeId id) const;
  // Its name, or its id as text if the name is unknown.
  std::string name_of(ScopeId id) const;
  const std::map<ScopeId, Record>& records() const { return records_; }
  void change(const Record& record) { take(record, std::nullopt); }

  // ---- requests: see ScopeTickets ---------------------------------------------------------------
  // Each is repeated after a reconnect. A sync or flush is done when every connected directory, and
  // at least one, has answered.
  Ticket sync() { return wanted_.sync = next_ticket(); }
  Ticket flush() { return wanted_.flush = next_ticket(); }
  Ticket list() { return wanted_.list = next_ticket(); }
  bool is_synced(Ticket ticket) const { return is_done(&directory::ScopeTickets::sync, ticket); }
  bool is_flushed(Ticket ticket) const { return is_done(&directory::ScopeTickets::flush, ticket); }
  bool is_listed(Ticket ticket) const { return listed_ >= ticket; }
  // A directory has answered a sync since this node started.
  bool was_synced() const {
    return std::ranges::any_of(links_, [](const Link& link) { return link.answered.sync != 0; });
  }
  // Of the whole cluster, from the last list.
  const std::vector<ScopeUses::Use>& totals() const { return totals_; }

  // ---- the directories --------------------------------------------------------------------------
  void on_connected(size_t directory);
  void on_queried(size_t directory);
  void on_message(size_t directory, const directory::ScopeMessage& message);

  struct NodeState {
    bool is_freeing = false;          // objects of ended scopes are left, so barriers must wait
    bool has_hidden_records = false;  // storage is away or withholds some, so the uses are too low
  };
  bool is_idle() const { return !has_mail_ && records_.empty() && !uses_.has_changes(); }
  // Sends what is due.
  void step(uint64_t now_ns, const NodeState& state);
  uint64_t next_deadline_ns() const;

 private:
  // Counts of objects are reported this often, and before every answer.
  static constexpr uint64_t kReportNs = 1'000'000'000;
  static constexpr uint64_t kExpireEveryNs = 60'000'000'000;
  // Longer than a node takes to dial all its directories again.
  static constexpr uint64_t kRedialNs = 3'000'000'000;
  // So long after its first connection a node counts as new, and may still release stored records.
  static constexpr uint64_t kNewNs = 10'000'000'000;

  struct Link {
    directory::ScopeMessage mail;
    directory::ScopeTickets sent;
    directory::ScopeTickets answered;
    std::set<ScopeId> due;
    std::vector<ScopeUses::Use> totals;  // of a list that is arriving
    uint64_t barrier = 0;                // to acknowledge; 0: none
    uint64_t new_until_ns = 0;           // see kNewNs; 0: it was never connected
    uint64_t seen_ns = kForeverNs;       // when it was last connected; kForeverNs: no step yet
  };

  Ticket next_ticket();
  bool is_done(uint64_t directory::ScopeTickets::* kind, Ticket ticket) const;
  void take(const Record& record, std::optional<size_t> from);
  void store(const Record& record);
  void expire();
  void send(size_t directory);
  bool is_vetoed(ScopeId id) const;

  VersionClock& clock_;
  ScopeUses& uses_;
  Journal* const journal_;
  ScopeDirectories* directories_ = nullptr;
  std::vector<std::function<void(const Record&)>> listeners_;

  std::map<ScopeId, Record> records_;
  std::vector<Link> links_;
  Ticket last_ticket_ = 0;
  directory::ScopeTickets wanted_;
  Ticket listed_ = 0;
  std::vector<ScopeUses::Use> totals_;
  bool has_mail_ = false;
  NodeState state_;
  uint64_t now_ns_ = 0;
  uint64_t report_at_ns_ = 0;
  uint64_t expire_at_ns_ = 0;
};

}  // namespace obj
