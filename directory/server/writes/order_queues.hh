// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/order_queues.hh -- for each connected member, the free orders that it has
// not acknowledged yet, and the answers to its deletes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "directory/delete_runs.hh"
#include "directory/server/directory_service.hh"
#include "directory/topic.hh"

namespace obj::directory {

// Lifetime: `channel` must outlive it.  Threads: the reactor thread.
class OrderQueues {
 public:
  struct Item {
    FreeOrder order;
    uint64_t waiter = 0;  // the number of the delete that waits for it; 0: none
    deletes::ReplaceResult replace{};
    Tombstone owed{};  // the stored one that it settles, if the order may differ from that
  };
  struct Queue {
    // How many orders the member has applied once it has acknowledged all of `items`.
    uint64_t end() const { return applied + items.size(); }

    std::deque<Item> items;
    size_t sent = 0;  // of `items`
    uint64_t applied = 0;
    bool is_touched = false;  // its node is in `touched_`
    deletes::RunBatch<deletes::ToNode> batch;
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
  const Queue* find(NodeId node) const {
    const auto found = queues_.find(node);
    return found == queues_.end() ? nullptr : &found->second;
  }

  // REQUIRES of these three: the node's queue is open.
  void add(NodeId node, const Item& item) { touch(node).items.push_back(item); }
  void answer(NodeId node, const deletes::Answer& answer) { touch(node).batch.add(answer); }
  // Removes the oldest order. REQUIRES: it has been sent.
  Item take_applied(NodeId node) {
    Queue& queue = touch(node);
    const Item item = queue.items.front();
    queue.items.pop_front();
    queue.sent--;
    queue.applied++;
    return item;
  }

  bool has_work() const { return !touched_.empty(); }
  void send() {
    for (const NodeId node : std::exchange(touched_, {})) {
      const auto found = queues_.find(node);
      if (found == queues_.end()) continue;
      Queue& queue = found->second;
      queue.is_touched = false;
      for (; queue.sent < std::min(queue.items.size(), kWindow); queue.sent++) {
        const Item& item = queue.items[queue.sent];
        if (item.replace.put.version != 0) queue.batch.add(item.replace);
        queue.batch.add(item.order);
      }
      for (const ByteWriter& part : queue.batch.take()) {
        channel_.send(node, Topic::kDeletes, part.bytes());
      }
    }
  }

 private:
  // About a megabyte, far below what a connection holds.
  static constexpr size_t kWindow = 16'384;

  Queue& touch(NodeId node) {
    Queue& queue = queues_.at(node);
    if (!std::exchange(queue.is_touched, true)) touched_.insert(node);
    return queue;
  }

  NodeChannel& channel_;
  std::map<NodeId, Queue> queues_;
  std::set<NodeId> touched_;
};

}  // namespace obj::directory
