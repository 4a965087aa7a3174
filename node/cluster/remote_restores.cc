// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/remote_restores.hh"

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

namespace obj {
namespace {

using directory::CopyState;

// In the directory's order.
std::vector<SourceNode> other_holders(const directory::Located& located, SourceNode self,
                                      std::initializer_list<CopyState> states) {
  std::vector<SourceNode> nodes;
  for (const directory::Location& location : located.copies) {
    const bool matches = std::ranges::find(states, location.copy.state) != states.end();
    if (matches && location.node.node != self.node) nodes.push_back(location.node);
  }
  return nodes;
}

}  // namespace

RemoteRestores::RemoteRestores(const ClusterParts& parts, directory::DirectoryClient& directory,
                               DirectoryQueries& queries, Pushes& pushes, const uint64_t& now_ns)
    : parts_(parts), directory_(directory), queries_(queries), pushes_(pushes), now_ns_(now_ns) {
  parts_.store.add_listener(*this);
  if (parts_.storage != nullptr) parts_.storage->set_recovery(this);
}

RemoteRestores::~RemoteRestores() {
  parts_.store.remove_listener(*this);
  if (parts_.storage != nullptr) parts_.storage->set_recovery(nullptr);
}

ObjectRecord RemoteRestores::sources_of(const directory::Located& located) const {
  return record_of(located, parts_.self, [this](const SharedPlace& place) {
    return parts_.storage != nullptr && parts_.storage->reaches(place);
  });
}

bool RemoteRestores::restore_here(const ObjectId& id) {
  if (parts_.find_record(id) == nullptr) return false;
  parts_.storage->restore(id, now_ns_ + kRestoreTimeoutNs, now_ns_);
  return true;
}

// If the request is lost, the pull that needs the object asks again.
void RemoteRestores::ask(const ObjectId& id, SourceNode node) {
  if (node == parts_.self) return restore_shared(id);
  const auto send = [this, id](const Result<directory::NodeAnswer>& found) {
    if (!found || found->status != directory::NodeStatus::kAlive) return;
    pushes_.ask_restore(id, found->info.node, found->info.address);
  };
  (void)queries_.find_node(node.node, now_ns_ + DirectoryQueries::kTimeoutNs, send);
}

// Any record will do, since all are of one put.
void RemoteRestores::restore_shared(const ObjectId& id) {
  const auto* const located = directory_.known(id);
  if (located == nullptr || parts_.storage == nullptr) return;
  const directory::ObjectShape& shape = located->shape;
  if (shape.data_bytes > kDataBytesMax) return;
  const SpillCopy copy{
      id, shape.origin, shape.data_bytes, shape.metadata_bytes, shape.version, shape.attributes};
  for (const directory::Location& location : located->copies) {
    if (location.copy.state != CopyState::kShared) continue;
    const SharedPlace place = place_of(location.copy, location.node.node);
    if (!parts_.storage->reaches(place)) continue;
    return parts_.storage->restore_shared(copy, place, now_ns_ + kRestoreTimeoutNs, now_ns_);
  }
}

// A damaged record is read again too, because the error may have been in the transfer.
bool RemoteRestores::on_asked(const ObjectId& id) {
  if (!restore_here(id)) return true;
  if (asked_.size() >= kAskedMax) asked_.clear();
  asked_.insert(id);
  return !parts_.storage->is_damaged(id);
}

// The asker learns of the copy from the directory. The lease keeps it in memory until then.
void RemoteRestores::on_sealed(const Placement& placement) {
  if (asked_.erase(placement.id) > 0 && placement.offset < parts_.arena.size()) {
    parts_.leases.add(placement.ref);
  }
}

// Holders are asked from the last to the first, unless one has the object in memory by now.
void RemoteRestores::on_refused(const ObjectId& id, SourceNode node) {
  const auto* const located = directory_.known(id);
  if (located == nullptr) return;
  const auto readable =
      other_holders(*located, parts_.self, {CopyState::kSealed, CopyState::kPartial});
  if (!readable.empty()) return;
  const auto holders = other_holders(*located, parts_.self, {CopyState::kSpilled});
  const auto refused = std::ranges::find(holders, node);
  if (refused == holders.end()) return;  // its record is gone by now
  if (refused != holders.begin()) return ask(id, *std::prev(refused));
  parts_.listeners.pulls.on_remote_damaged(
      id, "its record in the storage of node " + std::to_string(node.node) + " is damaged");
}

bool RemoteRestores::find_elsewhere(const ObjectId& id, bool only_in_memory,
                                    std::function<void(bool)> done) {
  const auto judge = [this, id, only_in_memory,
                      done = std::move(done)](const Result<directory::Located>& located) {
    const SpilledObject* const record = parts_.find_record(id);
    const bool is_same_put =
        located && record != nullptr && located->shape.origin == record->copy.origin;
    if (!is_same_put) return done(false);
    const bool is_in_memory = !other_holders(*located, parts_.self, {CopyState::kSealed}).empty();
    done(is_in_memory || (!only_in_memory && sources_of(*located).spilled_at));
  };
  return queries_.locate(id, now_ns_ + DirectoryQueries::kTimeoutNs, judge).has_value();
}

// The node that wrote the record may still be able to read it.
bool RemoteRestores::on_unreadable(const ObjectId& id) {
  const auto* const located = directory_.known(id);
  if (located == nullptr) return false;
  const auto holders = other_holders(*located, parts_.self, {CopyState::kSpilled});
  if (!holders.empty()) ask(id, holders.back());
  return !holders.empty();
}

}  // namespace obj
