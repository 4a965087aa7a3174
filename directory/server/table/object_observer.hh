// SPDX-License-Identifier: Apache-2.0
// directory/server/table/object_observer.hh -- seams: how the table reports changes to the server
// and to its services.
#pragma once

#include <cstdint>

#include "directory/location.hh"
#include "directory/location_answer.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

// Receives what the table has to tell peers. It is called from inside commands, so it must not call
// back into the state. The peers rely on the order of the calls.
class DirectoryListener {
 public:
  virtual ~DirectoryListener() = default;

  virtual void on_change(PeerId subscriber, const LocationChange& change) = 0;
  virtual void on_free(PeerId holder, const FreeOrder& order) = 0;
  virtual void on_promote(PeerId holder, const PromoteOrder& order) = 0;
  // For a report, this comes before its acknowledgement. `change` is of ChangeKind::kHidden.
  virtual void on_hidden(PeerId /*holder*/, const LocationChange& /*change*/) {}
  // The peer's node is registered elsewhere, or its lease ran out: hang up, so that it learns.
  virtual void on_expelled(PeerId peer, const char* why) = 0;
};

enum class ChangeCause : uint8_t {
  kReport,   // the holder said so
  kRetired,  // the holder missed its lease, restarted, or left the copy out of an inventory
  kDelete,
  kOutranked,  // another put of the id is shown instead
};

// Hears of objects that have attributes.
//
// Threads: the directory's reactor thread.
class ObjectObserver {
 public:
  virtual ~ObjectObserver() = default;

  // The same changes that a subscriber of the id hears. The call comes from the middle of an update
  // and must not use the table: note the id, and call DirectoryState::describe() in the next step.
  virtual void on_copy_changed(const LocationChange& change, ChangeCause cause) = 0;
};

// Remembers the puts of holders that are silent. These calls must not use the table either.
class MissingPuts {
 public:
  virtual ~MissingPuts() = default;

  // A primary copy of any object is about to be removed with ChangeCause::kRetired.
  virtual void on_retiring(const ObjectId& id, const ObjectShape& put, NodeId holder) = 0;
  // The same when its holder has withdrawn it.
  virtual void on_withdrawn(const ObjectId& id, const ObjectShape& put, NodeId holder) = 0;
  // True: a missing put outranks this one. DirectoryState::choose_put() follows when that ends.
  virtual bool holds_back(const ObjectId& id, const ObjectShape& put) = 0;
};

}  // namespace obj::directory
