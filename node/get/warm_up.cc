// SPDX-License-Identifier: Apache-2.0
#include "node/get/warm_up.hh"

#include <algorithm>
#include <set>
#include <utility>

namespace obj {

WarmUp::WarmUp(uint32_t connections_max, SourceNode self, uint64_t seed, uint64_t now_ns)
    : connections_max_(connections_max), self_(self), jitter_(seed) {
  if (connections_max_ > 0) ask_ns_ = now_ns + jitter_.between(0, kFirstQuestionNs);
}

bool WarmUp::wants_nodes(uint64_t now_ns) {
  if (now_ns < ask_ns_) return false;
  ask_ns_ = kForeverNs;
  return true;
}

void WarmUp::ask_later(uint64_t now_ns) {
  // A node that finds itself alone is probably the first of its job, and the others follow soon.
  constexpr uint64_t kAloneNs = 500'000'000;
  const uint64_t usual_ns = alive_ < sample_size() ? kQuestionNs : kFullQuestionNs;
  const uint64_t pause_ns = alive_ == 1 ? kAloneNs : usual_ns;
  ask_ns_ = now_ns + jitter_.between(pause_ns / 2, pause_ns + pause_ns / 2);
}

void WarmUp::on_no_answer(uint64_t now_ns) { ask_later(now_ns); }

std::vector<SourceNode> WarmUp::take_missing(const std::vector<Node>& alive) {
  std::set<SourceNode> missing;
  for (const auto& [node, was_missing] : connected_) missing.insert(node);
  for (const Node& one : alive) missing.erase(one.node);
  std::vector<SourceNode> gone;
  for (auto& [node, was_missing] : connected_) {
    const bool is_missing = missing.contains(node);
    if (is_missing && was_missing) gone.push_back(node);
    was_missing = is_missing;
  }
  for (const SourceNode& node : gone) connected_.erase(node);
  return gone;
}

std::vector<SourceNode> WarmUp::on_nodes(std::vector<Node> alive, uint64_t now_ns) {
  alive_ = alive.size();
  ask_later(now_ns);
  std::vector<SourceNode> gone = take_missing(alive);
  std::erase_if(alive, [this](const Node& one) {
    return one.node == self_ || connected_.contains(one.node);
  });

  const size_t chosen = std::min(connections_max_ - connected_.size(), alive.size());
  for (size_t i = 0; i < chosen; i++) {
    std::swap(alive[i], alive[jitter_.between(i, alive.size() - 1)]);
  }
  alive.resize(chosen);
  if (waiting_.empty()) dial_ns_ = std::max(dial_ns_, now_ns + jitter_.between(0, kDialMostNs));
  waiting_ = std::move(alive);
  return gone;
}

std::optional<WarmUp::Node> WarmUp::next(uint64_t now_ns) {
  if (waiting_.empty() || now_ns < dial_ns_) return std::nullopt;
  Node node = std::move(waiting_.back());
  waiting_.pop_back();
  connected_[node.node] = false;
  dial_ns_ = now_ns + jitter_.between(kDialLeastNs, kDialMostNs);
  return node;
}

}  // namespace obj
