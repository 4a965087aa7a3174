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
    if (message.verb == "more" && count_arrivals(found->second, 1)) {
      start_daemons();
      run_if_ready();
    }
  } else {
    on_running_message(peer, message);
  }
  return true;
}

void Coordinator::on_running_message(PeerId peer, const Message& message) {
  Member& member = members_.at(peer);
  if (message.verb == "busy") {
    member.is_idle = false;
    deliveries_.push_back({peer, {"go"}});
  } else if (message.verb == "idle") {
    member.is_idle = true;
    member.is_held = !message.fields.empty();
    if (!member.is_held) member.called_ranks = 0;
    stop_if_idle();
    if (phase_ == Phase::kRunning) deliveries_.push_back({peer, {"wait"}});
  } else if (message.verb == "down") {
    on_down(peer);
  } else if (message.verb == "done") {
    member.is_done = true;
    member.called_ranks = 0;
    offer_if_vacant();
  } else if (message.verb == "launch") {
    if (member.is_done && !is_vacant() && message.field(0) != called_launch_) {
      return deliveries_.push_back({peer, {"taken"}});
    }
    call(peer, message.field(0), message.number(1), message.number(2));
  } else if (message.verb == "here" && message.field(0) == called_launch_) {
    member.called_ranks = message.number(1);
  } else if (message.verb == "more") {
    member.called_ranks++;
  }
  begin_if_ready();
}

void Coordinator::call(PeerId peer, const std::string& launch, uint32_t local_ranks,
                       uint32_t ranks) {
  if (std::exchange(called_launch_, launch) == launch) {
    deliveries_.push_back({peer, {"call", {launch}}});
  } else {
    for (auto& [other, member] : members_) member.called_ranks = 0;
    tell_all({"call", {launch}});
  }
  terms_.ranks = ranks;
  members_.at(peer).called_ranks = local_ranks;
  members_.at(peer).is_done = false;
  members_.at(peer).has_launched = true;
}

void Coordinator::begin_if_ready() {
  if (called_launch_.empty()) return;
  uint64_t ranks = 0;
  for (const auto& [peer, member] : members_) ranks += member.is_ready ? member.called_ranks : 0;
  if (ranks < terms_.ranks || (is_member(leader_) && !members_.at(leader_).is_ready)) return;
  std::set<uint32_t> absent = rank_nodes_;
  for (const auto& [peer, member] : members_) {
    // A node that is forgotten while it starts would withhold its stored objects.
    if (member.called_ranks != 0 || !member.is_ready) absent.erase(member.node_id);
  }
  for (const uint32_t node : absent) {
    if (is_member(leader_)) deliveries_.push_back({leader_, {"forget", {std::to_string(node)}}});
  }
  bool has_earlier_ranks = false;  // which the new ones must agree with
  for (auto& [peer, member] : members_) {
    has_earlier_ranks |= !std::exchange(member.has_launched, false) && member.called_ranks != 0;
  }
  if (!has_earlier_ranks) launch_number_++;
  tell_all({"begin", {std::exchange(called_launch_, ""), std::to_string(launch_number_)}});
}

bool Coordinator::is_vacant() const {
  return std::ranges::all_of(members_, [](const auto& entry) { return entry.second.is_done; });
}

void Coordinator::offer_if_vacant() {
  if (phase_ != Phase::kRunning || !is_vacant()) return;
  called_launch_.clear();
  tell_all({"vacant"});
}

void Coordinator::on_closed(PeerId peer) {
  const auto member = members_.extract(peer);
  if (!member) return;
  if (phase_ == Phase::kForming) {
    end_with({"fail", {"host " + member.mapped().host + " left the job before it had started"}});
  } else if (phase_ == Phase::kRunning) {
    stop_if_idle();
    if (!member.mapped().is_done) offer_if_vacant();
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
  const std::string launch = hello.field(5);
  const bool is_late = phase_ == Phase::kRunning && ranks != 0 && !launch.empty() &&
                       (launch == called_launch_ || is_vacant());
  if (phase_ != (ranks == 0 || is_late ? Phase::kRunning : Phase::kForming)) return false;
  if (ranks == 0 && !terms_.admits_guests) return false;
  const auto twin = std::ranges::find(members_, hello.number(2),
                                      [](const auto& entry) { return entry.second.rank; });
  const bool has_twin = phase_ == Phase::kForming && twin != members_.end();
  if (members_.empty()) leader_ = peer;
  Member& member =
      members_[peer] = {.host = hello.field(1), .rank = hello.number(2), .is_done = ranks == 0};
  if (const uint32_t node = hello.number(4); node != 0 && node <= INT32_MAX) {
    const auto has_it = [&](const auto& entry) { return entry.second.node_id == node; };
    if (std::ranges::none_of(members_, has_it)) member.node_id = node;
    nodes_ = std::max(nodes_, node);
    has_old_daemons_ = true;
  }
  deliveries_.push_back({peer, {"welcome"}});
  if (!terms_.salt.empty()) deliveries_.back().message.fields.push_back(terms_.salt);
  if (has_twin) {
    end_with({"fail",
              {"hosts " + twin->second.host + " and " + member.host + " both have rank " +
               hello.field(2) + "; give each process its own rank, and each job its own name"}});
  } else if (phase_ == Phase::kRunning || count_arrivals(member, ranks)) {
    start_daemons();
    if (is_late) call(peer, launch, ranks, hello.number(6));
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
  if (phase_ == Phase::kRunning) {
    if (member.is_done) deliveries_.push_back({peer, {"go"}});
    return begin_if_ready();
  }
  if (peer == leader_) {
    directory_ = directory;
    start_daemons();
  }
  run_if_ready();
}

// The other nodes must join the new directory, or it would not know their objects yet.
void Coordinator::on_down(PeerId peer) {
  for (auto& [other, member] : members_) {
    if (other == peer || (peer == leader_ && !member.is_done)) member.is_ready = false;
  }
  if (!called_launch_.empty()) tell_all({"call", {called_launch_}});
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
  deliveries_.push_back({leader_, {"complete"}});
  tell_all({"go"});
}

void Coordinator::stop_if_idle() {
  if (std::ranges::all_of(members_, [](const auto& entry) { return entry.second.is_idle; })) {
    const auto is_held = [](const auto& entry) { return entry.second.is_held; };
    if (std::ranges::any_of(members_, is_held)) return tell_all({"rest"});
    end_with({"stop"});
  }
}

void Coordinator::end_with(const Message& message) {
  phase_ = Phase::kOver;
  called_launch_.clear();
  tell_all(message);
}

void Coordinator::tell_all(const Message& message) {
  for (const auto& [peer, member] : members_) deliveries_.push_back({peer, message});
}

void Coordinator::start_daemons() {
  if (is_surprised()) return;
  if (phase_ == Phase::kForming && terms_.expects_daemons && arrived_ranks_ < terms_.ranks) return;
  for (auto& [peer, member] : members_) {
    if (member.node_id == 0) member.node_id = ++nodes_;
    if ((peer != leader_ && directory_.empty()) || std::exchange(member.is_started, true)) continue;
    if (!member.is_done) rank_nodes_.insert(member.node_id);
    deliveries_.push_back({peer, {"start", {std::to_string(member.node_id), directory_}}});
    if (has_old_daemons_) deliveries_.back().message.fields.emplace_back("old");
  }
}

}  // namespace objrun
