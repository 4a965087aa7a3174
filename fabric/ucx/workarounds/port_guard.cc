// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/workarounds/port_guard.hh"

#include <linux/filter.h>

#include "fabric/listening_port.hh"
#include "fabric/ucx/workarounds/own_sockets.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {
namespace {

bool is_connected_to(int fd, const sockaddr_storage& peer) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  return ::getpeername(fd, reinterpret_cast<sockaddr*>(&address), &size) == 0 &&
         port_of(address) == port_of(peer) && to_string(address) == to_string(peer);
}

// Of those from `first` to before `end`. -1: none.
int find_descriptor(int first, int end, const auto& is_wanted) {
  for (int fd = first; fd < end; fd++) {
    if (is_wanted(fd)) return fd;
  }
  return -1;
}

constexpr uint32_t kHeaderBytes = 16;
constexpr uint32_t kPayloadBytes = 0;  // scratch cells
constexpr uint32_t kLengthHigh = 1;

// Accepts segments without payload, and those that are one message of at least `message_bytes_min`.
// A packet begins with its TCP header here. Jumps count the instructions that they skip.
Result<void> attach_filter(int fd, uint32_t message_bytes_min, const PortRules& rules) {
  const sock_filter instructions[] = {
      // X = bytes of the TCP header, A = bytes of the payload.
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 12), BPF_STMT(BPF_ALU | BPF_AND | BPF_K, 0xf0),
      BPF_STMT(BPF_ALU | BPF_RSH | BPF_K, 2), BPF_STMT(BPF_MISC | BPF_TAX, 0),
      BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0), BPF_STMT(BPF_ALU | BPF_SUB | BPF_X, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 16, 0),  // no payload: accept
      BPF_STMT(BPF_ST, kPayloadBytes),
      BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, message_bytes_min, 0, 13),
      // The upper six bytes of the length are zero.
      BPF_STMT(BPF_LD | BPF_H | BPF_IND, 2), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, 11),
      BPF_STMT(BPF_LD | BPF_W | BPF_IND, 4), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, 9),
      // A = header and length, in little-endian order.
      BPF_STMT(BPF_LD | BPF_B | BPF_IND, 1), BPF_STMT(BPF_ALU | BPF_LSH | BPF_K, 8),
      BPF_STMT(BPF_ST, kLengthHigh), BPF_STMT(BPF_LD | BPF_B | BPF_IND, 0),
      BPF_STMT(BPF_LDX | BPF_MEM, kLengthHigh), BPF_STMT(BPF_ALU | BPF_ADD | BPF_X, 0),
      BPF_STMT(BPF_ALU | BPF_ADD | BPF_K, kHeaderBytes), BPF_STMT(BPF_LDX | BPF_MEM, kPayloadBytes),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_X, 0, 1, 0), BPF_STMT(BPF_RET | BPF_K, 0),  // drop
      BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),                                       // accept, whole
  };
  return apply_rules(rules, fd, instructions);
}

}  // namespace

Result<void> restrict_listener(int listener, const PortRules& rules) {
  if (const auto applied = apply_rules(rules, listener); !applied) return applied;
  if (rules.networks.empty()) return {};
  const in_port_t port = bound_port(listener).value_or(0);
  const int end = descriptors_end();
  for (int fd = 0; fd < end; fd++) {
    sockaddr_storage storage{};
    auto* const peer = reinterpret_cast<sockaddr*>(&storage);
    socklen_t size = sizeof storage;
    if (!is_at(fd, port) || ::getpeername(fd, peer, &size) != 0 || rules.allows(*peer)) continue;
    storage.ss_family = AF_UNSPEC;  // unlike shutdown(), this also empties the receive queue
    static_cast<void>(::connect(fd, peer, size));
  }
  return {};
}

Result<PortGuard> PortGuard::create(int listener, const sockaddr_storage& address,
                                    const PortRules& rules) {
  const auto attached = attach_filter(listener, kHeaderBytes + 1, rules);
  if (!attached) return std::unexpected(attached.error());
  return PortGuard(address, listener);
}

Result<void> PortGuard::admit_last_message(const sockaddr_storage& peer) {
  // A dialler may have one port for its connections to several listeners of this process.
  const auto is_wanted = [&](int fd) {
    return is_connected_to(fd, peer) && is_at(fd, port_of(address_));
  };
  // Those who dial at once have descriptors side by side.
  int fd = find_descriptor(last_found_, last_found_ + kNeighbours, is_wanted);
  if (fd < 0) fd = find_descriptor(0, descriptors_end(), is_wanted);
  if (fd < 0) return std::unexpected(Error{ErrorCode::kNotFound, 0, "admit_last_message"});
  last_found_ = fd;
  return attach_filter(fd, kHeaderBytes, {});  // its network has been checked
}

}  // namespace obj::ucx
