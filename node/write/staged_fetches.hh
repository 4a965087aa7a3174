// SPDX-License-Identifier: Apache-2.0
// node/write/staged_fetches.hh -- reads a put from the one copy that the leader has named, into a
// staged object. A pull cannot do that: it follows the directory, and takes the id in the index.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/loop/timer_queue.hh"
#include "directory/write_messages.hh"
#include "fabric/pull/copy_read.hh"
#include "node/base/node_parts.hh"
#include "node/get/pull_driver.hh"

namespace obj {

// It shares the pulls' transports, bandwidth limits and rule for when bytes count.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class StagedFetches : private ReadCompletions, private AdmissionListener {
 public:
  // After kDone, the put is in StagedPuts. Never called from inside a call of this class.
  using OnEnded =
      std::function<void(const directory::PutName&, replication::Reply, const std::string& why)>;

  StagedFetches(NodeParts& parts, PullDriver& driver, OnEnded on_ended);

  // REQUIRES: the put is neither staged nor being fetched.
  void start(const directory::writes::Stage& order);
  // Does not call OnEnded. It does nothing if the put is not being fetched.
  void cancel(const directory::PutName& put);
  [[nodiscard]] size_t reads_in_flight() const { return posts_.size(); }

 private:
  static constexpr size_t kPostsMax = 8;  // of one fetch
  static constexpr uint64_t kCheckEveryNs = 100'000'000;
  static constexpr uint64_t kMemoryNs = 3'000'000'000;  // without a spill that will make room
  // A connection may break, and a holder may be busy. The reconciler tries other nodes after so
  // many.
  static constexpr uint32_t kFaultsMax = 10;

  struct Fetch {
    directory::PutName put;
    ObjectShape shape;
    Source source;
    PullClass pull_class;
    uint64_t progress_ns;
    std::optional<Placement> room{};
    uint64_t posted_bytes = 0;
    size_t posts = 0;
    bool is_verified = true;  // all that has arrived
    bool must_repeat = false;
    uint32_t faults = 0;
    Error last_fault{ErrorCode::kTimeout, 0, "no byte came within pull_timeout_ms"};
    uint64_t resume_ns = 0;
    std::optional<replication::Reply> end{};  // it waits for its posts
    bool is_cancelled = false;
  };
  struct Post {
    uint64_t fetch;
    uint32_t size_bytes;  // 0: a check
  };

  void on_admission(const CreateOutcome& outcome, uint64_t now_ns) override;
  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override {
    on_read_ended(cookie, result, ReadVia::kVerbs);
  }
  void on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia via) override {
    on_read_ended(cookie, proof, via);
  }
  void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) override;

  void on_read_ended(ReadCookie cookie, const Result<ReadProof>& result, ReadVia via);
  Fetch& take_post(ReadCookie cookie);
  void on_fault(Fetch& fetch, const Error& error);
  void step(uint64_t now_ns);
  void advance(uint64_t number, Fetch& fetch, uint64_t now_ns);
  void post(uint64_t number, Fetch& fetch, uint32_t size_bytes);
  void stop(uint64_t number, Fetch& fetch, replication::Reply reply);
  void finish(const Fetch& fetch);

  NodeParts& parts_;
  PullDriver& driver_;
  const PullOptions& options_ = driver_.options();
  const OnEnded on_ended_;
  std::map<uint64_t, Fetch> fetches_;  // by a number of their own
  std::map<ReadCookie, Post> posts_;
  uint64_t last_fetch_ = 0;
  uint32_t last_post_ = 0;
  uint64_t paid_at_ns_ = 0;  // when the bandwidth limits have paid for the last read
  Timer timer_{parts_.timers, [this](uint64_t now_ns) { step(now_ns); }};
};

}  // namespace obj
