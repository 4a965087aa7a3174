// SPDX-License-Identifier: Apache-2.0
#include "node/session/peer_access.hh"

#include <sys/socket.h>

#include <algorithm>
#include <vector>

namespace obj {
namespace {

bool has_supplementary_group(int socket, gid_t group) {
  socklen_t size = 0;
  gid_t none = 0;
  ::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, &none, &size);  // fails, and tells the size
  if (size == 0) return false;
  std::vector<gid_t> groups(size / sizeof(gid_t));
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, groups.data(), &size) == 0 &&
         std::ranges::find(groups, group) != groups.end();
}

}  // namespace

Access access_of(int socket, const AccessPolicy& policy) {
  // If the kernel does not say, the client is the user "nobody".
  constexpr uint32_t kNobody = 65534;
  ucred credentials{.pid = 0, .uid = kNobody, .gid = kNobody};
  socklen_t size = sizeof credentials;
  ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &credentials, &size);
  const auto& group = policy.admin_group;
  return {policy, credentials.uid,
          group && (credentials.gid == *group || has_supplementary_group(socket, *group))};
}

}  // namespace obj
