// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/cluster_locator.hh"

#include <algorithm>
#include <optional>
#include <utility>

#include "directory/client/directory_client.hh"
#include "node/get/get_service.hh"
#include "node/get/pull_driver.hh"
#include "node/lookup/hint_fetcher.hh"
#include "node/lookup/hints.hh"

namespace obj {

static_assert(ClusterLocator::kIdsMax <= directory::wire::kLookupIdsMax);

ClusterLocator::ClusterLocator(
    NodeParts& parts, ClusterParts& cluster,
    std::function<void(const ObjectId&, const directory::Located&)> on_held)
    : parts_(parts),
      self_(parts.self.node),
      gets_(*parts.gets),
      directory_(cluster.directory),
      uses_(cluster.uses),
      hints_(cluster.hints),
      fetcher_(cluster.hint_fetcher),
      holders_(parts, cluster,
               {.on_held = std::move(on_held),
                .on_not_held = [this](const ObjectId& id) { tell_if_nowhere(id); }}) {}

// ---- gets ---------------------------------------------------------------------------------------

uint64_t ClusterLocator::follow(const ObjectId& id, GetHints hints, uint64_t deadline_ns,
                                uint64_t /*now_ns*/) {
  const uint64_t number = holders_.next_number();
  if (hints.holder != 0 && hints.holder != self_) holders_.ask(id, hints);
  // What an earlier get's subscription shows may be older than this get.
  if (hints.if_exists && directory_.subscriptions().contains(id)) confirm(id, deadline_ns);
  return number;
}

void ClusterLocator::confirm(const ObjectId& id, uint64_t deadline_ns) {
  if (const auto open = confirming_.find(id); open != confirming_.end()) {
    open.value() = std::max(open->second, deadline_ns);
    return;
  }
  const auto on_answer = [this, id, deadline_ns, last_get = holders_.next_number()](
                             const Result<directory::Located>& located) {
    on_confirmed(id, last_get, located);
    // An earlier get with a later deadline may still wait for the answer.
    const bool is_unanswered = !located && located.error().code != ErrorCode::kNotFound;
    if (is_unanswered && !confirming_.contains(id) && directory_.subscriptions().is_nowhere(id)) {
      confirm(id, deadline_ns + directory::kQueryTimeoutNs);
    }
  };
  if (directory_.lookup(id, deadline_ns, on_answer)) confirming_[id] = 0;
}

void ClusterLocator::on_confirmed(const ObjectId& id, uint64_t last_get,
                                  const Result<directory::Located>& located) {
  const uint64_t deadline_ns = extract(confirming_, id).value_or(0);
  if (deadline_ns != 0) confirm(id, deadline_ns);
  const bool is_absent = located ? located->copies.empty() && !may_return(located->status)
                                 : located.error().code == ErrorCode::kNotFound;
  if (is_absent) tell_nowhere(id, last_get);
}

// Only a get of a few small objects follows hints to its end, so only that reads ahead.
void ClusterLocator::on_copies(const ObjectId& id, const directory::Located& located) {
  const uint32_t holder = hints_.learn(id, located.copies);
  if (id != last_guessed_ || located.shape.data_bytes >= directory::kBroadcastBytesMin) return;
  last_guessed_ = {};
  fetcher_.on_lookup(0);
  fetcher_.on_new_hint(id, holder);
}

void ClusterLocator::on_no_copies(const ObjectId& id) {
  hints_.learn(id, {});
  holders_.doubt(id);
  tell_if_nowhere(id);
}

void ClusterLocator::tell_if_nowhere(const ObjectId& id) {
  if (directory_.subscriptions().is_nowhere(id) && !confirming_.contains(id))
    tell_nowhere(id, UINT64_MAX);
}

void ClusterLocator::tell_nowhere(const ObjectId& id, uint64_t last_get) {
  last_get = std::min(last_get, holders_.last_denied(id));
  if (last_get != 0) gets_.on_nowhere(id, last_get);
}

// ---- lookups ------------------------------------------------------------------------------------

uint64_t ClusterLocator::look_up(std::span<const ObjectId> ids, uint64_t batch, bool is_for_read,
                                 bool is_use, Found found) {
  auto on_answers = [this, batch, is_for_read, is_use, asked = std::vector(ids.begin(), ids.end()),
                     found = std::move(found)](directory::wire::Answers answers) {
    found_.clear();
    if (is_for_read) fetcher_.on_lookup(batch);
    directory::Answer answer;
    for (const ObjectId& id : asked) {
      const auto presence = answers.next(answer) ? presence_of(answer) : session::Presence{};
      const bool exists = presence.exists();
      const uint32_t new_hint = hints_.learn(id, answer.shown());
      if (is_for_read) fetcher_.on_new_hint(id, new_hint);
      const bool is_remote = presence.place == session::Place::kRemoteMemory;
      found_.push_back({{presence, exists ? answer.shape.version : 0},
                        is_remote && is_use ? note_use(id, answer, batch) : 0,
                        answer.status == directory::LookupStatus::kMissing,
                        exists && is_cut_off(answer),
                        answer.status == directory::LookupStatus::kUnknown});
    }
    uses_.flush();
    found(found_);
  };
  return directory_.lookup_batch(ids, std::move(on_answers));
}

// One copy is enough to keep the promise. A primary is the last to leave its node. Returns its
// node, or 0.
uint32_t ClusterLocator::note_use(const ObjectId& id, const directory::Answer& answer,
                                  uint64_t batch) {
  const directory::Location* kept = nullptr;
  for (const directory::Location& each : answer.shown()) {
    if (each.copy.state != directory::CopyState::kSealed || each.node.node == self_) continue;
    if (kept == nullptr || each.copy.role > kept->copy.role) kept = &each;
  }
  if (kept == nullptr) return 0;
  uses_.note(kept->node.node, id, batch);
  return kept->node.node;
}

bool ClusterLocator::is_cut_off(const directory::Answer& answer) const {
  const FailedPaths& paths = parts_.cluster->driver.peers().failed_paths();
  if (paths.empty() || answer.shape.attributes.is_kept()) return false;
  return std::ranges::all_of(answer.shown(), [&](const directory::Location& each) {
    return paths.is_avoided(each.node) && !paths.is_expected(each.node.node, parts_.now_ns);
  });
}

// The nearest copy counts. This node's own is out of date, because the caller has looked for it.
session::Presence ClusterLocator::presence_of(const directory::Answer& answer) const {
  using directory::CopyState;
  using session::Place;
  if (answer.status == directory::LookupStatus::kRetry) return {};
  if (answer.status > directory::LookupStatus::kRetry) {
    return {.metadata_bytes = answer.last_holder,
            .place = may_return(answer.status) ? Place::kUnknown : Place::kLost};
  }
  std::optional<Place> nearest;
  for (const directory::Location& location : answer.shown()) {
    const CopyState state = location.copy.state;
    if (location.node.node == self_ && state != CopyState::kShared) continue;
    Place place = state == CopyState::kSpilled ? Place::kRemoteStorage : Place::kRemoteMemory;
    if (state == CopyState::kShared) place = Place::kSharedStorage;
    nearest = std::min(nearest.value_or(place), place);
  }
  // Without this node's outdated report, the leader might know of a holder that is silent.
  const bool is_unsure = !answer.shown().empty() && answer.shape.attributes.is_kept();
  if (!nearest) return {.place = is_unsure ? Place::kUnknown : Place::kNowhere};
  return presence_at(*nearest, answer.shape);
}

}  // namespace obj
