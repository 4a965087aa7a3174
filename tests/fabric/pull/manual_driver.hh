// SPDX-License-Identifier: Apache-2.0
// tests/fabric/pull/manual_driver.hh -- a PullManager whose driver is the test: actions are kept to
// be looked at, memory is granted at once, and reads complete when the test says so.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "fabric/pull/pull_manager.hh"

namespace obj {

inline constexpr uint64_t kMs = 1'000'000;

inline ObjectId id_of(uint32_t n) {
  ObjectId id;
  for (size_t i = 0; i < 4; i++) id.bytes[i] = static_cast<uint8_t>(n >> (8 * i));
  return id;
}

inline ObjectShape shape_of(uint64_t bytes) {
  return {.data_bytes = bytes,
          .origin = 1,
          .transfer_bytes = bytes,
          .extent_bytes = std::max<uint64_t>(64, (bytes + 63) / 64 * 64)};
}

inline ObjectRecord held_by(std::vector<uint32_t> nodes, uint64_t bytes) {
  ObjectRecord record{.shape = shape_of(bytes)};
  for (const uint32_t node : nodes) {
    record.sources.push_back({.node = {node, 1}, .slot = 1, .generation = 1, .ready_bytes = bytes});
  }
  return record;
}

// Numbers the sets of wants that a test makes, from 0.
using CallNumber = size_t;

class ManualDriver : private WantListener {
 public:
  static PullOptions small_options() {
    PullOptions options;
    options.object_chunk_size = 1000;
    options.pull_timeout_ms = 1000;
    options.retry_least_ms = 10;
    options.retry_most_ms = 160;
    options.give_up_ms = 5000;
    options.no_source_grace_ms = 500;
    return options;
  }

  explicit ManualDriver(PullOptions options = small_options()) : manager(options, *this, 1) {}

  CallNumber request(PullClass pull_class, const std::vector<uint32_t>& objects,
                     bool is_pulling = true) {
    const CallNumber call = calls_++;
    for (const uint32_t n : objects) {
      Member& member = members_.emplace_back();
      member.pull_class = pull_class;
      member.call = call;
      member.id = id_of(n);
      extents[member.id] = manager.want(member, member.id, now_ns).value();
      manager.set_pulling(member, is_pulling);
    }
    return call;
  }
  CallNumber get(const std::vector<uint32_t>& objects) { return request(PullClass::kGet, objects); }
  CallNumber prefetch(const std::vector<uint32_t>& objects) {
    return request(PullClass::kPrefetch, objects);
  }
  void set_pulling(CallNumber call, bool is_pulling) {
    for (Member& member : members_) {
      if (member.call == call && member.is_linked()) manager.set_pulling(member, is_pulling);
    }
  }
  void cancel(CallNumber call) {
    for (Member& member : members_) {
      if (member.call == call && member.is_linked()) manager.drop(member);
    }
  }
  void located(uint32_t object, const ObjectRecord& record) {
    manager.on_located(id_of(object), record, now_ns);
  }

  // Carries out what the manager wants; reads and checks wait for complete_...().
  void advance() {
    while (true) {
      std::vector<PullAction> actions;
      manager.advance(now_ns, actions);
      manager.check_invariants();
      if (actions.empty()) return;
      for (const PullAction& action : actions) carry_out(action);
    }
  }
  void advance_to(uint64_t at_ns) {
    now_ns = at_ns;
    advance();
  }
  // Runs all timers until then.
  void pass(uint64_t duration_ns) {
    const uint64_t end_ns = now_ns + duration_ns;
    advance();
    while (manager.next_deadline_ns() <= end_ns)
      advance_to(std::max(now_ns, manager.next_deadline_ns()));
    advance_to(end_ns);
  }

  void complete(const pull_action::PostRead& read, Result<ReadProof> result = ReadProof::kNone) {
    std::erase_if(reads, [&](const auto& other) { return other.ticket == read.ticket; });
    manager.on_read_done(read.ticket, result, now_ns);
  }
  void complete(const pull_action::PostCheck& check) {
    std::erase_if(checks, [&](const auto& other) { return other.ticket == check.ticket; });
    manager.on_check_done(check.ticket, truth(check), now_ns);
  }
  // One round of completions of all that is posted for this object (or all objects).
  void complete_posted(std::optional<uint32_t> object = {}) {
    const auto reads_now = reads;
    for (const auto& read : reads_now) {
      if (!object || read.id == id_of(*object)) complete(read);
    }
    const auto checks_now = checks;
    for (const auto& check : checks_now) {
      if (!object || check.id == id_of(*object)) complete(check);
    }
  }
  void finish(std::optional<uint32_t> object = {}) {
    advance();
    for (int round = 0; round < 1000 && is_busy(object); round++) {
      complete_posted(object);
      advance();
    }
  }

  std::vector<pull_action::PostRead> reads_of(uint32_t object) const {
    std::vector<pull_action::PostRead> found;
    for (const auto& read : reads) {
      if (read.id == id_of(object)) found.push_back(read);
    }
    return found;
  }
  bool is_active(uint32_t object) const { return reserved.contains(id_of(object)); }
  bool is_done(CallNumber call) const {
    return std::ranges::all_of(
        members_, [&](const Member& member) { return member.call != call || member.has_arrived; });
  }
  const PullFailure* failure_of(CallNumber call) const {
    const auto found = failed.find(call);
    return found == failed.end() ? nullptr : &found->second.front();
  }
  // Nothing is left over.
  void expect_idle() const {
    EXPECT_EQ(manager.wanted_objects(), 0u);
    EXPECT_EQ(manager.running_pulls(), 0u);
    EXPECT_EQ(manager.in_flight_bytes(), 0u);
    EXPECT_TRUE(subscribed.empty());
    EXPECT_TRUE(reserved.empty());
  }

  PullManager manager;
  uint64_t now_ns = 1'000'000'000;

  std::vector<pull_action::PostRead> reads;    // posted, not completed
  std::vector<pull_action::PostCheck> checks;  // posted, not completed
  std::set<ObjectId> subscribed;
  std::map<ObjectId, PullKey> reserved;  // neither sealed nor released
  std::set<ObjectId> sealed;
  std::map<ObjectId, uint64_t> extents;  // as the manager has last said
  std::map<CallNumber, std::vector<PullFailure>> failed;
  std::vector<CallNumber> order_of_ends;  // one entry for each want
  uint64_t reads_posted = 0;
  uint64_t restores_asked = 0;
  uint64_t releases = 0;
  std::vector<pull_action::CancelPart> cancelled_parts;

 private:
  struct Member : Want {
    CallNumber call = 0;
    ObjectId id;
    bool has_arrived = false;
  };

  void on_located(Want& want, uint64_t extent_bytes) override {
    extents[static_cast<Member&>(want).id] = extent_bytes;
  }
  void on_arrived(Want& want) override {
    auto& member = static_cast<Member&>(want);
    EXPECT_FALSE(std::exchange(member.has_arrived, true)) << "reported twice";
    order_of_ends.push_back(member.call);
  }
  void on_failed(Want& want, const PullFailure& failure) override {
    failed[static_cast<Member&>(want).call].push_back(failure);
    order_of_ends.push_back(static_cast<Member&>(want).call);
  }

  static SlotSighting truth(const pull_action::PostCheck& check) {
    return {.id = check.id,
            .generation = check.source.generation,
            .offset = check.source.offset,
            .data_bytes = check.source.ready_bytes,
            .ready_bytes = check.source.ready_bytes};
  }
  bool is_busy(std::optional<uint32_t> object) const {
    const auto concerns = [&](const auto& posted) {
      return !object || posted.id == id_of(*object);
    };
    return std::any_of(reads.begin(), reads.end(), concerns) ||
           std::any_of(checks.begin(), checks.end(), concerns);
  }

  void carry_out(const PullAction& action) {
    std::visit([this](const auto& each) { handle(each); }, action);
  }
  void handle(const pull_action::Subscribe& action) {
    EXPECT_TRUE(subscribed.insert(action.id).second) << "subscribed twice";
  }
  void handle(const pull_action::Unsubscribe& action) {
    EXPECT_EQ(subscribed.erase(action.id), 1u) << "not subscribed";
  }
  void handle(const pull_action::Reserve& action) {
    EXPECT_TRUE(reserved.emplace(action.id, action.pull).second) << "memory asked for twice";
    manager.on_granted(action.pull, 0, now_ns);
  }
  void handle(const pull_action::Seal& action) {
    EXPECT_EQ(reserved.erase(action.id), 1u);
    sealed.insert(action.id);
    manager.on_local(action.id);
  }
  void handle(const pull_action::Release& action) {
    EXPECT_EQ(reserved.erase(action.id), 1u);
    for (const auto& read : reads) EXPECT_NE(read.ticket.pull, action.pull) << "memory in use";
    releases++;
  }
  void handle(const pull_action::ShowReady&) {}
  void handle(const pull_action::PostRead& action) {
    reads.push_back(action);
    reads_posted++;
  }
  void handle(const pull_action::PostCheck& action) { checks.push_back(action); }
  void handle(const pull_action::CancelPart& action) { cancelled_parts.push_back(action); }
  void handle(const pull_action::AskRestore&) { restores_asked++; }
  void handle(const pull_action::ReportStale&) {}
  void handle(const pull_action::Failed&) {}

  std::deque<Member> members_;
  CallNumber calls_ = 0;
};

}  // namespace obj
