// SPDX-License-Identifier: Apache-2.0
// fabric/pull/wanted_objects.hh -- the objects that bundles want, and who wants which. Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/seeded_id_hash.hh"
#include "base/spares.hh"
#include "fabric/pull/bundle.hh"

namespace obj {

class WantedObjects {
 public:
  // `hash_seed`: random; ids are the users' choice.
  explicit WantedObjects(uint64_t hash_seed) : objects_(SeededIdHash{hash_seed}) {}
  ~WantedObjects() {
    objects_.for_each([](WantedObject& object) { delete &object; });
  }

  // Null if nobody wants it and no pull of it runs.
  WantedObject* find(const ObjectId& id) const { return objects_.find(id); }

  // Links the bundle to its objects, duplicates dropped. Objects that nobody wanted before are
  // appended to `fresh`. REQUIRES: bundle.wants is empty; the bundle stays where it is.
  void link(Bundle& bundle, std::span<const ObjectId> ids, std::vector<WantedObject*>& fresh);
  // Takes this want out of its bundle, whose last one moves into its place. Its object may have
  // none then: link another, or call it an orphan.
  static void remove(Want& want);
  // The same for all whose objects are located; the others keep their order.
  static void remove_located(Bundle& bundle);
  // Takes the bundle out of its objects' lists; those that nobody wants any more are appended to
  // `orphans`. bundle.wants stays readable.
  void unlink(Bundle& bundle, std::vector<WantedObject*>& orphans);

  // REQUIRES: nobody wants it, its record is clear, and it has no pull, pin or charge.
  void erase(WantedObject& object);

  size_t size() const { return objects_.size(); }
  template <class Visit>
  void for_each(Visit visit) {
    objects_.for_each(visit);
  }

 private:
  static void unlink(Want& want);
  static void move(Want& from, Want& to);

  IdTable<WantedObject> objects_;  // owns them
  Spares<WantedObject, 8192> spares_;
};

// The sources to use of a record that may name thousands: at most `count_max`, whole copies first
// up to half of them, since without one a set of partial copies might wait for one another; which
// ones depends on `seed`, so that many readers do not all choose the same.
std::vector<Source> choose_sources(std::vector<Source> sources, uint64_t transfer_bytes,
                                   size_t count_max, uint64_t seed);

}  // namespace obj
