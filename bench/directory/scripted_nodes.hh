// SPDX-License-Identifier: Apache-2.0
// bench/directory/scripted_nodes.hh -- a real DirectoryServer, and any number of nodes that answer
// it by a script. There is no network, and only the server's work is counted.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/fields.hh"
#include "directory/write_messages.hh"
#include "directory/member_messages.hh"
#include "directory/replication_messages.hh"
#include "directory/scope_message.hh"
#include "directory/server/directory_server.hh"
#include "directory/wire/loss_message.hh"

namespace obj::directory {

// What the server has done.
struct ServerCost {
  uint64_t messages_in = 0;
  uint64_t messages_out = 0;
  uint64_t bytes_out = 0;
  uint64_t cpu_ns = 0;
  uint64_t longest_turn_ns = 0;
};

// A node joins, obeys every order at once, and holds whatever it is told to.
class ScriptedNodes : private MessageTransport {
 public:
  static constexpr Version kPutVersion = 5;

  // No lease ends, so the nodes need no heartbeats.
  ScriptedNodes()
      : server_(*this, {.lease_ms = 600'000, .rebuild_grace_ms = 0, .inventory_stall_ms = 600'000},
                1, uint64_t{1} << 60, now_ns_) {}

  [[nodiscard]] NodeId size() const { return static_cast<NodeId>(sequences_.size()); }
  [[nodiscard]] Version clock() { return server_.clock().now(); }

  // A node's number is that of its connection.
  void join() {
    sequences_.push_back(0);
    const NodeId node = size();
    server_.on_peer_up(node, false);
    const NodeInfo info{{node, 1}, "10.0.0.1:" + std::to_string(node), kArenaBytes};
    post(node, wire::encode_register(writer_, info));
  }
  void kill(NodeId node) { inbox_.push_back({node, {}}); }

  void report(NodeId node, const CopyReport& copy) {
    if (copy.kind == ReportKind::kHeld) shapes_[copy.id] = copy.shape;
    post_records(node, wire::Type::kReport, ++sequences_[node - 1], copy);
  }
  template <class Value>
  void post_records(NodeId node, wire::Type type, uint64_t number, const Value& value) {
    post(node, wire::encode_records<Value>(writer_, type, number, {&value, 1}));
  }
  void list_nodes(NodeId node) { post(node, wire::encode_node_list(writer_, 1, node)); }
  template <class Variant>
  void tell(NodeId node, Topic topic, const Variant& message) {
    post(node, wire::encode_topic(writer_, {topic, encode_message(message).bytes()}));
  }
  // Each batch for the reconciler begins with the node's state. A rack has 32 nodes.
  void tell_reconciler(NodeId node, const std::vector<replication::ToDirectory>& messages) {
    const replication::NodeState state{.domain = "rack" + std::to_string(node / 32),
                                       .capacity_bytes = kArenaBytes,
                                       .free_bytes = kArenaBytes / 2};
    ByteWriter batch = encode_message(replication::ToDirectory(state));
    write_message(batch, replication::ToDirectory(replication::Vacancy{.free_bytes = kArenaBytes}));
    for (const replication::ToDirectory& each : messages) write_message(batch, each);
    post(node, wire::encode_topic(writer_, {Topic::kReplicas, batch.bytes()}));
  }

  static Copy copy(CopyRole role = CopyRole::kPrimary) {
    return {.generation = 1, .state = CopyState::kSealed, .role = role};
  }

  // Runs until all is quiet, and `ends` further joins, puts, moves or deletes have succeeded.
  void run(uint64_t ends = 0) {
    constexpr uint64_t kTurnNs = 2'000;
    constexpr uint64_t kPatienceNs = 60'000'000'000;
    const uint64_t limit_ns = now_ns_ + kPatienceNs;
    ends_ = 0;
    do {
      OBJ_CHECK(now_ns_ < limit_ns);
      now_ns_ += kTurnNs;
      turn();
      if (inbox_.empty() && ends_ < ends) now_ns_ = std::max(now_ns_, server_.next_step_ns());
    } while (!inbox_.empty() || ends_ < ends || server_.next_step_ns() <= now_ns_);
  }
  // Lets the server do what it has put off.
  void rest(uint64_t rest_ns) {
    constexpr uint64_t kSteps = 10;
    for (uint64_t step = 0; step < kSteps; step++) {
      now_ns_ += rest_ns / kSteps;
      run();
    }
  }
  ServerCost take_cost() { return std::exchange(cost_, {}); }

  ObjectId claimed{};  // by the one claim that is in flight

 private:
  static constexpr uint64_t kArenaBytes = uint64_t{1} << 40;

  struct Mail {
    NodeId node;
    std::vector<std::byte> bytes;  // none: the connection ends
  };

  static uint64_t thread_ns() {
    timespec now{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return static_cast<uint64_t>(now.tv_sec * 1'000'000'000 + now.tv_nsec);
  }

  Result<PeerId> dial(const std::string& /*address*/) override { return PeerId{0}; }
  Result<void> send(PeerId peer, std::span<const std::byte> message) override {
    cost_.messages_out++;
    cost_.bytes_out += message.size();
    outbox_.push_back({peer, {message.begin(), message.end()}});
    return {};
  }
  void hang_up(PeerId /*peer*/) override { OBJ_CHECK(false); }

  void post(NodeId node, std::span<const std::byte> message) {
    inbox_.push_back({node, {message.begin(), message.end()}});
  }

  // As in the daemon, a step follows some messages. count_scale.py names this function.
  [[gnu::noinline]] void counted_turn() {
    constexpr size_t kMessagesMax = 64;
    for (size_t count = 0; count < kMessagesMax && !inbox_.empty(); count++, inbox_.pop_front()) {
      const auto& [node, bytes] = inbox_.front();
      cost_.messages_in += bytes.empty() ? 0U : 1U;
      bytes.empty() ? server_.on_peer_down(node, {}) : server_.on_message(node, bytes);
    }
    server_.step(now_ns_);
  }
  void turn() {
    const uint64_t began_ns = thread_ns();
    counted_turn();
    const uint64_t turn_ns = thread_ns() - began_ns;
    cost_.cpu_ns += turn_ns;
    cost_.longest_turn_ns = std::max(cost_.longest_turn_ns, turn_ns);
    for (; !outbox_.empty(); outbox_.pop_front()) take(outbox_.front());
  }

  void take(const Mail& mail) {
    const wire::Message message = wire::decode(mail.bytes).value();
    if (std::holds_alternative<wire::Registered>(message)) {
      tell(mail.node, Topic::kMembers, membership::ToLeader(membership::Hello{}));
      tell(mail.node, Topic::kScopes, ScopeMessage(ScopeHello{}));
      tell(mail.node, Topic::kLosses, wire::LossRequest(wire::WatchHealth{}));
    }
    const auto* const topic = std::get_if<wire::TopicMessage>(&message);
    if (topic == nullptr) return;
    if (topic->topic == Topic::kMembers) take_all<membership::ToNode>(mail.node, topic->body);
    if (topic->topic == Topic::kWrites) take_all<writes::ToNode>(mail.node, topic->body);
    if (topic->topic == Topic::kScopes) take_all<ScopeMessage>(mail.node, topic->body);
    if (topic->topic == Topic::kReplicas) take_all<replication::ToNode>(mail.node, topic->body);
  }
  template <class Variant>
  void take_all(NodeId node, std::span<const std::byte> body) {
    const std::vector<Variant> batch = decode_batch<Variant>(body).value();
    for (const Variant& each : batch) {
      std::visit([this, node](const auto& decoded) { this->obey(node, decoded); }, each);
    }
  }

  template <class Other>
  void obey(NodeId /*node*/, const Other& /*message*/) {}
  void obey(NodeId node, const membership::Proceed& /*proceed*/) {
    post(node, wire::encode_bare(writer_, wire::Type::kInventoryBegin, ++sequences_[node - 1]));
    post(node, wire::encode_bare(writer_, wire::Type::kInventoryEnd, ++sequences_[node - 1]));
    tell(node, Topic::kMembers, membership::ToLeader(membership::Ready{}));
  }
  void obey(NodeId node, const membership::Admitted& /*admitted*/) {
    tell_reconciler(node, {});
    ends_++;
  }
  void obey(NodeId node, const membership::Left& /*left*/) {
    kill(node);
    ends_++;
  }
  void obey(NodeId node, const FreeOrder& /*order*/) {
    tell(node, Topic::kWrites, writes::ToLeader(writes::Applied{1, true}));
  }
  void obey(NodeId node, const writes::Orders& orders) {
    const writes::Applied applied{static_cast<uint32_t>(orders.items.size()), true};
    tell(node, Topic::kWrites, writes::ToLeader(applied));
  }
  void obey(NodeId node, const writes::Answers& answers) {
    answers.others.empty() ? obey(node, writes::Verdict{.id = claimed})
                           : obey(node, answers.others[0]);
  }
  void obey(NodeId node, const writes::Verdict& verdict) {
    if (verdict.is_wait()) return;
    if (verdict.kind == writes::Verdict::Kind::kDecide) {
      const writes::Replies decided{writes::Reply::kDecided, {{verdict.id, clock() + 1}}};
      return tell(node, Topic::kWrites, writes::ToLeader(decided));
    }
    OBJ_CHECK(verdict.kind == writes::Verdict::Kind::kGranted);
    tell(node, Topic::kWrites, writes::ToLeader(writes::Ends{writes::End::kEnded, {verdict.id}}));
    ends_++;
  }
  void obey(NodeId /*node*/, const writes::Steps& steps) { ends_ += steps.items.size(); }
  void obey(NodeId node, const ScopeFlush& flush) {
    tell(node, Topic::kScopes, ScopeMessage(flush));
  }
  void obey(NodeId node, const replication::GuestOrder& guest) { obey(node, guest.order); }
  void obey(NodeId node, const replication::Order& order) {
    if (order.action == replication::Action::kCancel) return;
    const bool is_release = order.action == replication::Action::kRelease;
    report(node,
           is_release ? removed(order.id, 0, 1) : held(order.id, shapes_.at(order.id), copy()));
    tell_reconciler(node, {replication::OrderEnded{order.id, order.number}});
    if (is_release) ends_++;
  }
  void obey(NodeId /*node*/, const replication::Answer& answer) {
    OBJ_CHECK(answer.code == replication::AnswerCode::kSecured);
    ends_++;
  }

  uint64_t now_ns_ = 1'000'000'000;
  uint64_t ends_ = 0;
  ServerCost cost_;
  std::deque<Mail> inbox_;           // of the server
  std::deque<Mail> outbox_;          // the same
  std::vector<uint64_t> sequences_;  // of each node's last report
  std::map<ObjectId, ObjectShape> shapes_;
  wire::MessageWriter writer_;
  DirectoryServer server_;
};

}  // namespace obj::directory
