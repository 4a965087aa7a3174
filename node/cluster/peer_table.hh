// SPDX-License-Identifier: Apache-2.0
// node/cluster/peer_table.hh -- the nodes that this one reads from: their addresses, their
// connections, and whether they are alive.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "fabric/node_book.hh"
#include "fabric/pull/failed_paths.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/read_transport.hh"
#include "node/cluster/directory_queries.hh"
#include "node/cluster/suspects.hh"
#include "node/cluster/warm_up.hh"

namespace obj {

// Lifetime: `queries`, `completions`, `paths` and the attached transport must outlive it.
// Threads:  the reactor thread.
class PeerTable {
 public:
  // `completions` hears of reads that fail before they reach the transport. `on_dead` is called
  // when the directory confirms that an incarnation of a node has ended.
  PeerTable(DirectoryQueries& queries, ReadCompletions& completions, FailedPaths& paths,
            std::function<void(SourceNode)> on_dead, WarmUp warm_up)
      : queries_(queries),
        completions_(completions),
        paths_(paths),
        on_dead_(std::move(on_dead)),
        warm_up_(std::move(warm_up)) {}

  // Before the first step().
  void attach(ReadTransport& reads) { reads_ = &reads; }

  // Posts a read or a check, after looking up the node's address if necessary. It completes once.
  void post(SourceNode node, const ReadPost& post);
  // Makes a post complete as soon as it can.
  void cancel(SourceNode node, ReadCookie cookie);

  // A read or a check of the node has failed.
  void on_failed(SourceNode node, const Error& error, uint64_t now_ns);
  FailedPaths& failed_paths() { return paths_; }
  // A post also probes the avoided nodes that are due. These two take the probes' completions.
  static bool is_probe(ReadCookie cookie) { return cookie >> 32 == kProbes; }
  void on_probed(ReadCookie cookie, const Result<SlotSighting>& result);

  // The node may have died: the directory is asked about it for a while, or until it is heard from.
  void suspect(SourceNode node, uint64_t now_ns) { suspects_.add(node, now_ns); }
  // Whether the directory has reported the end of a node that this one has read from. If not, the
  // node becomes a suspect. `life`: the lower half of its incarnation.
  bool check_ended(uint32_t number, uint32_t life, uint64_t now_ns) {
    const auto* const address = queries_.address_of(number);
    if (address == nullptr || static_cast<uint32_t>(address->incarnation) != life) return true;
    suspect({number, address->incarnation}, now_ns);
    return false;
  }
  void heard_from(SourceNode node) { suspects_.remove(node); }

  // Asks about suspects, and connects to nodes before any read needs them.
  void step(uint64_t now_ns) {
    now_ns_ = now_ns;
    if (now_ns >= next_deadline_ns()) run_timers(now_ns);
  }
  uint64_t next_deadline_ns() const { return std::min(suspects_.next_ns(), warm_up_.next_ns()); }

 private:
  static constexpr uint64_t kLookupTimeoutNs = 2'000'000'000;
  static constexpr uint64_t kProbes = kNoPull - 2;  // the upper half of their cookies

  void probe_paths();
  void post_one(SourceNode node, const ReadPost& post);
  void run_timers(uint64_t now_ns);
  Result<void> look_up(uint32_t number);
  void on_looked_up(uint32_t number, const Result<directory::NodeAnswer>& answer);
  void on_listed(const Result<DirectoryQueries::Nodes>& nodes);
  void forget_dead(SourceNode node);
  void send(const ReadPost& post);
  void fail(const std::vector<ReadPost>& posts, const Error& why);

  DirectoryQueries& queries_;
  ReadCompletions& completions_;
  FailedPaths& paths_;
  std::map<uint32_t, SourceNode> probed_;  // by number: the nodes whose probe is in flight
  const std::function<void(SourceNode)> on_dead_;
  ReadTransport* reads_ = nullptr;
  uint64_t now_ns_ = 0;  // of the last step()
  NodeBook nodes_;
  Suspects suspects_;
  WarmUp warm_up_;
};

}  // namespace obj
