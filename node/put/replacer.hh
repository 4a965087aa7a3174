// SPDX-License-Identifier: Apache-2.0
// node/put/replacer.hh -- runs a replacing put: it claims the id, waits for its copies while it
// is staged, and has the older puts removed once it is published. See docs/internals/replace.md.
#pragma once

#include <optional>
#include <string>

#include "node/base/node_parts.hh"
#include "node/put/replace_claims.hh"
#include "node/put/open_puts.hh"

namespace obj {

// The replaces of one id run one after the other, in the order of their seals. Nothing is undone:
// one that fails has never been published.
//
// Threads: the reactor thread.
class Replacer {
 public:
  using PutName = directory::PutName;

  Replacer(NodeParts& parts, OpenPuts& puts) : parts_(parts), puts_(puts) {}

  // REQUIRES: StagedObjects::find() has returned `object`.
  void add(const FilledPut& filled, const Placement& object);
  // Its replicas, or else its record, are complete or have failed.
  void on_copied(OpenPut& put, const PutFailure& end);
  void on_refused(const directory::commits::Refused& refused);
  void on_new_connection();
  // The node stops.
  void abort_uncommitted();
  // Fails the scope's replaces that wait in line or for their claim.
  void abort_waiting(ScopeId scope, const PutFailure& failure);
  // StagedPuts calls these three. `replaced` is what this node had of the id.
  void on_stored(const PutName& name, const Result<void>& result, const std::string& why);
  void on_published(const Placement& object, const directory::deletes::OwnCopy& replaced);
  void on_dropped(const PutName& name);
  // Starts the put if it is first in line, and ends it if it is overdue or cancelled.
  void check(OpenPut& put);
  // Forgets the put, without an answer, and lets the next one begin.
  void end(OpenPut& put);

 private:
  using Stage = OpenPut::Stage;

  OpenPut* find_staged(const PutName& name);
  OpenPut* first_in_line(const ObjectId& id);
  void claim(OpenPut& put);
  Version on_claimed(OpenPut& put, const ClaimAnswer& answer);
  void correct_own_copy(const OpenPut& put, const ClaimAnswer& answer);
  [[nodiscard]] std::optional<PutFailure> objection(const OpenPut& put) const;
  [[nodiscard]] uint32_t choose_origin(const OpenPut& put, Version version,
                                       std::vector<uint32_t> taken) const;
  Version stage(OpenPut& put, const ClaimAnswer& answer);
  void commit(OpenPut& put);
  void begin_again(OpenPut& put);
  void begin_removal(OpenPut& put);
  [[nodiscard]] bool may_be_superseded(const OpenPut& put) const;
  void remove_older(OpenPut& put);
  void fail(OpenPut& put, PutFailure failure);
  void give_back(OpenPut& put);
  void let_next_begin(const ObjectId& id);

  NodeParts& parts_;
  OpenPuts& puts_;
};

}  // namespace obj
