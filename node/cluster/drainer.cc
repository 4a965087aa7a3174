// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/drainer.hh"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/size_text.hh"

namespace obj {
namespace {

using replication::Purpose;
using replication::Verdict;
using session::Outcome;

// Enough to keep the network busy with small objects and with large ones.
constexpr size_t kDrainWindowObjects = 1024;
constexpr uint64_t kDrainWindowBytes = uint64_t{256} << 20;
// A directory restarts, or a node fails over, within this time.
constexpr uint64_t kDisconnectedDrainNs = 10'000'000'000;

std::pair<Outcome, std::string> drain_failure(const replication::Answer& answer, uint64_t bytes) {
  const std::string object = "object " + to_hex(answer.id) + " of " + size_text(bytes);
  switch (answer.verdict) {
    case Verdict::kTooFewNodes:
      return {Outcome::kUnavailable,
              "no other node can take this node's objects: start one, or cancel the drain of one "
              "(see `objctl nodes`)"};
    case Verdict::kNoRoom:
      return {Outcome::kOutOfMemory, "the other nodes have no room for " + object +
                                         ": add a node or storage, or delete objects"};
    case Verdict::kCopyFailed:
      return {Outcome::kUnavailable, "node " + std::to_string(answer.node) + " could not fetch " +
                                         object + " (see its log), and no other node can take it"};
    case Verdict::kDamaged:
    case Verdict::kOtherPut:
    case Verdict::kUnknown:
    case Verdict::kSecured: break;
  }
  return {Outcome::kUnavailable,
          "the directory has no record of " + object + ": its table may be full"};
}

}  // namespace

void Drainer::start(uint64_t now_ns) {
  if (is_running()) return;
  log::info("drain_started", {});
  status_.stage = DrainStatus::Stage::kRunning;
  connected_ns_ = now_ns;
  start_over();
}

void Drainer::cancel() {
  if (status_.stage != DrainStatus::Stage::kOff) stop(Outcome::kCancelled, "");
}

void Drainer::start_over() {
  if (!is_running()) return;
  forget_objects();
  status_ = {.stage = DrainStatus::Stage::kRunning};
  list_objects(true);
  check_at_ns_ = 0;
}

void Drainer::on_answer(const replication::Answer& answer) {
  const auto found = open_.find(answer.id);
  if (found == open_.end()) return;
  const Item item = found->second;
  if (item.origin != answer.origin || item.purpose != answer.purpose) return;
  if (answer.verdict == Verdict::kSecured) {
    if (answer.possible < answer.wanted) status_.short_objects++;
  } else if (answer.verdict == Verdict::kOtherPut || answer.verdict == Verdict::kDamaged) {
    status_.skipped_objects++;
  } else if (!is_gone(item)) {
    const auto [outcome, why] = drain_failure(answer, item.bytes);
    return stop(outcome, why);
  }
  close(item.id, true);
}

void Drainer::step() {
  if (!is_running()) return;
  if (now_ns_ >= check_at_ns_) check();
  if (!is_running()) return;
  fill_window();
  if (open_.empty() && status_.why.empty()) finish_if_empty();
}

uint64_t Drainer::next_step_ns() const { return is_running() ? check_at_ns_ : kForeverNs; }

void Drainer::check() {
  check_at_ns_ = now_ns_ + ReconcilerLink::kCheckEveryNs;
  status_.why.clear();
  for (auto next = open_.begin(); next != open_.end();) {
    const Item item = next++->second;
    if (is_gone(item)) close(item.id, false);
  }
  if (link_.is_connected()) connected_ns_ = now_ns_;
  if (now_ns_ >= connected_ns_ + kDisconnectedDrainNs) {
    stop(Outcome::kUnavailable, "the directory is unreachable (see `objctl doctor`)");
  }
}

// A secondary copy counts because the node with the primary may just have died. Later lists leave
// secondaries out, since local readers would keep the drain from ending.
void Drainer::list_objects(bool with_secondaries) {
  constexpr size_t kChunk = 256;
  std::vector<Placement> chunk(kChunk);
  uint32_t cursor = 0;
  while (const size_t count = parts_.store.list_sealed(cursor, chunk)) {
    for (const Placement& object : std::span(chunk).first(count)) {
      const bool is_primary = object.role == CopyRole::kPrimary;
      if (!is_primary && !with_secondaries) continue;
      add({object.id, shape_of(object, parts_.self).origin,
           is_primary ? Purpose::kDrain : Purpose::kDrainSecondary,
           object.data_bytes + object.metadata_bytes});
    }
  }
  if (parts_.storage == nullptr) return;
  for (const ObjectId& id : parts_.storage->list_cold()) {
    const SpillCopy& copy = parts_.find_record(id)->copy;
    add({id, copy.origin, Purpose::kDrain, copy.data_bytes + copy.metadata_bytes});
  }
}

void Drainer::add(const Item& item) {
  const bool is_primary = item.purpose == Purpose::kDrain;
  const auto known = listed_.find(item.id);
  if (known != listed_.end() && known->second.origin == item.origin &&
      (known->second.is_primary || !is_primary)) {
    return;
  }
  listed_.insert_or_assign(item.id, Listed{item.origin, is_primary});
  queue_.push_back(item);
  status_.total.objects++;
  status_.total.bytes += item.bytes;
}

void Drainer::fill_window() {
  const uint64_t window_bytes =
      std::min(kDrainWindowBytes, parts_.store.ledger().capacity_bytes / 2);
  for (; !queue_.empty() && open_.size() < kDrainWindowObjects; queue_.pop_front()) {
    const Item& item = queue_.front();
    if (!open_.empty() && open_bytes_ + item.bytes > window_bytes) return;
    if (is_gone(item) || !open_.emplace(item.id, item).second) {
      count_done(item);
      continue;
    }
    open_bytes_ += item.bytes;
    link_.send(replication::Request{item.id, item.origin, item.purpose, false});
  }
}

bool Drainer::is_gone(const Item& item) const {
  return held_origin(parts_, item.id) != item.origin;
}

void Drainer::count_done(const Item& item) {
  // A record that was withheld, or whose storage was away, may return and must be listed again.
  if (is_gone(item)) listed_.erase(item.id);
  status_.done.objects++;
  status_.done.bytes += item.bytes;
}

void Drainer::close(const ObjectId& id, bool is_answered) {
  const Item item = open_.extract(id).mapped();
  if (!is_answered) link_.send(replication::Request{item.id, item.origin, item.purpose, true});
  open_bytes_ -= item.bytes;
  count_done(item);
}

// Objects may have been sealed, promoted or found in storage since the last list.
void Drainer::finish_if_empty() {
  uint64_t unsealed = 0;
  for (const Blocker& blocker : parts_.store.blockers(UINT32_MAX)) {
    if (blocker.why == Blocker::Why::kUnsealed) unsealed += blocker.held.objects;
  }
  if (unsealed > 0) {
    status_.why = "it waits until clients seal or abort " + std::to_string(unsealed) +
                  (unsealed == 1 ? " object" : " objects") + " (`objctl status` names them)";
    return;
  }
  if (parts_.withheld_count() > 0) {
    status_.why = "it waits for objects that this node withholds: see unconfirmed_objects";
    return;
  }
  list_objects(false);
  fill_window();
  if (!open_.empty()) return;
  if (parts_.storage != nullptr && !parts_.storage->are_all_open()) {
    status_.why =
        "it has handed over all that it can read, and waits for storage that is away (see `objctl "
        "spill-status`)";
    return;
  }
  forget_objects();
  status_.stage = DrainStatus::Stage::kDrained;
  log::info("drain_complete", {{"objects", status_.done.objects}, {"bytes", status_.done.bytes}});
}

void Drainer::stop(Outcome outcome, std::string why) {
  forget_objects();
  status_.stage = DrainStatus::Stage::kOff;
  status_.outcome = outcome;
  status_.why = std::move(why);
  if (outcome == Outcome::kCancelled) return log::info("drain_cancelled", {});
  log::warn("drain_failed", {{"why", status_.why}});
}

void Drainer::forget_objects() {
  for (const auto& [id, item] : open_) {
    link_.send(replication::Request{id, item.origin, item.purpose, true});
  }
  open_.clear();
  open_bytes_ = 0;
  queue_.clear();
  listed_.clear();
  listed_.rehash(0);
}

}  // namespace obj
