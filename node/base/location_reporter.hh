// SPDX-License-Identifier: Apache-2.0
// node/base/location_reporter.hh -- tells the directory what this node holds, and carries out
// the directory's orders about those copies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "directory/client/directory_client.hh"
#include "node/base/left_records.hh"
#include "node/base/node_parts.hh"

namespace obj {

// A copy of this node as it is reported. A put of this node has no origin yet: it gets one.
directory::ObjectShape shape_of(const Placement& placement, SourceNode self);
directory::ObjectShape shape_of(const SpillCopy& copy);
directory::Copy copy_of(const Placement& placement, directory::CopyState state);
// A record on shared storage, as the directory keeps it. REQUIRES: copy.state is kShared.
directory::Copy copy_of(const SharedPlace& place);
SharedPlace place_of(const directory::Copy& copy, directory::NodeId writer);

// REQUIRES: Storage listens to the store before this does, so that on_gone() finds its record up to
//           date.
// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
class LocationReporter : private StoreListener, private RecordListener {
 public:
  // Hears of a put, with its origin, that clients are about to miss in the table.
  using OnOutside = std::function<void(const Placement&, uint32_t)>;

  LocationReporter(NodeParts& parts, directory::DirectoryClient& directory, OnOutside on_outside);
  ~LocationReporter() override;

  // Also for a copy whose role has changed.
  void report_sealed(const Placement& placement);
  // Seals a pulled copy without reporting it once more. REQUIRES: it is in the index.
  Placement seal_reported(ObjectRef ref);
  // This node's whole copy of the object, in memory or storage, as it is reported.
  std::optional<directory::CopyReport> find_copy(const ObjectId& id) const;

  // These two are described in DirectoryClientOwner.
  size_t next_of_inventory(uint64_t& cursor, std::span<directory::CopyReport> chunk);
  void on_promote_order(const directory::PromoteOrder& order);
  // For a stopping node that could no longer store or hand on a new primary copy.
  void refuse_promotions() { takes_promotions_ = false; }

 private:
  struct StoredEntry {
    ObjectId id;
    bool is_shared_record;  // otherwise a copy that is only in storage
  };

  // StoreListener.
  void on_sealed(const Placement& placement) override {
    if (!std::exchange(is_reported_, false)) report_sealed(placement);
    // A client has put it into the fallback file.
    if (placement.origin == 0 && placement.offset >= parts_.arena.size())
      on_leaving_for_storage(placement);
  }
  void on_leaving_for_storage(const Placement& placement) override {
    on_outside_(placement, shape_of(placement, parts_.self).origin);
  }
  void on_gone(const Placement& placement, Departure why) override;
  void on_relocated(const Placement&, const Placement& to) override { report_sealed(to); }

  // RecordListener.
  void on_recorded(const SpilledObject& object) override;
  void on_forgotten(const SpilledObject& object) override;
  void on_left_removed(const LeftRecord& record) override {
    directory_.withdraw_stored(record.copy.id, record.place.writer());
  }
  void on_left_found(const std::vector<LeftRecord>& records) override {
    orphans_.on_found(records);
  }

  directory::Copy sealed_copy(const Placement& placement) const;
  std::optional<directory::CopyReport> shared_record(const SpilledObject& object) const;
  void report_spilled(const SpillCopy& copy);
  void list_storage();
  size_t next_in_storage(uint64_t& cursor, std::span<directory::CopyReport> chunk);

  NodeParts& parts_;
  directory::DirectoryClient& directory_;
  OnOutside on_outside_;
  LeftRecords orphans_;
  bool is_reported_ = false;  // the copy that is being sealed
  bool takes_promotions_ = true;
  std::vector<StoredEntry> stored_;  // of the resync that is running
  std::vector<Placement> sealed_;    // scratch
};

}  // namespace obj
