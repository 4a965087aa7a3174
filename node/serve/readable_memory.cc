// SPDX-License-Identifier: Apache-2.0
#include "node/serve/readable_memory.hh"

#include <cstddef>
#include <cstring>

#include "store/shared/control_header.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

static_assert(sizeof(Slot) == verbs::kSlotBytes);
static_assert(offsetof(ControlHeader, incarnation) + sizeof(uint64_t) <= verbs::kSlotBytes);

template <class Word>
Word word_at(verbs::Line line, size_t offset) {
  Word word;
  std::memcpy(&word, line.data() + offset, sizeof word);
  return word;
}

}  // namespace

verbs::TableShape ReadableMemory::shape() const {
  const ControlHeader& header = table_.header();
  return {.slot_count = header.slot_count, .slots_offset = header.slots_offset};
}

bool ReadableMemory::is_start_of(verbs::Line line, SourceNode node) const {
  return word_at<uint64_t>(line, offsetof(ControlHeader, magic)) == kControlMagic &&
         word_at<uint64_t>(line, offsetof(ControlHeader, incarnation)) == node.incarnation;
}

}  // namespace obj
