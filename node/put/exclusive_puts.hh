// SPDX-License-Identifier: Apache-2.0
// node/put/exclusive_puts.hh -- asks the leader whether an exclusive or replacing put may be
// sealed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <optional>

#include "base/loop/open_requests.hh"
#include "directory/client/directory_client.hh"
#include "directory/wire/claim_message.hh"
#include "node/base/cluster_client.hh"
#include "store/version_floors.hh"

namespace obj {

// The directory's side is directory/server/writes/claim_service.hh.
//
// Lifetime: `directory` and `floors` must outlive it.  Threads: the reactor thread.
class ExclusivePuts : private directory::TopicListener {
 public:
  ExclusivePuts(directory::DirectoryClient& directory, VersionFloors& floors, TimerQueue& timers)
      : directory_(directory),
        floors_(floors),
        pending_(timers, std::bind_front(&ExclusivePuts::decide, this)) {
    directory_.listen(directory::Topic::kClaims, *this);
    floors_.set_on_refused(std::bind_front(&ExclusivePuts::check_floor, this));
  }
  ~ExclusivePuts() override { floors_.set_on_refused(nullptr); }

  // See ClusterClient::claim().
  void claim(const PutClaim& put, uint64_t deadline_ns, uint64_t now_ns, ClaimCallback done);
  // See ClusterClient::supersede().
  void supersede(const directory::PutName& put, directory::NodeId lost,
                 const std::function<void()>& done);

 private:
  static constexpr uint64_t kRetryFirstNs = 1'000'000;
  static constexpr uint64_t kRetryLastNs = 200'000'000;
  // The directory honours a grant for at least a second. An older one is asked for again.
  static constexpr uint64_t kGrantNs = 500'000'000;

  struct Pending {
    bool is_second_step() const { return lost != directory::kNoNode; }

    PutClaim put;
    ClaimCallback done;
    directory::NodeId lost = directory::kNoNode;  // whose put it supersedes
    std::optional<Version> floor{};               // it only checks this floor
    uint64_t asked_ns = 0;                        // the last time
    std::optional<directory::Epoch> epoch{};      // of the leader that was asked
    uint64_t pause_ns = kRetryFirstNs;
    directory::wire::ClaimMessage answer{};  // the last one; kClaim: none
  };

  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void check_floor(const ObjectId& id, Version floor);
  void decide(uint64_t cookie, bool is_late);
  const char* lacking_feature(const PutClaim& put) const;
  void ask(uint64_t cookie);
  void finish(uint64_t cookie, const Result<void>& result, const std::string& why);

  directory::DirectoryClient& directory_;
  VersionFloors& floors_;
  OpenRequests<Pending> pending_;
};

}  // namespace obj
