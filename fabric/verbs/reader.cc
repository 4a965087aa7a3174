// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/reader.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj::verbs {
namespace {

constexpr Error kUnknownNode{ErrorCode::kDisconnected, 0, "verbs: no address of the node is known"};
constexpr Error kOutside{ErrorCode::kInvalid, 0,
                         "verbs: the location lies outside of the owner's memory"};
constexpr Error kOtherCopy{ErrorCode::kStale, 0,
                           "verbs: the owner's slot shows another copy, or too few bytes"};
constexpr Error kNoLane{ErrorCode::kDisconnected, 0, "verbs: the path broke while the read waited"};
constexpr Error kUnregistered{ErrorCode::kInvalid, 0,
                              "verbs: the destination is not registered with every port"};
constexpr Error kNoWindow{ErrorCode::kDisconnected, 0, "verbs: the owner lends no records"};
constexpr Error kLoanEnded{ErrorCode::kDisconnected, 0, "verbs: the owner took a lent record back"};
constexpr Error kHurried{ErrorCode::kCancelled, 0, "verbs: hurried"};
constexpr Error kHurryBroke{ErrorCode::kTimeout, 0,
                            "verbs: a read that was hurried did not end; queue pair broken off"};

// A small read takes about as long as a round trip at 200 Gbit/s.
constexpr uint32_t kSmallReadBytesMax = 64 << 10;
// As the default chunk of a pull, which cuts its reads into the arena by itself.
constexpr uint32_t kStripeBytes = 1 << 20;
static_assert(kStripeBytes <= kLoanBytesMax);
// Well within the second after which a pull counts as stalled.
constexpr uint64_t kReportNs = 250'000'000;

using Kind = Operation::Kind;
using Role = ReadWindow::Role;

// A location is a claim: what is not in the memory that the owner told costs no queue pair.
bool has_range(const MemoryLayout& remote, const ReadOrder& order) {
  return remote.holds(order.object_offset, order.size_bytes) &&
         remote.holds(order.copy.offset, order.object_offset + order.size_bytes);
}

struct RemoteLine {
  const MemoryLayout& memory;
  uint64_t offset;
};

// Of a slot that does not exist, the offset lies outside the memory.
RemoteLine slot_of(const Lane& lane, const Operation& operation) {
  const uint64_t slot = operation.order.copy.slot;
  if (operation.kind == Kind::kLoan) return {lane.memory->window, slot * kSlotBytes};
  return {lane.memory->table,
          slot < lane.table.slot_count ? lane.table.slots_offset + slot * kSlotBytes : UINT64_MAX};
}

// A line of the owner's table is aligned and smaller than a piece, so it is never cut.
void add_line(Lane& lane, OperationIndex index, const RemoteLine& line) {
  const auto& [remote, offset] = line;
  lane.window->add({.remote_address = remote.address + offset,
                    .key = remote.key_at(offset),
                    .size_bytes = kSlotBytes,
                    .operation = index,
                    .role = Role::kCheck});
}

}  // namespace

Reader::Reader(const ReaderParts& parts, IdentityOf identity, const ReaderOptions& options,
               uint64_t seed)
    : parts_(parts),
      hurry_ns_(options.cancel_timeout_ns),
      links_(parts.messages, parts.rails, parts.table, std::move(identity), options, seed, *this) {}

void Reader::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (!hurried_.empty() && now_ns >= hurried_.front().until_ns) check_hurried();
  slow_.step(operations_, now_ns, [this](OperationIndex index) { on_slow(index); });
  if (now_ns >= report_at_ns_) report_progress();
  links_.step(now_ns);
}

uint64_t Reader::next_step_ns() const {
  return std::min({links_.next_step_ns(), slow_.next_step_ns(),
                   operations_.has_posters() ? report_at_ns_ : kForeverNs,
                   hurried_.empty() ? kForeverNs : hurried_.front().until_ns});
}

std::string Reader::trouble(SourceNode node) const {
  const Link* const link = links_.find(node);
  return link == nullptr ? "" : link->why_not_up();
}

// ---- posting ------------------------------------------------------------------------------------

void Reader::post_read(const ReadOrder& order) {
  OBJ_CHECK(order.size_bytes > 0 && order.destination != nullptr);
  post(order.is_part || order.copy.is_record() ? Kind::kPart : Kind::kProvenRead, order);
}

void Reader::post_check(const CheckOrder& order) {
  post(Kind::kCheck, {.cookie = order.cookie, .copy = order.copy});
}

void Reader::post(Kind kind, const ReadOrder& order) {
  const OperationIndex index = operations_.add(kind, order);
  Link* const link = links_.find(order.copy.node);
  if (link == nullptr) return end_early(index, kUnknownNode);
  operations_.at(index).link = link;
  link->operations++;
  link->used_ns = now_ns_;
  if (!order.copy.is_record()) link->leases.on_read(order, now_ns_);
  if (link->has_lane_up()) return assign(*link, index);
  link->waiting.push_back(index);
  links_.hasten(*link);
}

void Reader::on_link_up(Link& link) {
  if (std::exchange(link.is_late, false) && failover_ != nullptr) failover_->on_answered(link.node);
  for (const OperationIndex index : std::exchange(link.waiting, {})) assign(link, index);
}

void Reader::on_link_failed(Link& link, const Error& why) {
  for (const OperationIndex index : std::exchange(link.waiting, {})) end_early(index, why);
  if (link.operations == 0) return;
  const auto waits = [&link](const Operation& each) {
    return each.link == &link && each.awaits_loan();
  };
  for (const OperationIndex index : operations_.all_that(waits)) end_early(index, why);
}

void Reader::on_lane_connected(Lane& lane) {
  const OperationIndex index = operations_.add(Kind::kProbe, {});
  operations_.at(index).lane = &lane;
  add_line(lane, index, {lane.memory->table, 0});
  mark_dirty(lane);
}

// One switch with a smaller MTU than the ports lets the first probe pass, and no object.
void Reader::probe_full_packets(Lane& lane) {
  const OperationIndex index = read_into_sink(lane, Kind::kProbe, 2 * lane.mtu_bytes());
  operations_.at(index).lane = &lane;
}

void Reader::post_test(Lane& lane, uint32_t bytes_max, TestDone done) {
  const OperationIndex index = read_into_sink(lane, Kind::kTest, bytes_max);
  operations_.at(index).link = &lane.link;
  lane.link.operations++;
  tests_[index] = std::move(done);
}

OperationIndex Reader::read_into_sink(Lane& lane, Kind kind, uint32_t bytes_max) {
  // A probe reads the table, whose key the short one has proven: only its size can fail it.
  const MemoryLayout& remote = kind == Kind::kProbe ? lane.memory->table : lane.memory->arena;
  const auto size_bytes = static_cast<uint32_t>(
      std::min<uint64_t>({bytes_max, Cells::kSinkBytes, remote.size_bytes, remote.piece_bytes,
                          parts_.rails[lane.rail].adapter->facts().read_bytes_max}));
  const OperationIndex index = operations_.add(kind, {.copy = {}, .size_bytes = size_bytes});
  lane.window->add({.remote_address = remote.address,
                    .key = remote.key_at(0),
                    .size_bytes = size_bytes,
                    .local = parts_.cells.sink(),
                    .operation = index});
  mark_dirty(lane);
  return index;
}

// REQUIRES: a lane is up.
void Reader::assign(Link& link, OperationIndex index) {
  Operation& operation = operations_.at(index);
  const ReadOrder& order = operation.order;
  const bool has_check = operation.kind != Kind::kPart && operation.kind != Kind::kStripe;
  const bool has_data = operation.needs_data();
  const uint32_t size_bytes = operation.size_bytes();
  const bool is_outside = has_data && !is_in_arena(order.destination);
  if (is_outside && operation.destination == nullptr) {
    operation.destination = destinations_.hold({order.destination, order.size_bytes});
  }
  Lane& lane = has_check && size_bytes <= kSmallReadBytesMax
                   ? lanes_.for_small(link)
                   : lanes_.for_large(link, operation, now_ns_);
  if (operation.kind == Kind::kPart && order.copy.is_record()) [[unlikely]] {
    if (lane.memory->window.size_bytes == 0) return pass_on(index, kNoWindow);
    if (!is_outside || prepare_destination(link, index)) assign_stripes(link, index);
    return;
  }
  const MemoryLayout& remote = data_of(lane, operation);
  const RemoteLine slot = slot_of(lane, operation);
  if ((has_data && !has_range(remote, order)) ||
      (has_check && !slot.memory.holds(slot.offset, kSlotBytes))) {
    return end_early(index, kOutside);
  }
  if (operation.has_poster() && (order.is_part || size_bytes > kSmallReadBytesMax)) {
    slow_.watch(operations_.name_of(index), now_ns_);
  }
  if (is_outside && !prepare_destination(link, index)) return;
  if (has_data) add_data(lane, index, order, has_check ? Role::kData : Role::kLastData);
  if (has_check) add_line(lane, index, slot);
  mark_dirty(lane);
  operation.lane = &lane;
  operation.remote_bytes = remote.size_bytes;
  parts_.rails[lane.rail].on_post(size_bytes, now_ns_);
}

bool Reader::is_in_arena(const std::byte* address) const {
  return reinterpret_cast<uintptr_t>(address) - reinterpret_cast<uintptr_t>(arena_.data()) <
         arena_.size();
}

// True if the read can be posted as it is. Otherwise this has taken care of it.
bool Reader::prepare_destination(Link& link, OperationIndex index) {
  const Operation& operation = operations_.at(index);
  const ReadOrder order = operation.order;
  const Destination* const destination = operation.destination;
  if (destination != nullptr && destination->state == Destination::State::kRegistering) {
    registering_.push_back(index);
  } else if (destination != nullptr && destinations_.is_reachable(*destination)) {
    if (order.size_bytes <= kStripeBytes) return true;
    assign_stripes(link, index);
  } else {
    if (bypass_) destinations_.count_bypassed(order.size_bytes);
    pass_on(index, kUnregistered);
  }
  return false;
}

// A loan comes here if a port has returned since its read was posted.
void Reader::pass_on(OperationIndex index, const Error& why) {
  if (operations_.at(index).is_stripe()) return end_early(index, kNoLane);
  if (!bypass_) return end_early(index, why);
  const ReadOrder order = operations_.at(index).order;
  remove(index);
  bypass_(order);
}

void Reader::assign_registered() {
  has_settled_ = false;
  for (const OperationIndex index : std::exchange(registering_, {})) {
    Link& link = *operations_.at(index).link;
    link.has_lane_up() ? assign(link, index) : end_early(index, kNoLane);
  }
}

// The check of the whole follows when the last stripe has arrived.
void Reader::assign_stripes(Link& link, OperationIndex whole) {
  operations_.at(whole).is_striped = true;
  ReadOrder rest = operations_.at(whole).order;
  while (rest.size_bytes > 0) {
    const uint32_t size_bytes = std::min(rest.size_bytes, kStripeBytes);
    const OperationIndex index =
        operations_.add(rest.copy.is_record() ? Kind::kLoan : Kind::kStripe, rest);
    Operation& stripe = operations_.at(index);
    stripe.order.size_bytes = size_bytes;
    stripe.link = &link;
    stripe.whole = whole;
    link.operations++;
    operations_.at(whole).stripes++;
    stripe.lender = link.peer;
    stripe.kind == Kind::kLoan ? borrower_.ask(link.peer, operations_.name_of(index), stripe.order)
                               : assign(link, index);
    rest.object_offset += size_bytes;
    rest.destination += size_bytes;
    rest.size_bytes -= size_bytes;
  }
}

// A loan that has ended here may still be answered.
void Reader::on_lent(PeerId peer, const Lent& lent) {
  const Link* const link = links_.link_of(peer);
  if (link != nullptr && lent.loans.empty()) parts_.completions.on_bytes_arriving(link->node, true);
  for (const auto& [number, place, fault] : lent.loans) {
    const auto index = operations_.named(number);
    if (!index) continue;
    Operation& loan = operations_.at(*index);
    if (!loan.awaits_loan() || loan.lender != peer) continue;
    if (!place || !loan.link->has_lane_up()) {
      end_early(*index, place ? kNoLane : error_of(fault));
      continue;
    }
    const ReadOrder asked = loan.order;
    loan.order = {.copy = {asked.copy.node, asked.copy.id, place->slot, place->generation,
                           place->offset, true},
                  .size_bytes = asked.size_bytes,
                  .destination = asked.destination};
    assign(*loan.link, *index);
  }
}

void Reader::add_data(Lane& lane, OperationIndex index, const ReadOrder& order, Role last) {
  const Adapter& adapter = *parts_.rails[lane.rail].adapter;
  const MemoryLayout& remote = data_of(lane, operations_.at(index));
  const Destination* const outside = operations_.at(index).destination;
  const LocalRegion* const region =
      outside != nullptr ? outside->regions[lane.rail].get() : nullptr;
  const MemoryLayout& own = region != nullptr ? region->layout() : adapter.memory().arena;
  const uint64_t from = reinterpret_cast<uintptr_t>(order.destination) - own.address;
  OBJ_CHECK(own.holds(from, order.size_bytes));
  const uint64_t start = order.copy.offset + order.object_offset;
  const uint32_t part_max = adapter.facts().read_bytes_max;
  for (uint64_t done = 0; done < order.size_bytes;) {
    const Part part = next_part(from, own.piece_bytes, start, remote.piece_bytes, order.size_bytes,
                                done, part_max);
    done += part.size_bytes;
    const uint64_t at = start + part.done_bytes;
    lane.window->add({.remote_address = remote.address + at,
                      .key = remote.key_at(at),
                      .size_bytes = part.size_bytes,
                      .local = order.destination + part.done_bytes,
                      .region = region,
                      .operation = index,
                      .role = done == order.size_bytes ? last : Role::kData});
  }
}

void Reader::mark_dirty(Lane& lane) {
  if (lane.recalled_ns != kForeverNs && lane.window->empty()) links_.touch();
  if (lane.is_dirty || !lane.window->can_post()) return;
  lane.is_dirty = true;
  dirty_.push_back(lane.serial);
}

uint32_t Reader::work() {
  uint32_t done = links_.work();
  if (has_settled_) assign_registered();
  if (!starved_.empty() && parts_.cells.free() > 0) {
    dirty_.insert(dirty_.begin(), starved_.begin(), starved_.end());
    starved_.clear();
  }
  // By index: a lane that breaks may give another one something to post.
  for (size_t i = 0; i < dirty_.size(); i++, done++) {
    if (Lane* const lane = links_.lane_of(dirty_[i])) flush(*lane);
  }
  dirty_.clear();
  if (borrower_.has_work()) borrower_.flush();
  if (!dropped_.empty()) end_released();
  if (early_.empty()) return done;
  const std::vector<Early> early = std::exchange(early_, {});
  for (const auto& [operation, why] : early) on_failed(operation, why);
  return done + static_cast<uint32_t>(early.size());
}

// A check takes its cell only here, so that any number of reads can wait in the windows.
void Reader::flush(Lane& lane) {
  lane.is_dirty = false;
  if (lane.window->posted_bytes() == 0) lane.waits_since_ns = now_ns_;
  batch_.clear();
  lane.window->take_batch(batch_, parts_.cells.free());
  if (lane.window->can_post() && std::ranges::count(starved_, lane.serial) == 0) {
    starved_.push_back(lane.serial);
  }
  if (batch_.empty()) return;
  for (ReadWork& work : batch_) {
    if (work.local != nullptr) continue;
    const uint32_t cell = parts_.cells.take();
    operations_.at(*lane.window->operation_of(work.tag)).cell = cell;
    work.local = parts_.cells.address(cell);
  }
  const auto posted = lane.queue->post(batch_);
  if (!posted) return links_.break_lane(lane, posted.error());
  tell_leases(lane.link);
}

// After the reads were posted, and nobody waits for it. If it is lost, the owner may evict what we
// read, and we begin again.
void Reader::tell_leases(Link& link) {
  const std::vector<LeasedCopy> copies = link.leases.take();
  if (copies.empty() || link.state != Link::State::kUp) return;
  const auto sent = parts_.messages.send(link.peer, encode(Reading{copies}));
  if (!sent) log::debug("verbs_lease", {{"node", link.node.node}, {"error", sent.error()}});
}

// On a slow link, neither the poster of a read nor the lender of a record must give up.
void Reader::report_progress() {
  report_at_ns_ = now_ns_ + kReportNs;
  if (!operations_.has_posters()) return;
  const auto is_arriving = [this](const Operation& each) {
    return each.link != nullptr && each.lane != nullptr && !each.is_ending &&
           each.lane->is_receiving(now_ns_);
  };
  for (const OperationIndex index : operations_.all_that(is_arriving)) {
    const Operation& operation = operations_.at(index);
    const bool is_loan = operation.kind == Kind::kLoan;
    if (is_loan) borrower_.renew(operation.lender);
    parts_.completions.on_bytes_arriving(operation.link->node, is_loan);
  }
}

// The check behind the data may come after the next replace. So the holder is asked to keep the
// copy, and a look overtakes the data. A pull needs that only for its first chunk.
void Reader::on_slow(OperationIndex index) {
  Operation& read = operations_.at(index);
  Link& link = *read.link;
  const RemoteCopy copy = read.order.copy;
  link.leases.add(copy, now_ns_);
  tell_leases(link);
  const bool is_first = read.order.object_offset == 0 || read.destination != nullptr;
  if (!is_first || copy.has_begun || !link.has_lane_up() || std::exchange(read.has_look, true))
    return;
  post(Kind::kLook, {.cookie = operations_.name_of(index), .copy = copy});
}

void Reader::on_looked(OperationIndex look, bool shows_it) {
  const auto index = operations_.named(operations_.at(look).order.cookie);
  leave_lane(operations_.at(look), shows_it);
  remove(look);
  if (!index) return;
  Operation& read = operations_.at(*index);
  read.order.copy.has_begun = shows_it;
  read.has_look = false;
  if (read.has_arrived) on_arrived(*index);
}

// ---- completing ---------------------------------------------------------------------------------

void Reader::on_work_done(uint64_t tag, const Result<void>& result) {
  // Of a queue pair that was dropped: its operations end when it is released.
  Lane* const found = links_.lane_of(static_cast<uint32_t>(tag >> 32));
  if (found == nullptr) return;
  Lane& lane = *found;
  if (!result) {
    // The first error is of the work that caused it. What was posted with it, before and after, is
    // given back as broken off: it may have arrived, but nobody said so.
    const auto culprit = lane.window->operation_of(tag);
    if (culprit) operations_.at(*culprit).error = result.error();
    return links_.break_lane(lane, result.error());
  }
  std::vector<OperationIndex> ended = std::exchange(ended_, {});
  ended.clear();
  lane.window->on_done(tag, ended);
  lane.waits_since_ns = now_ns_;
  mark_dirty(lane);
  if (failover_ != nullptr && lane.state.is_up()) failover_->on_answered(lane.link.node);
  for (const OperationIndex index : ended) on_arrived(index);
  ended_ = std::move(ended);
}

// The poster may post from its completion, so each operation is removed first.
void Reader::on_arrived(OperationIndex index) {
  Operation& operation = operations_.at(index);
  const ReadCookie cookie = operation.order.cookie;
  switch (operation.kind) {
    case Kind::kPart:
    case Kind::kProvenRead: {
      leave_lane(operation, true);
      operation.has_arrived = true;
      if (operation.has_look) return;
      const bool is_part = operation.kind == Kind::kPart;
      // Each loan of a record has had its own check.
      const RemoteCopy& copy = operation.order.copy;
      const ReadProof unchecked = copy.has_begun ? ReadProof::kAccepted : ReadProof::kNone;
      const ReadProof proof = is_part && !copy.is_record() ? unchecked : ReadProof::kSameGeneration;
      const bool is_stale = !is_part && !shows_copy(operation);
      if (operation.destination != nullptr && !is_stale) {
        destinations_.count_arrived(*operation.destination, operation.order.size_bytes);
      }
      remove(index);
      if (is_stale) return parts_.completions.on_read_done(cookie, std::unexpected(kOtherCopy));
      return parts_.completions.on_read_arrived(cookie, proof, ReadVia::kVerbs);
    }
    case Kind::kCheck: {
      const Result<SlotSighting> seen = sighting(operation);
      leave_lane(operation, true);
      remove(index);
      return parts_.completions.on_check_done(cookie, seen);
    }
    case Kind::kLook: return on_looked(index, sighting(operation).has_value());
    case Kind::kStripe: return on_stripe_ended(index, std::nullopt);
    case Kind::kLoan:
      return on_stripe_ended(index,
                             shows_copy(operation) ? std::nullopt : std::optional(kLoanEnded));
    case Kind::kProbe: {
      Lane& lane = *operation.lane;
      if (lane.has_short_probe) {
        links_.on_probed(lane);
      } else if (links_.on_short_probe(lane, parts_.cells.line(operation.cell))) {
        probe_full_packets(lane);
      }
      return remove(index);
    }
    case Kind::kTest: {
      const uint32_t size_bytes = operation.order.size_bytes;
      remove(index);
      return tests_.extract(index).mapped()(size_bytes);
    }
  }
}

void Reader::on_stripe_ended(OperationIndex index, const std::optional<Error>& error) {
  const OperationIndex whole = operations_.at(index).whole;
  leave_lane(operations_.at(index), !error);
  remove(index);
  Operation& operation = operations_.at(whole);
  if (!operation.error) operation.error = error;
  if (--operation.stripes > 0) return;
  if (operation.error) return end_early(whole, *operation.error);
  if (operation.kind == Kind::kPart) return on_arrived(whole);
  if (operation.hurry_ns != 0) return end_early(whole, kHurried);
  operation.link->has_lane_up() ? assign(*operation.link, whole) : end_early(whole, kNoLane);
}

void Reader::on_failed(OperationIndex index, const Error& why) {
  const Operation operation = operations_.at(index);
  if (operation.is_stripe()) return on_stripe_ended(index, why);
  if (operation.kind == Kind::kLook) return on_looked(index, false);
  if (operation.has_poster()) leave_lane(operations_.at(index), false);
  remove(index);
  if (operation.kind == Kind::kTest) tests_.extract(index).mapped()(std::unexpected(why));
  if (!operation.has_poster()) return;
  const ReadOrder& order = operation.order;
  const bool lacks_path = why.code == ErrorCode::kDisconnected || why.code == ErrorCode::kLimit;
  const bool may_fail_over = failover_ != nullptr && lacks_path && operation.hurry_ns == 0;
  if (operation.kind == Kind::kCheck) {
    if (may_fail_over && failover_->take_over(CheckOrder{order.cookie, order.copy}, why)) return;
    return parts_.completions.on_check_done(order.cookie, std::unexpected(why));
  }
  if (may_fail_over && failover_->take_over(order, why)) return;
  parts_.completions.on_read_done(order.cookie, std::unexpected(why));
}

Result<SlotSighting> Reader::sighting(const Operation& operation) const {
  return operation.order.copy.seen_in(SlotLine::of(parts_.cells.line(operation.cell)),
                                      operation.remote_bytes);
}

bool Reader::shows_copy(const Operation& operation) const {
  const Result<SlotSighting> seen = sighting(operation);
  return seen && operation.order.is_covered_by(*seen);
}

void Reader::leave_lane(Operation& operation, bool is_good) {
  Lane* const lane = std::exchange(operation.lane, nullptr);
  if (lane == nullptr) return;
  parts_.rails[lane->rail].on_complete(operation.size_bytes(), is_good, now_ns_);
  if (is_good) lane->state.on_progress();
}

void Reader::remove(OperationIndex index) {
  const Operation& operation = operations_.at(index);
  if (operation.cell != Operation::kNoCell) parts_.cells.give_back(operation.cell);
  if (operation.destination != nullptr) destinations_.let_go(*operation.destination);
  if (operation.kind == Kind::kLoan) borrower_.end(operation.lender, operations_.name_of(index));
  Link* const link = operation.link;
  if (link != nullptr && --link->operations == 0 && link->is_forgotten) links_.touch();
  operations_.remove(index);
}

void Reader::end_early(OperationIndex index, const Error& why) {
  operations_.at(index).is_ending = true;
  early_.push_back({index, why});
}

void Reader::on_queue_dropped(Lane& lane, QueueReleased released, const Error& why) {
  Dropped dropped{std::move(released), {}, {ErrorCode::kDisconnected, why.system_errno, why.where}};
  lane.window->take_all(dropped.operations);
  for (const OperationIndex index : dropped.operations) operations_.at(index).is_ending = true;
  if (!dropped.operations.empty()) dropped_.push_back(std::move(dropped));
}

void Reader::end_released() {
  std::erase_if(dropped_, [this](const Dropped& dropped) {
    // Acquire; pairs with QueuePairs::destroy().
    if (!dropped.released->load(std::memory_order_acquire)) return false;
    for (const OperationIndex index : dropped.operations) {
      end_early(index, operations_.at(index).error.value_or(dropped.why));
    }
    return true;
  });
}

// ---- hurry --------------------------------------------------------------------------------------

void Reader::hurry(ReadCookie cookie) {
  const auto found = operations_.find(cookie);
  if (!found) return;
  const OperationIndex index = *found;
  Operation& operation = operations_.at(index);
  if (operation.hurry_ns != 0) return;
  operation.hurry_ns = now_ns_ + hurry_ns_;
  if (operation.is_ending) return;
  // Most reads end by themselves in a moment, and breaking the lane off would cost the others.
  if (operation.stripes > 0) {
    for (const OperationIndex stripe : operations_.stripes_of(index)) withdraw(stripe);
  } else if (operation.lane == nullptr) {
    if (std::erase(operation.link->waiting, index) + std::erase(registering_, index) > 0) {
      end_early(index, kHurried);
    }
    return;
  } else if (withdraw(index)) {
    return;
  }
  hurried_.push_back({cookie, operation.hurry_ns});
}

// False if the card has a part of it.
bool Reader::withdraw(OperationIndex index) {
  const Operation& operation = operations_.at(index);
  if (operation.awaits_loan()) end_early(index, kHurried);
  if (operation.is_ending || !operation.lane->window) return true;
  if (!operation.lane->window->withdraw(index)) return false;
  mark_dirty(*operation.lane);
  end_early(index, kHurried);
  return true;
}

void Reader::check_hurried() {
  std::erase_if(hurried_, [&](const Hurried& one) {
    if (now_ns_ < one.until_ns) return false;
    const auto found = operations_.find(one.cookie);
    if (!found) return true;
    Operation& operation = operations_.at(*found);
    // The cookie may be in use again for another read.
    if (operation.hurry_ns != one.until_ns || operation.is_ending || operation.has_arrived)
      return true;
    operation.error = kHurried;
    const std::vector<OperationIndex> posted =
        operation.stripes > 0 ? operations_.stripes_of(*found) : std::vector{*found};
    for (const OperationIndex index : posted) {
      const Operation& each = operations_.at(index);
      if (!each.is_ending) links_.break_lane(*each.lane, kHurryBroke);
    }
    return true;
  });
}

}  // namespace obj::verbs
