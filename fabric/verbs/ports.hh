// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/ports.hh -- keeps a set of ports open: at the start, and again after each loss.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/loop/workers.hh"
#include "fabric/verbs/device/port_choice.hh"
#include "fabric/verbs/rails.hh"
#include "fabric/verbs/reopening.hh"

namespace obj::verbs {

// With no adapters yet.
Rails rails_of(std::span<const ChosenPort> ports);

// Finds the chosen port of a rail for each attempt to open it. Only a later attempt lists the
// devices again, because that opens every card of the host.
//
// Threads: any, but one at a time for each rail.
class PortFinder {
 public:
  explicit PortFinder(std::vector<ChosenPort> ports)
      : ports_(std::move(ports)), was_tried_(ports_.size()) {}
  std::expected<ChosenPort, std::string> find(uint8_t rail);

 private:
  std::vector<ChosenPort> ports_;
  std::vector<uint8_t> was_tried_;
};

// Each port opens in a blocking job of its own, so all cards register their memory side by side.
//
// Threads:  the reactor thread; `open` is called on others.
// Lifetime: the workers outlive it, and it outlives the queues of its adapters. Destruction waits
//           for the jobs under way.
class Ports {
 public:
  using Open = std::function<OpenedAdapter(uint8_t rail, AdapterEvents& events)>;
  struct Events {
    std::function<void(uint64_t tag, const Result<void>&)> on_work_done;
    // The port is down or lost. Its queues must be destroyed during the call.
    std::function<void(uint8_t rail, const Error& why)> on_down;
    // The port is usable again, or has other addresses. `is_new`: so is its adapter.
    std::function<void(uint8_t rail, bool is_new)> on_up;
  };

  // Opens nothing yet. A rail whose `why_closed` is set is not expected to open soon. The names
  // of its events in the log begin with `user`.
  Ports(Rails rails, Open open, Events events, Workers& workers, uint64_t seed, std::string user);

  // Begins to open all ports. Once.
  void start();
  // Blocks until the ports that are being opened are open, or have failed. Returns the first
  // failure of a port that was expected to open, or else nothing.
  std::string await();
  // From now on the adapters wake the reactor, which outlives this. Once.
  Result<void> wake(Reactor& reactor);

  // Notices removed devices and ended attempts, and begins those that are due.
  void look(uint64_t now_ns);

  // Gives all ports back in blocking jobs, and keeps them closed until reopen(). Call it until it
  // returns true: all are closed.
  [[nodiscard]] bool close();
  // False: they were not closed.
  bool reopen();

  Rails& rails() { return rails_; }
  [[nodiscard]] bool has_usable() const;
  [[nodiscard]] bool is_opening() const;
  // A port has failed or has not opened, since close().
  [[nodiscard]] bool has_failed() const { return has_failed_; }
  // Each port with its address and settings, or with why it is not usable.
  [[nodiscard]] std::string text() const;

 private:
  class RailEvents final : public AdapterEvents {
   public:
    RailEvents(Ports& ports, uint8_t rail) : ports_(ports), rail_(rail) {}
    void on_work_done(uint64_t tag, const Result<void>& result) override {
      ports_.events_.on_work_done(tag, result);
    }
    void on_port_changed() override { ports_.on_changed(rail_); }
    void on_lost(const Error& why) override { ports_.lose(rail_, why); }

   private:
    Ports& ports_;
    uint8_t rail_;
  };

  [[nodiscard]] uint8_t count() const { return static_cast<uint8_t>(rails_.size()); }
  void on_changed(uint8_t rail);
  void lose(uint8_t rail, const Error& why);
  void try_to_open(uint8_t rail);
  void regain(uint8_t index, std::unique_ptr<Adapter> adapter);

  const Open open_;
  const Events events_;
  const std::string user_;
  uint64_t now_ns_ = 0;
  bool stay_closed_ = false;
  bool has_failed_ = false;
  Reactor* reactor_ = nullptr;  // once it is woken
  std::vector<std::unique_ptr<RailEvents>> rail_events_;
  Rails rails_;
  std::vector<Reopening> reopenings_;  // one for each rail; last, since it waits for its jobs
};

}  // namespace obj::verbs
