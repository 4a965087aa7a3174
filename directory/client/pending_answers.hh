// SPDX-License-Identifier: Apache-2.0
// directory/client/pending_answers.hh -- questions that wait for the directory's answer, coalesced
// by key.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/containers/flat_map.hh"
#include "base/result.hh"

namespace obj::directory {

// Every question that was added ends once: finish() or expire() returns its tag. Questions with
// one key share a message, but no answer is older than its question: one that is added while its
// key is in flight waits for the next. Questions survive the connection: requeue() has those in
// flight sent again.
//
// DirectoryClient's tags are the callbacks.
//
// Threads: the reactor thread.  Limits: waiting_max questions.
template <class Key, class Hash, class Tag = uint64_t>
class PendingAnswers {
 public:
  using Cookie = uint64_t;

  PendingAnswers(size_t waiting_max, Hash hash) : waiting_max_(waiting_max), keys_(16, hash) {}

  // kLimit.
  Result<void> add(const Key& key, Tag tag, uint64_t deadline_ns) {
    if (deadlines_.size() >= waiting_max_) {
      return std::unexpected(Error{ErrorCode::kLimit, 0, "questions to the directory"});
    }
    const auto [place, is_new] = keys_.try_emplace(key);
    if (is_new) unsent_.push_back(key);
    Asked& asked = place.value();
    asked.waiters.push_back(
        deadlines_.emplace_hint(deadlines_.end(), deadline_ns, Waiter{key, std::move(tag)}));
    return {};
  }

  // Something to send at `now_ns`.
  bool has_unsent(uint64_t now_ns) {
    while (!later_.empty() && later_.begin()->first <= now_ns) {
      const Key key = later_.begin()->second;
      later_.erase(later_.begin());
      if (Asked* const asked = find(key, Stage::kLater)) send_again(key, *asked);
    }
    while (!unsent_.empty() && find(unsent_.front(), Stage::kUnsent) == nullptr)
      unsent_.pop_front();
    return !unsent_.empty();
  }

  // Up to `count_max` keys to send; they are in flight from now on, under `cookie`.
  // REQUIRES: has_unsent(), and nothing is in flight under `cookie`.
  const std::vector<Key>& take_batch(Cookie cookie, size_t count_max) {
    std::vector<Key>& batch = in_flight_[cookie];
    while (!unsent_.empty() && batch.size() < count_max) {
      if (Asked* const asked = find(unsent_.front(), Stage::kUnsent)) {
        batch.push_back(unsent_.front());
        asked->stage = Stage::kInFlight;
        for (const auto& waiter : asked->waiters) waiter->second.is_sent = true;
      }
      unsent_.pop_front();
    }
    return batch;
  }
  size_t batches_in_flight() const { return in_flight_.size(); }

  // The keys that were sent under `cookie`, no longer in flight; for each, finish() or ask_later()
  // must follow. Nothing: no such batch.
  std::optional<std::vector<Key>> answered(Cookie cookie) {
    const auto batch = in_flight_.find(cookie);
    if (batch == in_flight_.end()) return std::nullopt;
    std::vector<Key> keys = std::move(batch->second);
    in_flight_.erase(batch);
    return keys;
  }

  // Appends the tags that `key` was sent for. It is sent again for those that came since.
  void finish(const Key& key, std::vector<Tag>& tags) {
    const auto asked = keys_.find(key);
    if (asked == keys_.end()) return;
    std::erase_if(asked.value().waiters, [&](const auto& waiter) {
      if (!waiter->second.is_sent) return false;
      tags.push_back(std::move(waiter->second.tag));
      deadlines_.erase(waiter);
      return true;
    });
    asked.value().attempts = 0;
    send_again(key, asked.value());
  }

  // The answer was no answer yet: sent again at `at_ns`. How often that happened to the key.
  uint32_t attempts(const Key& key) const { return keys_.find(key)->second.attempts; }
  void ask_later(const Key& key, uint64_t at_ns) {
    const auto asked = keys_.find(key);
    if (asked == keys_.end()) return;
    if (asked->second.waiters.empty()) return end(key);
    asked.value().stage = Stage::kLater;
    asked.value().attempts++;
    later_.emplace(at_ns, key);
  }

  // The connection is gone and no answer will come: all that is in flight is unsent again.
  void requeue() {
    for (auto& [cookie, batch] : in_flight_) {
      for (const Key& key : batch) send_again(key, keys_.at(key));
    }
    in_flight_.clear();
  }

  // Appends the tags whose deadline is past; nobody waits under them any more.
  void expire(uint64_t now_ns, std::vector<Tag>& tags) {
    while (!deadlines_.empty() && deadlines_.begin()->first <= now_ns) {
      const auto waiter = deadlines_.begin();
      tags.push_back(std::move(waiter->second.tag));
      Asked& asked = keys_.at(waiter->second.key);
      std::erase(asked.waiters, waiter);
      // One in flight stays, so that its answer finds it.
      if (asked.waiters.empty() && asked.stage != Stage::kInFlight) end(waiter->second.key);
      deadlines_.erase(waiter);
    }
    // While there is no connection nothing is taken from them, and questions go on to come.
    if (unsent_.size() > 2 * waiting_max_) {
      unsent_.clear();
      for (const auto& [key, asked] : keys_) {
        if (asked.stage == Stage::kUnsent) unsent_.push_back(key);
      }
    }
  }
  // When expire() will have something new.
  uint64_t next_deadline_ns() const {
    return deadlines_.empty() ? kForeverNs : deadlines_.begin()->first;
  }
  // When has_unsent() will.
  uint64_t next_unsent_ns() const { return later_.empty() ? kForeverNs : later_.begin()->first; }

  // No key waits or is in flight.
  bool is_empty() const { return keys_.empty(); }
  size_t waiting() const { return deadlines_.size(); }
  bool waits_for(const Key& key) const { return keys_.contains(key); }

 private:
  // Unsent -> InFlight -> (gone) | Later -> Unsent; back to Unsent when the connection is lost.
  enum class Stage : uint8_t { kUnsent, kInFlight, kLater };
  struct Waiter {
    Key key;
    Tag tag;
    bool is_sent = false;
  };
  using Deadlines = std::multimap<uint64_t, Waiter>;
  struct Asked {
    Stage stage = Stage::kUnsent;
    uint32_t attempts = 0;
    std::vector<typename Deadlines::iterator> waiters;
  };

  void end(const Key& key) { keys_.erase(key); }

  // Unless nobody waits for it.
  void send_again(const Key& key, Asked& asked) {
    if (asked.waiters.empty()) return end(key);
    asked.stage = Stage::kUnsent;
    unsent_.push_back(key);
  }

  // Null if it is not at this stage: a key may lie in unsent_ or later_ after it moved on.
  Asked* find(const Key& key, Stage stage) {
    const auto asked = keys_.find(key);
    return asked != keys_.end() && asked->second.stage == stage ? &asked.value() : nullptr;
  }

  // Fixed after construction.
  size_t waiting_max_;

  FlatMap<Key, Asked, Hash> keys_;
  Deadlines deadlines_;
  std::deque<Key> unsent_;
  std::multimap<uint64_t, Key> later_;
  std::map<Cookie, std::vector<Key>> in_flight_;
};

}  // namespace obj::directory
