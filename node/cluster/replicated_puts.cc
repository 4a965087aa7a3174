// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/replicated_puts.hh"

#include <algorithm>
#include <vector>

namespace obj {
namespace {

using replication::Verdict;
using session::Outcome;

// With kLeastNs this stays below the 10 s that libobj waits beyond a put's deadline.
constexpr uint64_t kCleanUpNs = 3'000'000'000;
// A directory restarts, or a node fails over, within this time.
constexpr uint64_t kDisconnectedPutNs = 10'000'000'000;

std::pair<Outcome, std::string> put_failure(const replication::Answer& answer) {
  const std::string wanted = std::to_string(answer.wanted) + " replicas were asked for, but ";
  const std::string possible =
      std::to_string(answer.possible) + (answer.possible == 1 ? " node" : " nodes");
  switch (answer.verdict) {
    case Verdict::kTooFewNodes:
      return {Outcome::kUnavailable,
              wanted + "the cluster has only " + possible +
                  " that can take one: start more nodes or ask for fewer (see `objctl nodes`)"};
    case Verdict::kNoRoom:
      return {Outcome::kOutOfMemory, wanted + "only " + possible + " had room for one"};
    case Verdict::kCopyFailed:
      return {Outcome::kUnavailable, wanted + "node " + std::to_string(answer.node) +
                                         " could not fetch a copy (see its log), and no other "
                                         "node can take its place"};
    case Verdict::kDamaged:
      return {Outcome::kUnavailable, "its record in this node's storage is damaged"};
    case Verdict::kOtherPut: return {Outcome::kExists, "another node has put this id"};
    case Verdict::kUnknown:
    case Verdict::kSecured: break;
  }
  return {Outcome::kUnavailable, "the directory did not record the object: its table may be full"};
}

}  // namespace

void ReplicatedPuts::add(const Placement& object, uint64_t key, uint64_t deadline_ns,
                         uint64_t now_ns, Replicator::PutDone done) {
  const Name name(object.id, shape_of(object, parts_.self).origin);
  if (puts_.empty()) check_at_ns_ = now_ns + ReconcilerLink::kCheckEveryNs;
  puts_.emplace(name, Put{.key = key,
                          .replicas = object.attributes->replicas,
                          .deadline_ns = std::max(deadline_ns, now_ns + kLeastNs),
                          .connected_ns = now_ns,
                          .done = std::move(done)});
  request(name, false);
}

void ReplicatedPuts::cancel(uint64_t key) {
  for (auto& [name, put] : puts_) {
    if (put.key != key) continue;
    put.is_cancelled = true;
    check_at_ns_ = 0;
  }
}

void ReplicatedPuts::on_answer(const replication::Answer& answer) {
  const Name name(answer.id, answer.origin);
  const auto found = puts_.find(name);
  if (found == puts_.end() || found->second.outcome != Outcome::kOk) return;
  if (answer.verdict == Verdict::kSecured) return finish(name);
  if (held_origin(parts_, name.first) != name.second) return check(name);
  auto [outcome, why] = put_failure(answer);
  fail(name, outcome, std::move(why));
}

void ReplicatedPuts::on_reconnected() {
  for (const auto& [name, put] : puts_) {
    if (put.outcome == Outcome::kOk) request(name, false);
  }
}

void ReplicatedPuts::step() {
  if (now_ns_ < next_step_ns()) return;
  check_at_ns_ = now_ns_ + ReconcilerLink::kCheckEveryNs;
  for (auto next = puts_.begin(); next != puts_.end();) check(Name(next++->first));
}

void ReplicatedPuts::check(const Name& name) {
  Put& put = puts_.at(name);
  if (link_.is_connected()) put.connected_ns = now_ns_;
  const bool is_late = now_ns_ >= put.deadline_ns;
  if (put.outcome != Outcome::kOk) {
    if (is_late) finish(name, false);
  } else if (held_origin(parts_, name.first) != name.second) {
    request(name, true);
    finish(name);
  } else if (put.is_cancelled) {
    fail(name, Outcome::kCancelled, "");
  } else if (!link_.is_connected() &&
             (is_late || now_ns_ >= put.connected_ns + kDisconnectedPutNs)) {
    fail(name, Outcome::kUnavailable, "its replicas need the directory, which is unreachable");
  } else if (is_late) {
    fail(name, Outcome::kTimeout,
         "its " + std::to_string(put.replicas) + " replicas were not complete: allow more time");
  }
}

void ReplicatedPuts::fail(const Name& name, Outcome outcome, std::string why) {
  Put& put = puts_.at(name);
  put.outcome = outcome;
  put.why = std::move(why);
  put.deadline_ns = now_ns_ + kCleanUpNs;
  request(name, true);
  parts_.listeners.deletes.delete_here(name.first, DeleteListener::Scope::kMemoryAndStorage);
  delete_elsewhere(name);
}

// A delete would also remove an earlier put of the id on another node. But while the directory
// shows that put, no node can have copied this one.
void ReplicatedPuts::delete_elsewhere(const Name& name) {
  const auto on_deleted = [this, name](const Result<void>& result, const std::string&) {
    finish(name, result.has_value());
  };
  const auto on_located = [this, name, on_deleted](const Result<directory::Located>& located) {
    if (!located && located.error().code != ErrorCode::kNotFound) return finish(name, false);
    const bool is_put_again = held_origin(parts_, name.first).has_value();
    if (is_put_again || (located && located->shape.origin != name.second)) return finish(name);
    if (!cluster_.remove(name.first, parts_.store.clock().stamp(), {}, now_ns_, on_deleted))
      finish(name, false);
  };
  if (!queries_.locate(name.first, now_ns_ + kCleanUpNs, on_located)) finish(name, false);
}

void ReplicatedPuts::finish(const Name& name, bool is_clean) {
  const auto ended = puts_.extract(name);
  if (ended.empty()) return;
  const Put& put = ended.mapped();
  put.done(put.outcome,
           is_clean ? put.why : put.why + "; other nodes may have copies: delete the object");
}

void ReplicatedPuts::request(const Name& name, bool is_withdrawn) {
  link_.send(
      replication::Request{name.first, name.second, replication::Purpose::kPut, is_withdrawn});
}

}  // namespace obj
