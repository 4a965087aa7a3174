// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/daemon_figures.cc -- restart_pause*, list_first_page and idle_cpu: what
// one daemon costs apart from gets and puts.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <span>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/local_stage.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/private_daemon.hh"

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

constexpr uint64_t kListFewNames = 1000;
constexpr uint64_t kListManyNames = 1'000'000;
constexpr size_t kListPageItems = 256;
constexpr size_t kListCalls = 1000;

// The names come in no order, so the objects of a page lie all over the table.
Outcome<void> put_listed_names(const Client& client, uint64_t first, uint64_t end) {
  constexpr uint64_t kNameStride = 618'033;  // it has no common factor with kListManyNames
  for (uint64_t number = first; number < end; number++) {
    const std::string name = fmt::format("run-7/part-{:06}", number * kNameStride % kListManyNames);
    obj_id id{};
    obj_id_from_name(name.c_str(), &id);
    obj_put_options options = OBJ_PUT_OPTIONS_INIT;
    options.name = name.c_str();
    OBJ_DO(put_with(client, id, {}, options, 10'000));
  }
  return {};
}

Outcome<double> median_first_page_us(const Client& client) {
  std::vector<obj_item> items(kListPageItems);
  std::vector<double> times_us;
  for (size_t call = 0; call < kListCalls; call++) {
    obj_cursor cursor{};
    size_t count = 0;
    const uint64_t started_ns = obj::monotonic_ns();
    const int status = obj_list_items(client.get(), "run-7/", nullptr, 0, &cursor, items.data(),
                                      items.size(), &count);
    times_us.push_back(static_cast<double>(obj::monotonic_ns() - started_ns) / 1e3);
    OBJ_DO(succeeded(status, "obj_list_items"));
    if (count != kListPageItems) return std::unexpected("the first page is not full");
  }
  return median(times_us);
}

constexpr uint32_t kWatchS = 5;

}  // namespace

Outcome<Measurement> measure_restart_pause(const Surroundings& surroundings) {
  return measure_with_share(surroundings, 1);
}

Outcome<Measurement> measure_restart_pause_1g(const Surroundings& surroundings) {
  constexpr size_t kDivisor = 8;
  return measure_with_share(surroundings, kDivisor);
}

Outcome<Measurement> measure_list_first_page(const Surroundings& surroundings) {
  return on_local_stage(surroundings, {}, [](const LocalStage& stage) -> Outcome<Measurement> {
    OBJ_DO(put_listed_names(stage.client, 0, kListFewNames));
    OBJ_TRY(const double few_us, median_first_page_us(stage.client));
    OBJ_DO(put_listed_names(stage.client, kListFewNames, kListManyNames));
    OBJ_TRY(const double many_us, median_first_page_us(stage.client));
    return Measurement{many_us, few_us, kListCalls, "p50"};
  });
}

Outcome<Measurement> measure_idle_cpu(const Surroundings& surroundings) {
  return on_local_stage(surroundings, {}, [](const LocalStage& stage) -> Outcome<Measurement> {
    OBJ_TRY(const uint64_t before_ns, run_time_ns(stage.daemon.pid()));
    const uint64_t started_ns = obj::monotonic_ns();
    ::sleep(kWatchS);
    const uint64_t elapsed_ns = obj::monotonic_ns() - started_ns;
    OBJ_TRY(const uint64_t after_ns, run_time_ns(stage.daemon.pid()));
    const uint64_t used_ns = after_ns - before_ns;
    return Measurement{
        100 * static_cast<double>(used_ns) / static_cast<double>(elapsed_ns),
        {},
        1,
        fmt::format("{} us of CPU in {} s, one idle client connected", used_ns / 1000, kWatchS)};
  });
}

}  // namespace objbench
