// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/start_wait.hh"

#include <signal.h>

#include <iostream>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "tools/daemon/daemon_signals.hh"
#include "tools/daemon/service_status.hh"

namespace obj {

Setting start_wait_setting(uint32_t& seconds) {
  return {
      "start_wait_s", "how long the start waits for a host name, an address or a mount", "120",
      [&seconds](const std::string& value) { return apply_number(value, 0, UINT32_MAX, seconds); }};
}

std::optional<int> wait_until_ready(const char* program, uint32_t seconds,
                                    const std::function<std::string()>& why_too_early) {
  constexpr timespec kPause{.tv_sec = 0, .tv_nsec = 250'000'000};
  const uint64_t deadline_ns = monotonic_ns() + uint64_t{seconds} * 1'000'000'000;
  sigset_t stops = daemon_signals();
  ::sigdelset(&stops, SIGHUP);
  ServiceStatus status;
  std::string logged;
  for (std::string why = why_too_early(); !why.empty(); why = why_too_early()) {
    if (monotonic_ns() >= deadline_ns) {
      log::error("start_failed", {{"reason", why}, {"waited_s", seconds}});
      log::flush();
      std::cerr << program << ": " << why << "\n";
      return 1;
    }
    if (std::exchange(logged, why) != why) {
      log::warn("start_waits", {{"reason", why}, {"start_wait_s", seconds}});
    }
    status.set_problem("waiting: " + why);
    notify_manager("EXTEND_TIMEOUT_USEC=90000000");  // a name server may take that long
    if (const int signal = ::sigtimedwait(&stops, nullptr, &kPause); signal > 0) {
      log::info("stopping", {{"signal", signal}});
      return 0;
    }
  }
  status.set_problem("");
  return std::nullopt;
}

}  // namespace obj
