// SPDX-License-Identifier: Apache-2.0
// client/api/session_users.hh -- counts the calls inside a session, so that one which has ended can
// give up its descriptors and addresses. See "Reconnecting" in docs/internals/restart.md.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace obj::client {

// Threads: any. All atomics are seq_cst: either a Visit sees close(), or is_empty() sees the Visit.
class SessionUsers {
 public:
  // While it lives and is true, the session keeps all that it has.
  class Visit {
   public:
    // `thread` is an address that belongs to the calling thread.
    Visit(SessionUsers& users, const void* thread) {
      if (!users.is_counted_) [[likely]]
        return;
      constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
      count_ = &users.stripes_[reinterpret_cast<uintptr_t>(thread) * kGoldenRatio >> 60].count;
      count_->fetch_add(1);
      is_admitted_ = !users.is_closed();
    }
    ~Visit() {
      if (count_ != nullptr) [[unlikely]]
        count_->fetch_sub(1);
    }
    Visit(const Visit&) = delete;
    Visit& operator=(const Visit&) = delete;

    explicit operator bool() const { return is_admitted_; }

   private:
    std::atomic<uint32_t>* count_ = nullptr;
    bool is_admitted_ = true;
  };

  // A client's first session is not counted, so its calls pay nothing, and it is never closed.
  explicit SessionUsers(bool is_counted) : is_counted_(is_counted) {}

  [[nodiscard]] bool is_counted() const { return is_counted_; }
  // No further Visit is admitted. REQUIRES: is_counted().
  void close() { is_closed_ = true; }
  [[nodiscard]] bool is_closed() const { return is_closed_; }
  [[nodiscard]] bool is_empty() const {
    return std::ranges::all_of(stripes_, [](const Stripe& each) { return each.count == 0; });
  }

 private:
  // Threads mostly count in cache lines of their own.
  struct Stripe {
    std::array<std::byte, 60> gap{};
    std::atomic<uint32_t> count = 0;
  };

  const bool is_counted_;
  std::atomic<bool> is_closed_ = false;
  std::array<Stripe, 16> stripes_{};
};

}  // namespace obj::client
