// SPDX-License-Identifier: Apache-2.0
#include "node/get/unconfirmed_copies.hh"

#include <optional>

#include "directory/client/directory_client.hh"
#include "node/base/location_reporter.hh"
#include "node/get/get_service.hh"
#include "node/get/pull_driver.hh"
#include "node/members/membership.hh"
#include "node/scope/lifetimes.hh"

namespace obj {

bool is_unconfirmed(const NodeParts& parts, const Placement& copy) {
  return parts.cluster != nullptr && parts.cluster->driver.unconfirmed().contains(copy);
}

void UnconfirmedCopies::add(const Placement& copy) {
  const uint64_t size_bytes = transfer_bytes(copy.data_bytes, copy.metadata_bytes);
  copies_[copy.id] = {copy.ref, parts_.now_ns, size_bytes};
  size_bytes_ += size_bytes;
  if (!parts_.cluster->membership.is_admitted()) return drop(copy.id);
  (void)parts_.store.show_ready(copy.ref, kPullSession, size_bytes);
  parts_.cluster->directory.report_unconfirmed(copy.id, shape_of(copy, parts_.self),
                                               copy_of(copy, directory::CopyState::kSealed));
  if (size_bytes_ > parts_.arena.size() / kArenaParts) parts_.cluster->directory.hurry_reports();
  if (copies_.size() == 1) timer_.wake();
}

// Without a leader, a ticket fetches the object again.
void UnconfirmedCopies::on_wanted(const ObjectId& id) {
  const std::optional<ObjectInfo> copy = parts_.store.look(copies_.at(id).ref);
  if (!copy || !parts_.cluster->membership.is_admitted()) drop(id);
}

void UnconfirmedCopies::on_shown(const ObjectId& id, const directory::ObjectShape& put) {
  const std::optional<ObjectInfo> copy = parts_.store.look(copies_.at(id).ref);
  const bool is_it = copy && shape_of(copy->placement, parts_.self) == put;
  // The leader may refuse the first report, which it gets after this answer.
  if (is_it) parts_.cluster->reporter.report_sealed(copy->placement);
  settle(id, is_it);
}

UnconfirmedCopies::Entry* UnconfirmedCopies::find(const ObjectId& id, const directory::Copy& copy) {
  const auto found = copies_.find(id);
  const bool is_it =
      found != copies_.end() && found->second.ref == ObjectRef{copy.slot, copy.generation};
  return is_it ? &found.value() : nullptr;
}

void UnconfirmedCopies::on_acknowledged(std::span<const directory::CopyReport> reports) {
  if (empty()) return;
  for (const directory::CopyReport& report : reports) {
    const Entry* const entry = report.is_unconfirmed ? find(report.id, report.copy) : nullptr;
    if (entry != nullptr) answered_.emplace_back(report.id, entry->ref);
  }
  timer_.wake();
}

void UnconfirmedCopies::on_hidden(const ObjectId& id, const directory::Copy& copy) {
  if (Entry* const entry = find(id, copy)) entry->is_refused = true;
}

void UnconfirmedCopies::drop(const ObjectId& id) { settle(id, false); }

bool UnconfirmedCopies::drop_all() {
  std::vector<ObjectId> ids;
  for (const auto& [id, entry] : copies_) ids.push_back(id);
  for (const ObjectId& id : ids) drop(id);
  return !ids.empty();
}

// A removal or a put may have taken the copy out of the index, which withdraws its report too.
void UnconfirmedCopies::settle(const ObjectId& id, bool is_confirmed) {
  const std::optional<Entry> entry = extract(copies_, id);
  if (!entry) return;
  size_bytes_ -= entry->size_bytes;
  ObjectStore& store = parts_.store;
  ClusterParts& cluster = *parts_.cluster;
  const std::optional<ObjectInfo> copy = store.look(entry->ref);
  parts_.admission.wake();
  if (is_confirmed && copy && !parts_.lifetimes->covers(copy->placement, CopyArrival::kInMemory)) {
    return parts_.gets->on_confirmed(cluster.reporter.seal_reported(entry->ref));
  }
  store.seal_withdrawn(entry->ref);
  cluster.driver.manager().on_seal_failed(id);
}

void UnconfirmedCopies::step(uint64_t now_ns) {
  for (const auto& [id, ref] : std::exchange(answered_, {})) {
    const auto found = copies_.find(id);
    if (found != copies_.end() && found->second.ref == ref) settle(id, !found->second.is_refused);
  }
  if (empty()) return;
  // Nothing can evict or move these copies.
  if (parts_.admission.waiting() > 0 || parts_.gets->has_waiting_calls()) {
    parts_.cluster->directory.hurry_reports();
    if (!parts_.cluster->membership.is_admitted()) drop_all();
  }
  if (now_ns >= sweep_ns_) {
    sweep_ns_ = now_ns + kAnswerNs;
    std::vector<ObjectId> late;
    for (const auto& [id, entry] : copies_) {
      if (entry.added_ns + kAnswerNs <= now_ns) late.push_back(id);
    }
    for (const ObjectId& id : late) drop(id);
  }
  timer_.watch();
  timer_.fire_by(sweep_ns_);
}

}  // namespace obj
