// SPDX-License-Identifier: Apache-2.0
// fabric/lanes/message_lanes.hh -- gives a fabric's busy connections lanes, on which their messages
// travel by RDMA. See docs/internals/lanes.md.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "base/memory_limit.hh"
#include "fabric/lanes/lane_report.hh"
#include "fabric/message_transport.hh"
#include "fabric/ucx/ucx_fabric.hh"
#include "fabric/verbs/port_settings.hh"

namespace obj {

namespace lanes {
class LanePorts;
struct Trouble;
}  // namespace lanes

struct LaneOptions {
  verbs::PortSettings ports{};
  std::string why_off{};  // a reason of the caller's to have no lanes
  uint32_t lanes_max = 256;
  MemoryLimit* memory_limit = nullptr;  // null: the process has none
  uint64_t seed = 1;
};

// It stands between the fabric and the services kDirectory and kNode. Where no lane can ever be, it
// hands out the fabric's own transports, so messages over TCP alone cost nothing more.
//
// Threads:  the reactor thread.
// Lifetime: the timers, the workers and the reactor outlive it. The fabric may end first, if only
//           the destructor is called afterwards.
class MessageLanes final : public EventSource {
 public:
  // Call it before the fabric has a connection.
  MessageLanes(UcxFabric& fabric, const LaneOptions& options, TimerQueue& timers, Workers& workers);
  ~MessageLanes() override;

  // As those of the fabric. REQUIRES: one of the two services.
  MessageTransport& transport(Service service);
  void attach(Service service, MessageHandler& handler);
  Result<void> add_to(Reactor& reactor);

  // Before a restart or the end: hands all messages to TCP, and makes no lane until resume().
  void pause();
  void resume() { is_paused_ = false; }

  [[nodiscard]] bool is_on() const { return ports_ != nullptr; }
  [[nodiscard]] LaneReport report() const;
  // Times round trips on a lane of its own to the node at that address. Calls `done` once, within
  // 5 s. REQUIRES: is_on(), and kNode is attached.
  void test(const std::string& address, std::function<void(const LaneTest&)> done);

  // EventSource. Its doorbells are the ports'.
  [[nodiscard]] int fd() const override { return -1; }
  uint32_t progress(uint32_t events_max) override;
  [[nodiscard]] bool arm() override;

 private:
  class Peer;
  class ServiceLanes;

  Peer& add_peer(PeerId id, Service service, bool has_dialled);
  [[nodiscard]] Peer* find(PeerId id) const;
  void on_work_done(uint64_t tag, const Result<void>& result) const;
  void on_rail_down(uint8_t rail, const Error& why);
  [[nodiscard]] std::optional<lanes::Trouble> why_no_further_lane() const;

  UcxFabric& fabric_;
  const LaneOptions options_;
  TimerQueue& timers_;
  bool is_paused_ = false;
  LaneReport past_;                          // the counts, without what the present peers have sent
  std::unique_ptr<lanes::LanePorts> ports_;  // null: there are no lanes
  std::array<std::unique_ptr<ServiceLanes>, 2> services_;
  std::set<PeerId> with_lane_;
  std::vector<PeerId> setting_up_;
  std::unordered_map<PeerId, std::unique_ptr<Peer>> peers_;  // after the ports of their queues
};

}  // namespace obj
