// SPDX-License-Identifier: Apache-2.0
// node/write/writes.hh -- takes each put, replace and delete of this node's clients to its answer.
// See docs/internals/writes.md.
//
//   InLine --> Queued --> Sent --> Waiting --+--> Early --> the turn is used, or given back
//                ^                           |
//                |                           +-----------------> Decided --> answer
//                |                           |                    ^   '--> Repairing --> answer
//                |                           '--> Staging --------'
//                '--------------------------------------'  a new connection, kAgain, kInherit
//
// A write has had no effect before Decided, and fails cleanly. From there on Holdership sees it
// through, even if its call has ended. A node that is alone gives itself the verdicts.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/loop/timer_queue.hh"
#include "node/write/write.hh"

namespace obj {

// The writes of one name run one after the other, in the order of their requests.
//
// Threads: the reactor thread.
class Writes {
 public:
  using PutName = directory::PutName;
  using Claim = Write::Claim;
  using Verdict = Write::Verdict;

  // A write waits so long for a leader or a silent node whatever its timeout, to outlast a
  // failover.
  static constexpr uint64_t kLeastNs = 5'000'000'000;

  explicit Writes(NodeParts& parts) : parts_(parts) {}
  Writes(const Writes&) = delete;
  Writes& operator=(const Writes&) = delete;
  ~Writes();

  // ---- requests --------------------------------------------------------------------------------

  // An object with these attributes has been created.
  void expect(const AttributesRef& attributes) {
    may_have_staged_ |= attributes->is_replacing || attributes->is_durable;
  }
  // Ends every put and seal, now or later.
  void add(const FilledPut& filled) {
    // A node that is alone has every turn.
    const bool is_free = parts_.cluster == nullptr && !may_have_staged_ && !filled.terms.is_file();
    is_free ? (void)seal(filled.request, filled.ref) : add_write(filled);
  }
  void remove(RequestId request, const ObjectId& id, const Access& access,
              const session::PutTerms& terms = {});
  // Deletes the put everywhere, unless another one has its name, and then tells Lifetimes.
  // REQUIRES: this node is in a cluster.
  void remove_put(const PutName& put);
  // Asks whether the name is free. A function of the claimant follows, never from inside this call.
  void claim_early(Claim claim, Claimant& claimant, RequestId request, uint64_t deadline_ns,
                   bool misses_fast);
  // Claims the name for a put that a reader expects, so that its seal needs no round trip.
  void claim_expected(const ObjectId& id, ScopeId scope);
  // A put of the name into that scope may be sealed now.
  [[nodiscard]] bool has_turn(const ObjectId& id, ScopeId scope) const;
  // Ends the early claim of the name, if this node has it. Its claimant is not called.
  void give_back(const ObjectId& id, const std::optional<RequestId>& create = std::nullopt);
  // A client's write of the name has not ended, so the name may be about to be taken or freed.
  [[nodiscard]] bool is_open(const ObjectId& id) const { return !lines_.empty() && has_open(id); }
  // The same, but with a `scope` only for a put into that scope.
  [[nodiscard]] bool is_open(const ObjectId& id, ScopeId scope) const;
  [[nodiscard]] uint64_t oldest_began_ns() const;
  // The reason for which the writes of a node that is alone wait may have ended.
  void look_again() { look_by(0); }
  [[nodiscard]] bool is_deleting(const ObjectId& id) const {
    const Write* const write = first(id);
    return write != nullptr && write->claim.is_delete();
  }
  [[nodiscard]] bool has_follower(const ObjectId& id) const {
    const Write* const write = first(id);
    return write != nullptr && write->next;
  }
  // The bytes of the filled puts that nobody can read yet. A scope's quota counts them.
  [[nodiscard]] uint64_t unpublished_bytes(ScopeId scope) const;

  // ---- ends from outside -----------------------------------------------------------------------

  // An unknown request is ignored, and so is a delete.
  void cancel(RequestId request);
  // The session's deletes and decided writes go on.
  void end_session(SessionId session);
  // Its puts that are not decided fail.
  void on_scope_ended(ScopeId scope);
  // The node stops.
  void fail_undecided_puts();
  // The write has had no effect and no version, so a successor can repeat its request.
  bool can_repeat(RequestId request);
  // Forgets such a write. Its object stays unsealed, unless the request has brought the bytes.
  void take_back(RequestId request, bool is_inline);
  // Answers all other writes, and gives the early turns back.
  void give_up_unrepeatable();
  void give_back_all();

  // ---- for WriteLink ---------------------------------------------------------------------------

  [[nodiscard]] bool has_claims() const { return !queue_.empty() && in_flight_.empty(); }
  directory::writes::Claims take_claims();
  // False: no batch is in flight.
  bool on_answers(const directory::writes::Answers& answers);
  void on_verdict(const Verdict& verdict);
  void on_new_connection();
  // About the replicas of a put: any number of shortages, and then the result.
  void on_replicas(const replication::Answer& answer);
  // The leader has admitted this node. It forgets a node's requests with its connection.
  void on_admitted();

  // ---- for Holdership and StagedPuts -----------------------------------------------------------

  void on_stored(const PutName& put, const Result<void>& result, const std::string& why);
  void on_decided(const PutName& put);
  // A call on this node has begun that decided write.
  [[nodiscard]] bool has_call(const PutName& put) const {
    return find(put, Write::Stage::kDecided) != nullptr;
  }
  // `object` is null for a delete.
  void on_finished(const PutName& put, const Placement* object, bool has_replicas);
  // The write will never be finished on this node.
  void on_dropped(const PutName& put);

 private:
  using Stage = Write::Stage;

  void add_write(const FilledPut& filled);
  bool seal(RequestId request, ObjectRef ref);
  void seal_in_turn(const Write& write);
  void enqueue(Write write);
  void begin(Write& write);
  void end(Write& write);
  void count(Write& write, bool counts);

  [[nodiscard]] Write* first(const ObjectId& id) const;
  [[nodiscard]] Write* find(const PutName& put, Stage stage) const;
  Write* find(RequestId request);
  [[nodiscard]] bool has_open(const ObjectId& id) const;
  void for_each(const std::function<void(Write&)>& visit);

  void follow(Write& write, const Verdict& verdict);
  void hold_early(Write& write);
  void go_ahead(Write& write, Verdict::Kind kind);
  [[nodiscard]] std::optional<WriteFailure> find_objection(const Write& write) const;
  [[nodiscard]] Verdict judge_alone(const Write& write) const;
  void inherit_from(Write& write, Version basis, const AttributesRef& old);
  void set_attributes(Write& write, const AttributesRef& attributes);
  void take_version(Write& write);
  [[nodiscard]] uint32_t choose_origin(const Write& write, const Placement& object) const;
  void publish_alone(Write& write);
  void delete_alone(Write& write);
  void begin_again(Write& write);

  void look_by(uint64_t due_ns);
  void review();
  void check(Write& write);
  [[nodiscard]] bool must_give_up(const Write& write) const;
  void refuse(Write& write, const Verdict& verdict);
  void fail(Write& write, const WriteFailure& failure);
  void decline(Write& write) const;
  void doubt(Write& write, const std::string& why) const;

  NodeParts& parts_;
  // The first write of each name.
  FlatMap<ObjectId, std::unique_ptr<Write>, SeededIdHash> lines_{0, SeededIdHash::random()};
  std::vector<ObjectId> queue_;      // some are no longer queued
  std::vector<ObjectId> in_flight_;  // in the order of the batch
  FlatMap<ScopeId, uint64_t> unpublished_bytes_;
  bool may_have_staged_ = false;  // until then, a node that is alone saves a look at the object
  uint64_t review_ns_ = kForeverNs;
  Timer timer_{parts_.timers, [this](uint64_t /*now_ns*/) { review(); }};
};

}  // namespace obj
