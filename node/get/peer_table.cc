// SPDX-License-Identifier: Apache-2.0
#include "node/get/peer_table.hh"

#include <algorithm>
#include <variant>

#include "base/log.hh"
#include "fabric/transport_trace.hh"
#include "node/base/peer_wire.hh"

namespace obj {

PeerTable::PeerTable(directory::DirectoryClient& directory, TimerQueue& timers,
                     ReadCompletions& pulls, FailedPaths& paths,
                     std::function<void(SourceNode)> on_dead, WarmUp warm_up)
    : directory_(directory),
      pulls_(pulls),
      paths_(paths),
      on_dead_(std::move(on_dead)),
      warm_up_(std::move(warm_up)),
      timer_(timers, [this](uint64_t now_ns) { run_timers(now_ns); }) {
  timer_.fire_by(warm_up_.next_ns());
}

void PeerTable::post(const ReadOrder& order) {
  const SourceNode node = order.copy.node;
  nodes_.known(node) == NodeBook::Known::kKnown ? reads_->post_read(order) : post_one(node, order);
  if (!paths_.empty()) probe_paths();
}

void PeerTable::post(const CheckOrder& order) {
  post_one(order.copy.node, order);
  if (!paths_.empty()) probe_paths();
}

[[gnu::noinline]] void PeerTable::post_one(SourceNode node, const ReadPost& post) {
  const NodeBook::Known known = nodes_.known(node);
  if (known == NodeBook::Known::kKnown) return send(post);
  const auto* const address = directory_.addresses().find(node.node);
  if (known == NodeBook::Known::kUnknown && address != nullptr &&
      address->incarnation == node.incarnation) {
    reads_->connect(node, address->text);
    nodes_.found(node);
    return send(post);
  }
  nodes_.wait(node, post);
  if (known == NodeBook::Known::kAsked) return;
  nodes_.asked(node);
  if (const auto sent = look_up(node.node); !sent) fail(nodes_.forget(node), sent.error());
}

void PeerTable::cancel(SourceNode node, ReadCookie cookie) {
  const auto waiting = nodes_.take(node, cookie);
  if (!waiting) return reads_->hurry(cookie);
  fail({*waiting}, Error{ErrorCode::kCancelled, 0, "cancelled before it was posted"});
}

void PeerTable::on_delivered(SourceNode node, ReadVia via, uint64_t size_bytes) {
  suspects_.remove(node);
  if (size_bytes == 0) return;
  received_bytes_.add(via, node.node, size_bytes);
  trace_transport(via);
  if (via == ReadVia::kUcx && on_tcp_bytes_) on_tcp_bytes_(node);
  paths_.forget(node.node);
  const bool is_small = via != ReadVia::kSharedMemory && size_bytes <= peer_wire::kCarriedBytesMax;
  guess_.note(is_small ? node.node : 0);
}

void PeerTable::on_failed(SourceNode node, const Error& error, uint64_t now_ns) {
  if (fault_of(error, false) != ReadFault::kUnreachable) return;
  suspect(node, now_ns);
  paths_.on_failed(node, now_ns);
}

// A probe checks a copy that does not exist, so any answer of the node will do.
[[gnu::noinline]] void PeerTable::probe_paths() {
  for (const SourceNode node : paths_.due_for_probe(timer_.now_ns())) {
    if (!probed_.emplace(node.node, node).second) continue;
    post_one(node, CheckOrder{.cookie = cookie_for(Reader::kProbes, node.node),
                              .copy = {.node = node, .id = {}}});
  }
}

void PeerTable::on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) {
  if (reader_of(cookie) != Reader::kProbes)
    return completions_of(cookie).on_check_done(cookie, result);
  const SourceNode node = probed_.extract(static_cast<uint32_t>(cookie)).mapped();
  if (result || fault_of(result.error(), false) == ReadFault::kMoved) {
    paths_.on_answered(node);
  } else if (paths_.is_avoided(node)) {
    suspect(node, timer_.now_ns());
    paths_.on_failed(node, timer_.now_ns());
  }
}

// Asks about suspects, and connects to nodes before any read needs them.
void PeerTable::run_timers(uint64_t now_ns) {
  for (const SourceNode node : suspects_.due(now_ns)) {
    const auto sent = look_up(node.node);
    if (!sent) log::debug("node_question", {{"node", node.node}, {"", sent.error()}});
  }
  if (warm_up_.wants_nodes(now_ns)) {
    const auto sent = directory_.list_nodes(now_ns + directory::kQueryTimeoutNs,
                                            [this](const auto& nodes) { on_listed(nodes); },
                                            {warm_up_.self().node, warm_up_.sample_size()});
    if (!sent) warm_up_.on_no_answer(now_ns);
  }
  // A node whose address is being looked up is connected to when the answer comes.
  const auto next = warm_up_.next(now_ns);
  if (next && nodes_.known(next->node) == NodeBook::Known::kUnknown) {
    reads_->connect(next->node, next->address);
    nodes_.found(next->node);
  }
  timer_.fire_by(std::min(suspects_.next_ns(), warm_up_.next_ns()));
}

Result<void> PeerTable::look_up(uint32_t number) {
  return directory_.find_node(number, timer_.now_ns() + kLookupTimeoutNs,
                              [this, number](const auto& answer) { on_looked_up(number, answer); });
}

void PeerTable::on_looked_up(uint32_t number, const Result<directory::NodeAnswer>& answer) {
  using directory::NodeStatus;
  // A directory that has just restarted does not know yet which nodes are alive.
  const bool is_known = answer && answer->status != NodeStatus::kUnknown;
  const auto has_ended = [&](SourceNode node) {
    return is_known && (answer->status == NodeStatus::kDead ||
                        answer->info.node.incarnation != node.incarnation);
  };
  for (const SourceNode node : suspects_.lives_of(number)) {
    if (!has_ended(node)) continue;
    suspects_.remove(node);
    forget_dead(node);
  }
  for (const SourceNode node : nodes_.asked_of(number)) {
    if (has_ended(node)) {
      forget_dead(node);
    } else if (is_known) {
      reads_->connect(node, answer->info.address);
      for (const ReadPost& post : nodes_.found(node)) send(post);
    } else {
      // The node may be alive, so the pull keeps trying.
      const char* const why = answer ? "the directory does not know the node yet"
                                     : "the directory does not tell the node's address";
      fail(nodes_.forget(node), {ErrorCode::kTimeout, 0, why});
    }
  }
}

// Reads in flight to a node that is disconnected here still complete. A later read reconnects.
void PeerTable::on_listed(const Result<directory::NodeList>& nodes) {
  timer_.wake();
  if (!nodes) return warm_up_.on_no_answer(timer_.now_ns());
  std::vector<WarmUp::Node> alive;
  for (const directory::NodeAnswer& node : *nodes) {
    if (node.status != directory::NodeStatus::kAlive) continue;
    alive.push_back({node.info.node, node.info.address});
  }
  for (const SourceNode gone : warm_up_.on_nodes(std::move(alive), timer_.now_ns())) {
    if (nodes_.known(gone) != NodeBook::Known::kKnown) continue;
    nodes_.forget(gone);
    reads_->forget(gone);
  }
}

void PeerTable::forget_dead(SourceNode node) {
  fail(nodes_.forget(node), Error{ErrorCode::kDisconnected, 0, "the node is dead"});
  reads_->forget(node);
  paths_.forget(node.node);
  on_dead_(node);
}

void PeerTable::send(const ReadPost& post) {
  if (const auto* const read = std::get_if<ReadOrder>(&post)) return reads_->post_read(*read);
  reads_->post_check(std::get<CheckOrder>(post));
}

void PeerTable::fail(const std::vector<ReadPost>& posts, const Error& why) {
  for (const ReadPost& post : posts) {
    if (std::holds_alternative<ReadOrder>(post)) {
      on_read_done(cookie_of(post), std::unexpected(why));
    } else {
      on_check_done(cookie_of(post), std::unexpected(why));
    }
  }
}

}  // namespace obj
