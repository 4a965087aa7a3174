// SPDX-License-Identifier: Apache-2.0
// spill/spill_tier.hh -- seam: copies that leave memory for storage, and come back.
//
// Implemented by the segment files of local and shared directories, by S3, and by the simulator's
// fake disk. When something is spilled or restored, and into which memory, is decided above
// (node/storage/).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/result.hh"
#include "base/version_clock.hh"

namespace obj {

// The asker's name for one write or read in flight. 64 bits, so that it fits user_data.
using SpillCookie = uint64_t;

// Where a record lies. Small and without text: a node keeps one for each object that it spilled.
struct SpillPlace {
  uint16_t store = 0;    // which of the configured directories or buckets
  uint64_t segment = 0;  // its number there
  uint64_t offset = 0;   // of the record in the segment
  uint64_t size = 0;     // of the record: header, payload, padding

  friend bool operator==(const SpillPlace&, const SpillPlace&) = default;
};

// The same for a record that other nodes reach as well: a name that is valid on every node which
// has that store configured, under whatever path. Fixed in size, for the directory keeps millions.
struct SharedPlace {
  static constexpr uint64_t kUnitBytes = 32;  // offsets and sizes of all records are multiples

  uint32_t store = 0;         // store_mark() of what the store is on every node; never 0
  uint64_t segment = 0;       // its upper half is the id of the node that wrote it
  uint32_t offset_units = 0;  // of the record in the segment
  uint32_t size_units = 0;    // of the record, never 0

  uint32_t writer() const { return static_cast<uint32_t>(segment >> 32); }

  friend bool operator==(const SharedPlace&, const SharedPlace&) = default;
};

// What a record is a copy of. The payload is the extent as it lies in the arena: data, padding,
// metadata.
struct SpillCopy {
  ObjectId id;
  uint32_t origin = 0;  // the put that made the bytes (store/object_ref.hh)
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;
  Version version = 0;
  AttributesRef attributes{};

  friend bool operator==(const SpillCopy&, const SpillCopy&) = default;
};

// Whether both have the same bytes. Record headers, and all of format 1, lack version and
// attributes.
inline bool is_same_put(const SpillCopy& one, const SpillCopy& other) {
  return one.id == other.id && one.origin == other.origin && one.data_bytes == other.data_bytes &&
         one.metadata_bytes == other.metadata_bytes;
}

// Whether so many bytes can have the data and the metadata of `copy`, whose sizes may be anything.
constexpr bool could_hold(uint64_t payload_bytes, const SpillCopy& copy) {
  return copy.data_bytes <= payload_bytes && copy.metadata_bytes <= payload_bytes - copy.data_bytes;
}

struct WriteOrder {
  SpillCookie cookie = 0;
  SpillCopy copy;
  std::span<const std::byte> payload;  // in the arena: 64-byte aligned, 4 KiB from 4 KiB up
};

struct RestoreOrder {
  SpillCookie cookie = 0;
  SpillPlace place;
  SpillCopy copy;                    // what must be there
  std::span<std::byte> destination;  // in the arena, aligned as above, payload size exactly
};

// The checksums that a read of a part of a payload yields. A record's checksum covers the sums of
// all its pieces, so a part is known to be right only when all have been read (RecordVerifier).
struct RangeSums {
  uint64_t piece_count = 0;  // of the record
  uint64_t first_piece = 0;
  std::vector<uint64_t> sums;  // of the pieces that were read, from first_piece on
  // From the record's header. A read from offset 0 always has it.
  std::optional<uint64_t> record_checksum;
  // What the record's block sums say of the bytes. They may be damaged themselves, so only the
  // record's checksum shows damage.
  enum class Blocks : uint8_t { kUnchecked, kIntact, kDiffer } blocks = Blocks::kUnchecked;
};

// A read of `destination.size()` bytes of a payload. The range begins at a multiple of kPieceBytes,
// and ends at one or with the payload. The destination is aligned as for a restore. Of a record
// with block sums it may be cut at multiples of kSpillBlock, and then yields the sums of no pieces.
struct RangeOrder : RestoreOrder {
  uint64_t payload_bytes = 0;
  uint64_t offset = 0;
  bool prefers_second = false;  // read the record's second copy, if it has one
  // Filled in by a successful read, unless is_whole(). It belongs to the tier, like the
  // destination.
  RangeSums* sums = nullptr;
  // Another process can write the destination, so the record's checksum is not compared. Such a
  // read has `sums` also if it is whole, and only their `blocks` have a meaning.
  bool is_exposed = false;

  static RangeOrder whole(const RestoreOrder& order) { return {order, order.destination.size()}; }
  bool is_whole() const { return destination.size() == payload_bytes; }
  bool is_last() const { return offset + destination.size() == payload_bytes; }
};

// A record that was durable before this process started.
struct FoundRecord {
  SpillCopy copy;
  SpillPlace place;
  uint64_t sequence = 0;  // when it was written, in nanoseconds since 1970: the greater is newer
};

// Of two records of one id, the one that counts: the later put, or else the later write.
inline bool is_newer(const FoundRecord& one, const FoundRecord& other) {
  return std::tie(one.copy.version, one.copy.origin, one.sequence) >
         std::tie(other.copy.version, other.copy.origin, other.sequence);
}

// What a node that is dead wrote to storage that others reach as well.
struct LeftRecord {
  SpillCopy copy;  // to remove it, id and origin are enough
  SharedPlace place;

  friend bool operator==(const LeftRecord&, const LeftRecord&) = default;
};

// Called from the tier's progress() and step(), on the reactor thread, never from inside a call of
// SpillTier.
class SpillCompletions {
 public:
  virtual ~SpillCompletions() = default;

  // The payload is the poster's again. With a place: the record is durable, and found again after a
  // crash. Else kLimit (disk full, or its guard), kTimeout (no server answers), kSystem,
  // kCancelled; nothing was left behind.
  virtual void on_written(SpillCookie cookie, const Result<SpillPlace>& place) = 0;
  // That write is with a server that does not answer: on_written() follows when it does, which may
  // be never. Told once or more often.
  virtual void on_delayed(SpillCookie) {}
  // False if the object of that write was deleted meanwhile. A failed write of it is not repeated:
  // the new record could outrank that of a later put of the same id.
  virtual bool is_wanted(SpillCookie) const { return true; }
  // The destination is the poster's again. Ok: its bytes are those that were written (checksum).
  // kNotFound: no such record; kInvalid: it is there and damaged, and so are its other copies, if
  // any; kTimeout: see is_answering(); kSystem. The destination then has no meaning.
  virtual void on_restored(SpillCookie cookie, const Result<void>& result) = 0;
  // The record lies elsewhere now, and the tier knows it by its new place only. What was asked for
  // at the old one before is done, but a restore that was being read may end with kNotFound.
  virtual void on_moved(const ObjectId& id, const SpillPlace& from, const SpillPlace& to) = 0;
  // No record of that store can be restored any more, nor need be removed.
  virtual void on_store_lost(uint16_t) {}
  // A store that could not be used before works now, and this is in it. The newest come first.
  virtual void on_found(const FoundRecord&) {}
  // What remove_left() was told to remove is gone for good. Who never calls that need not listen.
  virtual void on_left_removed(const LeftRecord&) {}
  // What look_for_left() found.
  virtual void on_left_found(const std::vector<LeftRecord>&) {}
};

// Threads: the reactor thread.
// Memory:  from write() to on_written(), and from restore() to on_restored(), the payload or
//          destination belongs to the tier, whatever happens meanwhile.
class SpillTier {
 public:
  virtual ~SpillTier() = default;

  // Each order gets exactly one completion, later. Order and grouping are the tier's choice: small
  // records are packed, large ones written in place, and all that were given since the last step()
  // share a sync of the disk.
  virtual void write(std::span<const WriteOrder> orders) = 0;
  virtual void restore(std::span<const RestoreOrder> orders) = 0;
  // Completes with on_restored(), so cookies must differ from those of restores. A range that is
  // the whole payload is verified like a restore; any other is not, and yields its sums.
  virtual void read_ranges(std::span<const RangeOrder> orders) = 0;
  virtual bool has_block_sums(const SpillPlace&, uint64_t /*payload_bytes*/) const { return false; }

  // False: the server that has the record has not answered for a while. A restore would only wait
  // for that, with its memory; one that was not begun yet ends with kTimeout.
  virtual bool is_answering(const SpillPlace&) const { return true; }

  // `found`, of on_found(), has the bytes of `known`. True: it is that one's second copy from now
  // on, and goes with it. False: none is wanted.
  virtual bool pair(const SpillPlace& /*known*/, const SpillPlace& /*found*/) { return false; }

  // The record is not wanted any more; its room is reused once it is no longer found after a crash
  // either. A restore of it that is in flight completes first. Not there: no effect.
  virtual void remove(const SpillPlace& place) = 0;
  // True: a part of an index cannot be written or read, so a later start may find removed records
  // there, whatever was synced.
  virtual bool may_removed_return() const { return false; }
  // Makes all removals so far durable without further delay, and those of failed writes too.
  virtual void sync_removals() {}
  // Whether the removals before the last sync_removals() are durable. It stays false for as long as
  // their store fails.
  virtual bool are_removals_synced() const { return true; }
  // False: a store is not open, and on_found() may yet tell of its records.
  virtual bool are_all_open() const { return true; }

  // The same for a record of a node that is dead, in its name. on_left_removed() follows, unless
  // that node is back, the store is not reached here, or cannot do it: then it is for that node to
  // do.
  virtual void remove_left(const LeftRecord&) {}
  // Looks for what dead nodes left and this one must tell the others of, should nobody know it any
  // more. on_left_found() follows if there is any.
  virtual void look_for_left() {}
  // True until that has ended, or has taken too long to wait for.
  virtual bool is_looking_for_left() const { return false; }

  // file:///DIR/SEGMENT?offset=N&size=M or s3://BUCKET/KEY?offset=N&size=M. Empty: no such store.
  virtual std::string url(const SpillPlace& place) const = 0;
  // The place that a URL names, if it is in a store that is configured here. kInvalid.
  virtual Result<SpillPlace> place(std::string_view url) const = 0;

  // The name of a place for other nodes. Nothing: no other node reaches that store.
  virtual std::optional<SharedPlace> shared_place(const SpillPlace& place) const = 0;
  // The place that another node's name means here. kNotFound: that store is not configured here, or
  // does not work.
  virtual Result<SpillPlace> place(const SharedPlace& shared) const = 0;

  // Bytes that could be written now, over all stores that work. 0: full or broken.
  virtual uint64_t room_bytes() const = 0;
  // Grows whenever a disk or bucket has taken bytes of a write(), also amid a large record.
  virtual uint64_t write_progress() const = 0;

  // Shows the records that may be removed, the coldest first, until the visitor returns false.
  using Candidates = std::function<void(const std::function<bool(const SpillPlace&)>&)>;
  // A write of `payload_bytes` has ended with kLimit. Returns the positions of the candidates that
  // must go for it, ascending; none if it would not fit even then. The caller removes them, and
  // calls sync_removals().
  virtual std::vector<size_t> choose_victims(uint64_t payload_bytes, const Candidates& candidates) {
    std::vector<size_t> victims;
    uint64_t freed = 0;
    candidates([&](const SpillPlace& place) {
      victims.push_back(victims.size());
      freed += place.size;
      return freed < payload_bytes;
    });
    if (freed < payload_bytes && room_bytes() < payload_bytes - freed) victims.clear();
    return victims;
  }
};

}  // namespace obj
