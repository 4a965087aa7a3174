// SPDX-License-Identifier: Apache-2.0
// node/put/create_service.hh -- creates objects for clients, and runs the admission queue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"
#include "node/get/get_service.hh"
#include "node/put/memory_governor.hh"
#include "node/write/writes.hh"

namespace obj {

// The one class that reacts to memory pressure. It retries the admission queue, sends tickets to
// the fallback file, and fails them when storage cannot make room. It hands each outcome to the
// ticket's listener: this class for a client, PullDriver for a pull, Restorer for a restore.
//
// Threads: the reactor thread.
class CreateService : private AdmissionListener, private Claimant {
 public:
  CreateService(NodeParts& parts, Readers& readers) : parts_(parts), readers_(readers) {}

  // There is a fallback file, and a create goes there after it has waited so long.
  void set_fallback_grace(uint64_t grace_ns) { fallback_grace_ns_ = grace_ns; }

  void create(RequestId request, const op::Create& create);
  void put(RequestId request, const op::PutInline& put, std::span<const std::byte> staging);
  void seal(RequestId request, const op::Seal& seal);
  void abort(RequestId request, const op::Abort& abort);
  // Sends no answer. It returns false if `request` is not a waiting create.
  bool cancel(RequestId request);
  void end_session(SessionId session);

  // Something waits for memory or for a release, or moves. Every part that allocates or deletes can
  // cause that, so Dispatcher looks in each iteration, and then calls advance().
  bool has_pressure() const {
    const Admission& admission = parts_.admission;
    return rescan_at_ns_ != kForeverNs || admission.waiting() > 0 || admission.needs_turn() ||
           parts_.gets->admission().waiting() > 0 || parts_.store.reaper().has_work() ||
           parts_.store.table().moving();
  }
  void advance();

  MemoryGovernor& governor() { return governor_; }
  const MemoryGovernor& governor() const { return governor_; }

 private:
  // While anything waits for views to be released, pins are scanned this often even if no client
  // rings, because a client can misbehave. See docs/internals/pin_protocol.md.
  static constexpr uint64_t kRescanNs = 10'000'000;

  // A create without an answer.
  struct Pending {
    enum class Wait : uint8_t {
      kRival,  // another client of this node is writing the name
      kTurn,
      kRoom,
    };

    RequestId request;
    CreateSpec spec;
    uint64_t began_ns;
    uint64_t deadline_ns;
    Access access;
    bool misses_fast;
    Wait wait = Wait::kRoom;
  };

  void start(const Pending& create);
  void submit(const Pending& create);
  [[nodiscard]] bool has_rival(const ObjectId& id) const;
  void wait(const Pending& create, Pending::Wait what);
  void retry_behind_rivals();
  Pending take(RequestId request);
  void forget(const Pending& create);
  // Claimant.
  void on_granted(RequestId request) override { submit(take(request)); }
  void on_refused(RequestId request) override { take(request); }

  // These return true if this node cannot take such a put. They have then answered the request.
  bool refuse_at_limit(RequestId request, const ObjectId& id);
  bool refuse(RequestId request, const AttributesRef& attributes);
  void on_admission(const CreateOutcome& outcome, uint64_t now_ns) override;
  void answer(const Pending& create, const CreateOutcome& outcome);
  CreateTicket ticket_of(RequestId request);
  void deliver_outcomes();
  void handle_no_room();
  void update_release_doorbell();

  NodeParts& parts_;
  MemoryGovernor governor_{parts_};
  Readers& readers_;
  Timer alarm_{parts_.timers};
  std::map<uint64_t, Pending> pending_;   // by the tag of its ticket
  std::vector<RequestId> behind_rivals_;  // the earliest first
  Timer rival_timer_{parts_.timers, [this](uint64_t /*now_ns*/) { retry_behind_rivals(); }};

  bool releases_wanted_ = false;             // what clients were told last
  uint64_t rescan_at_ns_ = kForeverNs;       // kForeverNs: nothing waits for a release
  uint64_t fallback_grace_ns_ = kForeverNs;  // kForeverNs: there is no fallback file
  uint64_t fallback_at_ns_ = 0;              // the next attempt to use the file
  std::vector<CreateOutcome> outcomes_;      // not delivered yet
};

}  // namespace obj
