// SPDX-License-Identifier: Apache-2.0
#include "directory/server/folders/cluster_folders.hh"

#include "directory/listed.hh"
#include "directory/server/scope_service.hh"
#include "directory/server/writes/write_service.hh"

namespace obj::directory {

ListedObject listed_missing(const ObjectId& id, const ObjectShape& put, NodeId node, bool is_lost) {
  return {.id = id,
          .state = is_lost ? ListedState::kLost : ListedState::kMissing,
          .data_bytes = put.data_bytes,
          .metadata_bytes = put.metadata_bytes,
          .copies = 0,
          .version = put.version,
          .attributes = put.attributes,
          .last_node = node};
}

ClusterFolders::ClusterFolders(DirectoryState& state)
    : state_(state), folders_(*this, state.decisions(), state.clock()) {
  state_.holdings().add_observer(*this);
}

void ClusterFolders::on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) {
  if (change.shape.attributes->name.empty()) return;
  if (change.kind == ChangeKind::kRemoved) return folders_.on_doubt(change.shape.attributes, false);
  const auto& [holder, copy] = change.location;
  folders_.on_put(change.shape, copy.role == CopyRole::kPrimary ? holder.node : kNoNode);
}

// The table comes first, since a dead node's copy becomes missing only when it is looked at.
std::optional<ListedObject> ClusterFolders::find(const ObjectId& id) {
  MissingObjects& missing = *services_.missing;
  const Located located = state_.holdings().describe_listed(id);
  // The removal of a put whose scope has ended may not be reported yet.
  if (missing.has_ended(located.shape)) return std::nullopt;
  if (!located.copies.empty()) return listed_object(id, located);
  const MissingObjects::Entry* const entry = missing.empty() ? nullptr : missing.find(id);
  if (entry == nullptr || !entry->attributes.is_kept()) return std::nullopt;
  return listed_missing(id, *entry, entry->node, entry->loss_number != 0);
}

bool ClusterFolders::is_writing(const ObjectId& id, ScopeId scope) {
  return services_.writes->is_writing(id, scope);
}

uint64_t ClusterFolders::write_number() const { return state_.holdings().turns().last_batch(); }

uint64_t ClusterFolders::oldest_open_write() { return state_.holdings().turns().oldest_number(); }

bool ClusterFolders::has_all_names() const {
  return state_.is_leading() && !state_.holdings().may_miss_any();
}

bool ClusterFolders::may_hide(const ObjectId& id) const {
  const Members& members = state_.members();
  return !members.unreported().empty() || !members.holders_away(id).empty();
}

// The losses of a member that has too many for the leader's lists are as good as unwatched.
std::vector<FolderHost::Trouble> ClusterFolders::troubles() const {
  std::vector<Trouble> all;
  for (const auto& [node, member] : state_.members().all()) {
    const bool has_listed =
        member.are_copies_known && !(member.is_unsynced() && services_.missing->has_skipped(node));
    if (has_listed && member.record.forgot == Forgot::kNothing) continue;
    // One that is present and hides copies waits for its administrator.
    const bool is_awaited = member.is_linked() ? member.stage != MemberStage::kPresent
                                               : services_.members->may_return(node);
    all.push_back({node, has_listed, is_awaited, member.record.forgot});
  }
  return all;
}

bool ClusterFolders::is_member(NodeId node) const { return state_.members().is_member(node); }

bool ClusterFolders::is_accounted_for(NodeId node) const {
  const bool is_leaving = !is_member(node) && state_.is_alive(node);
  return !is_leaving && !state_.has_retired_copies() &&
         services_.missing->has_stored_all_of(node) &&
         services_.reconciler->summary().under_replicated == 0;
}

ScopeCoordinator* ClusterFolders::scopes() { return services_.scopes->coordinator(); }

}  // namespace obj::directory
