// SPDX-License-Identifier: Apache-2.0
#include "client/calls/lookup_calls.hh"

#include <algorithm>
#include <utility>

#include "client/calls/answers.hh"
#include "client/calls/batch_results.hh"
#include "client/calls/get_calls.hh"
#include "client/files/file_reads.hh"

namespace obj::client {
namespace {

static_assert(static_cast<uint32_t>(session::Place::kLost) == OBJ_PLACE_LOST);

obj_presence presence_from(const session::Presence& found) {
  using session::Place;
  if (found.place == Place::kLost) return {OBJ_ELOST, OBJ_PLACE_LOST, 0, 0};
  if (found.place == Place::kUnknown || found.place > Place::kSharedStorage) {
    return {OBJ_ETIMEOUT, OBJ_PLACE_UNKNOWN, 0, 0};
  }
  return {found.exists() ? OBJ_OK : OBJ_ENOTFOUND, static_cast<uint32_t>(found.place),
          found.data_bytes, found.metadata_bytes & ~session::Presence::kMayBeManifest};
}

bool is_no_manifest(Client& client, const obj_id& id) {
  obj_view view{};
  return client.reader().try_view<false>(id_of(id), view) == LocalReader::Attempt::kViewed &&
         client.reader().release(view);
}

}  // namespace

LookupBatch::LookupBatch(Client& client, std::span<const obj_id> ids, int32_t timeout_ms,
                         uint32_t flags, std::span<obj_presence> found,
                         std::span<uint64_t> versions, std::span<Holder> holders)
    : Batch(deadline_of_call(timeout_ms)),
      client_(client),
      misses_fast_((flags & OBJ_LOOKUP_MISS_FAST) != 0),
      is_use_((flags & OBJ_LOOKUP_NO_USE) == 0),
      found_(found),
      versions_(versions),
      holders_(holders) {
  std::ranges::fill(versions, uint64_t{0});
  std::ranges::fill(found, obj_presence{OBJ_ENOMEM, OBJ_PLACE_UNKNOWN, 0, 0});
  misses_.reserve(ids.size());
  ids_.reserve(ids.size());
  const bool may_be_read = client.table().may_be_read();
  // From the end, because what is noted first leaves first.
  for (size_t i = ids.size(); i-- > 0;) {
    const auto seen = client.table().find_sealed(id_of(ids[i]));
    if (seen && may_be_read && versions.empty() &&
        (seen->data_bytes != kManifestBytes || is_no_manifest(client, ids[i]))) {
      found[i] = {OBJ_OK, OBJ_PLACE_LOCAL_MEMORY, seen->data_bytes, seen->metadata_bytes};
      if (is_use_) client.reader().touches().note_refresh(seen->slot);
    } else {
      misses_.push_back(i);
      ids_.push_back(ids[i]);
    }
  }
  std::ranges::reverse(misses_);
  std::ranges::reverse(ids_);
  if (misses_.size() > 1) number_ = next_batch_number();
  versions.empty() ? answers_.resize(misses_.size()) : versioned_.resize(misses_.size());
  const bool wants_names = !misses_.empty() && !holders.empty();
  if (wants_names && client.direct().connections.mode() != DirectMode::kOff) {
    named_.resize((misses_.size() - 1) / session::kVersionedLookupIdsMax + 1);
  }
}

std::optional<size_t> LookupBatch::next(const Room&, Order& order) {
  if (in_flight == kRequestsMax) return std::nullopt;
  order.kind = Order::Kind::kLookup;
  order.deadline_ns = deadline_ns();
  order.batch = number_;
  order.misses_fast = misses_fast_;
  order.is_for_read = !holders_.empty();
  order.is_no_use = !is_use_;
  order.with_versions = !versions_.empty();
  order.lookups = static_cast<uint32_t>(
      std::min<size_t>(ids_.size() - started_, order.with_versions ? session::kVersionedLookupIdsMax
                                                                   : session::kLookupIdsMax));
  order.options = std::as_bytes(std::span(ids_).subspan(started_)).data();
  order.out = order.with_versions ? static_cast<void*>(&versioned_[started_]) : &answers_[started_];
  if (!named_.empty()) order.holders = &named_[started_ / session::kVersionedLookupIdsMax];
  return std::exchange(started_, started_ + order.lookups);
}

void LookupBatch::on_end(size_t entry, Operation& operation) {
  if (!operation.succeeded()) return stop(status_of(operation));
  for (size_t i = entry; i < entry + operation.order().lookups; i++) {
    const session::Presence& answer = versions_.empty() ? answers_[i] : versioned_[i].presence;
    if (!versions_.empty()) versions_[i] = versioned_[i].version;
    found_[misses_[i]] = presence_from(answer);
    if (answer.place == session::Place::kUnknown && answer.metadata_bytes != 0) {
      silent_node_ = answer.metadata_bytes;
    }
    has_suspects_ =
        has_suspects_ ||
        (answer.exists() && (answer.metadata_bytes & session::Presence::kMayBeManifest) != 0);
    answered_++;
  }
  if (!named_.empty()) note_holders(entry, operation.order());
}

void LookupBatch::note_holders(size_t entry, const Order& order) {
  const session::LookupHolders& named = *order.holders;
  for (size_t i = 0; i < order.lookups; i++)
    holders_[misses_[entry + i]] = {named.nodes[i], (named.absent >> i & 1) != 0};
}

// For the local objects that objd was asked about. It has counted them in the opposite order.
void LookupBatch::note_local_hits() {
  if (!is_use_ || ids_.size() < 2 || !client_.liveness().is_own()) return;
  for (size_t i = ids_.size(); i-- > 0;) {
    if (found_[misses_[i]].place != OBJ_PLACE_LOCAL_MEMORY) continue;
    const auto seen = client_.table().find_sealed(id_of(ids_[i]));
    if (seen) client_.reader().touches().note_refresh(seen->slot);
  }
}

void LookupBatch::show_files() {
  std::vector<FoundSuspect> suspects;
  for (size_t i = 0; i < misses_.size(); i++) {
    const session::Presence& answer = versions_.empty() ? answers_[i] : versioned_[i].presence;
    if (found_[misses_[i]].status == OBJ_OK &&
        (answer.metadata_bytes & session::Presence::kMayBeManifest) != 0)
      suspects.push_back(
          {ids_[i], &found_[misses_[i]], versions_.empty() ? nullptr : &versions_[i]});
  }
  show_file_sizes(client_, suspects, deadline_ns());
}

Status LookupBatch::finish() {
  if (has_suspects_ && holders_.empty()) show_files();
  note_local_hits();
  if (holders_.empty() && client_.liveness().is_own()) {  // a direct read counts its ranges
    TouchLog& log = client_.reader().touches();
    for (const obj_presence& each : found_)
      log.count_lookup(each.status == OBJ_ELOST ? session::Place::kNowhere
                                                : session::Place{each.place});
  }
  if (answered_ < misses_.size()) {
    for (obj_presence& each : found_) {
      if (each.status == OBJ_ENOMEM) each.status = stop_cause();
    }
    if (stop_cause() == OBJ_ETIMEOUT) {
      return fail(OBJ_ETIMEOUT, "obj_lookup: objd does not answer (stopped or overloaded?)");
    }
    return fail(stop_cause(), "obj_lookup: %s", text_of_stop(stop_cause()));
  }
  const auto unknown = std::ranges::count(found_, int32_t{OBJ_ETIMEOUT}, &obj_presence::status);
  if (unknown == 0) {
    const auto lost = std::ranges::count(found_, int32_t{OBJ_ELOST}, &obj_presence::status);
    if (lost == 0) return OBJ_OK;
    return fail(OBJ_ELOST,
                "obj_lookup: %zu of %zu objects are lost with the nodes that had them: put them "
                "again or delete them, and use replicas to outlive a node",
                static_cast<size_t>(lost), found_.size());
  }
  if (silent_node_ != 0) {
    return fail(
        OBJ_ETIMEOUT,
        "obj_lookup: it is unknown whether %zu of %zu objects exist: node %u is silent, and "
        "may still return with its objects (node_loss_timeout_s)",
        static_cast<size_t>(unknown), found_.size(), silent_node_);
  }
  return fail(OBJ_ETIMEOUT,
              "obj_lookup: it is unknown whether %zu of %zu objects exist: the time was too short, "
              "or the directory is unreachable or rebuilds (see `objctl status`)",
              static_cast<size_t>(unknown), found_.size());
}

}  // namespace obj::client
