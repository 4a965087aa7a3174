// SPDX-License-Identifier: Apache-2.0
// node/put/put_news.hh -- puts the reconciler's answers about a put into words.
#pragma once

#include <string>

#include "directory/replication_messages.hh"
#include "node/replicas/replicator.hh"

namespace obj {

inline PutNews news_of(const replication::Answer& answer) {
  using replication::Verdict;
  using session::Outcome;
  const std::string wanted = std::to_string(answer.wanted) + " replicas were asked for, but ";
  const std::string possible =
      std::to_string(answer.possible) + (answer.possible == 1 ? " node" : " nodes");
  const std::string node = "node " + std::to_string(answer.node);
  switch (answer.verdict) {
    case Verdict::kSecured: return {};
    case Verdict::kDamaged:
      return {Outcome::kUnavailable, "its record in this node's storage is damaged"};
    case Verdict::kOtherPut: return {Outcome::kExists, "another node has put this id"};
    case Verdict::kUnknown: break;
    case Verdict::kTooFewNodes:
      return {Outcome::kUnavailable,
              wanted + "the cluster has only " + possible +
                  " that can take one: start more nodes or ask for fewer (see `objctl nodes`)",
              true};
    case Verdict::kTooFewWithStorage:
      return {Outcome::kUnavailable,
              wanted + "the cluster has only " + possible +
                  " with storage, which a durable put needs: set "
                  "spill_directory on more nodes, or ask for fewer",
              true};
    case Verdict::kNoRoom:
      return {Outcome::kOutOfMemory, wanted + "only " + possible + " had room for one", true};
    case Verdict::kCopyFailed:
      return {Outcome::kUnavailable,
              wanted + node +
                  " could not fetch or store a copy (see its log), and no "
                  "other node can take its place",
              true};
    case Verdict::kRival:
      return {Outcome::kExists,
              wanted + node + " has another put of this id, and no other node can take its place",
              true};
  }
  return {Outcome::kUnavailable, "the directory did not record the object: its table may be full"};
}

}  // namespace obj
