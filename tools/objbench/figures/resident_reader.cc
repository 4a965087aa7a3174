// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/figures/resident_reader.hh"

#include <chrono>

#include "base/clock.hh"

namespace objbench {
namespace {

constexpr size_t kResidentObjects = 64;
constexpr size_t kResidentBytes = 4096;
constexpr std::chrono::microseconds kPause{100};

Outcome<uint64_t> timed_get(const Client& client, const obj_id& id) {
  const uint64_t started_ns = obj::monotonic_ns();
  obj_view view;
  OBJ_DO(succeeded(obj_get(client.get(), &id, 0, &view), "obj_get"));
  obj_release(client.get(), &view);
  return obj::monotonic_ns() - started_ns;
}

}  // namespace

Outcome<ResidentReader> ResidentReader::start(const std::string& socket) {
  OBJ_TRY(Client client, Client::open(socket));
  std::vector<obj_id> ids = random_ids(kResidentObjects);
  const std::vector<std::byte> data(kResidentBytes);
  for (const obj_id& id : ids) {
    OBJ_DO(put(client, id, data));
    OBJ_DO(succeeded(obj_pin(client.get(), &id, "objbench"), "obj_pin"));
  }
  return ResidentReader(std::move(client), std::move(ids));
}

ResidentReader::ResidentReader(Client client, std::vector<obj_id> ids)
    : findings_(std::make_unique<Findings>()),
      thread_([client = std::move(client), ids = std::move(ids),
               findings = findings_.get()](const std::stop_token& stop) {
        for (size_t next = 0; !stop.stop_requested() && findings->trouble; next++) {
          const auto latency_ns = timed_get(client, ids[next % ids.size()]);
          if (latency_ns) {
            findings->latencies.record(*latency_ns);
          } else {
            findings->trouble = std::unexpected(latency_ns.error());
          }
          std::this_thread::sleep_for(kPause);
        }
      }) {}

Outcome<LatencyHistogram> ResidentReader::stop() {
  thread_.request_stop();
  thread_.join();
  if (!findings_->trouble) return std::unexpected(findings_->trouble.error());
  return findings_->latencies;
}

}  // namespace objbench
