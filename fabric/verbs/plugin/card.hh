// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/card.hh -- one RDMA device in a client, and the memory that it may write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "fabric/verbs/device/handles.hh"

namespace obj::verbs {

// Registered memory for one call at a time. READs bring the holder's table there, and the data for
// destinations that are not registered. A forked child does not have it.
class Bounce {
 public:
  static constexpr size_t kBytes = 1 << 20;

  // Null: no memory, or no locked memory, is left.
  static std::unique_ptr<Bounce> create(ibv_pd& domain);
  ~Bounce();

  [[nodiscard]] std::byte* data() const { return data_; }
  [[nodiscard]] uint32_t key() const { return region_->lkey; }

 private:
  std::byte* data_ = nullptr;
  RegionHandle region_;
};

// Threads: any.
class Card {
 public:
  // Null: this process cannot open it, or has no locked memory.
  static std::unique_ptr<Card> open(const std::string& name);

  [[nodiscard]] ibv_context& context() const { return *context_; }
  [[nodiscard]] ibv_pd& domain() const { return *domain_; }

  // There are as many as threads have read at the same time. Null: as Bounce::create().
  std::unique_ptr<Bounce> take_bounce();
  void give_back(std::unique_ptr<Bounce> bounce);

  // The key of a buffer of obj_alloc() or obj_register(), which the first call registers.
  // Nothing: the device refuses it.
  std::optional<uint32_t> key_of(std::span<std::byte> buffer);
  void forget(const void* buffer);

 private:
  ContextHandle context_;
  DomainHandle domain_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<Bounce>> bounces_;  // guarded by mutex_
  std::mutex regions_mutex_;                      // a registration may hold it for seconds
  std::map<const void*, RegionHandle> regions_;   // guarded by it; null: refused
};

}  // namespace obj::verbs
