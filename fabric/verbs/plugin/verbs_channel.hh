// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/verbs_channel.hh -- a direct connection over verbs: a queue pair, and the
// socket beside it. See "Over verbs" in docs/internals/direct.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/os/unique_fd.hh"
#include "fabric/direct/channel.hh"
#include "fabric/verbs/plugin/object_reads.hh"

namespace obj::verbs {

class VerbsChannel final : public direct::Channel {
 public:
  // Sends the offer. Null: the device has no more queue pairs, or no locked memory is left.
  static std::unique_ptr<VerbsChannel> open(std::shared_ptr<Card> card, UniqueFd socket,
                                            const ClientPath& path);
  ~VerbsChannel() override { uses_.send(socket_.get()); }

  State connect() override;
  [[nodiscard]] uint64_t resend_ns() const override;
  bool start(std::span<direct::Read> reads, direct::CallClock& clock) override;
  Progress advance(direct::CallClock& clock, bool blocks) override;
  bool arm(std::span<pollfd, 2> waits) override;
  bool wake(std::span<const pollfd, 2> waits) override;
  bool keep_house(uint64_t now_ns) override;
  void leave_in_child() override;

 private:
  VerbsChannel(std::shared_ptr<Card> card, UniqueFd socket, const ClientPath& path);
  State await_probe();
  bool has_completions();

  const std::shared_ptr<Card> card_;
  UniqueFd socket_;
  const std::unique_ptr<PinnedMemory> cells_;
  ReadTargets targets_;
  ClientQueue queue_;  // after the memory that it writes
  UseOutbox uses_;
  std::vector<std::byte> inbox_;
  std::unique_ptr<ObjectReads> reads_;  // from the holder's answer on
  uint64_t taken_bytes_ = 0;            // of the queue's completed ones
};

}  // namespace obj::verbs
