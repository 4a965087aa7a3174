// SPDX-License-Identifier: Apache-2.0
// node/serve/direct_rules.hh -- keeps direct reads from giving what a lookup would not show. See
// "Shown puts" and "Revoking" in docs/internals/direct.md.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>

#include "directory/client/directory_client.hh"
#include "node/base/node_parts.hh"
#include "node/members/membership.hh"
#include "node/serve/put_order.hh"

namespace obj {

// For this node as a holder, it marks the puts that the leader shows. For this node's clients, it
// decides which holders they may read, and revokes their connections.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class DirectRules {
 public:
  DirectRules(NodeParts& parts, const directory::DirectoryClient& directory,
              const Membership& membership)
      : parts_(parts),
        table_(parts.store.table()),
        header_(parts.store.control_header()),
        directory_(directory),
        membership_(membership) {}
  ~DirectRules() { allow_clients(false); }
  DirectRules(const DirectRules&) = delete;
  DirectRules& operator=(const DirectRules&) = delete;

  // Whether the settings let this node's clients read directly. They do not at first.
  void allow_clients(bool is_allowed);
  // Why no client may read directly now, as a sentence. Null: they may.
  [[nodiscard]] const char* obstacle() const;
  // Whether a get may skip the reads that the settings pace.
  [[nodiscard]] bool is_allowed() const { return is_allowed_; }
  // Whether a get may ask a holder on a guess.
  [[nodiscard]] bool allows_guesses() const { return obstacle() == nullptr; }
  // The epoch for a new connection to this holder. Nothing: there may be none now.
  [[nodiscard]] std::optional<uint32_t> grant(directory::NodeId holder) const;
  [[nodiscard]] uint32_t epoch_of(directory::NodeId holder) const {
    return header_.holder_epochs[holder % kHolderEpochs].load(std::memory_order_relaxed);
  }
  // Ends the use of the connections to this holder, and to a few others.
  void revoke(directory::NodeId holder);

  // This node joins a leader, whose view of puts and absences it does not know yet.
  void on_welcome();
  // As in DirectoryClientOwner.
  void on_acknowledged(std::span<const directory::CopyReport> reports);
  void on_hidden(const ObjectId& id, const directory::Copy& copy);
  // This node's clients will not see this put in the table. Call it while its slot has its mark.
  void on_outside(const Placement& placement, uint32_t origin);
  PutOrder& order() { return order_; }
  // Call it on each tick.
  void keep_house();

 private:
  void revoke_all();
  void publish_mode();

  NodeParts& parts_;
  const ObjectTable& table_;
  ControlHeader& header_;
  const directory::DirectoryClient& directory_;
  const Membership& membership_;
  PutOrder order_;
  bool is_allowed_ = false;
  bool has_leader_ = false;  // at the last tick
  // Hidden puts in this node's storage or fallback file. Its clients must go on reading those, and
  // do not see them in the table.
  std::set<std::pair<ObjectId, uint32_t>> hidden_outside_;  // each with its origin
  // Those that got there before the leader had said whether it shows them.
  std::set<std::pair<ObjectId, uint32_t>> unanswered_outside_;
};

}  // namespace obj
