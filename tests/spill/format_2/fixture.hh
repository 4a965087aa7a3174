// SPDX-License-Identifier: Apache-2.0
// tests/spill/format_2/fixture.hh -- the files and objects that the README beside it describes.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/spill/format_1/fixture.hh"

namespace obj::format_2 {

inline std::map<std::string, std::string> files_of(const std::string& folder) {
  return format_1::files_of(folder, "FORMAT_2_ARCHIVE");
}

inline void expect_versions_and_attributes(const std::vector<FoundRecord>& records) {
  Attributes exclusive{.replicas = 3, .scope = 77, .ttl_ms = 60'000, .name = "object-2"};
  exclusive.former_flags = 3;
  Attributes kept{.name = "object-5"};
  kept.former_flags = 1;
  const std::map<uint64_t, Attributes> wanted{{1, {}},
                                              {2, exclusive},
                                              {4, {.retention = Retention::kCache}},
                                              {5, kept},
                                              {9, {.name = std::string(kNameBytesMax, 'n')}}};
  std::map<uint64_t, Attributes> found;
  for (const FoundRecord& each : records) {
    EXPECT_EQ(each.copy.version, 5000 + format_1::number_of(each));
    // Objects 1 and 9 were put without a retention, which a full node was free to drop.
    EXPECT_EQ(each.copy.attributes.is_kept(), format_1::number_of(each) != 4);
    found[format_1::number_of(each)] = *each.copy.attributes;
  }
  EXPECT_EQ(found, wanted);
}

}  // namespace obj::format_2
