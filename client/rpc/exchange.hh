// SPDX-License-Identifier: Apache-2.0
// client/rpc/exchange.hh -- requests out, completions in: tags, rings and staging blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/containers/spsc_ring.hh"
#include "base/os/futex.hh"
#include "base/result.hh"
#include "client/local/doorbell.hh"
#include "client/local/extent_bounds.hh"
#include "client/local/local_reader.hh"
#include "client/rpc/operation.hh"
#include "client/session/layout.hh"

namespace obj::client {

// One session's rings, as its client sees them. It moves operations along; it waits for nothing.
//
// At most requests_max operations hold a tag: the daemon ends sessions that ask for more. An
// operation is admitted only while fewer than requests_max entries are unread, so that half of the
// request ring is left for kCancel, of which each operation has at most one. A push that finds no
// room all the same means that the daemon answers requests which it says it has not read.
//
// Lifetime: `segment`, `reader` and `control` must outlive it.
// Threads:  one at a time; but completions_waiting(), is_daemon_asleep() and what is about sleeping
//           are for the one thread that reads completions, without the lock of the rest.
class Exchange {
 public:
  // `segment`: the session segment, as mapped; all ring positions in it are `start`: 0 when fresh.
  // REQUIRES: layout.segment_bytes long.
  Exchange(std::span<std::byte> segment, const session::Layout& layout, const ExtentBounds& bounds,
           LocalReader& reader, Doorbell doorbell, uint32_t start = 0);

  // All results that are kInvalid mean: the daemon does not keep to the protocol, and the session
  // is of no use any more.

  // Whether `count` more operations can have tags now.
  Result<bool> can_admit(uint32_t count);
  // How many can.
  Result<uint32_t> admissible();
  bool has_staging() const { return !free_staging_.empty(); }
  // Gives it a tag, and a staging block if it wants one and one is free. REQUIRES: can_admit().
  void admit(Operation& operation, bool wants_staging);
  // A staging block's bytes, for an admitted operation that has one.
  std::span<std::byte> staging(const Operation& operation);
  // The options block of an admitted operation.
  std::byte* options(const Operation& operation) {
    return options_ + uint64_t{operation.tag()} * session::kOptionsBlockBytes;
  }

  // Writes the first request of an admitted operation, not yet visible. REQUIRES: Posted.
  Result<void> push_first(const Operation& operation, uint64_t now_ns);
  // The same for a request that follows under the same tag, or that cancels it.
  Result<void> push_next(const Operation& operation, uint64_t now_ns);
  Result<void> push_cancel(const Operation& operation);
  // Makes pushed requests visible, and wakes the daemon if it sleeps.
  void publish();

  // Handles all completions that are there: appends operations that became Done or Granted to
  // `changed`; posts what follows by itself.
  Result<void> drain(uint64_t now_ns, std::vector<Operation*>& changed);
  // Whether drain() would find something, or an impossible position.
  bool completions_waiting() const;

  // Ends every operation that is Posted or Granted, as disconnected. Appends them to `changed`.
  void disconnect(std::vector<Operation*>& changed);

  // A put that was granted and that no thread waits for; null if there is none. Slow.
  Operation* find_unattended_grant() const;

  // The operation that holds the tag, or null. REQUIRES: tag < requests_max().
  Operation* holder_of(uint32_t tag) const { return by_tag_[tag]; }

  bool is_daemon_asleep() const { return doorbell_.is_daemon_asleep(); }

  // Before and after a sleep. See "Doorbells" in docs/internals/session_protocol.md.
  void announce_sleep(uint32_t on) { header_->client_sleeps.store(on, std::memory_order_seq_cst); }
  void announce_wake() {
    header_->client_sleeps.store(session::kClientAwake, std::memory_order_relaxed);
  }
  // After announce_sleep(kClientSleepsOnRing): until completions wait, or `span_ns`, or earlier.
  void sleep_on_ring(uint64_t span_ns) const { completions_.sleep_while_empty(span_ns); }
  // Any thread may end that sleep.
  void wake_from_ring() const { futex_wake(header_->completions.tail); }

  uint32_t requests_max() const { return layout_.requests_max; }
  uint32_t free_tags() const { return static_cast<uint32_t>(free_tags_.size()); }
  // Takes back the tag of an operation that has become Done without a completion.
  void retire(Operation& operation);

 private:
  Result<void> push(const session::Request& request);
  Result<void> take(const session::Completion& completion, uint64_t now_ns,
                    std::vector<Operation*>& changed);
  bool pin_is_set(const Operation& operation) const;
  void give_up_staging(Operation& operation);
  void save_detail(Operation& operation) const;
  void save_results(const Operation& operation);

  template <class T>
  std::span<T> part(std::span<std::byte> segment, uint64_t offset, size_t count) {
    return {reinterpret_cast<T*>(segment.data() + offset), count};
  }

  // Fixed after construction.
  session::Layout layout_;
  ExtentBounds bounds_;
  LocalReader& reader_;
  Doorbell doorbell_;

  // Into the segment.
  session::SegmentHeader* header_;
  std::span<std::byte> staging_;
  std::byte* options_;
  std::span<const session::DetailSlot> details_;
  RingProducer<session::Request> requests_;
  RingConsumer<session::Completion> completions_;

  std::vector<Operation*> by_tag_;  // null: free
  std::vector<uint32_t> free_tags_;
  std::vector<uint32_t> free_staging_;
  uint32_t unpushed_ = 0;  // operations that were admitted and will push_first()
  bool has_unpublished_ = false;
};

// Fetches the daemon's sentence about a failure.
// A copy of text `number`, NUL-terminated and printable; null if there is none (number 0), if a
// later text has taken its place, or if there is no memory for it: the failure itself is told
// anyway. REQUIRES: details.size() == session::kDetailSlots.
std::unique_ptr<char[]> copy_detail(std::span<const session::DetailSlot> details, uint32_t number);

}  // namespace obj::client
