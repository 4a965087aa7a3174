// SPDX-License-Identifier: Apache-2.0
// store/room/admission.hh -- creates that lack memory wait here, in order, until room or their
// deadline.
//
// Pure: the clock is passed in, and nothing polls: retry() is called when memory may have come
// back.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "store/object_store.hh"
#include "store/room/memory_budget.hh"

namespace obj {

class AdmissionListener;

// Names one create: who hears of its outcome, and that listener's number for it.
struct CreateTicket {
  AdmissionListener* listener;
  uint64_t tag;

  friend bool operator==(const CreateTicket&, const CreateTicket&) = default;
};

struct CreateOutcome {
  CreateTicket ticket;
  Result<Placement> result;
};

// The queue never calls a listener itself. Its driver does, with the outcomes that it got back.
class AdmissionListener {
 public:
  virtual ~AdmissionListener() = default;
  virtual void on_admission(const CreateOutcome& outcome, uint64_t now_ns) = 0;
};

// First come first served: a create that would fit still waits behind one that does not, so that a
// large one cannot starve. But one that waits for what others hold could then keep everybody from
// creating anything for as long as they hold it. So while it does, the others pass it, but for the
// first tenth of each second of its wait, then of each two, four, up to 64: what they hold comes
// back in that time, and is the first one's if that was what it lacked. More exceptions: one that
// fails for another reason than memory (exists, too large) is answered at once; and loads (pulls
// and restores) go before creates, which may wait for what their readers hold. A load takes nothing
// from them for long: it is clean, so it can leave again as soon as nobody reads it. A restore that
// finds no room at once is placed in the reserve, in order, but for what is too large for that.
// While no room can be made for the first load, smaller loads pass it, and then creates.
//
// One turn evicts a bounded number of objects, so that others are served meanwhile: a create that
// needs the memory of a million small objects waits at the front while they go, a part at each
// retry(), whatever its deadline. So it does during a long search for room, which nothing passes.
//
// Lifetime: the store must outlive it.  Threads: the reactor thread.
class Admission {
 public:
  explicit Admission(ObjectStore& store) : store_(store), budget_(store) {}

  // Calls are admitted against it (node/get/call_admission.hh) before their loads come here.
  MemoryBudget& budget() { return budget_; }

  // The outcome if it is known at once, else nothing: it waits until `deadline_ns` (kForeverNs: no
  // limit). A deadline that is not after now_ns never waits: kOutOfMemory.
  // REQUIRES: no waiting create has this ticket.
  std::optional<CreateOutcome> submit(const CreateSpec& spec, CreateTicket ticket, uint64_t now_ns,
                                      uint64_t deadline_ns);

  // Grants from the front what fits now, and fails what is past its deadline (kOutOfMemory).
  // Each ticket is answered exactly once. Appends to `outcomes`.
  void retry(uint64_t now_ns, std::vector<CreateOutcome>& outcomes);

  // Places what clients have waited for since `since_ns` or longer in the fallback file, in order,
  // until one does not fit. For when memory has no room: call it after retry(). Before those, what
  // comes back from storage and is larger than the reserve: at once if nothing can be spilled.
  void use_fallback(uint64_t since_ns, std::vector<CreateOutcome>& outcomes);

  // Whether only copies can leave memory by being spilled. While they cannot, no room is made for a
  // restore by that, and creates need not wait for it.
  void set_can_spill(bool can_spill) { can_spill_ = can_spill; }
  // Called before a create that cannot wait is refused. True: it has freed memory, so try again.
  void set_last_resort(std::function<bool()> last_resort) { last_resort_ = std::move(last_resort); }

  // See ArenaRoom::spare_primaries(). It does not hold while is_hurried().
  void spare_primaries(bool are_spared) {
    spares_primaries_ = are_spared;
    store_.room().spare_primaries(are_spared);
  }
  bool spares_primaries() const { return spares_primaries_; }
  // Whether the create with the earliest deadline has spent half of its time.
  bool is_hurried(uint64_t now_ns) const;
  // What waits, with padding, as far as the first thousand creates and loads go.
  struct Demand {
    Space all;
    Space first;        // the first create
    Space kept_behind;  // the other creates of kept objects
  };
  Demand demand() const;

  // Asks the driver for a retry(): memory may be free or evictable now, or the queue has a new
  // front.
  void wake() {
    is_woken_ = true;
    wakes_++;
  }
  uint64_t wakes() const { return wakes_; }
  // Whether wake() was called since the last call of this.
  bool take_wake() { return std::exchange(is_woken_, false); }

  // Whether retry() has more to do at once, though no memory came back.
  bool needs_turn() const { return needs_turn_; }

  // Fails the creates that wait, loads excepted: kOutOfMemory.
  void fail_creates(std::vector<CreateOutcome>& outcomes);

  // Forgets a waiting create; false if there is none. No outcome will come.
  bool cancel(CreateTicket ticket);
  // Forgets all whose creator is this session.
  void cancel_session(SessionId session);

  size_t waiting() const { return restores_.size() + creates_.size(); }
  size_t waiting_creates() const { return creates_.size(); }
  // What memory is needed for next; null if nothing waits.
  const CreateSpec* front() const;
  // Null if no create waits.
  const CreateSpec* first_create() const {
    return creates_.empty() ? nullptr : &creates_.front().spec;
  }
  // Whether the last retry() found that neither evicting nor spilling makes room for it.
  bool is_load_stuck() const { return is_restore_stuck_ && !restores_.empty(); }
  bool is_create_stuck() const { return is_create_stuck_ && !creates_.empty(); }
  // Whether others may pass a request that has waited this long for memory that clients hold.
  static bool is_time_to_pass(uint64_t waited_ns);
  // When retry() is due: at the earliest deadline among those that wait, or kForeverNs. 0 during
  // a search that tells whether spills would help.
  uint64_t next_deadline_ns() const;

  // Of one retry(), and of all submit() with the same `now_ns`: 0.6 ms at most (0.15 us each; Xeon,
  // 2026-11).
  static constexpr uint32_t kEvictionsMax = 4096;

 private:
  // What takes long is asked for no more often than this.
  static constexpr uint64_t kLookEveryNs = 1'000'000'000;

  struct Waiting;
  using Queue = std::list<Waiting>;
  using ByDeadline = std::multimap<uint64_t, Queue::iterator>;
  struct Waiting {
    CreateSpec spec;
    CreateTicket ticket;
    uint64_t since_ns;
    ByDeadline::iterator by_deadline;
  };
  struct TicketHash {
    size_t operator()(CreateTicket ticket) const {
      return std::hash<AdmissionListener*>()(ticket.listener) + ticket.tag;
    }
  };

  Queue& queue_of(const CreateSpec& spec) {
    return spec.creator > kClientSessionMax ? restores_ : creates_;
  }
  bool is_turn_of_creates() const {
    return restores_.empty() || (is_restore_stuck_ && !creates_.empty());
  }
  Queue& front_queue() { return is_turn_of_creates() ? creates_ : restores_; }
  bool has_just_failed(const CreateSpec& spec, uint64_t now_ns) const;
  uint32_t evictions_left(uint64_t now_ns);
  Result<Placement> create_first(const CreateSpec& spec, uint32_t evictions_max, uint64_t now_ns);
  bool is_next(const CreateSpec& spec, uint64_t now_ns);
  bool may_pass_first(uint64_t now_ns) const;
  void look_at_first_create(uint64_t now_ns);
  void serve_in_order(uint64_t now_ns, std::vector<CreateOutcome>& outcomes);
  bool give_up(Queue::iterator late, std::vector<CreateOutcome>& outcomes);
  void begin_passing(uint64_t now_ns, std::vector<CreateOutcome>& outcomes);
  void pass_first(Queue::iterator next, uint64_t now_ns, std::vector<CreateOutcome>& outcomes);
  void note_clearing(Queue::iterator waiting, bool is_passing);
  uint32_t work_left() const;
  void look_at_first_restore(uint64_t now_ns);
  bool advance_smallest_load();
  bool use_reserve(std::vector<CreateOutcome>& outcomes);
  void restore_to_file(uint64_t since_ns, std::vector<CreateOutcome>& outcomes);
  bool is_front(Queue::iterator waiting);
  bool is_served(Queue::iterator waiting);
  Queue::iterator append(const CreateSpec& spec, CreateTicket ticket, uint64_t now_ns,
                         uint64_t deadline_ns);
  Queue::iterator erase(Queue::iterator waiting);
  void fail_late(uint64_t now_ns, std::vector<CreateOutcome>& outcomes);

  ObjectStore& store_;
  MemoryBudget budget_;
  // Both in order of arrival.
  Queue restores_;
  Queue creates_;
  // The same ones, so that no call walks the queue but cancel_session().
  std::unordered_map<CreateTicket, Queue::iterator, TicketHash> by_ticket_;
  ByDeadline by_deadline_;
  bool needs_turn_ = false;
  // The one that retry() goes on with before all others, since a try of theirs would void what the
  // store has found for it.
  struct Resumed {
    Queue::iterator waiting;
    bool is_passing;
  };
  std::optional<Resumed> resumed_;
  uint64_t too_large_bytes_ = 0;  // the smallest that found no room since begin_passing()
  uint64_t work_before_ = 0;      // when this retry() began
  bool is_thorough_ = false;      // the search for the first one is
  // ArenaRoom::could_fit() has not answered yet.
  bool is_looking_at_restore_ = false;
  bool is_looking_at_create_ = false;
  bool is_woken_ = false;
  uint64_t wakes_ = 0;
  // When last looked at: no room can be made for the first load, whatever is spilled.
  bool is_restore_stuck_ = false;
  bool is_restore_hopeless_ = false;  // as a search said that may have been slow
  uint64_t look_at_restore_ns_ = 0;   // when to search again
  // The same of the first create: others hold what is in its way.
  bool is_create_stuck_ = false;
  uint64_t look_again_ns_ = 0;
  uint64_t search_again_ns_ = 0;  // everywhere, for a create that lacks room
  uint64_t turn_ns_ = 0;          // of the last submit()
  uint64_t evicted_before_ = 0;   // objects, when that turn began
  bool can_spill_ = true;
  bool spares_primaries_ = false;
  // The last submit() for which there was no room, and none was being made.
  struct Failure {
    uint64_t at_ns = kForeverNs;
    uint64_t bytes = 0;
    SessionId creator = 0;
    Ledger ledger{};
  };
  Failure last_failure_;
  std::function<bool()> last_resort_;
};

}  // namespace obj
