// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/daemon_figures.cc -- restart_pause: what `objctl restart` costs a reader.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <span>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/figures/local_figures.hh"
#include "tools/objbench/harness/local_stage.hh"
#include "tools/objbench/harness/put_window.hh"

namespace objbench {
namespace {

constexpr size_t kRestartObjects = 1'000'000;
constexpr uint64_t kRestartArenaBytes = uint64_t{8} << 30;
constexpr size_t kRestartObjectBytes = size_t{8} << 10;

// A hit, and then a request that only objd can answer.
Outcome<void> use_store(const Client& client, const obj_id& id) {
  obj_view view{};
  OBJ_DO(succeeded(obj_get(client.get(), &id, 0, &view), "obj_get"));
  OBJ_DO(succeeded(obj_release(client.get(), &view), "obj_release"));
  obj_info info{};
  return succeeded(obj_stat(client.get(), &id, &info), "obj_stat");
}

Outcome<Measurement> measure_on_full_node(const LocalStage& stage, size_t object_bytes) {
  const std::vector<obj_id> ids = random_ids(kRestartObjects);
  OBJ_DO(fill(stage.client, ids, object_bytes));
  OBJ_TRY(const Client administrator, Client::open(stage.daemon.socket()));
  auto restart = std::async(std::launch::async, [&administrator] {
    return succeeded(obj_restart(administrator.get(), OBJ_FOREVER), "obj_restart");
  });
  uint64_t longest_ns = 0;
  size_t calls = 0;
  while (restart.wait_for(std::chrono::milliseconds(1)) != std::future_status::ready) {
    const uint64_t started_ns = obj::monotonic_ns();
    OBJ_DO(use_store(stage.client, ids[calls++ % ids.size()]));
    longest_ns = std::max(longest_ns, obj::monotonic_ns() - started_ns);
  }
  OBJ_DO(restart.get());
  for (const obj_id& id : ids) OBJ_DO(use_store(stage.client, id));
  return Measurement{static_cast<double>(longest_ns) / 1e9,
                     {},
                     calls,
                     fmt::format("a million objects of {} KiB on {} pages; none was lost",
                                 object_bytes >> 10, stage.pages)};
}

Outcome<Measurement> measure_with_share(const Surroundings& surroundings, size_t divisor) {
  return on_local_stage(surroundings, {.memory_bytes = kRestartArenaBytes / divisor},
                        [divisor](const LocalStage& stage) {
                          return measure_on_full_node(stage, kRestartObjectBytes / divisor);
                        });
}

}  // namespace

Outcome<Measurement> measure_restart_pause(const Surroundings& surroundings) {
  return measure_with_share(surroundings, 1);
}

Outcome<Measurement> measure_restart_pause_1g(const Surroundings& surroundings) {
  constexpr size_t kDivisor = 8;
  return measure_with_share(surroundings, kDivisor);
}

}  // namespace objbench
