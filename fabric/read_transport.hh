// SPDX-License-Identifier: Apache-2.0
// fabric/read_transport.hh -- seam: post a read of another node's objects, learn its completion.
//
// One implementation for each data plane: fabric/ucx, where the owner's process answers, and verbs,
// where only its card does. What is read, when, and whether the bytes can be believed is decided
// above (fabric/pull/).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/object_id.hh"
#include "base/result.hh"
#include "fabric/pull/pull.hh"
#include "fabric/pull/source.hh"
#include "store/shared/read_rule.hh"

namespace obj {

// Compares the sizes that a reader expects with those of the copy.
// Both arguments have data_bytes and metadata_bytes. An object that can be read has at least one
// byte, so two zeros mean that the reader states no sizes.
template <class Stated, class Actual>
constexpr bool has_stated_sizes(const Stated& stated, const Actual& actual) {
  return (stated.data_bytes == actual.data_bytes &&
          stated.metadata_bytes == actual.metadata_bytes) ||
         (stated.data_bytes == 0 && stated.metadata_bytes == 0);
}

// The poster's name for one read or check in flight. 64 bits, so that it fits wr_id and user_data.
using ReadCookie = uint64_t;

// One holder's copy, as the directory told it: a claim.
struct RemoteCopy {
  SourceNode node;
  ObjectId id;
  uint32_t slot = 0;
  uint64_t generation = 0;
  uint64_t offset = 0;     // of the extent, in the holder's arena
  bool has_begun = false;  // as in Source
  ClaimKind claim = ClaimKind::kNone;

  bool is_record() const { return slot == kRecordSlot; }

  // What the line of its slot shows of it. kStale: it may not be read.
  Result<SlotSighting> seen_in(const SlotLine& line, uint64_t arena_bytes) const {
    const AskKind kind = has_begun ? AskKind::kBegun : AskKind::kByLocation;
    if (!may_read(line, {kind, id, generation}, arena_bytes)) {
      return std::unexpected(Error{ErrorCode::kStale, 0, "the holder's slot shows no such copy"});
    }
    return SlotSighting{
        id, generation, line.offset, line.data_bytes, line.metadata_bytes, line.ready_bytes};
  }
};

inline RemoteCopy remote_copy(const ObjectId& id, const Source& source) {
  return {source.node, id, source.slot, source.generation, source.offset, source.has_begun};
}

// The directory or the holder must have shown the range as ready before the post: a look after a
// one-sided read cannot tell when the bytes were written.
struct ReadOrder {
  ReadCookie cookie = 0;
  RemoteCopy copy;
  uint64_t object_offset = 0;  // of the first byte, from the start of the extent
  uint32_t size_bytes = 0;     // > 0
  std::byte* destination = nullptr;
  // One of several reads of this copy: its owner should keep it meanwhile, and the transport may
  // leave the check to the poster (ReadProof::kNone).
  bool is_part = false;
  // The whole object's sizes, as the location gives them. A transport that proves the read fails it
  // with kStale if the copy has others. Both 0: not stated.
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;

  // True if the slot shows the copy that this order names, with the whole range ready.
  bool is_covered_by(const SlotSighting& seen) const {
    return seen.generation == copy.generation && seen.id == copy.id && seen.offset == copy.offset &&
           object_offset <= seen.ready_bytes && size_bytes <= seen.ready_bytes - object_offset &&
           has_stated_sizes(*this, seen);
  }
};

struct CheckOrder {
  ReadCookie cookie = 0;
  RemoteCopy copy;
};

// The transport that carried a read.
enum class ReadVia : uint8_t { kSharedMemory, kUcx, kVerbs };

// Called from the transport's progress() and step(), on the reactor thread, never from inside a
// call of ReadTransport.
class ReadCompletions {
 public:
  virtual ~ReadCompletions() = default;

  // The destination is the poster's again. kStale: the owner says that this copy is not there (any
  // more), or not as long. kDisconnected: no connection, or it broke. kCancelled: hurried. Of a
  // record also the errors of RecordSource.
  virtual void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) = 0;
  virtual void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) = 0;

  // A successful on_read_done() that names the transport, for the metrics. Reads that succeed
  // through on_read_done() itself count as ReadVia::kVerbs.
  virtual void on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia /*via*/) {
    on_read_done(cookie, proof);
  }
  // Some bytes of this node's reads have come, which need not complete any of them.
  virtual void on_bytes_arriving(SourceNode /*node*/, bool /*may_be_record*/) {}
};

// Threads: the reactor thread.
// Memory:  from post_read() to on_read_done() the destination belongs to the transport, whatever
//          happens meanwhile; it must not be freed, reused or looked at.
class ReadTransport {
 public:
  virtual ~ReadTransport() = default;

  // Where a node can be reached. Dials in the background, and again after a failure when something
  // is posted. Known already at this address: no effect.
  virtual void connect(SourceNode node, const std::string& address) = 0;
  // Nothing will be posted to it any more; what is in flight completes.
  virtual void forget(SourceNode node) = 0;

  // Each gets exactly one completion, later. While the connection is being made they wait; to a
  // node that connect() was not called for they complete with kDisconnected.
  virtual void post_read(const ReadOrder& order) = 0;
  virtual void post_check(const CheckOrder& order) = 0;

  // The completion of this read or check must come soon, in error if need be: at the cost of the
  // connection if there is no other way. Completed already: no effect.
  virtual void hurry(ReadCookie cookie) = 0;
};

// Seam: gives the reads of a broken path to another transport.
// Called where a transport would call ReadCompletions. The transport hands its copy of the order
// back, so that the router need not keep one.
class ReadFailover {
 public:
  virtual ~ReadFailover() = default;

  // The order broke with its connection, was not cancelled, and its destination is free. Returns
  // true if another transport has taken it, and will complete it.
  virtual bool take_over(const ReadOrder& order, const Error& why) = 0;
  virtual bool take_over(const CheckOrder& order, const Error& why) = 0;
  // The node's device has answered a read or a check.
  virtual void on_answered(SourceNode node) = 0;
};

// Which threads have moved the bytes of reads.
struct PayloadCounts {
  uint64_t core_bytes = 0;
  uint64_t worker_bytes = 0;

  friend PayloadCounts operator+(const PayloadCounts& a, const PayloadCounts& b) {
    return {a.core_bytes + b.core_bytes, a.worker_bytes + b.worker_bytes};
  }
};

}  // namespace obj
