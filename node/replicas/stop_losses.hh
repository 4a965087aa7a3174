// SPDX-License-Identifier: Apache-2.0
// node/replicas/stop_losses.hh -- finds and logs the kept objects whose last copy ends with a node
// that stops. Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "base/attributes.hh"
#include "directory/location.hh"
#include "node/base/node_parts.hh"
#include "node/replicas/node_stop.hh"

namespace obj {

// Make it when storage has written what it will, and step the node while is_asking().
//
// Lifetime: `parts` must outlive it, and must not be stepped after its end.
// Threads:  the reactor thread.
class StopLosses {
 public:
  struct Object {
    directory::PutName put;
    AttributesRef attributes;
    bool is_foreign;  // another node has put it
    bool is_lost;
    bool is_certain;  // false: it had other replicas, and no leader has said whether they live
  };

  // `stop` is null outside a cluster.
  StopLosses(NodeParts& parts, const NodeStop* stop, StoredAtStop stored);
  StopLosses(const StopLosses&) = delete;
  StopLosses& operator=(const StopLosses&) = delete;

  [[nodiscard]] bool is_asking() const;
  // The foreign ones come first.
  [[nodiscard]] std::vector<Object> lost() const;
  // The stop has given up on a kept object that it was to hand on or to store, or a foreign one is
  // certainly lost. A node that has nowhere to put its own objects drops them as it was asked to.
  [[nodiscard]] bool is_failure() const;
  // Names at most so many, and calls `step` now and then.
  void log(size_t named_max, const std::function<void()>& step) const;

 private:
  void ask_for_next();

  NodeParts& parts_;
  const bool was_to_save_;
  std::vector<Object> objects_;
  size_t answered_ = 0;
};

}  // namespace obj
