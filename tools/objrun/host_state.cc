// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/host_state.hh"

#include <algorithm>

namespace objrun {

void HostState::on_wrapper_message(PeerId wrapper, const Message& message) {
  const auto found = wrappers_.find(wrapper);
  if (found != wrappers_.end()) {
    const bool lingers = message.verb == "linger" && found->second.rank.has_value();
    found->second.stage = lingers ? Stage::kLingering : Stage::kLeaving;
  } else if (message.verb == "rank") {
    on_rank(wrapper, message.field(0), message.number(1));
  } else if (message.verb == "guest") {
    wrappers_[wrapper] = {};
  }
}

void HostState::on_rank(PeerId wrapper, const std::string& job_id, uint32_t rank) {
  const bool is_nested = std::ranges::any_of(wrappers_, [&](const auto& entry) {
    return entry.second.rank == rank && entry.second.is_active();
  });
  if (job_id != terms_.job_id) {
    deliveries_.push_back({wrapper,
                           {"fail",
                            {"a job of this name already runs on host " + terms_.host +
                             "; choose another --job, or use its store with --join"}}});
  } else if (is_nested) {
    wrappers_[wrapper] = {};
  } else if (started_ranks_.contains(rank)) {
    // The second objrun of a script gets a new store on all ranks, however fast this rank was.
    wrappers_[wrapper] = {.rank = rank, .stage = Stage::kDeferred};
    deliveries_.push_back({wrapper, {"later"}});
  } else {
    wrappers_[wrapper] = {.rank = rank};
    arrived_ranks_.insert(rank);
    if (!has_started_ && arrived_ranks_.size() > terms_.local_ranks) {
      terms_.local_ranks++;
      deliveries_.push_back({kCoordinator, {"more"}});
    }
  }
}

void HostState::on_wrapper_closed(PeerId wrapper) {
  wrappers_.erase(wrapper);
  has_lost_wrapper_ = true;
}

void HostState::on_coordinator_message(const Message& message) {
  if (message.verb == "go") {
    has_started_ = true;
    may_run_ = !is_idle_;
  } else if (message.verb == "warn") {
    warning_ = message;
  } else if (message.verb == "wait") {
    are_others_busy_ = true;
  } else if (message.verb == "stop" || message.verb == "fail" || message.verb == "missing") {
    if (!ending_) ending_ = message;
  }
}

void HostState::on_coordinator_closed() {
  has_coordinator_ = false;
  on_error("lost the host that runs the job's directory; objects of other hosts are unavailable");
}

void HostState::on_error(const std::string& text) {
  if (ending_) return;
  const std::string named = "host " + terms_.host + ": " + text;
  if (!has_started_) {
    ending_ = Message{"fail", {named}};
    deliveries_.push_back({kCoordinator, *ending_});
    return;
  }
  const auto reader =
      std::ranges::find_if(wrappers_, [](const auto& entry) { return entry.second.is_active(); });
  if (reader != wrappers_.end()) deliveries_.push_back({reader->first, {"note", {named}}});
}

void HostState::settle(uint64_t now_ns) {
  pass_warning_on();
  if (ending_) return;
  const bool is_active =
      std::ranges::any_of(wrappers_, [](const auto& entry) { return entry.second.is_active(); });
  if (!has_started_) {
    if (!is_active && has_lost_wrapper_) on_error("its ranks ended before the job had started");
    return;
  }
  if (is_active) {
    last_active_ns_ = now_ns;
    if (std::exchange(is_idle_, false)) deliveries_.push_back({kCoordinator, {"busy"}});
    if (may_run_ || !has_coordinator_) start_waiting_wrappers();
  } else if (!is_idle_ && !expects_ranks(now_ns)) {
    is_idle_ = true;
    may_run_ = false;
    are_others_busy_ = false;
    deliveries_.push_back({kCoordinator, {"idle"}});
  } else if (!is_idle_ && now_ns - last_active_ns_ >= terms_.next_call_wait_ns) {
    refuse_deferred_wrappers();
  }
  if (is_idle_ && !has_coordinator_) {
    ending_ = Message{"stop"};
  } else if (!is_idle_ || are_others_busy_) {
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
    if (wrapper.stage != Stage::kWaiting) continue;
    wrapper.stage = Stage::kRunning;
    if (wrapper.rank) started_ranks_.insert(*wrapper.rank);
    deliveries_.push_back({id, {"run", {terms_.socket}}});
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

bool HostState::expects_ranks(uint64_t now_ns) const {
  return started_ranks_.size() < terms_.local_ranks && may_ranks_come_ &&
         now_ns - last_active_ns_ < terms_.late_rank_wait_ns;
}

}  // namespace objrun
