// SPDX-License-Identifier: Apache-2.0
// directory/server/roll_call.hh -- deletes that may miss a copy, until the nodes that may have it
// have been asked.
#pragma once

#include <algorithm>
#include <cstdint>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "directory/server/open_deletes.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

// A delete may overtake the first report of its object. So nodes are called, and each answers
// behind what it had to report. What has been reported then was put before the delete returned, and
// may go with it; what is put after that is reported later.
//
// One call at a time, for all deletes that came before it.
//
// Threads: the reactor thread.  Limits: calls take at most a tenth or so of the directory's time.
class RollCall {
 public:
  // False: it has more deletes waiting than a node sends before it has answers.
  [[nodiscard]] bool add(Delete&& one) {
    if (std::ranges::count(next_, one.asker, &Delete::asker) >= kDeletesOfOneAskerMax) return false;
    next_.push_back(std::move(one));
    return true;
  }

  // Those of the next call.
  const std::vector<Delete>& next() const { return next_; }
  // Whether to call now: somebody waits, and nobody is being called.
  bool is_due(uint64_t now_ns) const {
    return !next_.empty() && called_.empty() && now_ns >= next_call_ns_;
  }
  // Returns the call's number. Who has not answered at `until_ns` is not waited for.
  uint64_t begin(const std::vector<PeerId>& nodes, uint64_t now_ns, uint64_t until_ns) {
    called_ = std::exchange(next_, {});
    silent_ = {nodes.begin(), nodes.end()};
    next_call_ns_ = now_ns + nodes.size() * kNsPerNode;
    until_ns_ = until_ns;
    return ++number_;
  }
  void answered(PeerId node, uint64_t number) {
    if (number == number_) silent_.erase(node);
  }
  void gone(PeerId peer) { silent_.erase(peer); }

  // The deletes whose call is over.
  std::vector<Delete> take_over(uint64_t now_ns) {
    if (!silent_.empty() && now_ns < until_ns_) return {};
    return std::exchange(called_, {});
  }
  // When is_due() or take_over() will say something else, whoever answers.
  uint64_t next_step_ns() const {
    if (!called_.empty()) return silent_.empty() ? 0 : until_ns_;
    return next_.empty() ? kForeverNs : next_call_ns_;
  }

 private:
  // Ten times what a message to a node and its answer cost the directory.
  static constexpr uint64_t kNsPerNode = 20'000;

  std::vector<Delete> next_;
  std::vector<Delete> called_;
  std::unordered_set<PeerId> silent_;  // nodes that have not answered
  uint64_t number_ = 0;
  uint64_t next_call_ns_ = 0;
  uint64_t until_ns_ = 0;
};

}  // namespace obj::directory
