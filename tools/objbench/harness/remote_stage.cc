// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/remote_stage.hh"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <vector>

#include "base/clock.hh"
#include "base/containers/take_front.hh"
#include "tools/objbench/harness/private_cluster.hh"

namespace objbench {
namespace {

constexpr int32_t kTimedGetMs = 60'000;
constexpr size_t kWarmUpBytes = 1 << 20;
// Above every limit of objects that a figure gets in one call.
constexpr uint32_t kRequestsMax = 16'384;

// Connections are made when they are first needed; that is not what a figure is about.
Outcome<void> warm_up(const RemoteStage& stage) {
  const std::vector<obj_id> ids = random_ids(1);
  OBJ_DO(store_marked(stage.source, ids, kWarmUpBytes));
  OBJ_DO(timed_get_us(stage.reader, ids.front(), kWarmUpBytes));
  return remove_all(stage.source, ids);
}

Outcome<Measurement> with_clients(
    const PrivateCluster& cluster, size_t source_index,
    const std::function<Outcome<Measurement>(const RemoteStage&)>& measure) {
  const std::vector<std::string> sockets = cluster.sockets();
  OBJ_TRY(Client source, Client::open(sockets[source_index], kRequestsMax));
  OBJ_TRY(Client reader, Client::open(sockets[1 - source_index], kRequestsMax));
  const RemoteStage stage{source, reader, cluster.pids()[source_index]};
  OBJ_DO(warm_up(stage));
  return measure(stage);
}

constexpr int kReportMs = 10'000;
constexpr uint32_t kReportPauseUs = 500;
constexpr std::byte kFiller{0x5a};

size_t mark_bytes_of(size_t size_bytes) { return std::min(size_bytes / 2, size_t{OBJ_ID_BYTES}); }

// By comparing the bytes with themselves, one further on: a gibibyte needs no second one.
bool is_all_filler(std::span<const std::byte> bytes) {
  if (bytes.empty()) return true;
  return bytes.front() == kFiller &&
         std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0;
}

// What is put under `id`: it at both ends, and filler between.
std::vector<std::byte> content_of(const obj_id& id, size_t size_bytes) {
  std::vector<std::byte> data(size_bytes, kFiller);
  const size_t mark_bytes = mark_bytes_of(size_bytes);
  std::memcpy(data.data(), id.bytes, mark_bytes);
  std::memcpy(data.data() + size_bytes - mark_bytes, id.bytes, mark_bytes);
  return data;
}

size_t copies_in(const nlohmann::json& report) {
  return report.value("copies", nlohmann::json::array()).size();
}

}  // namespace

Outcome<Measurement> on_remote_stage(
    const Surroundings& surroundings, const RemoteStageOptions& options,
    const std::function<Outcome<Measurement>(const RemoteStage&)>& measure) {
  OBJ_TRY(PrivateCluster cluster, PrivateCluster::start({.binary = surroundings.objd,
                                                         .directory = surroundings.directory,
                                                         .memory_bytes = options.memory_bytes,
                                                         .transports = options.transports,
                                                         .address = options.address,
                                                         .arguments = options.arguments,
                                                         .are_apart = true}));
  return cluster.explain(with_clients(cluster, options.reader_has_directory ? 1 : 0, measure));
}

Outcome<double> timed_get_us(const Client& reader, const obj_id& id, size_t size_bytes,
                             const obj_ticket* ticket) {
  obj_view view;
  const uint64_t started_ns = obj::monotonic_ns();
  const int status = ticket != nullptr
                         ? obj_get_by_ticket(reader.get(), ticket, kTimedGetMs, 0, &view)
                         : obj_get(reader.get(), &id, kTimedGetMs, &view);
  OBJ_DO(succeeded(status, "obj_get"));
  const double elapsed_us = static_cast<double>(obj::monotonic_ns() - started_ns) / 1e3;
  const auto whole = is_whole(view, id, size_bytes);
  OBJ_DO(succeeded(obj_release(reader.get(), &view), "obj_release"));
  if (!whole) return std::unexpected(whole.error());
  return elapsed_us;
}

Outcome<void> store_marked(const Client& client, std::span<const obj_id> ids, size_t size_bytes) {
  constexpr size_t kBatchBytes = 1 << 20;
  constexpr size_t kBatchObjectsMax = 256;
  const size_t batch_objects =
      std::clamp<size_t>(kBatchBytes / std::max<size_t>(size_bytes, 1), 1, kBatchObjectsMax);
  while (!ids.empty()) {
    const std::span<const obj_id> batch = obj::take_front(ids, batch_objects);
    std::vector<std::vector<std::byte>> contents(batch.size());
    std::vector<iovec> parts(batch.size());
    std::vector<obj_put_entry> entries;
    for (size_t i = 0; i < batch.size(); i++) {
      contents[i] = content_of(batch[i], size_bytes);
      parts[i] = {contents[i].data(), size_bytes};
      entries.push_back({&batch[i], &parts[i], 1, nullptr, 0, nullptr});
    }
    OBJ_DO(put_many(client, entries));
  }
  return {};
}

Outcome<void> wait_for_copies(const Client& client, const obj_id& id, size_t copies) {
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kReportMs);
  size_t known = 0;
  while (obj::monotonic_ns() < deadline_ns) {
    OBJ_TRY(const nlohmann::json report, client.locate(id));
    known = copies_in(report);
    if (known >= copies) return {};
    ::usleep(kReportPauseUs);
  }
  return std::unexpected(fmt::format("the directory knew of {} of {} copies after {} s", known,
                                     copies, kReportMs / 1000));
}

Outcome<void> is_whole(const obj_view& view, const obj_id& id, size_t size_bytes) {
  if (view.data_bytes != size_bytes) {
    return std::unexpected(
        fmt::format("an object of {} bytes came with {}", size_bytes, view.data_bytes));
  }
  const auto* const data = static_cast<const std::byte*>(view.data);
  const size_t mark_bytes = mark_bytes_of(size_bytes);
  const std::span<const std::byte> middle(data + mark_bytes, size_bytes - 2 * mark_bytes);
  const bool has_marks = std::memcmp(data, id.bytes, mark_bytes) == 0 &&
                         std::memcmp(data + size_bytes - mark_bytes, id.bytes, mark_bytes) == 0;
  if (has_marks && is_all_filler(middle)) return {};
  return std::unexpected("an object came with other bytes than were put");
}

Outcome<void> remove_all(const Client& client, std::span<const obj_id> ids) {
  for (const obj_id& id : ids) OBJ_DO(remove(client, id));
  return {};
}

}  // namespace objbench
