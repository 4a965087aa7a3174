// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/figures/remote_gets.hh"

#include <fmt/format.h>
#include <unistd.h>

#include <span>

#include "base/clock.hh"
#include "tools/objbench/harness/percentiles.hh"

namespace objbench {
namespace {

constexpr size_t kSmallGetBytes = 4096;
constexpr size_t kWarmUpGets = 200;
constexpr int32_t kRemoteTimeoutMs = 60'000;

// The messages that the directory has handled. It tells its nodes about once a second.
Outcome<uint64_t> directory_requests(const Client& client) {
  ::sleep(2);
  OBJ_TRY(const nlohmann::json status, client.status());
  return status.value("/cluster/leader_figures/requests"_json_pointer, uint64_t{0});
}

Outcome<double> small_get_us(const RemoteStage& stage, const obj_id& id, Locations locations) {
  if (locations == Locations::kUnknown) return timed_get_us(stage.reader, id, kSmallGetBytes);
  obj_ticket ticket;
  OBJ_DO(succeeded(obj_ticket_make(stage.source.get(), &id, &ticket), "obj_ticket_make"));
  return timed_get_us(stage.reader, id, kSmallGetBytes, &ticket);
}

Outcome<Measurement> time_small_gets(const RemoteStage& stage, Locations locations, size_t count) {
  const std::vector<obj_id> ids = random_ids(kWarmUpGets + count);
  OBJ_DO(store_marked(stage.source, ids, kSmallGetBytes));
  OBJ_TRY(const uint64_t before, directory_requests(stage.reader));
  std::vector<double> latencies;
  for (const obj_id& id : ids) {
    OBJ_TRY(const double elapsed_us, small_get_us(stage, id, locations));
    latencies.push_back(elapsed_us);
  }
  OBJ_TRY(const uint64_t after, directory_requests(stage.reader));
  const double requests = static_cast<double>(after - before) / static_cast<double>(ids.size());
  const std::string path = fmt::format("{:.2f} messages to the directory for each get", requests);
  // The count includes the reports of the new copies, which travel in batches.
  if (locations == Locations::kUnknown ? requests < 0.9 : requests > 0.5) {
    return std::unexpected("the gets took another path, with " + path);
  }
  latencies.erase(latencies.begin(), latencies.begin() + kWarmUpGets);
  return Measurement{median(latencies),
                     {},
                     count,
                     fmt::format("p50; p99 {:.1f} us; {}", percentile(latencies, 0.99), path)};
}

}  // namespace

Outcome<double> timed_get_many_us(const Client& reader, std::span<const obj_id> ids,
                                  size_t size_bytes) {
  std::vector<obj_view> views(ids.size());
  std::vector<int> statuses(ids.size());
  const uint64_t started_ns = obj::monotonic_ns();
  OBJ_DO(succeeded(obj_get_many(reader.get(), ids.data(), ids.size(), kRemoteTimeoutMs,
                                views.data(), statuses.data()),
                   "obj_get_many"));
  const double elapsed_us = static_cast<double>(obj::monotonic_ns() - started_ns) / 1e3;
  for (size_t i = 0; i < ids.size(); i++) OBJ_DO(is_whole(views[i], ids[i], size_bytes));
  OBJ_DO(succeeded(obj_release_many(reader.get(), views.data(), views.size()), "obj_release_many"));
  return elapsed_us;
}

Outcome<double> timed_ranges_us(const Client& reader, std::span<const obj_id> ids,
                                size_t size_bytes, std::byte* buffer) {
  std::vector<obj_range> ranges(ids.size());
  for (size_t i = 0; i < ids.size(); i++) {
    ranges[i].id = ids[i];
    ranges[i].size_bytes = size_bytes;
    ranges[i].buffer = buffer + i * size_bytes;
  }
  const uint64_t started_ns = obj::monotonic_ns();
  OBJ_DO(succeeded(
      obj_read_ranges(reader.get(), ranges.data(), ranges.size(), kRemoteTimeoutMs, nullptr),
      "obj_read_ranges"));
  const double elapsed_us = static_cast<double>(obj::monotonic_ns() - started_ns) / 1e3;
  for (const obj_range& range : ranges) {
    obj_view view{};
    view.data = range.buffer;
    view.data_bytes = range.object_bytes;
    OBJ_DO(is_whole(view, range.id, size_bytes));
  }
  return elapsed_us;
}

Outcome<std::vector<double>> pull_speeds(const RemoteStage& stage, uint64_t size_bytes,
                                         uint32_t count) {
  std::vector<double> speeds;
  while (speeds.size() < count) {
    const std::vector<obj_id> ids = random_ids(1);
    OBJ_DO(store_marked(stage.source, ids, size_bytes));
    OBJ_TRY(const double elapsed_us, timed_get_us(stage.reader, ids.front(), size_bytes));
    speeds.push_back(static_cast<double>(size_bytes) / (elapsed_us / 1e6));
    OBJ_DO(remove_all(stage.source, ids));
  }
  return speeds;
}

Outcome<Measurement> small_get_latency(const Surroundings& surroundings, RemoteStageOptions options,
                                       Locations locations, size_t count) {
  // That also turns hints and guesses off.
  if (locations == Locations::kUnknown) options.arguments.emplace_back("--direct-reads=off");
  return on_remote_stage(surroundings, options, [&](const RemoteStage& stage) {
    return time_small_gets(stage, locations, count);
  });
}

Outcome<std::vector<double>> read_latencies_us(const Client& reader, std::span<const obj_id> ids,
                                               size_t size_bytes) {
  std::vector<std::byte> buffer(size_bytes);
  std::vector<double> latencies;
  for (const obj_id& id : ids) {
    OBJ_TRY(const double elapsed_us, timed_ranges_us(reader, {&id, 1}, size_bytes, buffer.data()));
    latencies.push_back(elapsed_us);
  }
  return latencies;
}

Outcome<uint64_t> direct_reads_of(const Client& reader) {
  OBJ_TRY(const nlohmann::json status, reader.status());
  return status.value("/cluster/direct/reads"_json_pointer, uint64_t{0});
}

Outcome<bool> connect_directly(const Client& reader, std::span<const obj_id> ids,
                               size_t size_bytes) {
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), 5000);
  while (obj::monotonic_ns() < deadline_ns) {
    OBJ_TRY(const uint64_t before, direct_reads_of(reader));
    OBJ_DO(read_latencies_us(reader, ids, size_bytes));
    OBJ_TRY(const uint64_t after, direct_reads_of(reader));
    if (after - before >= ids.size()) return true;
  }
  return false;
}

Outcome<Measurement> direct_read_latency(const RemoteStage& stage, size_t size_bytes, size_t count,
                                         Objects objects) {
  const std::vector<obj_id> first = random_ids(4);
  std::vector<obj_id> ids = random_ids(objects == Objects::kFresh ? count : 1);
  OBJ_DO(store_marked(stage.source, first, size_bytes));
  OBJ_DO(store_marked(stage.source, ids, size_bytes));
  ids.resize(count, ids.front());
  OBJ_TRY(const bool is_connected, connect_directly(stage.reader, first, size_bytes));
  if (!is_connected) return std::unexpected("no read was direct; `objctl doctor` says why");
  OBJ_TRY(const uint64_t before, direct_reads_of(stage.reader));
  OBJ_TRY(const auto latencies, read_latencies_us(stage.reader, ids, size_bytes));
  OBJ_TRY(const uint64_t after, direct_reads_of(stage.reader));
  if (after - before < count * 9 / 10) {
    return std::unexpected(fmt::format("only {} of {} reads were direct", after - before, count));
  }
  return Measurement{
      median(latencies),
      {},
      count,
      fmt::format("p50; p99 {:.1f} us; {} direct", percentile(latencies, 0.99), after - before)};
}

Outcome<std::vector<double>> small_multi_get_rates(const RemoteStage& stage, size_t objects,
                                                   uint32_t rounds) {
  std::vector<double> rates;
  while (rates.size() < rounds) {
    const std::vector<obj_id> ids = random_ids(objects);
    OBJ_DO(store_marked(stage.source, ids, kSmallGetBytes));
    OBJ_TRY(const double elapsed_us, timed_get_many_us(stage.reader, ids, kSmallGetBytes));
    rates.push_back(static_cast<double>(ids.size()) / (elapsed_us / 1e6));
    OBJ_DO(remove_all(stage.source, ids));
  }
  return rates;
}

Outcome<BatchSpeeds> range_speeds(const RemoteStage& stage, const RangeShape& shape,
                                  RangeBuffer kind) {
  std::vector<std::byte> ordinary(kind == RangeBuffer::kOrdinary ? shape.total_bytes() : 0);
  void* memory = ordinary.data();
  // The reader's client frees it when it closes.
  if (kind == RangeBuffer::kRegistered) {
    OBJ_DO(succeeded(obj_alloc(stage.reader.get(), shape.total_bytes(), &memory), "obj_alloc"));
  }
  const auto bytes = static_cast<double>(shape.total_bytes());
  BatchSpeeds speeds;
  for (uint32_t round = 0; round <= shape.rounds; round++) {
    const std::vector<obj_id> ids = random_ids(shape.objects);
    OBJ_DO(store_marked(stage.source, ids, shape.object_bytes));
    OBJ_TRY(const double ranges_us, timed_ranges_us(stage.reader, ids, shape.object_bytes,
                                                    static_cast<std::byte*>(memory)));
    OBJ_TRY(const double get_us, timed_get_many_us(stage.reader, ids, shape.object_bytes));
    OBJ_DO(remove_all(stage.source, ids));
    if (round == 0) continue;
    speeds.ranges.push_back(bytes / (ranges_us / 1e6));
    speeds.gets.push_back(bytes / (get_us / 1e6));
  }
  return speeds;
}

}  // namespace objbench
