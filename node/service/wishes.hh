// SPDX-License-Identifier: Apache-2.0
// node/service/wishes.hh -- which waiting requests want which bundle from other nodes. Pure.
//
// The requests of one multi-get are one bundle: they come one after the other, each but the last
// marked that more follow. A bundle is wanted for as long as one of its requests waits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/flat_map.hh"
#include "base/object_id.hh"
#include "fabric/pull/bundle_id.hh"
#include "fabric/pull/pull_class.hh"
#include "node/service/request_table.hh"
#include "store/object_ref.hh"

namespace obj {

// One waiting request and what it waits for.
struct Wish {
  SessionId session;
  uint32_t tag;
  ObjectId id;
};

// Threads: the reactor thread.  Limits: as many as there are waiters.
class Wishes {
 public:
  // A bundle in the making.
  struct Draft {
    PullClass pull_class = PullClass::kGet;
    std::vector<Wish> wishes;
  };

  struct Unwanted {
    BundleId bundle;
    size_t ids;  // in it
  };

  // Adds to the draft. What is returned is a draft that must be requested first: this wish is
  // another session's, or of another class.
  [[nodiscard]] std::optional<Draft> add(PullClass pull_class, const Wish& wish);
  // The draft, if there is one.
  [[nodiscard]] std::optional<Draft> take_draft();

  // The draft was requested as `bundle`.
  void requested(BundleId bundle, const Draft& draft);

  // A request waits no more, whatever the reason. Returns the bundle that nobody wants now.
  [[nodiscard]] std::optional<Unwanted> leave(SessionId session, uint32_t tag);
  // All of a session.
  void leave_session(SessionId session, std::vector<BundleId>& unwanted);

  // These objects of `bundle` are the bundle `part` from now on. Returns what nobody wants of the
  // two: whoever waited may have been answered.
  [[nodiscard]] std::vector<BundleId> part(BundleId bundle, BundleId part,
                                           std::span<const ObjectId> ids);

  // The bundle has ended: removes it and returns the requests that still wait.
  Draft end(BundleId bundle);

  size_t size() const { return bundles_.size(); }

 private:
  struct Bundle {
    PullClass pull_class;
    size_t ids;                // also those that nobody waits for any more
    std::vector<Wish> wishes;  // also those that have left: the tag may be another's by now
    size_t waiting;
  };

  void enter(BundleId bundle, PullClass pull_class, size_t ids, std::vector<Wish> wishes);
  std::optional<Unwanted> count_out(BundleId bundle);

  std::optional<Draft> draft_;
  FlatMap<BundleId, Bundle> bundles_;
  RequestTable<BundleId> bundle_of_;  // the wishes that wait
};

}  // namespace obj
