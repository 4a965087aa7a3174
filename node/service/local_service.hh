// SPDX-License-Identifier: Apache-2.0
// node/service/local_service.hh -- what the node answers its local clients: decisions, no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "client/session/layout.hh"
#include "directory/limits.hh"
#include "node/service/call_turns.hh"
#include "node/base/cold_storage.hh"
#include "node/base/elsewhere.hh"
#include "node/service/operation.hh"
#include "node/service/prefetch_queue.hh"
#include "node/service/prefetches.hh"
#include "node/service/read_ahead.hh"
#include "node/service/restores_ahead.hh"
#include "node/service/waiters.hh"
#include "node/service/wishes.hh"
#include "store/admission.hh"
#include "store/object_store.hh"

namespace obj {

// Seam to the sessions: how an answer reaches a client. Implemented by SessionSet and by test
// fakes.
class Answers {
 public:
  virtual ~Answers() = default;

  // Sends one completion. `detail`: a sentence for people, or empty.
  // A session that is gone or is being ended swallows it.
  virtual void complete(SessionId session, const session::Completion& completion,
                        const std::string& detail) = 0;

  // Shows clients what complete() has sent; else they see it at the end of the turn.
  virtual void flush() {}

  // Stores a pin of `ref` into a cell of the session's segment, before the completion that tells
  // it.
  virtual void set_pin(SessionId session, uint32_t pin_cell, ObjectRef ref) = 0;

  // "pid 4711 (train.py)", for messages about who holds memory.
  virtual std::string describe(SessionId session) const = 0;
  // 0 if the session is gone.
  virtual int32_t pid(SessionId session) const = 0;
};

// Who asks.
struct Caller {
  SessionId session;
  bool read_only;
  // The session's staging blocks; the client may write them now.
  std::span<const std::byte> staging;
};

struct ServiceCounters {
  uint64_t puts = 0;  // inline
  uint64_t creates = 0;
  uint64_t seals = 0;
  uint64_t aborts = 0;
  uint64_t slow_gets = 0;  // those that came as a message
  uint64_t waits = 0;
  uint64_t deletes = 0;
  uint64_t out_of_memory = 0;
  uint64_t prefetches = 0;
  uint64_t pushes = 0;
  uint64_t remote_failures = 0;  // gets and waits that ended because a pull failed
  uint64_t spills = 0;           // asked for by name
  uint64_t restores = 0;         // gets and restores of what was in storage only
  uint64_t restore_failures = 0;
};

// What concerns objects of other nodes is in local_service_elsewhere.cc, what concerns those in
// storage in local_service_storage.cc, and what is brought before it is read in
// local_service_ahead.cc.
//
// Lifetime: everything passed to the constructor must outlive it.
// Threads:  the reactor thread.
class LocalService : public ElsewhereNews, public ColdStorageNews {
 public:
  LocalService(ObjectStore& store, Admission& admission, Readers& readers, Answers& answers,
               std::span<std::byte> arena);

  // The rest of the cluster. Before the first request; without it the node is alone.
  void set_elsewhere(Elsewhere& elsewhere) { elsewhere_ = &elsewhere; }
  // The node's storage. Before the first request; without it nothing is spilled.
  void set_storage(ColdStorage& storage) { storage_ = &storage; }

  // There is a fallback file: creates may go there after they have waited so long. Before the first
  // request.
  void set_fallback_grace(uint64_t grace_ns) { fallback_grace_ns_ = grace_ns; }

  // Carries out one checked request. Every operation but Cancel gets exactly one completion, now or
  // later, unless its session ends first.
  // REQUIRES: `tag` names no other operation of the session in flight.
  void handle(const Caller& caller, uint32_t tag, const Operation& operation, uint64_t now_ns);

  // The session is gone, and Readers no longer shows its pins.
  void end_session(SessionId session);

  // A client rang: it may have released something.
  void on_bell() { relief_ = true; }

  // Does what is due: expired waits, waiting creates, withdrawn objects. Call it after each batch
  // of requests and at next_deadline_ns().
  void advance(uint64_t now_ns);
  uint64_t next_deadline_ns() const;

  // ElsewhereNews.
  void on_pulled(const Placement& placement) override { announce_sealed(placement); }
  void on_pulled_batch() override { answers_.flush(); }
  void on_bundle_done(BundleId bundle, uint64_t now_ns) override;
  void on_bundle_failed(BundleId bundle, std::span<const PullFailure> failures,
                        uint64_t now_ns) override;
  void on_damaged_elsewhere(const ObjectId& id, const std::string& why) override;
  void on_deleted(const ObjectId& id, bool was_cold) override;
  void on_bundle_parted(BundleId bundle, BundleId part, std::span<const ObjectId> ids) override;
  void on_relief() override { relief_ = true; }
  void on_expected(ObjectRef copy) override { read_ahead_.add(copy, now_ns_); }
  void on_freed(QuestionTag tag, const Result<uint32_t>& holders, const std::string& why) override;
  void on_pushed(QuestionTag tag, const Result<void>& result, const std::string& why) override;
  bool on_push(const ObjectId& id, uint64_t now_ns) override;

  // ColdStorageNews.
  void on_restored(const Placement& placement) override;
  void on_restore_failed(const ObjectId& id, const Error& error, const std::string& why) override;
  void on_left_to_others(const ObjectId& id) override;
  void on_turned_up(const ObjectId& id) override;
  void on_spilled(QuestionTag tag, const Result<void>& result, const std::string& why) override;
  void on_storage_relief() override { relief_ = true; }

  const ServiceCounters& counters() const { return counters_; }
  size_t waiting_creates() const { return admission_.waiting(); }
  size_t waiting_gets() const { return waiters_.size(); }
  size_t waiting_gets(SessionId session) const { return waiters_.size(session); }

 private:
  // While anything waits for pins to go, look again this often even if nobody rings: a client need
  // not be well-behaved (docs/internals/pin_protocol.md).
  static constexpr uint64_t kRescanNs = 10'000'000;
  // Ids that prefetches want of other nodes at once, whoever asked: each takes a subscription that
  // somebody's get may need.
  static constexpr size_t kPrefetchedMax = directory::kSubscriptionsMax / 2;
  // What somebody polled or ran out of time for is wanted until he will have asked again. Else the
  // next one would begin with the object's first byte, and a loop of them never have the last.
  static constexpr uint64_t kPolledWantedNs = 1'000'000'000;
  // Likewise what obj_wait() left over, since it had enough; not beyond its time.
  static constexpr uint64_t kLeftOverWantedNs = 10'000'000'000;
  static constexpr const char* kAlone = "this objd is alone: it has no `listen` address";

  void on(const Caller& caller, uint32_t tag, const op::Create& create);
  void on(const Caller& caller, uint32_t tag, const op::PutInline& put);
  void on(const Caller& caller, uint32_t tag, const op::Seal& seal);
  void on(const Caller& caller, uint32_t tag, const op::Abort& abort);
  void on(const Caller& caller, uint32_t tag, const op::Get& get);
  void on(const Caller& caller, uint32_t tag, const op::Wait& wait);
  void on(const Caller& caller, uint32_t tag, const op::Delete& del);
  void on(const Caller& caller, uint32_t tag, const op::Pin& pin);
  void on(const Caller& caller, uint32_t tag, const op::Unpin& unpin);
  void on(const Caller& caller, uint32_t tag, const op::Stat& stat);
  void on(const Caller& caller, uint32_t tag, const op::Cancel& cancel);
  void on(const Caller& caller, uint32_t tag, const op::Prefetch& prefetch);
  void on(const Caller& caller, uint32_t tag, const op::Push& push);
  void on(const Caller& caller, uint32_t tag, const op::Spill& spill);
  void on(const Caller& caller, uint32_t tag, const op::Restore& restore);

  struct AskedStat {
    SessionId session;
    uint32_t tag;
    ObjectId id;
  };
  void answer_stats();
  void answer_stat(const AskedStat& asked, const std::optional<ObjectDescription>& description);

  void begin_call();
  void get_or_wait(const Waiter& waiter, PullClass pull_class);
  void grant(const Waiter& waiter, const Placement& placement);
  void expire(const Waiter& waiter);
  void expire_here(const Waiter& waiter);
  void announce_sealed(const Placement& sealed);
  void conclude(SessionId session, uint32_t tag, session::Outcome outcome,
                const std::string& detail);

  // Storage.
  bool is_in_storage(const ObjectId& id) const;
  bool waits_for_storage(std::span<const Waiter> call) const;
  bool refuse_too_large(std::vector<Waiter>& call, uint64_t bytes);
  bool must_take_turns(std::span<const Waiter> call);
  uint64_t bytes_of(std::span<const Waiter> call);
  void give_turns();
  void have_in_memory(const Waiter& waiter);
  void wait_for_storage(const Waiter& waiter);
  void expire_in_storage(const Waiter& waiter);
  std::string why_no_room(const ObjectId& id) const;
  void fail_due(session::Outcome outcome, const std::string& why);
  void wait_for_others(std::span<Waiter> waiters);
  void relieve_creates();
  bool use_fallback(bool is_hopeless);

  // Other nodes.
  void wish(const Waiter& waiter, PullClass pull_class);
  void request_draft();
  void request(const Wishes::Draft& draft);
  void fail_wish(const Wish& wish, session::Outcome outcome, const std::string& why);
  void no_longer_waits(const Waiter& waiter, uint64_t wanted_until_ns = 0);
  void end_wishes(SessionId session);
  bool is_prefetch_over(BundleId bundle);
  void expire_remote(const Waiter& waiter);

  // Ahead of readers.
  void bring_ahead();
  bool may_want_more();
  void end_prefetch(BundleId bundle);
  bool restore_ahead();
  bool has_room_ahead(uint64_t bytes) const;
  uint64_t next_ahead_ns() const;

  void answer_create(const CreateOutcome& outcome);
  void answer(SessionId session, uint32_t tag, session::Outcome outcome);
  void answer(SessionId session, uint32_t tag, const Result<void>& result);
  // A sentence. Looked up once a turn, since that reads all pins and many may run out of time at
  // once.
  const std::string& who_holds_the_memory();
  std::string name_holders();
  // Clients ring after a release only while a create waits, since that makes each of their releases
  // 30 times slower. What is deleted and still viewed is looked after by time alone.
  void update_release_bell();

  ObjectStore& store_;
  Readers& readers_;
  Answers& answers_;
  std::span<std::byte> arena_;
  Admission& admission_;
  Elsewhere* elsewhere_ = nullptr;  // null: this node is alone
  ColdStorage* storage_ = nullptr;  // null: there is none
  Waiters waiters_;
  Wishes wishes_;
  PrefetchQueue prefetch_queue_;
  Prefetches prefetches_;
  uint64_t prefetched_at_ns_ = 0;  // when one of them began or ended last
  RestoresAhead restores_ahead_;
  ReadAhead read_ahead_;
  std::vector<Waiter> call_;  // the gets of one call, so far
  CallTurns turns_;
  std::vector<AskedStat> stats_;  // of this turn
  ServiceCounters counters_;
  uint64_t now_ns_ = 0;  // of the request being handled

  bool relief_ = false;                      // memory may have come back since the last advance()
  bool releases_wanted_ = false;             // what clients were told last
  uint64_t rescan_at_ns_ = kForeverNs;       // kForeverNs: nothing waits for pins to go
  uint64_t fallback_grace_ns_ = kForeverNs;  // kForeverNs: there is no fallback file
  uint64_t fallback_at_ns_ = 0;              // when it is worth a try again
  std::string holders_;                      // what name_holders() said in this turn
  std::vector<Waiter> due_;                  // scratch
  std::vector<CreateOutcome> outcomes_;      // scratch
  std::vector<BundleId> unwanted_;           // scratch
};

}  // namespace obj
