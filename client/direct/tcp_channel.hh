// SPDX-License-Identifier: Apache-2.0
// client/direct/tcp_channel.hh -- direct reads over a TCP socket that objd has connected.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "base/os/unique_fd.hh"
#include "fabric/direct/batch.hh"
#include "fabric/direct/channel.hh"

namespace obj::client {

// It keeps two batches in flight. A batch that has arrived may need a *sequel*, which names slots
// and generations. That checks the large ranges, which the holder sends without a pin or a copy in
// a large call, and repeats those that have not come from the copy of their id's first range.
class TcpChannel final : public direct::Channel {
 public:
  explicit TcpChannel(UniqueFd socket) : socket_(std::move(socket)) {}

  State connect() override;
  bool start(std::span<direct::Read> reads, direct::CallClock& clock) override;
  Progress advance(direct::CallClock& clock, bool blocks) override;
  bool arm(std::span<pollfd, 2> waits) override;
  bool wake(std::span<const pollfd, 2> waits) override { return waits[0].revents != 0; }
  void leave_in_child() override { UniqueFd(-1) = std::move(socket_); }

 private:
  // From this size of a call on, the last round trip costs less than the holder's copy.
  static constexpr uint64_t kCheckedCallBytesMin = 4 << 20;
  // A check waits behind one batch, and a call that is given up keeps only what was checked.
  static constexpr uint64_t kCheckedBatchBytes = 2 << 20;

  struct Flight {
    direct::Batch batch;
    std::span<direct::Read> unsettled;
    int64_t payload_bytes = 0;             // that have come for those; negative within the heads
    std::vector<direct::Read> sequel;      // empty in any other batch
    std::vector<direct::Read*> originals;  // of those
  };

  bool send(std::span<direct::Read> reads);
  bool send_more();
  bool send_sequel();
  void settle(Flight& flight);
  static void settle_sequel(Flight& flight);

  UniqueFd socket_;
  bool is_checked_ = false;
  std::span<direct::Read> unsent_;
  const direct::Read* first_ = nullptr;  // of the id that was settled last
  std::vector<direct::Read*> unproven_;  // for the next sequel
  std::array<Flight, 4> flights_;        // a ring
  size_t sent_ = 0;
  size_t received_ = 0;
  size_t open_batches_ = 0;  // without the sequels
};

}  // namespace obj::client
