// SPDX-License-Identifier: Apache-2.0
#include "node/wiring/dispatcher.hh"

#include <algorithm>
#include <utility>
#include <variant>

#include "node/get/pushes.hh"
#include "node/get/unconfirmed_copies.hh"
#include "node/members/membership.hh"
#include "node/ranges/range_service.hh"
#include "node/scope/lifetimes.hh"
#include "store/owner_pins.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

using session::Outcome;

template <class... Handlers>
struct ByOperation : Handlers... {
  using Handlers::operator()...;
};

template <class... Kinds>
bool is_one_of(const Operation& operation) {
  return (std::holds_alternative<Kinds>(operation) || ...);
}

bool needs_write_access(const Operation& operation) {
  return is_one_of<op::Create, op::PutInline, op::Delete, op::Pin, op::Unpin, op::Spill, op::Drain,
                   op::Forget, op::OpenScope, op::CloseScope, op::EndScope>(operation);
}

template <class Put>
bool has_scope(const Put* put) {
  return put != nullptr && put->attributes && put->attributes->scope != kNoScope;
}

bool names_scope(const Operation& operation) {
  return is_one_of<op::OpenScope, op::CloseScope, op::EndScope>(operation) ||
         has_scope(std::get_if<op::Create>(&operation)) ||
         has_scope(std::get_if<op::PutInline>(&operation));
}

void tell_version(const NodeParts& parts, RequestId request, const op::ViewVersion& view) {
  const Version version = parts.store.version_of_pin(view.pin);
  if (version == 0) return parts.answer(request, Outcome::kNotFound);
  session::Completion completion{};
  completion.tag = request.tag;
  completion.generation = version;
  parts.answers.complete(request.session, completion, {});
}

}  // namespace

Dispatcher::Dispatcher(NodeParts& parts, Readers& readers)
    : parts_(parts), gets_(parts_), prefetcher_(parts_, gets_), creates_(parts_, readers) {
  parts.store.mover().set_arena(parts.arena);
  parts.gets = &gets_;
  parts.restore_listener = &gets_;
  parts.prefetcher = &prefetcher_;
  parts.deleter = &deleter_;
  parts.tombstones = &deleter_.tombstones();
  parts.writes = &writes_;
}

void Dispatcher::handle(const Caller& caller, uint32_t tag, const Operation& operation,
                        uint64_t now_ns) {
  set_time(now_ns);
  const RequestId request{caller.session, tag};
  if (!parts_.may_read() && gate_.keep(caller, tag, operation)) [[unlikely]]
    return;
  // Gets come by the thousand and need neither the checks below nor the closures of `route`.
  if (const auto* const get = std::get_if<op::Get>(&operation)) return gets_.get(request, *get);
  if (caller.read_only && needs_write_access(operation)) {
    return parts_.answer(request, Outcome::kReadOnly);
  }
  if (!scoped_ && names_scope(operation)) {
    return parts_.answer(request, Outcome::kUnavailable, "this node has no scopes");
  }
  const ByOperation route{
      [&](const op::Create& args) {
        has_scope(&args) ? scoped_->create(request, args) : creates_.create(request, args);
      },
      [&](const op::PutInline& args) {
        if (has_scope(&args)) return scoped_->put(request, args, caller.staging);
        creates_.put(request, args, caller.staging);
      },
      [&](const op::Seal& args) {
        if (scoped_) scoped_->on_filled(request.session, args.ref);
        creates_.seal(request, args);
      },
      [&](const op::Abort& args) {
        if (scoped_) scoped_->on_filled(request.session, args.ref);
        creates_.abort(request, args);
      },
      [&](const op::Get& args) { gets_.get(request, args); },
      [&](const op::GetNewer& args) { gets_.watch().add(request, args); },
      [&](const op::CallAdd& args) { gets_.add_to_call(request, args); },
      [&](const op::CallWait& args) { gets_.wait_for_call(request, args); },
      [&](const op::CallEnd& args) { gets_.end_call(request, args); },
      [&](const op::Wait& args) { gets_.wait(request, args); },
      [&](const op::Pin& args) { pin(request, args, caller.access); },
      [&](const op::Restore& args) { gets_.restore(request, args); },
      [&](const op::Prefetch& args) { prefetcher_.prefetch(request, args); },
      [&](const op::Delete& args) { writes_.remove(request, args.id, caller.access, args.terms); },
      [&](const op::Stat& args) { stats_.push_back({request, args.id}); },
      [&](const op::ViewVersion& args) { tell_version(parts_, request, args); },
      [&](const op::Lookup& args) { lookups_.look_up(request, args); },
      [&](const op::Cancel& args) { cancel(request.session, args); },
      [&](const op::Unpin& args) { unpin(request, args, caller.access); },
      [&](const op::Push& args) { push(request, args); },
      [&](const op::Drain& args) { drain_.handle(request, args, caller.access); },
      [&](const op::Forget& args) { forget(request, args, caller.access); },
      [&](const op::ReadRanges& args) {
        if (parts_.ranges == nullptr) return parts_.answer(request, Outcome::kUnavailable);
        parts_.ranges->read(request, args, *caller.range_lanes, now_ns);
      },
      [&](const op::Spill& args) { spill(request, args); },
      [&](const op::OpenScope& args) { scoped_->members().open(request, args, caller.access); },
      [&](const op::CloseScope& args) { scoped_->members().close(request, args.scope); },
      [&](const op::EndScope& args) { scoped_->members().end(request, args.scope, caller.access); },
  };
  std::visit(route, operation);
}

void Dispatcher::end_session(SessionId session) {
  std::erase_if(stats_, [&](const PendingStat& stat) { return stat.request.session == session; });
  gate_.end_session(session);
  prefetcher_.end_session(session);
  gets_.end_session(session);
  lookups_.end_session(session);
  writes_.end_session(session);
  creates_.end_session(session);
  if (scoped_) scoped_->end_session(session);
  drain_.end_session(session);
  if (parts_.ranges != nullptr) parts_.ranges->end_session(session);
}

bool Dispatcher::permits_restart(const Access& access) {
  log_attempt(access.user(), {"restart", "this node"}, access.may_administer());
  return access.may_administer();
}

void Dispatcher::advance(uint64_t now_ns) {
  parts_.now_ns = now_ns;
  // These two read all pin cells, so they run once for all deletes and stats of the iteration.
  parts_.store.reaper().reap_if_due();
  if (!stats_.empty()) answer_stats();
  gets_.advance();
  if (creates_.has_pressure()) creates_.advance();
  gets_.answer_moved();
  parts_.cached_holders.clear();
}

void Dispatcher::cancel(SessionId session, const op::Cancel& cancel) {
  const RequestId target{session, cancel.target_tag};
  if (parts_.ranges != nullptr) parts_.ranges->cancel(target);
  if (gets_.cancel(target) || creates_.cancel(target) || lookups_.cancel(target) ||
      (scoped_ && scoped_->cancel(target)) || gate_.cancel(target)) {
    return parts_.answer(target, Outcome::kCancelled);
  }
  writes_.cancel(target);
}

// A pin on another user's object carries the user in its name, so that this user can remove it and
// no other pin.
void Dispatcher::pin(RequestId request, op::Pin pin, const Access& access) {
  if (!access.may_change(parts_.attributes_of(pin.id)->owner)) {
    pin.owner = OwnerPins::name_of_guest(pin.owner, access.user());
  }
  gets_.pin(request, pin);
}

void Dispatcher::unpin(RequestId request, const op::Unpin& unpin, const Access& access) {
  parts_.admission.wake();
  if (!access.may_administer() &&
      parts_.store.unpin(unpin.id, OwnerPins::name_of_guest(unpin.owner, access.user()))) {
    return parts_.answer(request, Outcome::kOk);
  }
  if (!parts_.permits(request, access, "unpin", unpin.id)) return;
  // A pinned object stays in memory, so an object that is only in storage has no pin.
  if (!parts_.store.find_sealed(unpin.id) && parts_.is_cold(unpin.id)) {
    return parts_.answer(request, Outcome::kNotOwner);
  }
  parts_.answer(request, parts_.store.unpin(unpin.id, unpin.owner));
}

void Dispatcher::push(RequestId request, const op::Push& push) {
  parts_.counters.pushes++;
  if (parts_.cluster == nullptr) {
    return parts_.answer(request, Outcome::kUnavailable, kNoClusterText);
  }
  const auto started = parts_.cluster->pushes.push(push.id, push.node, parts_.now_ns,
                                                   parts_.answer_when_done(request));
  if (!started) parts_.answer(request, Outcome::kLimit);
}

void Dispatcher::forget(RequestId request, const op::Forget& forget, const Access& access) {
  const std::string what = forget.node != 0 ? "node " + std::to_string(forget.node) : "gaps";
  if (!parts_.permits_command(request, access, "forget", what)) return;
  if (parts_.cluster == nullptr && forget.node == 0) {
    parts_.lifetimes->folders().forget_gaps();
    return parts_.answer(request, Outcome::kOk);
  }
  if (parts_.cluster == nullptr)
    return parts_.answer(request, Outcome::kUnavailable, kNoClusterText);
  parts_.cluster->membership.forget(forget.node, parts_.now_ns, parts_.answer_when_done(request));
}

void Dispatcher::spill(RequestId request, const op::Spill& spill) {
  parts_.counters.spills++;
  if (const auto put = parts_.held_put(spill.id); put && parts_.refuses_manifest(request, *put))
    return;
  if (parts_.storage == nullptr) {
    return parts_.answer(request, Outcome::kUnavailable,
                         "this objd has no storage: it has no spill_directory");
  }
  const auto done = [this, request](const Result<void>& result, const std::string& why) {
    if (result) return parts_.answer(request, Outcome::kOk);
    const ErrorCode code = result.error().code;
    if (code == ErrorCode::kNotFound || code == ErrorCode::kCancelled) {
      return parts_.answer(request, Outcome::kNotFound);
    }
    parts_.answer(request, Outcome::kUnavailable, why);
  };
  parts_.storage->spiller().request(spill.id, done);
}

void Dispatcher::answer_stats() {
  std::vector<ObjectId> ids(stats_.size());
  std::ranges::transform(stats_, ids.begin(), &PendingStat::id);
  const auto descriptions = parts_.store.describe(ids);
  for (size_t i = 0; const PendingStat& stat : std::exchange(stats_, {})) {
    const std::optional<ObjectDescription>& description = descriptions[i++];
    if (description && is_unconfirmed(parts_, description->placement)) {
      parts_.cluster->directory.hurry_reports();
      stats_.push_back(stat);
    } else {
      answer_stat(stat, description);
    }
  }
}

void Dispatcher::answer_stat(const PendingStat& stat,
                             const std::optional<ObjectDescription>& description) {
  session::Completion completion =
      completion_of(stat.request.tag, description ? description->placement : Placement{});
  if (description) {
    completion.state =
        static_cast<uint16_t>(description->sealed ? SlotState::kSealed : SlotState::kCreating);
    completion.owner_pins = description->owner_pins;
    completion.views = description->views;
    completion.creator_pid = parts_.answers.pid(description->creator);
  } else if (const SpillCopy* const copy = parts_.find_cold(stat.id)) {
    completion.state = session::kStateSpilled;
    completion.data_bytes = copy->data_bytes;
    completion.metadata_bytes = copy->metadata_bytes;
  } else {
    completion.outcome = Outcome::kNotFound;
  }
  parts_.answers.complete(stat.request.session, completion, {});
}

}  // namespace obj
