// SPDX-License-Identifier: Apache-2.0
#include "node/status/auditor.hh"

#include <algorithm>

namespace obj {

void Auditor::audit(Done done) {
  const uint64_t now_ns = clock_();
  if (last_ && now_ns < rests_until_ns_) return done(*last_);
  waiting_.push_back(std::move(done));
  if (waiting_.size() == 1) count_slice(now_ns);
}

void Auditor::count_slice(uint64_t begin_ns) {
  const std::optional<Ledger> recount = store_.recount_slice();
  const uint64_t end_ns = clock_();
  work_ns_ += end_ns - begin_ns;
  if (!recount) return timer_.wake();
  last_ = Finding{*recount, *recount == store_.ledger(), begin_ns};
  rests_until_ns_ = end_ns + std::min(kRestPerWork * std::exchange(work_ns_, 0), kRestNsMax);
  for (const Done& done : std::exchange(waiting_, {})) done(*last_);
}

}  // namespace obj
