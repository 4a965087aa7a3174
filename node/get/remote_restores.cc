// SPDX-License-Identifier: Apache-2.0
#include "node/get/remote_restores.hh"

#include <algorithm>
#include <utility>

#include "node/base/location_reporter.hh"
#include "node/base/peer_wire.hh"

namespace obj {
namespace {

using directory::CopyState;

bool has_other_holder(const directory::Located& located, SourceNode self, CopyState state) {
  return std::ranges::any_of(located.copies, [&](const directory::Location& location) {
    return location.copy.state == state && location.node.node != self.node;
  });
}

}  // namespace

std::span<const directory::Location> find_shared(std::span<const directory::Location> copies,
                                                 SourceNode self, const Storage* storage) {
  const auto is_reached = [&](const directory::Location& each) {
    return each.copy.state == directory::CopyState::kShared && each.node.node != self.node &&
           storage != nullptr && storage->reaches(place_of(each.copy, each.node.node));
  };
  return {std::ranges::find_if(copies, is_reached), copies.end()};
}

RemoteRestores::RemoteRestores(NodeParts& parts, directory::DirectoryClient& directory,
                               const uint64_t& now_ns, OnChanged on_changed)
    : parts_(parts), directory_(directory), now_ns_(now_ns), on_changed_(std::move(on_changed)) {
  if (parts_.storage != nullptr) parts_.storage->set_recovery(this);
}

RemoteRestores::~RemoteRestores() {
  if (parts_.storage != nullptr) parts_.storage->set_recovery(nullptr);
}

bool RemoteRestores::is_shared(const ObjectId& id, const directory::Located& located) const {
  const auto failed = unreadable_.find(id);
  const bool is_avoided = failed != unreadable_.end() && now_ns_ < failed->second &&
                          has_other_holder(located, parts_.self, CopyState::kSpilled);
  return !is_avoided && !find_shared(located.copies, parts_.self, parts_.storage).empty();
}

// Any record will do, since all are of one put.
void RemoteRestores::restore_shared(const ObjectId& id) {
  const auto* const located = directory_.known(id);
  if (located == nullptr) return;
  const directory::ObjectShape& shape = located->shape;
  const auto shared = find_shared(located->copies, parts_.self, parts_.storage);
  if (shared.empty() || shape.data_bytes > kDataBytesMax) return;
  parts_.storage->restore_shared(
      {id, shape.origin, shape.data_bytes, shape.metadata_bytes, shape.version, shape.attributes},
      place_of(shared[0].copy, shared[0].node.node), now_ns_ + kRestoreTimeoutNs, now_ns_);
}

bool RemoteRestores::find_elsewhere(const ObjectId& id, bool only_in_memory,
                                    std::function<void(bool)> done) {
  const auto judge = [this, id, only_in_memory,
                      done = std::move(done)](const Result<directory::Located>& located) {
    const SpilledObject* const record = parts_.find_record(id);
    const bool is_same_put =
        located && record != nullptr && located->shape.origin == record->copy.origin;
    if (!is_same_put) return done(false);
    const bool is_in_memory = has_other_holder(*located, parts_.self, CopyState::kSealed);
    const bool is_in_storage =
        has_other_holder(*located, parts_.self, CopyState::kSpilled) || is_shared(id, *located);
    done(is_in_memory || (!only_in_memory && is_in_storage));
  };
  return directory_.lookup(id, now_ns_ + directory::kQueryTimeoutNs, judge).has_value();
}

// The node that wrote the record may still be able to read it.
bool RemoteRestores::on_unreadable(const ObjectId& id) {
  const auto* const located = directory_.known(id);
  if (located == nullptr || !has_other_holder(*located, parts_.self, CopyState::kSpilled)) {
    return false;
  }
  if (now_ns_ >= sweep_at_ns_) {
    sweep_at_ns_ = now_ns_ + kRestoreTimeoutNs;
    std::erase_if(unreadable_, [this](const auto& entry) { return now_ns_ >= entry.second; });
  }
  unreadable_[id] = now_ns_ + kRestoreTimeoutNs;
  on_changed_(id, *located);
  return true;
}

}  // namespace obj
