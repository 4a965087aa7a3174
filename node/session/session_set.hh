// SPDX-License-Identifier: Apache-2.0
// node/session/session_set.hh -- all sessions: who is here, what they pin, and the answers that
// go out to them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "node/base/answers.hh"
#include "node/session/session.hh"
#include "store/readers.hh"
#include "store/shared/control_header.hh"

namespace obj {

// Lifetime: `control` must outlive it.  Threads: the reactor thread.
class SessionSet : public Readers, public Answers {
 public:
  explicit SessionSet(ControlHeader& control);

  // Takes a session in. REQUIRES: its id is new.
  Session& admit(std::unique_ptr<Session> session);
  SessionId next_id();
  // All ids up to it are taken.
  void skip_ids(SessionId last) { last_id_ = last; }

  // A muted session keeps its pins and objects, but find() and all() do not show it, and its
  // answers are dropped. REQUIRES: it is here, and not ending.
  void set_muted(SessionId session, bool is_muted);
  // Also the muted ones, without those that are ending.
  std::vector<Session*> living() const;

  // From now on the session is answered nothing; forget_ended() removes it. `reason` is logged,
  // once. `is_breach`: the client broke the protocol. Ending twice, or a session that is gone: no
  // effect.
  void end(SessionId session, const std::string& reason, bool is_breach);
  // Removes sessions that have ended, and appends their ids: nothing shows their pins any more.
  void forget_ended(std::vector<SessionId>& ended);
  // Those that forget_ended() will remove.
  const std::vector<SessionId>& ending() const { return ending_; }

  // The session, unless it is gone or ending.
  Session* find(SessionId session) {
    Member* const member = find_open(session);
    return member != nullptr ? member->session.get() : nullptr;
  }
  // The same, also while it is answered nothing.
  Session* peek(SessionId session) const;
  const std::vector<Session*>& all() const { return polled_; }
  size_t size() const { return sessions_.size(); }
  // Of all of them: what each scan of the pins has to read, at worst.
  uint64_t pin_cells() const;

  // Also of the sessions that have ended.
  DirectTotals direct_reads() const;
  uint64_t opened() const { return opened_; }
  uint64_t ended() const { return ended_count_; }
  uint64_t breaches() const { return breaches_; }
  // Brings the totals up to date. They include the sessions that have ended.
  const ClientReads& collect_reads();

  // Readers.
  void collect_pins(std::vector<HeldPin>& pins) override;
  void collect_touches(std::vector<uint32_t>& slots) override;
  void want_releases(bool wanted) override;

  // Answers.
  void complete(SessionId session, const session::Completion& completion,
                const std::string& detail) override;
  void flush() override;
  void set_pin(SessionId session, uint32_t pin_cell, ObjectRef ref) override;
  void set_results(SessionId session, uint32_t tag, std::span<const std::byte> results) override;
  std::string describe(SessionId session) const override;
  int32_t pid(SessionId session) const override;

 private:
  struct Member {
    std::unique_ptr<Session> session;
    bool is_ending = false;
    bool is_muted = false;
    bool is_dirty = false;  // has completions to publish
  };

  // Null if it is gone or ending. Requests and answers come in runs of one session.
  Member* find_open(SessionId session) {
    return session == recent_id_ ? recent_ : look_up(session);
  }
  Member* look_up(SessionId session);
  void earn_touches();
  void keep_touches(Session& ending);

  ControlHeader& control_;
  std::unordered_map<SessionId, Member> sessions_;
  std::vector<Session*> polled_;  // those that are not ending
  std::vector<SessionId> dirty_;  // may name sessions that are gone
  std::vector<SessionId> ending_;
  SessionId recent_id_ = 0;  // of a session that is not ending, or 0
  Member* recent_ = nullptr;
  std::vector<uint32_t> left_touches_;  // of sessions that have ended
  uint32_t extra_touches_ = 0;          // that may be taken now: see earn_touches()
  uint64_t earned_ns_ = 0;
  DirectTotals ended_direct_reads_;
  SessionId last_id_ = 0;
  uint64_t opened_ = 0;
  uint64_t ended_count_ = 0;
  uint64_t breaches_ = 0;
  ClientReads reads_;
};

}  // namespace obj
