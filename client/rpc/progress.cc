// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/progress.hh"

#include <algorithm>
#include <functional>
#include <new>
#include <utility>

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

static_assert(kTagsForPuts < session::kRequestsMin);

// Seals of puts that are copied in a row are published together, after so many bytes.
constexpr uint64_t kSealAfterBytes = 1 << 20;

// Puts that threads copy together are sealed together, so no more join beyond this size.
constexpr uint64_t kTogetherBytesMax = 64 << 20;

constexpr size_t kChangedReserve = 64;

std::unexpected<Status> no_memory() {
  return std::unexpected(fail(OBJ_ENOMEM, "this process has no memory for another operation"));
}

// Who waits for an object must not keep others of this client from putting it.
uint32_t tags_left_by(const Order& order) {
  const bool is_for_object = order.kind == Order::Kind::kGet || order.kind == Order::Kind::kWait;
  return is_for_object && order.deadline_ns > monotonic_ns() ? kTagsForPuts : 0;
}

// What the user holds of an operation.
Operation& request_of(Operation& operation) {
  return operation.batch != nullptr ? *operation.batch->request : operation;
}

bool is_filling_buffer(const Operation& operation) {
  return operation.order().fills_buffer && operation.state() == Operation::State::kPosted;
}

bool write_put(ArenaWriter& writer, uint64_t offset, const Order& order) {
  if (!order.parts.empty()) {
    return writer.write(offset, order.parts, order.metadata, order.metadata_bytes);
  }
  return writer.write(offset, order.data, order.data_bytes, order.metadata, order.metadata_bytes);
}

void write_share_of_puts(ArenaWriter& writer, CopyShare& share, const Operation& first) {
  for (const Operation* put = &first; put != nullptr; put = put->next_granted) {
    const Order& order = put->order();
    const iovec whole{const_cast<void*>(order.data), order.data_bytes};
    writer.write_share(share, put->place_offset(),
                       order.parts.empty() ? std::span(&whole, 1) : order.parts, order.metadata,
                       order.metadata_bytes);
  }
}

}  // namespace

Progress::Progress(Exchange& exchange, LocalReader& reader, ArenaWriter& writer, Liveness& liveness,
                   DaemonLine line, Timing timing, bool has_copy_threads)
    : exchange_(exchange),
      reader_(reader),
      writer_(writer),
      liveness_(liveness),
      line_(line),
      timing_(timing),
      has_copy_threads_(has_copy_threads),
      slab_(reader.client_serial()),
      batches_(exchange, slab_, timing.grace_ns),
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
  exchange_.admit(operation, order.fits_staging());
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
    const uint64_t wakes_ns = is_ring_full ? now_ns + kRingFullNs : kForeverNs;
    take_turn(lock, parked, std::min({wakes_ns, deadline_ns, batches_.due_ns()}));
    if (!batches_.empty()) expire_batches();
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
    if (carry_idle_grant(lock) || waiter.has_batch_grants) continue;
    take_turn(lock, waiter, std::min({deadline_ns, idle_grant_ns_, batches_.due_ns()}));
    if (!batches_.empty()) expire_batches();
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
  if (queue_ != nullptr) exchange_.announce_wake();
  // Such a batch can end without a completion, and only a short sleep can be interrupted.
  if (batches_.may_abandon_any()) {
    deadline_ns = std::min(deadline_ns, monotonic_ns() + DaemonWatch::kSleepOnRingNs);
  }
  lock.unlock();
  const DaemonLine::Heard heard = watch_.await(deadline_ns);
  lock.lock();
  is_led_ = false;
  if (queue_ != nullptr) arm_queue();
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
  if (!calls_to_end_.empty()) send_call_ends();
  if (!batches_.empty()) advance_batches();
  update_queue();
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
  if (operation.batch != nullptr) return account_for_part(operation);
  if (operation.is_watched) queue_->on_change(operation);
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

// Carries some granted puts of the requests that `is_mine` accepts as one copy, if they are worth
// threads. Returns their bytes, or 0.
template <class IsMine>
uint64_t Progress::carry_grants_together(Lock& lock, IsMine& is_mine) {
  Operation* first = nullptr;
  Operation** end = &first;
  uint64_t size_bytes = 0;
  granted_bytes_ = 0;
  for (uint32_t tag = 0; tag < exchange_.requests_max(); tag++) {
    Operation* const put = exchange_.holder_of(tag);
    if (put == nullptr || put->state() != Operation::State::kGranted) continue;
    if (put->waiter != nullptr || !may_copy_on_threads(*put)) continue;
    granted_bytes_ += put->order().data_bytes;
    if (size_bytes >= kTogetherBytesMax || !is_mine(request_of(*put))) continue;
    size_bytes += put->order().data_bytes;
    *std::exchange(end, &put->next_granted) = put;
  }
  *end = nullptr;
  if (first == nullptr || size_bytes < kThreadedCopyMinBytes) return 0;
  granted_bytes_ -= size_bytes;
  carry_on_threads(lock, *first, size_bytes);
  return size_bytes;
}

// Carries the granted puts of the requests that `is_mine` accepts. It ends although other threads
// take in further grants meanwhile.
template <class IsMine>
void Progress::carry_grants(Lock& lock, IsMine&& is_mine) {
  if (idle_grant_ns_ == kForeverNs) return;  // no put is granted: see expect_owner()
  for (uint64_t left_bytes = granted_bytes_; left_bytes >= kThreadedCopyMinBytes;) {
    const uint64_t carried_bytes = carry_grants_together(lock, is_mine);
    left_bytes = carried_bytes == 0 ? 0 : left_bytes - std::min(left_bytes, carried_bytes);
  }
  uint64_t unsent_bytes = 0;
  for (uint32_t tag = 0; tag < exchange_.requests_max(); tag++) {
    Operation* const operation = exchange_.holder_of(tag);
    if (operation == nullptr || operation->state() != Operation::State::kGranted) continue;
    if (operation->waiter != nullptr || !is_mine(request_of(*operation))) continue;
    unsent_bytes += operation->order().data_bytes;
    if (unsent_bytes >= kSealAfterBytes && !is_dead_) {
      exchange_.publish();
      unsent_bytes = operation->order().data_bytes;
    }
    carry(lock, *operation, Send::kLater);
  }
  if (!is_dead_) exchange_.publish();
}

bool Progress::copy_granted(Lock& lock, Waiter& waiter) {
  if (std::exchange(waiter.has_batch_grants, false)) {
    carry_grants(lock, [&](const Operation& request) { return request.waiter == &waiter; });
  }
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
  if (may_copy_on_threads(operation)) granted_bytes_ += operation.order().data_bytes;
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

// Brings a granted put's bytes into the arena, without the lock, and has it sealed. Those of a
// range lane go to the user's buffers.
void Progress::carry(Lock& lock, Operation& operation, Send send) {
  if (operation.order().data_bytes >= kThreadedCopyMinBytes && may_copy_on_threads(operation)) {
    operation.next_granted = nullptr;
    return carry_on_threads(lock, operation, operation.order().data_bytes);
  }
  operation.begin_copy();
  if (!operation.is_unwanted()) {
    const Order& order = operation.order();
    hand_over();  // this thread may have led until now, and copies for long
    Batch* const reader = order.kind == Order::Kind::kReadRanges ? operation.batch : nullptr;
    lock.unlock();
    if (reader != nullptr) reader->copy_results(operation.entry);
    const bool is_written =
        reader != nullptr || write_put(writer_, operation.place_offset(), order);
    lock.lock();
    if (!is_written) operation.fail_copy();
  }
  end_copy(operation, send);
}

// A write to the fallback file is the kernel's copy, under the file's lock.
bool Progress::may_copy_on_threads(const Operation& operation) const {
  return has_copy_threads_ && operation.order().kind == Order::Kind::kPut &&
         !operation.is_unwanted() && writer_.is_in_arena(operation.place_offset());
}

// carry() for `first` and the puts that follow it by `next_granted`.
void Progress::carry_on_threads(Lock& lock, Operation& first, uint64_t size_bytes) {
  for (Operation* put = &first; put != nullptr; put = put->next_granted) put->begin_copy();
  hand_over();
  lock.unlock();
  const auto job = [&](CopyShare& share) { write_share_of_puts(writer_, share, first); };
  run_on_copy_threads(size_bytes, std::cref(job));
  lock.lock();
  for (Operation* put = &first; put != nullptr;) {
    end_copy(*std::exchange(put, put->next_granted), Send::kLater);
  }
  if (!is_dead_) exchange_.publish();
}

void Progress::end_copy(Operation& operation, Send send) {
  if (is_dead_) {
    operation.disconnect();
    account_for(operation);
    end_batches();
    return update_queue();
  }
  operation.copied();
  if (operation.state() == Operation::State::kDone) {
    exchange_.retire(operation);
    followers_.wake_tag_seekers();
    account_for(operation);
    advance_batches();
    if (is_led_) watch_.interrupt();  // the leader may wait for this batch, or has its timer now
    return update_queue();
  }
  const uint64_t now_ns = monotonic_ns();
  request_of(operation).renew(now_ns, timing_.grace_ns);
  check(exchange_.push_next(operation, now_ns));
  if (send == Send::kNow && !is_dead_) exchange_.publish();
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
  batches_.give_up_all();
  exchange_.disconnect(changed_);
  account_for_changed();
  end_batches();
  update_queue();
  followers_.wake_all();
}

void Progress::end() {
  Lock lock(mutex_);
  Waiter parked;
  parked.wants_tag = true;
  while (!is_dead_ && cancel_buffer_reads()) take_turn(lock, parked, kForeverNs);
  if (is_dead_) return;
  line_.take_leave();
  hear_out_and_die();
}

// False: objd has none left.
bool Progress::cancel_buffer_reads() {
  bool has_any = false;
  for (uint32_t tag = 0; tag < exchange_.requests_max(); tag++) {
    Operation* const part = exchange_.holder_of(tag);
    if (part == nullptr || !is_filling_buffer(*part)) continue;
    part->batch->stop(OBJ_EDISCONNECTED);
    give_up(*part, part->cancel());
    has_any = true;
  }
  if (has_any && !is_dead_) exchange_.publish();
  return has_any && !is_dead_;
}

// ---- asynchronous operations -------------------------------------------------------------------

Progress::Standing Progress::test(obj_request& operation) {
  Lock lock(mutex_);
  if (!is_collectable(operation)) return Standing::kStale;
  if (!is_led_) absorb();
  if (operation.own_batch != nullptr && operation.own_batch->in_flight > 0) {
    carry_grants(lock, [&](const Operation& request) { return &request == &operation; });
  }
  if (!batches_.empty()) expire_batches();
  if (operation.state() == Operation::State::kGranted) {
    carry(lock, operation);
    if (!is_led_) absorb();
  }
  if (operation.state() != Operation::State::kDone && !carry_idle_grant(lock)) look_for_death();
  return operation.state() == Operation::State::kDone ? Standing::kDone : Standing::kPending;
}

bool Progress::is_collectable(const obj_request& operation) const {
  return slab_.is_held(operation) && !operation.is_watched;
}

void Progress::look_for_death() {
  const bool may_have_hung_up = ++fruitless_tests_ % kTestsPerDeathCheck == 0;
  if (reader_.has_daemon() && !(may_have_hung_up && line_.is_hung_up())) return;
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
    return operation != nullptr && !is_collectable(*operation);
  };
  if (std::ranges::any_of(operations, is_stale)) return Standing::kStale;
  for (Operation* const operation : operations) {
    if (operation == nullptr || operation->waiter == &waiter) continue;
    if (operation->state() == Operation::State::kDone) {
      waiter.count_end();
    } else {
      waiter.attach(*operation);
      waiter.has_batch_grants |= operation->order().kind == Order::Kind::kBatch;
    }
  }
  if (!batches_.empty()) expire_batches();
  const bool is_done = wait(lock, waiter, deadline_ns, 0);
  for (Operation* const operation : operations) {
    if (operation == nullptr || operation->waiter != &waiter) continue;
    waiter.detach(*operation);
    expect_owner(*operation);
  }
  update_queue();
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
  if (operation.own_batch == nullptr) {
    if (give_up(operation, operation.cancel()) && !is_dead_) exchange_.publish();
    return true;
  }
  if (operation.state() == Operation::State::kDone) return true;
  operation.own_batch->stop(OBJ_ECANCELLED);
  if (operation.own_batch->may_abandon()) abandon_parts(*operation.own_batch);
  for (uint32_t tag = 0; tag < exchange_.requests_max(); tag++) {
    Operation* const part = exchange_.holder_of(tag);
    if (part != nullptr && part->batch == operation.own_batch.get()) give_up(*part, part->cancel());
  }
  if (!is_dead_) exchange_.publish();
  advance_batches();
  if (is_led_) watch_.interrupt();
  update_queue();
  return true;
}

// ---- batches -----------------------------------------------------------------------------------

OrStatus<obj_request*> Progress::start_batch(std::unique_ptr<Batch>& batch) {
  Order order{Order::Kind::kBatch};
  order.deadline_ns = batch->deadline_ns();
  order.deletes = batch->deletes();
  const std::lock_guard lock(mutex_);
  if (!is_led_) absorb();
  obj_request* const request = batches_.reserve() ? slab_.make(order) : nullptr;
  if (request == nullptr) return no_memory();
  Batch& started = *batch;
  request->own_batch = std::move(batch);
  request->begin_batch();
  started.request = request;
  started.has_advanced = true;
  batches_.add(started);
  is_dead_ ? batches_.give_up_all() : check(batches_.feed(started, monotonic_ns()));
  if (started.in_flight == 0) end_batches();
  return request;
}

// An operation of a batch became Done or Granted.
void Progress::account_for_part(Operation& operation) {
  if (operation.state() == Operation::State::kDone) return batches_.on_end(operation);
  expect_owner(operation);
  operation.batch->has_advanced = true;
  const Operation& request = request_of(operation);
  if (request.is_watched) queue_->note_grant();
  if (request.waiter == nullptr) return;
  request.waiter->has_batch_grants = true;
  request.waiter->wake.notify_one();
}

void Progress::advance_batches() {
  do {
    if (!is_dead_) check(batches_.feed_all(monotonic_ns()));
  } while (end_batches());
}

// True: other batches may go on now.
bool Progress::end_batches() {
  bool has_released = false;
  batches_.take_ended([&](Batch& batch) {
    has_released |= batch.release();
    if (batch.open_call() != 0) owe_call_end(batch.open_call());
    account_for(*batch.request);
  });
  send_call_ends();
  return has_released;
}

// All but those that are being copied, or that objd is filling a buffer for.
// REQUIRES: no part is a granted put.
void Progress::abandon_parts(Batch& batch) {
  for (uint32_t tag = 0; tag < exchange_.requests_max(); tag++) {
    Operation* const part = exchange_.holder_of(tag);
    if (part == nullptr || part->batch != &batch || part->state() == Operation::State::kCopying)
      continue;
    if (is_filling_buffer(*part)) {
      give_up(*part, part->cancel());
      continue;
    }
    part->batch = nullptr;
    batch.in_flight--;
    if (part->state() == Operation::State::kPosted) {
      leave_behind(*part);
      continue;
    }
    part->copied();
    exchange_.retire(*part);
    slab_.recycle(*part);
    followers_.wake_tag_seekers();
  }
}

// Answers that nobody has read yet are no silence.
void Progress::expire_batches() {
  const uint64_t now_ns = monotonic_ns();
  if (now_ns < batches_.due_ns() || is_dead_ || exchange_.completions_waiting()) return;
  advance_batches();  // one whose pause is over is not overdue
  while (Batch* const batch = batches_.find_overdue(now_ns)) expire(*batch, now_ns);
  advance_batches();
  update_queue();
}

void Progress::expire(Batch& batch, uint64_t now_ns) {
  for (uint32_t tag = 0; tag < exchange_.requests_max(); tag++) {
    const Operation* const part = exchange_.holder_of(tag);
    if (part == nullptr || part->batch != &batch || part->state() == Operation::State::kPosted)
      continue;
    return batch.request->renew(now_ns + 1, timing_.grace_ns);  // objd waits for this client
  }
  batch.stop(batch.in_flight == 0 ? OBJ_ELIMIT : OBJ_ETIMEOUT);
  abandon_parts(batch);
  if (!is_dead_) exchange_.publish();
  batch.is_given_up = true;
  batch.request->gives_up_ns = kForeverNs;
}

// ---- the completion descriptor -----------------------------------------------------------------

OrStatus<void> Progress::open_queue() {
  if (queue_ != nullptr) return {};
  auto opened = CompletionQueue::open(line_);
  if (!opened) return std::unexpected(opened.error());
  queue_ = std::move(*opened);
  if (is_superseded_) queue_->stop_listening();
  update_queue();
  return {};
}

OrStatus<int> Progress::completion_fd() {
  const std::lock_guard lock(mutex_);
  if (const auto opened = open_queue(); !opened) return std::unexpected(opened.error());
  return queue_->fd();
}

OrStatus<bool> Progress::watch(obj_request& operation, void* context) {
  const std::lock_guard lock(mutex_);
  if (!is_collectable(operation)) return false;
  if (const auto opened = open_queue(); !opened) return std::unexpected(opened.error());
  if (operation.state() != Operation::State::kDone) {
    operation.renew(monotonic_ns(), timing_.grace_ns);
  }
  queue_->add(operation, context);
  // A put of the batch may have been granted before.
  if (operation.own_batch != nullptr && idle_grant_ns_ != kForeverNs) queue_->note_grant();
  if (!is_led_) {
    arm_queue();
    absorb();
  }
  update_queue();
  return true;
}

// While watched requests are pending, the descriptor sleeps on the doorbell in a leader's place. If
// the flag was not set before, absorb() must follow. REQUIRES: no thread leads.
void Progress::arm_queue() {
  queue_->silence_bell();
  if (!queue_->has_pending()) return exchange_.announce_wake();
  exchange_.announce_sleep(session::kClientSleepsOnBell);
}

void Progress::update_queue() {
  if (queue_ == nullptr) return;
  queue_->update(is_dead_ && !is_superseded_, std::min(idle_grant_ns_, batches_.due_ns()));
}

void Progress::supersede() {
  const std::lock_guard lock(mutex_);
  is_superseded_ = true;
  if (queue_ != nullptr) queue_->stop_listening();
  update_queue();
}

bool Progress::is_spent() {
  const std::lock_guard lock(mutex_);
  return is_superseded_ && (queue_ == nullptr || queue_->is_idle());
}

bool Progress::has_requests() {
  const std::lock_guard lock(mutex_);
  return !slab_.is_idle();
}

void Progress::close_queue() {
  const std::lock_guard lock(mutex_);
  queue_.reset();
}

void Progress::begin_collect() {
  Lock lock(mutex_);
  if (queue_->begin_collect() && !is_dead_) hear_out_and_die();
  if (!is_led_) {
    queue_->silence_bell();
    absorb();
  }
  if (queue_->take_grants()) {
    carry_grants(lock, [](const Operation& request) { return request.is_watched; });
  }
  carry_idle_grant(lock);
  if (!batches_.empty()) expire_batches();
}

std::optional<Progress::Completed> Progress::take_completed() {
  const std::lock_guard lock(mutex_);
  if (Operation* const done = queue_->take_done()) {
    return Completed{done->watch.context, static_cast<obj_request*>(done), done->order()};
  }
  Operation* const overdue = queue_->find_overdue(monotonic_ns());
  if (overdue == nullptr || exchange_.completions_waiting()) return std::nullopt;
  const Completed silent{overdue->watch.context, nullptr, overdue->order()};
  queue_->remove(*overdue);
  leave_behind(*overdue);
  if (!is_dead_) exchange_.publish();
  return silent;
}

bool Progress::end_collect() {
  const std::lock_guard lock(mutex_);
  queue_->end_collect();
  if (!is_led_ && !queue_->has_pending()) exchange_.announce_wake();
  update_queue();
  return !is_dead_ || queue_->has_pending();
}

void Progress::leave_in_child() {
  if (queue_ != nullptr) queue_->close_descriptors();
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
  leave_behind(operation);
  if (!is_dead_) exchange_.publish();
  return true;
}

void Progress::owe_call_end(uint32_t call) noexcept {
  try {
    calls_to_end_.push_back(call);
  } catch (const std::bad_alloc&) {
    return;  // objd ends the call with the session
  }
}

void Progress::send_call_ends() {
  while (!calls_to_end_.empty() && !is_dead_ && exchange_.can_admit(1).value_or(false)) {
    Order order{Order::Kind::kCallEnd};
    order.call = calls_to_end_.back();
    Operation* const end = slab_.make(order);
    if (end == nullptr) return;
    calls_to_end_.pop_back();
    exchange_.admit(*end, false);
    const auto pushed = exchange_.push_first(*end, monotonic_ns());
    leave_behind(*end);
    check(pushed);
    if (!is_dead_) exchange_.publish();
  }
}

void Progress::leave_behind(Operation& operation) {
  abandoned_++;
  give_up(operation, operation.abandon());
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
