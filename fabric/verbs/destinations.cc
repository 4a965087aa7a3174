// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/destinations.hh"

#include <iterator>
#include <string>

#include "base/log.hh"
#include "fabric/verbs/device/locked_memory.hh"

namespace obj::verbs {
namespace {

uintptr_t start_of(std::span<std::byte> memory) {
  return reinterpret_cast<uintptr_t>(memory.data());
}

}  // namespace

void Destinations::start(Workers& workers) {
  const auto rails = static_cast<uint32_t>(rails_.size());
  buffer_jobs_ = workers.open(JobKind::kBlocking, rails);
  staging_jobs_ = workers.open(JobKind::kBlocking, rails);
}

JobQueue& Destinations::jobs_for(const Destination& destination) const {
  return destination.is_staging ? *staging_jobs_ : *buffer_jobs_;
}

void Destinations::add(std::span<std::byte> memory, Done done) {
  Destination& destination = by_address_[start_of(memory)];
  destination.memory = memory;
  destination.is_staging = !done;
  destination.on_added = std::move(done);
  if (!destination.is_staging) register_everywhere(destination);
}

void Destinations::register_everywhere(Destination& destination) {
  destination.state = Destination::State::kRegistering;
  for (size_t rail = 0; rail < rails_.size(); rail++) {
    if (rails_[rail].is_open()) register_with(destination, static_cast<uint8_t>(rail));
  }
  if (destination.jobs > 0) return;
  destination.jobs++;
  jobs_for(destination).post([] {}, [this, &destination] { on_job_done(destination); });
}

void Destinations::register_with(Destination& destination, uint8_t rail) {
  const auto region = std::make_shared<Result<std::unique_ptr<LocalRegion>>>();
  auto work = [region, memory = destination.memory, add = rails_[rail].adapter->registrar()] {
    *region = add(memory);
  };
  auto done = [this, &destination, rail, region, opening = openings_[rail]] {
    if (*region) {
      if (opening == openings_[rail]) destination.regions[rail] = std::move(**region);
    } else {
      log::remind(
          log::Level::kWarn, "verbs_buffer_refused",
          {{"port", rails_[rail].name},
           {"bytes", destination.memory.size()},
           {"error", region->error()},
           {"note", "reads into this memory do not use RDMA"},
           {"mend", "raise the limit of locked memory: " + std::string(kLockedMemoryAdvice)}});
    }
    on_job_done(destination);
  };
  destination.jobs++;
  jobs_for(destination).post(std::move(work), std::move(done));
}

void Destinations::on_job_done(Destination& destination) {
  if (--destination.jobs > 0) return;
  destination.state = Destination::State::kSettled;
  on_settled_();
  Done on_added = std::exchange(destination.on_added, nullptr);
  remove_if_idle(destination);
  if (on_added) on_added();
}

void Destinations::remove(std::span<std::byte> memory, Done done) {
  Destination& destination = by_address_.at(start_of(memory));
  destination.on_removed = std::move(done);
  remove_if_idle(destination);
}

void Destinations::remove_if_idle(Destination& destination) {
  if (!destination.on_removed || destination.reads > 0 || destination.jobs > 0) return;
  // The job's thread destroys what `work` holds.
  jobs_for(destination)
      .post([regions = std::move(destination.regions)] {}, std::move(destination.on_removed));
  by_address_.erase(start_of(destination.memory));
}

Destination* Destinations::hold(std::span<std::byte> bytes) {
  const auto after = by_address_.upper_bound(start_of(bytes));
  if (after == by_address_.begin()) return nullptr;
  auto& [start, destination] = *std::prev(after);
  if (start_of(bytes) - start + bytes.size() > destination.memory.size()) return nullptr;
  destination.reads++;
  if (destination.state == Destination::State::kUnused) register_everywhere(destination);
  return &destination;
}

void Destinations::let_go(Destination& destination) {
  destination.reads--;
  remove_if_idle(destination);
}

bool Destinations::is_reachable(const Destination& destination) const {
  for (size_t rail = 0; rail < rails_.size(); rail++) {
    if (rails_[rail].is_open() && destination.regions[rail] == nullptr) return false;
  }
  return true;
}

void Destinations::on_rail_back(uint8_t rail) {
  openings_[rail]++;
  for (auto& [start, destination] : by_address_) {
    destination.regions[rail].reset();
    if (destination.state != Destination::State::kUnused) register_with(destination, rail);
  }
}

}  // namespace obj::verbs
