// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/reader.hh"

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "fabric/verbs/lane_choice.hh"
#include "fabric/verbs/pieces.hh"

namespace obj::verbs {
namespace {

constexpr Error kUnknownNode{ErrorCode::kDisconnected, 0, "verbs: no address of the node is known"};
constexpr Error kOutside{ErrorCode::kInvalid, 0,
                         "verbs: the location lies outside of the owner's memory"};
constexpr Error kTooManyChecks{ErrorCode::kLimit, 0, "verbs: too many checks at once"};
constexpr Error kHurried{ErrorCode::kCancelled, 0, "verbs: hurried"};
constexpr Error kHurryBroke{ErrorCode::kTimeout, 0,
                            "verbs: a read that was hurried did not end; queue pair broken off"};

uint64_t bytes_of(const Operation& operation) {
  return operation.order.size_bytes > 0 ? operation.order.size_bytes : kSlotBytes;
}

}  // namespace

Reader::Reader(const ReaderParts& parts, IdentityOf identity, const ReaderOptions& options,
               uint64_t seed)
    : parts_(parts),
      hurry_ns_(options.hurry_ns),
      links_(parts.messages, parts.rails, parts.table, std::move(identity), options, seed, *this) {}

void Reader::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (!hurried_.empty() && now_ns >= hurried_.front().until_ns) check_hurried();
  links_.step(now_ns);
}

uint64_t Reader::next_step_ns() const {
  return std::min(links_.next_step_ns(), hurried_.empty() ? kForeverNs : hurried_.front().until_ns);
}

std::optional<PathState> Reader::path_state(SourceNode node) const {
  const Link* const link = links_.find(node);
  return link == nullptr ? std::nullopt : std::optional(link->path_state());
}

std::string Reader::trouble(SourceNode node) const {
  const Link* const link = links_.find(node);
  return link == nullptr ? "" : link->trouble;
}

// ---- posting ------------------------------------------------------------------------------------

void Reader::post_read(const ReadOrder& order) {
  OBJ_CHECK(order.size_bytes > 0 && order.destination != nullptr);
  post(order.copy, {.kind = Operation::Kind::kRead, .order = order});
}

void Reader::post_check(const CheckOrder& order) {
  Operation operation{.kind = Operation::Kind::kCheck, .order = {}};
  operation.order.cookie = order.cookie;
  operation.order.copy = order.copy;
  post(order.copy, operation);
}

void Reader::post(const RemoteCopy& copy, const Operation& operation) {
  const OperationIndex index = operations_.add(operation);
  OBJ_CHECK(places_.emplace(operation.order.cookie, index).second);
  Link* const link = links_.find(copy.node);
  if (link == nullptr) return end_early(index, kUnknownNode);
  operations_.at(index).link = link;
  link->operations++;
  link->used_ns = now_ns_;
  if (operation.kind == Operation::Kind::kRead) link->leases.on_read(operation.order, now_ns_);
  if (link->has_lane_up()) return assign(*link, index);
  link->waiting.push_back(index);
  links_.hasten(*link);
}

void Reader::on_link_up(Link& link) {
  for (const OperationIndex index : std::exchange(link.waiting, {})) assign(link, index);
}

void Reader::on_link_failed(Link& link, const Error& why) {
  for (const OperationIndex index : std::exchange(link.waiting, {})) end_early(index, why);
}

void Reader::on_lane_connected(Lane& lane) {
  const auto cell = parts_.cells.take();
  if (!cell) {
    return links_.break_lane(lane, {ErrorCode::kLimit, 0, "verbs: no memory is left for a probe"});
  }
  Operation operation{.kind = Operation::Kind::kProbe, .order = {}};
  operation.lane = &lane;
  operation.cell = *cell;
  const MemoryLayout& remote = lane.memory->table;
  add_work(lane, {.remote_address = remote.address,
                  .key = remote.key_at(0),
                  .size_bytes = kSlotBytes,
                  .local = parts_.cells.address(*cell),
                  .ends = operations_.add(operation)});
}

void Reader::post_test(Lane& lane, uint32_t bytes_max, TestDone done) {
  const MemoryLayout& remote = lane.memory->arena;
  Operation operation{.kind = Operation::Kind::kTest, .order = {}, .link = &lane.link};
  operation.order.size_bytes = static_cast<uint32_t>(
      std::min<uint64_t>({bytes_max, Cells::kSinkBytes, remote.size_bytes, remote.piece_bytes,
                          parts_.rails[lane.rail].adapter->facts().read_bytes_max}));
  const OperationIndex index = operations_.add(operation);
  lane.link.operations++;
  tests_[index] = std::move(done);
  add_work(lane, {.remote_address = remote.address,
                  .key = remote.key_at(0),
                  .size_bytes = operation.order.size_bytes,
                  .local = parts_.cells.sink(),
                  .ends = index});
}

// REQUIRES: a lane is up.
void Reader::assign(Link& link, OperationIndex index) {
  std::array<LaneLoad, kLanesMax> loads;
  bool has_regular = false;  // a lane that is up and no spare; spares come last
  for (size_t i = 0; i < link.lanes.size(); i++) {
    const Lane& lane = *link.lanes[i];
    const Rail& rail = parts_.rails[lane.rail];
    has_regular |= lane.state.is_up() && !rail.is_spare;
    loads[i] = {.is_up = lane.state.is_up() && !(rail.is_spare && has_regular),
                .lane_bytes = lane.window ? lane.window->bytes() : 0,
                .rail_bytes = rail.bytes,
                .rail_bytes_per_s = rail.meter.bytes_per_s(now_ns_)};
  }
  Operation& operation = operations_.at(index);
  const auto size_bytes = static_cast<uint32_t>(bytes_of(operation));
  const auto best = choose_lane(std::span(loads).first(link.lanes.size()), size_bytes);
  OBJ_CHECK(best.has_value());
  Lane& lane = *link.lanes[*best];
  const bool is_read = operation.kind == Operation::Kind::kRead;
  const bool is_posted = is_read ? assign_read(lane, index) : assign_check(lane, index);
  if (!is_posted) return;
  operations_.at(index).lane = &lane;
  parts_.rails[lane.rail].on_post(size_bytes, now_ns_);
}

bool Reader::assign_read(Lane& lane, OperationIndex index) {
  const ReadOrder& order = operations_.at(index).order;
  const MemoryLayout& remote = lane.memory->arena;
  // A location is a claim: what is not in the memory that the owner told costs no queue pair.
  const bool is_inside = order.copy.offset <= remote.size_bytes &&
                         remote.holds(order.object_offset, order.size_bytes) &&
                         remote.holds(order.copy.offset, order.object_offset + order.size_bytes);
  if (!is_inside) {
    end_early(index, kOutside);
    return false;
  }
  const MemoryLayout& own = parts_.rails[lane.rail].adapter->memory().arena;
  const uint64_t from = reinterpret_cast<uintptr_t>(order.destination) - own.address;
  OBJ_CHECK(own.holds(from, order.size_bytes));
  const uint64_t start = order.copy.offset + order.object_offset;
  const uint32_t part_max = parts_.rails[lane.rail].adapter->facts().read_bytes_max;
  for (uint64_t done = 0; done < order.size_bytes;) {
    const Part part = next_part(from, own.piece_bytes, start, remote.piece_bytes, order.size_bytes,
                                done, part_max);
    done += part.size_bytes;
    const uint64_t at = start + part.done_bytes;
    add_work(lane, {.remote_address = remote.address + at,
                    .key = remote.key_at(at),
                    .size_bytes = part.size_bytes,
                    .local = order.destination + part.done_bytes,
                    .ends = done == order.size_bytes ? std::optional(index) : std::nullopt});
  }
  return true;
}

bool Reader::assign_check(Lane& lane, OperationIndex index) {
  Operation& operation = operations_.at(index);
  const MemoryLayout& remote = lane.memory->table;
  const uint32_t slot = operation.order.copy.slot;
  // Aligned and smaller than a piece, so never cut.
  const uint64_t at = lane.table.slots_offset + uint64_t{slot} * kSlotBytes;
  if (slot >= lane.table.slot_count || !remote.holds(at, kSlotBytes)) {
    end_early(index, kOutside);
    return false;
  }
  const auto cell = parts_.cells.take();
  if (!cell) {
    end_early(index, kTooManyChecks);
    return false;
  }
  operation.cell = *cell;
  add_work(lane, {.remote_address = remote.address + at,
                  .key = remote.key_at(at),
                  .size_bytes = kSlotBytes,
                  .local = parts_.cells.address(*cell),
                  .ends = index});
  return true;
}

void Reader::add_work(Lane& lane, const ReadWindow::Work& work) {
  lane.window->add(work);
  mark_dirty(lane);
}

void Reader::mark_dirty(Lane& lane) {
  if (!lane.window->can_post() || std::exchange(lane.is_dirty, true)) return;
  dirty_.push_back(lane.serial);
}

uint32_t Reader::work() {
  const uint32_t connected = links_.work();
  const std::vector<uint32_t> dirty = std::exchange(dirty_, {});
  for (const uint32_t serial : dirty) {
    if (Lane* const lane = links_.lane_of(serial)) flush(*lane);
  }
  end_released();
  const std::vector<Early> early = std::exchange(early_, {});
  for (const auto& [operation, why] : early) complete(operation, std::unexpected(why));
  return connected + static_cast<uint32_t>(dirty.size() + early.size());
}

void Reader::flush(Lane& lane) {
  lane.is_dirty = false;
  batch_.clear();
  lane.window->take_batch(batch_);
  if (batch_.empty()) return;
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
  mark_dirty(lane);
  for (const OperationIndex index : ended) complete(index, {});
  ended_ = std::move(ended);
}

void Reader::complete(OperationIndex index, const Result<void>& result) {
  const Operation operation = operations_.remove(index);
  if (operation.kind == Operation::Kind::kProbe) {
    // A probe fails only with its queue pair, and then its lane may be gone.
    if (result) links_.on_probed(*operation.lane, parts_.cells.line(operation.cell));
    return parts_.cells.give_back(operation.cell);
  }
  if (operation.link != nullptr && --operation.link->operations == 0) {
    if (operation.link->is_forgotten) links_.touch();
  }
  if (operation.kind == Operation::Kind::kTest) {
    const TestDone done = std::move(tests_.extract(index).mapped());
    return result ? done(operation.order.size_bytes) : done(std::unexpected(result.error()));
  }
  places_.erase(operation.order.cookie);
  if (operation.lane != nullptr) {
    const bool is_good = result.has_value();
    parts_.rails[operation.lane->rail].on_complete(bytes_of(operation), is_good, now_ns_);
    if (is_good) operation.lane->state.on_progress();
  }
  const ReadCookie cookie = operation.order.cookie;
  if (operation.kind == Operation::Kind::kRead) {
    if (!result) return parts_.completions.on_read_done(cookie, std::unexpected(result.error()));
    // The bytes arrived; of which generation they are, only a later look at the slot tells.
    return parts_.completions.on_read_done(cookie, ReadProof::kNone);
  }
  Result<SlotSighting> seen = std::unexpected(Error{ErrorCode::kDisconnected});
  if (result) {
    seen = parts_.table.sighting(parts_.cells.line(operation.cell));
  } else {
    seen = std::unexpected(result.error());
  }
  if (operation.lane != nullptr) parts_.cells.give_back(operation.cell);
  parts_.completions.on_check_done(cookie, seen);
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
  const auto found = places_.find(cookie);
  if (found == places_.end()) return;
  const OperationIndex index = found->second;
  Operation& operation = operations_.at(index);
  if (operation.is_ending || operation.hurry_ns != 0) return;
  operation.hurry_ns = now_ns_ + hurry_ns_;
  if (operation.lane == nullptr) {
    if (std::erase(operation.link->waiting, index) > 0) end_early(index, kHurried);
    return;
  }
  Lane& lane = *operation.lane;
  if (!lane.window) return;
  // Most reads end by themselves in a moment, and breaking the lane off would cost the others.
  if (lane.window->withdraw(index)) return end_early(index, kHurried);
  hurried_.push_back({cookie, operation.hurry_ns});
}

void Reader::check_hurried() {
  std::erase_if(hurried_, [&](const Hurried& one) {
    if (now_ns_ < one.until_ns) return false;
    const auto found = places_.find(one.cookie);
    if (found == places_.end()) return true;
    Operation& operation = operations_.at(found->second);
    // The cookie may be in use again for another read.
    if (operation.hurry_ns != one.until_ns || operation.is_ending) return true;
    operation.error = kHurried;
    links_.break_lane(*operation.lane, kHurryBroke);
    return true;
  });
}

}  // namespace obj::verbs
