// SPDX-License-Identifier: Apache-2.0
#include "node/get/read_ahead.hh"

#include <algorithm>

namespace obj {

void ReadAhead::add(ObjectRef copy, uint64_t now_ns) {
  const uint64_t before = store_.uses().unread_bytes();
  store_.uses().expect_reader(copy);
  const uint64_t bytes = store_.uses().unread_bytes() - before;
  if (bytes == 0) return;
  if (copies_.empty()) read_at_ns_ = looked_at_ns_ = now_ns;
  unread_bytes_ += bytes;
  added_bytes_ += bytes;
  copies_.push_back({copy, added_bytes_});
}

bool ReadAhead::look(uint64_t now_ns) {
  if (now_ns < next_deadline_ns()) return false;
  looked_at_ns_ = now_ns;
  store_.uses().learn();
  if (store_.uses().unread_bytes() != unread_bytes_) read_at_ns_ = now_ns;
  const bool is_over = now_ns - read_at_ns_ >= kPatienceNs;
  int left = kGivenUpMax;
  for (; !copies_.empty() && left > 0; copies_.pop_front()) {
    const Copy& oldest = copies_.front();
    if (!store_.uses().is_unread(oldest.ref)) continue;
    if (!is_over && !is_passed_by(oldest)) break;
    store_.uses().forget_reader(oldest.ref);
    left--;
  }
  unread_bytes_ = store_.uses().unread_bytes();
  return is_over;
}

// look() takes the entry with the old generation for a copy that is gone.
void ReadAhead::on_relocated(const Placement& from, const Placement& to) {
  if (from.ref != to.ref && store_.uses().is_unread(to.ref))
    copies_.push_back({to.ref, added_bytes_});
}

// Half an arena of what came after it was read: whoever wanted it had it before it was brought, or
// does not want it any more.
bool ReadAhead::is_passed_by(const Copy& copy) const {
  const uint64_t later_bytes = added_bytes_ - copy.added_bytes;
  const uint64_t unread_bytes = std::min(store_.uses().unread_bytes(), later_bytes);
  return later_bytes - unread_bytes >= store_.ledger().capacity_bytes / 2;
}

}  // namespace obj
