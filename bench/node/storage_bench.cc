// SPDX-License-Identifier: Apache-2.0
// bench/node/storage_bench.cc -- what spilling a small object costs the node, the disk left out.
#include "base/loop/worker_pool.hh"
#include "node/base/node_parts.hh"
#include "node/storage/storage.hh"

#include <cstdint>
#include <cstring>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "bench/release_only.hh"
#include "bench/store/fixed_pins.hh"
#include "store/object_table.hh"

namespace obj {
namespace {

constexpr uint64_t kObjectBytes = 4096;
constexpr uint32_t kObjects = 65536;  // that fit the arena
constexpr uint64_t kPutsATurn = 64;

ObjectId id_of(uint64_t number) {
  ObjectId id;
  std::memcpy(id.bytes.data(), &number, sizeof number);
  return id;
}

// Has all that it is given written as soon as more than `in_flight` records wait.
class PromptTier : public SpillTier {
 public:
  PromptTier(SpillCompletions*& completions, size_t in_flight)
      : completions_(completions), in_flight_(in_flight) {}

  void write(std::span<const WriteOrder> orders) override {
    for (const WriteOrder& order : orders) waiting_.push_back(order.cookie);
  }
  void progress() {
    for (; waiting_.size() > in_flight_; waiting_.pop_front()) {
      completions_->on_written(waiting_.front(), SpillPlace{0, 1, end_, kObjectBytes});
      end_ += kObjectBytes;
    }
  }
  void restore(std::span<const RestoreOrder>) override {}
  void read_ranges(std::span<const RangeOrder>) override {}
  void remove(const SpillPlace&) override {}
  uint64_t write_progress() const override { return end_; }
  std::string url(const SpillPlace&) const override { return {}; }
  Result<SpillPlace> place(std::string_view) const override { return SpillPlace{}; }
  std::optional<SharedPlace> shared_place(const SpillPlace&) const override { return {}; }
  Result<SpillPlace> place(const SharedPlace&) const override { return SpillPlace{}; }
  uint64_t room_bytes() const override { return UINT64_MAX; }

 private:
  SpillCompletions*& completions_;
  size_t in_flight_;
  std::deque<SpillCookie> waiting_;
  uint64_t end_ = 0;
};

class NoClients : public Answers {
 public:
  void complete(SessionId, const session::Completion&, const std::string&) override {}
  void set_pin(SessionId, uint32_t, ObjectRef) override {}
  std::string describe(SessionId) const override { return {}; }
  int32_t pid(SessionId) const override { return 0; }
};

class NoNews : public RestoreListener {
 public:
  void on_restored(const Placement&) override {}
  void on_restore_failed(const ObjectId&, const Error&, const std::string&) override {}
  void on_record_dropped(const ObjectId&) override {}
  void on_record_found(const ObjectId&) override {}
};

// Puts objects without end into an arena that is spilled as it fills: each is created, sealed,
// chosen, written, booked and evicted. `in_flight` of them are always on their way to the disk.
void put_and_spill(benchmark::State& state) {
  constexpr uint64_t kArenaBytes = kObjects * kObjectBytes;
  ObjectTable table = ObjectTable::create({.slot_count = 2 * kObjects}).value();
  // The parts own the pins that the store reads, so these refer to each other.
  struct Memory {
    explicit Memory(ObjectTable& objects) : store(objects, kArenaBytes, readers) {}
    FixedPins clients{256};
    std::vector<std::byte> arena = std::vector<std::byte>(kArenaBytes);
    NoClients nobody;
    TimerQueue timers;
    std::unique_ptr<WorkerPool> workers = WorkerPool::create(0).value();
    NodeParts parts{store, admission, nobody, arena, timers, *workers};
    AllReaders readers{clients, parts};
    ObjectStore store;
    Admission admission{store};
  } memory(table);
  ObjectStore& store = memory.store;
  NoNews news;
  memory.parts.restore_listener = &news;
  memory.parts.puts.set_origin_of([](const Placement&) { return 1U; });
  SpillCompletions* completions = nullptr;
  PromptTier tier(completions, static_cast<size_t>(state.range(0)));
  Storage storage(memory.parts, tier, {.spiller = {.high = 0.01, .low = 0.01}, .restorer = {}});
  completions = &storage;
  uint64_t number = 0;
  uint64_t now_ns = 0;
  for (auto _ : state) {
    const auto created = store.create({id_of(number++), kObjectBytes, 0, 1});
    if (!created) return state.SkipWithError("the arena is full");
    (void)store.seal(created->ref, 1);
    if (number % kPutsATurn != 0) continue;
    storage.step(now_ns += 100'000);
    tier.progress();
  }
}
BENCHMARK(put_and_spill)->ArgName("in_flight")->Arg(1000)->Arg(30'000)->Iterations(300'000);

}  // namespace
}  // namespace obj

OBJ_BENCHMARK_MAIN()
