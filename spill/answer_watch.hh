// SPDX-License-Identifier: Apache-2.0
// spill/answer_watch.hh -- notices that a server does not answer.
#pragma once

#include <cstdint>
#include <utility>

#include "base/clock.hh"

namespace obj {

// Who is asked, as a disk or a server.
class AnswerSource {
 public:
  // What was asked and is not answered.
  virtual uint32_t in_flight() const = 0;
  // Grows with each answer, or part of one.
  virtual uint64_t answers() const = 0;

 protected:
  ~AnswerSource() = default;
};

// A source is silent when something is in flight, and no answer came for ten seconds. Only seconds
// that were seen to pass count: who was stopped, or busy, has heard nothing from servers that do
// answer either.
class AnswerWatch {
 public:
  static constexpr uint64_t kLookEveryNs = 1'000'000'000;
  static constexpr uint32_t kLooksInVainMax = 10;

  // REQUIRES: `source` outlives this.
  explicit AnswerWatch(const AnswerSource& source) : source_(source) {}

  // True: it has just fallen silent. Call it before the first work after a pause, and at due_ns().
  bool look(uint64_t now_ns) {
    const bool has_answered = std::exchange(answers_seen_, source_.answers()) != source_.answers();
    if (has_answered || source_.in_flight() == 0) {
      looks_in_vain_ = 0;
      look_at_ns_ = now_ns + kLookEveryNs;
      return false;
    }
    if (is_silent() || now_ns < look_at_ns_) return false;
    look_at_ns_ = now_ns + kLookEveryNs;
    looks_in_vain_++;
    return is_silent();
  }
  // kForeverNs: there is nothing to wait for, or it is silent already.
  uint64_t due_ns() const {
    return source_.in_flight() == 0 || is_silent() ? kForeverNs : look_at_ns_;
  }
  // Until the first answer.
  bool is_silent() const {
    return looks_in_vain_ == kLooksInVainMax && source_.answers() == answers_seen_;
  }

  // Seconds, up to kLooksInVainMax, without an answer to what is in flight.
  uint32_t looks_in_vain() const { return looks_in_vain_; }

 private:
  const AnswerSource& source_;
  uint64_t answers_seen_ = 0;
  uint32_t looks_in_vain_ = 0;  // since then
  uint64_t look_at_ns_ = 0;
};

}  // namespace obj
