// SPDX-License-Identifier: Apache-2.0
// node/storage/extra_records.hh -- the records that stand beside the one of their id. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "node/storage/cold_storage.hh"

namespace obj {

class ExtraRecords {
 public:
  // False: there is one of that put.
  bool add(const FoundRecord& record, bool is_staged) {
    const directory::PutName put{record.copy.id, record.copy.version};
    return records_.emplace(put, ExtraRecord{record, is_staged}).second;
  }
  std::optional<FoundRecord> take(const directory::PutName& put) {
    auto taken = records_.extract(put);
    return taken.empty() ? std::nullopt : std::optional(std::move(taken.mapped().record));
  }
  // The oldest first.
  [[nodiscard]] std::vector<ExtraRecord> of(const ObjectId& id) const {
    std::vector<ExtraRecord> found;
    for (auto each = records_.lower_bound({id, 0}); each != records_.end() && each->first.id == id;
         ++each) {
      found.push_back(each->second);
    }
    return found;
  }
  [[nodiscard]] std::vector<ObjectId> ids() const {
    std::vector<ObjectId> ids;
    for (const auto& [put, extra] : records_) ids.push_back(put.id);
    return ids;
  }

  // False: none was at `from`.
  bool on_moved(const ObjectId& id, const SpillPlace& from, const SpillPlace& to) {
    for (auto each = records_.lower_bound({id, 0}); each != records_.end() && each->first.id == id;
         ++each) {
      if (each->second.record.place != from) continue;
      each->second.record.place = to;
      return true;
    }
    return false;
  }
  void on_store_lost(uint16_t store) {
    std::erase_if(records_,
                  [store](const auto& each) { return each.second.record.place.store == store; });
  }

 private:
  std::map<directory::PutName, ExtraRecord> records_;
};

}  // namespace obj
