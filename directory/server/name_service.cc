// SPDX-License-Identifier: Apache-2.0
#include "directory/server/name_service.hh"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "directory/listed.hh"

namespace obj::directory {

NameService::NameService(DirectoryState& state, NodeChannel& nodes, uint64_t epoch)
    : state_(state), nodes_(nodes), epoch_(epoch) {
  state_.add_observer(*this);
}

void NameService::on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) {
  const AttributesRef& attributes = change.shape.attributes;
  if (attributes->name.empty()) return;
  if (change.kind == ChangeKind::kRemoved) {
    doubtful_.push_back(attributes);
  } else {
    names_.insert(attributes);
  }
}

void NameService::step(uint64_t /*now_ns*/) {
  for (uint32_t visits = 0; visits < kVisitsMax && !doubtful_.empty(); visits++) {
    const AttributesRef gone = std::move(doubtful_.front());
    doubtful_.pop_front();
    const Located located = state_.describe(object_id_from_name(gone->name));
    if (located.shape.attributes->name != gone->name) names_.erase(gone);
  }
}

bool NameService::on_message(NodeId from, std::span<const std::byte> message) {
  ByteReader in(message);
  const uint64_t tag = in.u64();
  const ListQuery query = read_query(in);
  if (!in.is_complete()) return false;
  ByteWriter out;
  const bool is_rebuilding = state_.rebuilding();
  out.u64(tag).flag(is_rebuilding);
  write_page(is_rebuilding ? ListPage{} : page_of(query), out);
  nodes_.send(from, Topic::kNames, out.bytes());
  return true;
}

ListPage NameService::page_of(const ListQuery& query) {
  // A name is a position in every directory, but a position in the table is not.
  const ListCursor& from = query.from;
  if (from.part == ListPart::kSecond && from.position != 0 && from.epoch != epoch_) {
    return {.error = "the directory changed while the unnamed objects were listed: list again"};
  }
  PageBuilder builder(query);
  builder.page.is_ordered = true;
  builder.page.next.epoch = epoch_;
  if (from.part == ListPart::kFirst) add_named(query, builder);
  if (builder.page.next.part == ListPart::kSecond) add_unnamed(builder);
  return std::move(builder.page);
}

void NameService::add_named(const ListQuery& query, PageBuilder& builder) {
  const std::string prefix = query.prefix.value_or("");
  const std::string_view after = query.from.after;
  ListCursor& next = builder.page.next;
  auto entry =
      after < prefix ? names_.lower_bound(std::string_view(prefix)) : names_.upper_bound(after);
  // describe() may add names, but only step() erases them.
  for (uint32_t visits = 0; entry != names_.end() && (*entry)->name.starts_with(prefix);
       ++entry, visits++) {
    if (builder.room() == 0 || visits == kVisitsMax) return;
    next.after = (*entry)->name;
    const ObjectId id = object_id_from_name(next.after);
    const Located located = state_.describe(id);
    if (located.shape.attributes->name == next.after) builder.add(listed_object(id, located));
  }
  next.part = query.prefix ? ListPart::kEnd : ListPart::kSecond;
  next.position = 0;
}

void NameService::add_unnamed(PageBuilder& builder) {
  ListCursor& next = builder.page.next;
  std::vector<ObjectId> ids;
  for (uint32_t visits = 0; visits < kVisitsMax && builder.room() > 0;) {
    const uint32_t count = std::min(builder.room(), kVisitsMax - visits);
    visits += count;
    ids.clear();
    next.position = state_.list(next.position, count, ids);
    for (const ObjectId& id : ids) {
      const Located located = state_.describe(id);
      if (located.copies.empty() || !located.shape.attributes->name.empty()) continue;
      builder.add(listed_object(id, located));
    }
    if (next.position == 0) {
      next.part = ListPart::kEnd;
      return;
    }
  }
}

}  // namespace obj::directory
