// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/plugin/card.hh"

#include <sys/mman.h>

#include <utility>

namespace obj::verbs {

std::unique_ptr<Bounce> Bounce::create(ibv_pd& domain) {
  void* const memory =
      ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return nullptr;
  auto bounce = std::make_unique<Bounce>();
  bounce->data_ = static_cast<std::byte*>(memory);
  if (::madvise(memory, kBytes, MADV_DONTFORK) != 0) return nullptr;
  bounce->region_.reset((::ibv_reg_mr)(&domain, memory, kBytes, IBV_ACCESS_LOCAL_WRITE));
  return bounce->region_ != nullptr ? std::move(bounce) : nullptr;
}

Bounce::~Bounce() {
  region_.reset();
  if (data_ != nullptr) ::munmap(data_, kBytes);
}

std::unique_ptr<Card> Card::open(const std::string& name) {
  // Before Linux 5.13 a fork moves the queues' pages away from the device, unless the program has
  // called ibv_fork_init(). A library cannot call that for it.
  if (::ibv_is_fork_initialized() == IBV_FORK_DISABLED) return nullptr;
  auto card = std::make_unique<Card>();
  int count = 0;
  ibv_device** const devices = ::ibv_get_device_list(&count);
  if (devices == nullptr) return nullptr;
  for (ibv_device* const device : std::span(devices, static_cast<size_t>(count))) {
    if (name == ::ibv_get_device_name(device)) card->context_.reset(::ibv_open_device(device));
  }
  ::ibv_free_device_list(devices);
  if (card->context_ != nullptr) card->domain_.reset(::ibv_alloc_pd(card->context_.get()));
  auto bounce = card->domain_ != nullptr ? card->take_bounce() : nullptr;
  if (bounce == nullptr) return nullptr;
  card->give_back(std::move(bounce));
  return card;
}

std::unique_ptr<Bounce> Card::take_bounce() {
  std::unique_lock lock(mutex_);
  if (bounces_.empty()) {
    lock.unlock();
    return Bounce::create(*domain_);
  }
  std::unique_ptr<Bounce> bounce = std::move(bounces_.back());
  bounces_.pop_back();
  return bounce;
}

void Card::give_back(std::unique_ptr<Bounce> bounce) {
  const std::lock_guard lock(mutex_);
  bounces_.push_back(std::move(bounce));
}

std::optional<uint32_t> Card::key_of(std::span<std::byte> buffer) {
  const std::lock_guard lock(regions_mutex_);
  const auto [region, is_new] = regions_.try_emplace(buffer.data());
  if (is_new) {
    region->second.reset(
        (::ibv_reg_mr)(domain_.get(), buffer.data(), buffer.size(), IBV_ACCESS_LOCAL_WRITE));
  }
  return region->second != nullptr ? std::optional(region->second->lkey) : std::nullopt;
}

void Card::forget(const void* buffer) {
  const std::lock_guard lock(regions_mutex_);
  regions_.erase(buffer);
}

}  // namespace obj::verbs
