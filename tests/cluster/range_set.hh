// SPDX-License-Identifier: Apache-2.0
// tests/cluster/range_set.hh -- objects on some holders, and one call that reads them.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/cluster/cluster.hh"

namespace obj {

class RangeSet {
 public:
  explicit RangeSet(const Client& reader) : reader_(reader) {}

  static void write(const ClusterNode& holder, const std::string& name, const std::string& data,
                    uint32_t flags = 0) {
    obj_put_options options = OBJ_PUT_OPTIONS_INIT;
    options.flags = flags;
    const obj_id id = id_of(name);
    ASSERT_THAT(obj_put_with(holder.client.get(), &id, data.data(), data.size(), nullptr, 0, 20'000,
                             &options),
                Gives(OBJ_OK));
  }
  // Puts the object, and adds `parts` equal ranges that cover it.
  void add(const ClusterNode& holder, const std::string& name, size_t size_bytes, size_t parts = 1,
           uint32_t flags = 0) {
    const std::string& data = texts_.emplace_back(pattern(size_bytes, ranges.size()));
    write(holder, name, data, flags);
    std::string& into = texts_.emplace_back(size_bytes, '?');
    for (size_t at = 0, step = size_bytes / parts; at < size_bytes; at += step) {
      ranges.push_back({id_of(name), at, step, &into[at], 0, 0, 0});
      wanted_.emplace_back(&data[at], step);
    }
  }

  // Returns how many ranges have the bytes of add(). The call runs `is_cancelled` every 50 ms.
  size_t read(
      int32_t timeout_ms = 60'000, std::function<bool()> is_cancelled = [] { return false; }) {
    for (const obj_range& each : ranges)
      std::fill_n(static_cast<char*>(each.buffer), each.size_bytes, '?');
    obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
    options.flags = OBJ_RANGE_NO_WAIT;
    options.context = &is_cancelled;
    options.is_cancelled = [](void* call) {
      return (*static_cast<std::function<bool()>*>(call))() ? 1 : 0;
    };
    obj_read_ranges(reader_.get(), ranges.data(), ranges.size(), timeout_ms, &options);
    size_t count = 0;
    for (size_t i = 0; i < ranges.size(); i++) {
      const std::string_view got(static_cast<char*>(ranges[i].buffer), ranges[i].size_bytes);
      if (ranges[i].status == OBJ_OK && got == wanted_[i]) count++;
    }
    return count;
  }
  [[nodiscard]] uint64_t direct_reads() const {
    return status_of(reader_).at("cluster").at("direct").at("reads");
  }
  bool reads_directly() {
    const uint64_t before = direct_reads();
    return read() == ranges.size() && direct_reads() == before + ranges.size();
  }
  bool becomes_direct() {
    return wait_until([this] { return reads_directly(); }, 60'000);
  }

  std::vector<obj_range> ranges;

 private:
  const Client& reader_;
  std::deque<std::string> texts_;
  std::vector<std::string_view> wanted_;  // by each range
};

}  // namespace obj
