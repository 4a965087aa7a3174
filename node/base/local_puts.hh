// SPDX-License-Identifier: Apache-2.0
// node/base/local_puts.hh -- the one view of the puts that this node has of an id, wherever they
// lie and whatever hides them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "node/write/staged_puts.hh"
#include "node/storage/storage.hh"
#include "store/object_store.hh"

namespace obj {

// One put in one place, so an object in memory and its record are two.
struct LocalPut {
  enum class Place : uint8_t { kMemory, kStorage };
  enum class Hidden : uint8_t {
    kNo,
    kFilling,     // a client or a pull is writing it
    kStaged,      // it waits for the leader's commit
    kWithheld,    // it may have been deleted: see docs/internals/leader.md
    kSuperseded,  // a start has found it behind a newer record
  };

  Version version = 0;  // 0: a client's object before its seal
  uint32_t origin = 0;
  Place place = Place::kMemory;
  Hidden hidden = Hidden::kNo;
  bool is_primary = true;
  AttributesRef attributes{};
};

// Lifetime: the constructor's arguments and the storage must outlive it.
// Threads:  the reactor thread.
class LocalPuts {
 public:
  LocalPuts(const ObjectStore& store, const StagedPuts& staged) : store_(store), staged_(staged) {}

  void attach(const Storage& storage) { storage_ = &storage; }
  // Computes the origin of a client's put.
  void set_origin_of(std::function<uint32_t(const Placement&)> origin_of) {
    origin_of_ = std::move(origin_of);
  }
  [[nodiscard]] uint32_t origin_of(const Placement& placement) const {
    return origin_of_ ? origin_of_(placement) : placement.origin;
  }

  // In the order in which a removal must take them: none is uncovered by the removal of a later
  // one.
  [[nodiscard]] std::vector<LocalPut> list(const ObjectId& id) const;
  // The put that has the id here: its record if there is one, or else what is in memory or filling.
  [[nodiscard]] std::optional<LocalPut> current(const ObjectId& id) const;
  // The newest withheld put, or the one with this version.
  [[nodiscard]] std::optional<LocalPut> withheld(const ObjectId& id, Version version = 0) const;

  // These three cover the puts of all ids.
  [[nodiscard]] uint64_t withheld_count() const {
    return store_.withheld().size() +
           (storage_ != nullptr ? storage_->withheld().totals().objects : 0);
  }
  [[nodiscard]] uint64_t staged_count() const { return staged_.size(); }
  [[nodiscard]] std::vector<directory::PutName> all_withheld() const;

 private:
  [[nodiscard]] LocalPut in_memory(const Placement& placement, LocalPut::Hidden hidden) const;
  [[nodiscard]] std::optional<LocalPut> indexed(const ObjectId& id) const;

  const ObjectStore& store_;
  const StagedPuts& staged_;
  const Storage* storage_ = nullptr;
  std::function<uint32_t(const Placement&)> origin_of_;  // may be empty
};

}  // namespace obj
