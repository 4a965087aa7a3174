// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/lookup_service.hh"

#include <algorithm>
#include <array>
#include <cstring>
#include <iterator>
#include <utility>

#include "directory/client/directory_client.hh"
#include "node/get/pull_driver.hh"

namespace obj {
namespace {

constexpr Whereabouts kFoundNowhere{{{.place = session::Place::kNowhere}}};

bool is_place_unknown(const Whereabouts& found) {
  return found.presence.place == session::Place::kUnknown;
}

}  // namespace

void LookupService::look_up(RequestId request, const op::Lookup& lookup) {
  Batch& batch = batch_for(request.session, lookup);
  batch.requests.push_back({request.tag, lookup.ids.size(), lookup.with_versions});
  batch.call = lookup.batch;
  batch.is_for_read = lookup.is_for_read;
  batch.ids.insert(batch.ids.end(), lookup.ids.begin(), lookup.ids.end());
  batch.found.resize(batch.ids.size());
  timer_.wake();
}

LookupService::Batch& LookupService::batch_for(SessionId session, const op::Lookup& lookup) {
  const uint64_t deadline_ns = deadline_after_ms(parts_.now_ns, lookup.timeout_ms);
  if (!batches_.empty()) {
    Batch& last = batches_.back();
    const bool is_alike = last.session == session && last.deadline_ns == deadline_ns &&
                          last.misses_fast == lookup.misses_fast && last.is_use != lookup.is_no_use;
    const bool has_room = last.ids.size() + lookup.ids.size() <= ClusterLocator::kIdsMax;
    if (is_alike && has_room && last.ask_ns == 0) return last;
  }
  batches_.push_back({session, deadline_ns, lookup.misses_fast, !lookup.is_no_use});
  return batches_.back();
}

bool LookupService::cancel(RequestId request) {
  for (auto batch = batches_.begin(); batch != batches_.end(); ++batch) {
    if (batch->session != request.session) continue;
    for (Request& each : batch->requests) {
      if (each.tag != request.tag || std::exchange(each.is_cancelled, true)) continue;
      if (std::ranges::all_of(batch->requests, &Request::is_cancelled)) discard(batch);
      return true;
    }
  }
  return false;
}

void LookupService::end_session(SessionId session) {
  for (auto batch = batches_.begin(); batch != batches_.end();) {
    batch = batch->session == session ? discard(batch) : std::next(batch);
  }
}

void LookupService::run_due() {
  for (auto batch = batches_.begin(); batch != batches_.end();) {
    if (batch->ask_ns <= parts_.now_ns) ask(batch);
    if (batch->misses_fast && parts_.cluster != nullptr &&
        (!parts_.cluster->directory.can_locate() || !parts_.may_read())) {
      // Its answer would be for other ids than are unknown then.
      if (batch->lookup != 0)
        parts_.cluster->locator.cancel_lookup(std::exchange(batch->lookup, 0));
      batch->ask_ns = parts_.now_ns + kAskAgainNs;
      miss_the_unreachable(*batch);
    }
    if (std::ranges::any_of(batch->found, is_place_unknown) && parts_.now_ns < batch->deadline_ns) {
      timer_.fire_by(std::min(batch->ask_ns, batch->deadline_ns));
      if (batch->misses_fast) timer_.fire_by(parts_.now_ns + kAskAgainNs);
      ++batch;
    } else {
      answer(*batch);
      batch = discard(batch);
    }
  }
}

void LookupService::ask(Batches::iterator batch) {
  const bool is_alone = parts_.cluster == nullptr;
  batch->ask_ns = parts_.now_ns + kAskAgainNs;
  if (!parts_.may_read()) return;
  unknown_.clear();
  for (size_t i = 0; i < batch->ids.size(); i++) {
    Whereabouts& found = batch->found[i];
    if (!is_place_unknown(found)) continue;
    if (is_alone) found.presence.place = session::Place::kNowhere;
    found = find_here(batch->ids[i], found, batch->is_use);
    if (is_place_unknown(found)) unknown_.push_back(batch->ids[i]);
  }
  if (is_alone || unknown_.empty() || batch->deadline_ns <= parts_.now_ns) return;
  batch->ask_ns = kForeverNs;
  if (batch->misses_fast) parts_.cluster->driver.peers().probe_paths();
  batch->lookup = parts_.cluster->locator.look_up(
      unknown_, batch_of(batch->session, batch->call), batch->is_for_read, batch->is_use,
      [this, batch](std::span<const Whereabouts> found) { on_found(batch, found); });
}

void LookupService::on_found(Batches::iterator batch, std::span<const Whereabouts> found) {
  // The next get returns this node's copy, so a version must be that of this copy.
  const bool prefers_own = std::ranges::any_of(batch->requests, &Request::with_versions);
  auto next = found.begin();
  for (size_t i = 0; i < batch->ids.size(); i++) {
    if (!is_place_unknown(batch->found[i])) continue;
    // The directory may not know yet what this node has got meanwhile.
    const bool is_lost = next->presence.place == session::Place::kLost;
    const bool misses = batch->misses_fast && (next->is_cut_off || is_lost);
    const Whereabouts& told = misses ? kFoundNowhere : *next;
    const bool is_nowhere = is_lost || told.presence.place == session::Place::kNowhere;
    const bool may_be_here = is_nowhere || prefers_own || !batch->is_for_read;
    batch->found[i] = may_be_here ? find_here(batch->ids[i], told, batch->is_use) : told;
    ++next;
  }
  batch->lookup = 0;
  // The answers for objects with long names take several messages.
  const bool has_advanced = !std::ranges::all_of(found, is_place_unknown);
  if (batch->misses_fast && !has_advanced) miss_the_unreachable(*batch);
  if (std::ranges::any_of(batch->found, is_place_unknown)) {
    batch->ask_ns = parts_.now_ns + (has_advanced ? 1 : kAskAgainNs);
    return timer_.fire_by(batch->ask_ns);
  }
  answer(*batch);
  discard(batch);
}

// The directory has no answer for the ids that are still unknown.
void LookupService::miss_the_unreachable(Batch& batch) const {
  const FailedPaths& paths = parts_.cluster->driver.peers().failed_paths();
  for (Whereabouts& found : batch.found) {
    if (!is_place_unknown(found) || found.is_kept) continue;
    if (paths.may_be_restarting(found.presence.metadata_bytes, parts_.now_ns)) continue;
    found = kFoundNowhere;
  }
}

// `elsewhere`: what is known of the other nodes.
Whereabouts LookupService::find_here(const ObjectId& id, Whereabouts elsewhere, bool is_use) const {
  using session::Place;
  auto local = parts_.store.look_up(id);
  // Only the leader's answer vouches for an unconfirmed copy.
  if (local && is_unconfirmed(parts_, local->placement)) {
    local->sealed = local->placement.version == elsewhere.version;
    if (!local->sealed) local.reset();
  }
  if (local && local->sealed) {
    if (is_use) parts_.store.uses().refresh(local->placement.ref);
    const Placement& here = local->placement;
    return {{presence_at(Place::kLocalMemory, here), here.version}};
  }
  if (const SpillCopy* const copy = parts_.find_cold(id)) {
    return {{presence_at(Place::kLocalStorage, *copy), copy->version}};
  }
  if (elsewhere.presence.place != Place::kNowhere) return elsewhere;
  if (parts_.is_withheld(id)) return {};
  if (!local) return elsewhere;
  return {{{local->placement.data_bytes, local->placement.metadata_bytes, Place::kCreating}}};
}

void LookupService::answer(const Batch& batch) {
  std::span<const Whereabouts> rest = batch.found;
  for (const Request& request : batch.requests) {
    const auto found = rest.first(request.count);
    rest = rest.subspan(request.count);
    if (request.is_cancelled) continue;
    // Each Presence is the start of its VersionedPresence.
    const size_t each_bytes =
        request.with_versions ? sizeof(session::VersionedPresence) : sizeof(session::Presence);
    std::array<std::byte, session::kLookupHoldersOffset + sizeof(session::LookupHolders)> results{};
    session::LookupHolders holders{};
    for (size_t i = 0; i < found.size(); i++) {
      std::memcpy(&results[i * each_bytes],
                  static_cast<const session::VersionedPresence*>(&found[i]), each_bytes);
      holders.absent |= uint64_t{found[i].is_absent} << i;
      holders.nodes[i] = found[i].holder;
    }
    std::memcpy(&results[session::kLookupHoldersOffset], &holders, sizeof holders);
    parts_.answers.set_results(batch.session, request.tag, results);
    parts_.answer({batch.session, request.tag}, session::Outcome::kOk);
  }
}

LookupService::Batches::iterator LookupService::discard(Batches::iterator batch) {
  if (batch->lookup != 0) parts_.cluster->locator.cancel_lookup(batch->lookup);
  if (batches_.size() == 1) timer_.cancel();
  return batches_.erase(batch);
}

}  // namespace obj
