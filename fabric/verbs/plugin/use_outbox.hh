// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/use_outbox.hh -- the uses and leases that a holder has not been told yet.
#pragma once

#include <sys/socket.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "fabric/verbs/client_wire.hh"

namespace obj::verbs {

// It never waits. What the socket does not take stays, in order, for the next time.
//
// Threads: one at a time.
class UseOutbox {
 public:
  void add(const UsedCopy& copy) {
    if (!copies_.empty() && copies_.back() == copy) return;
    // The holder is frozen. The first record stays, because a part of it may have been sent.
    if (copies_.size() == kCopiesMax) {
      copies_.erase(copies_.begin() + 1, copies_.begin() + kCopiesMax / 2);
    }
    copies_.push_back(copy);
    added_++;
  }
  [[nodiscard]] bool has_batch() const { return added_ >= kBatch; }

  void send(int socket) {
    if (copies_.empty()) return;
    added_ = 0;
    const auto bytes = std::as_bytes(std::span(copies_)).subspan(sent_bytes_);
    const ssize_t sent = ::send(socket, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    sent_bytes_ += static_cast<size_t>(std::max<ssize_t>(sent, 0));
    copies_.erase(copies_.begin(),
                  copies_.begin() + static_cast<ptrdiff_t>(sent_bytes_ / sizeof(UsedCopy)));
    sent_bytes_ %= sizeof(UsedCopy);
  }
  // A system call takes as long as a small read, so a quick series of small calls shares one.
  void on_call_ended(int socket, size_t objects, uint64_t now_ns) {
    if (objects >= kLargeCall) return send(socket);
    if (copies_.empty() || now_ns + kBurst * kPauseNs < paid_until_ns_) return;
    paid_until_ns_ = std::max(paid_until_ns_, now_ns) + kPauseNs;
    send(socket);
  }

 private:
  static constexpr size_t kCopiesMax = 1 << 18;
  static constexpr size_t kBatch = 256;
  static constexpr size_t kLargeCall = 16;
  static constexpr uint64_t kPauseNs = 50'000'000;
  static constexpr uint64_t kBurst = 8;

  std::vector<UsedCopy> copies_;
  size_t sent_bytes_ = 0;  // of the first
  size_t added_ = 0;       // since the last send
  uint64_t paid_until_ns_ = 0;
};

}  // namespace obj::verbs
