// SPDX-License-Identifier: Apache-2.0
// tests/spill/format_1/fixture.hh -- the files and objects that the README beside it describes.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "base/check.hh"
#include "spill/driven_tier.hh"
#include "spill/io/aligned_buffer.hh"
#include "tests/temp_dir.hh"

namespace obj::format_1 {

// By name. `folder`: "disk" or "bucket".
inline std::map<std::string, std::string> files_of(const std::string& folder,
                                                   const char* variable = "FORMAT_1_ARCHIVE") {
  const char* const archive = std::getenv(variable);
  OBJ_CHECK(archive != nullptr);
  const TempDir unpacked;
  const std::string command =
      "tar --no-same-owner -xJf '" + std::string(archive) + "' -C '" + unpacked.path() + "'";
  OBJ_CHECK(std::system(command.c_str()) == 0);
  std::map<std::string, std::string> files;
  for (const auto& each : std::filesystem::directory_iterator(unpacked.file(folder))) {
    std::ostringstream content;
    content << std::ifstream(each.path(), std::ios::binary).rdbuf();
    files[each.path().filename()] = content.str();
  }
  return files;
}

inline uint64_t number_of(const FoundRecord& record) { return record.copy.origin - 100; }

// Restores the records, compares them with the README, and returns their numbers. `turn` drives the
// tier. Its completions must be set again afterwards.
template <class Turn>
std::set<uint64_t> read_all(DrivenTier& tier, const std::vector<FoundRecord>& records, Turn turn) {
  struct Reader : SpillCompletions {
    void on_written(SpillCookie, const Result<SpillPlace>&) override {}
    void on_restored(SpillCookie, const Result<void>& result) override {
      is_read = result.has_value();
    }
    void on_moved(const ObjectId&, const SpillPlace&, const SpillPlace&) override {}
    std::optional<bool> is_read;
  } reader;
  const std::map<uint64_t, std::pair<uint64_t, uint32_t>> sizes{
      {2, {1001, 13}},  {3, {0, 0}},       {5, {70'001, 9}},
      {6, {20'000, 5}}, {7, {100'000, 0}}, {8, {1'048'581, 9}}};
  tier.set_completions(reader);
  std::set<uint64_t> numbers;
  for (const FoundRecord& record : records) {
    const uint64_t number = number_of(record);
    const SpillCopy& copy = record.copy;
    EXPECT_EQ(copy.id, object_id_from_name("object-" + std::to_string(number)));
    EXPECT_EQ(copy.data_bytes, sizes.contains(number) ? sizes.at(number).first : 1000);
    EXPECT_EQ(copy.metadata_bytes, sizes.contains(number) ? sizes.at(number).second : 0);
    AlignedBuffer memory((copy.data_bytes + 7) / 8 * 8 + copy.metadata_bytes);
    const RestoreOrder order{number, record.place, copy, memory.bytes()};
    reader.is_read.reset();
    tier.restore({&order, 1});
    while (!reader.is_read) turn();
    bool is_right = *reader.is_read;
    for (uint64_t i = 0; i < order.destination.size(); i++) {
      is_right &= order.destination[i] == static_cast<std::byte>(31 * number + i / 64 + i % 3);
    }
    EXPECT_TRUE(is_right) << "object " << number;
    numbers.insert(number);
  }
  return numbers;
}

}  // namespace obj::format_1
