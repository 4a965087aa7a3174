// SPDX-License-Identifier: Apache-2.0
#include "node/serve/direct_rules.hh"

#include <utility>

#include "directory/wire/layout.hh"

namespace obj {

// ---- this node's clients ------------------------------------------------------------------------

void DirectRules::allow_clients(bool is_allowed) {
  if (std::exchange(is_allowed_, is_allowed) && !is_allowed) revoke_all();
  publish_mode();
}

const char* DirectRules::obstacle() const {
  if (!is_allowed_) return "direct_reads is off, or pull_bandwidth or pull_bandwidth_get is set";
  if (!membership_.is_admitted()) return "this node has not joined a leader";
  return nullptr;
}

std::optional<uint32_t> DirectRules::grant(directory::NodeId holder) const {
  if (obstacle() != nullptr || directory_.is_absent(holder)) return std::nullopt;
  return epoch_of(holder);
}

void DirectRules::revoke(directory::NodeId holder) {
  // Pairs with the client's load before each direct read.
  header_.holder_epochs[holder % kHolderEpochs].fetch_add(1, std::memory_order_release);
}

void DirectRules::revoke_all() {
  for (uint32_t holder = 0; holder < kHolderEpochs; holder++) revoke(holder);
}

void DirectRules::publish_mode() {
  const bool are_all_shown = hidden_outside_.empty() && unanswered_outside_.empty();
  const DirectMode mode = !is_allowed_    ? DirectMode::kOff
                          : are_all_shown ? DirectMode::kOn
                                          : DirectMode::kWithoutGuesses;
  header_.direct_mode.store(mode, std::memory_order_release);
}

void DirectRules::keep_house() {
  if (std::exchange(has_leader_, directory_.has_leader()) && !has_leader_) revoke_all();
  if (hidden_outside_.empty() && unanswered_outside_.empty()) return;
  // One that is still here is enough to forbid guesses.
  const auto is_gone = [this](const auto& put) {
    return parts_.held_origin(put.first) != put.second;
  };
  for (auto* const puts : {&hidden_outside_, &unanswered_outside_}) {
    while (!puts->empty() && is_gone(*puts->begin())) puts->erase(puts->begin());
  }
  publish_mode();
}

// ---- this node's puts ---------------------------------------------------------------------------

void DirectRules::on_welcome() {
  revoke_all();
  for (ShownMark& mark : table_.marks().first(table_.first_unused())) {
    mark.store(kMarkUnknown, std::memory_order_release);
  }
  hidden_outside_.clear();
  unanswered_outside_.clear();
  publish_mode();
}

void DirectRules::on_acknowledged(std::span<const directory::CopyReport> reports) {
  if (!unanswered_outside_.empty()) {
    for (const directory::CopyReport& report : reports) {
      if (report.kind != directory::ReportKind::kHeld) continue;
      unanswered_outside_.erase({report.id, report.shape.origin});
    }
    publish_mode();
  }
  const std::span<ShownMark> marks = table_.marks();
  for (const directory::CopyReport& report : reports) {
    const directory::Copy& copy = report.copy;
    const bool is_whole =
        report.kind == directory::ReportKind::kHeld && copy.state == directory::CopyState::kSealed;
    if (!is_whole || !table_.is_linked({copy.slot, copy.generation})) continue;
    ShownMark& mark = marks[copy.slot];
    if (mark.load(std::memory_order_relaxed) != kMarkHidden) {
      mark.store(report.shape.version, std::memory_order_release);
      if (copy.role != CopyRole::kSecondary) order_.add(copy.slot, report.shape.version);
    }
  }
}

void DirectRules::on_hidden(const ObjectId& id, const directory::Copy& copy) {
  if (copy.state == directory::CopyState::kSpilled) {
    if (parts_.held_origin(id) == copy.generation) hidden_outside_.emplace(id, copy.generation);
    publish_mode();
  } else if (table_.is_linked({copy.slot, copy.generation})) {
    table_.marks()[copy.slot].store(kMarkHidden, std::memory_order_release);
  } else if (const SpilledObject* const record = parts_.find_record(id);
             record != nullptr && record->ref == ObjectRef{copy.slot, copy.generation}) {
    hidden_outside_.emplace(id, record->copy.origin);  // it has left memory since its report
    publish_mode();
  }
}

void DirectRules::on_outside(const Placement& placement, uint32_t origin) {
  if (!membership_.is_welcome()) return;  // the next leader gets an inventory before any grant
  const uint64_t mark = table_.marks()[placement.ref.slot].load(std::memory_order_relaxed);
  if (shown_version(mark) != 0) return;
  (mark == kMarkHidden ? hidden_outside_ : unanswered_outside_).emplace(placement.id, origin);
  publish_mode();
}

}  // namespace obj
