// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/s3_writer.hh"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "spill/s3/documents.hh"

namespace obj::s3 {
namespace {

// About a millisecond.
constexpr uint64_t kSummedInOneJob = 8 * kPieceBytes;
constexpr uint64_t kPartsMax = 10'000;
constexpr uint64_t kBackoffNsMin = 1'000'000'000;
constexpr uint64_t kBackoffNsMax = 60'000'000'000;

// Tags are {part, lower half of the number}; parts count from 1.
constexpr uint64_t tag_of(SegmentNumber number, uint64_t part) {
  return part << 32 | static_cast<uint32_t>(number);
}

}  // namespace

std::vector<std::span<const std::byte>> S3Writer::Upload::slice(uint64_t begin,
                                                                uint64_t size) const {
  std::vector<std::span<const std::byte>> spans;
  for (const auto part : {std::span(front), payload, std::span(back)}) {
    if (begin >= part.size()) {
      begin -= part.size();
      continue;
    }
    spans.push_back(part.subspan(begin, std::min<uint64_t>(size, part.size() - begin)));
    size -= spans.back().size();
    begin = 0;
    if (size == 0) break;
  }
  return spans;
}

void S3Writer::Upload::sum(uint64_t begin, uint64_t size) {
  sums.sum(begin / kPieceBytes, payload.subspan(begin, size));
  const BlockSums blocks(orders[0].copy, payload.size(), name.number, places[0].offset);
  const auto table = std::span(back).last(table_bytes_of(payload.size()));
  for (uint64_t at = begin; at < begin + size; at += kPieceBytes) {
    const auto piece = payload.subspan(at, std::min(kPieceBytes, payload.size() - at));
    blocks.write(piece, at, &table[BlockSums::entry_at(at)]);
  }
}

S3Writer::~S3Writer() { OBJ_CHECK(uploads_.empty()); }

void S3Writer::write(std::span<const WriteOrder> orders) {
  for (const WriteOrder& order : orders) {
    queued_bytes_ += order.payload.size();
    (order.payload.size() < kAloneMin ? small_ : large_).push_back(order);
  }
}

bool S3Writer::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (retry_ns_ == kForeverNs) retry_ns_ = now_ns + backoff_ns_;
  for (const Failure& each : std::exchange(failed_, {})) {
    completions_->on_written(each.cookie, std::unexpected(each.error));
  }
  while (!small_.empty() && packs_in_flight_ < options_.packs_in_flight_max && may_begin()) {
    start_pack();
  }
  while (!large_.empty() && uploads_.size() - packs_in_flight_ < options_.alone_in_flight_max &&
         may_begin()) {
    start_alone();
  }
  return !failed_.empty();
}

void S3Writer::cancel_waiting() { end_waiting({ErrorCode::kCancelled, 0, "spill: closing"}); }

void S3Writer::end_waiting(const Error& why) {
  for (std::deque<WriteOrder>* const queue : {&small_, &large_}) {
    for (const WriteOrder& order : std::exchange(*queue, {})) {
      queued_bytes_ -= order.payload.size();
      failed_.push_back({order.cookie, why});
    }
  }
}

// 32 bits are used up after weeks at full speed, and begin again then.
SegmentNumber S3Writer::take_number() {
  for (;;) {
    const SegmentNumber number = SegmentNumber{owner_} << 32 | next_number_++;
    if (!keys_.contains(number) && !uploads_.contains(number) && !remover_.is_busy(number)) {
      return number;
    }
  }
}

void S3Writer::start_pack() {
  auto upload = std::make_unique<Upload>();
  std::vector<PackedPayload> payloads;
  uint64_t bytes = 0;
  while (!small_.empty() && payloads.size() < kPackRecordsMax) {
    const WriteOrder& order = small_.front();
    bytes += packed_bytes(order.payload.size()) + encoded_bytes(order.copy.attributes);
    if (bytes > options_.pack_bytes_max && !payloads.empty()) break;
    payloads.push_back({order.copy, order.payload});
    upload->orders.push_back(order);
    small_.pop_front();
  }
  const SegmentNumber number = take_number();
  upload->name = {KeyKind::kPack, number, {}};
  packs_in_flight_++;
  Upload& started = *uploads_.emplace(number, std::move(upload)).first->second;
  client_.byte_jobs().run(
      bytes,
      [&started, number, records = std::move(payloads)] {
        started.front = encode_pack(number, records, started.places);
      },
      [this, &started, number] { send(number, started); });
}

void S3Writer::start_alone() {
  const WriteOrder order = large_.front();
  large_.pop_front();
  const SegmentNumber number = take_number();
  auto upload = std::make_unique<Upload>();
  upload->name = name_for_large(number, order.copy);
  upload->orders = {order};
  const PackedPayload record{order.copy, order.payload};
  upload->front = encode_pack_front(number, {&record, 1}, upload->places);
  upload->payload = order.payload;
  upload->back.resize(upload->places[0].size - sizeof(RecordHeader) - order.payload.size());
  upload->sums = PieceSums((order.payload.size() + kPieceBytes - 1) / kPieceBytes);
  Upload& started = *uploads_.emplace(number, std::move(upload)).first->second;
  const uint64_t size_bytes = order.payload.size();
  started.pending = static_cast<uint32_t>(round_up(size_bytes, kSummedInOneJob) / kSummedInOneJob);
  for (uint64_t at = 0; at < size_bytes; at += kSummedInOneJob) {
    const uint64_t part_bytes = std::min(kSummedInOneJob, size_bytes - at);
    client_.byte_jobs().run(
        part_bytes, [&started, at, part_bytes] { started.sum(at, part_bytes); },
        [this, &started, number] { on_summed(number, started); });
  }
}

void S3Writer::on_summed(SegmentNumber number, Upload& upload) {
  if (--upload.pending > 0) return;
  const auto payload = upload.payload;
  const uint64_t offset = upload.places[0].offset;
  const RecordHeader header = record_header(upload.orders[0].copy, payload.size(),
                                            upload.name.number, offset, upload.sums.total());
  upload.front.resize(offset + sizeof header);
  std::memcpy(upload.front.data() + offset, &header, sizeof header);
  send(number, upload);
}

void S3Writer::send(SegmentNumber number, Upload& upload) {
  S3Request request{.method = "PUT", .key = to_text(upload.name)};
  if (upload.size_bytes() > options_.part_bytes && upload.is_large()) {
    request.method = "POST";
    request.query["uploads"] = "";
  } else {
    request.body = upload.slice(0, upload.size_bytes());
    request.sent_bytes = sent_bytes_;
  }
  upload.pending = 1;
  client_.post(std::move(request), *this, tag_of(number, 0));
}

// All at once: the client bounds what is in flight.
void S3Writer::send_parts(SegmentNumber number, Upload& upload) {
  const uint64_t size_bytes = upload.size_bytes();
  const uint64_t part_bytes =
      std::max(options_.part_bytes, round_up(size_bytes / (kPartsMax - 1) + 1, kPieceBytes));
  const uint64_t parts = (size_bytes + part_bytes - 1) / part_bytes;
  upload.etags.resize(parts);
  upload.pending = static_cast<uint32_t>(parts);
  for (uint64_t part = 0; part < parts; part++) {
    const uint64_t begin = part * part_bytes;
    S3Request request{.method = "PUT", .key = to_text(upload.name)};
    request.query = {{"partNumber", std::to_string(part + 1)}, {"uploadId", upload.upload_id}};
    request.body = upload.slice(begin, part_bytes);
    request.sent_bytes = sent_bytes_;
    upload.parts.push_back(client_.post(std::move(request), *this, tag_of(number, part + 1)));
  }
}

void S3Writer::complete_parts(SegmentNumber number, Upload& upload) {
  S3Request request{.method = "POST", .key = to_text(upload.name)};
  request.query["uploadId"] = upload.upload_id;
  request.text = encode_parts(upload.etags);
  request.is_slow = true;  // it puts them together, and sends blanks meanwhile
  upload.is_completing = true;
  upload.pending = 1;
  client_.post(std::move(request), *this, tag_of(number, 0));
}

// Some servers know an upload no more once it is complete. Was only the answer to that lost, the
// key is there.
void S3Writer::look_whether_it_came(SegmentNumber number, Upload& upload) {
  if (!upload.found.empty()) return;
  upload.found.resize(upload.front.size());
  S3Request request{.method = "GET", .key = to_text(upload.name), .into = {upload.found}};
  request.range = ByteRange{0, upload.found.size()};
  upload.pending = 1;
  client_.post(std::move(request), *this, tag_of(number, 0));
}

SegmentNumber S3Writer::number_of(uint64_t tag) const {
  return SegmentNumber{owner_} << 32 | static_cast<uint32_t>(tag);
}

// A part alone makes no key.
void S3Writer::on_s3_doubt(uint64_t tag) {
  if (tag >> 32 > 0) return;
  const SegmentNumber number = number_of(tag);
  uploads_.at(number)->is_in_doubt = true;
  remover_.expect_late(number);
}

void S3Writer::on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) {
  const SegmentNumber number = number_of(tag);
  const uint64_t part = tag >> 32;
  Upload& upload = *uploads_.at(number);
  upload.pending--;
  if (answer) successes_++;
  if (!answer && !upload.error) {
    upload.error = answer.error();
    for (const uint64_t each : upload.parts) client_.cancel(each);
  }
  if (answer && part > 0) upload.etags[part - 1] = answer->etag;
  if (upload.pending > 0) return;
  if (answer && !upload.found.empty() && upload.found == upload.front) upload.error.reset();
  if (!upload.error) {
    go_on(number, upload, *answer);
  } else if (upload.is_completing && upload.error->code == ErrorCode::kNotFound) {
    look_whether_it_came(number, upload);
  }
  if (upload.pending > 0) return;

  const std::unique_ptr<Upload> ended = std::move(uploads_.at(number));
  uploads_.erase(number);
  if (!ended->is_large()) packs_in_flight_--;
  for (const WriteOrder& order : ended->orders) queued_bytes_ -= order.payload.size();
  ended->error ? fail(*ended) : succeed(*ended);
}

// Posts what comes next, if anything does.
void S3Writer::go_on(SegmentNumber number, Upload& upload, const HttpAnswer& answer) {
  const bool has_parts = upload.is_large() && upload.size_bytes() > options_.part_bytes;
  if (!has_parts || upload.is_completing) return;
  if (!upload.etags.empty()) return complete_parts(number, upload);
  // The client has checked the document.
  upload.upload_id = decode_created_upload(answer.text)->upload_id;
  send_parts(number, upload);
}

void S3Writer::succeed(const Upload& upload) {
  const SegmentNumber number = upload.name.number;
  if (upload.name.kind == KeyKind::kPack) {
    keys_.add_pack(number, upload.places);
  } else {
    keys_.add_alone(upload.name, upload.places[0]);
  }
  failure_.reset();
  backoff_ns_ = 0;
  counts_.commits++;
  for (size_t i = 0; i < upload.orders.size(); i++) {
    counts_.records_written++;
    counts_.bytes_written += upload.places[i].size;
    completions_->on_written(upload.orders[i].cookie, upload.places[i]);
  }
}

void S3Writer::fail(const Upload& upload) {
  const bool may_have_come = upload.is_in_doubt || !upload.upload_id.empty();
  if (may_have_come) remover_.remove_key(upload.name, upload.upload_id);
  if (!failure_) {
    log::error("s3_write_failed", {{"key", to_text(upload.name)}, {"cause", *upload.error}});
  }
  // Those that were in flight together fail together, and count as one.
  if (is_working()) {
    backoff_ns_ = std::clamp(backoff_ns_ * 2, kBackoffNsMin, kBackoffNsMax);
    retry_ns_ = kForeverNs;
  }
  failure_ = upload.error;
  counts_.write_errors++;
  for (const WriteOrder& order : upload.orders) {
    completions_->on_written(order.cookie, std::unexpected(*upload.error));
  }
  end_waiting(*upload.error);
}

}  // namespace obj::s3
