// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/plugin/read_targets.hh"

#include <algorithm>
#include <cstring>

#include "base/clock.hh"

namespace obj::verbs {
namespace {

// A piece that gets less than this is not worth its registration.
constexpr uint64_t kWorthRegisteringBytes = 256 << 10;

}  // namespace

ReadTarget ReadTargets::place(const direct::Read& read, std::span<std::byte> wanted, uint64_t work,
                              direct::CallClock& clock) {
  wanted = wanted.first(std::min(wanted.size(), Card::kBlockBytes));
  const ReadTarget straight = read.buffer.empty() ? ReadTarget{} : in_buffer(read, wanted, clock);
  if (!straight.bytes.empty()) return straight;
  const bool fits = !bounces_.empty() && wanted.size() <= bounces_.back().room.bytes.size();
  if (!fits && !add_bounce(wanted.size())) return {};
  Bounce& bounce = bounces_.back();
  const std::span bytes =
      bounce.room.bytes.first(std::min(wanted.size(), bounce.room.bytes.size()));
  bounce.room.bytes = bounce.room.bytes.subspan(bytes.size());
  bounce.last_work = work;
  copies_.push_back({wanted.data(), bytes, work});
  return {bytes, bounce.room.key};
}

ReadTarget ReadTargets::in_buffer(const direct::Read& read, std::span<std::byte> wanted,
                                  direct::CallClock& clock) {
  if (const uint64_t count = card_.forgotten(); std::exchange(forgotten_, count) != count) {
    buffers_.clear();
  }
  std::span<Card::Piece>& pieces = buffers_[read.buffer.data()];
  if (pieces.empty()) pieces = card_.pieces_of(read.buffer);
  const auto offset = static_cast<size_t>(wanted.data() - read.buffer.data());
  const size_t inside = offset % Card::kPieceBytes;
  Card::Piece& piece = pieces[offset / Card::kPieceBytes];
  if (!piece.is_tried) piece.bounced_bytes += wanted.size();
  if (!piece.is_tried && piece.bounced_bytes >= kWorthRegisteringBytes && clock.may_prepare()) {
    const uint64_t began_ns = monotonic_ns();
    const std::span rest = read.buffer.subspan(offset - inside);
    card_.register_piece(piece, rest.first(std::min(rest.size(), Card::kPieceBytes)));
    clock.preparing_ns += monotonic_ns() - began_ns;
  }
  if (!piece.is_tried || piece.region == nullptr) return {};
  return {wanted.first(std::min(wanted.size(), Card::kPieceBytes - inside)), piece.region->lkey};
}

bool ReadTargets::add_bounce(size_t size_bytes) {
  if (bounces_.size() == kBouncesMax) return false;
  Card::Block* const block =
      is_own_free_ && size_bytes <= kOwnBytes ? nullptr : card_.take_block(last_block_);
  if (block == nullptr && !std::exchange(is_own_free_, false)) return false;
  const PinnedMemory& memory = block != nullptr ? *block->memory : *own_;
  bounces_.push_back({block, {memory.bytes, memory.region->lkey}, 0});
  return true;
}

void ReadTargets::on_completed(uint64_t work) {
  auto copy = copies_.begin();
  for (; copy != copies_.end() && copy->work <= work; ++copy) {
    std::memcpy(copy->to, copy->from.data(), copy->from.size());
  }
  copies_.erase(copies_.begin(), copy);
  release(work);
}

void ReadTargets::release(uint64_t work) {
  auto bounce = bounces_.begin();
  for (; bounce != bounces_.end() && bounce->last_work <= work; ++bounce) {
    is_own_free_ = is_own_free_ || bounce->block == nullptr;
    if (bounce->block != nullptr) card_.give_back(*(last_block_ = bounce->block));
  }
  bounces_.erase(bounces_.begin(), bounce);
}

}  // namespace obj::verbs
