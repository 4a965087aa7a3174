// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/verbs_channel.hh -- direct reads as one-sided READs of the holder's table and
// arena. See "Over verbs" in docs/internals/direct.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/os/unique_fd.hh"
#include "fabric/direct/channel.hh"
#include "fabric/verbs/client_wire.hh"
#include "fabric/verbs/plugin/card.hh"
#include "fabric/verbs/plugin/client_queue.hh"

namespace obj::verbs {

// All that the holder's memory says is input. The bytes of a hit are proven as in "The check" in
// docs/internals/verbs.md.
//
// Lifetime: the card must outlive it.
class VerbsChannel final : public direct::Channel {
 public:
  // REQUIRES: the queue's offer has been sent on the socket.
  VerbsChannel(Card& card, UniqueFd socket, std::unique_ptr<ClientQueue> queue)
      : card_(card), socket_(std::move(socket)), queue_(std::move(queue)) {}

  State connect() override;
  bool start(std::span<direct::Read> reads) override {
    reads_ = reads;
    return true;
  }
  bool finish(direct::ReadLimits& limits) override;
  void leave_in_child() override;

 private:
  // The reads that share their doorbells.
  static constexpr size_t kGroupMax = 64;
  static constexpr size_t kLocations = 1024;

  // What a slot has shown of a sealed object in the index.
  struct Location {
    ObjectId id{};
    uint64_t control = 0;  // 0: there is none
    uint64_t offset = 0;
    uint64_t data_bytes = 0;
    uint32_t slot = 0;

    friend bool operator==(const Location&, const Location&) = default;
  };
  // The mark is not read again before `until_ns`.
  struct KnownLocation {
    Location location;
    uint64_t version = 0;
    uint64_t until_ns = 0;
  };
  // The start of the bounce buffer.
  struct Scratch {
    std::array<std::array<std::byte, kSlotBytes>, kGroupMax> slots;
    std::array<uint64_t, kGroupMax> marks;
    std::array<uint32_t, kGroupMax> links;  // slot + 1 of the next in the chain; 0: its end
  };
  struct Copy {
    std::byte* to;
    std::span<const std::byte> from;
  };

  // These return false if the queue pair has failed.
  bool read_group(std::span<direct::Read> reads, direct::ReadLimits& limits);
  bool locate(std::span<const direct::Read> reads, direct::ReadLimits& limits);
  bool add_data(const direct::Read& read, const Location& location, direct::ReadLimits& limits);
  bool add_slot(size_t index, uint32_t slot, direct::ReadLimits& limits, bool is_fenced);
  bool run(direct::ReadLimits& limits);

  [[nodiscard]] Scratch& scratch() const { return *reinterpret_cast<Scratch*>(bounce_->data()); }
  [[nodiscard]] Location location_in(size_t index, uint32_t slot) const;
  std::optional<uint32_t> key_of(std::span<std::byte> buffer);
  KnownLocation& known(const ObjectId& id);
  void tell_uses();

  Card& card_;
  UniqueFd socket_;
  const std::unique_ptr<ClientQueue> queue_;
  std::vector<std::byte> inbox_;

  // Of the holder, from its answer on.
  ClientAnswer holder_;
  uint32_t slot_count_ = 0;
  uint32_t bucket_count_ = 0;
  uint64_t heads_offset_ = 0;
  uint64_t slots_offset_ = 0;
  uint64_t hash_seed_ = 0;
  std::vector<KnownLocation> known_;  // by the hash of the id

  // Of the call that runs.
  std::span<direct::Read> reads_;
  uint64_t now_ns_ = 0;
  std::unique_ptr<Bounce> bounce_;
  size_t bounced_bytes_ = 0;
  const std::byte* last_buffer_ = nullptr;
  std::optional<uint32_t> last_key_;
  std::vector<Copy> copies_;  // out of it, after the next run
  std::array<KnownLocation, kGroupMax> found_{};

  std::vector<UsedCopy> uses_;  // that the holder has not been told
  uint64_t told_ns_ = 0;
  bool can_tell_ = true;
};

}  // namespace obj::verbs
