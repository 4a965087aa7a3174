// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/spill_reader.hh"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/check.hh"
#include "spill/block_sums.hh"
#include "spill/checksum.hh"
#include "spill/record_verifier.hh"

namespace obj {
namespace {

// A record in place is two reads. Half of them may have ended and wait for this thread, and the
// disk has work all the same.
constexpr uint32_t kReadDepth = 128;
// A gap between two wanted records that is cheaper to read than to ask for the second apart.
constexpr uint64_t kGapMax = uint64_t{16} << 10;
constexpr uint64_t kRunBytesMax = uint64_t{256} << 10;

// Tags are {piece, index of the read}; the piece of a head or a run is none.
constexpr uint64_t kNoPiece = INT32_MAX;
// Those of openings are greater, which no piece number reaches.
constexpr uint64_t kOpeningFirst = uint64_t{1} << 63;
constexpr uint64_t tag_of(uint64_t index, uint64_t piece) { return piece << 32 | index; }

Error no_such_segment() { return {ErrorCode::kNotFound, ENOENT, "no such segment"}; }

ExpectedRecord expected_of(const RangeOrder& order) {
  return {order.place.segment, order.place.offset, order.place.size, order.copy,
          order.payload_bytes};
}

uint64_t first_block(const SpillPlace& place) { return place.offset / kSpillBlock * kSpillBlock; }
uint64_t end_block(const SpillPlace& place) {
  return round_up(place.offset + place.size, kSpillBlock);
}

// Whether a record of this payload can have that place at all: a place may come from another node.
bool is_possible(const RangeOrder& order) {
  const SpillPlace& place = order.place;
  constexpr uint64_t kEndMax = kRecordAlign * UINT32_MAX;
  if (place.offset % kRecordAlign != 0 || place.size % kRecordAlign != 0) return false;
  if (place.offset > kEndMax || place.size > kEndMax - place.offset) return false;
  const RecordShape shape = shape_of(order.payload_bytes, place.size);
  if (shape.layout == RecordLayout::kInPlace) return place.offset % kSpillBlock == 0;
  return order.is_whole() && !order.is_exposed && place.size >= sizeof(RecordHeader) &&
         place.size <= kFusedBytesMax;
}

// Block sums are tied to their record, so a range of blocks needs the head only for the tail.
bool needs_head(const RangeOrder& order) { return has_pieces(order) || order.is_last(); }

}  // namespace

SpillReader::~SpillReader() { OBJ_CHECK(reads_.size() == free_.size()); }

void SpillReader::restore(std::span<const RestoreOrder> orders) {
  for (const RestoreOrder& order : orders) add_job(RangeOrder::whole(order));
}

void SpillReader::read_ranges(std::span<const RangeOrder> orders) {
  for (const RangeOrder& order : orders) add_job(order);
}

void SpillReader::add_job(const RangeOrder& order) {
  const bool is_small = order.is_whole() && order.payload_bytes < kInPlaceMin;
  OBJ_CHECK(is_small || reinterpret_cast<uintptr_t>(order.destination.data()) % kSpillBlock == 0);
  OBJ_CHECK(is_aligned(order, kSpillBlock));
  Job job{order};
  if (const auto second = order.prefers_second ? twins_.find(order.place) : std::nullopt) {
    job.order.place = *second;
    job.is_second = true;
  }
  wait(job);
}

void SpillReader::wait(const Job& job) {
  const SpillPlace& place = job.order.place;
  lanes_[place.store].waiting.emplace(Position{place.segment, place.offset}, job);
}

size_t SpillReader::waiting() const {
  size_t sum = 0;
  for (const auto& [store, lane] : lanes_) sum += lane.waiting.size();
  return sum;
}

void SpillReader::follow(const SpillPlace& from, const SpillPlace& to) {
  const Position position{from.segment, from.offset};
  Waiting& waiting = lanes_[from.store].waiting;
  for (auto at = waiting.find(position); at != waiting.end(); at = waiting.find(position)) {
    Job job = at->second;
    waiting.erase(at);
    job.order.place = to;
    wait(job);
  }
}

bool SpillReader::is_reading(uint16_t store) const {
  return std::ranges::any_of(
             reads_, [&](const auto& read) { return read != nullptr && read->store == store; }) ||
         std::ranges::any_of(openings_,
                             [&](const auto& each) { return each.second.store == store; });
}

bool SpillReader::step() {
  for (auto& [tag, opening] : openings_) {
    if (!is_silent(opening.store)) continue;
    for (const Job& job : std::exchange(opening.jobs, {})) wait(job);
  }
  for (auto& [store, lane] : lanes_) {
    while (may_post(store)) {
      if (lane.unposted) {
        post_pieces(lane);
      } else if (lane.waiting.empty() || !post_next(lane)) {
        break;
      }
    }
  }
  // In the same step, since the next one may begin with the loss of the directory, and of what is
  // known of other copies.
  const std::vector<Ended> ended = std::exchange(ended_, {});
  for (const Ended& each : ended) tell(each.job, each.result);
  return !ended.empty();
}

bool SpillReader::is_silent(uint16_t store) const {
  return store < directories_.size() && directories_[store] != nullptr &&
         directories_[store]->is_silent();
}

// What is for a directory that is silent, or not there, ends at once.
bool SpillReader::may_post(uint16_t store) const {
  return store >= directories_.size() || directories_[store] == nullptr || is_silent(store) ||
         directories_[store]->work().reads_in_flight() < kReadDepth;
}

void SpillReader::cancel_waiting() {
  for (auto& [store, lane] : lanes_) {
    for (const auto& [position, job] : std::exchange(lane.waiting, {})) {
      ended_.push_back({job, std::unexpected(Error{ErrorCode::kCancelled, 0, "restore: closing"})});
    }
  }
}

// False if there is no staging now.
bool SpillReader::post_next(Lane& lane) {
  auto at = lane.waiting.lower_bound(lane.next);
  if (at == lane.waiting.end()) at = lane.waiting.begin();
  const RangeOrder& order = at->second.order;
  const auto file = admit(order);
  if (!file || !*file) {
    const Job job = at->second;
    lane.waiting.erase(at);
    file ? open_for(job) : ended_.push_back({job, std::unexpected(file.error())});
    return true;
  }
  const RecordShape shape = shape_of(order.payload_bytes, order.place.size);
  return shape.layout == RecordLayout::kPacked ? start_packed(lane, at, **file)
                                               : start_in_place(lane, at, **file);
}

void SpillReader::open_for(const Job& job) {
  const SpillPlace& place = job.order.place;
  const auto known = std::ranges::find_if(openings_, [&](const auto& each) {
    return each.second.store == place.store && each.second.segment == place.segment;
  });
  if (known != openings_.end()) return known->second.jobs.push_back(job);
  const uint64_t tag = kOpeningFirst + next_opening_++;
  Opening& opening = openings_[tag];
  opening = {place.store, place.segment, segment_name(place.segment), 0, {job}};
  DiskOrder order{.kind = DiskOrder::Kind::kOpen};
  order.file = directories_[place.store]->directory();
  order.name = opening.name.c_str();
  order.opened = &opening.file;
  directories_[place.store]->work().post(order, *this, tag);
}

void SpillReader::on_opened(uint64_t tag, const Result<void>& result) {
  const Opening opening = openings_.extract(tag).mapped();
  if (result) directories_[opening.store]->opened(opening.segment, opening.file);
  for (const Job& job : opening.jobs) {
    if (result) {
      wait(job);
    } else if (result.error().system_errno == ENOENT) {
      ended_.push_back({job, std::unexpected(no_such_segment())});
    } else {
      ended_.push_back({job, std::unexpected(result.error())});
    }
  }
}

// Nothing: the file must be opened first. kNotFound, kTimeout.
Result<std::optional<DiskFile>> SpillReader::admit(const RangeOrder& order) const {
  const SpillPlace& place = order.place;
  if (place.store >= directories_.size() || directories_[place.store] == nullptr ||
      !is_possible(order)) {
    return std::unexpected(Error{ErrorCode::kNotFound, 0, "restore: no such place"});
  }
  SpillDirectory& directory = *directories_[place.store];
  // It is let go once nobody reads from it; its files could be read for as long as that takes.
  if (directory.is_gone()) {
    return std::unexpected(Error{ErrorCode::kNotFound, ENOENT, "restore: directory removed"});
  }
  if (directory.is_silent()) return std::unexpected(*directory.failure());
  if (directory.is_own(place.segment)) {
    const IndexEntry* const entry = directory.find(place.segment, place.offset);
    if (entry == nullptr || !is_same_put(entry->what(), order.copy) ||
        entry->size_bytes() != place.size || entry->payload_bytes() != order.payload_bytes) {
      return std::unexpected(Error{ErrorCode::kNotFound, 0, "restore: no such record"});
    }
  }
  return directory.file_for_read(place.segment);
}

// Keeps the room of the record as it is; the order is the read's from now on.
void SpillReader::take(Lane& lane, Waiting::iterator at, Read& read) {
  const SpillPlace& place = at->second.order.place;
  SpillDirectory& directory = *directories_[place.store];
  directory.pin(place.segment, place.offset, place.size);
  lane.next = at->first;
  read.jobs.push_back(at->second);
  lane.waiting.erase(at);
}

bool SpillReader::start_packed(Lane& lane, Waiting::iterator first, DiskFile file) {
  const SpillPlace place = first->second.order.place;
  const uint64_t begin = first_block(place);
  uint64_t end = end_block(place);
  std::vector<Waiting::iterator> run{first};
  for (auto at = std::next(first); at != lane.waiting.end() && !first->second.is_alone; ++at) {
    const RangeOrder& order = at->second.order;
    if (order.place.segment != place.segment) break;
    if (at->second.is_alone || !admit(order)) break;
    const RecordShape shape = shape_of(order.payload_bytes, order.place.size);
    if (shape.layout != RecordLayout::kPacked) break;
    if (first_block(order.place) > end + kGapMax) break;
    if (end_block(order.place) - begin > kRunBytesMax) break;
    end = std::max(end, end_block(order.place));
    run.push_back(at);
  }
  const auto staged = directories_[place.store]->staging().take(end - begin);
  if (staged.empty()) return false;
  auto read = std::make_unique<Read>();
  read->store = place.store;
  read->file = file;
  read->begin = begin;
  read->staged = staged;
  read->is_posted = true;
  for (const auto at : run) take(lane, at, *read);
  const uint64_t index = add(std::move(read));
  post_read(tag_of(index, kNoPiece), *reads_[index], begin, staged);
  return true;
}

bool SpillReader::start_in_place(Lane& lane, Waiting::iterator at, DiskFile file) {
  const RangeOrder& order = at->second.order;
  const RecordShape shape = shape_of(order.payload_bytes, order.place.size);
  uint64_t table_begin = 0;
  uint64_t table_end = 0;
  if (shape.has_block_sums() && (!order.is_whole() || order.is_exposed)) {
    const uint64_t end = round_up(order.offset + order.destination.size(), kSpillBlock);
    table_begin = BlockSums::entry_at(order.offset) / kSpillBlock * kSpillBlock;
    table_end = round_up(BlockSums::entry_at(end), kSpillBlock);
  }
  const auto staged =
      directories_[order.place.store]->staging().take(shape.head_bytes + table_end - table_begin);
  if (staged.empty()) return false;
  auto read = std::make_unique<Read>();
  read->store = order.place.store;
  read->file = file;
  read->begin = order.place.offset;
  read->staged = staged;
  read->is_in_place = true;
  read->shape = shape;
  read->body =
      order.destination.first(order.destination.size() - (order.is_last() ? shape.tail_bytes : 0));
  read->sums = PieceSums(pieces_in(read->body.size()) + (order.is_last() ? 1 : 0));
  read->table = staged.subspan(shape.head_bytes);
  read->table_begin = table_begin;
  const bool reads_head = needs_head(order);
  take(lane, at, *read);
  const uint64_t index = add(std::move(read));
  const Read& begun = *reads_[index];
  const uint64_t tag = tag_of(index, kNoPiece);
  if (reads_head) post_read(tag, begun, begun.begin, staged.first(shape.head_bytes));
  if (!begun.table.empty()) {
    post_read(tag, begun, begun.begin + shape.head_bytes + table_begin, begun.table);
  }
  lane.unposted = index;
  post_pieces(lane);
  return true;
}

void SpillReader::post_pieces(Lane& lane) {
  const uint64_t index = *lane.unposted;
  Read& read = *reads_[index];
  const uint64_t body_bytes = read.body.size();
  const uint64_t begin = read.begin + read.shape.body_offset() + read.jobs[0].order.offset;
  if (is_silent(read.store) && !read.error) read.error = directories_[read.store]->failure();
  while (!read.error && read.next_piece * kPieceBytes < body_bytes) {
    if (!may_post(read.store)) return;
    const uint64_t at = read.next_piece * kPieceBytes;
    post_read(tag_of(index, read.next_piece++), read, begin + at,
              read.body.subspan(at, std::min(kPieceBytes, body_bytes - at)));
  }
  lane.unposted.reset();
  read.is_posted = true;
  if (read.pending == 0) verify(index);
}

void SpillReader::post_read(uint64_t tag, const Read& read, uint64_t offset,
                            std::span<std::byte> memory) {
  DiskOrder order{.kind = DiskOrder::Kind::kRead, .file = read.file};
  order.offset = offset;
  order.size_bytes = memory.size();
  order.memory = memory.data();
  reads_[static_cast<uint32_t>(tag)]->pending++;
  directories_[read.store]->work().post(order, *this, tag);
}

uint64_t SpillReader::add(std::unique_ptr<Read> read) {
  if (free_.empty()) {
    reads_.push_back(std::move(read));
    return reads_.size() - 1;
  }
  const uint64_t index = free_.back();
  free_.pop_back();
  reads_[index] = std::move(read);
  return index;
}

void SpillReader::on_work_done(uint64_t tag, const Result<void>& result) {
  if (tag >= kOpeningFirst) return on_opened(tag, result);
  const uint64_t index = static_cast<uint32_t>(tag);
  const uint64_t piece = tag >> 32;
  Read& read = *reads_[index];
  if (!result && !read.error) read.error = result.error();
  if (piece == kNoPiece || read.error || !read.table.empty()) return on_part_done(index);
  const uint64_t at = piece * kPieceBytes;
  const auto bytes = read.body.subspan(at, std::min(kPieceBytes, read.body.size() - at));
  jobs_.run(
      bytes.size(), [&read, piece, bytes] { read.sums.set(piece, piece_sum(read.shape, bytes)); },
      [this, index] { on_part_done(index); });
}

void SpillReader::on_part_done(uint64_t index) {
  Read& read = *reads_[index];
  if (--read.pending == 0 && read.is_posted) verify(index);
}

// All bytes are there, and the pieces of a body without a table are summed.
void SpillReader::verify(uint64_t index) {
  Read& read = *reads_[index];
  if (read.error) return end(index);
  uint64_t cost_bytes = 0;
  for (const Job& job : read.jobs) {
    const RangeOrder& order = job.order;
    const bool is_raw = is_raw_size(order.payload_bytes, order.place.size);
    cost_bytes += order.destination.size() * (is_raw ? 1 : TierJobs::kSlowWeight);
  }
  const auto check_all = [&read] {
    for (const Job& job : read.jobs) {
      read.results.push_back(read.is_in_place ? finish_in_place(read) : unpack(read, job.order));
    }
  };
  const bool is_summed = read.is_in_place && read.table.empty();
  jobs_.run(is_summed ? 0 : cost_bytes, check_all, [this, index] { end(index); });
}

void SpillReader::end(uint64_t index) {
  const std::unique_ptr<Read> read = std::move(reads_[index]);
  free_.push_back(index);
  SpillDirectory& directory = *directories_[read->store];
  for (size_t i = 0; i < read->jobs.size(); i++) {
    Job& job = read->jobs[i];
    directory.unpin(job.order.place.segment, job.order.place.offset, job.order.place.size);
    if (!read->error) {
      ended_.push_back({job, read->results[i]});
    } else if (read->jobs.size() == 1) {
      ended_.push_back({job, std::unexpected(*read->error)});
    } else {
      // One bad block, or the end of the file, must not cost its neighbours.
      job.is_alone = true;
      wait(job);
    }
  }
  directory.staging().give_back(read->staged);
  for (const Ended& each : std::exchange(ended_, {})) tell(each.job, each.result);
}

Result<void> SpillReader::unpack(const Read& read, const RangeOrder& order) {
  const auto bytes = read.staged.subspan(order.place.offset - read.begin, order.place.size);
  prefetch(order.destination);
  OBJ_TRY(const PackedRecord record, check_packed(bytes, expected_of(order)));
  return Compression::of_this_thread().decompress(record.header.codec, record.stored,
                                                  order.destination);
}

Result<void> SpillReader::finish_in_place(Read& read) {
  const RangeOrder& order = read.jobs[0].order;
  if (order.is_last()) {
    const auto tail = read.staged.subspan(sizeof(RecordHeader), read.shape.tail_bytes);
    read.sums.set(read.next_piece, piece_sum(read.shape, tail));
    std::memcpy(order.destination.data() + read.body.size(), tail.data(), tail.size());
  }
  const RangeSums::Blocks blocks = check_blocks(read);
  if (!has_pieces(order)) {
    // A second copy may be an older record, which has no block sums.
    const bool is_intact = blocks == RangeSums::Blocks::kIntact;
    *order.sums = {.sums = {},
                   .record_checksum = {},
                   .blocks = is_intact ? blocks : RangeSums::Blocks::kDiffer};
    return {};
  }
  OBJ_TRY(const RecordHeader header, check_header(read.staged, expected_of(order)));
  if (!order.is_whole()) {
    *order.sums = {.piece_count = pieces_in(read.shape.body_bytes) + 1,
                   .first_piece = order.offset / kPieceBytes,
                   .sums = read.sums.sums(),
                   .record_checksum = header.payload_checksum,
                   .blocks = blocks};
  } else if (read.sums.total() != header.payload_checksum) {
    return std::unexpected(damaged_payload());
  }
  return {};
}

// Also sums the pieces of the body, which had to wait for the table.
RangeSums::Blocks SpillReader::check_blocks(Read& read) {
  if (read.table.empty()) return RangeSums::Blocks::kUnchecked;
  const RangeOrder& order = read.jobs[0].order;
  const std::byte* const entries =
      read.table.data() + (BlockSums::entry_at(order.offset) - read.table_begin);
  const uint64_t body_bytes = read.body.size();
  const bool is_intact =
      has_intact_blocks(order, 0, body_bytes, entries, &read.sums) &&
      has_intact_blocks(order, body_bytes, order.destination.size() - body_bytes, entries);
  return is_intact ? RangeSums::Blocks::kIntact : RangeSums::Blocks::kDiffer;
}

void SpillReader::tell(const Job& job, const Result<void>& result) {
  const RangeOrder& order = job.order;
  const uint16_t store = order.place.store;
  const bool counts = !result || (order.is_last() && is_aligned(order));  // a record counts once
  if (counts && store < directories_.size() && directories_[store] != nullptr) {
    directories_[store]->on_restored(result, order.place.size);
  }
  const auto second = result || job.is_second ? std::nullopt : twins_.find(order.place);
  if (second && result.error().code != ErrorCode::kCancelled) {
    Job again{job};
    again.order.place = *second;
    again.is_second = true;
    return wait(again);
  }
  completions_->on_restored(order.cookie, result);
}

}  // namespace obj
