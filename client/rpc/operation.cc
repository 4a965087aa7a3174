// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/operation.hh"

#include <algorithm>
#include <climits>
#include <cstring>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"

namespace obj::client {

using session::Completion;
using session::Outcome;
using session::Request;
using session::RequestOp;

namespace {

RequestOp first_request_of(Order::Kind kind, bool is_staged) {
  switch (kind) {
    case Order::Kind::kBatch: break;
    case Order::Kind::kPut: return is_staged ? RequestOp::kPutInline : RequestOp::kCreate;
    case Order::Kind::kCreate: return RequestOp::kCreate;
    case Order::Kind::kSeal: return RequestOp::kSeal;
    case Order::Kind::kAbort: return RequestOp::kAbort;
    case Order::Kind::kGet: return RequestOp::kGet;
    case Order::Kind::kWait: return RequestOp::kWait;
    case Order::Kind::kDelete: return RequestOp::kDelete;
    case Order::Kind::kPin: return RequestOp::kPin;
    case Order::Kind::kUnpin: return RequestOp::kUnpin;
    case Order::Kind::kStat: return RequestOp::kStat;
    case Order::Kind::kLookup: return RequestOp::kLookup;
    case Order::Kind::kPrefetch: return RequestOp::kPrefetch;
    case Order::Kind::kPush: return RequestOp::kPush;
    case Order::Kind::kSpill: return RequestOp::kSpill;
    case Order::Kind::kRestore: return RequestOp::kRestore;
    case Order::Kind::kOpenScope: return RequestOp::kOpenScope;
    case Order::Kind::kCloseScope: return RequestOp::kCloseScope;
    case Order::Kind::kEndScope: return RequestOp::kEndScope;
    case Order::Kind::kDrain: return RequestOp::kDrain;
    case Order::Kind::kForget: return RequestOp::kForget;
    case Order::Kind::kReadRanges: return RequestOp::kReadRanges;
    case Order::Kind::kCallAdd: return RequestOp::kCallAdd;
    case Order::Kind::kCallWait: return RequestOp::kCallWait;
    case Order::Kind::kCallEnd: return RequestOp::kCallEnd;
    case Order::Kind::kViewVersion: return RequestOp::kViewVersion;
  }
  check_failed(__FILE__, __LINE__, "order kind");
}

// What is left until `deadline_ns`, rounded up so that a call never waits less than it was asked
// to.
int32_t remaining_ms(uint64_t deadline_ns, uint64_t now_ns) {
  if (deadline_ns == kForeverNs) return -1;
  if (deadline_ns <= now_ns) return 0;
  constexpr uint64_t kNsPerMs = 1'000'000;
  const uint64_t whole_ms = (deadline_ns - now_ns - 1) / kNsPerMs + 1;
  return static_cast<int32_t>(std::min<uint64_t>(whole_ms, INT32_MAX));
}

// Of a wait that is asked for now: of the call or of its turn.
uint64_t sooner_end(const Order& order, uint64_t now_ns) {
  if (order.turn_ns == kForeverNs) return order.deadline_ns;
  return std::min(order.deadline_ns, now_ns + order.turn_ns);
}

bool can_be_kept_waiting(RequestOp op) {
  return op == RequestOp::kPutInline || op == RequestOp::kSeal || op == RequestOp::kCreate ||
         op == RequestOp::kGet || op == RequestOp::kWait || op == RequestOp::kRestore ||
         op == RequestOp::kCallWait || op == RequestOp::kPin || op == RequestOp::kReadRanges ||
         op == RequestOp::kLookup;
}

bool is_known(Outcome outcome) { return outcome <= Outcome::kBusy; }

bool is_state(uint16_t value) {
  return value >= static_cast<uint16_t>(SlotState::kCreating) && value <= session::kStateSpilled;
}

// An inline put that cannot wait for room becomes a create. So does a put that another write has
// removed before its seal, since it has had no effect. With a message, something else was not
// found.
bool must_create(const Completion& completion) {
  return completion.outcome == Outcome::kNoRoom ||
         (completion.outcome == Outcome::kNotFound && completion.detail == 0);
}

}  // namespace

bool Order::is_change() const {
  using enum Kind;
  if (kind == kDrain) return drain != session::DrainAction::kWait;
  return kind == kPut || kind == kSeal || kind == kDelete || kind == kPin || kind == kUnpin ||
         kind == kSpill || kind == kOpenScope || kind == kEndScope || kind == kForget;
}

bool Order::fits_staging() const {
  const auto size_bytes = extent_bytes(data_bytes, metadata_bytes);
  return kind == Kind::kPut && size_bytes && *size_bytes <= session::kStagingBlockBytes;
}

void Order::stage(std::byte* staging, std::byte* options_block) const {
  const size_t options_bytes = size_t{attributes_bytes} + scope_bytes + lookups * sizeof(ObjectId);
  if (options != nullptr) std::memcpy(options_block, options, options_bytes);
  if (staging == nullptr) return;
  if (data != nullptr) std::memcpy(staging, data, data_bytes);
  std::byte* end = staging;
  for (const iovec& part : parts) {
    end = std::copy_n(static_cast<const std::byte*>(part.iov_base), part.iov_len, end);
  }
  if (metadata_bytes == 0) return;
  std::memcpy(staging + metadata_offset(data_bytes), metadata, metadata_bytes);
}

void Operation::renew(uint64_t now_ns, uint64_t grace_ns) {
  const uint64_t deadline_ns = order_.deadline_ns;
  gives_up_ns = deadline_ns == kForeverNs
                    ? kForeverNs
                    : std::max(deadline_ns, now_ns) + order_.patience_ns(grace_ns);
}

void Operation::reset(const Order& order) {
  order_ = order;
  state_ = State::kIdle;
  is_cancelled_ = is_abandoned_ = is_disconnected_ = has_failed_copy_ = false;
  tag_ = staging_block_ = kNone;
  answer_ = Completion{};
  waiter = nullptr;
  next_granted = nullptr;
  detail.reset();
  batch = nullptr;
  is_watched = false;
}

void Operation::start(uint32_t tag, uint32_t staging_block) {
  OBJ_CHECK(state_ == State::kIdle);
  tag_ = tag;
  staging_block_ = staging_block;
  post(first_request_of(order_.kind, staging_block != kNone));
}

void Operation::finish_at_once() {
  OBJ_CHECK(state_ == State::kIdle);
  finish(Outcome::kOk);
}

Request Operation::request(uint64_t now_ns) const {
  OBJ_CHECK(state_ == State::kPosted);
  Request request{};
  request.op = posted_;
  request.tag = tag_;
  std::memcpy(request.id, order_.id.bytes.data(), sizeof request.id);
  switch (posted_) {
    case RequestOp::kCreate:
    case RequestOp::kPutInline:
      request.create.data_bytes = order_.data_bytes;
      request.create.metadata_bytes = order_.metadata_bytes;
      request.create.timeout_ms = remaining_ms(order_.deadline_ns, now_ns);
      request.create.staging_block = posted_ == RequestOp::kPutInline ? staging_block_ : 0;
      request.create.attributes_bytes = order_.attributes_bytes;
      request.create.scope_bytes = order_.scope_bytes;
      request.put.terms = order_.terms;
      break;
    case RequestOp::kSeal:
    case RequestOp::kAbort: {
      const bool is_own = order_.kind == Order::Kind::kPut || order_.kind == Order::Kind::kCreate;
      request.object.slot = is_own ? answer_.slot : order_.slot;
      request.object.generation = is_own ? answer_.generation : order_.generation;
      request.object.timeout_ms = remaining_ms(order_.deadline_ns, now_ns);
      if (posted_ == RequestOp::kSeal) request.put.terms = order_.terms;
      break;
    }
    case RequestOp::kGet:
    case RequestOp::kWait:
    case RequestOp::kPrefetch:
    case RequestOp::kRestore:
    case RequestOp::kCallAdd:
    case RequestOp::kCallWait:
    case RequestOp::kCallEnd:
      request.flags = order_.more ? session::kMore : 0;
      request.get.timeout_ms = remaining_ms(sooner_end(order_, now_ns), now_ns);
      // A poll asks only this node, so it would call another node's object absent.
      if (request.get.timeout_ms == 0 && order_.timeout_ms > 0) request.get.timeout_ms = 1;
      request.get.pin_cell = order_.pin_cell;
      request.get.call = order_.call;
      request.get.member = order_.member;
      request.get.holder = order_.hints.holder;
      request.get.if_exists = order_.hints.if_exists ? 1 : 0;
      request.get.is_expected = order_.hints.is_expected ? 1 : 0;
      if (order_.version != nullptr) request.flags = session::kNewer;
      request.get.after = order_.version != nullptr ? order_.after : order_.hints.scope;
      break;
    case RequestOp::kLookup:
      request.lookup = {remaining_ms(order_.deadline_ns, now_ns),
                        order_.lookups,
                        order_.batch,
                        order_.with_versions ? 1U : 0U,
                        order_.misses_fast ? 1U : 0U,
                        order_.is_for_read ? 1U : 0U,
                        order_.is_no_use ? 1U : 0U};
      break;
    case RequestOp::kReadRanges:
      request.ranges = {remaining_ms(order_.deadline_ns, now_ns),
                        order_.lane,
                        order_.count,
                        order_.batch,
                        order_.misses_fast ? 1U : 0U,
                        order_.range_flags};
      break;
    case RequestOp::kViewVersion: request.view.pin = order_.pin; break;
    case RequestOp::kForget:
    case RequestOp::kPush: request.push.node = order_.node; break;
    case RequestOp::kOpenScope:
    case RequestOp::kCloseScope:
    case RequestOp::kEndScope: request.scope = order_.scope; break;
    case RequestOp::kDrain:
      request.drain = {order_.drain, remaining_ms(order_.deadline_ns, now_ns)};
      break;
    case RequestOp::kPin:
    case RequestOp::kUnpin:
      std::memcpy(request.pin.owner, order_.owner, sizeof request.pin.owner);
      request.pin.timeout_ms = remaining_ms(order_.deadline_ns, now_ns);
      break;
    case RequestOp::kDelete: request.put.terms = order_.terms; break;
    case RequestOp::kSpill:
    case RequestOp::kStat: break;
    case RequestOp::kCancel: check_failed(__FILE__, __LINE__, "kCancel is no operation of its own");
  }
  return request;
}

Operation::Next Operation::on_completion(const Completion& completion, const ExtentBounds& bounds) {
  OBJ_CHECK(state_ == State::kPosted);
  if (!is_known(completion.outcome)) return Next::kNonsense;
  const bool is_ok = completion.outcome == Outcome::kOk;
  switch (posted_) {
    case RequestOp::kPutInline:
    case RequestOp::kSeal:
      if (order_.kind != Order::Kind::kPut || !must_create(completion)) return finish(completion);
      return is_unwanted() ? finish(Outcome::kCancelled) : post(RequestOp::kCreate);
    case RequestOp::kCreate: return is_ok ? on_granted(completion, bounds) : finish(completion);
    case RequestOp::kAbort:
      return order_.kind == Order::Kind::kAbort ? finish(completion) : finish(Outcome::kCancelled);
    case RequestOp::kGet:
      if (is_ok && (completion.slot >= bounds.slot_count ||
                    !bounds.holds_anywhere(completion.offset, completion.data_bytes,
                                           completion.metadata_bytes))) {
        return Next::kNonsense;
      }
      return finish(completion);
    case RequestOp::kStat:
      if (is_ok && !is_state(completion.state)) return Next::kNonsense;
      return finish(completion);
    case RequestOp::kReadRanges:
      if (!is_ok || is_unwanted() || order_.data_bytes <= kQuickCopyBytes)
        return finish(completion);
      answer_ = completion;
      state_ = State::kGranted;
      return Next::kCopy;
    case RequestOp::kWait:
    case RequestOp::kDelete:
    case RequestOp::kPin:
    case RequestOp::kUnpin:
    case RequestOp::kPrefetch:
    case RequestOp::kPush:
    case RequestOp::kForget:
    case RequestOp::kDrain:
    case RequestOp::kSpill:
    case RequestOp::kOpenScope:
    case RequestOp::kCloseScope:
    case RequestOp::kEndScope:
    case RequestOp::kCallAdd:
    case RequestOp::kCallWait:
    case RequestOp::kCallEnd:
    case RequestOp::kLookup:
    case RequestOp::kViewVersion:
    case RequestOp::kRestore: return finish(completion);
    case RequestOp::kCancel: break;
  }
  check_failed(__FILE__, __LINE__, "posted request");
}

Operation::Next Operation::on_granted(const Completion& completion, const ExtentBounds& bounds) {
  // Our own sizes, not those that the daemon echoes: they are what will be written.
  if (completion.slot >= bounds.slot_count ||
      !bounds.holds_anywhere(completion.offset, order_.data_bytes, order_.metadata_bytes)) {
    return Next::kNonsense;
  }
  answer_ = completion;
  if (is_abandoned_) return post(RequestOp::kAbort);
  if (order_.kind == Order::Kind::kCreate) return finish(completion);
  if (is_cancelled_) return post(RequestOp::kAbort);
  state_ = State::kGranted;
  return Next::kCopy;
}

void Operation::begin_copy() {
  OBJ_CHECK(state_ == State::kGranted);
  state_ = State::kCopying;
}

void Operation::fail_copy() {
  OBJ_CHECK(state_ == State::kCopying);
  has_failed_copy_ = true;
}

void Operation::copied() {
  OBJ_CHECK(state_ == State::kGranted || state_ == State::kCopying);
  if (order_.kind == Order::Kind::kReadRanges) return void(finish(Outcome::kOk));
  post(is_unwanted() || has_failed_copy_ ? RequestOp::kAbort : RequestOp::kSeal);
}

uint32_t Operation::give_up_staging_block() { return std::exchange(staging_block_, kNone); }

void Operation::disconnect() {
  is_disconnected_ = true;
  state_ = State::kDone;
}

bool Operation::is_outcome_unknown() const {
  // A put has changed nothing until its seal is sent.
  if (!order_.is_change() || posted_ == RequestOp::kCreate || posted_ == RequestOp::kAbort) {
    return false;
  }
  return is_disconnected_ || answer_.effect != session::Effect::kNone;
}

bool Operation::cancel() {
  OBJ_CHECK(state_ != State::kIdle);
  if (is_cancelled_ || state_ == State::kDone) return false;
  is_cancelled_ = true;
  return state_ == State::kPosted && can_be_kept_waiting(posted_);
}

bool Operation::abandon() {
  const bool must_send = cancel();
  is_abandoned_ = true;
  return must_send;
}

Operation::Next Operation::finish(const Completion& completion) {
  answer_ = completion;
  state_ = State::kDone;
  return Next::kFinish;
}

Operation::Next Operation::finish(Outcome outcome) {
  answer_.outcome = outcome;
  state_ = State::kDone;
  return Next::kFinish;
}

Operation::Next Operation::post(RequestOp op) {
  posted_ = op;
  state_ = State::kPosted;
  return Next::kPost;
}

}  // namespace obj::client
