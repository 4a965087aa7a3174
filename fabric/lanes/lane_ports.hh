// SPDX-License-Identifier: Apache-2.0
// fabric/lanes/lane_ports.hh -- the ports that message lanes use, and which one a new lane gets.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "fabric/lanes/channel.hh"
#include "fabric/verbs/port_settings.hh"
#include "fabric/verbs/ports.hh"

namespace obj::lanes {

// These are the ports that reads choose, opened once more without an arena. So messages wait for no
// registration, and work where locked memory is too small for reads.
//
// Threads:  the reactor thread.
// Lifetime: the timers and workers outlive it, and it outlives its queues.
class LanePorts {
 public:
  struct Made {
    NewQueue queue;
    uint8_t rail;
    std::string over;  // port and GID, for people
  };

  // Begins to open them. `listen`: HOST:PORT. On failure: a sentence with the cause.
  static std::expected<std::unique_ptr<LanePorts>, std::string> open(
      const verbs::PortSettings& settings, const std::string& listen, verbs::Ports::Events events,
      TimerQueue& timers, Workers& workers, uint64_t seed);

  // As ChannelHost::make_queue() and make_queue_for(). `tag` is even.
  std::expected<Made, Trouble> make_queue(uint32_t attempt, uint64_t tag);
  std::expected<Made, Trouble> make_queue_for(const verbs::OfferedLane& offer, uint64_t tag);

  Result<void> wake(Reactor& reactor) { return ports_.wake(reactor); }
  // As those of an EventSource. They leave out the ports that never had a lane.
  uint32_t progress(uint32_t events_max);
  [[nodiscard]] bool arm();

 private:
  LanePorts(verbs::Rails rails, verbs::Ports::Open open, verbs::Ports::Events events,
            TimerQueue& timers, Workers& workers, uint64_t seed);

  std::expected<Made, Trouble> make_on(uint8_t rail, const verbs::GidEntry& gid, uint64_t tag);

  verbs::Ports ports_;
  std::vector<uint8_t> used_;  // rails
  Timer timer_;
};

}  // namespace obj::lanes
