// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/order_queues.hh -- for each connected member, the orders that it has not
// acknowledged yet, and its other mail of Topic::kWrites.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "directory/server/directory_service.hh"
#include "directory/write_messages.hh"

namespace obj::directory {

// Lifetime: `channel` must outlive it.  Threads: the reactor thread.
class OrderQueues {
 public:
  struct Item {
    FreeOrder order;                      // with `kind`: Tombstone::of_older() of its put
    std::optional<writes::Order> kind{};  // nothing: it travels as a FreeOrder
    uint64_t waiter = 0;                  // the number of the write or sync that waits; 0: none
    Tombstone owed{};  // the stored one that it settles, if the order may differ from that
  };
  struct Queue {
    // How many orders the member has applied once it has acknowledged all of `items`.
    [[nodiscard]] uint64_t end() const { return applied + items.size(); }

    std::deque<Item> items;
    size_t sent = 0;  // of `items`
    uint64_t applied = 0;
    bool is_touched = false;  // its node is in `touched_`
    writes::Mail<writes::ToNode> mail;
  };

  explicit OrderQueues(NodeChannel& channel) : channel_(channel) {}

  void open(NodeId node) { queues_[node] = {}; }
  // Returns the orders that were not acknowledged.
  std::deque<Item> close(NodeId node) {
    auto queue = queues_.extract(node);
    return queue.empty() ? std::deque<Item>() : std::move(queue.mapped().items);
  }
  void clear() { queues_.clear(); }
  // Returns null if the node's queue is not open.
  [[nodiscard]] const Queue* find(NodeId node) const {
    const auto found = queues_.find(node);
    return found == queues_.end() ? nullptr : &found->second;
  }

  // These do nothing if the node's queue is not open.
  void add(NodeId node, const Item& item) {
    if (Queue* const queue = touch(node)) queue->items.push_back(item);
  }
  void tell(NodeId node, const writes::ToNode& message) {
    if (Queue* const queue = touch(node)) queue->mail.add(message);
  }
  void tell(NodeId node, writes::Step step, const PutName& put) {
    if (Queue* const queue = touch(node)) queue->mail.add(step, put);
  }

  // It leaves with the node's next message, or after release().
  void tell_later(NodeId node, const writes::ToNode& message) {
    queues_.at(node).mail.add(message);
  }
  void release(NodeId node) { touch(node); }

  // Removes the oldest order. REQUIRES: it has been sent.
  Item take_applied(NodeId node) {
    Queue& queue = *touch(node);
    const Item item = queue.items.front();
    queue.items.pop_front();
    queue.sent--;
    queue.applied++;
    return item;
  }

  [[nodiscard]] bool has_work() const { return !touched_.empty(); }
  void send() {
    for (const NodeId node : std::exchange(touched_, {})) {
      const auto found = queues_.find(node);
      if (found == queues_.end()) continue;
      Queue& queue = found->second;
      queue.is_touched = false;
      for (; queue.sent < std::min(queue.items.size(), kWindow); queue.sent++) {
        const Item& item = queue.items[queue.sent];
        const Tombstone& removed = item.order.tombstone;
        item.kind ? queue.mail.add(*item.kind, PutName{removed.id, removed.version + 1})
                  : queue.mail.add(item.order);
      }
      for (const ByteWriter& part : queue.mail.take()) {
        channel_.send(node, Topic::kWrites, part.bytes());
      }
    }
  }

 private:
  // About a megabyte, far below what a connection holds.
  static constexpr size_t kWindow = 16'384;

  Queue* touch(NodeId node) {
    const auto found = queues_.find(node);
    if (found == queues_.end()) return nullptr;
    if (!std::exchange(found->second.is_touched, true)) touched_.push_back(node);
    return &found->second;
  }

  NodeChannel& channel_;
  std::map<NodeId, Queue> queues_;
  std::vector<NodeId> touched_;
};

}  // namespace obj::directory
