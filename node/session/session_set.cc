// SPDX-License-Identifier: Apache-2.0
#include "node/session/session_set.hh"

#include <linux/membarrier.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"

namespace obj {

SessionSet::SessionSet(ControlHeader& control) : control_(control) {}

SessionId SessionSet::next_id() {
  OBJ_CHECK(last_id_ < kClientSessionMax);  // four billion sessions in one life of the daemon
  return ++last_id_;
}

Session& SessionSet::admit(std::unique_ptr<Session> session) {
  const SessionId id = session->id();
  const auto [place, is_new] = sessions_.emplace(id, Member{std::move(session)});
  OBJ_CHECK(is_new);
  Session& admitted = *place->second.session;
  polled_.push_back(&admitted);
  opened_++;
  const Peer& peer = admitted.peer();
  log::debug("session_open", {{"session", id},
                              {"pid", peer.pid},
                              {"uid", peer.uid},
                              {"name", peer.name},
                              {"read_only", peer.read_only}});
  return admitted;
}

void SessionSet::set_muted(SessionId session, bool is_muted) {
  Member& member = sessions_.at(session);
  if (std::exchange(member.is_muted, is_muted) == is_muted) return;
  recent_id_ = 0;
  recent_ = nullptr;
  std::erase(polled_, member.session.get());
  if (!is_muted) polled_.push_back(member.session.get());
}

std::vector<Session*> SessionSet::living() const {
  std::vector<Session*> found;
  for (const auto& [id, member] : sessions_) {
    if (!member.is_ending) found.push_back(member.session.get());
  }
  std::ranges::sort(found, {}, &Session::id);
  return found;
}

void SessionSet::end(SessionId session, const std::string& reason, bool is_breach) {
  const auto found = sessions_.find(session);
  if (found == sessions_.end() || found->second.is_ending) return;
  found->second.is_ending = true;
  recent_id_ = 0;
  recent_ = nullptr;
  ending_.push_back(session);
  std::erase(polled_, found->second.session.get());
  keep_touches(*found->second.session);
  found->second.session->collect_reads(reads_);
  ended_count_++;
  if (is_breach) breaches_++;
  const Peer& peer = found->second.session->peer();
  log::write(is_breach ? log::Level::kWarn : log::Level::kDebug, "session_end",
             {{"session", session},
              {"pid", peer.pid},
              {"name", peer.name},
              {"reason", reason},
              {"open_operations", found->second.session->open_operations()}});
}

void SessionSet::forget_ended(std::vector<SessionId>& ended) {
  for (const SessionId session : ending_) {
    sessions_.extract(session).mapped().session->add_direct_reads(ended_direct_reads_);
    ended.push_back(session);
  }
  ending_.clear();
}

Session* SessionSet::peek(SessionId session) const {
  const auto found = sessions_.find(session);
  return found == sessions_.end() ? nullptr : found->second.session.get();
}

SessionSet::Member* SessionSet::look_up(SessionId session) {
  const auto found = sessions_.find(session);
  if (found == sessions_.end() || found->second.is_ending || found->second.is_muted) return nullptr;
  recent_id_ = session;
  recent_ = &found->second;
  return recent_;
}

void SessionSet::flush() {
  for (const SessionId session : dirty_) {
    Member* const member = find_open(session);
    if (member == nullptr) continue;
    member->is_dirty = false;
    member->session->publish_completions();
  }
  dirty_.clear();
}

// An ending session's pins count until forget_ended(): its process may still read.
void SessionSet::collect_pins(std::vector<HeldPin>& pins) {
  for (const auto& [id, member] : sessions_) {
    member.session->collect_pins(control_.slot_count, pins);
  }
}

DirectTotals SessionSet::direct_reads() const {
  DirectTotals totals = ended_direct_reads_;
  for (const auto& [id, member] : sessions_) member.session->add_direct_reads(totals);
  return totals;
}

uint64_t SessionSet::pin_cells() const {
  uint64_t cells = 0;
  for (const auto& [id, member] : sessions_) cells += member.session->layout().pins_max;
  return cells;
}

void SessionSet::collect_touches(std::vector<uint32_t>& slots) {
  slots.insert(slots.end(), left_touches_.begin(), left_touches_.end());
  left_touches_.clear();
  earn_touches();
  for (Session* session : polled_)
    extra_touches_ -= session->collect_touches(slots, extra_touches_);
}

const ClientReads& SessionSet::collect_reads() {
  for (Session* const session : polled_) session->collect_reads(reads_);
  return reads_;
}

// A touch costs up to 100 ns. At one a microsecond, busy readers take a tenth of the core at most.
void SessionSet::earn_touches() {
  constexpr uint64_t kNsATouch = 1000;
  const uint64_t earned = (monotonic_ns() - earned_ns_) / kNsATouch;
  earned_ns_ += earned * kNsATouch;
  extra_touches_ =
      static_cast<uint32_t>(std::min<uint64_t>(extra_touches_ + earned, session::kTouchesPerRing));
}

void SessionSet::keep_touches(Session& ending) {
  constexpr std::ptrdiff_t kKept = session::kTouchesPerRing;
  earn_touches();
  extra_touches_ -= ending.collect_touches(left_touches_, extra_touches_);
  if (std::ssize(left_touches_) > 2 * kKept) {
    left_touches_.erase(left_touches_.begin(), left_touches_.end() - kKept);
  }
}

void SessionSet::want_releases(bool wanted) {
  control_.releases_wanted.store(wanted ? 1 : 0, std::memory_order_seq_cst);
  // Clients look at the flag without a fence, so bring the fence to them: see "Releases" in
  // docs/internals/pin_protocol.md. Where the kernel has no such command the timer has to do.
  if (wanted) ::syscall(SYS_membarrier, MEMBARRIER_CMD_GLOBAL_EXPEDITED, 0, 0);
}

void SessionSet::complete(SessionId session, const session::Completion& completion,
                          const std::string& detail) {
  Member* const found = find_open(session);
  if (found == nullptr) return;
  Member& member = *found;
  if (const auto pushed = member.session->push(completion, detail); !pushed) {
    return end(session, pushed.error().where, true);
  }
  if (std::exchange(member.is_dirty, true)) return;
  dirty_.push_back(session);
}

void SessionSet::set_pin(SessionId session, uint32_t pin_cell, ObjectRef ref) {
  if (Session* const found = find(session)) found->set_pin(pin_cell, ref);
}

void SessionSet::set_results(SessionId session, uint32_t tag, std::span<const std::byte> results) {
  if (Session* const found = find(session)) found->set_results(tag, results);
}

std::string SessionSet::describe(SessionId session) const {
  const auto found = sessions_.find(session);
  if (found == sessions_.end()) return "session " + std::to_string(session);
  const Peer& peer = found->second.session->peer();
  // The kernel names no process outside the daemon's PID namespace.
  if (peer.pid == 0) {
    return "a process of user " + std::to_string(peer.uid) + " in another PID namespace (" +
           peer.name + ")";
  }
  return "pid " + std::to_string(peer.pid) + " (" + peer.name + ")";
}

int32_t SessionSet::pid(SessionId session) const {
  const auto found = sessions_.find(session);
  return found == sessions_.end() ? 0 : found->second.session->peer().pid;
}

}  // namespace obj
