// SPDX-License-Identifier: Apache-2.0
// tests/directory/fake_decision_store.hh -- a journal or an etcd cluster in memory, with faults.
//
// Fault model: a commit becomes durable after a delay, or not at all while writes fail. If its
// directory is killed or loses the lease first, a random prefix of the open changes is durable,
// and nobody is told. An elected service may be away, or cut off from one directory: it then
// renews no lease, grants none and stores nothing. A directory that does not step renews nothing.
// The disk may be wiped, or restored from a backup.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "directory/server/decision_store.hh"

namespace obj::directory {

class FakeDecisionStore;

// What outlives the directories. Not elected: the disk of one directory, which leads at once.
// Elected: all directories share it, and the one that holds its lease leads.
//
// Lifetime: it must outlive its stores.
class FakeDecisionService {
 public:
  // As measured with etcd: it grants 2 s at least, and ends a lease a little late.
  static constexpr uint64_t kLeaseNs = 2'000'000'000;
  static constexpr uint64_t kExpiryLagNs = 200'000'000;
  static constexpr uint64_t kRenewalIntervalNs = kLeaseNs / 4;

  explicit FakeDecisionService(uint64_t seed, bool is_elected = false)
      : random_(seed), is_elected_(is_elected), identity_(random_() | 1) {}
  FakeDecisionService(const FakeDecisionService&) = delete;
  FakeDecisionService& operator=(const FakeDecisionService&) = delete;

  // The store for one run of the directory with that index. Destroying it is a kill.
  // REQUIRES: a journal has one store at a time.
  std::unique_ptr<FakeDecisionStore> open(size_t directory = 0);

  uint64_t commit_delay_ns = 0;
  std::string write_failure;  // not empty: commits fail, and error() says this
  bool is_away = false;       // REQUIRES: elected
  void set_cut_off(size_t directory, bool is_cut_off) {
    OBJ_CHECK(is_elected_);
    if (is_cut_off) {
      cut_off_.insert(directory);
    } else {
      cut_off_.erase(directory);
    }
  }
  // The service forgets everything and gets a new identity. A lease that it granted runs out.
  // REQUIRES: a journal has no store.
  void wipe() {
    OBJ_CHECK(is_elected_ || holder_ == nullptr);
    entries_.clear();
    identity_ = random_() | 1;
    term_ = 0;
    holder_ = nullptr;
  }

  void back_up() { backup_ = {identity_, term_, entries_}; }
  // As wipe(), but the service returns to the state of the last back_up().
  void restore() {
    wipe();
    std::tie(identity_, term_, entries_) = backup_;
  }

  uint64_t identity() const { return identity_; }
  bool is_elected() const { return is_elected_; }
  // The directory that got the last lease, if it still runs. The lease may have run out.
  std::optional<size_t> holder() const;
  size_t entries(DecisionTable table) const {
    return static_cast<size_t>(std::ranges::count_if(
        entries_, [table](const auto& entry) { return entry.first.first == table; }));
  }
  // All changes that became durable, erasures included.
  uint64_t changes_stored() const { return changes_stored_; }

 private:
  friend class FakeDecisionStore;
  using Entries = std::map<std::pair<DecisionTable, ObjectId>, std::vector<std::byte>>;

  void apply(Decision change) {
    changes_stored_++;
    if (change.value.empty()) {
      entries_.erase({change.table, change.key});
    } else {
      entries_[{change.table, change.key}] = std::move(change.value);
    }
  }

  std::mt19937_64 random_;
  const bool is_elected_;
  uint64_t identity_;
  uint64_t term_ = 0;
  FakeDecisionStore* holder_ = nullptr;  // the only store whose commits pass
  uint64_t free_from_ns_ = 0;            // no other lease is granted before
  std::set<size_t> cut_off_;
  Entries entries_;
  std::tuple<uint64_t, uint64_t, Entries> backup_;
  uint64_t changes_stored_ = 0;
};

class FakeDecisionStore : public DecisionStore {
 public:
  FakeDecisionStore(FakeDecisionService& service, size_t directory)
      : service_(service), directory_(directory) {}
  FakeDecisionStore(const FakeDecisionStore&) = delete;
  FakeDecisionStore& operator=(const FakeDecisionStore&) = delete;
  ~FakeDecisionStore() override { stop_writing(); }

  void step(uint64_t now_ns) override {
    now_ns_ = now_ns;
    if (lease_ && now_ns >= lease_->until_ns) {
      stop_writing();
      lease_.reset();
    }
    if (service_.is_away || service_.cut_off_.contains(directory_)) {
      trouble_ = "etcd does not answer; check that a majority of its members runs";
      return;
    }
    trouble_ = service_.write_failure;
    if (!lease_ && now_ns >= service_.free_from_ns_) begin_epoch();
    if (service_.holder_ != this) return;
    if (service_.is_elected_ && now_ns >= renew_at_ns_) renew();
    while (trouble_.empty() && !open_.empty() && now_ns >= open_.front().durable_at_ns) {
      for (Decision& change : open_.front().changes) service_.apply(std::move(change));
      committed_ = open_.front().number;
      open_.pop_front();
    }
  }
  uint64_t next_deadline_ns() const override {
    if (!trouble_.empty()) return now_ns_ + FakeDecisionService::kRenewalIntervalNs;
    if (!lease_) return service_.free_from_ns_;
    if (service_.holder_ != this) return lease_->until_ns;
    return std::min(renew_at_ns_, open_.empty() ? kForeverNs : open_.front().durable_at_ns);
  }

  std::optional<Lease> lease() const override { return lease_; }
  std::vector<Decision> load() override {
    OBJ_CHECK(lease_.has_value());
    OBJ_CHECK(loaded_ != lease_->epoch);
    loaded_ = lease_->epoch;
    std::vector<Decision> all;
    for (const auto& [key, value] : service_.entries_)
      all.push_back({key.first, key.second, value});
    return all;
  }

  void commit(const Epoch& epoch, uint64_t number, std::vector<Decision> changes) override {
    OBJ_CHECK(epoch == loaded_);
    OBJ_CHECK(number > last_number_);
    last_number_ = number;
    if (service_.holder_ != this || epoch != lease_->epoch) return;
    open_.push_back({number, now_ns_ + service_.commit_delay_ns, std::move(changes)});
  }
  uint64_t committed() const override { return committed_; }
  void change_identity() override {
    if (service_.holder_ == this) {
      service_.identity_ = service_.random_() | 1;
      service_.free_from_ns_ = 0;
    }
    stop_writing();
    lease_.reset();
  }

  bool is_elected() const override { return service_.is_elected_; }
  std::string error() const override { return trouble_; }

  size_t directory() const { return directory_; }

 private:
  struct Commit {
    uint64_t number = 0;
    uint64_t durable_at_ns = 0;
    std::vector<Decision> changes;
  };

  void begin_epoch() {
    OBJ_CHECK(service_.is_elected_ || service_.holder_ == nullptr);
    if (service_.holder_ != nullptr) service_.holder_->stop_writing();
    service_.holder_ = this;
    lease_ = Lease{{service_.identity_, ++service_.term_}};
    if (service_.is_elected_) renew();
  }
  void renew() {
    lease_->until_ns = now_ns_ + FakeDecisionService::kLeaseNs;
    renew_at_ns_ = now_ns_ + FakeDecisionService::kRenewalIntervalNs;
    service_.free_from_ns_ = lease_->until_ns + FakeDecisionService::kExpiryLagNs;
  }
  // What was on its way may have arrived, in part.
  void stop_writing() {
    std::vector<Decision> changes;
    for (Commit& each : std::exchange(open_, {})) {
      for (Decision& change : each.changes) changes.push_back(std::move(change));
    }
    if (service_.holder_ != this) return;
    service_.holder_ = nullptr;
    if (!service_.write_failure.empty()) return;
    changes.resize(service_.random_() % (changes.size() + 1));
    for (Decision& change : changes) service_.apply(std::move(change));
  }

  FakeDecisionService& service_;
  const size_t directory_;
  uint64_t now_ns_ = 0;
  std::optional<Lease> lease_;
  uint64_t renew_at_ns_ = kForeverNs;
  Epoch loaded_;
  std::deque<Commit> open_;
  uint64_t last_number_ = 0;
  uint64_t committed_ = 0;
  std::string trouble_;
};

inline std::unique_ptr<FakeDecisionStore> FakeDecisionService::open(size_t directory) {
  return std::make_unique<FakeDecisionStore>(*this, directory);
}

inline std::optional<size_t> FakeDecisionService::holder() const {
  return holder_ == nullptr ? std::nullopt : std::optional(holder_->directory());
}

}  // namespace obj::directory
