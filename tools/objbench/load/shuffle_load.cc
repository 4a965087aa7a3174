// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/shuffle_load.hh"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <optional>
#include <span>
#include <utility>

#include "base/clock.hh"
#include "base/parse.hh"
#include "tools/child_process.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/shared_value.hh"

namespace objbench {
namespace {

// What a worker tells its parent.
struct ShuffleProgress {
  std::atomic<uint64_t> objects;
  std::atomic<uint64_t> bytes;
  std::array<char, 1024> failure;  // written before it exits with status 1
};
using ShuffleBoard = std::array<ShuffleProgress, kShuffleWorkersMax>;

obj_id id_of_partition(const Partition& partition) {
  const std::array<uint64_t, 2> words{uint64_t{partition.mapper} << 32 | partition.reducer,
                                      partition.number + 1};
  obj_id id;
  std::memcpy(id.bytes, words.data(), sizeof id.bytes);
  return id;
}

std::string text_of_partition(const Partition& partition) {
  return fmt::format("partition {} ({}) of mapper {}", partition.number,
                     obj::size_text(partition.size_bytes), partition.mapper);
}

struct ShuffleWorker {
  Outcome<void> map() const {
    for (const Partition& partition : partitions_of_mapper(spec, number)) {
      if (const auto done = put(partition); !done) {
        return std::unexpected(text_of_partition(partition) + ": " + done.error());
      }
      count(partition);
    }
    return {};
  }

  Outcome<void> reduce() const {
    for (const std::vector<Partition>& call : calls_of_reducer(spec, number)) {
      OBJ_DO(get_and_check(call));
    }
    return {};
  }

  Outcome<void> put(const Partition& partition) const {
    const obj_id id = id_of_partition(partition);
    obj_buffer buffer;
    OBJ_DO(succeeded(obj_create(client, &id, partition.size_bytes, 0, timeout_ms(), &buffer),
                     "obj_create"));
    fill_partition(partition, {static_cast<std::byte*>(buffer.data), partition.size_bytes});
    return succeeded(obj_seal(client, &buffer), "obj_seal");
  }

  Outcome<void> get_and_check(const std::vector<Partition>& call) const {
    std::vector<obj_id> ids(call.size());
    std::ranges::transform(call, ids.begin(), id_of_partition);
    std::vector<obj_view> views(call.size());
    std::vector<int> statuses(call.size());
    const int status =
        obj_get_many(client, ids.data(), ids.size(), timeout_ms(), views.data(), statuses.data());
    OBJ_DO(succeeded(status, "obj_get_many"));
    for (size_t i = 0; i < call.size(); i++) {
      const std::span data(static_cast<const std::byte*>(views[i].data), views[i].data_bytes);
      if (const auto wrong = first_wrong_byte(call[i], data)) {
        return std::unexpected(
            fmt::format("wrong byte at offset {} of {}", *wrong, text_of_partition(call[i])));
      }
      count(call[i]);
    }
    return succeeded(obj_release_many(client, views.data(), views.size()), "obj_release_many");
  }

  void count(const Partition& partition) const {
    progress.objects++;
    progress.bytes += partition.size_bytes;
  }
  int32_t timeout_ms() const { return static_cast<int32_t>(spec.timeout_s * 1000); }

  const ShuffleSpec& spec;
  uint32_t number;
  obj_client* client;
  ShuffleProgress& progress;
};

// All workers in one role.
class ShufflePhase {
 public:
  using Work = Outcome<void> (ShuffleWorker::*)() const;

  ShufflePhase(const ShuffleSpec& spec, const char* role, ShuffleBoard& board)
      : spec_(spec), role_(role), board_(board) {}

  // Returns the seconds that it took.
  Outcome<double> run(const std::vector<std::string>& sockets, Work work) {
    const uint64_t start_ns = obj::monotonic_ns();
    for (uint32_t number = 0; number < spec_.workers(); number++) {
      board_[number].objects = 0;
      board_[number].bytes = 0;
      const auto body = [&] { return work_as(number, sockets[number % spec_.nodes], work); };
      OBJ_TRY(ChildProcess worker, ChildProcess::fork(body));
      workers_.push_back(std::move(worker));
    }
    OBJ_DO(watch());
    return static_cast<double>(obj::monotonic_ns() - start_ns) / 1e9;
  }

  uint64_t total(std::atomic<uint64_t> ShuffleProgress::* counter) const {
    uint64_t sum = 0;
    for (size_t number = 0; number < workers_.size(); number++) sum += board_[number].*counter;
    return sum;
  }

 private:
  int work_as(uint32_t number, const std::string& socket, Work work) {
    const auto done = [&]() -> Outcome<void> {
      OBJ_TRY(const Client client, Client::open(socket));
      return (ShuffleWorker{spec_, number, client.get(), board_[number]}.*work)();
    }();
    if (!done) done.error().copy(board_[number].failure.data(), board_[number].failure.size() - 1);
    return done ? 0 : 1;
  }

  std::string name_of(size_t number) const {
    return fmt::format("{} {} on node {}", role_, number, number % spec_.nodes + 1);
  }

  // The first worker that still runs. Nothing: all have succeeded.
  Outcome<std::optional<size_t>> find_running() {
    std::optional<size_t> running;
    for (size_t number = 0; number < workers_.size(); number++) {
      if (!workers_[number].wait(0)) {
        running = running.value_or(number);
      } else if (const auto ended = workers_[number].join(0); !ended) {
        const std::string failure = board_[number].failure.data();
        return std::unexpected(name_of(number) + ": " +
                               (failure.empty() ? ended.error() : failure));
      }
    }
    return running;
  }

  // A call's own timeout gives the better message, so it gets a head start.
  Outcome<void> watch() {
    constexpr int kLookEveryMs = 50;
    constexpr uint64_t kHeadStartS = 3;
    uint64_t objects = 0;
    uint64_t progress_ns = obj::monotonic_ns();
    while (true) {
      OBJ_TRY(const std::optional<size_t> running, find_running());
      if (!running) return {};
      workers_[*running].wait(kLookEveryMs);
      const uint64_t now_ns = obj::monotonic_ns();
      const uint64_t objects_now = total(&ShuffleProgress::objects);
      if (std::exchange(objects, objects_now) != objects_now) progress_ns = now_ns;
      const uint64_t stalled_s = (now_ns - progress_ns) / 1'000'000'000;
      if (stalled_s < spec_.timeout_s + kHeadStartS) continue;
      return std::unexpected(
          fmt::format("{} hangs: no call has returned for {} s, with {} of {} done",
                      name_of(*running), stalled_s, obj::size_text(total(&ShuffleProgress::bytes)),
                      obj::size_text(spec_.total_bytes())));
    }
  }

  const ShuffleSpec& spec_;
  const char* role_;
  ShuffleBoard& board_;
  std::vector<ChildProcess> workers_;
};

}  // namespace

Outcome<ShuffleTally> run_shuffle_load(const std::vector<std::string>& sockets,
                                       const ShuffleSpec& spec) {
  OBJ_TRY(const auto board, SharedValue<ShuffleBoard>::create());
  ShuffleTally tally;
  OBJ_TRY(tally.map_seconds,
          ShufflePhase(spec, "mapper", *board).run(sockets, &ShuffleWorker::map));
  ShufflePhase reducers(spec, "reducer", *board);
  OBJ_TRY(tally.reduce_seconds, reducers.run(sockets, &ShuffleWorker::reduce));
  tally.objects = reducers.total(&ShuffleProgress::objects);
  tally.checked_bytes = reducers.total(&ShuffleProgress::bytes);
  return tally;
}

}  // namespace objbench
