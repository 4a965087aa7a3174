// SPDX-License-Identifier: Apache-2.0
#include "directory/server/table/copies.hh"

#include <utility>

namespace obj::directory {

Copies::Position Copies::add(ObjectRecord& record, const CopyEntry& entry,
                             const ObjectShape& shape) {
  if (!record.has_copies()) {
    record.first = entry;
    record.set_shape(shape);
    return {true, 0};
  }
  const uint32_t number = more_.allocate();
  if (record.first.freeing()) {
    more_[number] = {record.more, 0, record.shape(), record.first};
    record.more = number;
    record.first = entry;
    record.set_shape(shape);
    return {true, 0};
  }
  // Copies of one put share its attributes.
  const ObjectShape first = record.shape();
  more_[number] = {0, 0, shape == first ? first : shape, entry};
  uint32_t* link = &record.more;
  while (*link != 0) link = &more_[*link].next;
  *link = number;
  return {true, number};
}

void Copies::erase(ObjectRecord& record, Position position) {
  if (position.more != 0) return unlink(record, position.more);
  if (record.more == 0) {
    record.first = {};
    record.set_shape({});
    return;
  }
  const uint32_t next = successor(record);
  const bool stays_shown = is_shown(record, Position{true, next});
  record.first = more_[next].entry;
  record.set_shape(more_[next].shape);
  hold_back(record, !stays_shown && !record.first.freeing());
  unlink(record, next);
}

void Copies::replace_freed_first(ObjectRecord& record) {
  if (record.more == 0) return;
  const uint32_t next = successor(record);
  if (!more_[next].entry.freeing()) bring_forward(record, {true, next});
}

Copies::Position Copies::best(const ObjectRecord& record) const {
  Position found;
  find_at(record, [&](Position each) {
    if (entry(record, each).freeing()) return false;
    if (!found.found || outranks(shape(record, each), shape(record, found))) found = each;
    return false;
  });
  return found;
}

void Copies::bring_forward(ObjectRecord& record, Position position) {
  if (position.more == 0) return;
  hold_back(record, false);
  MoreCopy& copy = more_[position.more];
  std::swap(record.first, copy.entry);
  record.set_shape(std::exchange(copy.shape, record.shape()));
}

// Who takes the first copy's place. REQUIRES: there is more than one copy.
uint32_t Copies::successor(const ObjectRecord& record) const {
  uint32_t other_put = 0;
  for (uint32_t at = record.more; at != 0; at = more_[at].next) {
    if (more_[at].entry.freeing()) continue;
    if (more_[at].shape.origin == record.origin) return at;
    if (other_put == 0 || outranks(more_[at].shape, more_[other_put].shape)) other_put = at;
  }
  return other_put != 0 ? other_put : record.more;
}

void Copies::unlink(ObjectRecord& record, uint32_t number) {
  uint32_t* link = &record.more;
  while (*link != number) link = &more_[*link].next;
  *link = more_[number].next;
  more_.release(number);
}

}  // namespace obj::directory
