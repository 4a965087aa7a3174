// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/gate/refusals.hh -- what each side says when the gate has refused a connection.
#pragma once

#include <optional>

#include "base/log.hh"
#include "base/protocol.hh"
#include "base/result.hh"
#include "fabric/ucx/gate/gate_handshake.hh"
#include "fabric/ucx/lasting_text.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {

inline std::optional<Error> error_of_dial(GateVerdict why, const Secrets& secrets) {
  switch (why) {
    case GateVerdict::kOtherSecret:
      return Error{
          ErrorCode::kInvalid, 0,
          lasting_text("handshake: the peer has another cluster secret, or is reached through NAT; "
                       "copy the secret_file of one node to all others, which here is " +
                       secrets.file)};
    case GateVerdict::kOldRelease:
      return Error{ErrorCode::kVersion, 0,
                   lasting_text("handshake: " + why_refused("the peer", 0, "this daemon"))};
    case GateVerdict::kOtherNetwork:
      return Error{ErrorCode::kInvalid, 0,
                   "handshake: allowed_networks of the listener lacks the address that was dialled "
                   "from; add it there"};
    case GateVerdict::kNoDataPort:
      return Error{ErrorCode::kInvalid, 0,
                   "handshake: the listener's UCX does not use the address that was dialled; name "
                   "that address in its `listen`, and check its net_devices"};
    case GateVerdict::kForeign:
      return Error{ErrorCode::kInvalid, 0,
                   "handshake: the server is not objd; check the address and the port"};
    default: return std::nullopt;
  }
}

inline void log_refusal(GateVerdict why, const SocketAddress& peer, const Secrets& secrets) {
  if (why == GateVerdict::kForeign || why == GateVerdict::kSilent) {
    log::debug("stranger_refused", {{"from", peer.host()}});
  } else if (const auto error = error_of_dial(why, secrets)) {
    log::remind(log::Level::kWarn, "peer_refused", {{"from", peer.host()}, {"error", *error}},
                peer.host() + error->where);
  }
}

// The dialler's owner reports the error, but cannot tell which addresses it is about.
inline void log_refused_dial(GateVerdict why, const SocketAddress& own, const SocketAddress& peer) {
  if (why != GateVerdict::kOtherNetwork && why != GateVerdict::kNoDataPort) return;
  const auto error = error_of_dial(why, {});
  log::remind(log::Level::kWarn, "dial_refused",
              {{"from", own.host()}, {"to", to_string(peer.storage)}, {"error", *error}},
              peer.host());
}

}  // namespace obj::ucx
