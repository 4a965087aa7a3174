// SPDX-License-Identifier: Apache-2.0
// node/write/write_link.hh -- the node's end of Topic::kWrites. It passes the leader's messages on,
// and sends this node's in order, behind its reports.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "node/write/holdership.hh"
#include "node/write/stager.hh"
#include "node/write/writes.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class WriteLink : private directory::TopicListener {
 public:
  WriteLink(NodeParts& parts, ClusterParts& cluster);

  Holdership& holdership() { return holdership_; }
  Stager& stager() { return stager_; }
  [[nodiscard]] const Stager& stager() const { return stager_; }

  // The leader cannot have given a turn of this connection to another node.
  [[nodiscard]] bool may_use_grant() const;

  // It leaves with the write's report.
  void end_turn(const ObjectId& id) { mail_.add(directory::writes::End::kEnded, id); }
  // These three leave with the next flush().
  void decline(const ObjectId& id) {
    mail_.add(directory::writes::End::kDeclined, id);
    is_urgent_ = true;
  }
  void reply(directory::writes::Reply reply, const directory::PutName& write) {
    mail_.add(reply, write);
    is_urgent_ = true;
  }
  void send(const directory::writes::ToLeader& message) {
    mail_.add(message);
    is_urgent_ = true;
  }
  // It may overtake the reports, and the other messages.
  void send_at_once(const directory::writes::ToLeader& message);

  // Call it in each step, before the directory client's flush().
  void flush() {
    if (!mail_.empty() || parts_.writes->has_claims()) send_mail();
  }

 private:
  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_queried(size_t directory) override;
  void step();
  void take(const directory::writes::Verdict& verdict);
  void take(const directory::writes::Answers& answers);
  void take(const directory::writes::Stage& order) { stager_.take(order); }
  void take(const directory::writes::Coming& coming);
  void take(const directory::writes::GiveWay& order);
  void take(const directory::writes::Steps& steps) { holdership_.take(steps); }
  void take(const directory::writes::Orders& orders) { holdership_.take(orders); }
  void take(const directory::FreeOrder& order) { holdership_.take(order); }
  void send_mail();

  NodeParts& parts_;
  ClusterParts& cluster_;
  Holdership holdership_{parts_, *this};
  Stager stager_;
  std::vector<directory::writes::ToNode> inbox_;  // step() acts on it, since it knows the time
  directory::writes::Mail<directory::writes::ToLeader> mail_;
  bool is_urgent_ = false;
  Timer timer_{parts_.timers, [this](uint64_t /*now_ns*/) { step(); }};
};

}  // namespace obj
