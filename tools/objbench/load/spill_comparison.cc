// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/spill_comparison.hh"

#include <algorithm>
#include <vector>

#include "tools/objbench/baselines/fio.hh"

namespace objbench {
namespace {

using Json = nlohmann::ordered_json;

// How objd writes: docs/internals/spill_format.md.
constexpr uint64_t kBlockBytes = 4096;
constexpr uint64_t kPieceBytes = 1 << 20;           // of a large object, or many packed ones
constexpr uint64_t kInPlaceMin = 64 << 10;          // smaller objects are packed
constexpr uint64_t kPackedCompressedMax = 1 << 20;  // and so are those that are compressed
constexpr uint32_t kWriteDepth = 16;                // however many objects are put at once
constexpr uint64_t kPiecesMax = 64;                 // being read, where objects have several

// So that fio ends in time on a slow disk, too.
constexpr uint64_t kFioBytes = uint64_t{1} << 30;
constexpr uint64_t kFioRandomReads = 100'000;

uint64_t read_bytes(const SpillSpec& spec) {
  const uint64_t blocks = (spec.size_bytes + kBlockBytes - 1) / kBlockBytes;
  return std::min(blocks * kBlockBytes, kPieceBytes);
}

uint64_t write_bytes(const SpillSpec& spec) {
  const uint64_t packed_below = spec.compression == "none" ? kInPlaceMin : kPackedCompressedMax;
  return spec.size_bytes < packed_below ? kPieceBytes : read_bytes(spec);
}

uint32_t read_depth(const SpillSpec& spec) {
  const uint64_t pieces = (spec.size_bytes + kPieceBytes - 1) / kPieceBytes;
  return std::max(spec.in_flight,
                  static_cast<uint32_t>(std::min(pieces * spec.in_flight, kPiecesMax)));
}

std::vector<FioSpec> tests_of(const SpillSpec& spec, const std::vector<std::string>& files) {
  const uint64_t bytes = std::min(spec.total_bytes, kFioBytes);
  const FioSpec write{.files = files,
                      .mode = "write",
                      .block_bytes = write_bytes(spec),
                      .depth = kWriteDepth,
                      .moved_bytes = bytes};
  FioSpec read = write;
  read.mode = "read";
  read.block_bytes = read_bytes(spec);
  read.depth = read_depth(spec);
  FioSpec random = read;
  random.mode = "randread";
  random.moved_bytes = std::min(bytes, kFioRandomReads * random.block_bytes);
  return {write, read, random};
}

}  // namespace

Outcome<Json> compare_with_fio(const SpillSpec& spec, const std::string& storage) {
  OBJ_TRY(const std::vector<std::string> files,
          written_files(storage, std::min(spec.total_bytes, kFioBytes)));
  Json tests = Json::array();
  for (const FioSpec& test : tests_of(spec, files)) {
    OBJ_TRY(const FioResult result, run_fio(test));
    tests.push_back({{"program", result.version},
                     {"test", test.mode},
                     {"size_bytes", test.block_bytes},
                     {"in_flight", test.depth},
                     {"bytes_per_second", result.bytes_per_second},
                     {"operations_per_second", result.operations_per_second}});
  }
  return tests;
}

}  // namespace objbench
