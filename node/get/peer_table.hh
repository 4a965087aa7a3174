// SPDX-License-Identifier: Apache-2.0
// node/get/peer_table.hh -- the nodes that this one reads from: their addresses, their
// connections, whether they are alive, and what they have delivered. Every read passes here.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "fabric/direct/holder_guess.hh"
#include "fabric/node_book.hh"
#include "fabric/pull/failed_paths.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/pull/source.hh"
#include "fabric/read_transport.hh"
#include "node/get/pull_metrics.hh"
#include "node/get/warm_up.hh"

namespace obj {

// The nodes that may have died, and when to ask the directory about them again. The directory
// reports a death only when it is asked, and only after the lease has ended.
//
// Threads: the reactor thread.
class Suspects {
 public:
  // A read of it failed, or its copies vanished.
  void add(SourceNode node, uint64_t now_ns) {
    const auto [found, is_new] = suspects_.try_emplace(node, Suspicion{now_ns, 0});
    found->second.until_ns = now_ns + kWatchedNs;
  }
  // It is dead, or was heard of.
  void remove(SourceNode node) {
    if (!suspects_.empty()) suspects_.erase(node);
  }

  // Whom to ask the directory about now.
  std::vector<SourceNode> due(uint64_t now_ns) {
    std::erase_if(suspects_, [&](const auto& each) { return each.second.until_ns <= now_ns; });
    std::vector<SourceNode> due;
    for (auto& [node, suspicion] : suspects_) {
      if (suspicion.ask_at_ns > now_ns) continue;
      suspicion.ask_at_ns = now_ns + kAskEveryNs;
      due.push_back(node);
    }
    return due;
  }
  uint64_t next_ns() const {
    uint64_t next_ns = kForeverNs;
    for (const auto& [node, suspicion] : suspects_) {
      next_ns = std::min(next_ns, suspicion.ask_at_ns);
    }
    return next_ns;
  }
  // The lives of this node that are suspected.
  std::vector<SourceNode> lives_of(uint32_t node) const {
    std::vector<SourceNode> lives;
    for (const auto& [life, suspicion] : suspects_) {
      if (life.node == node) lives.push_back(life);
    }
    return lives;
  }

 private:
  static constexpr uint64_t kAskEveryNs = 200'000'000;
  static constexpr uint64_t kWatchedNs = 5'000'000'000;

  struct Suspicion {
    uint64_t ask_at_ns;
    uint64_t until_ns;
  };
  std::unordered_map<SourceNode, Suspicion, SourceNodeHash> suspects_;
};

// Lifetime: the constructor's arguments and what is attached must outlive it.
// Threads:  the reactor thread.
class PeerTable final : public ReadCompletions {
 public:
  // The upper half of a cookie names the reader: one of these, or else a PullKey.
  enum class Reader : PullKey { kStaged = kNoPull - 3, kProbes, kRanges, kClaims };
  static ReadCookie cookie_for(Reader reader, uint32_t number) {
    return uint64_t{std::to_underlying(reader)} << 32 | number;
  }
  static Reader reader_of(ReadCookie cookie) { return static_cast<Reader>(cookie >> 32); }

  // `pulls` gets the completions of pulls and claims. `on_dead` is called when the directory
  // confirms that an incarnation of a node has ended.
  PeerTable(directory::DirectoryClient& directory, TimerQueue& timers, ReadCompletions& pulls,
            FailedPaths& paths, std::function<void(SourceNode)> on_dead, WarmUp warm_up);

  // Before the first post.
  void attach(ReadTransport& reads) { reads_ = &reads; }
  void attach_ranges(ReadCompletions& ranges) { ranges_ = &ranges; }
  void attach_staged(ReadCompletions& staged) { staged_ = &staged; }

  // Each completes once. The node's address is looked up if necessary, and the avoided nodes that
  // are due get a probe.
  void post(const ReadOrder& order);
  void post(const CheckOrder& order);
  // For a reader that posts nothing to a node because it is avoided.
  void probe_paths();
  // Makes a post complete as soon as it can.
  void cancel(SourceNode node, ReadCookie cookie);

  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override {
    completions_of(cookie).on_read_done(cookie, result);
  }
  void on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia via) override {
    completions_of(cookie).on_read_arrived(cookie, proof, via);
  }
  void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) override;
  void on_bytes_arriving(SourceNode node, bool may_be_record) override {
    paths_.on_bytes(node.node, may_be_record, timer_.now_ns());
  }

  // The reader tells how its reads and checks of a node have ended. A check has no bytes.
  void on_delivered(SourceNode node, ReadVia via, uint64_t size_bytes);
  void on_failed(SourceNode node, const Error& error, uint64_t now_ns);
  // The fastest way by which bytes from that node have come.
  std::optional<ReadVia> best_via(uint32_t node) const {
    for (const ReadVia via : {ReadVia::kSharedMemory, ReadVia::kVerbs, ReadVia::kUcx}) {
      if (received_bytes_.by_holder(via).contains(node)) return via;
    }
    return std::nullopt;
  }
  // Only small deliveries from other hosts count.
  uint32_t guess() const { return guess_.node(); }
  void forget_guess() { guess_ = {}; }
  FailedPaths& failed_paths() { return paths_; }
  // Whether they were needed in the end or not.
  const ReceivedBytes& received_bytes() const { return received_bytes_; }
  // `watcher` hears of each delivery with ReadVia::kUcx. It may be null.
  void watch_tcp(std::function<void(SourceNode)> watcher) { on_tcp_bytes_ = std::move(watcher); }

  // The node may have died: the directory is asked about it for a while, or until it is heard from.
  void suspect(SourceNode node, uint64_t now_ns) {
    suspects_.add(node, now_ns);
    timer_.fire_by(suspects_.next_ns());
  }
  // A node that this one has read from, unless the directory has reported its end. `life`: the
  // lower half of its incarnation.
  std::optional<SourceNode> find(uint32_t number, uint32_t life) const {
    const auto* const address = directory_.addresses().find(number);
    if (address == nullptr || static_cast<uint32_t>(address->incarnation) != life)
      return std::nullopt;
    return SourceNode{number, address->incarnation};
  }
  // Whether find() fails. If not, the node becomes a suspect.
  bool check_ended(uint32_t number, uint32_t life, uint64_t now_ns) {
    const std::optional<SourceNode> node = find(number, life);
    if (node) suspect(*node, now_ns);
    return !node;
  }

 private:
  static constexpr uint64_t kLookupTimeoutNs = 2'000'000'000;

  ReadCompletions& completions_of(ReadCookie cookie) {
    if (reader_of(cookie) < Reader::kStaged) return pulls_;
    if (reader_of(cookie) == Reader::kStaged) return *staged_;
    return reader_of(cookie) == Reader::kRanges ? *ranges_ : pulls_;
  }
  void post_one(SourceNode node, const ReadPost& post);
  void run_timers(uint64_t now_ns);
  Result<void> look_up(uint32_t number);
  void on_looked_up(uint32_t number, const Result<directory::NodeAnswer>& answer);
  void on_listed(const Result<directory::NodeList>& nodes);
  void forget_dead(SourceNode node);
  void send(const ReadPost& post);
  void fail(const std::vector<ReadPost>& posts, const Error& why);

  directory::DirectoryClient& directory_;
  ReadCompletions& pulls_;
  ReadCompletions* ranges_ = nullptr;
  ReadCompletions* staged_ = nullptr;
  FailedPaths& paths_;
  std::map<uint32_t, SourceNode> probed_;  // by number: the nodes whose probe is in flight
  const std::function<void(SourceNode)> on_dead_;
  ReadTransport* reads_ = nullptr;
  NodeBook nodes_;
  Suspects suspects_;
  WarmUp warm_up_;
  ReceivedBytes received_bytes_;
  std::function<void(SourceNode)> on_tcp_bytes_;
  direct::HolderGuess guess_;
  Timer timer_;
};

}  // namespace obj
