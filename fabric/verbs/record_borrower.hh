// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/record_borrower.hh -- a reader's messages about its loans. See "Records" in
// docs/internals/verbs.md.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "fabric/message_transport.hh"
#include "fabric/read_transport.hh"
#include "fabric/verbs/exchange_wire.hh"

namespace obj::verbs {

// It keeps at most kLoansMax open at a holder, and sends it one message in a turn.
//
// Lifetime: `messages` must outlive it.  Threads: the reactor thread.
class RecordBorrower {
 public:
  explicit RecordBorrower(MessageTransport& messages) : messages_(messages) {}

  // Lower numbers go first. end() must follow, also if the peer goes down.
  void ask(PeerId peer, uint64_t number, const ReadOrder& order) {
    holders_[peer].unsent[number] = {
        number,           order.copy.id,    order.copy.generation, order.object_offset,
        order.size_bytes, order.data_bytes, order.metadata_bytes};
    due_.insert(peer);
  }
  // Confirms or cancels the loan.
  void end(PeerId peer, uint64_t number) {
    Holder& holder = holders_.at(peer);
    if (holder.unsent.erase(number) == 0) holder.ended.push_back(number);
    due_.insert(peer);
  }
  // Any message renews all loans at that holder. REQUIRES: one of them is open.
  void renew(PeerId peer) { due_.insert(peer); }

  [[nodiscard]] bool has_work() const { return !due_.empty(); }
  void flush() {
    for (const PeerId peer : std::exchange(due_, {})) {
      Holder& holder = holders_.at(peer);
      Borrow borrow{.ended = std::exchange(holder.ended, {})};
      holder.open -= borrow.ended.size();
      for (; holder.open < kLoansMax && !holder.unsent.empty(); holder.open++) {
        borrow.asks.push_back(holder.unsent.extract(holder.unsent.begin()).mapped());
      }
      if (holder.open == 0) holders_.erase(peer);
      if (!messages_.send(peer, encode(std::move(borrow)))) messages_.hang_up(peer);
    }
  }

 private:
  struct Holder {
    std::map<uint64_t, Borrow::Ask> unsent;
    std::vector<uint64_t> ended;
    size_t open = 0;  // as the holder counts them
  };

  MessageTransport& messages_;
  std::map<PeerId, Holder> holders_;
  std::set<PeerId> due_;
};

}  // namespace obj::verbs
