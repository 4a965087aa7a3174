// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/load_run.hh -- the load of `objbench local`: what it is asked to do, and what
// it measured.
#pragma once

#include <obj/obj.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <type_traits>

#include "tools/objbench/harness/access_order.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/outcome.hh"

namespace objbench {

enum class LoadOp : uint8_t { kGet, kPut, kDelete, kMixed };

struct LoadSpec {
  LoadOp op = LoadOp::kGet;
  uint64_t size_bytes = 1024;
  uint64_t metadata_bytes = 0;
  uint64_t objects = 10'000;
  uint32_t threads = 1;  // of each process
  uint32_t processes = 1;
  uint32_t in_flight = 1;  // of each thread
  uint32_t seconds = 3;
  Pattern pattern = Pattern::kSequential;
  double zipf_exponent = 0.99;

  uint64_t workers() const { return uint64_t{threads} * processes; }
};

// What is timed: an operation of a mixed load is one of these, too.
enum TimedOp : uint32_t { kTimedGet, kTimedPut, kTimedDelete, kTimedOps };

// Latencies and rates of one worker, one process, or all.
struct LoadTally {
  std::array<LatencyHistogram, kTimedOps> latencies;
  double operations_per_second = 0;  // summed over workers, each over its timed seconds

  void merge(const LoadTally& other) {
    for (size_t op = 0; op < kTimedOps; op++) latencies[op].merge(other.latencies[op]);
    operations_per_second += other.operations_per_second;
  }
};

// In memory that all processes of a load share.
struct LoadMeeting {
  static constexpr uint32_t kProcessesMax = 64;

  std::atomic<uint32_t> ready;    // workers that may start
  std::atomic<uint32_t> stopped;  // not 0: somebody failed, or time is up
  std::array<LoadTally, kProcessesMax> tallies;
  std::atomic<uint32_t> failures;
  std::array<char, 512> failure;  // the first one's sentence
};
static_assert(std::is_trivially_destructible_v<LoadMeeting>);

// How many objects a load has at once: those that are read, and after them those that workers put
// and delete. run_load() wants as many ids.
struct LoadObjects {
  uint64_t stored;
  uint64_t own_of_each;  // worker

  static LoadObjects of(const LoadSpec& spec);
  uint64_t count(const LoadSpec& spec) const { return stored + own_of_each * spec.workers(); }
};

// An arena that has room for all objects of the load.
uint64_t arena_bytes_for(const LoadSpec& spec);

// Puts what is to be read, runs all workers for the time of the spec, and adds up. Does not delete
// what it stored: whoever made the ids knows them. REQUIRES: ids.size() ==
// LoadObjects::of(spec).count(spec); this process has one thread.
Outcome<LoadTally> run_load(const std::string& socket, const LoadSpec& spec,
                            std::span<const obj_id> ids);

}  // namespace objbench
