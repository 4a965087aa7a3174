// SPDX-License-Identifier: Apache-2.0
// node/storage/lost_object.hh -- what becomes of an object whose bytes a client has cut off.
#pragma once

#include "store/object_store.hh"

namespace obj {

// Says so, and removes it, so that it is in nobody's way for ever. Removed already: no effect.
void remove_lost(ObjectStore& store, ObjectRef ref);

}  // namespace obj
