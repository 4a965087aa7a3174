// SPDX-License-Identifier: Apache-2.0
#include "node/base/saved_clock.hh"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/byte_codec.hh"
#include "base/fields.hh"

namespace obj {
namespace {

constexpr uint64_t kClockSaveEveryNs = 60'000'000'000;
constexpr int64_t kClockLeadToleranceNs = 10'000'000;
// A longer gap may be a correction of the machine's clock, which the cluster must not follow.
constexpr uint64_t kClockGapMaxNs = 10 * kClockSaveEveryNs;

// The entry with the empty key is a pair of readings, of the wall clock and of the version clock.
// A journal from before release 0.5 has only that one.
constexpr ObjectId kClockRecordKey{{1}};

}  // namespace

void SavedClock::attach(Journal& journal, MachineClock machine, VersionClock& clock) {
  journal_ = &journal;
  machine_ = std::move(machine);
  uint64_t wall_then = 0;
  Version then = 0;
  for (const JournalEntry& entry : journal.load(JournalTable::kClock)) {
    if (entry.key == kClockRecordKey) {
      record_ = decode_record<Record>(entry.value).value_or(Record());
      continue;
    }
    ByteReader in(entry.value);
    wall_then = in.u64();
    then = in.u64();
    if (!in.is_complete() || then > VersionClock::kObservedMax) then = 0;
  }
  if (then == 0) {
    record_ = {};
    return;
  }
  const uint64_t wall_ns = clock.now();
  const uint64_t now_ns = clock.now_ns();
  const bool is_exact = !machine_.boot.empty() && record_.boot == machine_.boot &&
                        record_.ages.version() == then && record_.ages.now_ns() <= now_ns;
  uint64_t passed_ns = now_ns - record_.ages.now_ns();
  uint64_t ahead_ns = passed_ns;
  if (!is_exact) {
    passed_ns = wall_ns - std::min(wall_ns, wall_then);
    ahead_ns = wall_ns < wall_then ? kClockSaveEveryNs : std::min(passed_ns, kClockGapMaxNs);
  }
  clock = VersionClock(std::max(wall_ns, then + ahead_ns), now_ns);
  record_.ages.resume(std::min(then + passed_ns, clock.now()), now_ns);
  read(clock);
}

const VersionAges& SavedClock::save(const VersionClock& clock) {
  read(clock);
  const uint64_t lead_ns = clock.now() - clock.now_ns();
  const bool has_jumped =
      std::abs(static_cast<int64_t>(lead_ns - saved_lead_ns_)) >= kClockLeadToleranceNs;
  if (journal_ == nullptr || (clock.now_ns() < save_ns_ && !has_jumped)) return record_.ages;
  save_ns_ = clock.now_ns() + kClockSaveEveryNs;
  saved_lead_ns_ = lead_ns;
  record_.boot = machine_.boot;
  journal_->put(JournalTable::kClock, kClockRecordKey, encode_record(record_).bytes());
  ByteWriter pair;
  journal_->put(JournalTable::kClock, {}, pair.u64(machine_.wall_ns()).u64(clock.now()).bytes());
  return record_.ages;
}

}  // namespace obj
