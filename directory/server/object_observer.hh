// SPDX-License-Identifier: Apache-2.0
// directory/server/object_observer.hh -- seam: hears of the copies of objects that have attributes.
#pragma once

#include <cstdint>

#include "directory/location_answer.hh"

namespace obj::directory {

enum class ChangeCause : uint8_t {
  kReport,   // the holder said so
  kRetired,  // the holder missed its lease, restarted, or left the copy out of an inventory
  kDelete,
};

// Threads: the directory's reactor thread.
class ObjectObserver {
 public:
  virtual ~ObjectObserver() = default;

  // The same changes that a subscriber of the id hears. The call comes from the middle of an update
  // and must not use the table: note the id, and call DirectoryState::describe() in the next step.
  virtual void on_copy_changed(const LocationChange& change, ChangeCause cause) = 0;
};

}  // namespace obj::directory
