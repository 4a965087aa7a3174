// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/record_reads.hh"

#include <algorithm>
#include <utility>

#include "store/shared/slot.hh"

namespace obj {
namespace {

constexpr Error kRecordReadCancelled{ErrorCode::kCancelled, 0, "read of a record"};

}  // namespace

RecordReads::RecordReads(NodeParts& parts, ReadCompletions& completions)
    : completions_(completions),
      parts_(parts),
      server_(parts, nullptr, nullptr, &foreign_),
      timer_(parts.timers, [this](uint64_t now_ns) { step(now_ns); }) {}

void RecordReads::post(const ReadOrder& order, const SpilledObject* foreign) {
  if (foreign != nullptr) {
    ForeignRecord& entry = foreign_[order.copy.id];
    entry.record = *foreign;
    entry.readers++;
  }
  posted_.emplace(order.cookie, Posted{order, foreign != nullptr});
  unstarted_.push_back(order.cookie);
  timer_.wake();
}

void RecordReads::cancel(ReadCookie cookie) {
  Posted& posted = posted_.at(cookie);
  posted.is_cancelled = true;
  if (posted.result || !posted.ticket) return;
  server_.release(*std::exchange(posted.ticket, std::nullopt));
  end(posted, std::unexpected(kRecordReadCancelled));
}

void RecordReads::step(uint64_t now_ns) {
  for (const ReadCookie cookie : std::exchange(unstarted_, {})) {
    Posted& posted = posted_.at(cookie);
    const bool is_direct = !posted.is_cancelled && may_read_directly(posted.order, now_ns);
    is_direct ? read_directly(posted) : read_through_window(posted);
  }
  for (auto& [store, disk] : disks_) {
    if (disk.reads > 0 && !disk.quiet_since_ns) disk.quiet_since_ns = now_ns;
  }
  for (const ReadCookie cookie : std::exchange(ended_, {})) complete(cookie);
}

bool RecordReads::may_read_directly(const ReadOrder& order, uint64_t now_ns) const {
  const uint64_t offset = order.object_offset;
  const auto address = reinterpret_cast<uintptr_t>(order.destination);
  if (offset % kSpillBlock != 0 || address % kSpillBlock != 0) {
    return false;
  }
  const SpilledObject* const record = server_.window().find_record(order.copy.id);
  if (record == nullptr || record->copy.origin != order.copy.generation) return false;
  const uint64_t payload_bytes =
      transfer_bytes(record->copy.data_bytes, record->copy.metadata_bytes);
  if (offset > payload_bytes || order.size_bytes > payload_bytes - offset) return false;
  if (order.size_bytes % kSpillBlock != 0 && offset + order.size_bytes != payload_bytes) {
    return false;
  }
  const auto disk = disks_.find(record->place.store);
  const bool is_late =
      disk != disks_.end() &&
      now_ns >= disk->second.quiet_since_ns.value_or(now_ns) + RecordWindow::kLateNs;
  return !is_late && parts_.storage->has_block_sums(*record) && server_.window().can_read(*record);
}

void RecordReads::read_directly(Posted& posted) {
  const ReadOrder& order = posted.order;
  const SpilledObject& record = *server_.window().find_record(order.copy.id);
  posted.store = record.place.store;
  disks_[record.place.store].reads++;
  parts_.storage->read_range(
      {.copy = record.copy,
       .offset = order.object_offset,
       .destination = {order.destination, order.size_bytes},
       .sums = &posted.sums,
       .done = [this, &posted](const Result<void>& result) { on_direct_read(posted, result); },
       .foreign_place =
           server_.window().is_foreign(order.copy.id) ? std::optional(record.place) : std::nullopt,
       .is_exposed = true});
}

void RecordReads::on_direct_read(Posted& posted, const Result<void>& result) {
  Disk& disk = disks_.at(posted.store);
  disk.reads--;
  disk.quiet_since_ns.reset();
  timer_.wake();
  if (posted.is_cancelled || !result || posted.sums.blocks != RangeSums::Blocks::kIntact) {
    return read_through_window(posted);
  }
  counters_.direct_bytes += posted.order.size_bytes;
  end(posted, {});
}

void RecordReads::read_through_window(Posted& posted) {
  if (posted.is_cancelled) return end(posted, std::unexpected(kRecordReadCancelled));
  const ReadOrder& order = posted.order;
  const RecordRequest request{.id = order.copy.id,
                              .origin = order.copy.generation,
                              .offset = order.object_offset,
                              .size_bytes = order.size_bytes};
  posted.ticket = server_.request(request, [this, &posted](const Result<RecordReply>& reply) {
    if (!reply) return end(posted, std::unexpected(reply.error()));
    std::copy_n(reply->bytes.data(), reply->bytes.size(), posted.order.destination);
    counters_.copied_bytes += reply->bytes.size();
    end(posted, {});
  });
}

void RecordReads::end(Posted& posted, const Result<void>& result) {
  posted.result = result;
  ended_.push_back(posted.order.cookie);
  timer_.wake();
}

void RecordReads::complete(ReadCookie cookie) {
  const Posted posted = posted_.extract(cookie).mapped();
  if (posted.ticket) server_.release(*posted.ticket);
  const ObjectId& id = posted.order.copy.id;
  if (posted.is_foreign && --foreign_.at(id).readers == 0) foreign_.erase(id);
  const Result<void>& result = *posted.result;
  if (!result) return completions_.on_read_done(cookie, std::unexpected(result.error()));
  completions_.on_read_done(cookie, ReadProof::kSameGeneration);
}

}  // namespace obj
