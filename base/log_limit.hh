// SPDX-License-Identifier: Apache-2.0
// base/log_limit.hh -- decides which lines of an event the log writes. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace obj::log {

// A token bucket for each event, and for each subject of an event.
//
// Threads: one at a time.  Limits: beyond kAccountsMax, new subjects share their event's bucket.
class LineLimit {
 public:
  static constexpr uint64_t kLineNs = 3'000'000'000;
  static constexpr uint64_t kBurstLines = 20;
  static constexpr size_t kAccountsMax = 4096;

  // Returns nothing if the line must be left out. Otherwise it returns how many were left out since
  // the last one. A reminder takes its subject's whole bucket, and one line of its event's.
  std::optional<uint64_t> admit(std::string_view event, std::string_view subject, bool is_reminder,
                                uint64_t now_ns) {
    const Key of_event{event, ""};
    // The prefix keeps a reminder without a subject apart from its event.
    const Key own{event, std::string(is_reminder ? "!" : "").append(subject)};
    const bool has_own = accounts_.size() < kAccountsMax || accounts_.contains(own);
    Account& account = accounts_[has_own ? own : of_event];
    const bool is_admitted = has_own && is_reminder ? account.full_at_ns <= now_ns &&
                                                          accounts_[of_event].take(1, now_ns) &&
                                                          account.take(kBurstLines, now_ns)
                                                    : account.take(1, now_ns);
    if (is_admitted) return std::exchange(account.left_out, 0);
    account.left_out++;
    return std::nullopt;
  }

  // Forgets the buckets that were full at `time_ns`. Returns, by event, the lines that they have
  // left out and that no later line has told of.
  std::map<std::string, uint64_t> settle(uint64_t time_ns) {
    std::map<std::string, uint64_t> left_out;
    std::erase_if(accounts_, [&](const auto& each) {
      if (each.second.full_at_ns > time_ns) return false;
      if (each.second.left_out > 0) left_out[each.first.first] += each.second.left_out;
      return true;
    });
    return left_out;
  }

  [[nodiscard]] bool is_settled() const { return accounts_.empty(); }

 private:
  using Key = std::pair<std::string, std::string>;

  struct Account {
    uint64_t full_at_ns = 0;
    uint64_t left_out = 0;

    bool take(uint64_t lines, uint64_t now_ns) {
      const uint64_t next_ns = std::max(full_at_ns, now_ns) + lines * kLineNs;
      if (next_ns > now_ns + kBurstLines * kLineNs) return false;
      full_at_ns = next_ns;
      return true;
    }
  };

  std::map<Key, Account> accounts_;
};

}  // namespace obj::log
