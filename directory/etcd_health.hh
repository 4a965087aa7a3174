// SPDX-License-Identifier: Apache-2.0
// directory/etcd_health.hh -- what a directory has last seen of its etcd, for monitoring.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>

namespace obj::directory {

struct EtcdHealth {
  uint32_t members = 0;       // those that the setting `etcd` names
  uint32_t members_down = 0;  // they do not answer, or have no leader
  std::string down_urls{};    // with commas; a long list is cut
  uint64_t size_bytes = 0;    // of the largest member's database
  uint64_t quota_bytes = 0;   // the least of any member; 0: none has told it
  uint32_t alarms = 0;        // how many kinds are raised

  static auto fields(auto& m) {
    return std::tie(m.members, m.members_down, m.down_urls, m.size_bytes, m.quota_bytes, m.alarms);
  }
  friend bool operator==(const EtcdHealth&, const EtcdHealth&) = default;
};

}  // namespace obj::directory
