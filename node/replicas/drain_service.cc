// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/drain_service.hh"

#include <algorithm>
#include <string>

#include "base/clock.hh"
#include "node/replicas/replication.hh"

namespace obj {

using session::DrainAction;
using session::Outcome;

void DrainService::handle(RequestId request, const op::Drain& drain, const Access& access) {
  const char* const verb = drain.action == DrainAction::kCancel ? "cancel the drain of" : "drain";
  if (drain.action != DrainAction::kWait && !parts_.permits_command(request, access, verb)) return;
  if (parts_.cluster == nullptr) {
    if (drain.action == DrainAction::kCancel) return parts_.answer(request, Outcome::kOk);
    return parts_.answer(request, Outcome::kUnavailable,
                         std::string(kNoClusterText) + ", so no other node can take its objects");
  }
  if (drain.action == DrainAction::kWait) {
    waits_.push_back({request, deadline_after_ms(parts_.now_ns, drain.timeout_ms)});
    return timer_.wake();
  }
  if (parts_.cluster->replication.is_closed()) {
    return parts_.answer(request, Outcome::kUnavailable,
                         "this node is stopping, and hands its objects on by itself");
  }
  if (drain.action != DrainAction::kCancel) {
    parts_.cluster->replication.start_drain(parts_.now_ns);
  } else {
    parts_.cluster->replication.cancel_drain();
    advance();
  }
  parts_.answer(request, Outcome::kOk);
}

void DrainService::end_session(SessionId session) {
  std::erase_if(waits_, [&](const Wait& wait) { return wait.request.session == session; });
}

void DrainService::advance() {
  std::erase_if(waits_, [this](const Wait& wait) { return answer(wait); });
  for (const Wait& wait : waits_) {
    timer_.fire_by(std::min(wait.deadline_ns, parts_.now_ns + kLookEveryNs));
  }
}

// False: it goes on waiting.
bool DrainService::answer(const Wait& wait) const {
  const DrainStatus& drain = parts_.cluster->replication.drainer().status();
  if (drain.stage == DrainStatus::Stage::kDrained) {
    parts_.answer(wait.request, Outcome::kOk);
  } else if (drain.is_taking_back && drain.outcome != Outcome::kCancelled) {
    // A failure is told when the other nodes are as they were.
    if (parts_.now_ns < wait.deadline_ns) return false;
    parts_.answer(wait.request, Outcome::kTimeout,
                  "the drain has failed, and is taking back its copies: " + drain.why);
  } else if (drain.stage == DrainStatus::Stage::kOff) {
    parts_.answer(wait.request, drain.outcome,
                  drain.outcome == Outcome::kCancelled
                      ? "the drain was cancelled, or none was started"
                      : drain.why + "; nothing was lost, and this node takes puts again");
  } else if (parts_.now_ns >= wait.deadline_ns) {
    parts_.answer(wait.request, Outcome::kTimeout,
                  "the drain has secured " + std::to_string(drain.done.objects) + " of " +
                      std::to_string(drain.total.objects) + " objects so far" +
                      (drain.why.empty() ? "" : ", and " + drain.why));
  } else {
    return false;
  }
  return true;
}

}  // namespace obj
