// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/node_stop.hh"

#include <algorithm>
#include <span>
#include <utility>

#include "base/log.hh"
#include "node/delete/object_deleter.hh"
#include "node/replicas/replication.hh"

namespace obj {
namespace {

// A drained node has this long to erase its records, however short its timeout is.
constexpr uint64_t kEraseMsMin = 3000;
constexpr size_t kLossesNamedMax = 1000;

}  // namespace

NodeStop::NodeStop(NodeParts& parts, RemoteObjects& objects, StoredAtStop stored,
                   uint64_t timeout_ms, uint64_t now_ns)
    : parts_(parts),
      objects_(objects),
      is_after_drain_(objects.replication().drainer().status().stage ==
                      DrainStatus::Stage::kDrained),
      deadline_ns_(now_ns + std::max(timeout_ms, is_after_drain_ ? kEraseMsMin : 0) * 1'000'000) {
  Replication& replication = objects_.replication();
  replication.close();
  if (deadline_ns_ == now_ns) return;
  // The leader declines the offers of a node that drains.
  if (replication.drainer().status().stage == DrainStatus::Stage::kOff) {
    replication.giver().hand_on(stored);
  } else {
    replication.drainer().leave([this](const ObjectId& id) { erase(id); }, now_ns);
  }
}

// A record that outlived the node's membership would be withheld after the next start.
void NodeStop::erase(const ObjectId& id) {
  if (parts_.find_record(id) != nullptr) has_erased_ = needs_sync_ = true;
  parts_.store.withdraw(id);
  if (parts_.find_record(id) != nullptr) parts_.storage->drop_record(id);
  objects_.deletes().on_evicted(id);
  parts_.admission.wake();
}

bool NodeStop::may_erased_return() const {
  return has_erased_ && parts_.tombstones->has_pending_removals();
}

bool NodeStop::is_handing_on(uint64_t now_ns) {
  Replication& replication = objects_.replication();
  if (now_ns >= deadline_ns_) return false;
  const bool is_moving = replication.giver().is_handing_on() || replication.drainer().is_leaving();
  // A commit may count on a staged copy.
  const bool is_needed = is_moving || parts_.puts.staged_count() > 0;
  if (is_needed && objects_.membership().is_admitted()) return true;
  if (std::exchange(needs_sync_, false)) parts_.tombstones->secure({}, [](bool) {});  // it syncs
  return may_erased_return();
}

// Without an answer, an object counts as safe only if a drain or its put has given it other
// holders.
void NodeStop::find_losses() {
  const Replication& replication = objects_.replication();
  for (uint32_t slot = 0; slot < parts_.store.table().first_unused(); slot++) {
    if (!replication.host().is_foreign(slot)) continue;
    const auto info = parts_.store.look_at_slot(slot);
    if (!info || !info->is_kept || parts_.find_record(info->placement.id) != nullptr) continue;
    const Placement& object = info->placement;
    unstored_.push_back({object, !is_after_drain_ && object.attributes->replicas == 1});
  }
  if (!objects_.membership().is_admitted()) return;
  constexpr size_t kListMax = directory::membership::kListMax;
  for (size_t first = 0; first < unstored_.size(); first += kListMax) {
    ask_for(first, std::min(first + kListMax, unstored_.size()));
  }
}

// The analyzer loses track of a std::function that is moved into another.
// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks)
void NodeStop::ask_for(size_t first, size_t end) {
  std::vector<directory::PutName> puts;
  for (const Unstored& each : std::span(unstored_).subspan(first, end - first)) {
    puts.push_back({each.object.id, each.object.version});
  }
  questions_++;
  objects_.membership().confirm(std::move(puts), [this, first](const std::vector<uint8_t>* held) {
    questions_--;
    for (size_t i = 0; held != nullptr && i < held->size(); i++) {
      unstored_[first + i].is_lost = (*held)[i] == 0;
    }
  });
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

bool NodeStop::is_finding_losses() const {
  return questions_ > 0 && objects_.membership().is_admitted();
}

std::vector<Placement> NodeStop::losses() const {
  std::vector<Placement> lost;
  for (const Unstored& each : unstored_) {
    if (each.is_lost) lost.push_back(each.object);
  }
  return lost;
}

bool NodeStop::log_losses() const {
  const std::vector<Placement> lost = losses();
  if (lost.empty()) return true;
  for (const Placement& each : std::span(lost).first(std::min(lost.size(), kLossesNamedMax))) {
    const std::string id = to_hex(each.id);
    log::write(log::Level::kError, "stop_loses_object",
               {{"id", id}, {"name", each.attributes->name}}, id);
  }
  log::error("stop_loses_objects",
             {{"objects", lost.size()},
              {"note", "other nodes have put these kept objects, and no node has taken them"},
              {"mend", "put again what `objctl ls --cluster --lost` lists"}});
  return false;
}

// Objects in memory end here, so the node cannot return with them. The leader reports their loss.
bool NodeStop::say_goodbye() {
  const Storage* const storage = parts_.storage;
  const bool has_stored =
      storage != nullptr &&
      (storage->spilled().totals().objects > 0 || parts_.puts.withheld_count() > 0 ||
       parts_.puts.staged_count() > 0 || parts_.store.ledger().being_spilled.objects > 0 ||
       !storage->are_all_open() || may_erased_return());
  objects_.membership().say_goodbye(!has_stored);
  return !has_stored;
}

}  // namespace obj
