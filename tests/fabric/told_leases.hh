// SPDX-License-Identifier: Apache-2.0
// tests/fabric/told_leases.hh -- an owner that notes which of its copies readers say they are in
// the middle of, and gives none out itself.
#pragma once

#include <vector>

#include "fabric/lease_notices.hh"
#include "fabric/read_source.hh"
#include "tests/fabric/manual_records.hh"

namespace obj {

class ToldLeases : public ReadSource {
 public:
  Result<Held> hold(const RemoteCopy&) override {
    return std::unexpected(Error{ErrorCode::kStale, 0, "test"});
  }
  void let_go(uint32_t, uint64_t) override {}
  void lease(uint32_t slot, uint64_t generation) override { told.push_back({slot, generation}); }
  Result<SlotSighting> look(const RemoteCopy&) override {
    return std::unexpected(Error{ErrorCode::kStale, 0, "test"});
  }
  RecordSource* records() override { return &manual_records; }

  std::vector<LeasedCopy> told;
  ManualRecords manual_records;
};

}  // namespace obj
