// SPDX-License-Identifier: Apache-2.0
// fabric/direct/wire.hh -- what travels on a direct connection after its handshake. See "The wire"
// in docs/internals/direct.md.
//
//   reader -> holder   BatchHeader, and `count` Asks
//   holder -> reader   a Head for each ask, and then the bytes of the hits, in the same order
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <type_traits>

#include "base/object_id.hh"

namespace obj::direct {

// Who reads. The reader's daemon states it in the handshake, so a client cannot change it.
enum class Role : uint32_t { kDaemon = 1, kClient, kVerbsClient };

inline constexpr uint32_t kBatchMagic = 0x4b53414f;  // "OASK"
inline constexpr uint32_t kAsksMax = 256;

struct BatchHeader {
  uint32_t magic;  // 0
  uint32_t count;  // 4: 1..kAsksMax
};

// Ask::flags.
// A client has a ticket for this holder, so the directory need not show the put.
inline constexpr uint32_t kByTicket = 1;
// The reader checks the generation after the bytes have arrived, so the holder needs no pin.
inline constexpr uint32_t kIsChecked = 2;
// The ask names the slot and generation of a read that has begun, or of a staged put.
inline constexpr uint32_t kHasBegun = 4;
// The head has Slot::origin in place of the metadata's size.
inline constexpr uint32_t kWantsOrigin = 8;
// Sending without a copy saves more than the round trip of a check from this size on.
inline constexpr uint64_t kCheckedBytesMin = 256 << 10;

// A read lease lasts for at least twice as long.
inline constexpr uint64_t kRenewLeaseNs = 500'000'000;

// A client asks by id. Its range is cut to the object's data, and a negative offset counts from the
// end. A daemon also names the copy, and its range must lie within the bytes that are ready.
struct Ask {
  ObjectId id{};            // 0
  uint64_t offset = 0;      // 16
  uint64_t size_bytes = 0;  // 24
  uint64_t generation = 0;  // 32
  uint32_t slot = 0;        // 40
  uint32_t flags = 0;       // 44
};
static_assert(sizeof(Ask) == 48 && std::is_trivially_copyable_v<Ask>);

// All fields are 0 for a miss, whatever its cause.
struct Head {
  uint64_t size_bytes = 0;      // 0: that follow for this ask
  uint64_t data_bytes = 0;      // 8: of the object
  uint64_t version = 0;         // 16: 0 unless the directory shows the put
  uint64_t generation = 0;      // 24
  uint32_t slot = 0;            // 32
  uint32_t metadata_bytes = 0;  // 36: see kWantsOrigin

  [[nodiscard]] bool is_hit() const { return generation != 0; }
  [[nodiscard]] bool has_copy_of(const Head& other) const {
    return generation == other.generation && slot == other.slot;
  }
};
static_assert(sizeof(Head) == 40 && std::is_trivially_copyable_v<Head>);

// The part of an object's data that a client's ask gets.
struct Extent {
  uint64_t offset;
  uint64_t size_bytes;
};
constexpr Extent extent_of(const Ask& ask, uint64_t data_bytes) {
  const bool is_from_end = static_cast<int64_t>(ask.offset) < 0;
  const uint64_t distance = is_from_end ? -ask.offset : ask.offset;
  const uint64_t inside = distance < data_bytes ? distance : data_bytes;
  const uint64_t offset = is_from_end ? data_bytes - inside : inside;
  return {offset, ask.size_bytes < data_bytes - offset ? ask.size_bytes : data_bytes - offset};
}

// One ask at the reader, with the place for its bytes and its result.
struct Read {
  Ask ask{};
  std::byte* destination = nullptr;  // takes ask.size_bytes
  std::span<std::byte> buffer{};     // the registered one in which that lies, if any
  Head head{};
  bool is_done = false;  // of a client: the head is final, and the bytes of a hit are proven
};

}  // namespace obj::direct
