// SPDX-License-Identifier: Apache-2.0
// node/get/offers.hh -- the bytes that holders have sent with their answers. They replace a read of
// that copy, if its call is admitted soon enough. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "fabric/read_transport.hh"

namespace obj {

// Limits: kOffersMax of at most 32 KiB. A further one is dropped, and its object is read.
class Offers {
 public:
  static constexpr uint64_t kKeptNs = 20'000'000;
  static constexpr size_t kOffersMax = 256;

  void add(const RemoteCopy& copy, std::string bytes, ReadVia via, uint64_t now_ns) {
    if (offers_.size() < kOffersMax)
      offers_.push_back({copy, std::move(bytes), via, now_ns + kKeptNs});
  }
  // Carries out the read, and says how its bytes had come. Nothing: there is no offer for it.
  std::optional<ReadVia> take(const ReadOrder& order) {
    const auto found = std::ranges::find_if(offers_, [&](const Offer& offer) {
      const RemoteCopy& copy = offer.copy;
      return copy.id == order.copy.id && copy.node == order.copy.node &&
             copy.slot == order.copy.slot && copy.generation == order.copy.generation;
    });
    if (found == offers_.end() || order.is_part || found->bytes.size() != order.size_bytes)
      return std::nullopt;
    std::memcpy(order.destination, found->bytes.data(), order.size_bytes);
    const ReadVia via = found->via;
    offers_.erase(found);
    return via;
  }

  [[gnu::noinline]] void drop(const ObjectId& id) {
    std::erase_if(offers_, [&](const Offer& offer) { return offer.copy.id == id; });
  }
  void expire(uint64_t now_ns) {
    std::erase_if(offers_, [&](const Offer& offer) { return offer.until_ns <= now_ns; });
  }
  void clear() { offers_.clear(); }

  [[nodiscard]] bool empty() const { return offers_.empty(); }
  // REQUIRES: it is not empty.
  [[nodiscard]] uint64_t next_expiry_ns() const { return offers_.front().until_ns; }

 private:
  struct Offer {
    RemoteCopy copy;
    std::string bytes;
    ReadVia via;
    uint64_t until_ns;
  };

  std::vector<Offer> offers_;  // the oldest first
};

}  // namespace obj
