// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/replicated_puts.hh"

#include <string>

namespace obj {
namespace {

using replication::Verdict;
using session::Outcome;

PutNews news_of(const replication::Answer& answer) {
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
                  " that can take one: start more nodes or ask for fewer (see `objctl nodes`)"};
    case Verdict::kTooFewWithStorage:
      return {Outcome::kUnavailable, wanted + "the cluster has only " + possible +
                                         " with storage, which a durable put needs: set "
                                         "spill_directory on more nodes, or ask for fewer"};
    case Verdict::kNoRoom:
      return {Outcome::kOutOfMemory, wanted + "only " + possible + " had room for one"};
    case Verdict::kCopyFailed:
      return {Outcome::kUnavailable, wanted + node +
                                         " could not fetch or store a copy (see its log), and no "
                                         "other node can take its place"};
    case Verdict::kRival:
      return {Outcome::kExists,
              wanted + node + " has another put of this id, and no other node can take its place"};
  }
  return {Outcome::kUnavailable, "the directory did not record the object: its table may be full"};
}

}  // namespace

void ReplicatedPuts::add(const Placement& object, Replicator::PutListener listener) {
  puts_.emplace(name_of(object), std::move(listener));
  request(name_of(object), false);
}

void ReplicatedPuts::withdraw(const Placement& object) {
  if (puts_.erase(name_of(object)) > 0) request(name_of(object), true);
}

void ReplicatedPuts::on_answer(const replication::Answer& answer) {
  const auto found = puts_.find({answer.id, answer.origin});
  if (found == puts_.end()) return;
  PutNews news = news_of(answer);
  news.is_shortage = replication::is_shortage(answer.verdict);
  if (news.is_shortage) return found->second(news);
  puts_.extract(found).mapped()(news);
}

void ReplicatedPuts::on_reconnected() {
  for (const auto& [name, listener] : puts_) request(name, false);
}

void ReplicatedPuts::request(const Name& name, bool is_withdrawn) {
  link_.send(
      replication::Request{name.first, name.second, replication::Purpose::kPut, is_withdrawn});
}

}  // namespace obj
