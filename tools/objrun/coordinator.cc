// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/coordinator.hh"

#include <algorithm>

namespace objrun {

bool Coordinator::on_message(PeerId peer, const Message& message) {
  const auto found = members_.find(peer);
  if (found == members_.end()) return admit(peer, message);
  if (phase_ == Phase::kOver) return true;
  if (message.verb == "ready") {
    on_ready(peer, message.field(0));
  } else if (message.verb == "warn") {
    on_warning(peer, message);
  } else if (phase_ == Phase::kForming) {
    if (message.verb == "fail") end_with(message);
    if (message.verb == "more" && count_arrivals(found->second, 1)) run_if_ready();
  } else if (message.verb == "busy") {
    found->second.is_idle = false;
    deliveries_.push_back({peer, {"go"}});
  } else if (message.verb == "idle") {
    found->second.is_idle = true;
    stop_if_idle();
    if (phase_ == Phase::kRunning) deliveries_.push_back({peer, {"wait"}});
  }
  return true;
}

void Coordinator::on_closed(PeerId peer) {
  const auto member = members_.extract(peer);
  if (!member) return;
  if (phase_ == Phase::kForming) {
    end_with({"fail", {"host " + member.mapped().host + " left the job before it had started"}});
  } else if (phase_ == Phase::kRunning) {
    stop_if_idle();
  }
}

void Coordinator::on_time(uint64_t now_ns) {
  const bool is_complete = arrived_ranks_ >= terms_.ranks;
  const uint64_t deadline_ns = is_complete ? terms_.ready_deadline_ns : terms_.arrival_deadline_ns;
  if (phase_ != Phase::kForming || now_ns < deadline_ns) return;
  std::vector<std::string> hosts;
  std::vector<std::string> ranks;
  for (const auto& [peer, member] : members_) {
    if (is_complete && member.is_ready) continue;
    hosts.push_back(member.host);
    ranks.push_back(std::to_string(member.rank));
  }
  if (is_complete) {
    end_with({"fail",
              {"objd did not start in time on " + obj::join_list(hosts) +
               "; try less --memory, or a longer --timeout"}});
  } else {
    end_with({"missing",
              {std::to_string(terms_.ranks - arrived_ranks_), obj::join_list(hosts),
               obj::join_list(ranks)}});
  }
}

bool Coordinator::admit(PeerId peer, const Message& hello) {
  if (hello.verb != "hello" || hello.field(0) != terms_.token) return false;
  const uint32_t ranks = hello.number(3);
  if (phase_ != (ranks == 0 ? Phase::kRunning : Phase::kForming)) return false;
  if (ranks == 0 && !terms_.admits_guests) return false;
  const auto twin = std::ranges::find(members_, hello.number(2),
                                      [](const auto& entry) { return entry.second.rank; });
  const bool has_twin = ranks != 0 && twin != members_.end();
  Member& member = members_[peer] = {hello.field(1), hello.number(2), ++nodes_};
  deliveries_.push_back({peer, {"welcome"}});
  if (!terms_.salt.empty()) deliveries_.back().message.fields.push_back(terms_.salt);
  if (has_twin) {
    end_with({"fail",
              {"hosts " + twin->second.host + " and " + member.host + " both have rank " +
               hello.field(2) + "; give each process its own rank, and each job its own name"}});
  } else if (count_arrivals(member, ranks) && (nodes_ == 1 || !directory_.empty())) {
    start(peer);
  }
  return true;
}

// False if that has ended the job.
bool Coordinator::count_arrivals(const Member& member, uint32_t ranks) {
  arrived_ranks_ += ranks;
  if (arrived_ranks_ <= terms_.ranks) return true;
  end_with({"fail",
            {"more ranks arrived than the job has, the last on host " + member.host +
             "; a host's ranks must share one network namespace and one host name"}});
  return false;
}

void Coordinator::on_ready(PeerId peer, const std::string& directory) {
  Member& member = members_.at(peer);
  if (std::exchange(member.is_ready, true)) return;
  if (phase_ == Phase::kRunning) return deliveries_.push_back({peer, {"go"}});
  if (member.node_id == 1) {
    directory_ = directory;
    for (const auto& [other, waiting] : members_) {
      if (other != peer) start(other);
    }
  }
  run_if_ready();
}

// An idle host may have no wrapper left that could print it.
void Coordinator::on_warning(PeerId peer, const Message& warning) {
  if (std::exchange(has_warned_, true)) return;
  const auto busy =
      std::ranges::find(members_, false, [](const auto& entry) { return entry.second.is_idle; });
  const bool needs_other = members_.at(peer).is_idle && busy != members_.end();
  deliveries_.push_back({needs_other ? busy->first : peer, warning});
}

void Coordinator::run_if_ready() {
  if (arrived_ranks_ < terms_.ranks ||
      !std::ranges::all_of(members_, [](const auto& entry) { return entry.second.is_ready; })) {
    return;
  }
  phase_ = Phase::kRunning;
  for (const auto& [each, ready] : members_) deliveries_.push_back({each, {"go"}});
}

void Coordinator::stop_if_idle() {
  if (std::ranges::all_of(members_, [](const auto& entry) { return entry.second.is_idle; })) {
    end_with({"stop"});
  }
}

void Coordinator::end_with(const Message& message) {
  phase_ = Phase::kOver;
  for (const auto& [peer, member] : members_) deliveries_.push_back({peer, message});
}

void Coordinator::start(PeerId peer) {
  deliveries_.push_back({peer, {"start", {std::to_string(members_.at(peer).node_id), directory_}}});
}

}  // namespace objrun
