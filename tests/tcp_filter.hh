// SPDX-License-Identifier: Apache-2.0
// tests/tcp_filter.hh -- whether we may guard a port of UCX's: since Linux 6.18 that needs
// CAP_NET_ADMIN.
#pragma once

#include <linux/filter.h>
#include <sys/socket.h>

#include <cstdint>

#include "base/os/unique_fd.hh"

namespace obj {

inline bool may_filter_tcp() {
  sock_filter accept_all = BPF_STMT(BPF_RET | BPF_K, UINT32_MAX);
  const sock_fprog program{1, &accept_all};
  const UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return ::setsockopt(socket.get(), SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
}

inline constexpr const char* kNoTcpFilter = "needs CAP_NET_ADMIN, to guard a port";

}  // namespace obj
