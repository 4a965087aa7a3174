// SPDX-License-Identifier: Apache-2.0
// tests/cluster/etcd_probe.cc -- drives an EtcdDecisionStore for tests/cluster/etcd_test.py.
//
// Usage: etcd_probe URLS PREFIX NAME
// It answers each line of its input with its state as a line of JSON, and stops cleanly at the end
// of the input. The lines:
//   state
//   set FIRST COUNT BYTES   commits entries with these keys and of this size; 0 bytes erase them
//   stale TERM LEASE        writes an entry as the leader of that term would
#include <unistd.h>

#include <cstdint>
#include <iostream>
#include <memory>
#include <optional>
#include <random>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/parse.hh"
#include "directory/etcd/etcd_decision_store.hh"
#include "directory/etcd/fenced_log.hh"
#include "directory/etcd/gateway.hh"
#include "directory/server/decisions.hh"
#include "spill/s3/curl_transport.hh"

namespace obj::etcd_probe {

using directory::Decision;

std::vector<Decision> entries(uint64_t first, uint64_t count, uint64_t size_bytes) {
  std::vector<Decision> all;
  for (uint64_t key = first; key < first + count; key++) {
    all.push_back({directory::DecisionTable::kRemovals, directory::decision_key(key),
                   std::vector(size_bytes, static_cast<std::byte>(key))});
  }
  return all;
}

class Probe : public FdHandler {
 public:
  Probe(EtcdOptions options, EtcdDecisionStore& store)
      : options_(std::move(options)), store_(store) {}

  void step() {
    const uint64_t now_ns = monotonic_ns();
    store_.step(now_ns);
    const std::optional<directory::Lease> lease = store_.lease();
    if (!lease) return;
    until_ns_ = lease->until_ns;
    if (std::exchange(epoch_, lease->epoch) == lease->epoch) return;
    began_ns_ = now_ns;
    loaded_ = loaded_bytes_ = 0;
    for (const Decision& each : store_.load()) {
      OBJ_CHECK(each.value == std::vector(each.value.size(), std::byte{each.key.bytes[0]}));
      loaded_++;
      loaded_bytes_ += each.value.size();
    }
  }

  void on_ready() override {
    std::string line;
    has_ended = !std::getline(std::cin, line);
    if (has_ended) return;
    std::string command;
    uint64_t first = 0;
    uint64_t second = 0;
    uint64_t third = 0;
    std::istringstream(line) >> command >> first >> second >> third;
    if (command == "set") store_.commit(epoch_, ++commits_, entries(first, second, third));
    const bool is_fenced = command == "stale" && is_fenced_off(first, second);
    step();
    const etcd::Json state{{"leads", store_.lease().has_value()},
                           {"store", epoch_.store},
                           {"term", epoch_.term},
                           {"began_ns", began_ns_},
                           {"until_ns", until_ns_},
                           {"loaded", {loaded_, loaded_bytes_}},
                           {"is_stored", store_.committed() == commits_},
                           {"is_fenced", is_fenced},
                           {"trouble", store_.error()}};
    std::cout << state << '\n' << std::flush;
  }

  bool has_ended = false;

 private:
  bool is_fenced_off(uint64_t term, uint64_t lease_id) const {
    constexpr uint64_t kPatienceNs = 10'000'000'000;
    auto transport = s3::CurlTransport::create("", {.ignores_proxies = true});
    etcd::HttpGateway gateway(options_.urls, std::move(*transport), {kPatienceNs, kPatienceNs});
    etcd::FencedLog log(gateway, options_.prefix, {lease_id, {{1, term}}}, {});
    log.packed().add(1, entries(1000, 1, 1));
    return log.write_some() == etcd::FencedLog::Progress::kDeposed;
  }

  const EtcdOptions options_;
  EtcdDecisionStore& store_;
  directory::Epoch epoch_;  // the last one
  uint64_t began_ns_ = 0;
  uint64_t until_ns_ = 0;
  uint64_t loaded_ = 0;
  uint64_t loaded_bytes_ = 0;
  uint64_t commits_ = 0;
};

}  // namespace obj::etcd_probe

int main(int argc, char** argv) {
  OBJ_CHECK(argc == 4);
  const obj::EtcdOptions options{.urls = obj::split_list(argv[1]), .prefix = argv[2]};
  obj::Reactor reactor = obj::Reactor::create().value();
  const auto store =
      obj::EtcdDecisionStore::start(options, "", argv[3], std::random_device()(), reactor).value();
  obj::etcd_probe::Probe probe(options, *store);
  reactor.watch(STDIN_FILENO, probe).value();
  while (!probe.has_ended) {
    reactor.run_before(store->next_deadline_ns());
    probe.step();
  }
}
