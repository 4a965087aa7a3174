// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/host_state.hh"

#include <algorithm>

namespace objrun {
namespace {

// A launch may come while the ranks of a crashed one are still being killed.
constexpr uint64_t kVacancyWaitNs = 5'000'000'000;

}  // namespace

void HostState::on_wrapper_message(PeerId wrapper, const Message& message) {
  const auto found = wrappers_.find(wrapper);
  if (found != wrappers_.end()) {
    const bool lingers = message.verb == "linger" && found->second.rank.has_value();
    found->second.stage = lingers ? Stage::kLingering : Stage::kLeaving;
  } else if (message.verb == "rank") {
    on_rank(wrapper, message);
  } else if (message.verb == "guest") {
    wrappers_[wrapper] = {};
  }
}

void HostState::on_rank(PeerId wrapper, const Message& request) {
  const uint32_t rank = request.number(RankField::kRank);
  const bool has_same_agent = request.field(RankField::kAgent) == terms_.agent;
  const auto is_current = [&] {
    return request.field(RankField::kJob) == terms_.job_id &&
           request.field(RankField::kAgent) == terms_.agent &&
           (terms_.agent.empty() || request.field(RankField::kSlot) == terms_.slot);
  };
  // An attempt may have the same variables as the one before it.
  const bool is_restart = has_started_ && has_same_agent && !terms_.agent.empty() &&
                          (!is_current() || !has_active_ranks());
  if (is_restart || may_adopt(request)) {
    if (!is_restart || !is_current()) started_ranks_.clear();
    begin_launch(wrapper, request);
  }
  const bool is_nested = std::ranges::any_of(wrappers_, [&](const auto& entry) {
    return entry.second.rank == rank && entry.second.is_active();
  });
  if (!is_current()) {
    wrappers_[wrapper] = {.rank = rank, .stage = Stage::kForeign, .request = request};
  } else if (is_nested) {
    wrappers_[wrapper] = {};
  } else if (started_ranks_.contains(rank) && terms_.agent.empty()) {
    // The second objrun of a script gets a new store on all ranks, however fast this rank was.
    wrappers_[wrapper] = {.rank = rank, .stage = Stage::kDeferred, .request = request};
    deliveries_.push_back({wrapper, {"later"}});
  } else {
    wrappers_[wrapper] = {.rank = rank};
    arrived_ranks_.insert(rank);
    if (is_gathering_ && arrived_ranks_.size() > terms_.local_ranks) {
      terms_.local_ranks++;
      deliveries_.push_back({kCoordinator, {"more"}});
    }
  }
}

bool HostState::may_adopt(const Message& request) const {
  return is_done_ &&
         (is_vacant_ || !has_coordinator_ || request.field(RankField::kJob) == called_launch_);
}

void HostState::begin_launch(PeerId wrapper, const Message& request) {
  if (request.field(RankField::kOptions) != terms_.options) {
    deliveries_.push_back({wrapper,
                           {"warn",
                            {"host " + terms_.host +
                             ": the job's store already runs, and keeps its earlier "
                             "--memory, --spill, --set and --interface; to change them, first end "
                             "all programs that use it"}}});
  }
  if (started_ranks_.empty()) release_lingering_wrappers();
  // A wrapper outlives its attempt if only the shell around it was killed.
  fail_launch({"fail"});
  for (auto& [id, earlier] : wrappers_) {
    if (earlier.is_active()) earlier.rank.reset();
  }
  terms_.job_id = request.field(RankField::kJob);
  terms_.slot = request.field(RankField::kSlot);
  terms_.agent = request.field(RankField::kAgent);
  terms_.local_ranks = request.number(RankField::kLocalRanks);
  arrived_ranks_.clear();
  is_gathering_ = may_ranks_come_ = true;
  is_done_ = is_vacant_ = false;
  launch_ = request;
  deliveries_.push_back(
      {kCoordinator,
       {"launch",
        {terms_.job_id, request.field(RankField::kLocalRanks), request.field(RankField::kRanks)}}});
}

// The store stays for the next launch.
void HostState::fail_launch(const Message& reason) {
  is_gathering_ = false;
  if (terms_.agent.empty()) may_ranks_come_ = false;
  std::erase_if(wrappers_, [&](const auto& entry) {
    if (entry.second.stage != Stage::kWaiting || !entry.second.rank) return false;
    deliveries_.push_back({entry.first, reason});
    return true;
  });
}

void HostState::review_other_launches(uint64_t now_ns) {
  std::vector<std::pair<PeerId, Message>> admitted;
  for (auto& [id, wrapper] : wrappers_) {
    if (wrapper.stage != Stage::kForeign && wrapper.stage != Stage::kDeferred) continue;
    if (may_adopt(wrapper.request)) {
      admitted.emplace_back(id, wrapper.request);
    } else if (wrapper.stage == Stage::kForeign) {
      wrapper.since_ns = wrapper.since_ns.value_or(now_ns);
      const bool is_alive = has_active_ranks() && may_ranks_come_;
      // An agent that replaces this host's waits for the other hosts to restart.
      const uint64_t wait_ns =
          is_done_ && !terms_.agent.empty() ? terms_.next_call_wait_ns : kVacancyWaitNs;
      if (!is_alive && now_ns - *wrapper.since_ns < wait_ns) continue;
      deliveries_.push_back({id, name_in_use()});
      wrapper.stage = Stage::kLeaving;
    }
  }
  for (const auto& [id, request] : admitted) on_rank(id, request);
}

Message HostState::name_in_use() const {
  return {"fail",
          {"a job of this name already runs on host " + terms_.host +
           "; choose another --job, or use its store with --join"}};
}

void HostState::on_wrapper_closed(PeerId wrapper) {
  wrappers_.erase(wrapper);
  has_lost_wrapper_ = true;
}

void HostState::on_coordinator_message(const Message& message) {
  const bool is_own_launch = message.field(0) == terms_.job_id;
  if (message.verb == "begin") called_launch_.clear();
  if (message.verb == "go" || (message.verb == "begin" && is_own_launch && is_gathering_)) {
    if (std::exchange(is_new_member_, false) || is_own_launch) is_gathering_ = false;
    has_started_ = true;
    may_run_ = !is_idle_;
  } else if (message.verb == "call" || message.verb == "vacant") {
    is_vacant_ = message.verb == "vacant";
    called_launch_ = message.field(0);
    if (is_own_launch && is_held()) {
      deliveries_.push_back(
          {kCoordinator, {"here", {terms_.job_id, std::to_string(terms_.local_ranks)}}});
    }
  } else if (message.verb == "taken") {
    fail_launch(name_in_use());
  } else if (message.verb == "rest") {
    release_lingering_wrappers();
  } else if (message.verb == "warn") {
    warning_ = message;
  } else if (message.verb == "wait") {
    are_others_busy_ = true;
  } else if (message.verb == "stop" || message.verb == "fail" || message.verb == "missing") {
    if (has_started_ && message.verb != "stop") return fail_launch(message);
    if (!ending_) ending_ = message;
  }
}

void HostState::on_coordinator_closed() {
  has_coordinator_ = false;
  // The supervisor then looks for another one.
  if (is_gathering_ && (terms_.is_named || !terms_.agent.empty())) return;
  on_error("lost the host that runs the job's directory; objects of other hosts are unavailable");
}

void HostState::on_coordinator_found(uint32_t local_ranks) {
  has_coordinator_ = is_new_member_ = true;
  is_idle_ = may_run_ = false;
  std::erase_if(deliveries_, [](const Delivery& each) { return each.to == kCoordinator; });
  for (; local_ranks < terms_.local_ranks; local_ranks++)
    deliveries_.push_back({kCoordinator, {"more"}});
}

void HostState::on_error(const std::string& text) {
  if (ending_) return;
  const std::string named = "host " + terms_.host + ": " + text;
  if (!has_started_) {
    ending_ = Message{"fail", {named}};
    deliveries_.push_back({kCoordinator, *ending_});
    return;
  }
  if (is_gathering_) return fail_launch({"fail", {named}});
  const auto reader =
      std::ranges::find_if(wrappers_, [](const auto& entry) { return entry.second.is_active(); });
  if (reader != wrappers_.end()) deliveries_.push_back({reader->first, {"note", {named}}});
}

void HostState::settle(uint64_t now_ns) {
  pass_warning_on();
  if (ending_) return;
  review_other_launches(now_ns);
  const bool is_active =
      std::ranges::any_of(wrappers_, [](const auto& entry) { return entry.second.is_active(); });
  if (!has_started_) {
    if (!is_active && has_lost_wrapper_) on_error("its ranks ended before the job had started");
    return;
  }
  if (has_active_ranks()) {
    last_active_ns_ = now_ns;
  } else if (is_gathering_) {
    fail_launch({"fail"});
  }
  if (is_active) {
    if (std::exchange(is_idle_, false)) deliveries_.push_back({kCoordinator, {"busy"}});
    if (may_run_ || !has_coordinator_) start_waiting_wrappers();
  } else if (is_idle_ ? was_held_ != is_held() : !expects_ranks(now_ns)) {
    is_idle_ = true;
    may_run_ = false;
    are_others_busy_ = false;
    was_held_ = is_held();
    deliveries_.push_back({kCoordinator, was_held_ ? Message{"idle", {"held"}} : Message{"idle"}});
  } else if (!is_idle_ && now_ns - last_active_ns_ >= terms_.next_call_wait_ns) {
    refuse_deferred_wrappers();
  }
  // After "idle", so that a store without guests stops and is not adopted.
  if (terms_.is_named && !has_active_ranks() && !expects_ranks(now_ns) && !is_held() &&
      !std::exchange(is_done_, true)) {
    deliveries_.push_back({kCoordinator, {"done"}});
  }
  if (is_idle_ && !has_coordinator_) release_lingering_wrappers();
  if (is_idle_ && !has_coordinator_ && !is_held()) {
    ending_ = Message{"stop"};
  } else if (!is_idle_ || are_others_busy_ || is_held()) {
    // The job's last wrapper stays, so that no daemon is left when the launcher returns.
    release_leaving_wrappers();
  }
}

std::vector<PeerId> HostState::waiting_wrappers() const {
  std::vector<PeerId> waiting;
  for (const auto& [id, wrapper] : wrappers_) {
    if (wrapper.stage == Stage::kWaiting) waiting.push_back(id);
  }
  return waiting;
}

void HostState::pass_warning_on() {
  if (!warning_ || wrappers_.empty()) return;
  deliveries_.push_back({wrappers_.begin()->first, *warning_});
  warning_.reset();
}

void HostState::start_waiting_wrappers() {
  for (auto& [id, wrapper] : wrappers_) {
    if (wrapper.stage != Stage::kWaiting || (wrapper.rank && is_gathering_)) continue;
    wrapper.stage = Stage::kRunning;
    if (wrapper.rank) started_ranks_.insert(*wrapper.rank);
    deliveries_.push_back({id, {"run", {terms_.socket}}});
  }
}

void HostState::release_lingering_wrappers() {
  for (auto& [id, wrapper] : wrappers_) {
    if (wrapper.stage == Stage::kLingering) wrapper.stage = Stage::kLeaving;
  }
}

void HostState::release_leaving_wrappers() {
  std::erase_if(wrappers_, [&](const auto& entry) {
    if (entry.second.stage != Stage::kLeaving) return false;
    deliveries_.push_back({entry.first, {"bye"}});
    return true;
  });
}

// Deferred wrappers keep the launcher alive, so waiting for its end would be a deadlock. They get
// no new store, because a rank that is only slow would join that one with its first call.
void HostState::refuse_deferred_wrappers() {
  std::erase_if(wrappers_, [&](const auto& entry) {
    if (entry.second.stage != Stage::kDeferred) return false;
    deliveries_.push_back(
        {entry.first,
         {"fail",
          {"host " + terms_.host + ": this rank calls objrun again, but only " +
           std::to_string(started_ranks_.size()) + " of " + std::to_string(terms_.local_ranks) +
           " ranks here made the previous call; call it on all ranks, or give "
           "that call a longer --timeout"}}});
    may_ranks_come_ = false;
    return true;
  });
}

bool HostState::has_active_ranks() const {
  return std::ranges::any_of(
      wrappers_, [](const auto& entry) { return entry.second.rank && entry.second.is_active(); });
}

bool HostState::expects_ranks(uint64_t now_ns) const {
  return started_ranks_.size() < terms_.local_ranks && may_ranks_come_ &&
         now_ns - last_active_ns_ < terms_.late_rank_wait_ns;
}

}  // namespace objrun
