// SPDX-License-Identifier: Apache-2.0
// node/put/put_service.hh -- takes a filled put to its answer. A plain or exclusive put is
// sealed first, and removed again if it then fails. See docs/internals/replicas.md and leader.md.
#pragma once

#include <string>

#include "node/base/node_parts.hh"
#include "node/put/exclusive_puts.hh"
#include "node/put/open_puts.hh"
#include "node/put/replacer.hh"

namespace obj {

// Replacer runs the replacing puts, on the same records.
//
// Threads: the reactor thread.
class PutService {
 public:
  explicit PutService(NodeParts& parts) : parts_(parts) {}

  Replacer& replacer() { return replacer_; }
  // This node's copy of the id was deleted.
  void on_deleted(const ObjectId& id);
  // The leader shows another put of the id. True: this node's put is still open, and will fail.
  bool on_conflict(const ObjectId& id);
  // Fails that put, which removes it, if it still awaits its copies or its report.
  bool fail_hidden(const directory::PutName& hidden);
  // Delivers news about a put's replicas: any number of shortages, and then the result. A failure
  // does not itself remove copies.
  void on_news(const ObjectId& id, uint32_t origin, const PutNews& news);
  // The leader has admitted this node. It forgets a node's requests with its connection.
  void on_admitted();
  // See Membership::open().
  void on_opened();

  // An object with these attributes has been created.
  void expect(const AttributesRef& attributes) {
    may_have_pending_ |= must_wait(attributes, {});
    may_have_staged_ |= attributes->is_replacing;
  }
  // Ends every put and seal. The client of an object with attributes also accepts a later answer,
  // or a failure with a message, and may cancel meanwhile.
  void add(const FilledPut& filled);
  // The put is answered later, when its copies have been dealt with. An unknown request is ignored.
  void cancel(RequestId request);
  // The session's puts that are sealed or committed go on, but wait for no further node or room.
  void end_session(SessionId session);

  [[nodiscard]] const OpenPuts& open() const { return puts_; }

 private:
  using Stage = OpenPut::Stage;

  [[nodiscard]] bool must_wait(const AttributesRef& attributes, session::PutTerms terms) const {
    const bool is_visible = terms.is_visible() || (attributes && attributes->is_exclusive);
    return needs_copies(attributes) || (is_visible && parts_.cluster != nullptr);
  }
  [[nodiscard]] bool is_given_away(const FilledPut& filled) const;
  void claim(const FilledPut& filled, bool is_exclusive);
  Version on_claimed(const OpenPut& put, bool is_exclusive, const ClaimAnswer& answer);
  Version seal(const FilledPut& filled, uint32_t lost = 0);

  void make_copies(OpenPut& put, uint32_t lost);
  [[nodiscard]] bool is_here(const OpenPut& put) const;
  void on_copied(OpenPut& put, const PutFailure& end);
  [[nodiscard]] bool is_closed() const;
  void await_opening(OpenPut& put);
  void confirm(OpenPut& put);
  void look_up(OpenPut& put);
  void check(OpenPut& put);
  void succeed(OpenPut& put);
  void fail(OpenPut& put, PutFailure failure);
  void remove_elsewhere(OpenPut& put);
  void finish(const OpenPut::Key& key);

  NodeParts& parts_;
  OpenPuts puts_{parts_,
                 [this](OpenPut& put) { put.is_replacing() ? replacer_.check(put) : check(put); }};
  Replacer replacer_{parts_, puts_};
  // Until such a put comes, a seal saves a look at its object.
  bool may_have_pending_ = false;
  bool may_have_staged_ = false;
};

}  // namespace obj
