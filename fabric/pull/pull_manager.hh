// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull_manager.hh -- locates the objects that calls want, and pulls those that they
// are admitted for. Pure. See docs/internals/reads.md.
//
// An object has one subscription and one pull, however many calls want it. The manager has no
// memory budget: CallAdmission decides which wants are pulling.
//
// The driver reports what happened (on_...), then calls advance() and carries out the actions, in
// order. Events of one batch cost little; decisions are made in advance().
//
// Lifetime: no action refers to the manager; it may be destroyed at any time by a driver that knows
//           that no posted read is in flight. The listener must outlive it.
// Threads:  the reactor thread.
// Limits:   kObjectsMax wanted at once; three quarters of it for waits, half for prefetches.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/containers/id_table.hh"
#include "base/result.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/pull/pull_options.hh"
#include "fabric/pull/pull_runner.hh"
#include "fabric/pull/wanted_object.hh"

namespace obj {

// Keeps objects for reuse, so that a steady stream of them allocates nothing.
// An object comes back as it was given, with the capacity of its vectors. The caller resets it.
template <class T, size_t kCountMax>
class Spares {
 public:
  std::unique_ptr<T> take() {
    if (spares_.empty()) return std::make_unique<T>();
    std::unique_ptr<T> spare = std::move(spares_.back());
    spares_.pop_back();
    return spare;
  }

  void give(std::unique_ptr<T> spare) {
    if (spares_.size() < kCountMax) spares_.push_back(std::move(spare));
  }

 private:
  std::vector<std::unique_ptr<T>> spares_;
};

// Limits how many pulls begin in one turn of the loop. If all pulls of a large call began at once,
// the node would do nothing else, and the source would idle until the last one had its memory.
// Calls with the same time belong to the same turn.
class StartQueue {
 public:
  // REQUIRES: at_once > 0.
  explicit StartQueue(uint32_t at_once) : at_once_(at_once) {}

  // True: its pull may begin, before those that wait. Else it waits. What was taken out in this
  // turn does not count against it: a newcomer may be known only after that.
  bool admit(const ObjectId& id, PullClass pull_class, uint64_t now_ns) {
    note_time(now_ns);
    if (begun_ >= at_once_ + std::min(taken_, at_once_)) {
      add(id, pull_class);
      return false;
    }
    begun_++;
    return true;
  }

  void add(const ObjectId& id, PullClass pull_class) {
    waiting_[pull_class].push_back(id);
    size_++;
  }

  // Takes out the oldest of the most urgent class, if the turn has room: admit() will let it begin.
  // It may be unwanted by now, or have begun.
  std::optional<ObjectId> take_due(uint64_t now_ns) {
    note_time(now_ns);
    if (begun_ >= at_once_) return std::nullopt;
    for (Line& line : waiting_.values) {
      if (line.empty()) continue;
      const ObjectId id = line.front();
      line.pop_front();
      size_--;
      taken_++;
      return id;
    }
    return std::nullopt;
  }

  bool empty() const { return size_ == 0; }
  uint64_t next_deadline_ns() const { return size_ == 0 ? kForeverNs : turn_ns_ + 1; }

 private:
  using Line = std::deque<ObjectId>;

  void note_time(uint64_t now_ns) {
    if (now_ns != turn_ns_) begun_ = taken_ = 0;
    turn_ns_ = now_ns;
  }

  const uint32_t at_once_;
  uint64_t turn_ns_ = 0;
  uint32_t begun_ = 0;  // in that turn
  uint32_t taken_ = 0;  // likewise
  PerClass<Line> waiting_;
  size_t size_ = 0;
};

class PullManager final : private PullListener {
 public:
  static constexpr size_t kObjectsMax = 1u << 20;
  // The death of a node concerns every wanted object. One turn looks at about so many.
  static constexpr size_t kSliceObjects = 1024;

  // `seed`: for jitter and the choice among many sources; different on each node.
  PullManager(const PullOptions& options, WantListener& listener, uint64_t seed);
  const PullOptions& options() const { return options_; }
  ~PullManager() override {
    objects_.for_each([](WantedObject& object) { delete &object; });
  }

  // ---- requests --------------------------------------------------------------------------------
  // Links the want, and locates its object. Returns the object's extent if that is known already,
  // else 0. kLimit: too many objects are wanted.
  // REQUIRES: the want is not linked, and the object is not sealed on this node.
  Result<uint64_t> want(Want& want, const ObjectId& id, uint64_t now_ns);
  // An object is pulled while any of its wants is pulling. REQUIRES, for both: it is linked.
  void set_pulling(Want& want, bool is_pulling);
  void drop(Want& want);
  // Unlinks all wants without telling the listener, and asks for the completion of all reads.
  void stop(uint64_t now_ns);

  // ---- what is the case ------------------------------------------------------------------------
  // The directory's word on a subscribed object; without this node's own copies. Others: ignored.
  void on_located(const ObjectId& id, ObjectRecord record, uint64_t now_ns) {
    if (WantedObject* const object = find_to_locate(id, now_ns))
      on_located(*object, record, now_ns);
  }
  // The same in two steps. The second leaves any value in `record`, for its capacity. While the
  // object has neither a shape nor a pull, the driver may fill `object.record` and pass that.
  WantedObject* find_to_locate(const ObjectId& id, uint64_t now_ns) {
    WantedObject* const object = find_wanted(id);
    if (object != nullptr && !deaths_.empty()) apply_deaths(*object, now_ns);
    return object;
  }
  void on_located(WantedObject& object, ObjectRecord& record, uint64_t now_ns);
  // Whether the object's pull is of a put that the record replaces, and finish_replaced() has not
  // been called for it.
  // The pull goes on for the wants that `takes` accepts and that it had begun to serve. Other wants
  // wait for the next pull. REQUIRES: it has a pull that is not finishing, and on_located()
  // follows.
  void finish_replaced(WantedObject& object, const std::function<bool(const Want&)>& takes,
                       uint64_t now_ns);
  // Sealed in this node's memory, whoever brought it. Not wanted: ignored.
  void on_local(const ObjectId& id);
  // The directory declared this life of the node dead. One that was only stopped comes back: then
  // records name it again.
  void on_node_down(SourceNode node, uint64_t now_ns);

  // Bytes per second of all pulls to this node, or of one class; 0: no limit.
  void set_pull_bandwidth(uint64_t bytes_per_s, uint64_t now_ns) {
    has_news_ = true;
    runner_.scheduler().set_bandwidth(bytes_per_s, now_ns);
  }
  void set_pull_bandwidth(PullClass pull_class, uint64_t bytes_per_s, uint64_t now_ns) {
    has_news_ = true;
    runner_.scheduler().set_bandwidth(pull_class, bytes_per_s, now_ns);
  }
  ReadScheduler& scheduler() { return runner_.scheduler(); }
  FailedPaths& failed_paths() { return runner_.failed_paths(); }

  // ---- answers to actions ----------------------------------------------------------------------
  // REQUIRES: not answered before. Ignored if the pull has ended: its Release follows.
  void on_granted(PullKey pull, uint64_t destination_offset, uint64_t now_ns) {
    if (!runner_.on_granted(pull, destination_offset, now_ns)) has_news_ = true;
  }
  void on_refused(PullKey pull, const Error& error, uint64_t now_ns) {
    has_news_ = true;
    runner_.on_refused(pull, error, now_ns);
  }
  // It was deleted while it was pulled. Who wants it waits for another put, or for a pull anew.
  void on_seal_failed(const ObjectId& id);
  // REQUIRES: `ticket` was posted and not completed.
  CompletedPart on_read_done(ReadTicket ticket, const Result<ReadProof>& result, uint64_t now_ns) {
    const CompletedPart part = runner_.on_read_done(ticket, result, now_ns);
    if (!part.was_single) has_news_ = true;
    return part;
  }
  CompletedPart on_check_done(ReadTicket ticket, const Result<SlotSighting>& result,
                              uint64_t now_ns) {
    has_news_ = true;
    return runner_.on_check_done(ticket, result, now_ns);
  }

  // ---- decisions -------------------------------------------------------------------------------
  // Takes the memory of pulls whose sources have delivered nothing for stall_ms: always if they
  // have nothing to lose, and else if `is_memory_wanted`. Their objects count as not located until
  // a source answers. Looks at every pull, so call it a few times a second.
  void park_stalled(bool is_memory_wanted, uint64_t now_ns);
  // Appends what must be done now. Call it after events, and at next_deadline_ns().
  void advance(uint64_t now_ns, std::vector<PullAction>& out);
  // Some events lead straight to an action. This hands those out, without advance()'s decisions.
  // REQUIRES: `out` is empty, and has_news() is false.
  void take_actions(std::vector<PullAction>& out) { out.swap(actions_); }
  bool has_actions() const { return !actions_.empty(); }
  // False: advance() has nothing to decide before next_deadline_ns().
  bool has_news() const { return has_news_; }
  uint64_t next_deadline_ns() const;
  // Whether the listener has heard on_located() since the last call of this.
  bool take_located() { return std::exchange(has_located_, false); }

  // ---- looking at it ---------------------------------------------------------------------------
  uint64_t in_flight_bytes() const { return runner_.in_flight_bytes(); }
  size_t wanted_objects() const { return objects_.size(); }
  // Null if no call wants it. Valid until the driver's next other call.
  WantedObject* find_wanted(const ObjectId& id) const {
    WantedObject* const object = objects_.find(id);
    return object != nullptr && object->wants != nullptr ? object : nullptr;
  }
  // Its only read is posted, and nothing has gone wrong so far.
  bool is_single_read(const WantedObject& object) const {
    return runner_.is_single_read(object.pull);
  }
  // What last went wrong in the object's pull, or null. Valid until the driver's next other call.
  const PullFailure* last_cause(const ObjectId& id) const {
    const WantedObject* const object = objects_.find(id);
    return object != nullptr ? runner_.last_cause(object->pull) : nullptr;
  }
  PullProgress progress(const ObjectId& id) const {
    const WantedObject* const object = objects_.find(id);
    return object != nullptr ? runner_.progress(object->pull) : PullProgress{};
  }
  // REQUIRES: it has a pull.
  const ObjectShape& pulled_shape(const WantedObject& object) const {
    return runner_.shape(object.pull);
  }
  // Its pull is of a put that was replaced.
  bool is_finishing(const WantedObject& object) const {
    return object.pull != kNoPull && runner_.is_outdated(object.pull);
  }
  size_t running_pulls() const { return runner_.size(); }
  std::vector<TransferDescription> transfers(uint64_t now_ns) { return runner_.transfers(now_ns); }
  // Aborts the process if any account differs from the same counted anew. For tests; slow.
  void check_invariants();

 private:
  struct Death {
    SourceNode node;
    uint64_t at_ns;
  };
  struct Expiry {
    uint64_t at_ns;
    ObjectId id;
  };
  struct Failure {
    PullFailure why;
    bool is_for_all;  // false: only for the wants that are pulling
  };

  void unlink(Want& want);
  void erase(WantedObject& object);
  void tell_failures();

  // What is known of objects.
  bool is_plausible(const ObjectShape& shape) const;
  void keep_usable(const ObjectId& id, ObjectRecord& record) const;
  void follow_record(WantedObject& object, uint64_t now_ns);
  void update_located(WantedObject& object, bool has_new_holders = false);
  static void note_holders(WantedObject& object, uint64_t now_ns);

  // Deaths.
  uint64_t next_slice_ns() const;
  void run_slice(uint64_t now_ns);
  void apply_deaths(WantedObject& object, uint64_t now_ns);
  void forget_node(WantedObject& object, const Death& death, uint64_t now_ns);
  void expire_if_orphaned(WantedObject& object, uint64_t now_ns);

  // Whether an object has a pull follows from its wants and its record.
  void mark(WantedObject& object) {
    has_news_ = true;
    if (!std::exchange(object.unsettled, true)) unsettled_.push_back(&object);
  }
  void settle_marked(uint64_t now_ns);
  void start_waiting(uint64_t now_ns);
  void settle(WantedObject& object, uint64_t now_ns);
  void start_pull(WantedObject& object, uint64_t now_ns);
  void settle_pull(WantedObject& object, uint64_t now_ns);

  void on_pull_ended(WantedObject& object) override;
  void on_pull_failed(const WantedObject& object, const PullFailure& failure) override {
    failures_.push_back({failure, object.is_stalled});
  }

  const PullOptions options_;
  WantListener& listener_;
  const uint64_t choice_seed_;
  bool has_news_ = false;
  bool has_located_ = false;

  IdTable<WantedObject> objects_;  // owns them
  Spares<WantedObject, 8192> spares_;
  StartQueue starts_;
  std::vector<WantedObject*> unsettled_;
  std::vector<Failure> failures_;  // since advance()

  uint64_t death_count_ = 0;
  std::vector<Death> deaths_;  // the latest, until every object has seen them
  size_t sweep_cursor_ = 0;    // in objects_
  size_t swept_deaths_ = 0;  // the first of deaths_, which all objects before the cursor have seen
  uint64_t sliced_at_ns_ = 0;
  std::deque<Expiry> expiries_;  // by time, since the grace period is the same for all

  std::vector<PullAction> actions_;  // decided, not yet handed out
  PullRunner runner_;
};

// The sources to use of a record that may name thousands: at most `count_max`, whole copies first
// up to half of them, since without one a set of partial copies might wait for one another; which
// ones depends on `seed`, so that many readers do not all choose the same.
std::vector<Source> choose_sources(std::vector<Source> sources, uint64_t transfer_bytes,
                                   size_t count_max, uint64_t seed);

}  // namespace obj
