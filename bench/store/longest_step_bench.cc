// SPDX-License-Identifier: Apache-2.0
// bench/store/longest_step_bench.cc -- the longest step of the core among a million objects.
//
// A step is one call of the admission queue. The counter `longest_ms` is its thread CPU time.
#include <time.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <numeric>
#include <optional>
#include <random>
#include <thread>
#include <vector>

#include "base/loop/worker_pool.hh"
#include "bench/release_only.hh"
#include "bench/store/fixed_pins.hh"
#include "store/object_table.hh"
#include "store/room/admission.hh"

namespace obj {
namespace {

constexpr uint32_t kObjects = 1'000'000;
constexpr uint64_t kObjectBytes = 512;
constexpr uint64_t kArenaBytes = kObjects * kObjectBytes;

ObjectId id_of(uint64_t number) {
  ObjectId id;
  std::memcpy(id.bytes.data(), &number, sizeof number);
  return id;
}

double cpu_ms() {
  timespec now{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) * 1e3 + static_cast<double>(now.tv_nsec) / 1e6;
}

class Core {
 public:
  Core(benchmark::State& state, size_t views, uint32_t workers)
      : state_(state), pool_(WorkerPool::create(workers).value()), readers_(views) {
    store.mover().set_arena(arena_);
    store.mover().set_workers(*pool_, [] {});
  }

  ObjectRef put(uint64_t number, uint64_t bytes, CopyRole role = CopyRole::kPrimary) {
    const ObjectRef ref = store.create({id_of(number), bytes, 0, 1, role}).value().ref;
    return store.seal(ref, 1).value().ref;
  }
  // Fills the arena, uses the objects in a random order, and views some at even distances.
  void fill(CopyRole role, uint32_t views) {
    for (uint32_t number = 0; number < kObjects; number++) {
      const ObjectRef ref = put(number, kObjectBytes, role);
      const uint32_t distance = kObjects / (views + 1);
      const bool is_viewed = number > 0 && number % distance == 0 && number / distance <= views;
      if (is_viewed) readers_.pin(number / distance - 1, ref);
    }
    std::vector<uint32_t> order(kObjects);
    std::iota(order.begin(), order.end(), 0U);
    std::ranges::shuffle(order, std::mt19937_64(1));
    for (const uint32_t number : order) store.find_sealed(id_of(number));
  }

  // A create with timeout 0.
  void create(uint64_t bytes, bool should_fit) {
    Admission admission(store);
    std::vector<CreateOutcome> outcomes;
    step([&] {
      const auto outcome = admission.submit({id_of(kObjects), bytes, 0, 1}, {nullptr, 0}, 1, 1);
      if (outcome) outcomes.push_back(*outcome);
    });
    for (uint64_t now_ns = 2; outcomes.empty(); now_ns++) {
      while (store.mover().is_copying()) {
        if (pool_->progress(16) == 0) std::this_thread::yield();
      }
      step([&] { admission.retry(now_ns, outcomes); });
    }
    if (outcomes.front().result.has_value() != should_fit) state_.SkipWithError("wrong outcome");
    state_.counters["evicted"] = static_cast<double>(store.counters().evicted.objects);
    state_.counters["moved"] = static_cast<double>(store.counters().moved.objects);
  }

  template <class Work>
  void step(Work work) {
    const double start_ms = cpu_ms();
    work();
    const double took_ms = cpu_ms() - start_ms;
    state_.counters["longest_ms"].value = std::max(state_.counters["longest_ms"].value, took_ms);
    state_.counters["total_ms"].value += took_ms;
    state_.counters["steps"].value += 1;
  }

 private:
  benchmark::State& state_;
  std::vector<std::byte> arena_ = std::vector<std::byte>(kArenaBytes);
  std::unique_ptr<WorkerPool> pool_;
  ObjectTable table_ = ObjectTable::create({.slot_count = kObjects + 1}).value();
  FixedPins readers_;

 public:
  ObjectStore store{table_, kArenaBytes, readers_};
};

// Secondary copies go as one range. Primaries move, to join the holes that deletes have left.
void make_room(benchmark::State& state, CopyRole role) {
  const auto views = static_cast<uint32_t>(state.range(0));
  for ([[maybe_unused]] auto run : state) {
    Core core(state, views, 2);
    core.fill(role, views);
    for (uint32_t number = 0; role == CopyRole::kPrimary && number < kObjects; number += 3) {
      core.store.withdraw(id_of(number));
    }
    core.create(kArenaBytes / 5, views <= 3);
  }
}
BENCHMARK_CAPTURE(make_room, clean, CopyRole::kSecondary)
    ->ArgName("views")
    ->Arg(0)
    ->Arg(3)
    ->Arg(1000)
    ->Iterations(1);
BENCHMARK_CAPTURE(make_room, kept, CopyRole::kPrimary)
    ->ArgName("views")
    ->Arg(0)
    ->Arg(3)
    ->Arg(65536)
    ->Iterations(1);

void move_large_object(benchmark::State& state) {
  for ([[maybe_unused]] auto run : state) {
    Core core(state, 0, static_cast<uint32_t>(state.range(0)));
    core.put(0, kArenaBytes / 4);
    core.put(1, kArenaBytes / 2);
    core.store.remove(id_of(0));
    core.create(kArenaBytes * 2 / 5, true);
  }
}
BENCHMARK(move_large_object)->ArgName("workers")->Arg(0)->Arg(2)->Iterations(1);

void audit_and_free(benchmark::State& state) {
  for ([[maybe_unused]] auto run : state) {
    Core core(state, 0, 0);
    core.fill(CopyRole::kPrimary, 0);
    for (std::optional<Ledger> ledger; !ledger;) {
      core.step([&] { ledger = core.store.recount_slice(); });
    }
    for (uint32_t number = 0; number < kObjects; number++) core.store.withdraw(id_of(number));
    while (core.store.reaper().has_work()) core.step([&] { core.store.reaper().reap(); });
  }
}
BENCHMARK(audit_and_free)->Iterations(1);

}  // namespace
}  // namespace obj

OBJ_BENCHMARK_MAIN()
