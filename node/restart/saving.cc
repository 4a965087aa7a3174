// SPDX-License-Identifier: Apache-2.0
// node/restart/saving.cc -- the old daemon's part of node/restart/handover.hh.
#include "node/restart/handover.hh"

#include <bit>
#include <set>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "node/session/client_memory.hh"

namespace obj {
namespace {

// These only wait, and have changed nothing that a second attempt would notice.
bool can_repeat(session::RequestOp op) {
  using enum session::RequestOp;
  return op == kGet || op == kWait || op == kCallWait || op == kLookup || op == kRestore ||
         op == kPin || op == kCreate;
}

const char* text_of_work(session::RequestOp op) {
  using enum session::RequestOp;
  if (op == kSeal || op == kPutInline) return "a put";
  if (op == kDelete) return "a delete";
  return op == kReadRanges ? "a read of ranges" : "a request";
}

// An older libobj takes the end of the table for the end of the daemon.
bool outlasts_handover(const Session& session) {
  return (session.peer().features & session::kFeatureHandover) != 0;
}

void save_long_gets(const HandoverParts& parts, Bequest& bequest) {
  for (const auto& [key, call] : parts.core.service().gets().long_gets()) {
    for (const CallMember& member : call->members) {
      const bool ends_call = call->queue == Call::Queue::kReady && &member == &call->members.back();
      bequest.add(manifest::CallId{key.first, key.second, member.id, member.hints.holder,
                                   member.hints.if_exists, ends_call});
    }
  }
}

// `creators` gets the sessions that have unsealed objects.
SavedStore save_store(const HandoverParts& parts, Bequest& bequest, std::set<SessionId>& creators) {
  using enum SavedObject::State;
  return parts.core.store().save([&](SavedObject& object) {
    const bool is_unsealed = object.state == kUnsealed || object.state == kDeletedUnsealed;
    if (is_unsealed && object.creator != kStagedSession) {
      const Session* const creator = parts.sessions.peek(object.creator);
      if (creator == nullptr) return;
      if (!outlasts_handover(*creator)) object.state = kDeletedUnsealed;
      creators.insert(object.creator);
    } else if (object.origin == 0) {
      // The successor would compute another, from its own incarnation.
      object.origin = parts.core.origin_of(placement_of(object));
    }
    bequest.add(object);
  });
}

manifest::Session saved_session_of(const Session& session, const SessionLine& line) {
  const Peer& peer = session.peer();
  return {.id = session.id(),
          .pid = peer.pid,
          .uid = peer.uid,
          .read_only = peer.read_only,
          .name = peer.name,
          // The segment has only the parts that this release knows.
          .features = static_cast<uint16_t>(peer.features & session::kFeatures),
          .first_incarnation = session.client_name().incarnation,
          .first_id = session.client_name().session_id,
          .requests_max = session.layout().requests_max,
          .pins_max = session.layout().pins_max,
          .details_written = session.details_written(),
          .segment = Bequest::leave(session.segment_file().get()),
          .bell_to_daemon = Bequest::leave(session.bell_to_daemon().get()),
          .process = Bequest::leave(line.process().get())};
}

// A detached session is kept while its process may read or write the arena.
void save_session(const HandoverParts& parts, const Session& session, bool has_unsealed,
                  Bequest& bequest) {
  const SessionLine& line = *parts.lines.at(session.id());
  if (!outlasts_handover(session)) {
    std::vector<HeldPin> pins;
    session.collect_pins(parts.table.slot_count(), pins);
    if (has_unsealed || !pins.empty()) bequest.add(saved_session_of(session, line));
    return;
  }
  manifest::Session saved = saved_session_of(session, line);
  saved.bell_to_client = Bequest::leave(session.bell_to_client_rope().get());
  saved.socket = Bequest::leave(line.socket().get());
  saved.open_query = line.open_query();
  bequest.add(saved);
}

void save_scopes(const HandoverParts& parts, Bequest& bequest) {
  for (const auto& [id, life] : parts.core.lifetimes().table().lives()) {
    bequest.add(manifest::Scope{life.record});
  }
  const ScopeMembers& members = parts.core.service().scope_members();
  for (const auto& [scope, sessions] : members.members()) {
    for (const SessionId session : sessions) bequest.add(manifest::ScopeUse{session, scope, false});
  }
  for (const auto& [session, scope] : members.ended()) {
    bequest.add(manifest::ScopeUse{session, scope, true});
  }
}

void save_buffers(const HandoverParts& parts, Bequest& bequest) {
  for (const auto& [key, buffer] : parts.core.buffers().all()) {
    const auto& memory = static_cast<const ClientMemory&>(*buffer);
    if (!memory.is_intact() || !outlasts_handover(*parts.sessions.peek(key.first))) continue;
    bequest.add(manifest::Buffer{key.first, key.second, Bequest::leave(memory.file().get()),
                                 memory.extent().offset, memory.extent().size_bytes,
                                 memory.is_sealed()});
  }
}

}  // namespace

std::string why_busy(const HandoverParts& parts) {
  for (const Session* const session : parts.sessions.all()) {
    for (const Session::OpenRequest& open : session->open_requests()) {
      if (can_repeat(open.request.op)) continue;
      return std::string(text_of_work(open.request.op)) + " of " +
             parts.sessions.describe(session->id()) + " waits for storage or for other nodes";
    }
  }
  if (parts.core.ranges().fills_buffers()) return "a read into a registered buffer has not ended";
  return parts.buffers.is_busy() ? "a client is registering a buffer" : "";
}

void freeze_sessions(const HandoverParts& parts, Bequest& bequest) {
  parts.core.store().uses().learn();
  parts.sessions.flush();
  save_long_gets(parts, bequest);
  const std::vector<Session*> sessions = parts.sessions.all();
  // All at once, because a cancel may complete another session's request.
  for (const Session* const session : sessions) parts.sessions.set_muted(session->id(), true);
  for (const auto& [id, line] : parts.lines) line->unwatch_all();
  for (const Session* const session : sessions) {
    const Caller caller{session->id(), false, {}};
    for (const Session::OpenRequest& open : session->open_requests()) {
      bequest.add(
          manifest::Request{session->id(), open.taken_ns,
                            std::bit_cast<decltype(manifest::Request::bytes)>(open.request)});
      parts.core.service().handle(caller, 0, op::Cancel{open.request.tag}, monotonic_ns());
    }
  }
}

void save_guests(const PoolHost& host, const ObjectStore& store, Bequest& bequest) {
  constexpr size_t kSlotsMax = 8192;  // a message has less than 64 KiB
  manifest::Guests guests;
  for (uint32_t slot = 0; slot < store.table().first_unused(); slot++) {
    if (!host.is_foreign(slot)) continue;
    (host.is_guest(slot) ? guests.slots : guests.foreign_slots).push_back(slot);
    if (guests.slots.size() + guests.foreign_slots.size() == kSlotsMax)
      bequest.add(std::exchange(guests, {}));
  }
  bequest.add(guests);
}

SavedStore save_node(const HandoverParts& parts, Bequest& bequest) {
  std::set<SessionId> creators;
  const SavedStore saved = save_store(parts, bequest, creators);
  parts.table.end_handover();
  for (const Session* const session : parts.sessions.living()) {
    save_session(parts, *session, creators.contains(session->id()), bequest);
  }
  save_scopes(parts, bequest);
  save_buffers(parts, bequest);
  return saved;
}

}  // namespace obj
