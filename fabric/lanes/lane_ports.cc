// SPDX-License-Identifier: Apache-2.0
#include "fabric/lanes/lane_ports.hh"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/log.hh"
#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/device/ibv_adapter.hh"
#include "fabric/verbs/device/locked_memory.hh"
#include "fabric/verbs/lane_state.hh"
#include "fabric/verbs/read_owner.hh"

namespace obj::lanes {

namespace {

constexpr uint64_t kLookNs = 1'000'000'000;
constexpr uint64_t kLookWhileOpeningNs = 5'000'000;
// Of one completion queue: room for 32 lanes, in 128 KiB of locked memory.
constexpr uint32_t kCompletionsMax = 2048;
// Every switch carries such packets, and a SEND fills at most two.
constexpr uint32_t kMtuBytesMax = 1024;

}  // namespace

std::expected<std::unique_ptr<LanePorts>, std::string> LanePorts::open(
    const verbs::PortSettings& settings, const std::string& listen, verbs::Ports::Events events,
    TimerQueue& timers, Workers& workers, uint64_t seed) {
  if (!verbs::expects_devices(settings.devices)) {
    return std::unexpected("this machine has no RDMA device");
  }
  const std::vector<verbs::DeviceInfo> devices = verbs::list_devices();
  const verbs::PortWishes wishes{
      .devices = settings.devices, .address = {}, .within = settings.within, .pkey = settings.pkey};
  const auto chosen = verbs::choose_ports(devices, verbs::with_address(wishes, listen, devices));
  if (!chosen) return std::unexpected(chosen.error());
  verbs::raise_locked_memory_limit();
  verbs::AdapterOptions options = verbs::adapter_options(settings);
  options.completions_max = kCompletionsMax;
  options.mtu_bytes_max = std::min(options.mtu_bytes_max, kMtuBytesMax);
  const auto open_port = [ports = verbs::PortFinder(*chosen), options, &workers](
                             uint8_t rail,
                             verbs::AdapterEvents& its) mutable -> verbs::OpenedAdapter {
    const auto port = ports.find(rail);
    if (!port) return std::unexpected(port.error());
    return verbs::IbvAdapter::open(*port, {}, options, its, workers);
  };
  return std::unique_ptr<LanePorts>(
      new LanePorts(verbs::rails_of(*chosen), open_port, std::move(events), timers, workers, seed));
}

LanePorts::LanePorts(verbs::Rails rails, verbs::Ports::Open open, verbs::Ports::Events events,
                     TimerQueue& timers, Workers& workers, uint64_t seed)
    : ports_(std::move(rails), std::move(open), std::move(events), workers, seed, "lanes"),
      timer_(timers, [this](uint64_t now_ns) {
        ports_.look(now_ns);
        timer_.fire_by(now_ns + (ports_.is_opening() ? kLookWhileOpeningNs : kLookNs));
      }) {
  ports_.start();
  timer_.wake();
}

// The spare comes second, since it is the port that all nodes are likely to reach.
std::expected<LanePorts::Made, Trouble> LanePorts::make_queue(uint32_t attempt, uint64_t tag) {
  const verbs::Rails& rails = ports_.rails();
  std::vector<std::tuple<size_t, int, uint8_t>> all;  // the GID's rank, the rail's, and the rail
  for (size_t rail = 0; rail < rails.size(); rail++) {
    if (!rails[rail].is_usable()) continue;
    const int rank = rails[rail].is_spare ? 1 : all.empty() ? 0 : 2;
    for (size_t gid = 0; gid < rails[rail].adapter->facts().gids.size(); gid++) {
      all.emplace_back(gid, rank, static_cast<uint8_t>(rail));
    }
  }
  if (all.empty()) {
    return std::unexpected(Trouble{Reason::kNoPort, "no usable RDMA port: " + ports_.text()});
  }
  std::ranges::sort(all);
  const auto ports = std::ranges::count_if(rails, &verbs::Rail::is_usable);
  const uint32_t turn = verbs::turn_of(attempt, static_cast<uint32_t>(ports));
  const auto [gid, rank, rail] = all[turn % all.size()];
  auto made = make_on(rail, rails[rail].adapter->facts().gids[gid], tag);
  if (made) made->queue.choice = static_cast<uint8_t>(turn / all.size());
  return made;
}

std::expected<LanePorts::Made, Trouble> LanePorts::make_queue_for(const verbs::OfferedLane& offer,
                                                                  uint64_t tag) {
  const auto matched = verbs::match_port(verbs::owner_ports(ports_.rails()), offer);
  if (matched) return make_on(matched->port, matched->gid, tag);
  return std::unexpected(
      Trouble{Reason::kNoPort, "no usable RDMA port of the peer's kind: " + ports_.text()});
}

std::expected<LanePorts::Made, Trouble> LanePorts::make_on(uint8_t rail, const verbs::GidEntry& gid,
                                                           uint64_t tag) {
  const verbs::Rail& own = ports_.rails()[rail];
  auto queue = own.adapter->make_sending(gid, tag);
  if (!queue) return std::unexpected(Trouble{Reason::kLimit, log::Field("", queue.error()).value});
  if (std::ranges::count(used_, rail) == 0) used_.push_back(rail);
  return Made{{std::move(*queue), verbs::rail_id(own.name)},
              rail,
              own.name + " " + to_string(gid.kind) + " " + verbs::to_text(gid.gid)};
}

uint32_t LanePorts::progress(uint32_t events_max) {
  uint32_t handled = 0;
  for (const uint8_t index : used_) {
    const verbs::Rail& rail = ports_.rails()[index];
    if (rail.is_open()) handled += rail.adapter->progress(events_max);
  }
  return handled;
}

bool LanePorts::arm() {
  return std::ranges::all_of(used_, [this](uint8_t index) {
    const verbs::Rail& rail = ports_.rails()[index];
    return !rail.is_open() || rail.adapter->arm();
  });
}

}  // namespace obj::lanes
