// SPDX-License-Identifier: Apache-2.0
// node/service/replacer.hh -- decides whether a replacing put may take its id, and exchanges it for
// the put that this node has. See docs/internals/replace.md.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "base/timer_queue.hh"
#include "node/service/object_deleter.hh"
#include "node/service/pending_puts.hh"
#include "node/service/service_context.hh"

namespace obj {

// The replaces of one id run one after the other, in the order of their seals. PendingPuts carries
// each on from its seal to its answer.
//
// Threads: the reactor thread.
class Replacer {
 public:
  Replacer(ServiceContext& context, GetService& gets, ObjectDeleter& deleter, PendingPuts& pending);

  // REQUIRES: the put's object is staged.
  void add(const FilledPut& put, const ObjectId& id);
  // Aborts the object, and does not answer. False: `request` is no replace before its seal.
  bool cancel(RequestId request);
  void end_session(SessionId session);

 private:
  // A replace waits so long for the earlier ones, whatever its timeout.
  static constexpr uint64_t kLeastNs = 5'000'000'000;
  static constexpr uint64_t kCheckEveryNs = 100'000'000;

  struct Waiting {
    FilledPut put;
    uint64_t until_ns;
    uint64_t number;
    bool has_begun = false;
  };
  struct Line {
    std::deque<Waiting> waiting;
    bool is_busy = false;  // with a claim, or with a put that is sealed and not answered
  };

  void begin_next(const ObjectId& id);
  Version on_decided(const ObjectId& id, uint64_t number, const Result<void>& claim,
                     const std::string& why);
  Version swap(const ObjectId& id, const FilledPut& put);
  bool is_refused(const ObjectId& id, const FilledPut& put);
  void abort(const FilledPut& put);
  void fail(const FilledPut& put, session::Outcome outcome, const std::string& why);
  void on_ended(const ObjectId& id);
  void step(uint64_t now_ns);

  ServiceContext& context_;
  GetService& gets_;
  ObjectDeleter& deleter_;
  PendingPuts& pending_;
  std::map<ObjectId, Line> lines_;
  std::vector<ObjectId> freed_;  // lines whose next replace may begin
  uint64_t last_number_ = 0;
  uint64_t check_ns_ = kForeverNs;  // of the puts that wait behind others
  Timer timer_{context_.timers, [this](uint64_t now_ns) { step(now_ns); }};
};

}  // namespace obj
