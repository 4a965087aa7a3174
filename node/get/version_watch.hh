// SPDX-License-Identifier: Apache-2.0
// node/get/version_watch.hh -- parks the gets that wait for a newer version of an object. See
// "Waiting for a newer version" in docs/internals/writes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"

namespace obj {

// A parked get holds no pin and no memory, only the id's subscription. It goes on in GetService
// when an ordinary get would find a newer version.
//
// Lifetime: the parts must outlive it.  Threads: the reactor thread.
class VersionWatch : private StoreListener {
 public:
  struct Get {
    RequestId request;
    ObjectId id;
    Version after;
    uint64_t deadline_ns;
    std::optional<uint32_t> pin_cell;  // as in op::GetNewer
  };

  explicit VersionWatch(NodeParts& parts) : parts_(parts) {}
  VersionWatch(const VersionWatch&) = delete;
  VersionWatch& operator=(const VersionWatch&) = delete;
  ~VersionWatch() override { listen(false); }

  void add(RequestId request, const op::GetNewer& get);
  // The versions are compared later, and never inside this call.
  void park(const Get& get);
  // Does not answer. False: `request` is not parked.
  bool cancel(RequestId request);
  void end_session(SessionId session);

  // This node's copy of the object, or what the directory shows of it, may have changed.
  void on_change(const ObjectId& id) {
    if (!gets_.empty()) note_change(id);
  }
  void on_lost(const ObjectId& id, const std::string& why);

  [[nodiscard]] size_t size() const { return gets_.size(); }
  [[nodiscard]] size_t size(SessionId session) const;

 private:
  using Key = std::pair<SessionId, uint32_t>;  // of a request

  void on_sealed(const Placement& placement) override { on_change(placement.id); }
  void on_gone(const Placement& placement, Departure /*why*/) override { on_change(placement.id); }

  void listen(bool is_wanted);
  void note_change(const ObjectId& id);
  void step(uint64_t now_ns);
  [[nodiscard]] std::optional<directory::ObjectShape> shown_put(const ObjectId& id) const;
  [[nodiscard]] bool is_unconfirmed(const ObjectId& id) const;
  [[nodiscard]] std::vector<Key> parked_for(const ObjectId& id) const;
  Get take(Key key);
  void serve(const Get& get, const directory::ObjectShape& put);
  void time_out(const Get& get);

  NodeParts& parts_;
  std::map<Key, Get> gets_;
  std::map<ObjectId, std::set<Key>> by_id_;
  std::set<std::pair<uint64_t, Key>> by_deadline_;
  std::set<ObjectId> changed_;
  bool is_listening_ = false;
  Timer timer_{parts_.timers, [this](uint64_t now_ns) { step(now_ns); }};
};

}  // namespace obj
