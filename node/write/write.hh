// SPDX-License-Identifier: Apache-2.0
// node/write/write.hh -- the record of one open put, replace or delete, and the words for its
// failures.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "directory/write_messages.hh"
#include "node/base/node_parts.hh"

namespace obj {

// A put whose bytes are in place, and whose request is not answered yet.
struct FilledPut {
  RequestId request;
  ObjectRef ref;         // unsealed; that of a seal comes from the client, and is not checked yet
  uint64_t deadline_ns;  // for other nodes; libobj waits 10 s longer
  session::PutTerms terms{};
  Access access{};
};

struct WriteFailure {
  session::Outcome outcome = session::Outcome::kOk;
  std::string why{};
};

// A create that waits for its name.
class Claimant {
 public:
  virtual ~Claimant() = default;
  // The name is free, and this node has its turn for a moment.
  virtual void on_granted(RequestId request) = 0;
  // The request is about to be answered with its failure.
  virtual void on_refused(RequestId request) = 0;
};

struct Write {
  using Claim = directory::writes::Claim;
  using Verdict = directory::writes::Verdict;
  // See the diagram of Writes.
  enum class Stage : uint8_t {
    kInLine,
    kQueued,
    kSent,
    kWaiting,
    kEarly,
    kStaging,
    kDecided,
    kRepairing,
  };

  [[nodiscard]] const ObjectId& id() const { return claim.id; }
  [[nodiscard]] directory::PutName put() const { return {claim.id, version}; }
  [[nodiscard]] bool has_object() const {
    return claim.kind == Claim::Kind::kPut || claim.kind == Claim::Kind::kReplace;
  }
  // Whose unsealed object it is.
  [[nodiscard]] SessionId creator() const {
    return version != 0 ? kStagedSession : request.session;
  }

  Claim claim{};
  RequestId request{};
  Claimant* claimant = nullptr;  // of an early claim
  ObjectRef ref{};
  AttributesRef asked{};  // by the client, before any inheritance
  uint64_t began_ns = 0;
  uint64_t deadline_ns = kForeverNs;  // in kEarly: when the turn is given back
  Version version = 0;                // of its last attempt; 0: it has taken none
  uint32_t origin = 0;
  Stage stage = Stage::kInLine;
  bool misses_fast = false;
  bool is_for_lifetimes = false;                 // see Writes::remove_put()
  bool is_answered = false;                      // or no client waits for it
  bool is_counted = false;                       // in its scope's quota
  Verdict::Kind wait = Verdict::Kind::kGranted;  // the leader's last reason; kGranted: none
  directory::NodeId awaited = directory::kNoNode;
  uint64_t short_at_ns = 0;  // when it last lacked nodes or room
  std::unique_ptr<WriteFailure> shortage{};
  std::unique_ptr<Write> next{};  // in the line of its name
};

// Why the write has got no grant in its time.
WriteFailure undecided_failure(const NodeParts& parts, const Write& write);
// Why its copies are not complete in its time.
WriteFailure unstaged_failure(const NodeParts& parts, const Write& write);
// REQUIRES: the verdict is a refusal other than kNotOwner.
WriteFailure refusal_of(const Write& write, const Write::Verdict& verdict);
// Nothing: the put has its copies.
std::optional<WriteFailure> failure_of(const replication::Answer& answer);
WriteFailure storage_failure(const std::string& why);
// Why this node cannot take a put with these attributes.
std::optional<WriteFailure> find_lack(const NodeParts& parts, const AttributesRef& attributes);

}  // namespace obj
