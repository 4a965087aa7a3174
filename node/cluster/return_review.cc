// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/return_review.hh"

#include <algorithm>
#include <span>
#include <utility>

#include "base/log.hh"

namespace obj {

ReturnReview::ReturnReview(const ClusterParts& parts, Confirm confirm)
    : parts_(parts), confirm_(std::move(confirm)) {
  if (parts_.storage == nullptr) return;
  parts_.storage->set_screen([this](const SpillCopy& copy) {
    if (parts_.tombstones.covers(copy)) return Screening::kRemove;
    if (may_release() && !is_suspect(copy.version)) return Screening::kServe;
    pass_ns_ = 0;
    return Screening::kWithhold;
  });
  parts_.storage->withhold_all();
  is_starting_ = withheld() > 0;
}

void ReturnReview::set_policy(UnconfirmedPolicy policy) {
  if (std::exchange(policy_, policy) != policy) pass_ns_ = 0;
}

void ReturnReview::on_heard(directory::Doubt doubt) {
  if (doubt == directory::Doubt::kAll) suspect_to_ = parts_.store.clock().stamp();
  has_heard_ = true;
  pass_ns_ = 0;
}

uint64_t ReturnReview::withheld() const { return parts_.withheld_count(); }

bool ReturnReview::is_suspect(Version version) const {
  return policy_ != UnconfirmedPolicy::kServe && version <= suspect_to_;
}

// ---- a pass over all suspects -------------------------------------------------------------------

// The analyzer loses track of a std::function that is moved into another.
// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks)

void ReturnReview::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (withheld() == 0) is_starting_ = false;
  if (next_deadline_ns() > now_ns) return;
  if (!is_in_pass_) begin_pass();
  if (is_walking_) review_records();
  for (; !in_memory_.empty() && in_flight_ < kLookupsMax; in_memory_.pop_back()) {
    ask_others(in_memory_.back(), [this, put = in_memory_.back()](bool is_confirmed) {
      if (!is_confirmed) unconfirmed_.push_back(put);
    });
  }
  for (const Put& put : std::exchange(unconfirmed_, {})) set_aside(put);
  if (!is_walking_ && in_memory_.empty() && in_flight_ == 0) end_pass();
}

uint64_t ReturnReview::next_deadline_ns() const {
  if (!is_in_pass_) {
    return may_release() ? pass_ns_ : kForeverNs;
  }
  const bool has_work = is_walking_ || !in_memory_.empty() || !unconfirmed_.empty();
  return in_flight_ == 0 || (has_work && in_flight_ < kLookupsMax) ? 0 : kForeverNs;
}

void ReturnReview::begin_pass() {
  is_in_pass_ = true;
  has_unanswered_ = false;
  pass_ns_ = kForeverNs;
  if (suspect_to_ != 0 && policy_ == UnconfirmedPolicy::kServe) {
    log::warn("unconfirmed_objects_served", {{"note", "deleted objects may be among them"}});
    suspect_to_ = 0;
  }
  if (suspect_to_ != 0 && collected_to_ < suspect_to_) collect_suspects();
  for (const Placement& each : parts_.store.list_withheld(SIZE_MAX)) {
    review_record({each.id, each.version});
  }
  is_walking_ = parts_.storage != nullptr && withheld() > 0;
  cursor_ = 0;
}

void ReturnReview::end_pass() {
  is_in_pass_ = false;
  if (has_unanswered_) collected_to_ = 0;
  if (std::exchange(logged_dropped_, dropped_) != dropped_) {
    log::error("unconfirmed_objects_dropped",
               {{"objects", dropped_},
                {"why", "tombstones have expired that this node missed while it was away"}});
  }
  if (withheld() > 0 && std::exchange(logged_withheld_, withheld()) != withheld()) {
    log::error("unconfirmed_objects_withheld",
               {{"objects", withheld()},
                {"why", "tombstones have expired that this node missed while it was away"},
                {"mend", "set unconfirmed_objects to serve or drop, and reload objd"}});
  }
  const bool is_all_seen =
      !has_unanswered_ && !parts_.tombstones.is_storage_behind() && collected_to_ >= suspect_to_;
  if (withheld() > 0 || (suspect_to_ != 0 && !is_all_seen)) {
    pass_ns_ = std::min(pass_ns_, now_ns_ + kRepeatAfterNs);
  } else if (suspect_to_ != 0) {
    suspect_to_ = 0;
  }
}

// For a node that was only frozen or cut off.
void ReturnReview::collect_suspects() {
  collected_to_ = suspect_to_;
  std::vector<Placement> chunk(kRecordsAtOnce);
  uint32_t slot = 0;
  while (const size_t count = parts_.store.list_sealed(slot, chunk)) {
    for (const Placement& each : std::span(chunk).first(count)) {
      if (is_suspect(each.version)) in_memory_.push_back({each.id, each.version});
    }
  }
  if (parts_.storage == nullptr) return;
  for (const ObjectId& id : parts_.storage->list_cold()) {
    if (is_suspect(parts_.find_record(id)->copy.version)) parts_.storage->withhold(id);
  }
}

void ReturnReview::review_records() {
  std::vector<Put> puts;
  cursor_ = parts_.storage->withheld().walk(cursor_, [&](const SpilledObject& object) {
    if (puts.size() == kRecordsAtOnce) return false;
    puts.push_back({object.copy.id, object.copy.version});
    return true;
  });
  for (const Put& put : puts) review_record(put);
  is_walking_ = cursor_ != 0;
  is_starting_ = is_starting_ && is_walking_;
}

// ---- one object ---------------------------------------------------------------------------------

void ReturnReview::review_record(const Put& put) {
  if (!is_suspect(put.version)) return release(put);
  ask_others(put, [this, put](bool is_confirmed) {
    if (is_confirmed) return release(put);
    if (policy_ != UnconfirmedPolicy::kDrop) return;
    parts_.store.remove_withheld(put.id);
    if (parts_.storage != nullptr) parts_.storage->remove_withheld(put.id);
    parts_.admission.wake();
    dropped_++;
  });
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

// Storage would give up the record for a pulled copy, or for a create that may yet be aborted.
void ReturnReview::release(const Put& put) {
  const auto sight = parts_.store.look_up(put.id);
  if (sight && !sight->sealed && sight->placement.role == CopyRole::kPrimary) return;
  if (sight && sight->placement.role == CopyRole::kSecondary &&
      sight->placement.version == put.version) {
    drop_from_memory(put.id);
  }
  if (parts_.storage != nullptr) parts_.storage->release_withheld(put.id);
  if (const auto released = parts_.store.release_withheld(put.id)) {
    parts_.listeners.pulls.on_pulled(*released);
  }
  parts_.store.remove_withheld(put.id);  // a later put has its id
}

// `done` is not called if the directory does not answer. The next pass asks again.
void ReturnReview::ask_others(const Put& put, std::function<void(bool is_confirmed)> done) {
  in_flight_++;
  confirm_({{put.id, put.version}},
           [this, done = std::move(done)](const std::vector<uint8_t>* answers) {
             in_flight_--;
             if (answers == nullptr) has_unanswered_ = true;
             if (answers != nullptr) done(answers->front() != 0);
           });
}

void ReturnReview::set_aside(const Put& put) {
  if (!is_suspect(put.version)) return;
  const SpilledObject* const record = parts_.find_record(put.id);
  const bool has_record = record != nullptr && record->copy.version == put.version;
  if (has_record) parts_.storage->withhold(put.id);
  if (policy_ == UnconfirmedPolicy::kDrop) pass_ns_ = 0;
  if (!is_in_memory(put)) return;
  const bool is_primary = parts_.store.look_up(put.id)->placement.role == CopyRole::kPrimary;
  if (is_primary && !has_record) parts_.store.withhold(put.id);
  drop_from_memory(put.id);
}

bool ReturnReview::is_in_memory(const Put& put) const {
  const auto sight = parts_.store.look_up(put.id);
  return sight && sight->sealed && sight->placement.version == put.version;
}

void ReturnReview::drop_from_memory(const ObjectId& id) {
  parts_.listeners.deletes.delete_here(id, DeleteListener::Scope::kMemoryOnly);
}

}  // namespace obj
