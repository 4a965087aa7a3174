// SPDX-License-Identifier: Apache-2.0
// node/scope/scope_table.hh -- a node's side of the scope protocol: the records and ends that the
// leader has announced, and the requests that it has yet to answer. No I/O and no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "base/version_clock.hh"
#include "directory/scope_message.hh"
#include "directory/topic.hh"
#include "node/storage/storage.hh"
#include "spill/journal/journal.hh"

namespace obj {

// This node's members and objects of each scope, and which of these counts the leader has yet to
// hear.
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

enum class CopyArrival : uint8_t { kInMemory, kFromStorage };

class ScopeLeader {
 public:
  virtual ~ScopeLeader() = default;

  // The batch is lost if no leader is connected.
  virtual void send(std::span<const std::byte> batch) = 0;
};

// The journal has the records of the scopes whose objects may be in this node's storage.
//
// Lifetime: what the constructor, attach() and on_leader() get must live until the last call.
// Threads:  the reactor thread.
class ScopeTable {
 public:
  using Record = directory::ScopeRecord;
  using Request = directory::ScopeRequest;

  struct Life {
    Record record{};
    bool is_in_journal = false;
    bool was_heard = false;   // from a leader, since this process started
    bool is_current = false;  // from the last leader
  };
  struct Ending {
    ScopeId id;
    Version version;
    // The node knew no later life, so all its users and copies are of the one that has ended.
    bool is_of_own_life;
    bool was_heard;  // of that life
  };
  using Arrival = CopyArrival;

  // `journal` may be null. `timer` must call step().
  ScopeTable(VersionClock& clock, ScopeUses& uses, Journal* journal, Timer& timer)
      : clock_(clock), uses_(uses), journal_(journal), timer_(timer) {}
  // Reads the journal. Call it once, first.
  void load();
  // A record that the predecessor of this process has heard.
  void adopt(const Record& record) {
    lives_.try_emplace(record.id, Life{.record = record}).first->second.was_heard = true;
  }
  void attach(Storage& storage) { storage_ = &storage; }
  void add_listener(std::function<void(const Ending&)> listener) {
    listeners_.push_back(std::move(listener));
  }

  // Returns null if the scope has no record. The pointer is valid until the next message.
  const Record* find(ScopeId id) const;
  // Its name, or its id as text if the name is unknown.
  std::string name_of(ScopeId id) const;
  const std::map<ScopeId, Life>& lives() const { return lives_; }
  bool has_ended(ScopeId id) const { return ends_.contains(id); }
  size_t ends_pending() const { return freeing_.size() + in_storage_.size(); }
  // A session may use the scope without a request.
  bool is_lasting(ScopeId id) const;
  // The journal must be synced before a put. With the record of an ended life in it, a restarted
  // node would take the put for one of that life.
  bool needs_sync(ScopeId id) const { return in_storage_.contains(id); }

  // The copy is of a life that has ended.
  bool has_ended(ScopeId id, Version version, Arrival arrival) const;
  // This node has got a copy of the scope.
  void on_copy(ScopeId id);
  void on_spilled(ScopeId id, Version version);

  // Returns the request's number. The table repeats it to each new leader, until drop().
  uint64_t ask(Request request);
  // Returns ScopeAnswer::version, or nothing if the answer has not come.
  std::optional<Version> answer(uint64_t number) const { return asked_.at(number).answer; }
  // ScopeAnswer::refused_for.
  UserId refused_for(uint64_t number) const { return asked_.at(number).refused_for; }
  void drop(uint64_t number) { asked_.erase(number); }
  // The table does not repeat it. Its answer goes to the one listener.
  void ask_life(ScopeId id) {
    mail_.add(directory::ScopeLife{id});
    wake();
  }
  void on_life(std::function<void(const directory::ScopeLife&)> listener) {
    on_life_ = std::move(listener);
  }
  // The error that keeps the leader from storing decisions. It is empty if none was reported.
  const std::string& store_error() const { return store_error_; }
  // The uses in the whole cluster, from the last list.
  const std::vector<ScopeUses::Use>& totals() const { return totals_; }

  // There is a new connection to a leader of that store. It precedes the leader's messages.
  void on_leader(ScopeLeader& leader, uint64_t store);
  // False: the batch is malformed.
  bool on_message(std::span<const std::byte> batch);

  // Sends what is due. `is_freeing`: copies of ended scopes are left.
  void step(uint64_t now_ns, bool is_freeing);
  uint64_t next_deadline_ns() const;

 private:
  // Counts of objects are reported this often, and before every flush.
  static constexpr uint64_t kReportNs = 1'000'000'000;
  // How often the table looks whether its storage is back, or works again.
  static constexpr uint64_t kStorageRetryNs = 250'000'000;
  // An acknowledged end stays this long, for the pulls that were under way.
  static constexpr uint64_t kLingerNs = 30'000'000'000;

  struct Ended {
    directory::ScopeEnd end{};
    std::string name{};
    bool is_imported = false;       // from release 0.1, and no leader has stored it yet
    bool has_no_next_life = false;  // as far as the connected leader has said
    // What storage finds up to this version was put before the node heard of the end.
    Version late_until = 0;
    uint64_t forget_ns = kForeverNs;
  };
  struct Asked {
    Request request;
    std::optional<Version> answer{};
    UserId refused_for = kNoUser;
  };

  void wake() {
    has_work_ = true;
    timer_.wake();
  }
  void load(const directory::StoredScope& stored);
  void write(const ObjectId& key, const directory::StoredScope& stored);
  void erase(const ObjectId& key);
  void keep_in_journal(Life& life);

  void take(const Record& record);
  void take(const directory::ScopeEnd& end);
  void take(const ScopeUses::Use& total) { arriving_totals_.push_back(total); }
  void take(const directory::ScopeAnswer& answer);
  void take(const directory::ScopeFlush& flush) { flush_ = flush.number; }
  void take(const directory::ScopeStoreError& error) { store_error_ = error.text; }
  void take(const directory::ScopeLife& answer) { on_life_(answer); }
  template <class Other>
  void take(const Other& /*message*/) {}  // it is for the leader

  using Versions = std::map<ScopeId, Version>;
  void sync_storage();
  void sync_journal(const Versions& ends);
  void acknowledge(ScopeId id);

  VersionClock& clock_;
  ScopeUses& uses_;
  Journal* const journal_;
  Timer& timer_;
  Storage* storage_ = nullptr;
  ScopeLeader* leader_ = nullptr;
  uint64_t store_ = 0;
  Version first_heard_ = 0;  // a scope that began later has no objects from before this process
  std::vector<std::function<void(const Ending&)>> listeners_;
  std::function<void(const directory::ScopeLife&)> on_life_ = [](const auto&) {};

  std::map<ScopeId, Life> lives_;
  // An end is in one of the three collections below, unless it is imported.
  std::map<ScopeId, Ended> ends_;
  std::set<ScopeId> freeing_;
  std::set<ScopeId> in_storage_;
  std::deque<std::pair<uint64_t, ScopeId>> lingering_;
  uint64_t sync_at_ns_ = 0;  // kForeverNs: a sync is running

  std::map<uint64_t, Asked> asked_;
  std::vector<uint64_t> unsent_;
  std::vector<ScopeUses::Use> arriving_totals_;
  std::vector<ScopeUses::Use> totals_;
  directory::TopicBatch<directory::ScopeMessage> mail_;
  uint64_t flush_ = 0;  // to answer; 0: none
  std::string store_error_;
  bool has_work_ = false;
  uint64_t report_at_ns_ = 0;
};

}  // namespace obj
