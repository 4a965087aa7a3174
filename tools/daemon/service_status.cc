// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/service_status.hh"

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <utility>

#include "base/os/unique_fd.hh"

namespace obj {

void notify_socket(const char* name, std::string_view text, int send_flags) {
  const char* const variable = std::getenv(name);
  const std::string_view path = variable != nullptr ? variable : "";
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.empty() || path.size() >= sizeof address.sun_path) return;
  std::ranges::copy(path, address.sun_path);
  if (path.front() == '@') address.sun_path[0] = '\0';  // an abstract name
  const UniqueFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ::sendto(socket.get(), text.data(), text.size(), MSG_NOSIGNAL | send_flags,
           reinterpret_cast<const sockaddr*>(&address),
           static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size()));
}

void notify_manager(std::string_view assignment) { notify_socket("NOTIFY_SOCKET", assignment); }

void ServiceStatus::change(std::string& part, const std::string& text) {
  if (std::exchange(part, text) == text) return;
  constexpr size_t kBytesMax = 1024;  // systemd drops a long notice
  std::string line = reload_ + (reload_.empty() || problem_.empty() ? "" : "; ") + problem_;
  line.resize(std::min(line.size(), kBytesMax));
  // A line end would begin another assignment, and systemd ignores text that is not UTF-8.
  std::ranges::replace_if(line, [](char each) { return each < ' ' || each > '~'; }, '?');
  notify_manager("STATUS=" + line);
}

}  // namespace obj
