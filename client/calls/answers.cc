// SPDX-License-Identifier: Apache-2.0
#include "client/calls/answers.hh"

#include <cinttypes>

#include "base/check.hh"

namespace obj::client {
namespace {

using session::Outcome;

Status status_of(Outcome outcome) {
  switch (outcome) {
    case Outcome::kOk: return OBJ_OK;
    case Outcome::kNotFound: return OBJ_ENOTFOUND;
    case Outcome::kTimeout: return OBJ_ETIMEOUT;
    case Outcome::kOutOfMemory:
    case Outcome::kNoRoom: return OBJ_ENOMEM;
    case Outcome::kExists: return OBJ_EEXISTS;
    case Outcome::kTooLarge: return OBJ_ETOOLARGE;
    case Outcome::kNotOwner: return OBJ_ENOTOWNER;
    case Outcome::kReadOnly: return OBJ_EREADONLY;
    case Outcome::kCancelled: return OBJ_ECANCELLED;
    case Outcome::kLimit: return OBJ_ELIMIT;
    case Outcome::kUnavailable: return OBJ_EUNAVAILABLE;
    case Outcome::kDamaged: return OBJ_EDAMAGED;
    case Outcome::kLost: return OBJ_ELOST;
    case Outcome::kIsFolder: return OBJ_EISFOLDER;
    case Outcome::kNotFolder: return OBJ_ENOTFOLDER;
    case Outcome::kBusy: return OBJ_EBUSY;
  }
  check_failed(__FILE__, __LINE__, "an outcome that Operation let pass");
}

Status report_not_found(const Order& order, const char* id, const char* detail) {
  if (detail != nullptr) return fail(OBJ_ENOTFOUND, "object %s was not found: %s", id, detail);
  if (order.kind == Order::Kind::kSeal || order.kind == Order::Kind::kAbort) {
    return fail(OBJ_ENOTFOUND, "the object under construction was deleted meanwhile");
  }
  if (order.kind == Order::Kind::kViewVersion) {
    return fail(OBJ_ENOTFOUND, "the view was released, and its object is gone");
  }
  if (order.kind == Order::Kind::kGet || order.kind == Order::Kind::kWait) {
    return fail(OBJ_ENOTFOUND, "object %s was not found in the time given", id);
  }
  // The others ask about this node only.
  return fail(OBJ_ENOTFOUND, "object %s is not on this node%s", id,
              order.kind == Order::Kind::kPin ? ": get it, and pin it while you view it" : "");
}

const char* mend_of_no_memory(const session::Completion& answer, uint64_t bytes) {
  if (answer.state == session::kFullTable) return "delete objects, or raise objects_max";
  if (answer.state == session::kFullMemoryLimit) return "delete objects, or raise memory_limit";
  const bool is_split = bytes > answer.offset && bytes <= answer.data_bytes;
  return is_split ? "release those views or seal those objects, so that objd can move them"
                  : "release views, delete objects, put those that may be dropped as cache objects "
                    "(--cache), or give objd a spill_directory or more memory";
}

Status report_no_memory(const Operation& operation, const char* id, const char* detail) {
  const Order& order = operation.order();
  const uint64_t bytes = extent_bytes(order.data_bytes, order.metadata_bytes).value_or(UINT64_MAX);
  const char* const usual = operation.answer().state == 0 ? "the arena is full of objects in use"
                                                          : "objd has as many objects as it can";
  return fail(OBJ_ENOMEM, "no room in time for object %s of %" PRIu64 " bytes: %s; %s", id, bytes,
              detail != nullptr ? detail : usual, mend_of_no_memory(operation.answer(), bytes));
}

Status report_too_large(const Order& order, const char* id, const char* detail) {
  const char* const why = detail != nullptr ? detail : "the arena is smaller";
  // Who does not make the object did not say how large it is.
  const bool is_new = order.kind == Order::Kind::kPut || order.kind == Order::Kind::kCreate;
  if (!is_new) return fail(OBJ_ETOOLARGE, "object %s does not fit: %s", id, why);
  return fail(OBJ_ETOOLARGE, "object %s of %" PRIu64 " bytes can never fit: %s", id,
              order.data_bytes, why);
}

Status report_limit(const Order& order, const char* id, const char* detail) {
  if (order.kind == Order::Kind::kPin) {
    return fail(OBJ_ELIMIT, "object %s is pinned by as many owners as can be", id);
  }
  return fail(OBJ_ELIMIT, "objd reached a limit: %s", detail != nullptr ? detail : "see its log");
}

Status report_not_owner(const Order& order, const char* id) {
  if (order.kind == Order::Kind::kUnpin) {
    return fail(OBJ_ENOTOWNER, "object %s has no pin by owner \"%s\"", id, order.owner);
  }
  return fail(OBJ_ENOTOWNER, "only the client that created an object may seal or abort it");
}

// Whether the daemon's message alone says why a put failed: its scope, or another node.
bool is_explained_by_detail(const Order& order, Status status) {
  using enum Order::Kind;
  return (order.kind == kPut || order.kind == kCreate || order.kind == kSeal) &&
         (status == OBJ_ENOTFOUND || status == OBJ_ETIMEOUT || status == OBJ_EEXISTS ||
          status == OBJ_ELIMIT || status == OBJ_ENOTOWNER ||
          (order.kind == Order::Kind::kSeal && status == OBJ_ENOMEM));
}

Status explain(const Operation& operation, Status status) {
  const Order& order = operation.order();
  const HexText hex = hex_text(order.id);
  const char* const id = hex.data();
  const char* const detail = operation.detail.get();
  if (order.kind == Order::Kind::kDrain && status != OBJ_EDISCONNECTED && status != OBJ_EREADONLY) {
    return fail(status, "%s", detail != nullptr ? detail : "the drain has not completed");
  }
  const bool is_about_files =
      status <= OBJ_EISFOLDER || (order.kind == Order::Kind::kDelete && status == OBJ_EEXISTS);
  if ((order.kind == Order::Kind::kForget || is_about_files) && detail != nullptr)
    return fail(status, "%s", detail);
  // A buffer without options does not remember its id.
  if (detail != nullptr && order.kind == Order::Kind::kSeal && !order.has_options)
    return fail(status, "the object was not sealed: %s", detail);
  if (detail != nullptr && is_explained_by_detail(order, status)) {
    return fail(status, "object %s: %s", id, detail);
  }
  switch (status) {
    case OBJ_EDISCONNECTED:
      return fail(status, "objd went away before it answered: the next call reconnects");
    case OBJ_ENOTFOUND: return report_not_found(order, id, detail);
    case OBJ_ETIMEOUT:
      return fail(status, "object %s did not come within the time given: %s", id,
                  detail != nullptr ? detail : "it is known here, but not sealed yet");
    case OBJ_EUNAVAILABLE:
      return fail(status, "object %s: %s", id,
                  detail != nullptr ? detail : "other nodes are needed and cannot be reached");
    case OBJ_EDAMAGED:
      return fail(status, "object %s is lost: %s", id,
                  detail != nullptr ? detail : "its record in storage is damaged");
    case OBJ_ENOMEM: return report_no_memory(operation, id, detail);
    case OBJ_ELOST:
      return fail(status, "object %s is lost: %s", id,
                  detail != nullptr ? detail : "its last copy is gone");
    case OBJ_EEXISTS:
      return fail(status,
                  "object %s exists: objects are written once; delete it "
                  "first, replace it, or use another id",
                  id);
    case OBJ_ETOOLARGE: return report_too_large(order, id, detail);
    case OBJ_ENOTOWNER:
      return detail != nullptr ? fail(status, "%s", detail) : report_not_owner(order, id);
    case OBJ_EREADONLY:
      return fail(status, "this client is read-only: open one without OBJ_READ_ONLY");
    case OBJ_ECANCELLED: return fail(status, "the operation on object %s was cancelled", id);
    case OBJ_ESYSTEM:
      return fail(status, "object %s cannot be written to objd's fallback file: its disk fails",
                  id);
    default: return report_limit(order, id, detail);
  }
}

Status explain_silence(const Order& order) {
  if (order.kind == Order::Kind::kViewVersion) {
    return fail(OBJ_ETIMEOUT, "objd does not answer (stopped or overloaded?)");
  }
  if (order.kind == Order::Kind::kDrain || order.kind == Order::Kind::kForget) {
    return fail(OBJ_EUNAVAILABLE, "objd does not answer (stopped or overloaded?)");
  }
  const bool has_id = order.kind != Order::Kind::kSeal && order.kind != Order::Kind::kAbort;
  return fail(
      OBJ_ETIMEOUT,
      "objd does not answer (stopped or overloaded?); what was asked of %s%s may still happen",
      has_id ? "object " : "the object under construction",
      has_id ? hex_text(order.id).data() : "");
}

}  // namespace

Status status_of(const Operation& operation) {
  OBJ_CHECK(operation.state() == Operation::State::kDone);
  if (operation.is_disconnected()) return OBJ_EDISCONNECTED;
  return operation.has_failed_copy() ? OBJ_ESYSTEM : status_of(operation.outcome());
}

Status report(const Operation& operation) {
  if (status_of(operation) == OBJ_OK) return OBJ_OK;
  const Status status = explain(operation, status_of(operation));
  set_outcome_unknown(operation.is_outcome_unknown());
  return status;
}

Status report_silence(const Order& order) {
  const Status status = explain_silence(order);
  set_outcome_unknown(order.is_change());
  return status;
}

}  // namespace obj::client
