// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/card.hh -- one RDMA device in a client, and the memory that it may write.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "fabric/verbs/device/handles.hh"

namespace obj::verbs {

// Private memory that a card may write. A forked child does not have it.
struct PinnedMemory {
  ~PinnedMemory();

  std::span<std::byte> bytes;
  RegionHandle region;
};

// Its channels share it, and the last one closes it.
//
// Threads: any.
class Card {
 public:
  static constexpr size_t kBlockBytes = 256 << 10;
  // A card registers so much in about a millisecond.
  static constexpr size_t kPieceBytes = 8 << 20;

  // Bounce memory. Whoever sets `is_taken` (acquire) owns it.
  struct alignas(64) Block {
    std::atomic<bool> is_taken = false;
    std::unique_ptr<PinnedMemory> memory;
  };
  // Of a buffer of obj_alloc() or obj_register().
  struct Piece {
    std::atomic<bool> is_tried = false;  // release; `region` is constant from then on
    std::atomic<uint64_t> bounced_bytes = 0;
    RegionHandle region;  // null: the device has refused it
  };

  // `is_relaxed`: the bytes of objects may arrive in any order. Null: this process cannot open it.
  static std::shared_ptr<Card> open(const std::string& name, bool is_relaxed);
  ~Card();

  [[nodiscard]] ibv_context& context() const { return *context_; }
  [[nodiscard]] ibv_pd& domain() const { return *domain_; }
  // Whether the device was removed or has failed. Calls with the same time ask the kernel once.
  bool is_lost(uint64_t now_ns);
  // The device has refused to destroy a queue pair. Only closing it frees that.
  void on_stuck() { is_lost_ = is_stuck_ = true; }

  // Null: no memory, or no locked memory, is left.
  std::unique_ptr<PinnedMemory> pin(size_t size_bytes, bool is_for_objects);
  // Prefers `last`, which may be null, so that threads keep apart. Null: there is none to be had.
  Block* take_block(Block* last);
  void give_back(Block& block);

  // They are valid until the buffer is forgotten, which changes forgotten().
  std::span<Piece> pieces_of(std::span<std::byte> buffer);
  // Does nothing while another thread registers a piece, or forks.
  void register_piece(Piece& piece, std::span<std::byte> memory);
  void forget(const void* buffer);
  [[nodiscard]] uint64_t forgotten() const { return forgotten_.load(); }

 private:
  static constexpr size_t kBlocksMax = 128;

  ContextHandle context_;
  DomainHandle domain_;
  int object_access_ = IBV_ACCESS_LOCAL_WRITE;
  std::atomic<bool> is_lost_ = false;
  std::atomic<bool> is_stuck_ = false;
  std::atomic<uint64_t> looked_ns_ = 0;
  std::atomic<uint64_t> forgotten_ = 0;
  std::atomic<size_t> blocks_max_ = kBlocksMax;
  std::vector<Block> blocks_ = std::vector<Block>(kBlocksMax);
  std::mutex mutex_;
  std::map<const void*, std::vector<Piece>> buffers_;  // guarded by mutex_
};

}  // namespace obj::verbs
