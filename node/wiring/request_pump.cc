// SPDX-License-Identifier: Apache-2.0
#include "node/wiring/request_pump.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "node/base/operation.hh"

namespace obj {

RequestPump::RequestPump(ControlHeader& control, SessionSet& sessions, Dispatcher& service,
                         std::function<void(SessionId)> on_gone)
    : control_(control), sessions_(sessions), service_(service), on_gone_(std::move(on_gone)) {}

uint32_t RequestPump::progress(uint32_t events_max) {
  return sessions_.ending().empty() && !has_requests() ? 0 : serve_all(events_max);
}

[[gnu::noinline]] uint32_t RequestPump::serve_all(uint32_t events_max) {
  // What the dead held is not in the way of those who knew of their death.
  uint32_t handled = bury_ended();
  uint64_t now_ns = 0;
  turn_ = sessions_.all();
  if (is_paused_) turn_.clear();
  for (Session* session : turn_) handled += serve(*session, events_max, now_ns);
  bury_ended();
  service_.advance(now_ns != 0 ? now_ns : monotonic_ns());
  sessions_.flush();
  return handled;
}

// A ring that makes no sense counts: serve() ends its session.
inline bool RequestPump::has_requests() const {
  return std::ranges::any_of(sessions_.all(), [](Session* session) {
    return session->requests_available().value_or(1) > 0;
  });
}

uint32_t RequestPump::serve(Session& session, uint32_t events_max, uint64_t& now_ns) {
  const SessionId id = session.id();
  const auto available = session.requests_available();
  if (!available) {
    sessions_.end(id, available.error().where, true);
    return 1;
  }
  if (*available == 0 || sessions_.find(id) == nullptr) return 0;  // ended by another's request
  // The clock is read after the ring. Otherwise a stall would date a put before its call, and the
  // put could displace one that another node has made meanwhile.
  now_ns = monotonic_ns();
  const Caller caller{id, session.peer().read_only, session.staging(), &session.range_lanes(),
                      session.peer().access};
  uint32_t taken = 0;
  uint32_t call_begins_at = 0;
  while (taken <
         std::min(*available, call_begins_at < taken ? call_begins_at + kCallMax : events_max)) {
    taken++;
    const auto request = session.take_request(now_ns);
    if (!request) {
      sessions_.end(id, request.error().where, true);
      return taken;
    }
    const auto operation = decode(*request, session.layout(), session.options(), caller.access);
    if (!operation) {
      sessions_.end(id, std::string("bad request: ") + operation.error().where, true);
      return taken;
    }
    service_.handle(caller, request->tag, *operation, now_ns);
    if (sessions_.find(id) == nullptr) return taken;  // ended on the way
    if (request->flags != session::kMore) call_begins_at = taken;
  }
  session.publish_requests_taken();
  return taken;
}

uint32_t RequestPump::bury_ended() {
  if (sessions_.ending().empty()) return 0;
  for (const SessionId session : sessions_.ending()) on_gone_(session);
  buried_.clear();
  sessions_.forget_ended(buried_);
  for (const SessionId session : buried_) service_.end_session(session);
  return static_cast<uint32_t>(buried_.size());
}

bool RequestPump::arm() {
  // Pairs with RingProducer::publish() in the client: it publishes, then reads this flag; we set
  // the flag, then (the reactor's second drain) read the rings.
  control_.daemon_sleeps.store(1, std::memory_order_seq_cst);
  return true;
}

void RequestPump::disarm() { control_.daemon_sleeps.store(0, std::memory_order_relaxed); }

}  // namespace obj
