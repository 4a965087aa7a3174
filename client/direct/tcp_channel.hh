// SPDX-License-Identifier: Apache-2.0
// client/direct/tcp_channel.hh -- direct reads over a TCP socket that objd has connected.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/loop/adaptive_spin.hh"
#include "base/os/unique_fd.hh"
#include "fabric/direct/batch.hh"
#include "fabric/direct/channel.hh"

namespace obj::client {

// It keeps two batches in flight. The holder sends the large ranges of a large call without a pin
// or a copy, so the channel asks for their generations once more at the end.
class TcpChannel final : public direct::Channel {
 public:
  TcpChannel(UniqueFd socket, uint64_t spin_ns);

  State connect() override { return can_wait_ ? State::kReady : State::kFailed; }
  bool start(std::span<direct::Read> reads) override;
  bool finish(direct::ReadLimits& limits) override;
  void leave_in_child() override { UniqueFd(-1) = std::move(socket_); }

 private:
  // From this size of a call on, that last round trip costs less than the holder's copy.
  static constexpr uint64_t kCheckedCallBytesMin = 4 << 20;

  bool send(std::span<direct::Read> reads);
  bool send_more();
  bool receive_all(direct::ReadLimits& limits);
  bool receive(direct::Batch& batch, direct::ReadLimits& limits);
  bool check_generations(direct::ReadLimits& limits);

  UniqueFd socket_;
  bool can_wait_;  // a blocking receive ends after ReadLimits::kLookNs
  AdaptiveSpin spin_;
  std::span<direct::Read> reads_;
  bool is_checked_ = false;
  std::span<direct::Read> unsent_;
  std::array<direct::Batch, 2> batches_;  // a ring
  size_t sent_ = 0;
  size_t received_ = 0;
  std::vector<direct::Read> checks_;
};

}  // namespace obj::client
