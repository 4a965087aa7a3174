// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/pull_budget.hh"

#include <utility>

namespace obj {

void PullBudget::set(uint64_t limit_bytes, uint64_t capacity_bytes) {
  // A lower limit matters as well: something may have to stop.
  changed_ |= limit_bytes != limit_bytes_ || capacity_bytes != capacity_bytes_;
  limit_bytes_ = limit_bytes;
  capacity_bytes_ = capacity_bytes;
}

void PullBudget::set_unread(uint64_t unread_bytes, uint64_t room_bytes) {
  changed_ |= unread_bytes < unread_bytes_ || room_bytes > copies_room_bytes_;
  unread_bytes_ = unread_bytes;
  copies_room_bytes_ = room_bytes;
}

uint64_t& PullBudget::account(const WantedObject& object) {
  return object.charged_class ? active_bytes_[*object.charged_class] : draining_bytes_;
}

void PullBudget::recharge(WantedObject& object, std::optional<PullClass> active, uint64_t charge) {
  const uint64_t before = std::exchange(object.charged_bytes, charge);
  // What a bundle that starts adds is no news to who started it.
  if (charge < before || (charge > before && object.charged_class)) changed_ = true;
  account(object) -= before;
  object.charged_class = active;
  object.weighed_bytes = object.weight_bytes();
  account(object) += charge;
  for (Want* want = object.wants; want != nullptr; want = want->next) want->bundle->needs.reset();
}

const BundleNeeds& PullBudget::needs(const Bundle& bundle) {
  if (bundle.needs) return *bundle.needs;
  BundleNeeds& needs = bundle.needs.emplace();
  for (const Want& want : bundle.wants) {
    const WantedObject& object = *want.object;
    const std::optional<PullClass> active = object.charged_class;
    if (!active) needs.added_bytes += object.weight_bytes();
    if (!active) needs.draining_bytes += object.charged_bytes;
    if (!active || *active > bundle.pull_class) needs.beside_urgent_bytes += object.weight_bytes();
  }
  return needs;
}

uint64_t PullBudget::active_bytes(PullClass least) const {
  uint64_t bytes = 0;
  for (const PullClass pull_class : kAllPullClasses) {
    if (pull_class <= least) bytes += active_bytes_[pull_class];
  }
  return bytes;
}

}  // namespace obj
