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

}  // namespace

NameService::NameService(DirectoryState& state, NodeChannel& nodes, uint64_t epoch,
                         MissingObjects& missing, const replication::Reconciler& reconciler,
                         ClusterFolders& folders)
    : state_(state),
      nodes_(nodes),
      epoch_(epoch),
      missing_(missing),
      reconciler_(reconciler),
      folders_(folders) {}

void NameService::on_disconnected(NodeId node) {
  std::erase_if(waiting_, [node](const Waiting& each) { return each.node == node; });
}

uint64_t NameService::next_answer_ns() const {
  if (waiting_.empty()) return kForeverNs;
  const Waiting& first = waiting_.front();
  return state_.holdings().turns().have_ended(first.turns) ? 0 : first.deadline_ns;
}

uint64_t NameService::next_deadline_ns() const {
  return std::min(next_answer_ns(), folders_.folders().next_deadline_ns());
}

void NameService::step(uint64_t now_ns) {
  folders_.folders().step();
  if (next_answer_ns() <= now_ns) {
    const Waiting first = std::move(waiting_.front());
    waiting_.pop_front();
    answer(first.node, first.request, first.turns);
  }
}

bool NameService::on_message(NodeId from, std::span<const std::byte> message) {
  auto request = decode_record<ListRequest>(message);
  if (!request) return false;
  if (request->query.is_stat && answer_found_file(from, *request)) return true;
  const uint64_t turns = state_.holdings().turns().last_batch();
  if (request->wants_flush && can_flush_for(from)) {
    waiting_.push_back({from, std::move(*request), turns, state_.now_ns() + kFlushTimeoutNs});
  } else {
    answer(from, *request, std::nullopt);
  }
  return true;
}

// As a lookup does, it waits for no other name.
bool NameService::answer_found_file(NodeId node, const ListRequest& request) {
  const ObjectId id = request.query.id.value_or(ObjectId());
  const Located located = state_.describe(id);
  if (!state_.is_leading() || located.copies.empty() ||
      !state_.holdings().is_vouched_for(located) || state_.holdings().turns().find(id) != nullptr ||
      missing_.has_ended(located.shape)) {
    return false;
  }
  const ListAnswer reply{request.tag, false, folders_.rules().stat(request.query), true};
  nodes_.send(node, Topic::kNames, encode_record(reply).bytes());
  return true;
}

bool NameService::is_rebuilding() const {
  return state_.holdings().may_miss_any() ||
         (state_.is_leading() && !folders_.folders().counts().is_judged());
}

bool NameService::can_flush_for(NodeId node) const {
  return state_.is_leading() && state_.members().is_present(node) && !is_rebuilding() &&
         waiting_.size() < kWaitingMax;
}

// `turns` is the last batch that the page has waited for, if it has.
void NameService::answer(NodeId node, const ListRequest& request, std::optional<uint64_t> turns) {
  ListAnswer reply{
      .tag = request.tag, .is_rebuilding = is_rebuilding(), .has_flushed = turns.has_value()};
  const bool can_tell = can_tell_gaps(request.query);
  if (!reply.is_rebuilding) reply.page = page_of(request.query);
  if (!can_tell) reply.page.gaps |= kGapUnknown;
  const ListQuery& query = request.query;
  const Turns& open = state_.holdings().turns();
  const bool is_apart = query.is_stat && open.find(query.id.value_or(ObjectId())) == nullptr &&
                        !folders_.rules().is_filling(query.prefix.value_or("") + '/');
  if (turns && !open.have_ended(*turns) && !is_apart) reply.page.gaps |= kGapUnflushed;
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
  if (query.is_stat) return folders_.rules().stat(query);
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

std::optional<ListedObject> NameService::find(const ListQuery& query, const std::string& name,
                                              uint32_t& gaps) {
  std::optional<ListedObject> object = folders_.find(object_id_from_name(name));
  if (!object || object->attributes->name != name) return std::nullopt;
  if (!object->is_gone()) return is_selected(query, object->id) ? object : std::nullopt;
  if (query.with_missing || object->state == ListedState::kLost) return object;
  gaps |= kGapMissing;
  return std::nullopt;
}

void NameService::add_names(const ListQuery& query, PageBuilder& builder) {
  const std::array names{&folders_.folders().names()};
  folders_.rules().list(
      names, query, [&](const std::string& name) { return find(query, name, builder.page.gaps); },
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
      builder.add(listed_missing(id, *entry, entry->node, true));
  }
}

}  // namespace obj::directory
