// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/hints.hh"

#include <utility>

namespace obj {

// A hint that is still right stays. Otherwise a primary is best, which is the last to leave its
// node.
uint32_t Hints::learn(const ObjectId& id, std::span<const directory::Location> copies) {
  if (!rules_.is_allowed()) return 0;
  const HintKey key(id);
  const uint32_t hinted = parts_.hints.holder_of(key);
  uint32_t best = 0;
  for (const auto& [holder, copy] : copies) {
    const uint32_t node = holder.node;
    if (copy.state != directory::CopyState::kSealed || node == parts_.self.node) continue;
    if (!is_trusted(node)) {
      const auto epoch = rules_.grant(node);
      if (!epoch) continue;
      trust_of(node) = {node, *epoch};
    }
    if (node == hinted) return 0;
    if (best == 0 || copy.role != CopyRole::kSecondary) best = node;
  }
  return best != hinted && parts_.hints.set_holder(key, best) ? best : 0;
}

uint32_t Hints::holder_of(const ObjectId& id) {
  if (!rules_.allows_guesses()) return 0;
  const uint32_t node = parts_.hints.holder_of(HintKey(id));
  if (node == 0 || !is_trusted(node)) return 0;
  if (trust_of(node).skips == 0) return node;
  trust_of(node).skips--;
  return 0;
}

}  // namespace obj
