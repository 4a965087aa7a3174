// SPDX-License-Identifier: Apache-2.0
// directory/server/directory_server_deletes.cc -- a delete, from its message to its answer.
//
//   free() -> [roll call -> free() of what was missed] -> until the holders have let go -> answer
#include <algorithm>
#include <unordered_set>

#include "directory/server/directory_server.hh"

namespace obj::directory {
namespace {

bool misses_some(const std::vector<uint32_t>& holders) {
  return std::ranges::count(holders, 0u) > 0;
}

}  // namespace

bool DirectoryServer::take(Peer& peer, const wire::Free& message) {
  holders_.clear();
  const auto ids = copy_ids(message.ids);
  state_.free(ids, holders_, peer.id);
  put_off_missed(holders_);
  if (!may_miss_some(peer, ids, holders_)) {
    end_free(peer, message.cookie, ids, holders_);
  } else if (!roll_call_.add({peer.id, message.cookie, {ids.begin(), ids.end()}, holders_})) {
    drop_impatient(peer);
  }
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::Present& message) {
  roll_call_.answered(peer.id, message.number);
  return true;
}

// Who holds what is missed may be on its way back, or in the middle of its inventory. The asker
// knows whether anybody still waits for the delete; one that went on here could take a later put
// along.
void DirectoryServer::put_off_missed(std::vector<uint32_t>& holders) const {
  if (state_.rebuilding()) std::ranges::replace(holders, 0u, wire::kAskAgain);
}

// Another node may have a copy that it has yet to report: of what nobody is known to hold, and of
// what it subscribes to, as who pulls an object does until it has reported it.
bool DirectoryServer::may_miss_some(const Peer& asker, std::span<const ObjectId> ids,
                                    const std::vector<uint32_t>& holders) const {
  if (!has_other_nodes(asker)) return false;
  return misses_some(holders) || std::ranges::any_of(ids, [&](const ObjectId& id) {
           bool has_others = false;
           state_.for_each_subscriber(id, [&](PeerId peer) { has_others |= peer != asker.id; });
           return has_others;
         });
}

// Whoever deletes has deleted what it held itself.
bool DirectoryServer::has_other_nodes(const Peer& peer) const {
  return std::ranges::any_of(peers_, [&](const auto& known) {
    const Peer& other = known.second;
    return other.node != kNoNode && !other.hung_up && other.id != peer.id;
  });
}

void DirectoryServer::call_roll(uint64_t now_ns) {
  for (Delete& over : roll_call_.take_over(now_ns)) {
    Peer* const asker = find(over.asker);
    if (asker == nullptr) continue;
    free_missed(over);
    end_free(*asker, over.cookie, over.ids, over.holders);
  }
  if (!roll_call_.is_due(now_ns)) return;
  const std::vector<PeerId> nodes = whom_to_call();
  const uint64_t until_ns = now_ns + uint64_t{options_.lease_ms} * 1'000'000;
  const uint64_t number = roll_call_.begin(nodes, now_ns, until_ns);
  for (const PeerId id : nodes) {
    Peer* const node = find(id);
    if (node != nullptr) reply(*node, wire::encode_bare(writer_, wire::Type::kRollCall, number));
  }
}

std::vector<PeerId> DirectoryServer::whom_to_call() const {
  std::unordered_set<PeerId> called;
  for (const Delete& one : roll_call_.next()) {
    if (misses_some(one.holders)) {
      for (const auto& [id, peer] : peers_) called.insert(id);
      break;
    }
    for (const ObjectId& id : one.ids) {
      state_.for_each_subscriber(id, [&](PeerId peer) { called.insert(peer); });
    }
  }
  std::erase_if(called, [&](PeerId id) {
    const auto peer = peers_.find(id);
    return peer == peers_.end() || peer->second.hung_up || peer->second.node == kNoNode;
  });
  return {called.begin(), called.end()};
}

// Of what was found the first time all copies go as they are reported, and it may have been put
// anew by who saw that it was gone.
void DirectoryServer::free_missed(Delete& one) {
  for (size_t i = 0; i < one.ids.size(); i++) {
    if (one.holders[i] > 0) continue;
    holders_.clear();
    state_.free({&one.ids[i], 1}, holders_, one.asker);
    one.holders[i] = holders_.front();
  }
  put_off_missed(one.holders);
}

// All holders that are known have been told.
void DirectoryServer::end_free(Peer& asker, uint64_t cookie, std::span<const ObjectId> ids,
                               const std::vector<uint32_t>& holders) {
  const auto is_held = [&](const ObjectId& id) { return state_.is_being_freed(id); };
  if (std::ranges::none_of(ids, is_held)) return answer_free(asker, cookie, holders);
  if (!open_deletes_.add({asker.id, cookie, {ids.begin(), ids.end()}, holders}, stepped_ns_)) {
    drop_impatient(asker);
  }
}

void DirectoryServer::answer_open_deletes(uint64_t now_ns) {
  const auto is_held = [&](const ObjectId& id) { return state_.is_being_freed(id); };
  for (const Delete& over : open_deletes_.take_over(now_ns, is_held)) {
    Peer* const asker = find(over.asker);
    if (asker != nullptr) answer_free(*asker, over.cookie, over.holders);
  }
}

void DirectoryServer::answer_free(Peer& peer, uint64_t cookie,
                                  const std::vector<uint32_t>& holders) {
  reply(peer, wire::encode_records<uint32_t>(writer_, wire::Type::kFreed, cookie, holders));
}

void DirectoryServer::drop_impatient(Peer& peer) {
  drop(peer, {ErrorCode::kLimit, 0, "deletes without waiting for their answers"});
}

}  // namespace obj::directory
