// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/disagreements.hh"

#include <algorithm>
#include <utility>

namespace obj::directory {
namespace {

// Operators read it in a terminal, so a long or unusual name gives way to its id.
std::string label_of(const ObjectId& id, const std::string& name) {
  constexpr size_t kBytesMax = 100;
  const bool is_printable = std::ranges::all_of(name, [](char c) { return c >= ' ' && c <= '~'; });
  return is_printable && !name.empty() && name.size() <= kBytesMax ? name : to_hex(id);
}

}  // namespace

Disagreements::Disagreements(Holdings& holdings) : holdings_(holdings) {
  holdings_.set_on_disagreement([this](const ObjectId& id) {
    if (ids_.size() < kIdsMax) ids_.insert(id);
  });
}

std::optional<Disagreements::Count> Disagreements::step(uint64_t now_ns) {
  constexpr uint64_t kPauseNs = 100'000'000;
  constexpr size_t kIdsAtOnce = 1024;
  if (now_ns < next_ns_) return std::nullopt;
  next_ns_ = now_ns + kPauseNs;
  auto next = ids_.lower_bound(cursor_);
  for (size_t count = 0; count < kIdsAtOnce && next != ids_.end(); count++) {
    next = examine(*next) ? std::next(next) : ids_.erase(next);
  }
  cursor_ = next != ids_.end() ? *next : ObjectId{};
  if (next != ids_.end()) return std::nullopt;
  return std::exchange(count_, {});
}

// False: the disagreement has ended.
bool Disagreements::examine(const ObjectId& id) {
  constexpr uint64_t kExamplesMax = 3;
  ObjectShape first;
  bool is_found = false;
  holdings_.for_each_copy(id, [&](const ObjectShape& put, const Location& /*location*/) {
    if (first.origin == 0) first = put;
    is_found = is_found || disagree(first, put);
  });
  if (is_found && count_.ids++ < kExamplesMax) {
    count_.examples += (count_.ids > 1 ? ", " : "") + label_of(id, first.attributes->name);
  }
  return is_found;
}

}  // namespace obj::directory
