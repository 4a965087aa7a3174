// SPDX-License-Identifier: Apache-2.0
// tools/objrun/host_state.hh -- decides when a host's ranks run and when its daemon ends. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/objrun/message.hh"

namespace objrun {

// A host is busy while a wrapper waits for the store or runs its program, and while some of its
// ranks have not come yet. The caller reports events, calls settle(), and sends the deliveries.
class HostState {
 public:
  static constexpr PeerId kCoordinator = 0;  // wrappers have other ids

  struct Terms {
    std::string job_id;
    std::string host;
    std::string socket;
    uint32_t local_ranks;  // as told to the coordinator; 0: only guests come
    // How long a host without running ranks waits for those that have not come. They may be
    // started without objrun, and never come.
    uint64_t late_rank_wait_ns;
    uint64_t next_call_wait_ns;  // the same, once a rank's next objrun waits for this store's end
    std::string slot = {};       // with job_id it tells an agent's attempts apart
    std::string agent = {};      // as in Launch
    std::string options = {};    // with which the daemon has started
    bool is_named = false;
  };

  explicit HostState(Terms terms) : terms_(std::move(terms)) {}

  void on_wrapper_message(PeerId wrapper, const Message& message);
  void on_wrapper_closed(PeerId wrapper);
  void on_coordinator_message(const Message& message);
  void on_coordinator_closed();
  // This host has said hello to a coordinator, for so many ranks.
  void on_coordinator_found(uint32_t local_ranks);
  void on_launcher_ended() { may_ranks_come_ = false; }
  // Ends a launch that has not begun. Later the text is only shown: the ranks decide what to do.
  void on_error(const std::string& text);
  void settle(uint64_t now_ns);

  std::vector<Delivery> take_deliveries() { return std::exchange(deliveries_, {}); }
  bool has_started() const { return has_started_; }
  // Ranks wait for the other hosts of their launch.
  bool is_gathering() const { return is_gathering_; }
  bool is_new_member() const { return is_new_member_; }
  // The "rank" with which a later launch has taken this host over, once.
  std::optional<Message> take_launch() { return std::exchange(launch_, std::nullopt); }
  // Set when the daemon is to stop: "stop", or the "fail" or "missing" for waiting_wrappers().
  const std::optional<Message>& ending() const { return ending_; }
  std::vector<PeerId> waiting_wrappers() const;

 private:
  enum class Stage { kWaiting, kRunning, kLeaving, kLingering, kDeferred, kForeign };
  struct Wrapper {
    std::optional<uint32_t> rank;  // empty: a guest
    Stage stage = Stage::kWaiting;
    Message request = {};  // kDeferred, kForeign: repeated when the store is vacant
    std::optional<uint64_t> since_ns = {};  // kForeign

    bool is_active() const { return stage == Stage::kWaiting || stage == Stage::kRunning; }
  };

  void on_rank(PeerId wrapper, const Message& request);
  bool may_adopt(const Message& request) const;
  void begin_launch(PeerId wrapper, const Message& request);
  void fail_launch(const Message& reason);
  void review_other_launches(uint64_t now_ns);
  void release_lingering_wrappers();
  Message name_in_use() const;
  bool has_active_ranks() const;
  bool is_held() const { return !terms_.agent.empty() && may_ranks_come_; }
  void pass_warning_on();
  void start_waiting_wrappers();
  void release_leaving_wrappers();
  void refuse_deferred_wrappers();
  bool expects_ranks(uint64_t now_ns) const;

  Terms terms_;
  std::map<PeerId, Wrapper> wrappers_;
  std::set<uint32_t> arrived_ranks_;
  std::set<uint32_t> started_ranks_;
  uint64_t last_active_ns_ = 0;
  bool has_lost_wrapper_ = false;
  bool has_started_ = false;
  bool is_idle_ = false;          // as last told to the coordinator
  bool may_run_ = false;          // the coordinator knows that this host is busy
  bool are_others_busy_ = false;  // its answer to the last "idle"
  bool was_held_ = false;         // as last told to the coordinator
  bool is_done_ = false;          // likewise
  bool is_gathering_ = true;
  bool is_new_member_ = true;  // the coordinator has not let this host run yet
  bool is_vacant_ = false;
  std::string called_launch_;
  std::optional<Message> launch_;
  bool has_coordinator_ = true;
  bool may_ranks_come_ = true;
  std::optional<Message> warning_;  // until a wrapper is there to print it
  std::optional<Message> ending_;
  std::vector<Delivery> deliveries_;
};

}  // namespace objrun
