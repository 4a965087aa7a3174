// SPDX-License-Identifier: Apache-2.0
#include "node/session/refusals.hh"

namespace obj {

uint64_t Refusals::add(const std::string& reason) {
  if (counts_.size() == kReasonsMax && !counts_.contains(reason)) counts_.clear();
  Count& count = counts_[reason];
  if (++count.refused < count.next_told) return 0;
  count.next_told *= 10;
  return count.refused;
}

}  // namespace obj
