// SPDX-License-Identifier: Apache-2.0
#include "node/storage/lost_object.hh"

#include "base/log.hh"

namespace obj {

void remove_lost(ObjectStore& store, ObjectRef ref) {
  const auto sight = store.look(ref);
  if (!sight) return;
  log::error("object_lost", {{"id", to_hex(sight->placement.id)},
                             {"cause", "a client has cut the fallback file short"}});
  store.remove(sight->placement.id);
}

}  // namespace obj
