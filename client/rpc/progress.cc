// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/progress.hh"

#include <algorithm>

#include "base/check.hh"
#include "base/clock.hh"

namespace obj::client {
namespace {

// A thread that only ever tests, or waits without time, never sleeps, so it looks this often
// whether the daemon has hung up. That it has died is seen in its table at once.
constexpr uint32_t kTestsPerDeathCheck = 256;
// If tags are free but the ring is full of cancels, no completion announces that it has room again.
constexpr uint64_t kRingFullNs = 1'000'000;
// Whoever started a put should bring its bytes; after this time any thread that waits does.
constexpr uint64_t kIdleGrantNs = 10'000'000;
// In which a daemon that is there has seen what was cancelled, however busy it is.
constexpr uint64_t kCancelledNs = 1'000'000'000;

// Each is in use for as long as a put waits for memory, so one would not do.
constexpr uint32_t kTagsForPuts = 4;
static_assert(kTagsForPuts < session::kRequestsMin);

constexpr size_t kChangedReserve = 64;

std::unexpected<Status> no_memory() {
  return std::unexpected(fail(OBJ_ENOMEM, "this process has no memory for another operation"));
}

// Who waits for an object must not keep others of this client from putting it.
uint32_t tags_left_by(const Order& order) {
  const bool is_for_object = order.kind == Order::Kind::kGet || order.kind == Order::Kind::kWait ||
                             order.kind == Order::Kind::kCallWait;
  return is_for_object && order.deadline_ns > monotonic_ns() ? kTagsForPuts : 0;
}

}  // namespace

Progress::Progress(Exchange& exchange, LocalReader& reader, ArenaWriter& writer, Liveness& liveness,
                   DaemonLine line, Timing timing)
    : exchange_(exchange),
      reader_(reader),
      writer_(writer),
      liveness_(liveness),
      line_(line),
      timing_(timing),
      slab_(reader.client_serial()),
      watch_(exchange, line, timing.spin_ns) {
  changed_.reserve(std::max<size_t>(kChangedReserve, exchange.requests_max()));
}

// ---- starting ----------------------------------------------------------------------------------

uint32_t Progress::waits_max() const { return exchange_.requests_max() - kTagsForPuts; }

OrStatus<Progress::Admitted> Progress::admit(const Order& order, uint64_t deadline_ns) {
  // What its user collects himself is his to count: he may have requests_max of them.
  const uint32_t left = deadline_ns == 0 ? 0 : tags_left_by(order);
  Lock lock(mutex_);
  const auto tag = wait_for_tags(lock, 1 + left, deadline_ns);
  if (!tag) return std::unexpected(tag.error());
  obj_request* const made = slab_.make(order);
  if (made == nullptr) return no_memory();
  Operation& operation = *made;
  const auto size_bytes = extent_bytes(order.data_bytes, order.metadata_bytes);
  const bool wants_staging =
      order.kind == Order::Kind::kPut && size_bytes && *size_bytes <= session::kStagingBlockBytes;
  exchange_.admit(operation, wants_staging);
  const bool is_staged = operation.staging_block() != Operation::kNone;
  return Admitted{made, is_staged ? exchange_.staging(operation) : std::span<std::byte>{},
                  exchange_.options(operation)};
}

OrStatus<void> Progress::admit_all(std::span<const Order> orders, std::span<Operation*> operations,
                                   uint64_t deadline_ns) {
  OBJ_CHECK(operations.size() == orders.size());
  const auto count = static_cast<uint32_t>(orders.size());
  Lock lock(mutex_);
  const auto tags = wait_for_tags(lock, count + tags_left_by(orders.front()), deadline_ns);
  if (!tags) return tags;
  for (size_t i = 0; i < orders.size(); i++) {
    operations[i] = slab_.make(orders[i]);
    if (operations[i] != nullptr) continue;
    for (size_t made = 0; made < i; made++) slab_.recycle(*operations[made]);
    return no_memory();
  }
  for (Operation* const operation : operations) exchange_.admit(*operation, false);
  return {};
}

OrStatus<void> Progress::start_all(std::span<const Order> orders, Waiter& waiter,
                                   uint64_t deadline_ns, std::vector<obj_request*>& started) {
  started.reserve(started.size() + orders.size());  // nothing may fail once they know the waiter
  Lock lock(mutex_);
  while (!orders.empty()) {
    const auto tags = wait_for_tags(lock, 1 + tags_left_by(orders.front()), deadline_ns);
    if (!tags) return tags;
    const size_t before = started.size();
    start_some(orders, waiter, started);
    if (started.size() == before) return no_memory();
    orders = orders.subspan(started.size() - before);
  }
  return {};
}

bool Progress::start_together(std::span<const Order> orders, Waiter& waiter,
                              std::vector<obj_request*>& started) {
  started.reserve(started.size() + orders.size());
  const std::lock_guard lock(mutex_);
  const uint32_t count = static_cast<uint32_t>(orders.size()) + tags_left_by(orders.front());
  if (look_for_tags(count) != Tags::kThere) return false;
  start_some(orders, waiter, started);
  return true;
}

// As many as there are tags and memory for.
void Progress::start_some(std::span<const Order> orders, Waiter& waiter,
                          std::vector<obj_request*>& started) {
  const uint64_t now_ns = monotonic_ns();
  const uint32_t left = tags_left_by(orders.front());
  for (const Order& order : orders) {
    if (is_dead_ || !exchange_.can_admit(1 + left).value_or(false)) break;
    obj_request* const operation = slab_.make(order);
    if (operation == nullptr) break;
    exchange_.admit(*operation, false);
    waiter.attach(*operation);
    started.push_back(operation);
    check(exchange_.push_first(*operation, now_ns));
  }
  if (!is_dead_) exchange_.publish();
}

OrStatus<void> Progress::wait_for_tags(Lock& lock, uint32_t count, uint64_t deadline_ns) {
  Waiter parked;
  parked.wants_tag = true;
  Tags tags;
  while ((tags = look_for_tags(count)) == Tags::kNone) {
    const uint64_t now_ns = monotonic_ns();
    if (deadline_ns == 0 && abandoned_ > 0) deadline_ns = now_ns + kCancelledNs;
    if (now_ns >= deadline_ns) break;
    if (Operation* const idle = exchange_.find_unattended_grant(); idle != nullptr) {
      // Its tag comes back when its bytes are there. Its owner may be this very thread: so rather
      // than wait for the owner's next call, do its work.
      carry(lock, *idle);
      continue;
    }
    const bool is_ring_full = exchange_.free_tags() >= count;
    take_turn(lock, parked,
              is_ring_full ? std::min(now_ns + kRingFullNs, deadline_ns) : deadline_ns);
  }
  hand_over();
  switch (tags) {
    case Tags::kThere: return {};
    case Tags::kDisconnected: return std::unexpected(disconnected());
    case Tags::kNone: break;
  }
  return std::unexpected(fail(OBJ_ELIMIT,
                              "%u operations are in flight: collect some, or raise requests_max in "
                              "obj_open_options",
                              exchange_.requests_max() - exchange_.free_tags()));
}

Progress::Tags Progress::look_for_tags(uint32_t count) {
  while (!is_dead_) {
    const auto can_admit = exchange_.can_admit(count);
    if (!can_admit) {
      die();
      break;
    }
    if (*can_admit) return Tags::kThere;
    exchange_.publish();  // what lies there unseen is never answered
    if (is_led_ || !exchange_.completions_waiting()) return Tags::kNone;
    absorb();
  }
  return Tags::kDisconnected;
}

OrStatus<obj_request*> Progress::admit_done(const Order& order) {
  const std::lock_guard lock(mutex_);
  obj_request* const operation = slab_.make(order);
  if (operation == nullptr) return no_memory();
  operation->finish_at_once();
  return operation;
}

void Progress::post(Operation& operation, Waiter* waiter, Send send) {
  const std::lock_guard lock(mutex_);
  if (operation.state() == Operation::State::kDone) return;  // the daemon died meanwhile
  if (waiter != nullptr) waiter->attach(operation);
  check(exchange_.push_first(operation, monotonic_ns()));
  if (send == Send::kNow && !is_dead_) exchange_.publish();
}

void Progress::publish() {
  const std::lock_guard lock(mutex_);
  if (!is_dead_) exchange_.publish();
}

// ---- waiting -----------------------------------------------------------------------------------

bool Progress::wait(Waiter& waiter, uint64_t deadline_ns) {
  Lock lock(mutex_);
  return wait(lock, waiter, deadline_ns, timing_.grace_ns);
}

bool Progress::wait(Lock& lock, Waiter& waiter, uint64_t deadline_ns, uint64_t seal_grace_ns) {
  if (!is_led_) absorb();  // for a caller without time this is all the progress there is
  while (true) {
    if (copy_granted(lock, waiter) && deadline_ns != kForeverNs) {
      // The copy took as long as it took; the seal gets its own grace.
      deadline_ns = std::max(deadline_ns, monotonic_ns() + seal_grace_ns);
    }
    if (waiter.is_satisfied()) break;
    if (deadline_ns != kForeverNs && monotonic_ns() >= deadline_ns) break;
    if (carry_idle_grant(lock)) continue;
    take_turn(lock, waiter, std::min(deadline_ns, idle_grant_ns_));
  }
  hand_over();
  return waiter.is_satisfied();
}

// Leads until the daemon was heard once, or follows until told to look again.
void Progress::take_turn(Lock& lock, Waiter& waiter, uint64_t deadline_ns) {
  if (is_led_) {
    followers_.sleep(lock, waiter, deadline_ns);
  } else {
    lead(lock, deadline_ns);
  }
}

void Progress::lead(Lock& lock, uint64_t deadline_ns) {
  is_led_ = true;
  lock.unlock();
  const DaemonLine::Heard heard = watch_.await(deadline_ns);
  lock.lock();
  is_led_ = false;
  absorb();  // what it wrote before it died counts
  if (heard == DaemonLine::Heard::kHangUp && !is_dead_) die();
}

// A thread that stops waiting calls this, so that those who still wait have a leader.
void Progress::hand_over() {
  if (!is_led_) followers_.wake_one();
}

// ---- what the daemon said ----------------------------------------------------------------------

// REQUIRES: no thread leads.
void Progress::absorb() {
  if (is_dead_ || !exchange_.completions_waiting()) return;
  changed_.clear();
  const auto drained = exchange_.drain(monotonic_ns(), changed_);
  account_for_changed();
  check(drained);
}

void Progress::account_for_changed() {
  bool is_tag_free = false;
  for (Operation* const operation : changed_) {
    is_tag_free |= operation->state() == Operation::State::kDone;
    account_for(*operation);
  }
  if (is_tag_free) followers_.wake_tag_seekers();
}

// The operation became Done or Granted.
void Progress::account_for(Operation& operation) {
  if (operation.is_abandoned()) return dispose(operation);
  Waiter* const waiter = operation.waiter;
  if (waiter == nullptr) return expect_owner(operation);
  if (operation.state() == Operation::State::kGranted) {
    waiter->add_granted(operation);
  } else {
    waiter->on_done(operation);
  }
  if (waiter->should_wake()) waiter->wake.notify_one();
}

// Nobody will ask for the result of an abandoned operation.
void Progress::dispose(Operation& operation) {
  abandoned_--;
  // If the daemon is gone nobody stores into the cell any more; if it talked nonsense the cell may
  // hold anything, but then no view is ever given again.
  if (operation.order().kind == Order::Kind::kGet) reader_.put_back(operation.order().pin_cell);
  slab_.recycle(operation);
}

bool Progress::copy_granted(Lock& lock, Waiter& waiter) {
  bool has_copied = false;
  while (Operation* const operation = waiter.take_granted()) {
    if (operation->state() != Operation::State::kGranted) continue;  // the daemon died meanwhile
    carry(lock, *operation);
    has_copied = true;
  }
  return has_copied;
}

// Nobody waits for it now.
void Progress::expect_owner(const Operation& operation) {
  if (operation.state() != Operation::State::kGranted) return;
  idle_grant_ns_ = std::min(idle_grant_ns_, monotonic_ns() + kIdleGrantNs);
}

// What a put was granted is nobody else's: if this thread waits for memory, it may be for that of
// its own puts, and nobody would ever bring their bytes.
bool Progress::carry_idle_grant(Lock& lock) {
  if (idle_grant_ns_ == kForeverNs || monotonic_ns() < idle_grant_ns_) return false;
  Operation* const idle = exchange_.find_unattended_grant();
  if (idle == nullptr) idle_grant_ns_ = kForeverNs;
  if (idle != nullptr) carry(lock, *idle);
  return idle != nullptr;
}

// Brings a granted put's bytes into the arena, without the lock, and has it sealed.
void Progress::carry(Lock& lock, Operation& operation) {
  operation.begin_copy();
  if (!operation.is_unwanted()) {
    const Order& order = operation.order();
    hand_over();  // this thread may have led until now, and copies for long
    lock.unlock();
    const bool is_written = writer_.write(operation.place_offset(), order.data, order.data_bytes,
                                          order.metadata, order.metadata_bytes);
    lock.lock();
    if (!is_written) operation.fail_copy();
  }
  if (is_dead_) {
    operation.disconnect();
    account_for(operation);
    return;
  }
  operation.copied();
  check(exchange_.push_next(operation, monotonic_ns()));
  if (!is_dead_) exchange_.publish();
}

void Progress::check(const Result<void>& result) {
  if (!result && !is_dead_) die();
}

// The daemon is gone, and what it wrote before counts. While a thread leads only that one may read
// it: it hears of the end now.
void Progress::hear_out_and_die() {
  if (is_led_) return line_.hang_up();
  absorb();
  if (!is_dead_) die();
}

void Progress::die() {
  is_dead_ = true;
  liveness_.end();
  line_.hang_up();
  changed_.clear();
  exchange_.disconnect(changed_);
  account_for_changed();
  followers_.wake_all();
}

void Progress::end() {
  const std::lock_guard lock(mutex_);
  if (is_dead_) return;
  line_.take_leave();
  hear_out_and_die();
}

// ---- asynchronous operations -------------------------------------------------------------------

Progress::Standing Progress::test(obj_request& operation) {
  Lock lock(mutex_);
  if (!slab_.is_held(operation)) return Standing::kStale;
  if (!is_led_) absorb();
  if (operation.state() == Operation::State::kGranted) {
    carry(lock, operation);
    if (!is_led_) absorb();
  }
  if (operation.state() != Operation::State::kDone && !carry_idle_grant(lock)) look_for_death();
  return operation.state() == Operation::State::kDone ? Standing::kDone : Standing::kPending;
}

void Progress::look_for_death() {
  const bool may_have_hung_up = ++fruitless_tests_ % kTestsPerDeathCheck == 0;
  if (reader_.is_served() && !(may_have_hung_up && line_.is_hung_up())) return;
  hear_out_and_die();
}

Progress::Standing Progress::wait_all(std::span<obj_request* const> operations,
                                      uint64_t deadline_ns) {
  Waiter waiter;
  return wait_for(operations, waiter, deadline_ns);
}

Progress::Standing Progress::wait_any(std::span<obj_request* const> operations,
                                      uint64_t deadline_ns) {
  Waiter waiter(SIZE_MAX, 1);
  return wait_for(operations, waiter, deadline_ns);
}

Progress::Standing Progress::wait_for(std::span<obj_request* const> operations, Waiter& waiter,
                                      uint64_t deadline_ns) {
  Lock lock(mutex_);
  const auto is_stale = [this](const obj_request* operation) {
    return operation != nullptr && !slab_.is_held(*operation);
  };
  if (std::ranges::any_of(operations, is_stale)) return Standing::kStale;
  for (Operation* const operation : operations) {
    if (operation == nullptr || operation->waiter == &waiter) continue;
    if (operation->state() == Operation::State::kDone) {
      waiter.count_end();
    } else {
      waiter.attach(*operation);
    }
  }
  const bool is_done = wait(lock, waiter, deadline_ns, 0);
  for (Operation* const operation : operations) {
    if (operation == nullptr || operation->waiter != &waiter) continue;
    waiter.detach(*operation);
    expect_owner(*operation);
  }
  if (is_done) return Standing::kDone;
  look_for_death();
  return Standing::kPending;
}

bool Progress::is_done(const Operation& operation) {
  const std::lock_guard lock(mutex_);
  return operation.state() == Operation::State::kDone;
}

std::vector<bool> Progress::are_done(std::span<obj_request* const> operations) {
  std::vector<bool> are_done;
  are_done.reserve(operations.size());
  const std::lock_guard lock(mutex_);
  for (const Operation* const operation : operations) {
    are_done.push_back(operation == nullptr || operation->state() == Operation::State::kDone);
  }
  return are_done;
}

bool Progress::cancel(obj_request& operation) {
  const std::lock_guard lock(mutex_);
  if (!slab_.is_held(operation)) return false;
  if (give_up(operation, operation.cancel()) && !is_dead_) exchange_.publish();
  return true;
}

// ---- ending ------------------------------------------------------------------------------------

void Progress::recycle(Operation& operation) {
  const std::lock_guard lock(mutex_);
  slab_.recycle(operation);
}

bool Progress::abandon(Operation& operation) {
  const std::lock_guard lock(mutex_);
  if (operation.state() == Operation::State::kDone) return false;
  if (operation.waiter != nullptr) operation.waiter->detach(operation);
  abandoned_++;
  give_up(operation, operation.abandon());
  if (!is_dead_) exchange_.publish();
  return true;
}

// Tells the daemon that it is unwanted. False: there is nothing to tell.
bool Progress::give_up(Operation& operation, bool must_cancel) {
  if (is_dead_) return false;
  if (operation.state() == Operation::State::kGranted) {
    operation.copied();  // becomes an Abort
    check(exchange_.push_next(operation, monotonic_ns()));
  } else if (must_cancel) {
    check(exchange_.push_cancel(operation));
  } else {
    return false;
  }
  return true;
}

}  // namespace obj::client
