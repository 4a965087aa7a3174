// SPDX-License-Identifier: Apache-2.0
#include "node/serve/record_server.hh"

#include <algorithm>
#include <utility>

#include "fabric/read_transport.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

using Verdict = RecordVerifier::Verdict;

static_assert(kRecordSlot == directory::kSpilledSlot);
static_assert(kRecordReadBytesMax + 2 * kPieceBytes <= RecordWindow::kBytes);

constexpr Error kNoSuchRecord = error_of(RecordFault::kMissing);
constexpr Error kRecordDamaged = error_of(RecordFault::kDamaged);
constexpr Error kRecordUnreadable = error_of(RecordFault::kUnreadable);

// Only the code counts, so that no errno of storage is taken for RecordFault::kVerifying.
Error for_reader(const Error& error) { return error_of(record_fault_of({error.code})); }

}  // namespace

RecordSource::Ticket RecordServer::request(const RecordRequest& request, Done done) {
  const Ticket ticket = ++last_number_;
  requests_.emplace(ticket, Request{request, std::move(done)});
  enqueue(ticket, request.reader);
  timer_.wake();
  return ticket;
}

void RecordServer::enqueue(Ticket ticket, uint32_t number) {
  Reader& reader = readers_[number];
  reader.queue.push_back(ticket);
  if (!reader.position) reposition(number);
}

void RecordServer::release(Ticket ticket) {
  give_back(requests_.extract(ticket).mapped());
  timer_.wake();
}

void RecordServer::give_back(Request& request) {
  if (const auto pinned = std::exchange(request.pinned, std::nullopt)) {
    if (parts_.pins.remove(*pinned)) parts_.admission.wake();
  }
  if (request.buffer == nullptr) return;
  window_.release(*request.buffer);
  request.buffer = nullptr;
  readers_.at(request.what.reader).held_bytes -= request.charged_bytes;
  reposition(request.what.reader);
}

void RecordServer::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  verdicts_.step(now_ns);
  for (const auto& [ticket, reply] : std::exchange(pieces_read_, {})) on_piece_read(ticket, reply);
  for (const RecordWindow::BufferPtr& buffer : window_.step(now_ns)) {
    for (const Ticket ticket : std::exchange(buffer->waiting, {})) {
      if (const auto found = requests_.find(ticket); found != requests_.end())
        finish(ticket, found->second);
    }
  }
  for (const Ticket ticket : std::exchange(repeats_, {})) {
    if (const auto found = requests_.find(ticket); found != requests_.end())
      enqueue(ticket, found->second.what.reader);
  }
  begin_waiting();
  timer_.fire_by(std::min(window_.next_deadline_ns(), verdicts_.next_deadline_ns()));
}

// ---- whose request begins -----------------------------------------------------------------------

void RecordServer::reposition(uint32_t number) {
  Reader& reader = readers_.at(number);
  if (reader.position) line_.erase(*std::exchange(reader.position, std::nullopt));
  if (reader.queue.empty() && reader.held_bytes == 0) {
    readers_.erase(number);
  } else if (!reader.queue.empty() && reader.held_bytes < kShareBytes) {
    reader.position = Position{reader.held_bytes, ++last_number_, number};
    line_.insert(*reader.position);
  }
}

// Nobody passes a request that waits for room, or small ones could starve a large one.
void RecordServer::begin_waiting() {
  while (!line_.empty()) {
    const uint32_t number = std::get<2>(*line_.begin());
    Reader& reader = readers_.at(number);
    const auto request = requests_.find(reader.queue.front());
    if (request != requests_.end() && !begin(request->first, request->second)) return;
    reader.queue.pop_front();
    reposition(number);
  }
}

// False: the window has no room for it.
bool RecordServer::begin(Ticket ticket, Request& request) {
  const auto fail = [&](const Error& error) {
    request.done(std::unexpected(for_reader(error)));
    return true;
  };
  if (request.what.claim != ClaimKind::kNone) {
    const bool needs_claims = claims_->on_claim(request.what, now_ns_);
    request.done(
        RecordReply{.sighting = {.id = request.what.id, .ready_bytes = needs_claims ? 1U : 0U}});
    return true;
  }
  if (request.what.origin >= kReplacedPut && replaced_ != nullptr) {
    request.done(serve_replaced(request));
    return true;
  }
  const std::optional<Object> object = find(request.what);
  if (!object || !has_stated_sizes(request.what, object->copy)) return fail(kNoSuchRecord);
  request.object = *object;
  if (request.what.size_bytes == 0) {
    // A check also asks whether reads would be served.
    const SpillCopy& copy = object->copy;
    if (!object->is_in_memory && !window_.can_read(*window_.find_record(copy.id))) {
      return fail(kRecordUnreadable);
    }
    request.done(RecordReply{.sighting = {copy.id, copy.origin, 0, copy.data_bytes,
                                          copy.metadata_bytes, object->payload_bytes}});
    return true;
  }
  const Result<Range> range = range_of_read(request);
  if (!range) return fail(range.error());
  const Result<RecordWindow::BufferPtr> buffer = window_.acquire(*range);
  if (!buffer) return fail(buffer.error());
  if (*buffer == nullptr) return false;
  request.buffer = *buffer;
  request.charged_bytes =
      request.buffer->users == 1 ? request.buffer->weight_bytes() : request.what.size_bytes;
  readers_.at(request.what.reader).held_bytes += request.charged_bytes;
  read_ahead(request, *range);
  if (request.buffer->result) {
    finish(ticket, request);
  } else {
    request.buffer->waiting.push_back(ticket);
  }
  return true;
}

// Its bytes are in the arena, so they need no window.
Result<RecordReply> RecordServer::serve_replaced(Request& request) {
  const RecordRequest& what = request.what;
  const std::optional<Placement> put =
      replaced_->renew(what.id, static_cast<uint32_t>(what.origin));
  if (!put || !has_stated_sizes(what, *put)) return std::unexpected(kNoSuchRecord);
  const uint64_t whole_bytes = transfer_bytes(put->data_bytes, put->metadata_bytes);
  if (what.offset > whole_bytes || what.size_bytes > whole_bytes - what.offset ||
      what.size_bytes > kRecordReadBytesMax) {
    return std::unexpected(kNoSuchRecord);
  }
  request.pinned = put->ref;
  parts_.pins.add(put->ref);
  return RecordReply{.bytes = parts_.arena.subspan(put->offset + what.offset, what.size_bytes),
                     .sighting = {.id = what.id,
                                  .generation = what.origin,
                                  .data_bytes = put->data_bytes,
                                  .metadata_bytes = put->metadata_bytes,
                                  .ready_bytes = whole_bytes}};
}

// ---- what a request needs -----------------------------------------------------------------------

std::optional<RecordServer::Object> RecordServer::find(const RecordRequest& request) const {
  Object object;
  const SpilledObject* const record = window_.find_record(request.id);
  object.has_record = record != nullptr && record->copy.origin == request.origin;
  const std::optional<Placement> held = parts_.find_in_memory(request.id, request.origin);
  object.is_in_memory = held && !held->is_moving;
  if (object.has_record) {
    object.copy = record->copy;
  } else if (object.is_in_memory) {
    object.copy = {.id = request.id,
                   .origin = static_cast<uint32_t>(request.origin),
                   .data_bytes = held->data_bytes,
                   .metadata_bytes = held->metadata_bytes};
  } else {
    return std::nullopt;
  }
  object.payload_bytes = transfer_bytes(object.copy.data_bytes, object.copy.metadata_bytes);
  return object;
}

Result<RecordServer::Range> RecordServer::range_of_read(const Request& request) {
  const RecordRequest& what = request.what;
  const Object& object = request.object;
  const bool is_inside =
      what.offset <= object.payload_bytes && what.size_bytes <= object.payload_bytes - what.offset;
  if (!is_inside || what.size_bytes > kRecordReadBytesMax) return std::unexpected(kNoSuchRecord);
  Range range{what.id, object.copy.origin};
  const auto cut_at = [&](uint64_t unit) {
    range.offset = what.offset / unit * unit;
    range.size_bytes =
        std::min(round_up(what.offset + what.size_bytes, unit), object.payload_bytes) -
        range.offset;
  };
  cut_at(kPieceBytes);
  if (object.is_in_memory) {
    range.from = Range::From::kMemory;
  } else if (const RecordVerdicts::Entry* const known = verdicts_.use(object.copy, now_ns_)) {
    if (known->verifier.verdict() == Verdict::kDamaged) return std::unexpected(kRecordDamaged);
    range.from = known->from;
  }
  if (object.is_in_memory || reads_blocks(request, range)) cut_at(kSpillBlock);
  return range;
}

// Whether the request reads only its blocks, instead of the `pieces` around it.
bool RecordServer::reads_blocks(const Request& request, const Range& pieces) const {
  const RecordRequest& what = request.what;
  const bool is_of_pull =
      what.offset % kPullReadBytes == 0 && what.size_bytes % kPullReadBytes == 0;
  return pieces.from == Range::From::kRecord && !is_of_pull && !request.needs_pieces &&
         parts_.storage->has_block_sums(*window_.find_record(what.id)) && !window_.contains(pieces);
}

// A pull reads in ascending order, and starts with too few reads in flight to hide a slow store.
void RecordServer::read_ahead(const Request& request, Range range) {
  const bool repeats =
      range.size_bytes == kPieceBytes || range.size_bytes == request.what.size_bytes;
  if (range.from == Range::From::kMemory || !repeats) return;
  if (range.offset % kPieceBytes != 0 || range.size_bytes % kPieceBytes != 0) return;
  // A pull reads the start of each piece, and a small range mostly does not.
  if (request.what.offset - range.offset >= request.what.size_bytes) return;
  const uint64_t payload_bytes = request.object.payload_bytes;
  const uint64_t step_bytes = range.size_bytes;
  const uint64_t end = std::min(payload_bytes, range.offset + kReadAheadBytes);
  for (range.offset += step_bytes; range.offset < end; range.offset += step_bytes) {
    range.size_bytes = std::min(step_bytes, payload_bytes - range.offset);
    window_.read_ahead(range);
  }
}

// ---- replies ------------------------------------------------------------------------------------

void RecordServer::finish(Ticket ticket, Request& request) {
  const RecordWindow::Buffer& buffer = *request.buffer;
  const RecordRequest& what = request.what;
  const bool has_moved = !*buffer.result && buffer.range.from == Range::From::kMemory &&
                         buffer.result->error().code == ErrorCode::kStale;
  if (!*buffer.result && !has_moved) {
    request.done(std::unexpected(for_reader(buffer.result->error())));
    return give_back(request);
  }
  // Only the record's checksum can tell whether the blocks or their sums are damaged.
  const bool differs =
      buffer.sums.blocks == RangeSums::Blocks::kDiffer && buffer.sums.piece_count == 0;
  if (has_moved || differs) {
    request.needs_pieces |= differs;
    repeats_.push_back(ticket);
    timer_.wake();
    return give_back(request);
  }
  // Memory and whole payloads yield no pieces, and need no checksum here.
  const bool is_verified =
      buffer.sums.piece_count == 0 || buffer.sums.blocks == RangeSums::Blocks::kIntact;
  if (!is_verified && what.reader != kOwnReader && !add_pieces(request)) {
    request.held_since_ns = now_ns_;
    held_back_.push_back(ticket);
    give_back(request);
    return verify(request.object);
  }
  const auto bytes = buffer.memory.bytes().subspan(what.offset - buffer.range.offset);
  request.done(RecordReply{.bytes = bytes.first(what.size_bytes)});
}

// ---- records that are verified whole ------------------------------------------------------------

// Whether the record's checksum is now known to cover the pieces in the request's buffer.
bool RecordServer::add_pieces(const Request& request) {
  const RecordWindow::Buffer& buffer = *request.buffer;
  const SpillCopy& copy = request.object.copy;
  if (verdicts_.add(copy, buffer.range.from, buffer.sums, now_ns_)) {
    parts_.storage->on_damage_found(copy);
  }
  const RecordVerdicts::Entry& known = *verdicts_.use(copy, now_ns_);
  return known.from == buffer.range.from && known.verifier.verdict() == Verdict::kIntact;
}

// Reads the next piece that the record's checksum lacks. If there is none, the requests that were
// held back begin again.
void RecordServer::verify(const Object& object) {
  const SpillCopy& copy = object.copy;
  const Put put{copy.id, copy.origin};
  if (verifying_.contains(put)) return;
  RecordVerdicts::Entry* const known = verdicts_.use(copy, now_ns_);
  if (object.is_in_memory || known == nullptr || known->verifier.is_empty() ||
      known->verifier.verdict() != Verdict::kIncomplete) {
    std::erase_if(held_back_, [&](Ticket ticket) {
      const auto held = requests_.find(ticket);
      if (held != requests_.end() && held->second.put() != put) return false;
      repeats_.push_back(ticket);
      return true;
    });
    return timer_.wake();
  }
  verifying_.insert(put);
  const uint64_t offset = known->verifier.missing_offset(object.payload_bytes);
  const auto size_bytes =
      static_cast<uint32_t>(std::min(kPieceBytes, object.payload_bytes - offset));
  const Ticket ticket = request({kOwnReader, copy.id, copy.origin, offset, size_bytes}, nullptr);
  Request& own = requests_.at(ticket);
  own.needs_pieces = true;
  own.done = [this, ticket](const Result<RecordReply>& reply) {
    pieces_read_.emplace_back(ticket, reply);
    timer_.wake();
  };
}

// Readers hear of a verification only when storage delivers, so they still notice a silent one.
void RecordServer::on_piece_read(Ticket ticket, const Result<RecordReply>& reply) {
  const Request& own = requests_.at(ticket);
  verifying_.erase(own.put());
  if (reply && !own.object.is_in_memory) add_pieces(own);
  if (reply) verify(own.object);
  std::erase_if(held_back_, [&](Ticket each) {
    const auto held = requests_.find(each);
    if (held == requests_.end()) return true;
    const Request& waiting = held->second;
    if (reply ? now_ns_ < waiting.held_since_ns + kHeldBackNs : waiting.put() != own.put()) {
      return false;
    }
    waiting.done(std::unexpected(reply ? error_of(RecordFault::kVerifying) : reply.error()));
    return true;
  });
  release(ticket);
}

}  // namespace obj
