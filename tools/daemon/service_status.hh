// SPDX-License-Identifier: Apache-2.0
// tools/daemon/service_status.hh -- the line "Status:" of systemctl status.
#pragma once

#include <string>

namespace obj {

// The line is absent while all is well. Without systemd it does nothing.
class ServiceStatus {
 public:
  // What the daemon waits for or is cut off from. Empty: nothing.
  void set_trouble(const std::string& text) { change(trouble_, text); }
  // What the last reload has left undone. Empty: nothing.
  void set_reload(const std::string& text) { change(reload_, text); }

 private:
  void change(std::string& part, const std::string& text);

  std::string trouble_;
  std::string reload_;
};

}  // namespace obj
