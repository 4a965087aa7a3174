// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/remote_gets.hh -- gets between the two nodes of a stage, timed, as figures
// need them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "tools/objbench/harness/remote_stage.hh"

namespace objbench {

// us of one multi-get of all of them. Checks them, untimed.
Outcome<double> timed_get_many_us(const Client& reader, std::span<const obj_id> ids,
                                  size_t size_bytes);
// The same for one read of ranges into `buffer`.
Outcome<double> timed_ranges_us(const Client& reader, std::span<const obj_id> ids,
                                size_t size_bytes, std::byte* buffer);

// bytes/s of a get of each of `count` fresh objects.
Outcome<std::vector<double>> pull_speeds(const RemoteStage& stage, uint64_t size_bytes,
                                         uint32_t count);

enum class Locations : uint8_t { kInTicket, kUnknown };

// The median us of single gets of 4 KiB on a new stage. Fails if the directory's count of messages
// does not fit `locations`.
Outcome<Measurement> small_get_latency(const Surroundings& surroundings, RemoteStageOptions options,
                                       Locations locations, size_t count);

// us of a read of each object, one at a time, into ordinary memory.
Outcome<std::vector<double>> read_latencies_us(const Client& reader, std::span<const obj_id> ids,
                                               size_t size_bytes);
// The ranges that the clients of the reader's node have read straight from other nodes.
Outcome<uint64_t> direct_reads_of(const Client& reader);
// Reads the objects until all reads of a pass were direct. False: they were not within seconds.
Outcome<bool> connect_directly(const Client& reader, std::span<const obj_id> ids,
                               size_t size_bytes);

// The median time of a direct read: of `count` fresh objects, or of as many reads of one.
enum class Objects : uint8_t { kFresh, kSame };
Outcome<Measurement> direct_read_latency(const RemoteStage& stage, size_t size_bytes, size_t count,
                                         Objects objects);

// objects/s of multi-gets of so many fresh objects of 4 KiB in one call.
Outcome<std::vector<double>> small_multi_get_rates(const RemoteStage& stage, size_t objects,
                                                   uint32_t rounds);

// One call reads so many whole objects.
struct RangeShape {
  size_t objects;
  size_t object_bytes;
  uint32_t rounds;

  uint64_t total_bytes() const { return uint64_t{objects} * object_bytes; }
};
inline constexpr RangeShape kLargeRanges{32, size_t{8} << 20, 7};
inline constexpr RangeShape kSmallRanges{128, size_t{128} << 10, 31};

enum class RangeBuffer : uint8_t { kOrdinary, kRegistered };

// bytes/s of each round, after one that is not counted.
struct BatchSpeeds {
  std::vector<double> ranges;
  std::vector<double> gets;
};

// Each round reads fresh objects as ranges into one buffer, and then with a multi-get.
Outcome<BatchSpeeds> range_speeds(const RemoteStage& stage, const RangeShape& shape,
                                  RangeBuffer kind);

}  // namespace objbench
