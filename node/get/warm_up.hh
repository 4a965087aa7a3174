// SPDX-License-Identifier: Apache-2.0
// node/get/warm_up.hh -- whom to connect to before anything is read from them, and when. Pure.
//
// Without it the first read of each node waits for its connection. A thousand nodes may start in
// the same second, so all moments are drawn at random, each node dials slowly, and nobody is
// connected to everybody: in a large cluster a node chooses among those whose numbers follow its
// own, so that none is chosen by many.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "base/loop/jitter.hh"
#include "fabric/source_node.hh"

namespace obj {

// Threads: the reactor thread.
class WarmUp {
 public:
  struct Node {
    SourceNode node;
    std::string address;
  };

  // `connections_max`: nodes that it has connected to at a time; 0: it does nothing.
  WarmUp(uint32_t connections_max, SourceNode self, uint64_t seed, uint64_t now_ns);

  // True: ask the directory now who is alive, once. Ends with on_nodes() or on_no_answer().
  [[nodiscard]] bool wants_nodes(uint64_t now_ns);
  // The question is for at least so many live nodes, from the one after self() on.
  size_t sample_size() const { return std::max(connections_max_, kSampleMin); }
  SourceNode self() const { return self_; }
  // Returns the nodes that next() gave out and that were missing in `alive` twice in a row: a
  // directory that was started again does not know everybody at first.
  std::vector<SourceNode> on_nodes(std::vector<Node> alive, uint64_t now_ns);
  void on_no_answer(uint64_t now_ns);

  // Whom to connect to now. Each is given out once, unless it was not alive in between.
  std::optional<Node> next(uint64_t now_ns);
  uint64_t next_ns() const { return waiting_.empty() ? ask_ns_ : std::min(ask_ns_, dial_ns_); }

 private:
  // The first question, so that not all ask a directory that was started with them at once.
  static constexpr uint64_t kFirstQuestionNs = 2'000'000'000;
  static constexpr size_t kSampleMin = 64;
  // Later ones are rare once the sample is full, since more nodes would change little.
  static constexpr uint64_t kQuestionNs = 5'000'000'000;
  static constexpr uint64_t kFullQuestionNs = 60'000'000'000;
  // Three dials a second. Where nobody answers, each takes 3 s: ten are under way then, of the 16
  // that the reader over verbs allows itself, so reads that somebody waits for find a place.
  static constexpr uint64_t kDialLeastNs = 150'000'000;
  static constexpr uint64_t kDialMostNs = 450'000'000;

  void ask_later(uint64_t now_ns);
  std::vector<SourceNode> take_missing(const std::vector<Node>& alive);

  const size_t connections_max_;
  const SourceNode self_;
  Jitter jitter_;
  size_t alive_ = 0;              // as the directory said last
  uint64_t ask_ns_ = kForeverNs;  // kForeverNs: an answer is awaited
  uint64_t dial_ns_ = 0;
  std::vector<Node> waiting_;  // in the order in which they are connected to, from the back
  std::map<SourceNode, bool> connected_;  // true: missing in the last answer
};

}  // namespace obj
