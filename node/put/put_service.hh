// SPDX-License-Identifier: Apache-2.0
// node/put/put_service.hh -- takes a filled put to its answer. It is sealed in its name's turn. One
// that needs copies is removed again if it then fails. See docs/internals/puts.md.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/base/node_parts.hh"
#include "node/put/open_puts.hh"
#include "node/put/put_claims.hh"
#include "node/put/replacer.hh"

namespace obj {

// Replacer runs the replacing puts, on the same records.
//
// Threads: the reactor thread.
class PutService : private Claimant {
 public:
  explicit PutService(NodeParts& parts) : parts_(parts) {}

  Replacer& replacer() { return replacer_; }
  // This node's copy of the id was deleted or replaced.
  void on_deleted(const ObjectId& id, bool is_replaced);
  // Its puts that wait for their turn fail.
  void on_scope_ended(ScopeId scope);
  // Another put has the name. Fails this one, which removes it, if it still awaits its copies.
  bool fail_hidden(const directory::PutName& hidden);
  // Delivers news about a put's replicas: any number of shortages, and then the result. A failure
  // does not itself remove copies.
  void on_news(const ObjectId& id, uint32_t origin, const PutNews& news);
  // The leader has admitted this node. It forgets a node's requests with its connection.
  void on_admitted();

  // An object with these attributes has been created.
  void expect(const AttributesRef& attributes) {
    may_have_pending_ |= needs_copies(attributes);
    may_have_staged_ |= attributes->is_replacing;
  }
  // Ends every put and seal, now or later.
  void add(const FilledPut& filled);
  // The put is answered later, when its copies have been dealt with. An unknown request is ignored.
  void cancel(RequestId request);
  // The session's puts that are sealed or committed go on, but wait for no further node or room.
  void end_session(SessionId session);

  // The put has had no effect yet, so a successor can repeat its request.
  bool can_repeat(RequestId request);
  // Forgets such a put. Its object stays unsealed, unless the request has brought the bytes.
  void take_back(RequestId request, bool is_inline);

  [[nodiscard]] const OpenPuts& open() const { return puts_; }
  // A filled put of the id waits for its turn. A delete leaves it alone, and so comes before it.
  [[nodiscard]] bool is_claiming(const ObjectId& id) const {
    return !claiming_.empty() && claiming_.contains(id);
  }
  // The bytes of the filled puts that nobody can read yet. A scope's quota counts them.
  [[nodiscard]] uint64_t unpublished_bytes(ScopeId scope) const;

 private:
  using Stage = OpenPut::Stage;

  struct Claiming {
    FilledPut filled;
    ScopeId scope;
    uint64_t bytes;
  };

  void claim(const FilledPut& filled);
  std::optional<FilledPut> take_claiming(const ObjectId& id);
  // Claimant.
  void on_granted(RequestId request, const ObjectId& id) override;
  void on_refused(RequestId request, const ObjectId& id) override;
  void on_overtaken(RequestId request, const ObjectId& id) override;
  void fail_claiming(const ObjectId& id, const PutFailure& failure);
  [[nodiscard]] std::vector<ObjectId> find_claiming(
      const std::function<bool(const Claiming&)>& matches) const;
  [[nodiscard]] std::optional<ObjectId> find_claiming(RequestId request) const;
  void seal_in_turn(const FilledPut& filled, const ObjectId& id);
  void end_cache_puts(SessionId session) const;
  void seal(const FilledPut& filled, bool is_over_loss);

  void make_copies(OpenPut& put);
  [[nodiscard]] bool is_here(const OpenPut& put) const;
  void on_copied(OpenPut& put, const PutFailure& end);
  void check(OpenPut& put);
  void succeed(OpenPut& put);
  void fail(OpenPut& put, PutFailure failure);
  void remove_elsewhere(OpenPut& put);
  void finish(const OpenPut::Key& key);

  NodeParts& parts_;
  OpenPuts puts_{parts_,
                 [this](OpenPut& put) { put.is_replacing() ? replacer_.check(put) : check(put); }};
  Replacer replacer_{parts_, puts_};
  FlatMap<ObjectId, Claiming, SeededIdHash> claiming_{0, SeededIdHash::random()};
  FlatMap<ScopeId, uint64_t> claiming_bytes_;
  // Until such a put comes, a seal saves a look at its object.
  bool may_have_pending_ = false;
  bool may_have_staged_ = false;
};

}  // namespace obj
