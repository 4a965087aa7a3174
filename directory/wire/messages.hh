// SPDX-License-Identifier: Apache-2.0
// directory/wire/messages.hh -- every message, decoded and checked.
//
// What decode() returns looks into the bytes that it was given; they must outlive it. Its records
// were checked once, so that looking at them cannot fail.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"
#include "directory/topic.hh"
#include "directory/wire/layout.hh"
#include "directory/wire/records.hh"
#include "directory/epoch.hh"

namespace obj::directory::wire {

inline constexpr size_t kMessageBytesMax = 64 * 1024;
inline constexpr uint32_t kReportsMax = 1000;  // fewer if they have attributes
inline constexpr uint32_t kLookupIdsMax = 128;
inline constexpr uint32_t kIdsMax = 1024;  // subscribe, unsubscribe
inline constexpr uint32_t kNodesMax = 64;
inline constexpr size_t kReleaseBytesMax = 64;

static_assert(sizeof(Header) + kReportsMax * sizeof(ReportRecord) <= kMessageBytesMax);
static_assert(sizeof(Header) + kLookupIdsMax *
                                   (sizeof(AnswerRecord) + kCopiesShownMax * sizeof(CopyRecord)) <=
                  kMessageBytesMax,
              "an answer to the largest lookup must fit, but for attributes");

template <class Record>
Record load(const std::byte* bytes) {
  Record record;
  std::memcpy(&record, bytes, sizeof(record));
  return record;
}

// Records of one size. Their attributes follow the last record, in the same order.
template <class Value>
class Records {
 public:
  using Record = RecordOf<Value>;

  Records() = default;
  // REQUIRES: whole records, each valid.
  explicit Records(std::span<const std::byte> bytes, std::vector<AttributesRef> attributes = {})
      : bytes_(bytes), attributes_(std::move(attributes)) {}

  size_t size() const { return bytes_.size() / sizeof(Record); }
  Value operator[](size_t index) const {
    Value value;
    static_cast<void>(from_wire(load<Record>(bytes_.data() + index * sizeof(Record)), value));
    if constexpr (HasShape<Value>) {
      if (index < attributes_.size()) value.shape.attributes = attributes_[index];
    }
    return value;
  }

 private:
  std::span<const std::byte> bytes_;
  std::vector<AttributesRef> attributes_;  // by record, up to the last that has any
};

// Records of different sizes, to be read in order.
class Answers {
 public:
  Answers(std::span<const std::byte> bytes, uint32_t count, bool is_brief = false)
      : rest_(bytes), left_(count), is_brief_(is_brief) {}
  [[nodiscard]] bool is_brief() const { return is_brief_; }
  uint32_t left() const { return left_; }
  // False: `answer` is unspecified and there is no next one. After decode() that never happens
  // while left() > 0.
  [[nodiscard]] bool next(Answer& answer);
  bool at_end() const { return rest_.empty(); }

 private:
  std::span<const std::byte> rest_;
  uint32_t left_;
  bool is_brief_;
};

class NodeAnswers {
 public:
  NodeAnswers(std::span<const std::byte> bytes, uint32_t count) : rest_(bytes), left_(count) {}
  uint32_t left() const { return left_; }
  [[nodiscard]] bool next(NodeAnswer& answer);
  bool at_end() const { return rest_.empty(); }

 private:
  std::span<const std::byte> rest_;
  uint32_t left_;
};

// ---- node to directory --------------------------------------------------------------------------

struct Register {
  NodeInfo info;
  bool is_first = true;  // of the node's list, so it leads unless etcd elects
  SeenStoreState seen{};
  std::string release{};  // for people: the node's version number
  // Registered::accepted of this process's last registration at this address. 0: it has had none.
  Version accepted = 0;

  bool is_valid() const { return release.size() <= kReleaseBytesMax; }
  static auto fields(auto& m) {
    return std::tie(m.info, m.is_first, m.seen, m.release, m.accepted);
  }
};
struct Heartbeat {
  NodeLoad load;
};
struct Report {
  uint64_t sequence;
  Records<CopyReport> reports;
};
struct InventoryBegin {
  uint64_t sequence;
};
struct InventoryEnd {
  uint64_t sequence;
};
struct Lookup {
  uint64_t cookie;
  Records<ObjectId> ids;
  bool is_brief = false;  // of the attributes, it asks only for `retention` and `is_replacing`
};
struct Subscribe {
  uint64_t cookie;
  Records<ObjectId> ids;
};
struct Unsubscribe {
  uint64_t cookie;
  Records<ObjectId> ids;
};
struct NodeQuery {
  uint64_t cookie;
  Records<NodeId> nodes;
};
// The next kNodesMax nodes whose ids are larger; none: the end.
struct NodeList {
  uint64_t cookie;
  NodeId after;
};

// ---- directory to node --------------------------------------------------------------------------

enum class RegisterStatus : uint8_t {
  kAccepted = 0,
  kOldIncarnation = 1,  // a later life of this node has registered
  kLimit = 2,           // too many nodes
  kInvalid = 3,         // this connection registered before
  kTaken = 4,           // another life of this node may still be running
  kLast = kTaken,
};
struct Registered {
  uint64_t started = 0;           // another one: another directory, or a restarted one
  uint64_t applied_sequence = 0;  // the last one of this incarnation
  uint32_t lease_ms = 0;
  RegisterStatus status = RegisterStatus::kAccepted;
  bool inventory_needed = false;
  bool is_elected = false;  // etcd chooses the leader
  Epoch epoch{};  // in which it leads, for as long as the connection lasts; store 0: it does not
  Version accepted = 0;  // the version clock when the process was first accepted

  static auto fields(auto& m) {
    return std::tie(m.status, m.started, m.applied_sequence, m.lease_ms, m.inventory_needed,
                    m.is_elected, m.epoch.store, m.epoch.term, m.accepted);
  }
};
// The directory sends it whenever the text changes.
struct StoreTrouble {
  std::string text{};  // why this directory cannot use its decision store; empty: it can

  static auto fields(auto& m) { return std::tie(m.text); }
};
struct Reported {
  uint64_t sequence;
  uint32_t refused;
};
struct Located {
  uint64_t cookie;
  Answers answers;
};
struct Subscribed {
  uint64_t cookie;
  Records<LocationChange> changes;  // as if they had come just before
};
struct Changes {
  Records<LocationChange> changes;
};
struct PromoteOrders {
  Records<PromoteOrder> orders;
};
struct Nodes {
  uint64_t cookie;
  NodeAnswers answers;
};

// ---- both directions ----------------------------------------------------------------------------

struct TopicMessage {
  Topic topic;
  std::span<const std::byte> body;
};

using Message =
    std::variant<Register, Heartbeat, Report, InventoryBegin, InventoryEnd, Lookup, Subscribe,
                 Unsubscribe, NodeQuery, NodeList, Registered, Reported, Located, Subscribed,
                 Changes, Nodes, PromoteOrders, TopicMessage, StoreTrouble>;

// kInvalid: the message is malformed; Error::where says why.
Result<Message> decode(std::span<const std::byte> bytes);

// The sender's clock. REQUIRES: decode() accepts the bytes.
inline Version clock_of(std::span<const std::byte> bytes) {
  return load<Header>(bytes.data()).clock;
}

}  // namespace obj::directory::wire
