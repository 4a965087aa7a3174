// SPDX-License-Identifier: Apache-2.0
// node/wiring/remote_objects.hh -- the classes of a node that work with other nodes. It owns
// them, and connects them to the directory client and to the transports.
//
// No I/O of its own and no clock: it works on the seams MessageTransport and ReadTransport.
// See docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <variant>

#include "base/log.hh"
#include "directory/client/directory_client.hh"
#include "fabric/message_transport.hh"
#include "fabric/pull/pull_options.hh"
#include "node/base/location_reporter.hh"
#include "node/base/node_parts.hh"
#include "node/base/peer_wire.hh"
#include "node/write/write_link.hh"
#include "node/get/awaited_puts.hh"
#include "node/get/loss_watch.hh"
#include "node/get/pull_driver.hh"
#include "node/get/pushes.hh"
#include "node/get/remote_restores.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/cluster_listing.hh"
#include "node/lookup/cluster_locator.hh"
#include "node/lookup/hint_fetcher.hh"
#include "node/lookup/hints.hh"
#include "node/lookup/holder_answers.hh"
#include "node/lookup/holder_queries.hh"
#include "node/members/membership.hh"
#include "node/write/writes.hh"
#include "node/replicas/replication.hh"
#include "node/serve/direct_rules.hh"
#include "node/serve/held_copies.hh"
#include "node/serve/record_server.hh"

namespace obj {

// Decodes what other nodes send, and passes each message on.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class PeerRouter : public MessageHandler {
 public:
  PeerRouter(MessageTransport& transport, ClusterParts& parts)
      : transport_(transport), parts_(parts) {}

  void on_peer_up(PeerId /*peer*/, bool /*is_ours*/) override {}
  void on_message(PeerId peer, std::span<const std::byte> bytes) override {
    const auto messages = decode_batch<peer_wire::Message>(bytes);
    if (!messages) {
      log::warn("peer_garbage", {{"peer", peer}});
      return transport_.hang_up(peer);
    }
    const auto pass_on = [&](const auto& message) {
      if constexpr (requires { parts_.pushes.take(peer, message); }) {
        parts_.pushes.take(peer, message);
      } else if constexpr (requires { parts_.uses.take(peer, message); }) {
        parts_.uses.take(peer, message);
      } else if constexpr (requires { parts_.hint_fetcher.take(peer, message); }) {
        parts_.hint_fetcher.take(peer, message);
      } else if constexpr (requires { parts_.answers.take(peer, message); }) {
        parts_.answers.take(peer, message);
      } else {
        parts_.locator.holders().take(peer, message);
      }
    };
    for (const peer_wire::Message& message : *messages) std::visit(pass_on, message);
  }
  void on_peer_down(PeerId peer, const Error& why) override {
    parts_.links.on_peer_down(peer, why);
    parts_.uses.on_peer_down(peer);
    parts_.answers.on_peer_down(peer);
  }

 private:
  MessageTransport& transport_;
  ClusterParts& parts_;
};

struct RemoteOptions {
  PullOptions pull;
  directory::DirectoryClientOptions directory;
  UnconfirmedPolicy unconfirmed = UnconfirmedPolicy::kWithhold;
  bool allows_stale_reads = false;
  uint32_t warm_connections = 0;  // see WarmUp
  uint64_t seed = 0;              // random and secret
  std::string failure_domain;
  PoolMode pool = PoolMode::kOff;
};

// Threads: the reactor thread.
class RemoteObjects : public ClusterParts, private directory::DirectoryClientOwner {
 public:
  // `to_directory` must call directory_handler(), and `to_nodes` node_handler().
  RemoteObjects(NodeParts& parts, MessageTransport& to_directory, MessageTransport& to_nodes,
                const RemoteOptions& options, uint64_t now_ns);

  // Who the transports talk to.
  MessageHandler& directory_handler() { return directory_; }
  MessageHandler& node_handler() { return peers_; }
  ReadCompletions& read_completions() { return driver_.peers(); }
  // The transport that calls read_completions(). Before the first step().
  void attach(ReadTransport& reads) { driver_.peers().attach(reads); }

  // Advances the directory client. Call it after each progress() of the transports and each
  // batch of local requests, and at directory.next_step_ns() at the latest.
  void step(uint64_t now_ns);
  // Call it on each tick.
  void keep_house(uint64_t now_ns);
  // Tells the directory what the turn has decided. Call it after each step(), once the clients have
  // their answers.
  void flush() {
    answers_.flush();
    write_link_.flush();
    if (directory_.riders_leave()) replication_.add_state_to_bundle();
    directory_.flush();
    replication_.flush();
  }
  // Cancels all pulls. The arena can be unmapped once reads_in_flight() is 0.
  void stop(uint64_t now_ns) {
    driver_.stop(now_ns);
    write_link_.stager().cancel_fetches();
  }

  size_t reads_in_flight() const {
    return driver_.reads_in_flight() + write_link_.stager().reads_in_flight();
  }
  uint64_t pulled_bytes() const { return received_bytes().total(); }
  const ReceivedBytes& received_bytes() const { return driver_.peers().received_bytes(); }
  uint64_t window_bytes() const { return records_.window().used_bytes(); }
  uint64_t sent_bytes() const { return held_.sent_bytes(); }
  // The URL of the record behind this location. Empty: there is none that this node can reach.
  std::string url_of(const ObjectId& id, const directory::Location& location) const;

 private:
  // DirectoryClientOwner.
  size_t next_of_inventory(uint64_t& cursor, std::span<directory::CopyReport> chunk) override {
    return reporter_.next_of_inventory(cursor, chunk);
  }
  void on_promote_order(const directory::PromoteOrder& order) override {
    reporter_.on_promote_order(order);
  }
  void on_acknowledged(std::span<const directory::CopyReport> reports) override {
    direct_rules_.on_acknowledged(reports);
    driver_.unconfirmed().on_acknowledged(reports);
  }
  void on_hidden(const ObjectId& id, const directory::Copy& copy) override {
    direct_rules_.on_hidden(id, copy);
    driver_.unconfirmed().on_hidden(id, copy);
  }
  void on_absent(directory::NodeId node) override { direct_rules_.revoke(node); }

  LossWatch::Events loss_events();

  NodeParts& parts_;
  uint64_t now_ns_;  // of the last step()
  directory::DirectoryClient directory_;
  ClusterListing listing_{directory_, parts_.timers};
  Membership membership_;  // before all that look at the records, which it may withhold
  DirectRules direct_rules_{parts_, directory_, membership_};
  HolderLinks links_;
  Pushes pushes_;
  UseNotices uses_;
  RemoteRestores restores_;
  LocationReporter reporter_;
  ProgressResponder progress_{parts_.store, directory_};
  LossWatch losses_{directory_, parts_.timers, loss_events()};
  Hints hints_{parts_, direct_rules_};
  HintFetcher hint_fetcher_{parts_, *this};
  AwaitedPuts awaited_{directory_, losses_, parts_.timers, [this](const ObjectId& id) {
                         return driver_.pulls().find_wanted(id) != nullptr;
                       }};
  PullDriver driver_;
  ClusterLocator locator_;
  PeerRouter peers_;
  ReplacedCopies replaced_{parts_};
  ClaimedCopies claims_;
  RecordServer records_;
  HeldCopies held_;
  HolderAnswers answers_{parts_, *this};
  Replication replication_;
  WriteLink write_link_{parts_, *this};
};

}  // namespace obj
