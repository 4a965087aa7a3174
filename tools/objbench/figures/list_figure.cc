// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/list_figure.cc -- list_first_page: a page of names on a node that is
// alone.
#include <fmt/format.h>

#include <string>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/figures/local_figures.hh"
#include "tools/objbench/harness/local_stage.hh"
#include "tools/objbench/harness/percentiles.hh"

namespace objbench {
namespace {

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
    OBJ_DO(succeeded(obj_put_with(client.get(), &id, nullptr, 0, nullptr, 0, 10'000, &options),
                     "obj_put_with"));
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

}  // namespace

Outcome<Measurement> measure_list_first_page(const Surroundings& surroundings) {
  return on_local_stage(surroundings, {}, [](const LocalStage& stage) -> Outcome<Measurement> {
    OBJ_DO(put_listed_names(stage.client, 0, kListFewNames));
    OBJ_TRY(const double few_us, median_first_page_us(stage.client));
    OBJ_DO(put_listed_names(stage.client, kListFewNames, kListManyNames));
    OBJ_TRY(const double many_us, median_first_page_us(stage.client));
    return Measurement{many_us, few_us, kListCalls, "p50"};
  });
}

}  // namespace objbench
