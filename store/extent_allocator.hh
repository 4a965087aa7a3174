// SPDX-License-Identifier: Apache-2.0
// store/extent_allocator.hh -- which part of the arena belongs to whom, and which to nobody.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/check.hh"
#include "store/intrusive.hh"

namespace obj {

// How much of the arena a set of extents needs when it is packed tightly.
//
// An extent of a page or more starts on a page boundary. Only smaller extents can use the rest of
// its last page, its padding.
class Footprint {
 public:
  static constexpr uint64_t kPageBytes = 4096;

  static constexpr uint64_t padded(uint64_t extent_bytes) {
    if (extent_bytes < kPageBytes) return extent_bytes;
    return (extent_bytes + kPageBytes - 1) & ~(kPageBytes - 1);
  }

  void add(uint64_t extent_bytes) {
    (extent_bytes < kPageBytes ? small_bytes_ : large_bytes_) += extent_bytes;
    padding_bytes_ += padded(extent_bytes) - extent_bytes;
  }
  void remove(uint64_t extent_bytes) {
    (extent_bytes < kPageBytes ? small_bytes_ : large_bytes_) -= extent_bytes;
    padding_bytes_ -= padded(extent_bytes) - extent_bytes;
  }

  uint64_t padding_bytes() const { return padding_bytes_; }

  // An upper bound of the room that the set leaves in [start, end) for a new extent of this size.
  uint64_t room_in(uint64_t start, uint64_t end, uint64_t extent_bytes) const {
    uint64_t taken = large_bytes_ + small_bytes_;
    if (extent_bytes >= kPageBytes) {
      const uint64_t head_bytes = (kPageBytes - start % kPageBytes) % kPageBytes;
      taken = large_bytes_ + std::max(small_bytes_, padding_bytes_ + head_bytes);
    }
    return end - start - std::min(taken, end - start);
  }

  friend bool operator==(const Footprint&, const Footprint&) = default;

 private:
  uint64_t large_bytes_ = 0;
  uint64_t small_bytes_ = 0;
  uint64_t padding_bytes_ = 0;
};

// Reuses the nodes of intrusive containers without malloc.
//
// Nodes are made in blocks, never move, and go back to malloc only with the pool: there are as many
// as were ever in use at once. A node comes as its last user left it.
//
// Lifetime: containers that link the nodes must be empty when the pool goes.
template <class Node>
class NodePool {
 public:
  Node& take() {
    if (spare_.empty()) grow();
    Node& node = *spare_.back();
    spare_.pop_back();
    return node;
  }
  void put_back(Node& node) { spare_.push_back(&node); }

 private:
  static constexpr size_t kBlock = 256;

  void grow() {
    blocks_.push_back(std::make_unique<Node[]>(kBlock));
    // Room for all nodes, so that put_back() never calls malloc; doubled, so that growing stays
    // cheap.
    const size_t nodes = blocks_.size() * kBlock;
    if (spare_.capacity() < nodes) spare_.reserve(2 * nodes);
    for (size_t i = kBlock; i > 0; i--) spare_.push_back(&blocks_.back()[i - 1]);
  }

  std::vector<std::unique_ptr<Node[]>> blocks_;
  std::vector<Node*> spare_;
};

// A piece of the arena, used or free. A used one is its user's, and may be part of something
// larger: allocate() fills it in and links it, free() unlinks it. Between the two it must not move.
struct Extent {
  uint64_t offset = 0;
  uint64_t size_bytes = 0;
  ListHook address_hook;  // while it is used or free: all extents, by address, without gaps
  bool is_free = false;

  uint64_t end() const { return offset + size_bytes; }
};

// Hands out extents of [start, start + capacity) by best fit, and merges what comes back with its
// neighbours.
//
// Knows numbers only: the arena itself is never touched, so nothing that a client writes there can
// harm the allocator. Neighbours are found in O(1), since used extents are in the list too; a best
// fit in O(log k) with k different lengths of free extents. Nothing calls malloc once there have
// been as many free extents before.
//
// From 4 KiB up extents start on a 4 KiB boundary. So what counts about a free extent is how much
// of it follows its first such boundary ("paged"); what has not a whole page left is kept apart,
// for small requests only ("sliver"). That way a fit is never overlooked, and none needs to be
// tried in vain.
class ExtentAllocator {
 public:
  static constexpr uint64_t kAlign = 64;
  static constexpr uint64_t kPageAlign = Footprint::kPageBytes;
  static constexpr uint64_t kCapacityMax = uint64_t{1} << 62;

  // REQUIRES: capacity_bytes <= kCapacityMax; `start` is a multiple of kPageAlign. What is beyond a
  // multiple of kAlign is not used.
  explicit ExtentAllocator(uint64_t capacity_bytes, uint64_t start = 0);
  ~ExtentAllocator();

  // How long the extent for a request is: rounded up to kAlign, at least kAlign.
  // REQUIRES: size_bytes <= kCapacityMax.
  [[gnu::always_inline]] static uint64_t extent_bytes(uint64_t size_bytes) {
    OBJ_CHECK(size_bytes <= kCapacityMax);
    return std::max((size_bytes + kAlign - 1) & ~(kAlign - 1), kAlign);
  }
  // Where an extent for a request of this size may begin, from `start` on.
  static uint64_t aligned(uint64_t start, uint64_t size_bytes) {
    if (extent_bytes(size_bytes) < kPageAlign) return start;
    return (start + kPageAlign - 1) & ~(kPageAlign - 1);
  }
  // Whether an extent for a request of this size lies in [start, end) if all of that is free.
  static bool fits_between(uint64_t start, uint64_t end, uint64_t size_bytes);

  // False if no free extent holds it. REQUIRES: `extent` is not in use.
  bool allocate(uint64_t size_bytes, Extent& extent);
  // The same at this offset. False: it is misaligned, or not behind all used extents.
  bool allocate_at(uint64_t offset, uint64_t size_bytes, Extent& extent);
  // Whether allocate() would succeed.
  bool fits(uint64_t size_bytes);

  // REQUIRES: allocated here, and not freed yet.
  void free(Extent& extent);
  // Many at once: runs of neighbours are merged before any is looked up by length. Any order.
  void free(std::span<Extent* const> extents);

  // These give a used extent another offset. False: there is none, and nothing has changed.
  // The best-fitting hole that is not its neighbour.
  bool move_to_other_hole(Extent& extent);
  // The start of the hole below it.
  bool slide_down(Extent& extent);
  bool can_slide_down(Extent& extent);
  // `to` takes the place of the used extent `from`. REQUIRES: `to` is not in use.
  void hand_over(Extent& from, Extent& to);

  uint64_t capacity_bytes() const { return capacity_bytes_; }
  uint64_t free_bytes() const { return free_bytes_; }
  // The largest request that would succeed now.
  uint64_t largest_free_bytes() const;
  // Null if nothing is free.
  Extent* largest_hole();
  // The most that a request of this size could get if all used extents were packed tightly.
  uint64_t usable_bytes(uint64_t size_bytes) const {
    return footprint_.room_in(start_, start_ + capacity_bytes_, extent_bytes(size_bytes));
  }
  const Footprint& footprint() const { return footprint_; }
  size_t free_extents() const { return free_extents_; }

  // The neighbours by address, used or free; null at the ends. REQUIRES: `extent` is used or free.
  Extent* before(Extent& extent);
  Extent* after(Extent& extent);
  Extent* first() { return by_address_.empty() ? nullptr : &by_address_.front(); }

  // Aborts if the extents do not tile the arena, or the lengths contradict them. O(n log n).
  void check_invariants() const;

 private:
  struct SizeClass;
  struct FreeExtent : Extent {
    ListHook class_hook;
    SizeClass* size_class = nullptr;  // null: merged just now, not classified yet

    uint64_t first_page() const { return (offset + kPageAlign - 1) & ~(kPageAlign - 1); }
    uint64_t paged_bytes() const;
  };
  static_assert(sizeof(FreeExtent) == 64);  // a cache line

  // All free extents of one length. Stores are full of objects of a few sizes, so there are few
  // classes even where there are a million holes, and the trees stay in the cache.
  struct SizeClass {
    uint64_t size_bytes = 0;
    TreeHook tree_hook;
    // The one freed last in front: its lines are warm.
    intrusive::list<FreeExtent,
                    intrusive::member_hook<FreeExtent, ListHook, &FreeExtent::class_hook>,
                    intrusive::constant_time_size<false>>
        extents;
  };
  struct ClassKey {
    using type = uint64_t;
    type operator()(const SizeClass& size_class) const { return size_class.size_bytes; }
  };
  using ClassTree =
      intrusive::set<SizeClass, intrusive::member_hook<SizeClass, TreeHook, &SizeClass::tree_hook>,
                     intrusive::key_of_value<ClassKey>, intrusive::constant_time_size<false>>;
  using AddressList =
      intrusive::list<Extent, intrusive::member_hook<Extent, ListHook, &Extent::address_hook>,
                      intrusive::constant_time_size<false>>;

  ClassTree& tree_of(const FreeExtent& extent) {
    return extent.paged_bytes() > 0 ? paged_ : slivers_;
  }
  static uint64_t class_bytes(const FreeExtent& extent);
  FreeExtent* best_fit(uint64_t extent_bytes);
  void move_into(FreeExtent& hole, Extent& extent);
  void cut(FreeExtent& from, Extent& taken);
  FreeExtent& insert_free(AddressList::iterator before, uint64_t offset, uint64_t size_bytes);
  void merge(Extent& extent);
  void absorb(FreeExtent& into, FreeExtent& next);
  void set_aside(FreeExtent& extent);
  void classify_merged();
  void classify(FreeExtent& extent);
  void declassify(FreeExtent& extent);
  void shrink(FreeExtent& extent, uint64_t offset, uint64_t size_bytes);
  void discard(FreeExtent& extent);
  void check_class(const FreeExtent& extent) const;

  NodePool<FreeExtent> free_pool_;  // before what links the nodes
  NodePool<SizeClass> class_pool_;
  AddressList by_address_;
  ClassTree paged_;                  // by paged_bytes()
  ClassTree slivers_;                // by size_bytes
  std::vector<FreeExtent*> merged_;  // free extents that wait for classify_merged()
  uint64_t start_;
  uint64_t capacity_bytes_;
  uint64_t free_bytes_ = 0;
  size_t free_extents_ = 0;
  Footprint footprint_;  // of the used extents
};

}  // namespace obj
