// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/write_rules.hh -- whether a write may have its name, and which members it
// concerns. See "Claims" in docs/internals/writes.md.
#pragma once

#include <optional>
#include <vector>

#include "directory/server/folders/cluster_folders.hh"
#include "directory/server/member_service.hh"
#include "directory/server/missing_objects.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/write_messages.hh"

namespace obj::directory {

// The members that may have a put which a write removes.
struct Parties {
  std::vector<NodeId> revoked{};     // they have listed their copies, and get a revoke
  std::vector<NodeId> debtors{};     // the leader stores a removal for them
  bool has_unknown_debtors = false;  // and for those that have not reported to it
  bool has_stored_loss = false;      // the next leader would report the name as lost
  // Another node than the writer has a primary copy, or the writer has none and others have copies.
  bool is_valuable = false;

  [[nodiscard]] bool needs_store() const {
    return has_unknown_debtors || !debtors.empty() || has_stored_loss;
  }
};

// It knows nothing of turns.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class WriteRules {
 public:
  WriteRules(DirectoryState& state, MemberService& members, MissingObjects& missing,
             ClusterFolders& folders)
      : state_(state), members_(members), missing_(missing), folders_(folders) {}

  // Returns kGranted, a reason to wait, kInherit or a refusal. `shown` is what the table shows of
  // the name.
  writes::Verdict judge(NodeId writer, const writes::Claim& claim, const Located& shown);
  // Why no put of the name may be removed yet; nothing: it may.
  std::optional<writes::Verdict> find_obstacle(const ObjectId& id);
  // Of the removal of the puts that the tombstone covers.
  Parties parties_of(NodeId writer, const writes::Claim& claim, const Tombstone& older);

 private:
  writes::Verdict judge_put(NodeId writer, const writes::Claim& claim, const Located& shown);
  writes::Verdict judge_removal(const writes::Claim& claim, const Located& shown);
  writes::Verdict compare(const writes::Claim& claim, Version shown);
  writes::Verdict check_inheritance(const writes::Claim& claim, const Located& shown);
  [[nodiscard]] bool has_put(const ObjectId& id, Version put, Version shown);
  [[nodiscard]] NodeId awaited_holder(const ObjectId& id, Version shown = 0) const;
  UserId foreign_owner(const writes::Claim& claim, const Located& shown);

  DirectoryState& state_;
  MemberService& members_;
  MissingObjects& missing_;
  ClusterFolders& folders_;
};

}  // namespace obj::directory
