// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/record_reads.hh"

#include <algorithm>
#include <utility>

namespace obj {
namespace {

ClusterParts with_foreign_records(ClusterParts parts, const ForeignRecords& records) {
  parts.foreign_records = &records;
  return parts;
}

}  // namespace

RecordReads::RecordReads(const ClusterParts& parts, ReadCompletions& completions)
    : completions_(completions), server_(with_foreign_records(parts, foreign_)) {}

void RecordReads::post(const ReadOrder& order, const SpilledObject* foreign) {
  if (foreign != nullptr) {
    ForeignRecord& entry = foreign_[order.copy.id];
    entry.record = *foreign;
    entry.readers++;
  }
  const RecordRequest request{.id = order.copy.id,
                              .origin = order.copy.generation,
                              .pass = order.copy.offset,
                              .offset = order.object_offset,
                              .size_bytes = order.size_bytes};
  const auto ticket = server_.request(
      request, [this, cookie = order.cookie](const auto& reply) { on_reply(cookie, reply); });
  posted_.emplace(order.cookie, Posted{order, foreign != nullptr, ticket});
}

void RecordReads::on_reply(ReadCookie cookie, const Result<RecordReply>& reply) {
  Posted& posted = posted_.at(cookie);
  ended_.push_back(cookie);
  if (!reply) {
    posted.result.emplace(std::unexpected(reply.error()));
    return;
  }
  std::ranges::copy(reply->bytes, posted.order.destination);
  posted.result.emplace(reply->sighting);
}

void RecordReads::cancel(ReadCookie cookie) {
  Posted& posted = posted_.at(cookie);
  if (posted.result) return;
  server_.release(*std::exchange(posted.ticket, std::nullopt));
  on_reply(cookie, std::unexpected(Error{ErrorCode::kCancelled, 0, "read of a record"}));
}

void RecordReads::step(uint64_t now_ns) {
  server_.step(now_ns);
  for (const ReadCookie cookie : std::exchange(ended_, {})) complete(cookie);
}

void RecordReads::complete(ReadCookie cookie) {
  const Posted posted = posted_.extract(cookie).mapped();
  if (posted.ticket) server_.release(*posted.ticket);
  const ObjectId& id = posted.order.copy.id;
  if (posted.is_foreign && --foreign_.at(id).readers == 0) foreign_.erase(id);
  const Result<SlotSighting>& result = *posted.result;
  if (posted.order.size_bytes == 0) return completions_.on_check_done(cookie, result);
  if (!result) return completions_.on_read_done(cookie, std::unexpected(result.error()));
  completions_.on_read_done(cookie, ReadProof::kSameGeneration);
}

}  // namespace obj
