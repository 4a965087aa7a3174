// SPDX-License-Identifier: Apache-2.0
// client/rpc/operation.hh -- one operation between this client and the daemon. Pure: no I/O, no
// clock, no shared memory.
//
//            start            kOk
//   Idle -----------> Posted -----------------------------------------> Done
//     a put must      ^ |  ^                                             ^
//     begin again:    | |  |  a put: bytes in place -> Seal              |
//     then Create     +-+  +--------------- Copying <--- Granted <--+    |
//                       |                                           |    |
//                       +--- a put's Create was answered: kOk ------+    |
//                       +--- any other answer, or the daemon is gone ----+
//
// A kReadRanges with many bytes also goes through Granted and Copying, and from there to Done.
//
// A create that is granted after its caller gave up, and a put that is granted after obj_cancel(),
// are answered with Abort: nothing is left behind.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <new>
#include <span>
#include <vector>

#include "base/clock.hh"
#include "base/object_id.hh"
#include "client/local/extent_bounds.hh"
#include "client/rpc/batch.hh"
#include "client/session/layout.hh"

namespace obj::client {

class Waiter;

// What a caller wants. Fields that its kind does not use stay as they are here.
struct Order {
  enum class Kind : uint8_t {
    kBatch,  // stands for the operations of a Batch, and sends nothing itself
    kPut,
    kCreate,
    kSeal,
    kAbort,
    kGet,
    kWait,
    kDelete,
    kPin,
    kUnpin,
    kStat,
    kLookup,
    kPrefetch,
    kPush,
    kSpill,
    kRestore,
    kOpenScope,
    kCloseScope,
    kEndScope,
    kDrain,
    kForget,
    kReadRanges,
    kCallAdd,
    kCallWait,
    kCallEnd,
    kViewVersion,
  };

  // Whether what it asks for outlasts the call, so that a lost answer leaves the outcome unknown.
  bool is_change() const;
  // How long objd may take. A delete or a scope's end has no timeout, and waits 30 s for other
  // nodes.
  uint64_t patience_ns(uint64_t grace_ns) const {
    return kind == Kind::kDelete || kind == Kind::kEndScope || deletes ? 4 * grace_ns : grace_ns;
  }
  // Whether it is a put that can travel in a staging block.
  bool fits_staging() const;
  // Lays a put's bytes into `staging`, unless that is null, and its options into `options_block`.
  void stage(std::byte* staging, std::byte* options_block) const;

  Kind kind;
  ObjectId id{};
  // Until when it is wanted: kPut, kCreate, kSeal, kGet, kWait, kPrefetch, kPin, kRestore.
  uint64_t deadline_ns = 0;
  uint64_t data_bytes = 0;  // kPut, kCreate; kReadRanges: of its lane
  uint32_t metadata_bytes = 0;
  uint32_t range_flags = 0;        // kReadRanges
  const void* data = nullptr;      // kPut: the user's, borrowed until the operation is done
  std::span<const iovec> parts{};  // kPut: if there are any, they stand in for `data`
  const void* metadata = nullptr;
  // kPut, kCreate: the content of the options block, which is borrowed only until stage().
  const std::byte* options = nullptr;
  uint16_t attributes_bytes = 0;
  uint16_t scope_bytes = 0;
  session::PutTerms terms{};  // kPut, kCreate, kSeal, kDelete
  bool has_options = false;   // kPut, kCreate, kSeal: the client notes the seal's terms
  int32_t timeout_ms = 0;     // kCreate: for its seal; kGet: as the caller gave it
  uint32_t slot = 0;          // kSeal, kAbort
  uint64_t generation = 0;
  uint64_t after = 0;  // kGet, kWait: with `version`, it waits for a version above this one
  uint64_t* version = nullptr;    // out
  uint64_t pin = 0;               // kViewVersion; `out` takes a uint64_t
  uint64_t turn_ns = kForeverNs;  // kWait: ends so long after it was asked, if deadline_ns is later
  uint32_t pin_cell = 0;          // kGet: held by the operation
  bool more = false;              // kGet, kPrefetch: the call goes on after it
  bool deletes = false;           // kBatch
  uint32_t call = 0;              // kCall..., and kGet of a long multi-get: its number
  uint32_t member = 0;            // kGet: the object's place in that call
  GetHints hints{};               // kGet, kCallAdd
  uint32_t lookups = 0;        // kLookup: ids at `options`; `out` takes as many session::Presence
  bool with_versions = false;  // kLookup: session::VersionedPresence instead
  session::LookupHolders* holders = nullptr;  // kLookup: out, unless it is null
  uint32_t node = 0;                          // kPush, kForget
  uint32_t lane = 0;                          // kReadRanges
  uint32_t count = 0;
  uint32_t batch = 0;        // kLookup, kReadRanges: the number of a call with several objects
  bool misses_fast = false;  // kLookup, kReadRanges
  bool is_for_read = false;  // kLookup
  bool is_no_use = false;    // kLookup
  bool fills_buffer =
      false;  // kReadRanges: objd writes the user's memory, so it is never abandoned
  session::DrainAction drain{};                  // kDrain
  char owner[session::kOwnerBytesMax + 1] = {};  // kPin, kUnpin
  session::Request::Scope scope{};               // of the three scope orders
  void* out = nullptr;  // kGet: obj_view, kCreate: obj_buffer; of an asynchronous call
};

class Operation {
 public:
  enum class State : uint8_t { kIdle, kPosted, kGranted, kCopying, kDone };

  // What the driver must do now.
  enum class Next : uint8_t {
    kPost,      // send request() under the same tag
    kCopy,      // bring the user's bytes to place_offset(), then copied()
    kFinish,    // it is Done
    kNonsense,  // no correct daemon answers so
  };

  static constexpr uint32_t kNone = UINT32_MAX;
  // The bytes of a kReadRanges that are copied under the lock, in a few microseconds.
  static constexpr uint64_t kQuickCopyBytes = 32 << 10;

  // A new life for a recycled operation. It is Idle.
  void reset(const Order& order);
  // Done -> Idle.
  void retire() { state_ = State::kIdle; }

  // Idle -> Posted. `staging_block`: where a put's bytes already are, or kNone.
  void start(uint32_t tag, uint32_t staging_block);
  // Idle -> Done, for what needed no message.
  void finish_at_once();

  // Idle -> Posted -> Done, for kBatch.
  void begin_batch() { state_ = State::kPosted; }
  void end_batch() { state_ = State::kDone; }

  // The request that is due. REQUIRES: Posted.
  session::Request request(uint64_t now_ns) const;
  // REQUIRES: Posted, and the completion has its tag.
  Next on_completion(const session::Completion& completion, const ExtentBounds& bounds);

  // Granted -> Copying. REQUIRES: Granted.
  void begin_copy();
  // The bytes could not be brought there: nobody must see what was. REQUIRES: Copying.
  void fail_copy();
  // Granted or Copying -> Posted: Seal, or Abort if nobody wants the object any more. A
  // kReadRanges becomes Done.
  void copied();

  // The daemon is gone: -> Done.
  void disconnect();
  // Asks for an early end. True if a kCancel request must be sent. REQUIRES: not Idle.
  [[nodiscard]] bool cancel();
  // Nobody waits for the result any more, and the user's memory is out of bounds. As cancel().
  [[nodiscard]] bool abandon();

  // How it ended. REQUIRES: Done.
  bool is_disconnected() const { return is_disconnected_; }
  bool has_failed_copy() const { return has_failed_copy_; }
  session::Outcome outcome() const { return answer_.outcome; }
  bool succeeded() const { return !is_disconnected_ && answer_.outcome == session::Outcome::kOk; }
  // It has failed, but may have taken effect or may yet.
  bool is_outcome_unknown() const;
  const session::Completion& answer() const { return answer_; }

  State state() const { return state_; }
  const Order& order() const { return order_; }
  uint32_t tag() const { return tag_; }
  uint32_t staging_block() const { return staging_block_; }
  // The staging block, which the operation then has no more; kNone if it had none.
  uint32_t give_up_staging_block();
  bool is_abandoned() const { return is_abandoned_; }
  // Its bytes need not be copied any more: copied() will abort it.
  bool is_unwanted() const { return is_cancelled_ || is_abandoned_; }
  uint64_t place_offset() const { return answer_.offset; }
  session::RequestOp posted() const { return posted_; }

  // objd has `grace_ns` from now, or from the deadline if that is later, for its next answer.
  void renew(uint64_t now_ns, uint64_t grace_ns);

  // The driver's, for as long as the operation lives.
  Waiter* waiter = nullptr;           // who is told of its progress
  Operation* next_granted = nullptr;  // in a list of what one thread must copy
  std::unique_ptr<char[]> detail;     // the daemon's sentence on a failure, NUL-terminated
  Batch* batch = nullptr;             // the one that started it
  size_t entry = 0;                   // its number there
  uint64_t started_ns = 0;            // by that batch
  uint64_t gives_up_ns = kForeverNs;  // of a batch, and of a watched request: see renew()
  bool is_watched = false;            // obj_collect() reports its end
  struct Watch {
    void* context;
    size_t place;
    Operation* next_done;
  } watch{};  // CompletionQueue's

 private:
  Next on_granted(const session::Completion& completion, const ExtentBounds& bounds);
  Next finish(const session::Completion& completion);
  Next finish(session::Outcome outcome);
  Next post(session::RequestOp op);

  Order order_{Order::Kind::kDelete};
  State state_ = State::kIdle;
  session::RequestOp posted_ = session::RequestOp::kDelete;  // whose answer is due
  bool is_cancelled_ = false;
  bool is_abandoned_ = false;
  bool is_disconnected_ = false;
  bool has_failed_copy_ = false;
  uint32_t tag_ = kNone;
  uint32_t staging_block_ = kNone;
  session::Completion answer_{};  // the last one
};

}  // namespace obj::client

// The handle of obj.h is the operation.
struct obj_request final : obj::client::Operation {
  explicit obj_request(uint32_t serial) : client_serial(serial) {}
  const uint32_t client_serial;  // whose it is in all its lives: to be read without a lock
  std::unique_ptr<obj::client::Batch> own_batch;  // of kBatch
};

namespace obj::client {

// The memory of operations, which is recycled.
// Operations stay where they are until the slab is gone, so that an abandoned one can live on until
// its completion arrives, and a stale handle of the user's points to an Idle operation, not to
// freed memory.
//
// Threads: one at a time.
class OperationSlab {
 public:
  // `client_serial`: Client::serial() of the client that they belong to.
  explicit OperationSlab(uint32_t client_serial) : client_serial_(client_serial) {}

  // Whether a user may hold this request: it is of this client, and was not collected.
  bool is_held(const obj_request& operation) const {
    return operation.client_serial == client_serial_ &&
           operation.state() != Operation::State::kIdle;
  }
  bool is_idle() const { return free_.size() == operations_.size(); }
  // Whether the next make() will succeed.
  bool has_spare() noexcept { return !free_.empty() || grow(); }
  // Null if there is no memory for another one.
  obj_request* make(const Order& order) noexcept {
    if (!has_spare()) return nullptr;
    obj_request* const operation = free_.back();
    free_.pop_back();
    operation->reset(order);
    return operation;
  }

  // REQUIRES: Done, and not recycled yet.
  void recycle(Operation& operation) {
    operation.retire();
    static_cast<obj_request&>(operation).own_batch.reset();
    free_.push_back(static_cast<obj_request*>(&operation));
  }

 private:
  bool grow() noexcept {
    try {
      // Room for all of them, so that recycle() never allocates.
      if (free_.capacity() <= operations_.size()) free_.reserve(2 * operations_.size() + 64);
      free_.push_back(&operations_.emplace_back(client_serial_));
      return true;
    } catch (const std::bad_alloc&) {
      return false;
    }
  }

  const uint32_t client_serial_;
  std::deque<obj_request> operations_;
  std::vector<obj_request*> free_;
};

}  // namespace obj::client
