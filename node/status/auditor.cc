// SPDX-License-Identifier: Apache-2.0
#include "node/status/auditor.hh"

#include <algorithm>

namespace obj {

const Auditor::Finding& Auditor::audit(const ObjectStore& store) {
  const uint64_t begin_ns = clock_();
  if (last_ && begin_ns < rests_until_ns_) return *last_;
  const Ledger recount = store.recount();
  last_ = Finding{recount, recount == store.ledger(), begin_ns};
  const uint64_t end_ns = clock_();
  rests_until_ns_ = end_ns + std::min(kRestPerWork * (end_ns - begin_ns), kRestNsMax);
  return *last_;
}

}  // namespace obj
