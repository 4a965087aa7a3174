// SPDX-License-Identifier: Apache-2.0
// node/base/lone_gap.hh -- a node that is alone remembers that its memory was lost beside objects
// that storage has kept. See "Gaps" in docs/internals/folders.md.
#pragma once

#include <cstdint>
#include <tuple>

#include "base/fields.hh"
#include "base/listing.hh"
#include "spill/journal/journal.hh"

namespace obj {

// What the journal keeps.
struct LoneRecord {
  bool is_running = false;
  Version since = 0;

  static auto fields(auto& m) { return std::tie(m.is_running, m.since); }
};

// Without start(), it has no gap and writes nothing.
//
// Threads: the reactor thread.
class LoneGap {
 public:
  // `journal` must outlive this object. `has_memory`: the process has taken over its predecessor's.
  // `lacks_storage`: see SpillIds::find_losses().
  void start(Journal& journal, Version now, bool has_memory, bool lacks_storage) {
    journal_ = &journal;
    for (const JournalEntry& entry : journal.load(JournalTable::kAlone)) {
      record_ = decode_record<LoneRecord>(entry.value).value_or(LoneRecord());
    }
    if ((record_.is_running && !has_memory) || lacks_storage) record_.since = now;
    record_.is_running = true;
    save();
  }
  // Call it at a stop that loses no kept object.
  void stop() {
    record_.is_running = false;
    save();
  }
  void forget() {
    record_.since = 0;
    save();
  }

  // 0: there is no gap.
  [[nodiscard]] Version since() const { return record_.since; }
  [[nodiscard]] uint32_t gaps_beside(const ListedObject& object) const {
    const bool is_older = object.version != 0 && object.version < record_.since;
    const bool is_at_risk =
        !object.attributes.is_durable() && object.attributes->name.contains('/');
    return is_older && is_at_risk ? kGapCrash : 0;
  }

 private:
  void save() {
    if (journal_ != nullptr)
      journal_->put(JournalTable::kAlone, {}, encode_record(record_).bytes());
  }

  Journal* journal_ = nullptr;
  LoneRecord record_;
};

}  // namespace obj
