// SPDX-License-Identifier: Apache-2.0
#include "node/wiring/tcp_warning.hh"

#include <filesystem>
#include <system_error>
#include <utility>

#include "base/clock.hh"
#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/verbs_reads.hh"
#include "node/network/data_plane.hh"
#include "node/wiring/remote_objects.hh"

namespace obj {

TcpWarning::TcpWarning(Cluster& cluster, TimerQueue& timers, Starter starter)
    : cluster_(cluster),
      starter_(std::move(starter)),
      timer_(timers, [this](uint64_t now_ns) { check_ports(now_ns); }) {
  if (cluster.data_plane().verbs() == nullptr) return;
  cluster.objects().driver.peers().watch_tcp([this](SourceNode holder) { on_tcp_bytes(holder); });
  check_ports(monotonic_ns());
}

TcpWarning::~TcpWarning() { cluster_.objects().driver.peers().watch_tcp(nullptr); }

// A node also waits for a port where only the drivers are loaded, which is no reason to warn.
void TcpWarning::check_start(const ClusterConfig& config) {
  const verbs::Downgrades downgrades = cluster_.downgrades();
  if (!downgrades.is_everywhere || !downgrades.last) return;
  std::error_code error;
  if (cluster_.data_plane().verbs() == nullptr) {
    warn("other nodes", downgrades.last->why);
  } else if (!config.rdma.devices.empty() || !verbs::list_devices().empty()) {
    warn_of_ports();
  } else if (!std::filesystem::is_empty("/sys/class/infiniband", error) && !error) {
    warn("other nodes",
         "libibverbs finds none of this host's devices. Install rdma-core 32 or later with its "
         "providers, and give a container /dev/infiniband");
  }
}

void TcpWarning::check_ports(uint64_t now_ns) {
  constexpr uint64_t kCheckEveryNs = 1'000'000'000;
  if (cluster_.data_plane().verbs()->has_lost_ports() && !starter_.is_restarting()) warn_of_ports();
  if (!has_warned_) timer_.fire_by(now_ns + kCheckEveryNs);
}

void TcpWarning::on_tcp_bytes(SourceNode holder) {
  DataPlane& plane = cluster_.data_plane();
  if (has_warned_ || starter_.is_restarting()) return;
  if (plane.verbs()->has_lost_ports()) return warn_of_ports();
  if (!plane.verbs()->has_port() || !plane.reads_over_tcp(holder)) return;
  warn("node " + std::to_string(holder.node),
       plane.verbs()->reader().trouble(holder) +
           ". Test the path with `objctl doctor --peer`, or choose a network that both hosts have "
           "with rdma_device or rdma_address");
}

void TcpWarning::warn_of_ports() {
  warn("other nodes", "it has no usable port: " + cluster_.data_plane().verbs()->ports_text() +
                          ". Bring the port up, or name another with rdma_device");
}

void TcpWarning::warn(const std::string& whom, const std::string& cause_and_fix) {
  if (std::exchange(has_warned_, true)) return;
  starter_.tell("objd reads from " + whom + " over TCP instead of RDMA: " + cause_and_fix +
                ". To accept TCP, set transport=ucx.");
}

}  // namespace obj
