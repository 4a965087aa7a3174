// SPDX-License-Identifier: Apache-2.0
// node/status/auditor.hh -- recounts the ledger for whoever asks, and has time for others all the
// same.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "base/clock.hh"
#include "store/ledger.hh"
#include "store/object_store.hh"

namespace obj {

// A recount looks at every object in one turn of the reactor, and any client may ask for one. So
// they take a hundredth of the time at most: whoever asks sooner gets the last one's result.
//
// Threads: the reactor thread.
class Auditor {
 public:
  struct Finding {
    Ledger recount;
    bool agrees;  // with the ledger of then
    uint64_t at_ns;
  };

  explicit Auditor(std::function<uint64_t()> clock = monotonic_ns) : clock_(std::move(clock)) {}

  // Valid until the next call.
  const Finding& audit(const ObjectStore& store);

 private:
  static constexpr uint64_t kRestPerWork = 99;
  // Whatever held the process up meanwhile.
  static constexpr uint64_t kRestNsMax = 60'000'000'000;

  const std::function<uint64_t()> clock_;
  std::optional<Finding> last_;
  uint64_t rests_until_ns_ = 0;
};

}  // namespace obj
