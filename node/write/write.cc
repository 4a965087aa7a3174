// SPDX-License-Identifier: Apache-2.0
#include "node/write/write.hh"

#include "directory/client/directory_client.hh"
#include "node/get/loss_watch.hh"
#include "node/replicas/replication.hh"

namespace obj {

using session::Outcome;

namespace {

std::string noun_of(const Write& write) {
  if (write.claim.is_delete()) return "delete";
  return write.claim.needs_free_name() ? "put" : "replace";
}

std::string why_undecided(const NodeParts& parts, const Write& write) {
  using enum Write::Verdict::Kind;
  const bool has_leader = parts.cluster == nullptr || parts.cluster->directory.has_leader();
  if (has_leader && write.wait == kStoring)
    return "the directory has not recorded it: check its state_directory, or its etcd";
  if (has_leader && (write.stage == Write::Stage::kInLine || write.wait == kBusy))
    return "another write of it has not ended; try again";
  if (!has_leader || write.wait == kGranted) return parts.cluster->directory.why_no_leader();
  if (write.wait == kRevoking) return "a node that has a copy has not given it up; try again";
  if (write.wait == kMinority) {
    return "the leading directory hears fewer than half of the nodes; start them, or remove dead "
           "ones with `objctl forget`";
  }
  if (write.awaited == directory::kNoNode)
    return "the directory has not heard from all nodes yet; try again";
  const std::string node = std::to_string(write.awaited);
  return "node " + node +
         " may have the object and is silent; try again after node_loss_timeout_s, start that "
         "node, or remove it with `objctl forget " +
         node + "`";
}

std::string mismatch_text(Version found, Version wanted) {
  if (found == 0)
    return "it does not exist, and the put asked for version " + std::to_string(wanted);
  return "it has version " + std::to_string(found) + ", and the put asked " +
         (wanted == 0 ? "that it does not exist" : "for version " + std::to_string(wanted));
}

// Nothing: the verdict is not about files.
std::optional<WriteFailure> file_refusal(const Write& write, const Write::Verdict& verdict) {
  using enum Write::Verdict::Kind;
  const std::string above = write.claim.attributes->name.substr(0, verdict.data_bytes);
  switch (verdict.kind) {
    case kAbsent: return WriteFailure{Outcome::kNotFound, "there is no such file"};
    case kIsFolder:
      return WriteFailure{Outcome::kIsFolder, "a folder has this name: remove it, or use another"};
    case kBelowFile:
      return WriteFailure{
          Outcome::kNotFolder,
          "'" + above + "' is a file, and no folder: remove it, or use another name"};
    case kMarked:
      return WriteFailure{Outcome::kBusy, "a put or removal of '" + above + "' has not finished"};
    case kUnmarked:
      return WriteFailure{Outcome::kBusy, "another put or removal has taken its folder over"};
    case kHolderAway:
      return WriteFailure{Outcome::kUnavailable,
                          "a node or spill directory that is away may have files of this folder: "
                          "bring it back, or give them up with `objctl forget --gaps`"};
    case kScopeEnded: return WriteFailure{Outcome::kNotFound, "its scope has ended during the put"};
    default: return std::nullopt;
  }
}

}  // namespace

WriteFailure undecided_failure(const NodeParts& parts, const Write& write) {
  return {Outcome::kUnavailable, "the " + noun_of(write) + " could not be decided in time, and " +
                                     (write.claim.is_delete() ? "removed" : "stored") +
                                     " nothing: " + why_undecided(parts, write)};
}

WriteFailure unstaged_failure(const NodeParts& parts, const Write& write) {
  const uint32_t replicas = write.claim.attributes->replicas;
  const std::string why =
      parts.cluster != nullptr ? parts.cluster->replication.why_no_leader() : "";
  if (!why.empty())
    return {Outcome::kUnavailable, "the " + noun_of(write) + " needs a leader, but " + why};
  if (replicas == 1) {
    return {Outcome::kTimeout,
            "storage has not written it yet: allow more time, or see `objctl spill-status`"};
  }
  return {Outcome::kTimeout,
          "its " + std::to_string(replicas) + " replicas were not complete: allow more time"};
}

WriteFailure refusal_of(const Write& write, const Write::Verdict& verdict) {
  using enum Write::Verdict::Kind;
  if (std::optional<WriteFailure> failure = file_refusal(write, verdict))
    return std::move(*failure);
  if (verdict.kind == kMismatch && write.claim.is_delete())
    return {Outcome::kExists, "it has another version than the delete has named"};
  if (verdict.kind == kExists && verdict.node == directory::kNoNode) return {Outcome::kExists};
  if (verdict.kind == kExists) {
    return {Outcome::kExists, "it exists on node " + std::to_string(verdict.node) + ", with " +
                                  std::to_string(verdict.data_bytes) +
                                  " bytes: objects are written once; delete it first, replace it, "
                                  "or use another id"};
  }
  if (verdict.kind == kMismatch)
    return {Outcome::kExists, mismatch_text(verdict.version, write.claim.condition.value_or(0))};
  if (verdict.kind == kLost)
    return {Outcome::kLost, explain_absence(directory::LookupStatus::kLost, verdict.node)};
  if (verdict.kind == kNoRoom) {
    return {Outcome::kOutOfMemory,
            "the directory is at its memory_limit (that of objdir, or of the node that runs it)"};
  }
  return {Outcome::kUnavailable,
          "the directory cannot record the " + noun_of(write) +
              ", which changed nothing: look for journal_failed in the directory's log, and check "
              "its state_directory"};
}

std::optional<WriteFailure> failure_of(const replication::Answer& answer) {
  using enum replication::AnswerCode;
  const auto failure = [&](Outcome outcome, const std::string& why) {
    return WriteFailure{outcome,
                        std::to_string(answer.wanted) + " replicas were asked for, but " + why};
  };
  const std::string possible =
      std::to_string(answer.possible) + (answer.possible == 1 ? " node" : " nodes");
  const std::string node = "node " + std::to_string(answer.node);
  switch (answer.code) {
    case kSecured: return std::nullopt;
    case kDamaged:
      return WriteFailure{Outcome::kUnavailable, "its record in this node's storage is damaged"};
    case kOtherPut: return WriteFailure{Outcome::kExists, "another node has put this id"};
    case kUnknown: break;
    case kTooFewNodes:
      return failure(Outcome::kUnavailable, "the cluster has only " + possible +
                                                " that can take one: start more nodes or ask for "
                                                "fewer (see `objctl nodes`)");
    case kTooFewWithStorage:
      return failure(Outcome::kUnavailable, "the cluster has only " + possible +
                                                " with storage, which a durable put needs: set "
                                                "spill_directory on more nodes, or ask for fewer");
    case kNoRoom: return failure(Outcome::kOutOfMemory, "only " + possible + " had room for one");
    case kCopyFailed:
      return failure(Outcome::kUnavailable, node + " could not fetch or store a copy (" +
                                                answer.cause() +
                                                "), and no other node can take its place");
    case kRival:
      return failure(Outcome::kExists,
                     node + " has another put of this id, and no other node can take its place");
  }
  return WriteFailure{Outcome::kUnavailable,
                      "the directory did not record the object: its table may be full"};
}

WriteFailure storage_failure(const std::string& why) {
  return {Outcome::kUnavailable,
          "it cannot be made durable, because " + why + " (see `objctl spill-status`)"};
}

std::optional<WriteFailure> find_lack(const NodeParts& parts, const AttributesRef& attributes) {
  if (attributes.is_durable() && parts.storage == nullptr) {
    return WriteFailure{Outcome::kUnavailable,
                        "a durable put needs storage, and this node has none: set "
                        "spill_directory, or put it on another node"};
  }
  if (parts.cluster != nullptr || attributes->replicas == 1) return std::nullopt;
  return WriteFailure{
      Outcome::kUnavailable,
      std::to_string(attributes->replicas) + " replicas need as many nodes, but " + kNoClusterText};
}

}  // namespace obj
