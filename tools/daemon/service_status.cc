// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/service_status.hh"

#include <algorithm>
#include <utility>

#include "tools/daemon/manager_notice.hh"

namespace obj {

void ServiceStatus::change(std::string& part, const std::string& text) {
  if (std::exchange(part, text) == text) return;
  constexpr size_t kBytesMax = 1024;  // systemd drops a long notice
  std::string line = reload_ + (reload_.empty() || trouble_.empty() ? "" : "; ") + trouble_;
  line.resize(std::min(line.size(), kBytesMax));
  // A line end would begin another assignment, and systemd ignores text that is not UTF-8.
  std::ranges::replace_if(line, [](char each) { return each < ' ' || each > '~'; }, '?');
  notify_manager("STATUS=" + line);
}

}  // namespace obj
