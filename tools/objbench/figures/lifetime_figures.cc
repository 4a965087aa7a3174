// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/lifetime_figures.cc -- what replicas, deletes and put options cost.
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <fstream>
#include <span>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/baselines/loopback_tcp.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/private_cluster.hh"
#include "tools/objbench/harness/remote_stage.hh"

namespace objbench {
namespace {

constexpr uint64_t kReplicaBytes = uint64_t{64} << 20;
constexpr uint32_t kReplicaRounds = 15;
constexpr uint32_t kRepairedObjects = 16;
constexpr uint32_t kCountedObjects = 250'000;
constexpr size_t kDeletedObjects = 1000;
constexpr size_t kReplaces = 1000;
constexpr int32_t kReplicaMs = 60'000;

double seconds_since(uint64_t start_ns) {
  return static_cast<double>(obj::monotonic_ns() - start_ns) / 1e9;
}

Outcome<void> put_twice(const Client& client, const obj_id& id, std::span<const std::byte> data) {
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.replicas = 2;
  return put_with(client, id, data, options);
}

// ---- replicated put -----------------------------------------------------------------------------

Outcome<double> time_put_and_pull(const RemoteStage& stage, std::span<const std::byte> data) {
  const obj_id id = random_ids(1).front();
  obj_view view;
  const uint64_t start_ns = obj::monotonic_ns();
  OBJ_DO(put(stage.source, id, data));
  OBJ_DO(succeeded(obj_get(stage.reader.get(), &id, kReplicaMs, &view), "obj_get"));
  const double seconds = seconds_since(start_ns);
  OBJ_DO(succeeded(obj_release(stage.reader.get(), &view), "obj_release"));
  OBJ_DO(remove(stage.source, id));
  return seconds;
}

Outcome<double> time_replicated_put(const RemoteStage& stage, std::span<const std::byte> data) {
  const obj_id id = random_ids(1).front();
  const uint64_t start_ns = obj::monotonic_ns();
  OBJ_DO(put_twice(stage.source, id, data));
  const double seconds = seconds_since(start_ns);
  obj_info info = {};
  OBJ_DO(succeeded(obj_stat(stage.reader.get(), &id, &info), "obj_stat of the replica"));
  OBJ_DO(remove(stage.source, id));
  return seconds;
}

Outcome<Measurement> compare_puts(const RemoteStage& stage) {
  const std::vector<std::byte> data(kReplicaBytes, std::byte{0x5a});
  std::vector<double> replicated_ms;
  std::vector<double> pulled_ms;
  for (uint32_t round = 0; round < kReplicaRounds; round++) {
    OBJ_TRY(const double pulled, time_put_and_pull(stage, data));
    OBJ_TRY(const double replicated, time_replicated_put(stage, data));
    pulled_ms.push_back(pulled * 1e3);
    replicated_ms.push_back(replicated * 1e3);
  }
  return Measurement{median(replicated_ms), median(pulled_ms), kReplicaRounds,
                     fmt::format("from {:.1f} to {:.1f}", percentile(replicated_ms, 0),
                                 percentile(replicated_ms, 1))};
}

// Each round makes a plain put with two replicas, and replaces it by another.
Outcome<Measurement> compare_replaces(const RemoteStage& stage) {
  const std::vector<std::byte> data(kReplicaBytes, std::byte{0x5a});
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = OBJ_PUT_REPLACE;
  options.replicas = 2;
  std::vector<double> plain_ms;
  std::vector<double> replacing_ms;
  for (const obj_id& id : random_ids(kReplicaRounds)) {
    uint64_t start_ns = obj::monotonic_ns();
    OBJ_DO(put_twice(stage.source, id, data));
    plain_ms.push_back(seconds_since(start_ns) * 1e3);
    start_ns = obj::monotonic_ns();
    OBJ_DO(put_with(stage.source, id, data, options));
    replacing_ms.push_back(seconds_since(start_ns) * 1e3);
    OBJ_DO(remove(stage.source, id));
  }
  return Measurement{median(replacing_ms), median(plain_ms), kReplicaRounds,
                     fmt::format("from {:.1f} to {:.1f}", percentile(replacing_ms, 0),
                                 percentile(replacing_ms, 1))};
}

// ---- repair -------------------------------------------------------------------------------------

Outcome<void> wait_for_count(const Client& client, const char* path, uint64_t least) {
  const nlohmann::json::json_pointer field(path);
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kReplicaMs);
  while (obj::monotonic_ns() < deadline_ns) {
    OBJ_TRY(const nlohmann::json status, client.status());
    if (status.value(field, uint64_t{0}) >= least) return {};
    ::usleep(5000);
  }
  return std::unexpected(fmt::format("{} did not reach {} in time", path, least));
}

// The third node is drained during the puts, so the second gets all replicas, and then dies.
Outcome<Measurement> time_repair(const PrivateCluster& cluster) {
  OBJ_TRY(const Client source, Client::open(cluster.sockets()[0]));
  OBJ_TRY(const Client spare, Client::open(cluster.sockets()[2]));
  OBJ_DO(succeeded(obj_drain_start(spare.get()), "obj_drain_start"));
  const std::vector<std::byte> data(kReplicaBytes, std::byte{0x5a});
  for (const obj_id& id : random_ids(kRepairedObjects)) OBJ_DO(put_twice(source, id, data));
  OBJ_DO(succeeded(obj_drain_cancel(spare.get()), "obj_drain_cancel"));
  const uint64_t killed_ns = obj::monotonic_ns();
  if (::kill(cluster.pids()[1], SIGKILL) != 0) return system_failure("kill");
  OBJ_DO(wait_for_count(spare, "/cluster/pulled_bytes", 1));
  const uint64_t start_ns = obj::monotonic_ns();
  OBJ_DO(wait_for_count(spare, "/cluster/replicas/taken_for_repairs", kRepairedObjects));
  return Measurement{seconds_since(start_ns),
                     {},
                     kRepairedObjects,
                     fmt::format("complete {:.2f} s after the kill, with node_loss_timeout_s = 2",
                                 seconds_since(killed_ns))};
}

// ---- deletes ------------------------------------------------------------------------------------

// The time in us of a put under each id.
Outcome<std::vector<double>> timed_puts_us(const Client& client, std::span<const obj_id> ids,
                                           std::span<const std::byte> data) {
  std::vector<double> puts_us;
  for (const obj_id& id : ids) {
    const uint64_t start_ns = obj::monotonic_ns();
    OBJ_DO(put(client, id, data));
    puts_us.push_back(seconds_since(start_ns) * 1e6);
  }
  return puts_us;
}

// The last node puts, and then deletes; the first runs the directory. The value is the
// time of a delete, and the yardstick that of a put.
Outcome<Measurement> time_deletes(const Surroundings& surroundings, uint32_t nodes) {
  OBJ_TRY(const PrivateCluster cluster,
          PrivateCluster::start({.binary = surroundings.objd,
                                 .directory = fmt::format("{}/{}", surroundings.directory, nodes),
                                 .nodes = nodes,
                                 .memory_bytes = uint64_t{8} << 20,
                                 .objects_max = 2 * kDeletedObjects,
                                 .arguments = {"--warm-connections", "0"}}));
  OBJ_TRY(const Client client, Client::open(cluster.sockets().back()));
  const std::vector<std::byte> data(1024, std::byte{0x5a});
  const std::vector<obj_id> ids = random_ids(kDeletedObjects);
  OBJ_TRY(const auto puts_us, timed_puts_us(client, ids, data));
  std::vector<double> deletes_us;
  for (const obj_id& id : ids) {
    const uint64_t start_ns = obj::monotonic_ns();
    OBJ_DO(remove(client, id));
    deletes_us.push_back(seconds_since(start_ns) * 1e6);
  }
  return Measurement{median(deletes_us), median(puts_us), kDeletedObjects,
                     fmt::format("p50; p99 {:.1f} us", percentile(deletes_us, 0.99))};
}

// The last node replaces one object, which the second reads before each replace. The yardstick is
// a put of the same size.
Outcome<Measurement> time_replaces(const PrivateCluster& cluster) {
  OBJ_TRY(const Client reader, Client::open(cluster.sockets()[1]));
  OBJ_TRY(const Client writer, Client::open(cluster.sockets().back()));
  const std::vector<std::byte> data(4096, std::byte{0x5a});
  const std::vector<obj_id> ids = random_ids(kReplaces);
  OBJ_TRY(const auto puts_us, timed_puts_us(writer, ids, data));
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = OBJ_PUT_REPLACE;
  std::vector<double> replaces_us;
  for (size_t round = 0; round < kReplaces; round++) {
    obj_view view = {};
    OBJ_DO(succeeded(obj_get(reader.get(), ids.data(), kReplicaMs, &view), "obj_get"));
    OBJ_DO(succeeded(obj_release(reader.get(), &view), "obj_release"));
    const uint64_t start_ns = obj::monotonic_ns();
    OBJ_DO(put_with(writer, ids.front(), data, options));
    replaces_us.push_back(seconds_since(start_ns) * 1e6);
  }
  return Measurement{median(replaces_us), median(puts_us), kReplaces,
                     fmt::format("p50; p99 {:.1f} us", percentile(replaces_us, 0.99))};
}

// ---- memory -------------------------------------------------------------------------------------

// The arena and the object table are shared memory, and so are not counted.
Outcome<double> anonymous_bytes(pid_t pid) {
  const std::string path = fmt::format("/proc/{}/status", pid);
  std::ifstream status(path);
  double kib = 0;
  for (std::string word; status >> word;) {
    if (word == "RssAnon:" && status >> kib) return kib * 1024;
  }
  return std::unexpected(path + " does not tell RssAnon");
}

Outcome<void> put_empty_objects(const Client& client, bool has_options) {
  constexpr uint32_t kBatchObjects = 125;
  static_assert(kCountedObjects % kBatchObjects == 0);
  std::vector<std::string> names(kBatchObjects);
  std::vector<obj_id> ids(kBatchObjects);
  std::vector<obj_put_options> options(kBatchObjects, obj_put_options OBJ_PUT_OPTIONS_INIT);
  std::vector<obj_put_entry> entries(kBatchObjects);
  for (uint32_t first = 0; first < kCountedObjects; first += kBatchObjects) {
    for (uint32_t i = 0; i < kBatchObjects; i++) {
      names[i] = fmt::format("checkpoints/run-7/shard-{:08}", first + i);
      obj_id_from_name(names[i].c_str(), &ids[i]);
      options[i].scope = "";
      if (has_options) {
        options[i].ttl_ms = 3'600'000;
        options[i].name = names[i].c_str();
      }
      entries[i] = {&ids[i], nullptr, 0, nullptr, 0, &options[i]};
    }
    OBJ_DO(put_many(client, entries));
  }
  return {};
}

// The first node runs the directory and holds nothing. The second holds the objects.
Outcome<Measurement> bytes_per_object(const Surroundings& surroundings, bool of_directory,
                                      bool has_options) {
  OBJ_TRY(const PrivateCluster cluster,
          PrivateCluster::start({.binary = surroundings.objd,
                                 .directory = surroundings.directory,
                                 .memory_bytes = kReplicaBytes,
                                 .objects_max = kCountedObjects + 1}));
  OBJ_TRY(const Client client, Client::open(cluster.sockets()[1]));
  const pid_t pid = cluster.pids()[of_directory ? 0 : 1];
  OBJ_TRY(const double before, anonymous_bytes(pid));
  OBJ_DO(put_empty_objects(client, has_options));
  OBJ_TRY(const double after, anonymous_bytes(pid));
  const double growth = (after - before) / kCountedObjects;
  if (of_directory) return Measurement{growth, {}, kCountedObjects, ""};
  OBJ_TRY(const nlohmann::json status, client.status());
  const double table = status.value("/table/bytes_per_object"_json_pointer, 0.0);
  return Measurement{growth + table,
                     {},
                     kCountedObjects,
                     fmt::format("{:.0f} of them in the shared object table", table)};
}

}  // namespace

Outcome<Measurement> measure_replicated_put_64m(const Surroundings& surroundings) {
  return on_remote_stage(surroundings, {.memory_bytes = 4 * kReplicaBytes}, compare_puts);
}

Outcome<Measurement> measure_replicated_replace_64m(const Surroundings& surroundings) {
  return on_remote_stage(surroundings, {.memory_bytes = 4 * kReplicaBytes}, compare_replaces);
}

Outcome<Measurement> measure_repair_1g(const Surroundings& surroundings) {
  constexpr uint64_t kBytes = kRepairedObjects * kReplicaBytes;
  OBJ_TRY(const double raw, raw_tcp_stream_bytes_per_second(kBytes, 3));
  OBJ_TRY(const PrivateCluster cluster,
          PrivateCluster::start({.binary = surroundings.objd,
                                 .directory = surroundings.directory,
                                 .nodes = 3,
                                 .memory_bytes = kBytes + kReplicaBytes,
                                 .arguments = {"--node-loss-timeout-s", "2"}}));
  OBJ_TRY(Measurement figure, time_repair(cluster));
  figure.yardstick = static_cast<double>(kBytes) / raw;
  return figure;
}

Outcome<Measurement> measure_delete_only_copy(const Surroundings& surroundings) {
  return time_deletes(surroundings, 3);
}

Outcome<Measurement> measure_delete_32_nodes(const Surroundings& surroundings) {
  OBJ_TRY(const Measurement few, time_deletes(surroundings, 3));
  OBJ_TRY(Measurement many, time_deletes(surroundings, 32));
  many.yardstick = few.value;
  return many;
}

Outcome<Measurement> measure_replace_4k(const Surroundings& surroundings) {
  OBJ_TRY(const PrivateCluster cluster, PrivateCluster::start({.binary = surroundings.objd,
                                                               .directory = surroundings.directory,
                                                               .nodes = 3,
                                                               .memory_bytes = uint64_t{16} << 20,
                                                               .objects_max = 2 * kReplaces}));
  return time_replaces(cluster);
}

Outcome<Measurement> measure_node_bytes_plain(const Surroundings& surroundings) {
  return bytes_per_object(surroundings, false, false);
}

Outcome<Measurement> measure_node_bytes_named(const Surroundings& surroundings) {
  return bytes_per_object(surroundings, false, true);
}

Outcome<Measurement> measure_directory_bytes_plain(const Surroundings& surroundings) {
  return bytes_per_object(surroundings, true, false);
}

Outcome<Measurement> measure_directory_bytes_named(const Surroundings& surroundings) {
  return bytes_per_object(surroundings, true, true);
}

}  // namespace objbench
