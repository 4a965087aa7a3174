// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/exchange_wire.hh -- messages by which two daemons connect queue pairs. See
// "Exchange" in docs/internals/verbs.md.
//
// They travel on connections that passed the handshake (secret, incarnation), so keys of memory are
// told only to members of the cluster; but every byte is input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>
#include <vector>

#include "base/fields.hh"
#include "fabric/lease_notices.hh"
#include "fabric/record_source.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj::verbs {

inline constexpr uint8_t kLanesMax = 31;     // queue pairs from one reader to one owner
inline constexpr uint8_t kMemoriesMax = 16;  // ports of one node
inline constexpr size_t kReasonBytesMax = 512;
inline constexpr size_t kLoansMax = 512;  // of one reader at one owner; they fit one message
inline constexpr uint32_t kLoanBytesMax = 1 << 20;

// One lane of the reader's that is to be connected; it replaces an earlier one of that index.
struct OfferedLane {
  uint8_t index = 0;
  QueueAddress reader;
  uint32_t rail_id = 0;  // of the reader's port
  uint8_t choice = 0;    // 0 asks for the owner's best port, 1 for the next, and so on

  static auto fields(auto& m) { return std::tie(m.index, m.reader, m.rail_id, m.choice); }
  friend bool operator==(const OfferedLane&, const OfferedLane&) = default;
};

struct Offer {
  uint32_t number = 0;  // comes back in the answer
  std::vector<OfferedLane> lanes;

  static auto fields(auto& m) { return std::tie(m.number, m.lanes); }
  bool is_valid() const;
  friend bool operator==(const Offer&, const Offer&) = default;
};

enum class LaneVerdict : uint8_t {
  kConnected = 0,
  kNoSuchKind,  // the owner has no port with a GID of that kind
  kLimit,       // the owner's device has no more queue pairs
  kFailed,
  kLast = kFailed,
};

struct AnsweredLane {
  uint8_t index = 0;
  LaneVerdict verdict = LaneVerdict::kFailed;
  uint8_t memory = 0;  // which of the answer's, if connected
  QueueAddress owner;  // if connected

  static auto fields(auto& m) { return std::tie(m.index, m.verdict, m.memory, m.owner); }
  friend bool operator==(const AnsweredLane&, const AnsweredLane&) = default;
};

struct Answer {
  uint32_t number = 0;
  TableShape table;
  std::vector<AnsweredLane> lanes;
  std::vector<NodeMemory> memories;

  static auto fields(auto& m) { return std::tie(m.number, m.table, m.lanes, m.memories); }
  bool is_valid() const;
  friend bool operator==(const Answer&, const Answer&) = default;
};

// The owner cannot be read at all over verbs. `reason` is for people: printable ASCII.
struct Refusal {
  uint32_t number = 0;
  std::string reason;

  static auto fields(auto& m) { return std::tie(m.number, m.reason); }
  bool is_valid() const;
  friend bool operator==(const Refusal&, const Refusal&) = default;
};

// What the reader is in the middle of: see fabric/lease_notices.hh. Not answered.
struct Reading {
  std::vector<LeasedCopy> copies;

  static auto fields(auto& m) { return std::tie(m.copies); }
  bool is_valid() const { return copies.size() <= LeaseNotices::kCopiesMax; }
  friend bool operator==(const Reading&, const Reading&) = default;
};

// The owner asks for these lanes to be offered anew. Not answered.
struct Recall {
  uint32_t lanes = 0;    // a bit for each index
  bool is_lost = false;  // their port is down; otherwise a better one is back

  static auto fields(auto& m) { return std::tie(m.lanes, m.is_lost); }
  bool is_valid() const { return lanes >> kLanesMax == 0; }
  friend bool operator==(const Recall&, const Recall&) = default;
};

// To an owner that has a NodeMemory::window. A loan is open from its ask until it is named as
// ended.
struct Borrow {
  // As RecordRequest.
  struct Ask {
    uint64_t number = 0;
    ObjectId id{};
    uint64_t origin = 0;
    uint64_t offset = 0;
    uint32_t size_bytes = 0;
    uint64_t data_bytes = 0;
    uint32_t metadata_bytes = 0;

    static auto fields(auto& m) {
      return std::tie(m.number, m.id, m.origin, m.offset, m.size_bytes, m.data_bytes,
                      m.metadata_bytes);
    }
    bool is_valid() const {
      return size_bytes > 0 && size_bytes <= kLoanBytesMax && origin < 2 * kReplacedPut;
    }
    friend bool operator==(const Ask&, const Ask&) = default;
  };

  std::vector<uint64_t> ended{};
  std::vector<Ask> asks{};

  static auto fields(auto& m) { return std::tie(m.ended, m.asks); }
  friend bool operator==(const Borrow&, const Borrow&) = default;
};

// Answers asks of Borrow, in any order. An empty one says that they wait for room in the window.
struct Lent {
  // In the window, which begins with its slots. Clang cannot emplace it if it has default values.
  struct Place {
    uint32_t slot;
    uint64_t generation;
    uint64_t offset;

    static auto fields(auto& m) { return std::tie(m.slot, m.generation, m.offset); }
    friend bool operator==(const Place&, const Place&) = default;
  };
  struct Entry {
    uint64_t number = 0;
    std::optional<Place> place{};
    RecordFault fault = RecordFault::kMissing;  // if it has none

    static auto fields(auto& m) { return std::tie(m.number, m.place, m.fault); }
    friend bool operator==(const Entry&, const Entry&) = default;
  };

  std::vector<Entry> loans{};

  static auto fields(auto& m) { return std::tie(m.loans); }
  friend bool operator==(const Lent&, const Lent&) = default;
};

using ExchangeMessage = std::variant<Offer, Answer, Refusal, Reading, Recall, Borrow, Lent>;

// REQUIRES: counts within the limits above. A reason that is longer than kReasonBytesMax or not
// printable is cut or replaced.
std::vector<std::byte> encode(ExchangeMessage message);

// Nothing: the bytes are not one well-formed message.
std::optional<ExchangeMessage> decode_exchange(std::span<const std::byte> bytes);

// Stands for the name of a port, such as "mlx5_3:1", on the wire.
uint32_t rail_id(std::string_view name);

}  // namespace obj::verbs
