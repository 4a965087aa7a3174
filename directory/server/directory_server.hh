// SPDX-License-Identifier: Apache-2.0
// directory/server/directory_server.hh -- the directory on a message transport: decodes, asks,
// encodes.
//
// It decides nothing about objects (directory_state.hh); its own business is peers: what they may
// send, how much work one of them gets at a time, and what happens to those that do not read.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/log.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/table/object_observer.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/wire/loss_message.hh"
#include "directory/wire/message_writer.hh"
#include "directory/wire/messages.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

class ClusterFolders;
class LossService;
class ReplicationService;
class MemberService;
class RivalPuts;
class WriteService;

// Lifetime: `transport` must outlive it and, once told to, call it as its handler.
// Threads:  the reactor thread.
// Limits:   one message of news and kInboxBytesMax of unhandled messages per peer; beyond that, or
//           when the transport's own queue is full, the peer is hung up on and a line is logged.
class DirectoryServer : public MessageHandler, private DirectoryListener, private NodeChannel {
 public:
  // `seed`: random and secret. `started`: the wall clock. `store` must outlive the server; without
  // one, the decisions are in memory only.
  DirectoryServer(MessageTransport& transport, const DirectoryOptions& options, uint64_t seed,
                  uint64_t started, uint64_t now_ns, DecisionStore* store = nullptr);
  ~DirectoryServer() override;

  // Time passes, put-off work goes on, and news leave. Call it after each progress() of the
  // transport, and at next_step_ns() at the latest. Returns the work done; 0: nothing is left to
  // do.
  uint32_t step(uint64_t now_ns);
  uint64_t next_step_ns() const;
  // Something other than reports and heartbeats has come since the last call.
  bool take_asked() { return std::exchange(is_asked_, false); }

  const DirectoryState& state() const { return state_; }
  DirectoryState& state() { return state_; }
  const MemberService& members() const { return *members_; }
  VersionClock& clock() { return state_.clock(); }
  DirectoryFigures figures() const;
  // When bytes of a stopping node have last reached another node, or 0.
  uint64_t handed_on_ns() const;
  // Stores what spares the next leader its doubts.
  void prepare_stop();

  void on_peer_up(PeerId peer, bool is_ours) override;
  void on_message(PeerId peer, std::span<const std::byte> message) override;
  void on_peer_down(PeerId peer, const Error& why) override;

  // More than a node's open writes take.
  static constexpr size_t kInboxBytesMax = size_t{1} << 22;

 private:
  // Changes told, or records cleaned, before others get their turn: about a millisecond.
  static constexpr uint32_t kSlice = 8192;
  static constexpr size_t kMessagesAtOnce = 16;

  // The acknowledgement of a put's report waits so long for the grant of the node's next put.
  static constexpr uint64_t kHeldAckNs = 200'000;
  // A lookup that has waited so long for a turn is answered with "retry".
  static constexpr uint64_t kHeldLookupNs = 100'000'000;
  static constexpr size_t kHeldLookupsMax = 4096;

  struct OpenLookup {
    PeerId peer;
    uint64_t cookie;
    bool is_brief;
    uint64_t turns;  // the last batch that was granted before it came
    uint64_t until_ns;
    std::vector<ObjectId> ids{};  // while it is held
  };
  struct Peer {
    PeerId id;
    bool hung_up = false;                      // nothing from it counts any more
    NodeId node = kNoNode;                     // as which it has registered
    bool has_news = false;                     // it is in with_news_
    wire::MessageWriter news;                  // changes or promote orders, not yet sent
    std::deque<std::vector<std::byte>> inbox;  // the first one is handled in part
    size_t inbox_bytes = 0;
    size_t reports_done = 0;     // of the first message in the inbox
    ReportOutcome outcome;       // of those
    wire::MessageWriter held;    // a bundle that the next message takes along
    uint64_t held_until_ns = 0;  // 0: there is none
    uint64_t told_change = 0;    // of the last StoreMark that it was sent

    bool is_node() const { return node != kNoNode && !hung_up; }
  };

  void on_change(PeerId subscriber, const LocationChange& change) override;
  void on_free(PeerId holder, const FreeOrder& order) override;
  void on_promote(PeerId holder, const PromoteOrder& order) override;
  void on_hidden(PeerId holder, const LocationChange& change) override;
  void on_expelled(PeerId peer, const char* why) override;

  void send(NodeId node, Topic topic, std::span<const std::byte> message) override;
  template <class Service, class... Arguments>
  Service& add_service(Topic topic, Arguments&&... arguments);
  template <class Call>
  void each_service(Call&& call);
  void begin_epoch();
  void tell_disconnected(NodeId node);
  void announce_trouble();
  bool is_listed(const NodeAnswer& node) const;
  void tell_trouble(Peer& peer);
  bool check_store(const wire::Register& message);

  Peer* find(PeerId id);
  void drop(Peer& peer, const Error& why, log::Level level = log::Level::kWarn);
  log::Level level_of_refusal(NodeId node, ErrorCode why);
  void defer(Peer& peer, std::span<const std::byte> message);
  uint32_t go_on();

  void receive(PeerId id, std::span<const std::byte> message);
  // True: done with the message. False: call again with the same one.
  bool handle(Peer& peer, std::span<const std::byte> bytes);
  bool take(Peer& peer, const wire::Register& message);
  bool take(Peer& peer, const wire::Heartbeat& message);
  bool take(Peer& peer, const wire::Report& message);
  bool take(Peer& peer, const wire::InventoryBegin& message);
  bool take(Peer& peer, const wire::InventoryEnd& message);
  bool take(Peer& peer, const wire::Lookup& message);
  bool take(Peer& peer, const wire::Subscribe& message);
  bool take(Peer& peer, const wire::Unsubscribe& message);
  bool take(Peer& peer, const wire::NodeQuery& message);
  bool take(Peer& peer, const wire::NodeList& message);
  bool take(Peer& peer, const wire::TopicMessage& message);
  template <class Other>
  bool take(Peer& peer, const Other& message);  // not for a directory

  bool awaits_turn(const OpenLookup& lookup, const ObjectId& id, bool is_found) const;
  bool answer_lookup(Peer& peer, const OpenLookup& lookup, std::span<const ObjectId> ids);
  void send_held();
  void acknowledge(Peer& peer, uint64_t sequence, const ReportOutcome& outcome);
  void confirm_subscriptions(Peer& peer, uint64_t cookie);
  void reply(Peer& peer, std::span<const std::byte> message);
  template <class News>
  void add_news(PeerId id, wire::Type type, const News& news);
  void flush(Peer& peer);
  void send_bundle(Peer& peer);
  void send(Peer& peer, std::span<const std::byte> message);
  std::span<const ObjectId> copy_ids(const wire::Records<ObjectId>& ids);

  // Fixed after construction.
  MessageTransport& transport_;
  DirectoryOptions options_;
  uint64_t started_;

  uint64_t stepped_ns_;
  bool is_asked_ = false;
  bool is_stepping_ = false;  // the lease has just been checked
  bool busy_ = false;         // the last step() did not finish
  DirectoryState state_;
  std::unordered_map<PeerId, Peer> peers_;
  std::deque<PeerId> unfinished_;  // peers with something in their inbox
  std::vector<PeerId> with_news_;
  std::vector<OpenLookup> held_lookups_;  // the earliest first
  // The peers that have held a bundle, and until when. Most have been sent it since.
  std::deque<std::pair<PeerId, uint64_t>> with_held_;
  std::vector<NodeId> hung_up_on_;          // of which the services have not heard
  MemberService* members_ = nullptr;        // one of services_
  WriteService* writes_ = nullptr;          // one of services_
  LossService* losses_ = nullptr;           // one of services_
  ReplicationService* replicas_ = nullptr;  // one of services_
  std::unique_ptr<RivalPuts> rivals_;
  std::unique_ptr<ClusterFolders> folders_;
  std::array<std::unique_ptr<DirectoryService>, kTopics> services_;  // by topic; may be null
  std::set<std::pair<NodeId, ErrorCode>> refused_;                   // that a warning was given of
  std::string trouble_;      // of the decision store, as last announced
  uint64_t trouble_ns_ = 0;  // when to look at that again
  std::string last_trouble_;
  uint64_t requests_ = 0;
  uint64_t busy_ns_ = 0;

  // Scratch, so that messages cost no allocation.
  wire::MessageWriter writer_{&state_.clock()};
  // A service may send while writer_ is in use.
  wire::MessageWriter topic_writer_{&state_.clock()};
  std::vector<ObjectId> ids_;
  std::vector<CopyReport> reports_;
  std::vector<Answer> answers_;
};

}  // namespace obj::directory
