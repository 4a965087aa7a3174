// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/rates.cc -- how fast a member reads from its source, by objd and by
// perftest.

#include <algorithm>
#include <functional>
#include <future>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/host_port.hh"
#include "tools/objbench/accept/steps.hh"
#include "tools/objbench/baselines/perftest.hh"
#include "tools/objbench/figures/remote_gets.hh"
#include "tools/objbench/harness/machine.hh"
#include "tools/objbench/harness/percentiles.hh"

namespace objbench {
namespace {

constexpr uint64_t kRateLargeBytes = 64 << 20;
constexpr uint64_t kRateSmallBytes = 4096;
constexpr uint64_t kRateSmallObjects = 1000;  // in one call
constexpr uint32_t kRateRepeats = 7;
// perftest reads as objd reads a large object.
constexpr uint64_t kPerftestBytes = 1 << 20;
constexpr uint32_t kPerftestDepth = 16;
// It prints no finite number if another process disturbs its measurement of the CPU's clock.
constexpr size_t kPerftestTries = 3;
constexpr uint32_t kDirectThreadsMax = 32;

nlohmann::json if_timed(double value) {
  return build_refusal() ? nlohmann::json() : nlohmann::json(value);
}

using TicketReader = std::function<Outcome<void>(std::span<const obj_id>, std::span<obj_ticket>)>;

// Puts fresh objects for the reader, and lets `read` have those of the source.
Outcome<void> trade_objects(Ring& ring, size_t count, uint64_t size_bytes,
                            const TicketReader& read) {
  const std::vector<obj_id> own = random_ids(count);
  OBJ_DO(store_marked(ring.client(), own, size_bytes));
  std::vector<obj_ticket> tickets(count);
  nlohmann::json texts;
  for (size_t i = 0; i < count; i++) {
    OBJ_DO(
        succeeded(obj_ticket_make(ring.client().get(), &own[i], &tickets[i]), "obj_ticket_make"));
    std::string text(OBJ_TICKET_TEXT_BYTES - 1, '\0');
    obj_ticket_to_text(&tickets[i], text.data());
    texts.push_back(text);
  }
  OBJ_TRY(const Ring::Neighbours notes, ring.exchange(texts));
  if (notes.source.size() != count) return std::unexpected("give all ranks the same options");
  std::vector<obj_id> ids(count);
  for (size_t i = 0; i < count; i++) {
    const auto text = notes.source[i].get<std::string>();
    OBJ_DO(succeeded(obj_ticket_from_text(text.c_str(), &tickets[i]), "obj_ticket_from_text"));
    obj_ticket_id(&tickets[i], &ids[i]);
  }
  OBJ_DO(read(ids, tickets));
  OBJ_DO(ring.exchange());
  return remove_all(ring.client(), own);
}

// The median rate of calls that each read `count` objects: as ranges into `buffer`, if there is
// one.
Outcome<nlohmann::json> rate_of(Ring& ring, size_t count, uint64_t size_bytes,
                                void* buffer = nullptr) {
  std::vector<double> times_us;
  const auto read = [&](std::span<const obj_id> ids, std::span<obj_ticket>) -> Outcome<void> {
    OBJ_TRY(const double time_us,
            buffer == nullptr
                ? timed_get_many_us(ring.client(), ids, size_bytes)
                : timed_ranges_us(ring.client(), ids, size_bytes, static_cast<std::byte*>(buffer)));
    times_us.push_back(time_us);
    return {};
  };
  while (times_us.size() < kRateRepeats) OBJ_DO(trade_objects(ring, count, size_bytes, read));
  const double objects_per_second = static_cast<double>(count) * 1e6 / median(times_us);
  return nlohmann::json{
      {"objects", count},
      {"size_bytes", size_bytes},
      {"objects_per_second", if_timed(objects_per_second)},
      {"bytes_per_second", if_timed(objects_per_second * static_cast<double>(size_bytes))}};
}

Outcome<nlohmann::json> latency_of(Ring& ring, size_t count) {
  std::vector<double> times_us;
  const auto read = [&](std::span<const obj_id> ids,
                        std::span<obj_ticket> tickets) -> Outcome<void> {
    for (size_t i = 0; i < count; i++) {
      OBJ_TRY(const double time_us,
              timed_get_us(ring.client(), ids[i], kRateSmallBytes, &tickets[i]));
      times_us.push_back(time_us);
    }
    return {};
  };
  OBJ_DO(trade_objects(ring, count, kRateSmallBytes, read));
  return nlohmann::json{{"gets", count},
                        {"size_bytes", kRateSmallBytes},
                        {"p50_us", if_timed(median(times_us))},
                        {"p99_us", if_timed(percentile(times_us, 0.99))}};
}

// Each thread reads all objects, one at a time.
Outcome<nlohmann::json> direct_rate(const Client& client, std::span<const obj_id> ids,
                                    uint32_t threads) {
  OBJ_TRY(const uint64_t before, direct_reads_of(client));
  const uint64_t started_ns = obj::monotonic_ns();
  std::vector<std::future<Outcome<std::vector<double>>>> readers;
  while (readers.size() < threads) {
    readers.push_back(std::async(std::launch::async,
                                 [&] { return read_latencies_us(client, ids, kRateSmallBytes); }));
  }
  std::vector<double> times_us;
  for (auto& reader : readers) {
    OBJ_TRY(const auto its, reader.get());
    times_us.insert(times_us.end(), its.begin(), its.end());
  }
  const auto seconds = static_cast<double>(obj::monotonic_ns() - started_ns) / 1e9;
  const auto reads = static_cast<double>(times_us.size());
  OBJ_TRY(const uint64_t after, direct_reads_of(client));
  return nlohmann::json{{"threads", threads},
                        {"size_bytes", kRateSmallBytes},
                        {"direct_share", static_cast<double>(after - before) / reads},
                        {"reads_per_second", if_timed(reads / seconds)},
                        {"p50_us", if_timed(median(times_us))}};
}

Outcome<nlohmann::json> direct_rates(Ring& ring, size_t count) {
  const uint32_t threads_max =
      std::clamp(std::thread::hardware_concurrency(), 2U, kDirectThreadsMax);
  auto rates = nlohmann::json::array();
  const auto read = [&](std::span<const obj_id> ids, std::span<obj_ticket>) -> Outcome<void> {
    OBJ_DO(connect_directly(ring.client(), ids.first(4), kRateSmallBytes));
    for (uint32_t threads = 1; threads <= threads_max; threads *= 2) {
      OBJ_DO(direct_rate(ring.client(), ids, threads));  // the new threads get their connections
      OBJ_TRY(rates.emplace_back(), direct_rate(ring.client(), ids, threads));
    }
    return {};
  };
  OBJ_DO(trade_objects(ring, count, kRateSmallBytes, read));
  return rates;
}

Outcome<PairedProgram> perftest_on(const std::string& rdma_port, IbTest test, uint32_t rounds,
                                   const std::string& host, uint16_t tcp_port) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(rdma_port));
  const uint64_t size_bytes = test == IbTest::kBandwidth ? kPerftestBytes : kRateSmallBytes;
  return ib_program(test, {device, size_bytes, kPerftestDepth, rounds}, host, tcp_port);
}

// The TCP port of a new listener.
Outcome<uint16_t> serve_perftest(const std::string& rdma_port, IbTest test, uint32_t rounds,
                                 std::vector<ChildProcess>& listeners) {
  OBJ_TRY(const uint16_t tcp_port, free_port());
  OBJ_TRY(const PairedProgram program, perftest_on(rdma_port, test, rounds, "", tcp_port));
  OBJ_TRY(ChildProcess listener, start_listener(program));
  listeners.push_back(std::move(listener));
  return tcp_port;
}

// `listener` is the source's TCP port, or its reason to have none.
Outcome<std::string> ask_perftest(const Ring& ring, const std::string& rdma_port, IbTest test,
                                  uint32_t rounds, const nlohmann::json& listener) {
  if (!listener.is_number()) return std::unexpected("on the source: " + json_text(listener));
  const std::string host = obj::without_brackets(obj::host_part(ring.source().address));
  OBJ_TRY(const PairedProgram program,
          perftest_on(rdma_port, test, rounds, host, listener.get<uint16_t>()));
  return run_connector(program);
}

// `listeners` has those of ib_read_bw, and then those of ib_read_lat.
Outcome<void> add_perftest(const Ring& ring, uint32_t rounds, const nlohmann::json& listeners,
                           nlohmann::json& rail) {
  const std::string port = rail.value("port", "");
  std::optional<IbBandwidth> rate;
  for (size_t i = 0; i < kPerftestTries && !rate; i++) {
    OBJ_TRY(const std::string text,
            ask_perftest(ring, port, IbTest::kBandwidth, rounds, listeners.at(i)));
    OBJ_TRY(rate, ib_bandwidth(text));
  }
  rail["version"] = ib_perftest_version("ib_read_bw");
  rail["bytes_per_second"] = rate ? nlohmann::json(rate->bytes_per_second) : nlohmann::json();
  std::optional<double> latency_us;
  for (size_t i = 0; i < kPerftestTries && !latency_us; i++) {
    OBJ_TRY(const std::string text,
            ask_perftest(ring, port, IbTest::kLatency, rounds, listeners.at(kPerftestTries + i)));
    OBJ_TRY(latency_us, ib_latency_us(text));
  }
  rail["p50_us"] = latency_us ? nlohmann::json(*latency_us) : nlohmann::json();
  return {};
}

}  // namespace

Outcome<nlohmann::json> measure_rates(Ring& ring, uint32_t rounds) {
  const uint64_t large_bytes = ring.object_bytes(kRateLargeBytes);
  const uint64_t count = std::min<uint64_t>(rounds, large_bytes / kRateSmallBytes);
  void* buffer = nullptr;  // the client frees it when it closes
  OBJ_DO(succeeded(obj_alloc(ring.client().get(), large_bytes, &buffer), "obj_alloc"));
  nlohmann::json rates;
  OBJ_TRY(rates["large_get"], rate_of(ring, 1, large_bytes));
  OBJ_TRY(rates["registered_range"], rate_of(ring, 1, large_bytes, buffer));
  OBJ_TRY(rates["multi_get"], rate_of(ring, std::min(count, kRateSmallObjects), kRateSmallBytes));
  OBJ_TRY(rates["small_get"], latency_of(ring, count));
  OBJ_TRY(rates["direct_reads"], direct_rates(ring, count));
  return rates;
}

Outcome<nlohmann::json> measure_perftest(Ring& ring, const nlohmann::json& path, uint32_t rounds) {
  auto rails = nlohmann::json::array();
  for (const nlohmann::json& rail : path.at("rails")) {
    if (!rail.value("up", false)) continue;
    rails.push_back(
        {{"port", port_name(rail.value("port", ""))}, {"peer_port", rail.at("peer_port")}});
  }
  OBJ_TRY(const Ring::Neighbours wanted, ring.exchange(rails));
  std::vector<ChildProcess> listeners;
  auto tcp_ports = nlohmann::json::array();  // a list for each rail of the reader
  for (const nlohmann::json& rail : wanted.reader) {
    nlohmann::json& its = tcp_ports.emplace_back();
    for (size_t i = 0; i < 2 * kPerftestTries; i++) {
      const IbTest test = i < kPerftestTries ? IbTest::kBandwidth : IbTest::kLatency;
      const auto port = serve_perftest(rail.value("peer_port", ""), test, rounds, listeners);
      its.push_back(port ? nlohmann::json(*port) : nlohmann::json(port.error()));
    }
  }
  OBJ_TRY(const Ring::Neighbours served, ring.exchange(tcp_ports));
  for (size_t i = 0; i < rails.size(); i++) {
    const auto added = add_perftest(ring, rounds, served.source.at(i), rails[i]);
    if (added) continue;
    rails[i]["not_measured"] = added.error();
    break;  // a failure can take a minute, and the others wait
  }
  OBJ_DO(ring.exchange());
  return rails;
}

}  // namespace objbench
