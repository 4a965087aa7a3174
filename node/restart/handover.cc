// SPDX-License-Identifier: Apache-2.0
#include "node/restart/handover.hh"

#include <algorithm>
#include <bit>
#include <span>
#include <utility>
#include <variant>
#include <vector>

#include "base/clock.hh"
#include "base/log.hh"
#include "node/session/acceptor.hh"
#include "node/session/client_memory.hh"
#include "node/write/write_link.hh"
#include "store/succession.hh"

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

manifest::Session saved_session_of(const Session& session, const SessionLine& line) {
  const Peer& peer = session.peer();
  return {.id = session.id(),
          .pid = peer.pid,
          .uid = peer.uid,
          .read_only = peer.read_only,
          .name = peer.name,
          .first_incarnation = session.client_name().incarnation,
          .first_id = session.client_name().session_id,
          .requests_max = session.layout().requests_max,
          .pins_max = session.layout().pins_max,
          .details_written = session.details_written(),
          .segment = ManifestFile::pass_on(session.segment_file().get()),
          .bell_to_daemon = ManifestFile::pass_on(session.bell_to_daemon().get()),
          .bell_to_client = ManifestFile::pass_on(session.bell_to_client_rope().get()),
          .socket = ManifestFile::pass_on(line.socket().get()),
          .process = ManifestFile::pass_on(line.process().get()),
          .open_query = line.open_query()};
}

Caller caller_of_adopted(const Session& session) {
  return {session.id(), session.peer().read_only, session.staging(), &session.range_lanes(),
          session.peer().access};
}

// A timeout of 0 would make it a poll, which is another request.
void shorten_timeout(Operation& operation, uint64_t waited_ns) {
  constexpr uint64_t kNsPerMs = 1'000'000;
  const auto waited_ms = static_cast<int32_t>(std::min<uint64_t>(waited_ns / kNsPerMs, INT32_MAX));
  std::visit(
      [waited_ms](auto& each) {
        if constexpr (requires { each.timeout_ms; }) {
          if (each.timeout_ms > 0) each.timeout_ms = std::max(each.timeout_ms - waited_ms, 1);
        }
      },
      operation);
}

}  // namespace

// ---- the old daemon -----------------------------------------------------------------------------

void Handover::save_long_gets(ManifestFile& out) {
  for (const auto& [key, call] : core_.service().gets().long_gets()) {
    for (const CallMember& member : call->members) {
      const bool ends_call = call->queue == Call::Queue::kReady && &member == &call->members.back();
      out.add(manifest::CallId{key.first, key.second, member.id, member.hints.holder,
                               member.hints.if_exists, ends_call});
    }
  }
}

SavedStore Handover::save_store(ManifestFile& out) {
  using enum SavedObject::State;
  return core_.store().save([&](SavedObject& object) {
    const bool is_unsealed = object.state == kUnsealed || object.state == kDeletedUnsealed;
    if (is_unsealed && object.creator != kStagedSession) {
      if (sessions_.peek(object.creator) == nullptr) return;
    } else if (object.origin == 0) {
      // The successor would compute another, from its own incarnation.
      object.origin = core_.origin_of(placement_of(object));
    }
    out.add(object);
  });
}

void Handover::save_scopes(ManifestFile& out) {
  for (const auto& [id, life] : core_.lifetimes().table().lives()) {
    out.add(manifest::Scope{life.record});
  }
  const ScopeMembers& members = core_.service().scope_members();
  for (const auto& [scope, sessions] : members.members()) {
    for (const SessionId session : sessions) out.add(manifest::ScopeUse{session, scope, false});
  }
  for (const auto& [session, scope] : members.ended()) {
    out.add(manifest::ScopeUse{session, scope, true});
  }
}

void Handover::save_buffers(ManifestFile& out) {
  for (const auto& [key, buffer] : core_.buffers().all()) {
    const auto& memory = static_cast<const ClientMemory&>(*buffer);
    if (!memory.is_intact()) continue;
    out.add(manifest::Buffer{key.first, key.second, ManifestFile::pass_on(memory.file().get()),
                             memory.extent().offset, memory.extent().size_bytes,
                             memory.is_sealed()});
  }
}

std::string Handover::why_busy() {
  for (const Session* const session : sessions_.all()) {
    for (const Session::OpenRequest& open : session->open_requests()) {
      if (can_repeat(open.request.op) ||
          core_.parts().writes->can_repeat({session->id(), open.request.tag})) {
        continue;
      }
      return std::string(text_of_work(open.request.op)) + " of " +
             sessions_.describe(session->id()) + " waits for storage or for other nodes";
    }
  }
  if (core_.ranges().fills_buffers()) return "a read into a registered buffer has not ended";
  return buffers_.is_busy() ? "a client is registering a buffer" : "";
}

void Handover::freeze_sessions(ManifestFile& out) {
  core_.store().uses().learn();
  sessions_.flush();
  save_long_gets(out);
  const std::vector<Session*> sessions = sessions_.all();
  // All at once, because a cancel may complete another session's request.
  for (const Session* const session : sessions) sessions_.set_muted(session->id(), true);
  for (const auto& [id, line] : lines_) line->unwatch_all();
  for (const Session* const session : sessions) {
    const Caller caller{session->id(), false, {}};
    for (const Session::OpenRequest& open : session->open_requests()) {
      out.add(manifest::Request{session->id(), open.taken_ns,
                                std::bit_cast<decltype(manifest::Request::bytes)>(open.request)});
      core_.parts().writes->take_back({session->id(), open.request.tag},
                                      open.request.op == session::RequestOp::kPutInline);
      core_.service().handle(caller, 0, op::Cancel{open.request.tag}, monotonic_ns());
    }
  }
  core_.parts().writes->give_back_all();
  if (core_.parts().cluster == nullptr) return;
  core_.parts().cluster->write_link.flush();
}

void save_guests(const PoolHost& host, const ObjectStore& store, ManifestFile& out) {
  constexpr size_t kSlotsMax = 8192;  // a message has less than 64 KiB
  manifest::Guests guests;
  for (uint32_t slot = 0; slot < store.table().first_unused(); slot++) {
    if (!host.is_foreign(slot)) continue;
    (host.is_guest(slot) ? guests.slots : guests.foreign_slots).push_back(slot);
    if (guests.slots.size() + guests.foreign_slots.size() == kSlotsMax)
      out.add(std::exchange(guests, {}));
  }
  out.add(guests);
}

void save_membership(const NodeParts& parts, ManifestFile& out) {
  constexpr size_t kNodesMax = 8192;
  manifest::Lease lease{parts.own_lease.end()};
  for (const directory::NodeId node : parts.cluster->directory.absent()) {
    lease.absent.push_back(node);
    if (lease.absent.size() == kNodesMax) out.add(std::exchange(lease, {lease.end}));
  }
  out.add(lease);
  for (const auto& [write, is_delete] : parts.cluster->write_link.holdership().decided())
    out.add(manifest::Decided{write.id, write.version, is_delete});
}

void adopt_membership(NodeParts& parts, const Inheritance& inheritance) {
  for (const manifest::Lease& lease : inheritance.reader().all<manifest::Lease>()) {
    for (const directory::NodeId node : lease.absent)
      parts.cluster->directory.set_absent(node, true);
    parts.own_lease.set_end(lease.end);
  }
  for (const manifest::Decided& each : inheritance.reader().all<manifest::Decided>())
    parts.cluster->write_link.holdership().adopt({each.id, each.version}, each.is_delete);
}

SavedStore Handover::save_node(ManifestFile& out) {
  const SavedStore saved = save_store(out);
  table_.end_handover();
  for (const Session* const session : sessions_.living()) {
    out.add(saved_session_of(*session, *lines_.at(session->id())));
  }
  save_scopes(out);
  save_buffers(out);
  return saved;
}

// ---- the new daemon -----------------------------------------------------------------------------

// Without a session its pins would not count, and its client would read bytes that change.
std::expected<void, std::string> Handover::adopt_session(Inheritance& inheritance,
                                                         const manifest::Session& saved) {
  const std::string failed = "the session of pid " + std::to_string(saved.pid) + " cannot go on: ";
  if (!std::has_single_bit(saved.requests_max) || saved.requests_max > session::kRequestsMax ||
      saved.pins_max == 0 || saved.pins_max > session::kPinsMax || saved.id == 0 ||
      sessions_.peek(saved.id) != nullptr) {
    return std::unexpected(failed + "its numbers are impossible");
  }
  auto session = Session::adopt(
      saved.id,
      {saved.pid, saved.uid, saved.read_only, saved.name, access_of(saved.socket.fd, access_)},
      session::Layout::of(saved.requests_max, saved.pins_max),
      {inheritance.take(saved.segment), inheritance.take(saved.bell_to_daemon),
       inheritance.take(saved.bell_to_client)},
      saved.details_written);
  if (!session) return std::unexpected(failed + log::Field("", session.error()).value);
  session->set_client_name({saved.first_incarnation, saved.first_id});
  sessions_.admit(std::make_unique<Session>(std::move(*session)));
  sessions_.set_muted(saved.id, true);
  return {};
}

bool Handover::adopt_store(const Inheritance& inheritance, Storage* storage, bool is_alone) {
  using enum SavedObject::State;
  ObjectStore& store = core_.store();
  Adoption adoption = store.adopt(inheritance.daemon().store);
  std::vector<ObjectId> unstored;  // of durable puts
  const auto take = [&](const SavedObject& object) {
    const bool is_unsealed = object.state == kUnsealed || object.state == kDeletedUnsealed;
    const bool is_staged = object.state == kUnsealed && object.creator == kStagedSession;
    if (is_unsealed && (is_staged ? is_alone : sessions_.peek(object.creator) == nullptr))
      return true;
    // A start finds its record, and goes on with that as after a crash.
    if (is_staged && object.attributes.is_durable()) return true;
    if (!adoption.add(object)) return false;
    if (is_staged)
      core_.parts().staged.add({object.slot, object.generation}, object.version, object.origin);
    if (object.state == kUnsealed && !is_staged)
      core_.service().adopt_unsealed(object.creator, placement_of(object));
    const bool is_owed =
        object.attributes.is_durable() && object.state == kSealed && !object.is_secondary;
    if (is_owed && storage != nullptr && storage->find(object.id) == nullptr) {
      unstored.push_back(object.id);
    }
    return true;
  };
  const auto expect = [&](const SavedObject& object) { adoption.expect(object); };
  if (!inheritance.reader().read_objects(take, expect)) return false;
  adoption.finish(inheritance.daemon().saved_ns);
  if (storage == nullptr) return true;
  storage->pair_with_memory(!is_alone);
  for (const ObjectId& id : unstored)
    storage->spiller().request(id, [](const Result<void>&, const std::string&) {});
  return true;
}

// The session is muted, so these requests need no tag.
void Handover::repeat_call_id(const Session& session, const manifest::CallId& saved) {
  Dispatcher& service = core_.service();
  const Caller caller = caller_of_adopted(session);
  const uint64_t now_ns = monotonic_ns();
  const op::CallAdd add{
      saved.call, saved.id, session.layout().pins_max, {saved.holder, saved.if_exists}};
  service.handle(caller, 0, add, now_ns);
  if (!saved.ends_call) return;
  service.handle(caller, 0, op::CallWait{saved.call, 0}, now_ns);
  service.advance(now_ns);
  service.handle(caller, 0, op::Cancel{0}, now_ns);
}

void Handover::repeat_request(Session& session, const manifest::Request& saved) {
  const auto request = std::bit_cast<session::Request>(saved.bytes);
  auto operation = decode(request, session.layout(), session.options(), session.peer().access);
  if (!operation || !session.open(request, saved.taken_ns)) {
    return sessions_.end(session.id(), "bad request across a restart", true);
  }
  const uint64_t now_ns = monotonic_ns();
  shorten_timeout(*operation, now_ns - std::min(now_ns, saved.taken_ns));
  core_.service().handle(caller_of_adopted(session), request.tag, *operation, now_ns);
}

std::expected<void, std::string> Handover::adopt_node(Inheritance& inheritance, Storage* storage,
                                                      bool is_alone) {
  const manifest::Reader& reader = inheritance.reader();
  core_.store().clock().observe(inheritance.daemon().clock);
  sessions_.skip_ids(inheritance.daemon().last_session);
  for (const manifest::Session& saved : reader.all<manifest::Session>()) {
    if (auto adopted = adopt_session(inheritance, saved); !adopted) return adopted;
  }
  for (const manifest::Scope& saved : reader.all<manifest::Scope>()) {
    core_.lifetimes().table().adopt(saved.record);
  }
  if (!adopt_store(inheritance, storage, is_alone)) {
    return std::unexpected("the manifest of the old objd has an object that cannot be");
  }
  ScopeMembers& members = core_.service().scope_members();
  for (const manifest::ScopeUse& use : reader.all<manifest::ScopeUse>()) {
    if (sessions_.peek(use.session) == nullptr) continue;
    use.has_ended ? members.add_ended(use.session, use.scope) : members.add(use.session, use.scope);
  }
  return {};
}

void adopt_guests(PoolHost& host, const ObjectStore& store, const Inheritance& inheritance) {
  for (const manifest::Guests& guests : inheritance.reader().all<manifest::Guests>()) {
    for (const uint32_t slot : guests.slots) {
      const auto info =
          slot < store.table().first_unused() ? store.look_at_slot(slot) : std::nullopt;
      if (info && info->sealed) host.add_guest(info->placement);
    }
    for (const uint32_t slot : guests.foreign_slots) {
      if (slot < store.table().first_unused() && store.look_at_slot(slot)) host.add_foreign(slot);
    }
  }
}

// Reads into a buffer that is left out fail, as they do for a broken one.
void Handover::adopt_buffers(Inheritance& inheritance) {
  for (const manifest::Buffer& saved : inheritance.reader().all<manifest::Buffer>()) {
    const session::BufferExtent extent{saved.offset, saved.size_bytes};
    if (sessions_.peek(saved.session) == nullptr || !extent.is_valid()) continue;
    auto memory = ClientMemory::map(inheritance.take(saved.file), extent, saved.is_sealed, false);
    if (memory) {
      buffers_.adopt(saved.session, saved.number, std::move(*memory));
    } else {
      log::warn("buffer_not_adopted",
                {{"client", sessions_.describe(saved.session)}, {"why", memory.error().text}});
    }
  }
}

void Handover::thaw_sessions(Inheritance& inheritance,
                             const std::function<void(Session&, Arrival)>& connect) {
  const manifest::Reader& reader = inheritance.reader();
  for (const manifest::CallId& saved : reader.all<manifest::CallId>()) {
    if (const Session* const session = sessions_.peek(saved.session))
      repeat_call_id(*session, saved);
  }
  const auto sessions = reader.all<manifest::Session>();
  for (const manifest::Session& saved : sessions) {
    Arrival arrival{inheritance.take(saved.socket), inheritance.take(saved.process)};
    sessions_.set_muted(saved.id, arrival.socket.get() < 0);
    connect(*sessions_.peek(saved.id), std::move(arrival));
  }
  for (const manifest::Request& saved : reader.all<manifest::Request>()) {
    if (Session* const session = sessions_.find(saved.session)) {
      repeat_request(*session, saved);
    }
  }
  for (const manifest::Session& saved : sessions) {
    if (saved.open_query.empty() || sessions_.find(saved.id) == nullptr) continue;
    lines_.at(saved.id)->on_query(std::as_bytes(std::span(saved.open_query)));
  }
}

}  // namespace obj
