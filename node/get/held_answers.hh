// SPDX-License-Identifier: Apache-2.0
// node/get/held_answers.hh -- delays the answer to a get until its object has finished moving.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/base/answers.hh"
#include "store/object_store.hh"

namespace obj {

// The services find and pin a moving object like any other, so no get misses it or times out. Only
// the completion waits here, because the client reads the bytes as soon as it has that.
//
// Lifetime: both must outlive it.  Threads: the reactor thread.
class HeldAnswers final : public Answers {
 public:
  HeldAnswers(Answers& answers, const ObjectStore& store) : answers_(answers), store_(store) {}

  void complete(SessionId session, const session::Completion& completion,
                const std::string& detail) override {
    if (store_.table().moving()) return complete_or_hold(session, completion, detail);
    answers_.complete(session, completion, detail);
  }

  // Sends the completions whose object has arrived.
  void release() {
    std::erase_if(held_, [this](const Held& held) {
      if (is_moving(held.completion)) return false;
      answers_.complete(held.session, held.completion, {});
      return true;
    });
  }
  bool is_empty() const { return held_.empty(); }

  void flush() override { answers_.flush(); }
  void set_pin(SessionId session, uint32_t pin_cell, ObjectRef ref) override {
    answers_.set_pin(session, pin_cell, ref);
  }
  void set_results(SessionId session, uint32_t tag, std::span<const std::byte> results) override {
    answers_.set_results(session, tag, results);
  }
  std::string describe(SessionId session) const override { return answers_.describe(session); }
  int32_t pid(SessionId session) const override { return answers_.pid(session); }

 private:
  struct Held {
    SessionId session;
    session::Completion completion;
  };

  // Out of line, so that an ordinary answer passes without a stack frame.
  [[gnu::noinline]] void complete_or_hold(SessionId session, const session::Completion& completion,
                                          const std::string& detail) {
    if (completion.outcome == session::Outcome::kOk && is_moving(completion)) {
      held_.push_back({session, completion});
    } else {
      answers_.complete(session, completion, detail);
    }
  }
  bool is_moving(const session::Completion& completion) const {
    return store_.table().moving() == ObjectRef{completion.slot, completion.generation};
  }

  Answers& answers_;
  const ObjectStore& store_;
  std::vector<Held> held_;
};

}  // namespace obj
