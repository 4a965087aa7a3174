// SPDX-License-Identifier: Apache-2.0
// directory/delete_runs.hh -- packs the messages of many deletes into runs, and unpacks them. See
// "Runs" in docs/internals/deletes.md. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "directory/delete_messages.hh"
#include "directory/topic.hh"

namespace obj::directory::deletes {

// ---- which messages make a run ------------------------------------------------------------------

inline Request message_at(const RequestRun& run, size_t index) {
  Request request = run.first;
  request.cookie += index + 1;
  request.called += index + 1;
  request.id = run.ids[index];
  if (run.puts.empty()) return request;
  request.own.put = run.puts[index];
  request.own.origin = run.origins[index];
  return request;
}

inline FreeOrder message_at(const OrderRun& run, size_t index) {
  return {Tombstone::of_put(run.ids[index], run.puts[index], run.origins[index])};
}

inline Answer message_at(const DoneRun& run, size_t index) {
  return {.cookie = run.cookies[index], .clock = run.clock};
}

// Calls `take` with each message of the run, or with the message itself, until it returns false.
template <class Message, class Take>
bool unpack(const Message& message, Take&& take) {
  if constexpr (requires { message_at(message, 0); }) {
    if constexpr (requires { message.first; }) {
      if (!take(message.first)) return false;
    }
    for (size_t index = 0; index < message.size(); index++) {
      if (!take(message_at(message, index))) return false;
    }
    return true;
  } else {
    return take(message);
  }
}

// False: the message does not fit into the run.
inline bool append(RequestRun& run, const Request& request) {
  const Request& first = run.first;
  if (first.called == 0) {
    run.first = request;
    return request.called != 0;
  }
  const size_t count = run.size() + 1;
  const auto kind_of = [](const Request& each) {
    const OwnCopy& own = each.own;
    return std::tuple(each.expires, each.is_repeat, own.put != 0, own.is_primary, own.may_return,
                      own.deleter.user(), own.deleter.may_administer());
  };
  if (request.cookie != first.cookie + count || request.called != first.called + count ||
      kind_of(request) != kind_of(first)) {
    return false;
  }
  run.ids.push_back(request.id);
  if (request.own.put == 0) return true;
  run.puts.push_back(request.own.put);
  run.origins.push_back(request.own.origin);
  return true;
}

inline bool append(OrderRun& run, const FreeOrder& order) {
  const Tombstone& put = order.tombstone;
  if (!put.names_put() || order != FreeOrder{Tombstone::of_put(put.id, put.version, put.origin)})
    return false;
  run.ids.push_back(put.id);
  run.puts.push_back(put.version);
  run.origins.push_back(put.origin);
  return true;
}

inline bool append(DoneRun& run, const Answer& answer) {
  if (answer.outcome != Answer::Outcome::kDone || answer.owner != kNoUser) return false;
  run.cookies.push_back(answer.cookie);
  run.clock = std::max(run.clock, answer.clock);
  return true;
}

// ---- batches ------------------------------------------------------------------------------------

// A TopicBatch that joins consecutive messages. Their order stays.
template <class Variant>
class RunBatch {
 public:
  void add(const Request& request) { add_to<RequestRun>(request); }
  void add(const FreeOrder& order) { add_to<OrderRun>(order); }
  void add(const Answer& answer) { add_to<DoneRun>(answer); }
  void add(const Variant& message) {
    end_run();
    batch_.add(message);
  }
  std::vector<ByteWriter> take() {
    end_run();
    return batch_.take();
  }

 private:
  template <class Run, class Message>
  void add_to(const Message& message) {
    Run* const open = count_ > 0 ? std::get_if<Run>(&run_) : nullptr;
    if (open != nullptr && count_ < kRunMax && append(*open, message)) return void(count_++);
    end_run();
    if (append(run_.template emplace<Run>(), message)) return void(count_++);
    batch_.add(message);
  }
  void end_run() {
    if (std::exchange(count_, 0) > 0) batch_.add(run_);
  }

  TopicBatch<Variant> batch_;
  Variant run_;
  size_t count_ = 0;  // of the messages in it
};

}  // namespace obj::directory::deletes
