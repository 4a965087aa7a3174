// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/plugin/card.hh"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <tuple>
#include <utility>

#include "fabric/verbs/device/register_region.hh"

namespace obj::verbs {
namespace {

// A fork waits for it, so no child is made while a piece is hidden from children.
std::mutex& registration_mutex() {
  static std::mutex mutex;
  [[maybe_unused]] static const int installed =
      ::pthread_atfork([] { mutex.lock(); }, [] { mutex.unlock(); }, [] { mutex.unlock(); });
  return mutex;
}

}  // namespace

PinnedMemory::~PinnedMemory() {
  region.reset();
  if (!bytes.empty()) ::munmap(bytes.data(), bytes.size());
}

std::shared_ptr<Card> Card::open(const std::string& name, bool is_relaxed) {
  // Before Linux 5.13 a fork moves the queues' pages away from the device, unless the program has
  // called ibv_fork_init(). A library cannot call that for it.
  if (::ibv_is_fork_initialized() == IBV_FORK_DISABLED) return nullptr;
  auto card = std::make_shared<Card>();
  if (is_relaxed) card->object_access_ |= IBV_ACCESS_RELAXED_ORDERING;
  int count = 0;
  ibv_device** const devices = ibv().is_whole() ? ::ibv_get_device_list(&count) : nullptr;
  if (devices == nullptr) return nullptr;
  for (ibv_device* const device : std::span(devices, static_cast<size_t>(count))) {
    if (name == ::ibv_get_device_name(device)) card->context_.reset(::ibv_open_device(device));
  }
  ::ibv_free_device_list(devices);
  if (card->context_ == nullptr) return nullptr;
  ::fcntl(card->context_->async_fd, F_SETFL, O_NONBLOCK);
  card->domain_.reset(::ibv_alloc_pd(card->context_.get()));
  return card->domain_ != nullptr ? card : nullptr;
}

Card::~Card() {
  if (is_stuck_) std::ignore = domain_.release();
}

// A driver that cannot take the device from its users sends no event, and waits for them.
bool Card::is_lost(uint64_t now_ns) {
  if (is_lost_ || looked_ns_.exchange(now_ns) == now_ns) return is_lost_;
  pollfd events{context_->async_fd, POLLIN, 0};
  ibv_async_event event{};
  while (::poll(&events, 1, 0) > 0 && ::ibv_get_async_event(context_.get(), &event) == 0) {
    if (event.event_type == IBV_EVENT_DEVICE_FATAL) is_lost_ = true;
    ::ibv_ack_async_event(&event);
  }
  if (::access(context_->device->dev_path, F_OK) != 0) is_lost_ = true;
  return is_lost_;
}

std::unique_ptr<PinnedMemory> Card::pin(size_t size_bytes, bool is_for_objects) {
  auto pinned = std::make_unique<PinnedMemory>();
  void* const memory =
      ::mmap(nullptr, size_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return nullptr;
  pinned->bytes = {static_cast<std::byte*>(memory), size_bytes};
  if (::madvise(memory, size_bytes, MADV_DONTFORK) != 0) return nullptr;
  pinned->region.reset(register_region(*domain_, pinned->bytes,
                                       is_for_objects ? object_access_ : IBV_ACCESS_LOCAL_WRITE));
  return pinned->region != nullptr ? std::move(pinned) : nullptr;
}

Card::Block* Card::take_block(Block* last) {
  const auto take = [](Block& block) {
    return !block.is_taken.load(std::memory_order_relaxed) &&
           !block.is_taken.exchange(true, std::memory_order_acquire);
  };
  if (last != nullptr && last < blocks_.data() + blocks_max_ && take(*last)) {
    if (last->memory != nullptr) return last;
    give_back(*last);
  }
  for (size_t i = 0; i < blocks_max_; i++) {
    Block& block = blocks_[i];
    if (!take(block)) continue;
    if (block.memory == nullptr) block.memory = pin(kBlockBytes, true);
    if (block.memory != nullptr) return &block;
    // Further queue pairs need locked memory too, so half of the blocks go.
    blocks_max_ = i / 2;
    give_back(block);
  }
  return nullptr;
}

void Card::give_back(Block& block) {
  if (&block >= blocks_.data() + blocks_max_) block.memory.reset();
  block.is_taken.store(false, std::memory_order_release);
}

std::span<Card::Piece> Card::pieces_of(std::span<std::byte> buffer) {
  const std::lock_guard lock(mutex_);
  return buffers_.try_emplace(buffer.data(), (buffer.size() - 1) / kPieceBytes + 1).first->second;
}

// After ibv_fork_init(), libibverbs hides registered pages from children. These are shared, so a
// fork does not move them, and obj.h promises them to the child.
void Card::register_piece(Piece& piece, std::span<std::byte> memory) {
  const std::unique_lock lock(registration_mutex(), std::try_to_lock);
  if (!lock || piece.is_tried) return;
  piece.region.reset(register_region(*domain_, memory, object_access_));
  // With RDMAV_HUGEPAGES_SAFE it hides whole huge pages, and the kernel refuses a part of one.
  for (const size_t page :
       {static_cast<size_t>(::getpagesize()), size_t{2} << 20, size_t{1} << 30}) {
    const size_t lead_bytes = reinterpret_cast<uintptr_t>(memory.data()) % page;
    const size_t size_bytes = (lead_bytes + memory.size() + page - 1) / page * page;
    if (::madvise(memory.data() - lead_bytes, size_bytes, MADV_DOFORK) == 0 || errno != EINVAL)
      break;
  }
  piece.is_tried.store(true, std::memory_order_release);
}

void Card::forget(const void* buffer) {
  decltype(buffers_)::node_type pieces;  // deregistered without the lock
  const std::lock_guard lock(mutex_);
  pieces = buffers_.extract(buffer);
  if (pieces) forgotten_++;
}

}  // namespace obj::verbs
