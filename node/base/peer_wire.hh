// SPDX-License-Identifier: Apache-2.0
// node/base/peer_wire.hh -- the messages of Service::kNode: pushes, queries to holders,
// notices of uses, and read-ahead. An answer repeats the tag of its request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "base/fields.hh"
#include "base/version_clock.hh"
#include "directory/location.hh"

namespace obj {

// No arena holds a larger object, so a shape or an offset above this is refused.
inline constexpr uint64_t kDataBytesMax = uint64_t{1} << 48;

}  // namespace obj

namespace obj::peer_wire {

// Asks the node to prefetch the object.
struct Push {
  uint64_t tag = 0;
  ObjectId id{};
  static auto fields(auto& m) { return std::tie(m.tag, m.id); }
};

struct Pushed {
  uint64_t tag = 0;
  bool is_refused = false;
  static auto fields(auto& m) { return std::tie(m.tag, m.is_refused); }
};

// An answer with so many of the longest attributes still fits into a message.
inline constexpr size_t kQueryIdsMax = 48;
// So does an answer with so many ids that carries so many bytes of their objects.
inline constexpr size_t kCarryingIdsMax = 16;
inline constexpr size_t kCarriedBytesMax = 32 << 10;

struct HolderQuery {
  // What the holder does about an object that it lacks.
  enum class Wait : uint8_t {
    kNo,       // it denies
    kYes,      // it denies, and answers again at the seal
    kQuietly,  // it answers only at the seal
    kLast = kQuietly,
  };

  uint64_t tag = 0;
  std::vector<ObjectId> ids{};
  bool wants_bytes = false;
  bool is_for_ranges = false;        // the reader makes no copy, and reports its uses
  bool wants_bytes_by_rdma = false;  // only if the answer travels on a message lane
  Wait wait = Wait::kNo;
  ScopeId scope = kNoScope;  // kQuietly: see GetHints
  static auto fields(auto& m) {
    return std::tie(m.tag, m.ids, m.wants_bytes, m.is_for_ranges, m.wants_bytes_by_rdma, m.wait,
                    m.scope);
  }
  bool is_valid() const { return ids.size() <= kQueryIdsMax; }
};

// The sender no longer waits for these objects. It has no answer.
struct Unpark {
  std::vector<ObjectId> ids{};
  static auto fields(auto& m) { return std::tie(m.ids); }
};

struct HeldCopy {
  directory::ObjectShape shape{};
  directory::Copy copy{};  // without its role

  static auto fields(auto& m) {
    return std::tie(m.shape.data_bytes, m.shape.metadata_bytes, m.shape.origin, m.shape.version,
                    m.shape.attributes, m.copy.offset, m.copy.generation, m.copy.slot,
                    m.copy.state);
  }
  bool is_valid() const {
    return shape.data_bytes <= kDataBytesMax && shape.metadata_bytes <= INT32_MAX &&
           shape.version <= VersionClock::kObservedMax && copy.offset <= kDataBytesMax &&
           copy.generation <= directory::kCopyGenerationMax &&
           copy.state != directory::CopyState::kShared &&
           (copy.state == directory::CopyState::kSpilled) == (copy.slot == directory::kSpilledSlot);
  }
};

struct HolderAnswer {
  struct Entry {
    ObjectId id{};
    std::optional<HeldCopy> held{};
    bool is_shown = false;  // by the directory
    std::string bytes{};    // all of that copy, as a pull reads them, or none
    static auto fields(auto& m) { return std::tie(m.id, m.held, m.is_shown, m.bytes); }
  };

  uint64_t tag = 0;
  SourceNode holder{};
  Version clock = 0;
  std::vector<Entry> entries{};
  bool has_counted = false;  // its only entry as a use
  bool is_by_rdma = false;   // its bytes stand for one-sided reads, whose uses the reader reports

  static auto fields(auto& m) {
    return std::tie(m.tag, m.holder.node, m.holder.incarnation, m.clock, m.entries, m.has_counted,
                    m.is_by_rdma);
  }
};

inline constexpr size_t kNoticeUsesMax = 2048;  // about 40 KiB

// The sender has used these objects of the receiver. It has no answer.
struct UseNotice {
  struct Use {
    ObjectId id{};
    bool follows = false;  // it is the next of the same batch as the sender's last use
    static auto fields(auto& m) { return std::tie(m.id, m.follows); }
  };

  std::vector<Use> uses{};
  static auto fields(auto& m) { return std::tie(m.uses); }
  bool is_valid() const { return uses.size() <= kNoticeUsesMax; }
};

inline constexpr size_t kAheadIdsMax = 512;

// Asks which objects the node has got just before and after this one.
struct AheadQuery {
  ObjectId id{};
  static auto fields(auto& m) { return std::tie(m.id); }
};

struct AheadAnswer {
  directory::NodeId holder = directory::kNoNode;
  std::string ids{};  // one after the other
  static auto fields(auto& m) { return std::tie(m.holder, m.ids); }
  bool is_valid() const {
    return ids.size() % sizeof(ObjectId) == 0 && ids.size() <= kAheadIdsMax * sizeof(ObjectId);
  }
};

using Message = std::variant<Push, Pushed, HolderQuery, HolderAnswer, UseNotice, AheadQuery,
                             AheadAnswer, Unpark>;

inline ByteWriter encode(const Message& message) { return encode_message(message); }

}  // namespace obj::peer_wire
