// SPDX-License-Identifier: Apache-2.0
#include "client/api/lookup_calls.hh"

#include <algorithm>
#include <cstring>
#include <vector>

#include "base/clock.hh"
#include "client/api/answers.hh"
#include "client/api/blocking_run.hh"
#include "client/api/get_calls.hh"

namespace obj::client {
namespace {

static_assert(static_cast<uint32_t>(session::Place::kSharedStorage) == OBJ_PLACE_SHARED_STORAGE);

// As many ids as objd has in flight to the directory. Other threads keep the remaining tags.
constexpr size_t kLookupWindowIds = 32 * size_t{session::kLookupIdsMax};

obj_presence presence_from(const session::Presence& found) {
  using session::Place;
  if (found.place == Place::kUnknown || found.place > Place::kSharedStorage) {
    return {OBJ_ETIMEOUT, OBJ_PLACE_UNKNOWN, 0, 0};
  }
  const bool exists = found.place != Place::kNowhere && found.place != Place::kCreating;
  return {exists ? OBJ_OK : OBJ_ENOTFOUND, static_cast<uint32_t>(found.place), found.data_bytes,
          found.metadata_bytes};
}

// Asks objd for the ids that are not in this node's memory, a window at a time.
class LookupRun {
 public:
  LookupRun(Client& client, std::span<const obj_id> ids, int32_t timeout_ms,
            std::span<obj_presence> found)
      : client_(client),
        ids_(ids),
        found_(found),
        deadline_ns_(deadline_after_ms(monotonic_ns(), timeout_ms)) {}

  // Fails if objd cannot be asked. The ids without an answer then have that status.
  Status run(std::span<const size_t> indices) {
    // Nothing may fail once an operation refers to them.
    answers_.resize(std::min(indices.size(), kLookupWindowIds));
    asked_.reserve(kLookupWindowIds / session::kLookupIdsMax);
    Status status = OBJ_OK;
    while (!indices.empty() && status == OBJ_OK) {
      status = ask(indices.first(std::min(indices.size(), kLookupWindowIds)));
      if (status == OBJ_OK) status = collect(indices);
    }
    for (const size_t index : indices) found_[index].status = status;
    return status;
  }
  // A silent node that has one of the objects, or 0.
  uint32_t silent_node() const { return silent_node_; }

 private:
  // Starts as many requests as there are tags for, and at least one.
  Status ask(std::span<const size_t> indices) {
    Progress& progress = client_.progress();
    asked_.clear();
    for (size_t start = 0; start < indices.size(); start += session::kLookupIdsMax) {
      Order order{Order::Kind::kLookup};
      order.deadline_ns = deadline_ns_;
      order.lookups =
          static_cast<uint32_t>(std::min<size_t>(indices.size() - start, session::kLookupIdsMax));
      order.out = &answers_[start];
      const bool is_first = start == 0;
      if (!is_first && asked_.size() >= client_.layout().requests_max / 2) break;
      const auto admitted = progress.admit(order, is_first ? tags_by_ns(client_, deadline_ns_) : 0);
      if (!admitted && is_first) return admitted.error();
      if (!admitted) break;
      for (size_t i = 0; i < order.lookups; i++) {
        std::memcpy(admitted->options + i * sizeof(obj_id), &ids_[indices[start + i]],
                    sizeof(obj_id));
      }
      asked_.push_back(admitted->operation);
      progress.post(*admitted->operation, &waiter_, Progress::Send::kLater);
    }
    progress.publish();
    return OBJ_OK;
  }

  // Takes the answered ids off `indices`.
  Status collect(std::span<const size_t>& indices) {
    Progress& progress = client_.progress();
    progress.wait(waiter_, give_up_ns(client_, deadline_ns_));
    Status status = OBJ_OK;
    size_t answered = 0;
    for (Operation* const operation : asked_) {
      if (progress.abandon(*operation)) {
        status = fail(OBJ_ETIMEOUT, "obj_lookup: objd does not answer (stopped or overloaded?)");
        continue;
      }
      if (status == OBJ_OK) status = report(*operation);
      if (status == OBJ_OK) answered += operation->order().lookups;
      progress.recycle(*operation);
    }
    for (size_t i = 0; i < answered; i++) {
      const session::Presence& answer = answers_[i];
      found_[indices[i]] = presence_from(answer);
      if (answer.place == session::Place::kUnknown && answer.metadata_bytes != 0) {
        silent_node_ = answer.metadata_bytes;
      }
    }
    indices = indices.subspan(answered);
    return status;
  }

  Client& client_;
  const std::span<const obj_id> ids_;
  const std::span<obj_presence> found_;
  const uint64_t deadline_ns_;
  std::vector<session::Presence> answers_;  // of the window
  std::vector<Operation*> asked_;
  Waiter waiter_;
  uint32_t silent_node_ = 0;
};

}  // namespace

Status look_up(Client& client, std::span<const obj_id> ids, int32_t timeout_ms,
               std::span<obj_presence> found) {
  std::ranges::fill(found, obj_presence{OBJ_ENOMEM, OBJ_PLACE_UNKNOWN, 0, 0});
  std::vector<size_t> misses;
  misses.reserve(ids.size());
  const bool is_served = client.table().is_served();
  for (size_t i = 0; i < ids.size(); i++) {
    const auto seen = client.table().find_sealed(id_of(ids[i]));
    if (seen && is_served) {
      found[i] = {OBJ_OK, OBJ_PLACE_LOCAL_MEMORY, seen->data_bytes, seen->metadata_bytes};
    } else {
      misses.push_back(i);
    }
  }
  if (misses.empty()) return OBJ_OK;
  LookupRun lookups(client, ids, timeout_ms, found);
  const Status status = lookups.run(misses);
  if (status != OBJ_OK) return status;
  const auto unknown = std::ranges::count(found, int32_t{OBJ_ETIMEOUT}, &obj_presence::status);
  if (unknown == 0) return OBJ_OK;
  if (lookups.silent_node() != 0) {
    return fail(
        OBJ_ETIMEOUT,
        "obj_lookup: it is unknown whether %zu of %zu objects exist: node %u is silent, and "
        "may still return with its objects (node_loss_timeout_s)",
        static_cast<size_t>(unknown), ids.size(), lookups.silent_node());
  }
  return fail(OBJ_ETIMEOUT,
              "obj_lookup: it is unknown whether %zu of %zu objects exist: the time was too short, "
              "or the directory is unreachable or rebuilds (see `objctl status`)",
              static_cast<size_t>(unknown), ids.size());
}

}  // namespace obj::client
