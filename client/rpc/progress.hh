// SPDX-License-Identifier: Apache-2.0
// client/rpc/progress.hh -- how the threads of a client get their operations done without a thread
// of the library's own.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "base/clock.hh"
#include "client/local/arena_writer.hh"
#include "client/rpc/batch_runner.hh"
#include "client/rpc/completion_queue.hh"
#include "client/rpc/daemon_watch.hh"
#include "client/rpc/exchange.hh"
#include "client/fork_guard.hh"
#include "client/last_error.hh"
#include "client/local/local_reader.hh"
#include "client/rpc/operation.hh"
#include "client/rpc/waiter.hh"

namespace obj::client {

// Of the threads that wait, one leads: it polls and sleeps for all, and hands completions to those
// whose operations they end. The others follow: each sleeps on its own condition. A leader that has
// what it wants hands over to a follower.
//
// When the daemon is gone, or talks nonsense, every operation ends as disconnected at once.
//
// Lifetime: everything given must outlive it.
// Threads:  any; not in a forked child. One lock guards all; the pin pool's lock may be taken
// inside.
class Progress {
 public:
  struct Timing {
    uint64_t spin_ns;   // polled this long before a sleep
    uint64_t grace_ns;  // how long past its deadline the daemon may answer before a caller gives up
  };

  Progress(Exchange& exchange, LocalReader& reader, ArenaWriter& writer, Liveness& liveness,
           DaemonLine line, Timing timing, bool has_copy_threads);

  // Whether the client was opened with OBJ_COPY_THREADS.
  bool has_copy_threads() const { return has_copy_threads_; }

  struct Admitted {
    obj_request* operation;
    std::span<std::byte> staging;  // where to lay a put's bytes before post(); empty: nowhere
    std::byte* options;            // the same for its options
  };

  // So many operations can wait for objects at once: the other tags are for those who put them.
  uint32_t waits_max() const;

  // A new operation that holds a tag. Waits for one until `deadline_ns`; 0: only for those of
  // abandoned operations, which come back by themselves, and it may take the last.
  // OBJ_ELIMIT if there was none, OBJ_EDISCONNECTED, OBJ_ENOMEM.
  OrStatus<Admitted> admit(const Order& order, uint64_t deadline_ns);
  // The same for all of `orders`, or for none of them: threads that each had some of what they need
  // would wait for each other. None may be a put. REQUIRES: there is one;
  // operations.size() == orders.size().
  OrStatus<void> admit_all(std::span<const Order> orders, std::span<Operation*> operations,
                           uint64_t deadline_ns);
  // Starts `orders`, none of them a put, in their order, and appends them to `started`. Those that
  // find tags at once reach the daemon together, with no other thread's between them; for the
  // others it waits as admit() does. After a failure the rest was not started.
  OrStatus<void> start_all(std::span<const Order> orders, Waiter& waiter, uint64_t deadline_ns,
                           std::vector<obj_request*>& started);
  // A new operation that is Done already and succeeded.
  OrStatus<obj_request*> admit_done(const Order& order);

  // A request that runs `batch`. It waits for tags by itself, and it ends by itself if objd is
  // silent. OBJ_ENOMEM, and then the batch stays the caller's.
  OrStatus<obj_request*> start_batch(std::unique_ptr<Batch>& batch);

  // Sends its first request; at once, or with the next publish(). `waiter` may be null.
  enum class Send : uint8_t { kNow, kLater };
  void post(Operation& operation, Waiter* waiter, Send send);
  void publish();

  // Until the waiter is satisfied, copying the bytes of its granted puts meanwhile; false if the
  // deadline came first. The daemon's death ends it, with every operation Done.
  bool wait(Waiter& waiter, uint64_t deadline_ns);

  // For operations that were started asynchronously.
  enum class Standing : uint8_t { kDone, kPending, kStale };
  // kStale: collected before, or another client's.
  // Moves things along without waiting.
  Standing test(obj_request& operation);
  // Until all are Done or the deadline; null entries are skipped. kStale: at least one is.
  Standing wait_all(std::span<obj_request* const> operations, uint64_t deadline_ns);
  // The same until one is. REQUIRES: not all are null.
  Standing wait_any(std::span<obj_request* const> operations, uint64_t deadline_ns);
  bool is_done(const Operation& operation);
  // Which of them are Done at one moment; null entries are.
  std::vector<bool> are_done(std::span<obj_request* const> operations);
  // Asks it to end early. False: it is stale.
  [[nodiscard]] bool cancel(obj_request& operation);

  // The completion descriptor, which is made when it is first needed. OBJ_ESYSTEM.
  OrStatus<int> completion_fd();
  // From now on only take_completed() reports its end. False: it is stale. OBJ_ESYSTEM.
  OrStatus<bool> watch(obj_request& operation, void* context);
  // Moves watched requests along without waiting. end_collect() must follow.
  // REQUIRES: completion_fd() has succeeded.
  void begin_collect();
  struct Completed {
    void* context;
    obj_request* operation;  // Done; null if objd was silent, and it was abandoned
    Order order;
  };
  std::optional<Completed> take_completed();
  // False: objd is gone, and no watched request is left to wait for.
  bool end_collect();
  // A later session has taken over, so the end of this one no longer makes the descriptor readable.
  void supersede();
  // Whether it is superseded, and has no watched request to report.
  bool is_spent();
  // Whether the user may hold a request of this session.
  bool has_requests();
  // Closes the completion descriptor. REQUIRES: the session is spent.
  void close_queue();
  // In a forked child, without the lock.
  void leave_in_child();

  // Gives an operation back. REQUIRES: Done, and its result was used.
  void recycle(Operation& operation);
  // Leaves it to itself: its tag, staging block and pin cell stay taken until its completion comes,
  // and the user's memory is not touched any more. False if it is Done after all: then use its
  // result.
  [[nodiscard]] bool abandon(Operation& operation);

  // The end of the session, discovered or wanted elsewhere; for the daemon too, as soon as it has
  // stopped filling registered buffers.
  void end();
  // The cards and workers of a dead daemon can write until its process is gone. Without the lock.
  void await_daemon_exit() const { line_.await_exit(); }

  uint64_t grace_ns() const { return timing_.grace_ns; }

 private:
  using Lock = std::unique_lock<std::mutex>;

  enum class Tags : uint8_t { kThere, kNone, kDisconnected };
  Tags look_for_tags(uint32_t count);
  OrStatus<void> wait_for_tags(Lock& lock, uint32_t count, uint64_t deadline_ns);
  // `seal_grace_ns`: what the daemon has left for the seal of a put that was copied, at least.
  bool wait(Lock& lock, Waiter& waiter, uint64_t deadline_ns, uint64_t seal_grace_ns);
  Standing wait_for(std::span<obj_request* const> operations, Waiter& waiter, uint64_t deadline_ns);
  void start_some(std::span<const Order> orders, Waiter& waiter,
                  std::vector<obj_request*>& started);
  void take_turn(Lock& lock, Waiter& waiter, uint64_t deadline_ns);
  void lead(Lock& lock, uint64_t deadline_ns);
  void hand_over();

  void absorb();
  void account_for_changed();
  void account_for(Operation& operation);
  void dispose(Operation& operation);
  bool copy_granted(Lock& lock, Waiter& waiter);
  void expect_owner(const Operation& operation);
  bool carry_idle_grant(Lock& lock);
  void carry(Lock& lock, Operation& operation, Send send = Send::kNow);
  void end_copy(Operation& operation, Send send);
  bool may_copy_on_threads(const Operation& operation) const;
  void carry_on_threads(Lock& lock, Operation& first, uint64_t size_bytes);
  template <class IsMine>
  uint64_t carry_grants_together(Lock& lock, IsMine& is_mine);
  template <class IsMine>
  void carry_grants(Lock& lock, IsMine&& is_mine);
  void account_for_part(Operation& operation);
  void advance_batches();
  bool end_batches();
  void abandon_parts(Batch& batch);
  bool cancel_buffer_reads();
  void owe_call_end(uint32_t call) noexcept;
  void send_call_ends();
  void expire_batches();
  void expire(Batch& batch, uint64_t now_ns);
  bool is_collectable(const obj_request& operation) const;
  OrStatus<void> open_queue();
  void arm_queue();
  void update_queue();
  void leave_behind(Operation& operation);
  bool give_up(Operation& operation, bool must_cancel);
  void look_for_death();
  void check(const Result<void>& result);
  void hear_out_and_die();
  void die();

  // Fixed after construction.
  Exchange& exchange_;
  LocalReader& reader_;
  ArenaWriter& writer_;
  Liveness& liveness_;
  const DaemonLine line_;
  const Timing timing_;
  const bool has_copy_threads_;

  std::mutex mutex_;
  // Guarded by mutex_; of exchange_, completions_waiting() is the leader's.
  OperationSlab slab_;
  std::vector<Operation*> changed_;
  BatchRunner batches_;
  std::unique_ptr<CompletionQueue> queue_;  // null until the user asks for it
  Followers followers_;
  bool is_led_ = false;
  bool is_dead_ = false;
  bool is_superseded_ = false;
  uint32_t fruitless_tests_ = 0;
  std::vector<uint32_t> calls_to_end_;  // their kCallEnd waits for a tag
  uint32_t abandoned_ = 0;              // operations that still hold their tags
  // When a granted put whose owner did not come back for it is carried by whoever waits.
  uint64_t idle_grant_ns_ = kForeverNs;
  // At least the bytes of such puts. It saves small batches a search for copies that need threads.
  uint64_t granted_bytes_ = 0;

  DaemonWatch watch_;  // the leader's
};

}  // namespace obj::client
