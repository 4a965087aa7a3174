// SPDX-License-Identifier: Apache-2.0
// directory/client/batch_lookups.hh -- lookups that are asked and answered a message at a time, at
// no cost for each id. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "base/object_id.hh"
#include "directory/wire/messages.hh"

namespace obj::directory {

// A batch has no deadline: it waits for a directory until it is answered or cancelled.
//
// Threads: the reactor thread.
class BatchLookups {
 public:
  using Ticket = uint64_t;
  // One answer for each id, in order. They are valid during the call.
  using Done = std::function<void(wire::Answers)>;

  static constexpr size_t kInFlightMax = 16;

  Ticket add(std::span<const ObjectId> ids, Done done) {
    unsent_.push_back({++last_ticket_, 0, {ids.begin(), ids.end()}, std::move(done)});
    return last_ticket_;
  }
  // Has no effect on a batch that was answered.
  void cancel(Ticket ticket) {
    std::erase_if(unsent_, [&](const Batch& batch) { return batch.ticket == ticket; });
    const auto sent = std::ranges::find(sent_, ticket, &Batch::ticket);
    if (sent != sent_.end()) sent->done = nullptr;
  }

  bool can_send() const { return !unsent_.empty() && sent_.size() < kInFlightMax; }
  bool has_sent() const { return !sent_.empty(); }
  // The ids to send under `cookie`. REQUIRES: can_send().
  std::span<const ObjectId> take_next(uint64_t cookie) {
    sent_.push_back(std::move(unsent_.front()));
    unsent_.pop_front();
    sent_.back().cookie = cookie;
    return sent_.back().ids;
  }

  // False: the message does not answer a batch, or has the wrong number of answers.
  bool take(const wire::Located& message) {
    const auto sent = std::ranges::find(sent_, message.cookie, &Batch::cookie);
    if (sent == sent_.end() || sent->ids.size() != message.answers.left()) return false;
    const Done done = std::move(sent->done);
    sent_.erase(sent);
    if (done) done(message.answers);
    return true;
  }

  // The connection is gone, so the batches in flight are sent again.
  void requeue() {
    for (; !sent_.empty(); sent_.pop_back()) {
      if (sent_.back().done) unsent_.push_front(std::move(sent_.back()));
    }
  }

 private:
  struct Batch {
    Ticket ticket;
    uint64_t cookie;
    std::vector<ObjectId> ids;
    Done done;  // empty: cancelled
  };

  std::deque<Batch> unsent_;
  std::vector<Batch> sent_;
  Ticket last_ticket_ = 0;
};

}  // namespace obj::directory
