// SPDX-License-Identifier: Apache-2.0
// tools/daemon/service_status.hh -- tells systemd, or another manager that sets NOTIFY_SOCKET, how
// the daemon is.
#pragma once

#include <string>
#include <string_view>

namespace obj {

// Sends one datagram to the socket that the environment variable `name` names, if it is set.
void notify_socket(const char* name, std::string_view text, int send_flags = 0);

// Sends an assignment of sd_notify(3), such as "READY=1". It does nothing without a manager.
void notify_manager(std::string_view assignment);

// The line "Status:" of systemctl status. It is absent while all is well.
class ServiceStatus {
 public:
  // Shows what the daemon waits for or is cut off from. An empty text clears it.
  void set_problem(const std::string& text) { change(problem_, text); }
  // Shows what the last reload has left undone. An empty text clears it.
  void set_reload(const std::string& text) { change(reload_, text); }

 private:
  void change(std::string& part, const std::string& text);

  std::string problem_;
  std::string reload_;
};

}  // namespace obj
