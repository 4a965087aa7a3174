// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/copy_read.hh"

#include "fabric/record_source.hh"

namespace obj {

ReadFault fault_of(const Error& error, bool is_record) {
  if (is_record && record_fault_of(error) == RecordFault::kVerifying) return ReadFault::kVerifying;
  switch (error.code) {
    case ErrorCode::kInvalid: return is_record ? ReadFault::kDamaged : ReadFault::kMoved;
    case ErrorCode::kStale:
    case ErrorCode::kNotFound: return ReadFault::kMoved;
    case ErrorCode::kDisconnected: return ReadFault::kUnreachable;
    case ErrorCode::kLimit: return ReadFault::kBusy;
    default: return ReadFault::kNoAnswer;
  }
}

Result<void> check_copy(const Source& source, const SlotSighting& seen, const ObjectId& id,
                        const ObjectShape& shape) {
  if (seen.generation != source.generation) {
    return std::unexpected(Error{ErrorCode::kStale, 0, "the source reused the memory"});
  }
  const bool is_in_place = seen.offset == source.offset && seen.ready_bytes >= source.ready_bytes;
  const bool as_promised = seen.id == id && seen.data_bytes == shape.data_bytes &&
                           seen.metadata_bytes == shape.metadata_bytes &&
                           (is_in_place || source.is_record());
  if (!as_promised) return std::unexpected(Error{ErrorCode::kInvalid, 0, "the location is a lie"});
  return {};
}

}  // namespace obj
