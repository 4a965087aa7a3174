// SPDX-License-Identifier: Apache-2.0
// tools/objrun/coordinator.hh -- decides when a job's hosts start, run and stop. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/objrun/message.hh"

namespace objrun {

// kForming -> kRunning when every rank's host is ready; -> kOver when all hosts are idle, or when a
// host fails or is late while the job forms. The first host to say hello runs the directory.
// Later launches gather in a roll call, during which the phase stays kRunning.
class Coordinator {
 public:
  enum class Phase { kForming, kRunning, kOver };

  struct Terms {
    uint32_t ranks;
    std::string token;
    uint64_t arrival_deadline_ns;  // for each host's hello
    uint64_t ready_deadline_ns;    // for each host's daemon
    std::string salt = {};         // of the daemons' secret, if the hosts derive that
    bool admits_guests = true;
    // Hosts may bring daemons along, so no node id is known to be free until all have arrived.
    bool expects_daemons = false;
  };

  explicit Coordinator(Terms terms) : terms_(std::move(terms)) {}

  // False if the peer is no member and has not become one: the caller drops its connection.
  bool on_message(PeerId peer, const Message& message);
  void on_closed(PeerId peer);
  void on_time(uint64_t now_ns);

  std::vector<Delivery> take_deliveries() { return std::exchange(deliveries_, {}); }
  Phase phase() const { return phase_; }
  // The launch whose hosts gather; empty: none.
  const std::string& called_launch() const { return called_launch_; }
  // A host has brought a daemon along unexpectedly, so the hosts must meet again.
  bool is_surprised() const {
    return phase_ == Phase::kForming && has_old_daemons_ && !terms_.expects_daemons;
  }
  void set_token(std::string token) { terms_.token = std::move(token); }
  size_t members() const { return members_.size(); }
  bool is_member(PeerId peer) const { return members_.contains(peer); }

 private:
  struct Member {
    std::string host;
    uint32_t rank = 0;
    uint32_t node_id = 0;
    bool is_ready = false;
    bool is_idle = false;
    bool is_held = false;
    bool is_done = false;
    bool is_started = false;
    bool has_launched = false;  // since the last begin
    uint32_t called_ranks = 0;  // that it has of called_launch_
  };

  bool admit(PeerId peer, const Message& hello);
  bool count_arrivals(const Member& member, uint32_t ranks);
  void on_ready(PeerId peer, const std::string& directory);
  void on_down(PeerId peer);
  void on_warning(PeerId peer, const Message& warning);
  void run_if_ready();
  void stop_if_idle();
  void end_with(const Message& message);
  void start_daemons();
  void on_running_message(PeerId peer, const Message& message);
  void call(PeerId peer, const std::string& launch, uint32_t local_ranks, uint32_t ranks);
  void begin_if_ready();
  bool is_vacant() const;
  void offer_if_vacant();
  void tell_all(const Message& message);

  Terms terms_;
  Phase phase_ = Phase::kForming;
  std::map<PeerId, Member> members_;
  PeerId leader_ = 0;
  uint32_t nodes_ = 0;  // the highest id so far
  bool has_old_daemons_ = false;
  std::set<uint32_t> rank_nodes_;  // of hosts that have had ranks, also of lost ones
  std::string called_launch_;
  uint32_t launch_number_ = 0;
  uint64_t arrived_ranks_ = 0;
  std::string directory_;
  bool has_warned_ = false;
  std::vector<Delivery> deliveries_;
};

}  // namespace objrun
