// SPDX-License-Identifier: Apache-2.0
#include "client/calls/wait_calls.hh"

#include <algorithm>
#include <array>
#include <cstring>
#include <deque>
#include <vector>

#include "base/clock.hh"
#include "client/calls/answers.hh"
#include "client/calls/blocking_run.hh"
#include "client/calls/get_calls.hh"

namespace obj::client {
namespace {

// objd keeps an id subscribed for a second after its wait has expired. At this many ids in this
// time, one call stays below a node's limit of 131,072 subscriptions.
constexpr size_t kWindowIdsMax = 2048;
constexpr uint64_t kWindowNs = 25'000'000;
// Scans of the object table take at most one part in so many of the calling thread's time.
constexpr uint64_t kScanShare = 5;

// That the time is over says nothing of why an object did not come.
bool is_cause(Status status) {
  return status != OBJ_OK && status != OBJ_ENOTFOUND && status != OBJ_ETIMEOUT;
}

// One obj_wait(). If the session has a tag for each missing id, objd watches all of them until the
// deadline. Otherwise a window moves over the missing ids, again and again, and the shared object
// table is scanned in between. The scan finds local puts anywhere in the list; the window finds
// spilled objects and starts pulls.
class ObjectWait {
 public:
  ObjectWait(Client& client, std::span<const obj_id> ids, size_t wanted, int32_t timeout_ms,
             std::span<uint8_t> ready)
      : client_(client),
        progress_(client.progress()),
        ids_(ids),
        wanted_(wanted),
        deadline_ns_(deadline_of_call(timeout_ms)),
        ready_(ready) {}

  // Returns the first failure other than a timeout, or OBJ_OK.
  Status run() {
    for (size_t i = 0; i < ids_.size(); i++) {
      ready_[i] = 0;
      if (!find_in_table(i)) missing_.push_back({i});
    }
    if (is_done()) return OBJ_OK;
    missing_.size() <= progress_.waits_max() ? wait_for_all() : wait_in_windows();
    return cause_ == OBJ_OK ? OBJ_OK : fail(cause_, "%s", message_.data());
  }
  size_t ready_count() const { return ready_count_; }

 private:
  struct Missing {
    size_t index;
    bool was_asked = false;
  };

  bool is_done() const { return ready_count_ >= wanted_; }
  void mark_ready(size_t index) {
    ready_[index] = 1;
    ready_count_++;
  }
  // Keeps the thread's error message, which a later shortage of tags would overwrite.
  void set_cause(Status cause) {
    cause_ = cause;
    std::strncpy(message_.data(), last_error(), message_.size() - 1);
  }
  bool find_in_table(size_t index) {
    const bool is_here = client_.reader().sees(id_of(ids_[index]));
    if (is_here) mark_ready(index);
    return is_here;
  }

  // For the first `count` missing ids.
  std::vector<Order> make_orders(size_t count, uint64_t turn_ns) const {
    std::vector<Order> orders(count, Order{Order::Kind::kWait});
    for (size_t i = 0; i < count; i++) {
      orders[i].id = id_of(ids_[missing_[i].index]);
      orders[i].deadline_ns = deadline_ns_;
      orders[i].turn_ns = turn_ns;
    }
    return orders;
  }

  // Records the result. An unfinished operation is cancelled, and a later call takes its
  // completion; it counts as OBJ_ECANCELLED.
  Status finish(Operation& operation, size_t index) {
    if (progress_.abandon(operation)) return OBJ_ECANCELLED;
    const Status status = status_of(operation);
    if (status == OBJ_OK) mark_ready(index);
    if (cause_ == OBJ_OK && is_cause(status)) set_cause(report(operation));
    progress_.recycle(operation);
    return status;
  }

  void wait_for_all() {
    const std::vector<Order> orders = make_orders(missing_.size(), kForeverNs);
    std::vector<Operation*> operations(orders.size());
    const uint64_t gives_up_ns = give_up_ns(client_, deadline_ns_);
    const auto admitted =
        progress_.admit_all(orders, operations, tags_by_ns(client_, deadline_ns_));
    if (!admitted) {
      set_cause(admitted.error());
      return;
    }
    Waiter waiter(wanted_ - ready_count_);
    for (Operation* const operation : operations) {
      progress_.post(*operation, &waiter, Progress::Send::kLater);
    }
    progress_.publish();
    progress_.wait(waiter, gives_up_ns);
    for (size_t i = 0; i < operations.size(); i++) finish(*operations[i], missing_[i].index);
  }

  void wait_in_windows() {
    statuses_.resize(kWindowIdsMax);
    // Calls that end before the window has gone round must not all skip the same ids.
    const auto first = static_cast<ptrdiff_t>(monotonic_ns() % missing_.size());
    std::ranges::rotate(missing_, missing_.begin() + first);
    while (!is_done() && !missing_.empty() && monotonic_ns() < deadline_ns_) {
      if (!ask_window(true)) return;
      if (monotonic_ns() >= next_scan_ns_) scan_table();
    }
    if (is_done()) return;
    // Spilled objects are not in the table, so objd hears of each id once, however short the time.
    scan_table();
    std::erase_if(missing_, [](const Missing& each) { return each.was_asked; });
    while (!is_done() && !missing_.empty()) {
      if (!ask_window(false)) return;
    }
  }

  void scan_table() {
    const uint64_t begin_ns = monotonic_ns();
    std::erase_if(missing_, [this](const Missing& each) { return find_in_table(each.index); });
    next_scan_ns_ = begin_ns + kScanShare * (monotonic_ns() - begin_ns);
  }

  // Waits for the first missing ids, and with `asks_again` queues those that may still come.
  // Returns false if no tag became free, or objd did not answer.
  bool ask_window(bool asks_again) {
    // Half of the tags stay with the client's other threads.
    const size_t window = std::min<size_t>(kWindowIdsMax, progress_.waits_max() / 2);
    const std::vector<Order> orders = make_orders(std::min(window, missing_.size()), kWindowNs);
    Waiter waiter(wanted_ - ready_count_);
    std::vector<obj_request*> operations;
    auto started = progress_.start_all(orders, waiter, monotonic_ns(), operations);
    if (operations.empty()) {
      started = progress_.start_all(std::span(orders).first(1), waiter,
                                    tags_by_ns(client_, deadline_ns_), operations);
    }
    if (operations.empty()) {
      set_cause(started ? OBJ_ELIMIT : started.error());
      return false;
    }
    const bool is_answered = progress_.wait(waiter, give_up_ns(client_, deadline_ns_));
    // Nothing may allocate, and so throw, while an operation refers to the waiter.
    for (size_t i = 0; i < operations.size(); i++) {
      statuses_[i] = finish(*operations[i], missing_[i].index);
    }
    requeue(operations.size(), asks_again, window / 2);
    return is_answered;
  }

  // Takes the `count` ids of the last window off the queue. An object that is on its way stays in
  // the window, or objd would cancel its pull before the window returns.
  void requeue(size_t count, bool asks_again, size_t stay_max) {
    std::vector<Missing> staying;
    for (const Status status : std::span(statuses_).first(count)) {
      const Missing asked{missing_.front().index, true};
      missing_.pop_front();
      if (!asks_again || status == OBJ_OK || is_cause(status)) continue;
      const bool stays = status == OBJ_ETIMEOUT && staying.size() < stay_max;
      stays ? staying.push_back(asked) : missing_.push_back(asked);
    }
    missing_.insert(missing_.begin(), staying.begin(), staying.end());
  }

  Client& client_;
  Progress& progress_;
  const std::span<const obj_id> ids_;
  const size_t wanted_;
  const uint64_t deadline_ns_;
  const std::span<uint8_t> ready_;
  size_t ready_count_ = 0;
  std::deque<Missing> missing_;   // the window is at the front
  std::vector<Status> statuses_;  // of the last window
  uint64_t next_scan_ns_ = 0;
  Status cause_ = OBJ_OK;
  std::array<char, kSentenceBytes> message_{};
};

}  // namespace

Status wait_for(Client& client, std::span<const obj_id> ids, size_t wanted, int32_t timeout_ms,
                std::span<uint8_t> ready, size_t& ready_count) {
  ObjectWait wait(client, ids, wanted, timeout_ms, ready);
  const Status cause = wait.run();
  ready_count = wait.ready_count();
  if (ready_count >= wanted) return OBJ_OK;
  if (cause != OBJ_OK) return cause;
  return fail(OBJ_ETIMEOUT, "obj_wait: %zu of the %zu objects wanted are here", ready_count,
              wanted);
}

}  // namespace obj::client
