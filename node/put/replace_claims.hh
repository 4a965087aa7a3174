// SPDX-License-Identifier: Apache-2.0
// node/put/replace_claims.hh -- asks the leader whether a replacing put may be sealed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <optional>
#include <vector>

#include "base/access.hh"
#include "base/loop/open_requests.hh"
#include "directory/client/directory_client.hh"
#include "directory/commit_messages.hh"
#include "node/base/node_parts.hh"
#include "store/version_floors.hh"

namespace obj {

// What a replacing put asks of the leader.
struct PutClaim {
  ObjectId id;
  std::optional<Version> if_version{};  // that the object must have; 0: there must be none
  Access access{};                      // of the client that replaces
  bool is_staged = false;               // it needs other nodes or storage before it is published
};

// Why a compare-and-set has failed.
inline std::string mismatch_text(Version found, Version wanted) {
  if (found == 0)
    return "it does not exist, and the put asked for version " + std::to_string(wanted);
  return "it has version " + std::to_string(found) + ", and the put asked " +
         (wanted == 0 ? "that it does not exist" : "for version " + std::to_string(wanted));
}

struct ClaimAnswer {
  Result<void> grant{};
  std::string why{};
  Version shown = 0;         // of a comparison that has failed
  bool is_replaced = false;  // the same: that put has replaced the version that was asked for
  std::vector<uint32_t> origins{};  // of a replace's grant: those of the id's other puts
};
// Returns the version that the put has taken, or 0.
using ClaimCallback = std::function<Version(const ClaimAnswer&)>;

// The directory's side is directory/server/writes/claim_service.hh.
//
// Lifetime: `directory` and `floors` must outlive it.  Threads: the reactor thread.
class ReplaceClaims : private directory::TopicListener {
 public:
  ReplaceClaims(directory::DirectoryClient& directory, VersionFloors& floors, TimerQueue& timers)
      : directory_(directory),
        floors_(floors),
        pending_(timers, std::bind_front(&ReplaceClaims::decide, this)) {
    directory_.listen(directory::Topic::kClaims, *this);
    floors_.set_on_refused(std::bind_front(&ReplaceClaims::check_floor, this));
  }
  ~ReplaceClaims() override { floors_.set_on_refused(nullptr); }

  // Asks for the right to seal a put. `done` is called once, never from inside this call. kExists:
  // the object has another version. kNotFound: it is lost. kTimeout: undecided by the deadline, or
  // after 5 s. It may also get refusal_for().
  void claim(const PutClaim& put, uint64_t deadline_ns, uint64_t now_ns, ClaimCallback done);

 private:
  static constexpr uint64_t kRetryFirstNs = 1'000'000;
  static constexpr uint64_t kRetryLastNs = 200'000'000;
  // The directory honours a grant for at least a second. An older one is asked for again.
  static constexpr uint64_t kGrantNs = 500'000'000;

  struct Pending {
    PutClaim put;
    ClaimCallback done;
    std::optional<Version> floor{};           // it only checks this floor
    uint64_t asked_ns = 0;                    // the last time
    std::optional<directory::Epoch> epoch{};  // of the leader that was asked
    uint64_t pause_ns = kRetryFirstNs;
    directory::wire::ClaimMessage answer{};  // the last one; kClaim: none
  };

  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void check_floor(const ObjectId& id, Version floor);
  void decide(uint64_t cookie, bool is_late);
  void ask(uint64_t cookie);
  void end_claim(const ObjectId& id, Version taken);
  void finish(uint64_t cookie, const Result<void>& result, const std::string& why);

  directory::DirectoryClient& directory_;
  VersionFloors& floors_;
  OpenRequests<Pending> pending_;
};

}  // namespace obj
