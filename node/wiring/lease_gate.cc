// SPDX-License-Identifier: Apache-2.0
#include "node/wiring/lease_gate.hh"

#include <algorithm>
#include <concepts>
#include <optional>
#include <string>
#include <variant>

#include "node/write/writes.hh"

namespace obj {
namespace {

using session::Outcome;

template <class Kind, class... Kinds>
concept OneOf = (std::same_as<Kind, Kinds> || ...);

struct Patience {
  uint64_t deadline_ns;
  Outcome failure;
};

// A poll reads nothing but this node's copy, and that copy would make a put fail.
template <class Request>
std::optional<Patience> wait_of(const NodeParts& parts, const Request& request) {
  if constexpr (OneOf<Request, op::Create, op::PutInline>) {
    if (request.attributes.is_replacing() || !parts.held_put(request.id)) return std::nullopt;
    // The client then sends a create, which keeps no staging block while it waits.
    if (std::same_as<Request, op::PutInline>) return Patience{0, Outcome::kNoRoom};
    const uint64_t deadline_ns = std::max(deadline_after_ms(parts.now_ns, request.timeout_ms),
                                          parts.now_ns + Writes::kLeastNs);
    return Patience{request.terms.misses_fast() ? 0 : deadline_ns, Outcome::kUnavailable};
  } else if constexpr (OneOf<Request, op::Get, op::GetNewer, op::Wait, op::Pin, op::Restore>) {
    if constexpr (std::same_as<Request, op::Get>) {
      if (request.call != 0) return std::nullopt;  // its call has passed
    }
    if (request.timeout_ms != 0)
      return Patience{deadline_after_ms(parts.now_ns, request.timeout_ms), Outcome::kTimeout};
    if (parts.held_put(request.id)) return Patience{0, Outcome::kUnavailable};
  } else if constexpr (std::same_as<Request, op::CallWait>) {
    return Patience{deadline_after_ms(parts.now_ns, request.timeout_ms), Outcome::kTimeout};
  }
  return std::nullopt;
}

// A timeout of 0 would turn the request into a poll.
template <class Request>
void shorten_timeout(Request& request, uint64_t left_ns) {
  if constexpr (requires { request.timeout_ms; }) {
    if (request.timeout_ms <= 0) return;
    const auto left_ms = static_cast<int64_t>(left_ns / to_ns(1));
    request.timeout_ms = static_cast<int32_t>(std::clamp<int64_t>(left_ms, 1, request.timeout_ms));
  }
}

}  // namespace

bool LeaseGate::keep(const Caller& caller, uint32_t tag, const Operation& operation) {
  const std::optional<Patience> wait =
      std::visit([this](const auto& request) { return wait_of(parts_, request); }, operation);
  if (!wait) return false;
  if (wait->deadline_ns <= parts_.now_ns) {
    parts_.answer({caller.session, tag}, wait->failure, parts_.why_no_lease());
    return true;
  }
  kept_.push_back({caller, tag, operation, wait->deadline_ns, wait->failure});
  next_deadline_ns_ = std::min(next_deadline_ns_, wait->deadline_ns);
  timer_.wake();
  return true;
}

bool LeaseGate::cancel(RequestId request) {
  const auto found = std::ranges::find(
      kept_, request, [](const Kept& each) { return RequestId{each.caller.session, each.tag}; });
  if (found == kept_.end()) return false;
  kept_.erase(found);
  return true;
}

void LeaseGate::end_session(SessionId session) {
  std::erase_if(kept_, [session](const Kept& each) { return each.caller.session == session; });
}

void LeaseGate::step(uint64_t now_ns) {
  while (!kept_.empty() && parts_.may_read()) {
    Kept next = std::move(kept_.front());
    kept_.pop_front();
    const uint64_t left_ns = next.deadline_ns - std::min(next.deadline_ns, now_ns);
    std::visit([left_ns](auto& request) { shorten_timeout(request, left_ns); }, next.operation);
    handle_(next.caller, next.tag, next.operation);
  }
  if (now_ns >= next_deadline_ns_) {
    next_deadline_ns_ = kForeverNs;
    const std::string why = parts_.why_no_lease();
    std::erase_if(kept_, [&](const Kept& each) {
      const bool is_late = each.deadline_ns <= now_ns;
      if (is_late) parts_.answer({each.caller.session, each.tag}, each.failure, why);
      if (!is_late) next_deadline_ns_ = std::min(next_deadline_ns_, each.deadline_ns);
      return is_late;
    });
  }
  if (kept_.empty()) return;
  timer_.watch();  // for the lease
  timer_.fire_by(next_deadline_ns_);
}

}  // namespace obj
