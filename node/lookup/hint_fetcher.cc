// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/hint_fetcher.hh"

#include <algorithm>
#include <cstring>
#include <string>

#include "directory/wire/layout.hh"
#include "node/lookup/hints.hh"
#include "node/serve/direct_rules.hh"

namespace obj {

HintFetcher::HintFetcher(NodeParts& parts, ClusterParts& cluster)
    : parts_(parts),
      cluster_(cluster),
      credit_max_(std::min(kCreditMax, 2 * parts.hints.capacity() / peer_wire::kAheadIdsMax)),
      credit_(credit_max_) {}

void HintFetcher::on_lookup(uint64_t call) {
  if (std::exchange(call_, call) != call || call == 0) call_blocks_ = kCallBlocks;
  if (++lookups_ % kLookupsPerBlock != 0) return;
  // Clients write their own counts, so the sum may also fall.
  const uint64_t for_hits = (cluster_.hints.right() + parts_.hinted_direct_reads()) / kHitsPerBlock;
  const uint64_t paid = std::min(for_hits, std::exchange(paid_for_hits_, for_hits));
  credit_ = std::min(credit_ + 1 + for_hits - paid, credit_max_);
}

// The directory's client is amid a call here, so a timer sends.
void HintFetcher::ask(const ObjectId& id, uint32_t node) {
  Holder& holder = holders_[node];
  if (holder.is_asked) return;
  if (holder.skips > 0) {
    holder.skips--;
    return;
  }
  holder.is_asked = true;
  credit_--;
  call_blocks_--;
  unsent_.emplace_back(node, id);
  timer_.wake();
}

void HintFetcher::send() {
  for (const auto& [node, id] : unsent_) cluster_.links.send(node, peer_wire::AheadQuery{id});
  unsent_.clear();
}

void HintFetcher::on_lost(const HolderLinks::Nodes& nodes) {
  for (const uint32_t node : nodes) {
    if (holders_.contains(node)) holders_[node] = {.skips = kSkips};
  }
}

void HintFetcher::take(PeerId peer, const peer_wire::AheadQuery& query) {
  const ObjectTable& table = parts_.store.table();
  std::string ids(peer_wire::kAheadIdsMax * sizeof(ObjectId), '\0');
  char* end = ids.data();
  const auto add = [&](uint32_t slot) {
    std::memcpy(end, table.id(slot).bytes.data(), sizeof(ObjectId));
    end += sizeof(ObjectId);
  };
  if (const auto slot = table.find(query.id)) {
    cluster_.direct_rules.order().around(*slot, peer_wire::kAheadIdsMax / 2, table.marks(), add);
  }
  ids.resize(static_cast<size_t>(end - ids.data()));
  cluster_.links.reply(peer, peer_wire::AheadAnswer{parts_.self.node, std::move(ids)});
}

void HintFetcher::take(PeerId peer, const peer_wire::AheadAnswer& answer) {
  if (!cluster_.links.check_sender(peer, answer.holder)) return;
  Holder& holder = holders_[answer.holder];
  if (!std::exchange(holder.is_asked, false)) return;
  uint32_t new_hints = 0;
  for (size_t at = 0; at < answer.ids.size(); at += sizeof(ObjectId)) {
    ObjectId id;
    std::memcpy(id.bytes.data(), &answer.ids[at], sizeof id);
    if (parts_.hints.set_holder(HintKey(id), answer.holder)) new_hints++;
  }
  if (new_hints < kNewHintsMin) holder.skips = kSkips;
  blocks_++;
  ids_ += answer.ids.size() / sizeof(ObjectId);
}

}  // namespace obj
