// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/gate/gated_socket.hh -- one TCP connection of UCX, from its start until UCX may use
// it.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "fabric/ucx/gate/gate_handshake.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {

// UCX owns the descriptor. Threads: any, under the lock of the gates.
class GatedSocket {
 public:
  enum class Stage : uint8_t {
    kProving,
    kProved,
    kEnded,  // UCX reads its end, and closes it
  };

  // An accepted one. `is_data`: at a data port, and not at the listener.
  GatedSocket(int fd, const SocketAddress& peer, bool is_data, const Secrets& secrets,
              GateVerdict objection);
  // A dialled one.
  GatedSocket(int fd, const SocketAddress& peer);

  // It is readable.
  void advance();
  // Keeps what UCX sends. Returns how much it took, or a negative errno.
  ssize_t hold(std::string_view bytes, const Secrets& secrets);
  void end(GateVerdict why);

  [[nodiscard]] Stage stage() const { return stage_; }
  [[nodiscard]] bool is_open() const { return stage_ == Stage::kProved; }
  [[nodiscard]] bool is_dialled() const { return is_dialled_; }
  [[nodiscard]] bool is_data() const { return is_data_; }
  [[nodiscard]] const SocketAddress& peer() const { return peer_; }
  // Why it has ended, or will.
  [[nodiscard]] GateVerdict why() const { return why_; }
  // Its handshake has begun, and the peer has sent nothing.
  [[nodiscard]] bool is_silent() const;
  [[nodiscard]] bool has_input() const;
  // Since its handshake began, or since it has opened.
  [[nodiscard]] uint64_t age_ms() const;

 private:
  void flush();

  int fd_;
  SocketAddress peer_;
  bool is_dialled_;
  bool is_data_ = false;
  Stage stage_ = Stage::kProving;
  GateVerdict why_ = GateVerdict::kPending;
  uint64_t began_ns_ = 0;
  std::optional<GateHandshake> handshake_;
  std::string held_;
};

}  // namespace obj::ucx
