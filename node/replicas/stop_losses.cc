// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/stop_losses.hh"

#include <algorithm>
#include <iterator>
#include <span>
#include <string>
#include <utility>

#include "base/log.hh"
#include "node/members/membership.hh"
#include "node/replicas/replication.hh"

namespace obj {

// Until the leader answers, an object counts as safe only if an heir has confirmed it.
StopLosses::StopLosses(NodeParts& parts, const NodeStop* stop, StoredAtStop stored)
    : parts_(parts),
      was_to_save_((stop != nullptr && stop->had_takers()) ||
                   (parts.storage != nullptr && stored.kept && !stored.is_ephemeral)) {
  const bool is_after_drain = stop != nullptr && stop->is_after_drain();
  const bool loses_records = stored.is_ephemeral;
  const Replication* const replication =
      parts.cluster != nullptr ? &parts.cluster->replication : nullptr;
  const auto add = [&](const auto& copy, bool is_foreign) {
    const bool is_safe =
        is_after_drain || (replication != nullptr && replication->drainer().is_secured(copy.id));
    objects_.push_back({{copy.id, copy.version},
                        copy.attributes,
                        is_foreign,
                        !is_safe,
                        copy.attributes->replicas == 1});
  };
  for (uint32_t slot = 0; slot < parts.store.table().first_unused(); slot++) {
    const auto info = parts.store.look_at_slot(slot);
    if (!info || !info->sealed || !info->is_kept) continue;
    if (!loses_records && parts.find_record(info->placement.id) != nullptr) continue;
    add(info->placement, replication != nullptr && replication->host().is_foreign(slot));
  }
  for (const directory::PutName& put : parts.puts.all_withheld()) {
    const LocalPut held = parts.puts.withheld(put.id, put.version).value_or(LocalPut{});
    if (held.attributes.is_kept() && (loses_records || held.place == LocalPut::Place::kMemory)) {
      objects_.push_back({put, held.attributes, false, true, held.attributes->replicas == 1});
    }
  }
  for (const directory::PutName& put : parts.staged.all()) {
    const Placement& each = *parts.staged.find(put);
    if (each.attributes.is_kept() && (loses_records || !each.attributes.is_durable()))
      add(each, false);
  }
  for (const ObjectId& id : loses_records ? parts.storage->list_cold() : std::vector<ObjectId>()) {
    const SpillCopy& copy = parts.find_record(id)->copy;
    if (copy.attributes.is_kept()) add(copy, false);
  }
  std::ranges::stable_partition(objects_, &Object::is_foreign);
  ask_for_next();
}

bool StopLosses::is_asking() const {
  return answered_ < objects_.size() && parts_.cluster != nullptr &&
         parts_.cluster->membership.is_admitted();
}

// The analyzer loses track of a std::function that is moved into another.
// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks)
void StopLosses::ask_for_next() {
  if (!is_asking()) return;
  const size_t count = std::min(objects_.size() - answered_, directory::membership::kListMax);
  std::vector<directory::PutName> puts;
  for (const Object& each : std::span(objects_).subspan(answered_, count)) puts.push_back(each.put);
  parts_.cluster->membership.confirm(true, std::move(puts),
                                     [this](const std::vector<uint8_t>* held) {
                                       if (held == nullptr) return;
                                       for (const uint8_t is_held : *held) {
                                         objects_[answered_].is_certain = true;
                                         objects_[answered_++].is_lost = is_held == 0;
                                       }
                                       ask_for_next();
                                     });
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

std::vector<StopLosses::Object> StopLosses::lost() const {
  std::vector<Object> lost;
  std::ranges::copy_if(objects_, std::back_inserter(lost), &Object::is_lost);
  return lost;
}

bool StopLosses::is_failure() const {
  return std::ranges::any_of(objects_, [this](const Object& each) {
    return each.is_lost && (was_to_save_ || (each.is_foreign && each.is_certain));
  });
}

void StopLosses::log(size_t named_max, const std::function<void()>& step) const {
  constexpr size_t kLinesAtOnce = 128;  // the log's queue holds them, however long their names are
  size_t count = 0;
  size_t foreign = 0;
  for (const Object& each : objects_) {
    if (!each.is_lost) continue;
    if (each.is_foreign && each.is_certain) foreign++;
    if (++count > named_max) continue;
    const std::string id = to_hex(each.put.id);
    log::write(log::Level::kError, each.is_certain ? "stop_loses_object" : "stop_may_lose_object",
               {{"id", id}, {"name", each.attributes->name}}, id);
    if (count % kLinesAtOnce != 0) continue;
    log::flush();
    step();
  }
  if (count > named_max) log::error("stop_loses_more", {{"objects", count - named_max}});
  if (count > 0 && was_to_save_) {
    log::error("stop_gives_up",
               {{"objects", count},
                {"note", "neither storage nor another node has taken these kept objects"},
                {"mend",
                 "put them again; before the next stop, run `objctl doctor`, and in a "
                 "cluster `objctl drain`"}});
  }
  if (foreign == 0) return;
  log::error("stop_loses_objects",
             {{"objects", foreign},
              {"note", "other nodes have put these kept objects, and no node has taken them"},
              {"mend", "put again what `objctl ls --cluster --lost` lists"}});
}

}  // namespace obj
