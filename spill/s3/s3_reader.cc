// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/s3_reader.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "spill/record_verifier.hh"
#include "spill/s3/key_name.hh"

namespace obj::s3 {
namespace {

constexpr size_t kReadsMax = 64;
constexpr uint64_t kRunBytesMax = uint64_t{2} << 20;
// Of a record that is alone: whole pieces, so that each is summed when it comes.
constexpr uint64_t kRangeBytes = 8 * kPieceBytes;

bool is_alone(const RangeOrder& order) { return order.payload_bytes >= kAloneMin; }

// A place may come from another node.
bool is_possible(const RangeOrder& order) {
  return is_record_size(order.place.size, order.payload_bytes);
}

std::string key_of_alone(const RangeOrder& order) {
  const SpillPlace& place = order.place;
  // Only in format 1 does the record begin the key.
  if (place.offset == 0) return to_text({KeyKind::kAlone, place.segment, order.copy});
  const KeyKind kind = has_table(place, order.payload_bytes) ? KeyKind::kSummed : KeyKind::kLarge;
  return to_text(name_for_large(place.segment, order.copy, kind));
}

std::span<std::byte> bytes_of(RecordHeader& header) {
  return std::as_writable_bytes(std::span(&header, 1));
}

}  // namespace

S3Reader::~S3Reader() { OBJ_CHECK(reads_.empty()); }

void S3Reader::restore(std::span<const RestoreOrder> orders) {
  for (const RestoreOrder& order : orders) add(RangeOrder::whole(order));
}

void S3Reader::read_ranges(std::span<const RangeOrder> orders) {
  for (const RangeOrder& order : orders) add(order);
}

void S3Reader::add(const RangeOrder& order) {
  const bool has_blocks = has_table(order.place, order.payload_bytes);
  OBJ_CHECK(is_aligned(order, has_blocks ? kSpillBlock : kPieceBytes));
  if (is_possible(order)) {
    waiting_.emplace(Position{order.place.segment, order.place.offset, order.cookie}, order);
  } else {
    ended_.push_back(
        {order.cookie, std::unexpected(Error{ErrorCode::kNotFound, 0, "restore: no such place"})});
  }
}

void S3Reader::cancel_waiting() {
  for (const auto& [position, order] : std::exchange(waiting_, {})) {
    ended_.push_back(
        {order.cookie, std::unexpected(Error{ErrorCode::kCancelled, 0, "restore: closing"})});
  }
}

bool S3Reader::step() {
  for (const Ended& each : std::exchange(ended_, {})) {
    completions_->on_restored(each.cookie, each.result);
  }
  while (!waiting_.empty() && reads_.size() < kReadsMax) {
    while (reads_.contains(++last_index_)) continue;  // it begins anew one day
    const uint32_t index = last_index_;
    Read& read = *reads_.emplace(index, take_run()).first->second;
    reading_[read.records[0]->order.place.segment]++;
    post(index, read);
  }
  return !ended_.empty();
}

std::unique_ptr<S3Reader::Read> S3Reader::take_run() {
  auto read = std::make_unique<Read>();
  const SpillPlace first = waiting_.begin()->second.place;
  uint64_t end = first.offset;
  while (!waiting_.empty()) {
    const RangeOrder& order = waiting_.begin()->second;
    const SpillPlace& place = order.place;
    const bool follows = place.segment == first.segment && place.offset == end;
    if (!follows || (end > first.offset && end + place.size - first.offset > kRunBytesMax)) break;
    end += place.size;
    read->records.push_back(std::make_unique<Record>(Record{order}));
    waiting_.erase(waiting_.begin());
  }
  return read;
}

void S3Reader::post(uint64_t index, Read& read) {
  is_alone(read.records[0]->order) ? post_alone(index, read) : post_packed(index, read);
}

// Tags are {range, index of the read}.
void S3Reader::post_alone(uint64_t index, Read& read) {
  Record& record = *read.records[0];
  const auto destination = record.order.destination;
  const SpillPlace& place = record.order.place;
  const RangeOrder& order = record.order;
  const std::string key = key_of_alone(order);
  read.sums = PieceSums(pieces_in(destination.size()));
  if (has_table(place, order.payload_bytes) && (!order.is_whole() || order.is_exposed)) {
    read.table.resize(BlockSums::entry_at(round_up(destination.size(), kSpillBlock)));
    read.differs.resize(round_up(destination.size(), kRangeBytes) / kRangeBytes);
    const uint64_t table_at = place.offset + packed_bytes(order.payload_bytes);
    S3Request request{.method = "GET", .key = key, .into = {read.table}};
    request.range = ByteRange{table_at + BlockSums::entry_at(order.offset), read.table.size()};
    read.pending++;
    client_.post(std::move(request), *this, index);
  }
  for (uint64_t at = 0; at < destination.size(); at += kRangeBytes) {
    const auto part = destination.subspan(at, std::min(kRangeBytes, destination.size() - at));
    S3Request request{.method = "GET", .key = key};
    if (record.order.offset + at == 0) {
      request.into = {bytes_of(record.header), part};
      request.range = ByteRange{place.offset, sizeof(RecordHeader) + part.size()};
    } else {
      request.into = {part};
      request.range =
          ByteRange{place.offset + sizeof(RecordHeader) + record.order.offset + at, part.size()};
    }
    read.pending++;
    client_.post(std::move(request), *this, at / kRangeBytes << 32 | index);
  }
}

void S3Reader::post_packed(uint64_t index, Read& read) {
  const SpillPlace& first = read.records.front()->order.place;
  const SpillPlace& last = read.records.back()->order.place;
  const KeyName name{KeyKind::kPack, first.segment, {}};
  S3Request request{.method = "GET", .key = to_text(name)};
  request.range = ByteRange{first.offset, last.offset + last.size - first.offset};
  for (const auto& record : read.records) {
    const auto destination = record->order.destination;
    const uint64_t used = sizeof(RecordHeader) + destination.size();
    request.into.push_back(bytes_of(record->header));
    request.into.push_back(destination);
    request.into.push_back(std::span(record->padding).first(record->order.place.size - used));
  }
  read.pending = 1;
  client_.post(std::move(request), *this, index);
}

void S3Reader::on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) {
  const auto index = static_cast<uint32_t>(tag);
  Read& read = *reads_.at(index);
  if (!answer) {
    if (!read.error) read.error = answer.error();
    return on_part_done(index);
  }
  if (read.table.empty()) {
    return start_sums(index, read, (tag >> 32) * kRangeBytes, answer->into_bytes);
  }
  if (read.pending > 1 || read.error) return on_part_done(index);
  // The bytes and their block sums have all come.
  const uint64_t size_bytes = read.records[0]->order.destination.size();
  read.pending = static_cast<uint32_t>(read.differs.size());
  for (uint64_t at = 0; at < size_bytes; at += kRangeBytes) {
    start_sums(index, read, at, std::min(kRangeBytes, size_bytes - at));
  }
}

void S3Reader::start_sums(uint32_t index, Read& read, uint64_t begin, uint64_t size_bytes) {
  client_.byte_jobs().run(
      size_bytes, [&read, begin] { sum(read, begin); }, [this, index] { on_part_done(index); });
}

// A job. Sums what one request has brought, from `begin` on of a record that is alone.
void S3Reader::sum(Read& read, uint64_t begin) {
  for (const auto& record : read.records) {
    const auto bytes = record->order.destination.subspan(begin);
    const RangeOrder& order = record->order;
    if (!is_alone(order)) {
      record->sum = single_piece_total(bytes);
      continue;
    }
    const auto part = bytes.first(std::min(kRangeBytes, bytes.size()));
    if (has_pieces(order)) read.sums.sum(begin / kPieceBytes, part);
    if (read.table.empty()) return;
    const bool is_intact = has_intact_blocks(order, begin, part.size(), read.table.data());
    read.differs[begin / kRangeBytes] = is_intact ? 0 : 1;
  }
}

void S3Reader::on_part_done(uint32_t index) {
  Read& read = *reads_.at(index);
  if (--read.pending > 0) return;
  const Record& first = *read.records[0];
  std::unique_ptr<Read> ended = std::move(reads_.at(index));
  reads_.erase(index);
  const auto reading = reading_.find(first.order.place.segment);
  if (--reading->second == 0) reading_.erase(reading);
  end(std::move(ended));
}

void S3Reader::end(std::unique_ptr<Read> read) {
  for (const auto& record : read->records) {
    const Result<void> result =
        read->error ? Result<void>(std::unexpected(*read->error)) : check(*read, *record);
    if (result) {
      // A record counts once.
      const uint64_t records = record->order.is_last() && is_aligned(record->order) ? 1 : 0;
      counts_.records_restored += records;
      counts_.bytes_restored += records * record->order.place.size;
    } else if (result.error().code == ErrorCode::kInvalid) {
      counts_.damaged_records++;
    } else {
      counts_.read_errors++;
    }
    completions_->on_restored(record->order.cookie, result);
  }
}

Result<void> S3Reader::check(Read& read, const Record& record) const {
  const RangeOrder& order = record.order;
  const auto check_against = [&](uint64_t sum) {
    return check_record(record.header, order.copy, order.payload_bytes, order.place.segment,
                        order.place.offset, sum);
  };
  using enum RangeSums::Blocks;
  const bool is_intact = std::ranges::count(read.differs, 1) == 0;
  const RangeSums::Blocks blocks = read.table.empty() ? kUnchecked : is_intact ? kIntact : kDiffer;
  if (!has_pieces(order)) {
    *order.sums = {.sums = {}, .record_checksum = {}, .blocks = blocks};
    return {};
  }
  if (order.is_whole()) {
    return check_against(is_alone(order) ? read.sums.total() : record.sum);
  }
  *order.sums = {
      pieces_in(order.payload_bytes), order.offset / kPieceBytes, read.sums.sums(), {}, blocks};
  // Only the first range has the header. For the others, the key's name identifies the record.
  if (order.offset > 0) return {};
  order.sums->record_checksum = record.header.payload_checksum;
  return check_against(record.header.payload_checksum);
}

}  // namespace obj::s3
