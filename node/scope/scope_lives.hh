// SPDX-License-Identifier: Apache-2.0
// node/scope/scope_lives.hh -- asks the leader whether a scope has a member on a node that is not
// lost. The clients of a node share each question, and for a second each yes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "client/session/hello.hh"
#include "node/scope/scope_table.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class ScopeLives {
 public:
  using Life = session::ScopeLife;
  using Reader = std::function<void(Life)>;

  ScopeLives(ScopeTable& table, const ScopeUses& uses, TimerQueue& timers)
      : table_(table), uses_(uses), timer_(timers, [this](uint64_t now_ns) { expire(now_ns); }) {
    table_.on_life([this](const directory::ScopeLife& answer) { take(answer); });
  }

  // Calls `done` once, by the deadline.
  void ask(ScopeId id, uint64_t now_ns, uint64_t deadline_ns, Reader done) {
    if (uses_.of(id).members > 0) return done(Life::kHasMember);
    Question& question = questions_[id];
    if (now_ns < question.lives_until_ns && table_.find(id) != nullptr)
      return done(Life::kHasMember);
    if (question.readers.empty()) send(id, question, now_ns);
    question.readers.emplace_back(deadline_ns, std::move(done));
    timer_.fire_by(std::min(deadline_ns, question.again_at_ns));
  }

 private:
  static constexpr uint64_t kSharedNs = 950'000'000;
  // A question is lost with its leader.
  static constexpr uint64_t kAgainNs = 200'000'000;

  struct Question {
    uint64_t lives_until_ns = 0;
    uint64_t again_at_ns = 0;
    std::vector<std::pair<uint64_t, Reader>> readers;  // with their deadlines
  };

  void send(ScopeId id, Question& question, uint64_t now_ns) {
    table_.ask_life(id);
    question.again_at_ns = now_ns + kAgainNs;
  }

  void take(const directory::ScopeLife& answer) {
    const auto found = questions_.find(answer.id);
    if (found == questions_.end()) return;
    found->second.lives_until_ns = answer.has_member ? timer_.now_ns() + kSharedNs : 0;
    timer_.fire_by(timer_.now_ns() + kSharedNs);
    for (const auto& [deadline_ns, done] : std::exchange(found->second.readers, {})) {
      done(answer.has_member ? Life::kHasMember : Life::kHasNone);
    }
  }

  void expire(uint64_t now_ns) {
    for (auto each = questions_.begin(); each != questions_.end();) {
      Question& question = each->second;
      std::erase_if(question.readers, [&](const auto& reader) {
        reader.first <= now_ns ? reader.second(Life::kUnanswered) : timer_.fire_by(reader.first);
        return reader.first <= now_ns;
      });
      if (!question.readers.empty()) {
        if (now_ns >= question.again_at_ns) send(each->first, question, now_ns);
        timer_.fire_by(question.again_at_ns);
      }
      const bool is_shared = now_ns < question.lives_until_ns;
      if (is_shared) timer_.fire_by(question.lives_until_ns);
      each = is_shared || !question.readers.empty() ? std::next(each) : questions_.erase(each);
    }
  }

  ScopeTable& table_;
  const ScopeUses& uses_;
  Timer timer_;
  std::map<ScopeId, Question> questions_;
};

}  // namespace obj
