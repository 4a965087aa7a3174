// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/destinations.hh -- memory outside the arena that reads go to, and its registration
// with each rail. See docs/internals/buffers.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <utility>

#include "base/loop/workers.hh"
#include "fabric/destination_registry.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/device/port_choice.hh"
#include "fabric/verbs/rails.hh"

namespace obj::verbs {

struct Destination {
  enum class State : uint8_t { kUnused, kRegistering, kSettled };

  std::span<std::byte> memory;
  bool is_staging = false;  // it is registered at its first use
  State state = State::kUnused;
  std::array<std::unique_ptr<LocalRegion>, kPortsMax> regions{};  // by rail; null: none there
  uint32_t reads = 0;
  uint32_t jobs = 0;
  DestinationRegistry::Done on_added{};
  DestinationRegistry::Done on_removed{};  // set from remove() on
};

// Lifetime: `rails` and the workers must outlive it.  Threads: the core's thread.
class Destinations final : public DestinationRegistry {
 public:
  // Calls `on_settled` whenever a destination leaves the state kRegistering.
  Destinations(const Rails& rails, std::function<void()> on_settled)
      : rails_(rails), on_settled_(std::move(on_settled)) {}
  // Before the first add().
  void start(Workers& workers);

  // DestinationRegistry.
  void add(std::span<std::byte> memory, Done done) override;
  void remove(std::span<std::byte> memory, Done done) override;
  const DestinationCounters& counters() const override { return counters_; }

  // The destination that has all of these bytes, or null. It stays until let_go().
  Destination* hold(std::span<std::byte> bytes);
  void let_go(Destination& destination);
  // Whether every open rail can write to the destination.
  bool is_reachable(const Destination& destination) const;
  // The rail has a new adapter, and its old one is closed.
  void on_rail_back(uint8_t rail);

  void count_arrived(const Destination& destination, uint32_t size_bytes) {
    (destination.is_staging ? counters_.staged_bytes : counters_.direct_bytes) += size_bytes;
  }
  void count_bypassed(uint32_t size_bytes) { counters_.bypassed_bytes += size_bytes; }

 private:
  JobQueue& jobs_for(const Destination& destination) const;
  void register_everywhere(Destination& destination);
  void register_with(Destination& destination, uint8_t rail);
  void on_job_done(Destination& destination);
  void remove_if_idle(Destination& destination);

  const Rails& rails_;
  const std::function<void()> on_settled_;
  std::map<uintptr_t, Destination> by_address_;
  std::array<uint32_t, kPortsMax> openings_{};  // how often each rail has come back
  DestinationCounters counters_;
  // Reads wait for staging memory, so it must not queue behind a buffer that takes seconds.
  std::unique_ptr<JobQueue> buffer_jobs_;
  std::unique_ptr<JobQueue> staging_jobs_;
};

}  // namespace obj::verbs
