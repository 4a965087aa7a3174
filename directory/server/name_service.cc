// SPDX-License-Identifier: Apache-2.0
#include "directory/server/name_service.hh"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/fields.hh"
#include "base/listing.hh"

namespace obj::directory {
namespace {

// A bit of ListCursor::position in the second part: the table is done, and the losses follow.
constexpr uint32_t kAmongLosses = uint32_t{1} << 31;

ListedObject listed_missing(const ObjectId& id, const MissingObjects::Entry& entry) {
  return {.id = id,
          .state = entry.loss_number != 0 ? ListedState::kLost : ListedState::kMissing,
          .data_bytes = entry.data_bytes,
          .metadata_bytes = entry.metadata_bytes,
          .copies = 0,
          .version = entry.version,
          .attributes = entry.attributes,
          .last_node = entry.node};
}

}  // namespace

NameService::NameService(DirectoryState& state, NodeChannel& nodes, uint64_t epoch,
                         MissingObjects& missing, const replication::Reconciler& reconciler,
                         MemberService& members)
    : state_(state),
      nodes_(nodes),
      epoch_(epoch),
      missing_(missing),
      reconciler_(reconciler),
      members_(members) {
  state_.holdings().add_observer(*this);
}

void NameService::on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) {
  const AttributesRef& attributes = change.shape.attributes;
  if (attributes->name.empty()) return;
  if (change.kind == ChangeKind::kRemoved) {
    doubtful_.push_back(attributes);
  } else if (!names_.contains(attributes->name)) {
    names_.insert(attributes);
  }
}

void NameService::on_disconnected(NodeId node) {
  std::erase_if(waiting_, [node](const Waiting& each) { return each.node == node; });
}

uint64_t NameService::next_answer_ns() const {
  if (waiting_.empty()) return kForeverNs;
  const Waiting& first = waiting_.front();
  return state_.holdings().turns().have_ended(first.turns) ? 0 : first.deadline_ns;
}

uint64_t NameService::next_deadline_ns() const {
  return doubtful_.empty() ? next_answer_ns() : state_.now_ns();
}

void NameService::step(uint64_t now_ns) {
  if (next_answer_ns() <= now_ns) {
    const Waiting first = std::move(waiting_.front());
    waiting_.pop_front();
    answer(first.node, first.request, first.turns);
  }
  for (uint32_t visits = 0; visits < kVisitsMax && !doubtful_.empty(); visits++) {
    const AttributesRef gone = std::move(doubtful_.front());
    doubtful_.pop_front();
    const Located located = state_.holdings().describe_listed(object_id_from_name(gone->name));
    if (located.shape.attributes->name != gone->name) names_.erase(gone);
  }
}

bool NameService::on_message(NodeId from, std::span<const std::byte> message) {
  auto request = decode_record<ListRequest>(message);
  if (!request) return false;
  const uint64_t turns = state_.holdings().turns().last_batch();
  if (request->wants_flush && can_flush_for(from)) {
    waiting_.push_back({from, std::move(*request), turns, state_.now_ns() + kFlushTimeoutNs});
  } else {
    answer(from, *request, std::nullopt);
  }
  return true;
}

bool NameService::can_flush_for(NodeId node) const {
  return state_.is_leading() && state_.members().is_present(node) &&
         !state_.holdings().may_miss_any() && waiting_.size() < kWaitingMax;
}

// `turns` is the last batch that the page has waited for, if it has.
void NameService::answer(NodeId node, const ListRequest& request, std::optional<uint64_t> turns) {
  ListAnswer reply{.tag = request.tag,
                   .is_rebuilding = state_.holdings().may_miss_any(),
                   .has_flushed = turns.has_value()};
  const bool can_tell = can_tell_gaps(request.query);
  if (!reply.is_rebuilding) reply.page = page_of(request.query);
  if (!can_tell) reply.page.gaps |= kGapUnknown;
  if (turns && !state_.holdings().turns().have_ended(*turns)) reply.page.gaps |= kGapUnflushed;
  nodes_.send(node, Topic::kNames, encode_record(reply).bytes());
}

// A standby hears no deletes, so it cannot tell a missing object from a removed one. The reconciler
// counts an object's replicas only after the sweep has met it.
bool NameService::can_tell_gaps(const ListQuery& query) const {
  const bool has_counts = query.selection != ListSelection::kUnderReplicated ||
                          (!state_.has_retired_copies() && !reconciler_.is_behind());
  return state_.is_leading() && missing_.unrecorded_holder() == kNoNode && has_counts;
}

ListPage NameService::page_of(const ListQuery& query) {
  // A name is a position in every directory, but a position in the table is not.
  const ListCursor& from = query.from;
  if (from.part == ListPart::kSecond && from.position != 0 && from.epoch != epoch_) {
    return {.error = "the directory changed while unnamed or lost objects were listed: list again"};
  }
  if (query.selection == ListSelection::kLost && !state_.is_leading()) {
    return {.error =
                "only the leader knows the lost objects, and this node reaches none: "
                "`objctl doctor` says why"};
  }
  PageBuilder builder(query);
  builder.page.next.epoch = epoch_;
  if (query.selection == ListSelection::kLost) {
    if (from.part != ListPart::kEnd) add_lost(query, builder);
    return std::move(builder.page);
  }
  builder.page.is_ordered = true;
  if (from.part == ListPart::kFirst) add_names(query, builder);
  const ListCursor& next = builder.page.next;
  if (next.part == ListPart::kSecond && next.position < kAmongLosses) add_unnamed(query, builder);
  if (next.part == ListPart::kSecond && next.position >= kAmongLosses) add_lost(query, builder);
  return std::move(builder.page);
}

bool NameService::is_selected(const ListQuery& query, const ObjectId& id) const {
  return query.selection != ListSelection::kUnderReplicated || reconciler_.is_under_replicated(id);
}

// The table comes first, since a dead node's copy becomes missing only when it is looked at.
std::optional<ListedObject> NameService::find(const ListQuery& query, const std::string& name,
                                              uint32_t& gaps) {
  const ObjectId id = object_id_from_name(name);
  const Located located = state_.holdings().describe_listed(id);
  if (missing_.has_ended(located.shape))
    return std::nullopt;  // its removal may not be reported yet
  if (located.shape.attributes->name == name) {
    gaps |= members_.folders().gaps_beside(located.shape);
    return is_selected(query, id) ? std::optional(listed_object(id, located)) : std::nullopt;
  }
  const MissingObjects::Entry* const entry = missing_.find(id);
  if (entry == nullptr || !entry->attributes.is_kept() || entry->attributes->name != name)
    return std::nullopt;
  if (query.with_missing || entry->loss_number != 0) return listed_missing(id, *entry);
  gaps |= kGapMissing;
  return std::nullopt;
}

void NameService::add_names(const ListQuery& query, PageBuilder& builder) {
  std::array walks{NameIndex::Walk(names_), NameIndex::Walk(missing_.names())};
  add_named(
      walks, query, [&](const std::string& name) { return find(query, name, builder.page.gaps); },
      builder);
}

void NameService::add_unnamed(const ListQuery& query, PageBuilder& builder) {
  ListCursor& next = builder.page.next;
  std::vector<ObjectId> ids;
  for (uint32_t visits = 0; visits < kVisitsMax && builder.room() > 0;) {
    const uint32_t count = std::min(builder.room(), kVisitsMax - visits);
    visits += count;
    ids.clear();
    next.position = state_.holdings().list(next.position, count, ids);
    for (const ObjectId& id : ids) {
      const Located located = state_.holdings().describe_listed(id);
      if (located.copies.empty() || !located.shape.attributes->name.empty()) continue;
      if (is_selected(query, id) && !missing_.has_ended(located.shape))
        builder.add(listed_object(id, located));
    }
    if (next.position == 0) {
      next.position = kAmongLosses;
      if (missing_.kept_missing() > 0) builder.page.gaps |= kGapMissing;
      return;
    }
  }
}

// In the order in which they were declared. The position has the last loss number. A list of all
// objects has shown the named ones in its first part.
void NameService::add_lost(const ListQuery& query, PageBuilder& builder) {
  ListCursor& next = builder.page.next;
  next.part = ListPart::kSecond;
  for (uint32_t visits = 0; visits < kVisitsMax && builder.room() > 0; visits++) {
    const auto loss = missing_.losses_in_order().upper_bound(next.position & ~kAmongLosses);
    if (loss == missing_.losses_in_order().end()) {
      next.part = ListPart::kEnd;
      return;
    }
    next.position = kAmongLosses | static_cast<uint32_t>(loss->first);
    const ObjectId id = loss->second;
    const MissingObjects::Entry* const entry = missing_.find(id);
    if (entry == nullptr || !query.admits(entry->attributes->name)) continue;
    if (query.selection == ListSelection::kLost || entry->attributes->name.empty())
      builder.add(listed_missing(id, *entry));
  }
}

}  // namespace obj::directory
