// SPDX-License-Identifier: Apache-2.0
// node/put/open_puts.hh -- the one record of each put that waits for copies, and of each replace.
//
//   sealed             copies --> answer
//                        '-- failure --> removal of the put --> answer
//   replacing          line --> claim --> [copies --> commit] --> publish --> removal of the older
//                                 ^-----------'---------'  refused                  puts --> answer
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "directory/location.hh"
#include "node/base/node_parts.hh"

namespace obj {

// What the leader has said about the replicas of a put.
struct PutNews {
  session::Outcome outcome = session::Outcome::kOk;
  std::string why{};
  bool is_shortage = false;  // of nodes or room: the put would fail like this now, but may wait
};

// A put whose bytes are in place, and whose request is not answered yet.
struct FilledPut {
  RequestId request;
  ObjectRef ref;  // unsealed; that of a seal comes from the client, and is not checked yet
  uint64_t filled_ns;
  uint64_t deadline_ns;  // for other nodes; libobj waits 10 s longer
  session::PutTerms terms{};
  Access access{};
};

struct PutFailure {
  session::Outcome outcome = session::Outcome::kOk;
  std::string why{};
};

using directory::needs_copies;

struct OpenPut {
  enum class Stage : uint8_t {
    kInLine,  // behind this node's earlier replaces of the id
    kClaiming,
    kCopying,
    kCommitting,  // only the leader knows whether it has taken effect
    kRemoving,    // the older puts, or else the put itself, which has failed
  };
  using Key = std::pair<ObjectId, uint64_t>;  // the later put has the greater number

  [[nodiscard]] const ObjectId& id() const { return key.first; }
  [[nodiscard]] directory::PutName name() const { return {id(), object.version}; }
  [[nodiscard]] directory::Tombstone tombstone() const {
    return directory::Tombstone::of_put(id(), object.version, object.origin);
  }
  [[nodiscard]] bool is_replacing() const { return object.attributes.is_replacing(); }

  Key key;
  FilledPut filled;
  Placement object;  // its version is 0 until it is staged or sealed
  Stage stage = Stage::kInLine;
  uint64_t deadline_ns = kForeverNs;  // of its stage
  uint64_t shortage_ends_ns = 0;      // until then it waits for nodes and for room
  PutFailure failure{};               // or the last shortage, and its time
  uint64_t short_at_ns = 0;
  bool awaits_replicas = false;
  bool awaits_storage = false;
  bool is_cancelled = false;
  bool is_deleted = false;
  bool is_removal_open = false;
  bool is_answered = false;  // it could not wait any longer, and goes on without its client

  bool is_over_loss = false;               // the name had a lost put
  bool is_leaders = false;                 // replacing: the leader commits it, and not this node
  bool has_lost_leader = false;            // since other nodes could find it
  directory::deletes::OwnCopy replaced{};  // replacing: what this node had of the id
};

// Threads: the reactor thread.
class OpenPuts {
 public:
  // A filled put gets this long whatever its timeout. It covers a new directory's grace
  // period and the time for which the reconciler retries.
  static constexpr uint64_t kLeastNs = 6'000'000'000;
  // With kLeastNs this stays below the 10 s that libobj waits beyond a put's deadline.
  static constexpr uint64_t kRemovalNs = 3'000'000'000;

  // `check` is called for each put some times a second, and may erase that put.
  OpenPuts(NodeParts& parts, std::function<void(OpenPut&)> check)
      : parts_(parts), check_(std::move(check)) {}

  OpenPut& add(const FilledPut& filled, const Placement& object, OpenPut::Stage stage);
  void erase(const OpenPut& put);
  // Returns null if there is no such put, or if it is in another stage.
  OpenPut* find(const OpenPut::Key& key, std::optional<OpenPut::Stage> stage = std::nullopt);
  OpenPut* find(RequestId request);
  // The oldest put of the id that matches.
  OpenPut* find(const ObjectId& id, const std::function<bool(const OpenPut&)>& matches);
  // `visit` may add and erase.
  void for_each(const std::function<void(OpenPut&)>& visit);
  // The put is checked in this iteration or the next.
  void check_soon(const OpenPut& put);
  // The bytes of the replacing puts that are not published. A scope's quota counts them.
  [[nodiscard]] uint64_t unpublished_bytes(ScopeId scope) const;

  // Records a shortage and returns nothing. For other news it returns how the copying has ended,
  // which may be a success.
  std::optional<PutFailure> take_news(OpenPut& put, const PutNews& news) const;
  // Why the put may wait for its copies no longer.
  [[nodiscard]] std::optional<PutFailure> overdue(const OpenPut& put) const;
  static PutFailure storage_failure(const std::string& why);

  // These answer the client once.
  void succeed(OpenPut& put) const;
  void fail(OpenPut& put, const PutFailure& failure) const;
  void doubt(OpenPut& put, const PutFailure& failure) const;

 private:
  static constexpr uint64_t kCheckEveryNs = 100'000'000;

  void step(uint64_t now_ns);

  NodeParts& parts_;
  const std::function<void(OpenPut&)> check_;
  std::map<OpenPut::Key, OpenPut> puts_;
  std::vector<OpenPut::Key> urgent_;
  uint64_t last_number_ = 0;
  uint64_t check_ns_ = kForeverNs;
  Timer timer_{parts_.timers, [this](uint64_t now_ns) { step(now_ns); }};
};

}  // namespace obj
