// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/read_answerer.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "fabric/read_transport.hh"

namespace obj::ucx {
namespace {

AnswerKind answer_of(const Error& record_error) {
  const RecordFault fault = record_fault_of(record_error);
  if (fault == RecordFault::kMissing) return AnswerKind::kStale;
  if (fault == RecordFault::kVerifying) return AnswerKind::kVerifying;
  return fault == RecordFault::kDamaged ? AnswerKind::kDamaged : AnswerKind::kUnreadable;
}

}  // namespace

void ReadAnswerer::on_peer_down(PeerId peer) {
  const auto found = readers_.find(peer);
  if (found == readers_.end()) return;
  Reader& reader = found->second;
  while (!reader.records.empty()) end_record(reader, reader.records.begin()->first);
  readers_.erase(found);
}

void ReadAnswerer::on_orders(PeerId peer, std::span<const std::byte> message) {
  const auto found = readers_.find(peer);
  if (found == readers_.end()) return;
  Reader& reader = found->second;
  const auto orders = decode_orders(message);
  if (!orders) {
    return fabric_.break_off(
        peer, {ErrorCode::kInvalid, 0, "reads: the peer sent what is no order of reads"});
  }
  if (orders->size() + reader.orders.size() + reader.records.size() > limits_.orders_max) {
    return fabric_.break_off(
        peer, {ErrorCode::kLimit, 0, "reads: the peer asks for more than it may at once"});
  }
  has_backlog_ = true;
  for (const OrderRecord& order : *orders) {
    if (order.kind == OrderKind::kHurry) {
      answer_hurry(peer, reader, order);
    } else if (reader.records.contains(order.number) || !reader.orders.push(order)) {
      fabric_.break_off(peer,
                        {ErrorCode::kInvalid, 0, "reads: the peer gave two orders one number"});
      break;
    }
  }
  flush(peer);  // broken off or not: what is left would go to the next peer
}

bool ReadAnswerer::may_begin(PeerId peer, const Reader& reader) const {
  return (!reader.orders.empty() || !reader.replied.empty()) &&
         reader.bulk_count < limits_.bulk_max && reader.bulk_bytes < limits_.bulk_bytes_max &&
         fabric_.has_room(peer);
}

[[gnu::noinline]] bool ReadAnswerer::can_work_off() const {
  return std::ranges::any_of(
      readers_, [&](const auto& entry) { return may_begin(entry.first, entry.second); });
}

uint32_t ReadAnswerer::work_off() {
  has_backlog_ = false;
  uint32_t answered = 0;
  for (auto& [peer, reader] : readers_) {
    answered += serve(peer, reader);
    has_backlog_ |= !reader.orders.empty() || !reader.replied.empty();
  }
  return answered;
}

[[gnu::noinline]] void ReadAnswerer::drop_stalled(uint64_t now_ns) {
  next_look_ns_ = now_ns + uint64_t{limits_.stall_ms} * 1'000'000;
  for (auto& [peer, reader] : readers_) {
    if (std::exchange(reader.takes_nothing, reader.bulk_count > 0 || !reader.replied.empty())) {
      fabric_.break_off(
          peer, {ErrorCode::kTimeout, 0, "reads: the peer does not take the data it asked for"});
    }
  }
}

uint32_t ReadAnswerer::serve(PeerId peer, Reader& reader) {
  uint32_t answered = 0;
  while (answered < kOrdersPerTurn && may_begin(peer, reader)) {
    if (reader.replied.empty()) {
      answer(peer, reader, reader.orders.pop());
    } else {
      answer_record(peer, reader);
    }
    answered++;
  }
  flush(peer);
  return answered;
}

void ReadAnswerer::answer(PeerId peer, Reader& reader, const OrderRecord& order) {
  const bool is_record = order.slot == kRecordSlot && order.generation < 2 * kReplacedPut;
  if (is_record && source_.records() != nullptr) return ask_record(peer, reader, order);
  if (order.kind == OrderKind::kRead) return answer_read(peer, reader, order);
  answer_check(peer, order);
}

inline RemoteCopy ReadAnswerer::copy_of(const OrderRecord& order) {
  RemoteCopy copy{.node = {}, .id = order.id, .slot = order.slot, .generation = order.generation};
  copy.has_begun = order.has_begun != 0;
  return copy;
}

void ReadAnswerer::answer_read(PeerId peer, Reader& reader, const OrderRecord& order) {
  const auto held = source_.hold(copy_of(order));
  if (!held) {
    flush_unless_room(peer, 0);
    return answers_.add_answer(order.number, AnswerKind::kStale);
  }
  const size_t ready_bytes = held->ready.size();
  const bool fits = held->sighting.offset == order.extent_offset &&
                    order.object_offset <= ready_bytes &&
                    order.size_bytes <= ready_bytes - order.object_offset &&
                    has_stated_sizes(order, held->sighting);
  if (fits) source_.on_sent(order.size_bytes);
  if (fits && order.size_bytes > kInlineReadBytesMax) {
    return send_bulk(peer, reader, order,
                     held->ready.subspan(order.object_offset, order.size_bytes));
  }
  if (fits) {
    flush_unless_room(peer, order.size_bytes);
    answers_.add_answer(order.number, AnswerKind::kData,
                        held->ready.subspan(order.object_offset, order.size_bytes));
  } else {
    flush_unless_room(peer, 0);
    answers_.add_answer(order.number, AnswerKind::kStale);
  }
  source_.let_go(order.slot, order.generation);
}

void ReadAnswerer::ask_record(PeerId peer, Reader& reader, const OrderRecord& order) {
  const uint32_t number = order.number;
  const RecordSource::Ticket ticket = source_.records()->request(
      {peer, order.id, order.generation, order.object_offset, order.size_bytes, order.data_bytes,
       order.metadata_bytes, order.claim},
      [this, &reader, number](const Result<RecordReply>& reply) {
        reader.records.at(number).reply = reply;
        reader.replied.push_back(number);
        has_backlog_ = true;
      });
  reader.records.emplace(number, RecordOrder{order, ticket});
  record_orders_++;
}

void ReadAnswerer::answer_record(PeerId peer, Reader& reader) {
  const uint32_t number = reader.replied.front();
  reader.replied.pop_front();
  if (reader.bulk_count == 0) reader.takes_nothing = false;
  const auto found = reader.records.find(number);
  if (found == reader.records.end() || !found->second.reply) return;
  const Result<RecordReply>& reply = *found->second.reply;
  const std::span<const std::byte> data = reply ? reply->bytes : std::span<const std::byte>{};
  source_.on_sent(data.size());
  if (data.size() > kInlineReadBytesMax) {
    send_bulk(peer, reader, found->second.order, data, found->second.ticket);
    reader.records.erase(found);
    record_orders_--;
    return;
  }
  flush_unless_room(peer, std::max(data.size(), sizeof(SightingRecord)));
  if (!reply) {
    answers_.add_answer(number, answer_of(reply.error()));
  } else if (data.empty()) {
    answers_.add_sighting(number, reply->sighting);
  } else {
    answers_.add_answer(number, AnswerKind::kData, data);
  }
  end_record(reader, number);
}

void ReadAnswerer::end_record(Reader& reader, uint32_t number) {
  source_.records()->release(reader.records.extract(number).mapped().ticket);
  record_orders_--;
}

void ReadAnswerer::let_go(const Sending& sent) {
  if (sent.ticket) return source_.records()->release(*sent.ticket);
  source_.let_go(sent.slot, sent.generation);
}

void ReadAnswerer::send_bulk(PeerId peer, Reader& reader, const OrderRecord& order,
                             std::span<const std::byte> data,
                             std::optional<RecordSource::Ticket> ticket) {
  const Sending sending{peer, order.slot, order.generation, order.size_bytes, ticket};
  const uint64_t token = ++last_token_;
  // The peer is about to be down if this fails.
  if (!fabric_.send_bulk(peer, order.number, data, token)) return let_go(sending);
  framed_bytes_ += data.size();
  sending_[token] = sending;
  reader.bulk_count++;
  reader.bulk_bytes += order.size_bytes;
}

void ReadAnswerer::on_bulk_sent(PeerId peer, uint64_t token) {
  const auto found = sending_.find(token);
  OBJ_CHECK(found != sending_.end());
  const Sending sent = found->second;
  sending_.erase(found);
  let_go(sent);
  const auto reader = readers_.find(peer);
  if (reader == readers_.end()) return;
  reader->second.takes_nothing = false;
  reader->second.bulk_count--;
  reader->second.bulk_bytes -= sent.size_bytes;
}

void ReadAnswerer::answer_check(PeerId peer, const OrderRecord& order) {
  flush_unless_room(peer, sizeof(SightingRecord));
  if (const auto sighting = source_.look(copy_of(order))) {
    answers_.add_sighting(order.number, *sighting);
  } else {
    answers_.add_answer(order.number, AnswerKind::kStale);
  }
}

void ReadAnswerer::answer_hurry(PeerId peer, Reader& reader, const OrderRecord& order) {
  if (reader.records.contains(order.number)) {
    end_record(reader, order.number);
  } else if (!reader.orders.remove(order.number)) {
    return;  // answered, or on its way
  }
  flush_unless_room(peer, 0);
  answers_.add_answer(order.number, AnswerKind::kCancelled);
}

void ReadAnswerer::flush_unless_room(PeerId peer, size_t content_bytes) {
  if (!answers_.has_room(ReadMessageWriter::bytes_of_answer(content_bytes))) flush(peer);
}

void ReadAnswerer::flush(PeerId peer) {
  if (answers_.empty()) return;
  const auto sent = fabric_.transport(Service::kReads).send(peer, answers_.message());
  // A lost answer would leave its reader waiting; has_room() has kept this from happening.
  if (!sent) fabric_.break_off(peer, sent.error());
  answers_.clear();
}

}  // namespace obj::ucx
