// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/first_put.cc -- local_put_64m* and local_put_1g: storing at the speed of a
// copy.
#include "tools/objbench/figures/first_put.hh"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/cpu/streaming_copy.hh"
#include "tools/child_process.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/local_stage.hh"
#include "tools/objbench/harness/machine.hh"
#include "tools/objbench/harness/percentiles.hh"

namespace objbench {
namespace {

// The baseline: the speed of memcpy(3) and of a non-temporal copy, each a median over its passes.
//
// Lifetime: destination and source must outlive it.
class CopySpeed {
 public:
  // The destination is written once here, so that no pass meets an empty page table.
  // REQUIRES: both are equally large and do not overlap.
  CopySpeed(std::span<std::byte> destination, std::span<const std::byte> source);

  // One pass of each kind. Called between the operations that it is compared with, so that both
  // see the same disturbances.
  void pass();

  double memcpy_bytes_per_second() const;
  double streaming_bytes_per_second() const;

 private:
  std::span<std::byte> destination_;
  std::span<const std::byte> source_;
  std::vector<double> memcpy_speeds_;
  std::vector<double> streaming_speeds_;
};

// REQUIRES: elapsed_ns > 0.
double bytes_per_second(size_t size_bytes, uint64_t elapsed_ns) {
  return static_cast<double>(size_bytes) / (static_cast<double>(elapsed_ns) / 1e9);
}

// The compiler could replace a memcpy whose result is never read.
void keep(std::span<std::byte> memory) { asm volatile("" : : "r"(memory.data()) : "memory"); }

template <class Copy>
double timed(Copy copy, std::span<std::byte> destination, std::span<const std::byte> source) {
  const uint64_t started_ns = obj::monotonic_ns();
  copy(destination.data(), source.data(), source.size());
  keep(destination);
  return bytes_per_second(source.size(), obj::monotonic_ns() - started_ns);
}

CopySpeed::CopySpeed(std::span<std::byte> destination, std::span<const std::byte> source)
    : destination_(destination), source_(source) {
  OBJ_CHECK(destination.size() == source.size());
  std::memset(destination_.data(), 1, destination_.size());
}

void CopySpeed::pass() {
  memcpy_speeds_.push_back(timed(
      [](void* to, const void* from, size_t size_bytes) { std::memcpy(to, from, size_bytes); },
      destination_, source_));
  streaming_speeds_.push_back(timed(obj::non_temporal_copy, destination_, source_));
}

double CopySpeed::memcpy_bytes_per_second() const { return median(memcpy_speeds_); }
double CopySpeed::streaming_bytes_per_second() const { return median(streaming_speeds_); }

constexpr int32_t kFirstPutTimeoutMs = 10'000;
constexpr int kProcessMs = 120'000;

// bytes/s of one put. The object is deleted again, untimed.
Outcome<double> put_speed(const Client& client, std::span<const std::byte> source) {
  const obj_id id = random_ids(1).front();
  const uint64_t started_ns = obj::monotonic_ns();
  OBJ_DO(put(client, id, source));
  const uint64_t elapsed_ns = obj::monotonic_ns() - started_ns;
  OBJ_DO(remove(client, id));
  return bytes_per_second(source.size(), elapsed_ns);
}

// The promise holds for the first put of a process, too: the slower of the two counts.
Outcome<Measurement> measure_large_put(const Surroundings& surroundings, uint64_t size_bytes,
                                       uint32_t later_puts) {
  // Two objects are there at once, the one that is put and the one that the yardstick writes, and
  // the source beside them.
  const uint64_t memory_bytes = size_bytes * 5 / 2;
  const uint64_t needed_bytes = memory_bytes + size_bytes * 5 / 4;
  if (available_memory_bytes() < needed_bytes) {
    return std::unexpected(fmt::format("needs {} MiB of memory, {} MiB are available",
                                       needed_bytes >> 20, available_memory_bytes() >> 20));
  }
  return on_local_stage(
      surroundings, {.memory_bytes = memory_bytes, .uses_huge_page_pool = false},
      [&](const LocalStage& stage) -> Outcome<Measurement> {
        OBJ_TRY(const FirstPut speeds,
                time_first_put_of_process(stage.daemon.socket(), size_bytes, later_puts));
        return Measurement{std::min(speeds.first, speeds.later) / 1e9,
                           std::max(speeds.memcpy, speeds.streaming) / 1e9, 1 + speeds.later_puts,
                           fmt::format("first put of a fresh process {:.2f}, later ones {:.2f}; "
                                       "memcpy {:.2f}, non-temporal {:.2f}; arena {}",
                                       speeds.first / 1e9, speeds.later / 1e9, speeds.memcpy / 1e9,
                                       speeds.streaming / 1e9, stage.pages)};
      });
}

Outcome<Measurement> first_puts_beside_later(const LocalStage& stage) {
  constexpr size_t kProcesses = 5;
  constexpr uint32_t kLaterPuts = 5;
  std::vector<double> first;
  std::vector<double> later;
  while (first.size() < kProcesses) {
    OBJ_TRY(const FirstPut speeds,
            time_first_put_of_process(stage.daemon.socket(), uint64_t{64} << 20, kLaterPuts));
    first.push_back(speeds.first / 1e9);
    later.push_back(speeds.later / 1e9);
  }
  return Measurement{
      median(first), median(later), kProcesses,
      fmt::format("median of {} fresh processes; arena {}", kProcesses, stage.pages)};
}

}  // namespace

Outcome<FirstPut> time_first_put(const std::string& socket, size_t size_bytes,
                                 uint32_t later_puts) {
  // Touched here, so that no put pays for the source's pages.
  const std::vector<std::byte> source(size_bytes, std::byte{0x5a});
  OBJ_TRY(const Client client, Client::open(socket));
  FirstPut result;
  OBJ_TRY(result.first, put_speed(client, source));

  const obj_id id = random_ids(1).front();
  obj_buffer buffer;
  OBJ_DO(succeeded(obj_create(client.get(), &id, size_bytes, 0, kFirstPutTimeoutMs, &buffer),
                   "obj_create"));
  CopySpeed copies({static_cast<std::byte*>(buffer.data), size_bytes}, source);
  std::vector<double> later;
  while (later.size() < later_puts) {
    OBJ_TRY(const double speed, put_speed(client, source));
    later.push_back(speed);
    copies.pass();
  }
  OBJ_DO(succeeded(obj_abort(client.get(), &buffer), "obj_abort"));
  result.later = median(std::move(later));
  result.later_puts = later_puts;
  result.memcpy = copies.memcpy_bytes_per_second();
  result.streaming = copies.streaming_bytes_per_second();
  return result;
}

Outcome<FirstPut> time_first_put_of_process(const std::string& socket, size_t size_bytes,
                                            uint32_t later_puts) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return system_failure("pipe2");
  const obj::UniqueFd reader(ends[0]);
  obj::UniqueFd writer(ends[1]);
  OBJ_TRY(ChildProcess process,
          ChildProcess::execute({.path = objtool::own_binary(),
                                 .arguments = {kFirstPutCommand, socket, std::to_string(size_bytes),
                                               std::to_string(later_puts)},
                                 .environment = {},
                                 .output = writer.get(),
                                 .error = writer.get()}));
  writer = obj::UniqueFd(-1);
  const bool is_over = process.wait(kProcessMs);
  char text[4096];  // one line: it fits into the pipe, so the child never waits for us
  const ssize_t count = is_over ? ::read(reader.get(), text, sizeof text) : 0;
  const std::string line(text, count > 0 ? static_cast<size_t>(count) : 0);
  const auto json = nlohmann::json::parse(line, nullptr, false);
  if (json.is_discarded()) {
    return std::unexpected(fmt::format("the putting process {}: {}", process.fate(), line));
  }
  return json.get<FirstPut>();
}

Outcome<Measurement> measure_put_64m_first(const Surroundings& surroundings) {
  return on_local_stage(surroundings, {.uses_huge_page_pool = false}, first_puts_beside_later);
}

Outcome<Measurement> measure_put_64m(const Surroundings& surroundings) {
  return measure_large_put(surroundings, uint64_t{64} << 20, 15);
}

Outcome<Measurement> measure_put_1g(const Surroundings& surroundings) {
  return measure_large_put(surroundings, uint64_t{1} << 30, 5);
}

}  // namespace objbench
