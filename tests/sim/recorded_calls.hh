// SPDX-License-Identifier: Apache-2.0
// tests/sim/recorded_calls.hh -- does for whole nodes what libobj does, and writes each call and
// its answer into a History.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/inherited_attributes.hh"
#include "client/calls/range_batch.hh"
#include "tests/sim/history.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::history {

// Lifetime: the cluster and the history must outlive it.
class RecordedCalls {
 public:
  RecordedCalls(WholeCluster& cluster, History& history, std::function<Time()> now)
      : cluster_(cluster), history_(history), now_(std::move(now)) {}

  static SessionId session_of(size_t job) { return static_cast<SessionId>(100 + job); }
  static uint32_t put_of(std::span<const std::byte> bytes) {
    uint32_t number = 0;
    std::memcpy(&number, bytes.data(), sizeof number);
    return number;
  }

  // The seal follows the create after `fill_steps`.
  const Call& put(Call call, int32_t timeout_ms, uint32_t fill_steps = 0) {
    call.kind = Call::Kind::kPut;
    const bool names_scope = call.job && !call.inherits;
    const std::string scope = names_scope ? history_.jobs.at(*call.job).scope : "";
    if (names_scope) call.attributes.scope = scope_id_of(scope);
    const SessionId session = names_scope ? session_of(*call.job) : 1;
    session::PutTerms terms{call.if_version,
                            (call.is_conditional ? session::PutTerms::kIfVersion : 0) |
                                (call.misses_fast ? session::PutTerms::kMissFast : 0)};
    Attributes named = call.attributes;
    if (call.inherits) {
      named = {.is_replacing = true};
      terms.flags |= uint64_t{kInheritReplicas | kInheritDurability | kInheritScope | kInheritTtl}
                     << session::PutTerms::kInheritsShift;
    }
    const op::Create create{whole_id(call.name),  kBytes, 0,    timeout_ms,
                            AttributesRef(named), scope,  terms};
    Open open{.request = create, .session = session, .create = create, .fill_steps = fill_steps};
    if (call.is_inline) {
      call.number = static_cast<uint32_t>(history_.calls.size());
      cluster_.node(call.node).stage(content(call));
      open.request =
          op::PutInline{create.id, kBytes, 0, 0, timeout_ms, create.attributes, scope, terms};
    }
    return begin(call, std::move(open));
  }
  const Call& erase(uint32_t node, uint32_t name) {
    return begin({.kind = Call::Kind::kDelete, .node = node, .name = name},
                 {.request = op::Delete{whole_id(name)}});
  }
  const Call& get(Call call, int32_t timeout_ms, bool if_exists, bool has_more = false) {
    call.kind = Call::Kind::kGet;
    const op::Get get{.id = whole_id(call.name),
                      .timeout_ms = timeout_ms,
                      .pin_cell = static_cast<uint32_t>(history_.calls.size()),
                      .more = has_more,
                      .hints = {call.ticket, if_exists, call.is_expected}};
    return begin(call, {.request = get});
  }
  // Null: it has missed, which is not recorded. The caller sets the call's end.
  Call* hit(uint32_t number, uint32_t name) {
    WholeNode& node = cluster_.node(number);
    const std::optional<Placement> found = node.hit(whole_id(name), cluster_.now_ns());
    if (!found) return nullptr;
    Call& get =
        history_.calls.emplace_back(Call{.kind = Call::Kind::kGet,
                                         .number = static_cast<uint32_t>(history_.calls.size()),
                                         .node = number,
                                         .name = name,
                                         .begin = now_(),
                                         .outcome = session::Outcome::kOk,
                                         .version = found->version,
                                         .is_hit = true});
    take_bytes(node.bytes(*found), get);
    return &get;
  }
  void get_newer(Call call, int32_t timeout_ms) {
    op::GetNewer get{whole_id(call.name), call.after.value(), timeout_ms};
    if (call.kind == Call::Kind::kGet) get.pin_cell = static_cast<uint32_t>(history_.calls.size());
    begin(std::move(call), {.request = get});
  }
  std::vector<const Call*> followers() const {
    std::vector<const Call*> found;
    for (const Open& each : open_) {
      if (each.call->is_follower) found.push_back(each.call);
    }
    return found;
  }
  void cancel_followers() {
    for (const Open& each : open_) {
      if (!std::exchange(each.call->is_follower, false)) continue;
      cluster_.node(each.call->node).ask(op::Cancel{each.tag});
    }
  }
  // REQUIRES: `kind` is Call::Kind::kWait or a later one. `other` is the target of a push.
  void fetch(Call::Kind kind, uint32_t node, uint32_t name, int32_t timeout_ms, uint32_t other) {
    const ObjectId id = whole_id(name);
    const std::array<Operation, 5> requests{op::Wait{id, timeout_ms}, op::Prefetch{id, timeout_ms},
                                            op::Push{id, other}, op::Pin{id, "owner", timeout_ms},
                                            op::Restore{id, timeout_ms}};
    begin({.kind = kind, .node = node, .name = name},
          {.request =
               requests.at(static_cast<size_t>(kind) - static_cast<size_t>(Call::Kind::kWait))});
  }
  // A pin keeps a surplus record from being released.
  void unpin_all() {
    for (const Call& call : history_.calls) {
      if (call.kind != Call::Kind::kPin || !cluster_.has(call.node)) continue;
      cluster_.node(call.node).ask(op::Unpin{whole_id(call.name), "owner"});
    }
  }
  // A fast miss promises nothing, so it is recorded as a timeout.
  const Call& look_up(Call call, int32_t timeout_ms, bool misses_fast = false) {
    call.kind = Call::Kind::kLookup;
    op::Lookup lookup{{whole_id(call.name)}, timeout_ms, 0, true, misses_fast};
    lookup.is_no_use = call.is_step;
    return begin(call, {.request = lookup});
  }
  // One round of obj_read_ranges(). It does nothing while the node's only lane is in use.
  void read_range(uint32_t node, uint32_t name, int32_t timeout_ms, bool misses_fast = false,
                  uint32_t ticket = 0) {
    const auto has_lane = [&](const Open& each) { return each.range && each.call->node == node; };
    if (std::ranges::any_of(open_, has_lane)) return;
    SharedLanes& lanes = cluster_.node(node).range_lanes;
    if (!lanes) lanes = std::make_shared<session::RangeLane[]>(1);
    auto range = std::make_unique<Range>(name, deadline_after_ms(cluster_.now_ns(), timeout_ms));
    range->batch.advise(ticket);
    range->batch.fill(lanes[0], range->pieces);
    begin({.kind = Call::Kind::kRange, .node = node, .name = name, .ticket = ticket},
          {.request = op::ReadRanges{0, 1, timeout_ms, 0, misses_fast}, .range = std::move(range)});
  }
  const Call& end_scope(uint32_t node, size_t job) {
    return begin({.kind = Call::Kind::kEndScope, .node = node, .job = job},
                 {.request = op::EndScope{scope_id_of(history_.jobs.at(job).scope)}});
  }
  void drain(uint32_t node) {
    cluster_.node(node).ask(op::Drain{session::DrainAction::kStart, 0});
    begin({.kind = Call::Kind::kDrain, .node = node},
          {.request = op::Drain{session::DrainAction::kWait, -1}});
  }
  void cancel_drain(uint32_t node) {
    cluster_.node(node).ask(op::Drain{session::DrainAction::kCancel, 0});
  }

  size_t open_calls() const { return open_.size() - followers().size(); }
  size_t open_writes(uint32_t name) const {
    return static_cast<size_t>(std::ranges::count_if(
        open_, [&](const Open& each) { return !each.call->is_read() && each.call->name == name; }));
  }

  // The calls that have been answered since the last time. The caller sets their end.
  std::vector<Call*> take_answers() {
    std::vector<Call*> answered;
    open_.remove_if([&](Open& each) {
      if (each.is_suspended || !advance(each)) return false;
      answered.push_back(each.call);
      return true;
    });
    return answered;
  }

  // The node's open calls end without an answer.
  void disconnect(uint32_t node) {
    open_.remove_if([&](const Open& each) {
      if (each.call->node != node) return false;
      each.call->end = now_();
      each.call->is_unknown = true;
      return true;
    });
  }

  // In a handover, the old daemon cancels the gets, lookups and waiting creates, and its successor
  // repeats them.
  bool has_unrepeatable(uint32_t node) const {
    return std::ranges::any_of(open_, [&](const Open& each) {
      const bool is_waiting_create = each.call->node == node && each.create && !each.call->job &&
                                     std::holds_alternative<op::Create>(each.request) &&
                                     cluster_.node(node).answer(each.tag, each.session) == nullptr;
      return each.call->node == node && !is_waiting_create &&
             (!each.call->is_read() || each.range || each.call->is_in_multi_get ||
              each.call->kind > Call::Kind::kWait);
    });
  }
  void suspend(uint32_t node) {
    for (Open& each : open_) {
      if (each.call->node != node) continue;
      cluster_.node(node).ask(op::Cancel{each.tag}, each.session);
      each.is_suspended = true;
    }
  }
  void resume(uint32_t node) {
    for (Open& each : open_) {
      if (each.call->node != node || !std::exchange(each.is_suspended, false)) continue;
      each.tag = cluster_.node(node).ask(each.request, each.session);
    }
  }

 private:
  static constexpr uint32_t kBytes = 64;

  struct Range {
    Range(uint32_t name, uint64_t deadline_ns) : batch(deadline_ns, false, OBJ_RANGE_NO_WAIT) {
      std::memcpy(asked.id.bytes, whole_id(name).bytes.data(), OBJ_ID_BYTES);
      batch.add(asked);
    }

    std::array<std::byte, kBytes / 2> bytes{};
    obj_range asked{{}, 0, bytes.size(), bytes.data(), 0, 0, 0};
    client::RangeBatch batch;
    std::vector<client::RangeBatch::Piece> pieces;
  };
  struct Open {
    Operation request;
    SessionId session = 1;
    std::optional<op::Create> create{};  // of a put, until its last request is sent
    uint32_t fill_steps = 0;
    std::unique_ptr<Range> range{};
    Call* call = nullptr;
    uint32_t tag = 0;
    bool is_suspended = false;
  };

  static std::vector<std::byte> content(const Call& put) {
    std::vector<std::byte> bytes = whole_content(put.name, kBytes, put.number);
    std::memcpy(bytes.data(), &put.number, sizeof put.number);
    return bytes;
  }

  const Call& begin(Call call, Open open) {
    call.number = static_cast<uint32_t>(history_.calls.size());
    call.begin = now_();
    open.tag = cluster_.node(call.node).ask(open.request, open.session);
    open.call = &history_.calls.emplace_back(std::move(call));
    if (open.create) seal_if_due(open);
    return *open_.emplace_back(std::move(open)).call;
  }

  void seal_if_due(Open& open) {
    const Call& put = *open.call;
    WholeNode& node = cluster_.node(put.node);
    const FakeClients::Answer* const answer = node.answer(open.tag, open.session);
    if (answer == nullptr) return;
    const session::Completion created = answer->completion;
    const bool is_inline = std::holds_alternative<op::PutInline>(open.request);
    if (is_inline && created.outcome == session::Outcome::kNoRoom) {
      open.request = *open.create;
      open.tag = node.ask(open.request, open.session);
      return;
    }
    if (is_inline || created.outcome != session::Outcome::kOk) return open.create.reset();
    if (open.fill_steps-- > 0) return;
    node.fill(created.offset, content(put));
    open.request =
        op::Seal{{created.slot, created.generation}, open.create->timeout_ms, open.create->terms};
    open.tag = node.ask(open.request, open.session);
    open.create.reset();
  }

  // True: it has its answer.
  bool advance(Open& open) {
    Call& call = *open.call;
    WholeNode& node = cluster_.node(call.node);
    if (open.create && !node.is_frozen()) seal_if_due(open);
    const FakeClients::Answer* const answer = node.answer(open.tag, open.session);
    if (answer == nullptr || open.create) return false;
    call.outcome = answer->completion.outcome;
    call.detail = answer->detail;
    if (call.kind == Call::Kind::kGet) {
      take_view(node, *answer, !call.after && std::get<op::Get>(open.request).hints.if_exists,
                call);
    } else if (!call.is_ok()) {
      call.is_unknown = !call.is_read() && call.kind != Call::Kind::kDrain &&
                        answer->completion.effect == session::Effect::kUnknown;
    } else if (call.after) {
      call.version = answer->completion.version();
    } else if (call.kind == Call::Kind::kLookup) {
      take_version(node.clients.results.at({open.session, open.tag}), call);
    } else if (open.range) {
      take_range(node.range_lanes[0], *open.range, call);
    }
    const auto misses_fast = [](const auto& request) {
      if constexpr (requires { request.misses_fast; }) return request.misses_fast;
      return false;
    };
    if (call.is_called_absent && std::visit(misses_fast, open.request)) {
      call.is_called_absent = false;
      call.outcome = session::Outcome::kTimeout;
    }
    return true;
  }

  void take_view(WholeNode& node, const FakeClients::Answer& answer, bool if_exists, Call& get) {
    get.is_called_absent = if_exists && get.outcome == session::Outcome::kNotFound;
    if (!get.is_ok()) return;
    take_bytes(node.bytes(answer), get);
    const uint32_t tag =
        node.ask(op::ViewVersion{make_pin(answer.completion.slot, answer.completion.generation)});
    get.version = node.answer(tag)->completion.generation;
    if (get.after) get.version = answer.completion.version();
    node.clients.pins.erase({1, get.number});
    if (!node.is_frozen()) node.release(get.number);
  }
  static void take_version(std::span<const std::byte> result, Call& lookup) {
    session::VersionedPresence found;
    std::memcpy(static_cast<void*>(&found), result.data(), sizeof found);
    lookup.version = found.version;
    lookup.is_called_absent = found.presence.place == session::Place::kNowhere;
    if (found.presence.place == session::Place::kLost) lookup.outcome = session::Outcome::kLost;
  }
  void take_range(const session::RangeLane& lane, Range& range, Call& read) {
    range.batch.copy(lane, range.pieces);
    range.batch.take(lane.results, range.pieces);
    if (range.asked.status == OBJ_OK) return take_bytes(range.bytes, read);
    read.is_called_absent = range.asked.status == OBJ_ENOTFOUND;
    read.outcome = read.is_called_absent ? session::Outcome::kNotFound : session::Outcome::kTimeout;
  }
  void take_bytes(std::span<const std::byte> bytes, Call& read) {
    const uint32_t number = put_of(bytes);
    ASSERT_LT(number, history_.calls.size()) << call_text(read) << " read wrong bytes";
    Call& put = history_.calls[number];
    std::vector<std::byte> written = content(put);
    if (read.kind == Call::Kind::kRange) written.resize(bytes.size());
    ASSERT_TRUE(put.name == read.name && std::ranges::equal(bytes, written))
        << call_text(read) << " read wrong bytes";
    read.read = number;
    put.readers |= only(read.node);
  }

  WholeCluster& cluster_;
  History& history_;
  const std::function<Time()> now_;
  std::list<Open> open_;
};

}  // namespace obj::sim::history
