// SPDX-License-Identifier: Apache-2.0
// tools/objrun/membership.hh -- connects a supervisor to its job's coordinator, and runs that
// coordinator on the host that leads.
#pragma once

#include <poll.h>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/objrun/channel.hh"
#include "tools/objrun/coordinator.hh"
#include "tools/objrun/launch.hh"
#include "tools/objrun/rendezvous.hh"

namespace objrun {

// The host that creates the entry JOB.0 in the rendezvous folder leads. If that entry leads nowhere
// it is stale, and the hosts compete for JOB.1: removing it would race with its replacement. The
// entries are removed as soon as the job has started. With --coordinator there is no folder: the
// supervisor that can listen on that address and port leads.
// Lifetime: the Launch must outlive it.
class Membership {
 public:
  // `node_id`: of the daemon that this host has from an earlier launch, or 0.
  Membership(const Launch& launch, uint32_t node_id, bool expects_daemons)
      : launch_(launch), node_id_(node_id), expects_daemons_(expects_daemons) {}
  Membership(const Membership&) = delete;
  ~Membership() {
    withdraw();
    if (!store_entry_.empty()) rendezvous_->remove(store_entry_);
  }

  // Blocks until this host leads or is admitted, at most for the timeout. Returns false if the job
  // that a guest host wanted to join is not there, or if `is_wanted` has said that no rank waits
  // any more.
  Outcome<bool> establish(uint64_t ready_deadline_ns, const std::function<bool()>& is_wanted);

  // The rest REQUIRES that establish() returned true.
  Channel& coordinator() { return *upstream_; }
  const std::string& address() const { return address_; }  // empty: the job has no network
  const std::string& secret() const { return invitation_.secret; }
  const std::string& failed_attempt() const { return failed_attempt_; }  // to reach another host

  bool admits_hosts() const { return !invitation_.token.empty(); }

  // These are the coordinator's part of the event loop. They do nothing on other hosts.
  void add_descriptors(std::vector<pollfd>& watched) const;
  void serve(uint64_t now_ns);
  // The launch whose hosts this coordinator gathers has a store already.
  bool is_superseded() const {
    return is_superseded_ || (coordinator_ && coordinator_->is_surprised());
  }

  // Says that this host's daemon is gone, and waits until all are, or until `deadline_ns`.
  void leave(uint64_t deadline_ns);

 private:
  struct Peer {
    Channel channel;
    uint64_t accepted_ns;
  };

  Outcome<bool> elect(uint64_t deadline_ns, uint64_t ready_deadline_ns);
  Outcome<bool> meet(uint64_t deadline_ns, uint64_t ready_deadline_ns,
                     const std::function<bool()>& is_wanted);
  Outcome<bool> try_to_meet(uint64_t deadline_ns, uint64_t ready_deadline_ns);
  Outcome<bool> lead(uint64_t deadline_ns, uint64_t ready_deadline_ns);
  // The error is why the coordinator has not admitted this host.
  Outcome<void> enter(const Invitation& invitation, uint64_t connect_deadline_ns,
                      uint64_t deadline_ns);
  bool follow(const Invitation& invitation, uint64_t deadline_ns);
  bool follow_earlier_launch();
  void invite_new_hosts();
  Message hello(const std::string& token) const;
  std::string entry_name(uint32_t number) const;
  void update_entries(uint64_t now_ns);
  void withdraw();
  size_t strangers() const;

  const Launch& launch_;
  const std::string first_launch_ = launch_.job.id;
  const uint32_t node_id_;
  const bool expects_daemons_;  // as in Coordinator::Terms
  std::optional<Rendezvous> rendezvous_;
  Invitation invitation_;
  std::string salt_;         // of the daemons' secret, with --coordinator
  std::string port_secret_;  // with --coordinator; otherwise the invitation's secret serves
  std::string address_;
  std::string failed_attempt_;
  bool was_refused_ = false;  // by the port of --coordinator
  std::optional<Channel> upstream_;

  // Only on the leading host.
  std::optional<Coordinator> coordinator_;
  obj::UniqueFd listener_{-1};
  std::map<PeerId, Peer> peers_;
  PeerId last_peer_ = 0;
  uint32_t entries_ = 0;     // JOB.0 up to this host's own, until they are removed
  Endpoint meeting_place_;   // with --coordinator
  std::string store_entry_;  // that this host has written for a roll call
  bool is_superseded_ = false;
  bool invites_guests_ = false;
  bool refuses_guests_ = false;  // with --coordinator, if the job has no name
  uint64_t refreshed_ns_ = 0;
};

}  // namespace objrun
