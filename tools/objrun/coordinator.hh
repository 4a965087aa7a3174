// SPDX-License-Identifier: Apache-2.0
// tools/objrun/coordinator.hh -- decides when a job's hosts start, run and stop. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tools/objrun/message.hh"

namespace objrun {

// kForming -> kRunning when every rank's host is ready; -> kOver when all hosts are idle, or when a
// host fails or is late while the job forms. The first host to say hello runs the directory.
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
  };

  explicit Coordinator(Terms terms) : terms_(std::move(terms)) {}

  // False if the peer is no member and has not become one: the caller drops its connection.
  bool on_message(PeerId peer, const Message& message);
  void on_closed(PeerId peer);
  void on_time(uint64_t now_ns);

  std::vector<Delivery> take_deliveries() { return std::exchange(deliveries_, {}); }
  Phase phase() const { return phase_; }
  size_t members() const { return members_.size(); }
  bool is_member(PeerId peer) const { return members_.contains(peer); }

 private:
  struct Member {
    std::string host;
    uint32_t rank = 0;
    uint32_t node_id = 0;
    bool is_ready = false;
    bool is_idle = false;
  };

  bool admit(PeerId peer, const Message& hello);
  bool count_arrivals(const Member& member, uint32_t ranks);
  void on_ready(PeerId peer, const std::string& directory);
  void on_warning(PeerId peer, const Message& warning);
  void run_if_ready();
  void stop_if_idle();
  void end_with(const Message& message);
  void start(PeerId peer);

  Terms terms_;
  Phase phase_ = Phase::kForming;
  std::map<PeerId, Member> members_;
  uint32_t nodes_ = 0;
  uint64_t arrived_ranks_ = 0;
  std::string directory_;
  bool has_warned_ = false;
  std::vector<Delivery> deliveries_;
};

}  // namespace objrun
