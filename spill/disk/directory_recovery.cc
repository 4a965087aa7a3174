// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/directory_recovery.hh"

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <thread>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "spill/io/aligned_buffer.hh"
#include "spill/block_sums.hh"
#include "spill/checksum.hh"
#include "spill/segment_format.hh"
#include "spill/disk/segment_recovery.hh"

namespace obj {
namespace {

// The writes of a daemon that was killed take less.
constexpr uint64_t kLockQuietNs = 1'000'000'000;
constexpr uint32_t kPagesAtOnce = 256;

class DirectoryRecovery {
 public:
  DirectoryRecovery(SegmentFiles& files, SpillFindings& findings)
      : files_(files), io_(files.io), findings_(findings) {}

  Result<RecoveredDirectory> run() {
    OBJ_TRY(files_.directory, io_.open_directory(files_.options.path));
    const auto read = read_all();
    if (read) return std::move(recovered_);
    files_.close();
    return std::unexpected(read.error());
  }

 private:
  Result<void> read_all() {
    OBJ_TRY(files_.lock, lock());
    OBJ_TRY(recovered_.mark, find_mark());
    OBJ_TRY(std::vector<std::string> names, io_.list(files_.directory));
    std::ranges::sort(names);
    warn_of_other_kind(names);
    for (const std::string& name : names) {
      const auto number = segment_number(name);
      if (!number || !files_.is_own(*number)) continue;
      recovered_.next_number = std::max(recovered_.next_number, static_cast<uint32_t>(*number) + 1);
      if (const auto done = open_segment(*number, name); !done) {
        return std::unexpected(done.error());
      }
    }
    settle();
    if (!files_.can_preallocate) {
      for (auto& [number, segment] : files_.segments) segment.assume_written();
    }
    report();
    return {};
  }

  // Of those that were written there when the directory was not shared, or when it was.
  void warn_of_other_kind(const std::vector<std::string>& names) const {
    const auto is_other = [this](const std::string& name) {
      const auto number = segment_number(name);
      return number && (owner_of(*number) != 0) != files_.options.is_shared;
    };
    const auto segments = std::ranges::count_if(names, is_other);
    if (segments == 0) return;
    log::warn("spill_segments_not_read",
              {{"directory", files_.options.path},
               {"segments", segments},
               {"cause", files_.options.is_shared ? "they were written without ?shared=true"
                                                  : "they were written with ?shared=true"}});
  }

  Result<DiskFile> lock() {
    const std::string name = lock_name(files_.options.owner);
    const uint64_t begin_ns = monotonic_ns();
    const uint64_t until_ns = begin_ns + files_.options.lock_timeout_ns;
    bool is_told = false;
    for (;;) {
      auto locked = io_.lock(files_.directory, name);
      const bool is_taken = !locked && locked.error().code == ErrorCode::kExists;
      if (!is_taken || monotonic_ns() >= until_ns) return locked;
      if (monotonic_ns() - begin_ns > kLockQuietNs && !std::exchange(is_told, true)) {
        log::info("spill_directory_locked",
                  {{"directory", files_.options.path},
                   {"waiting_ms_max", (until_ns - begin_ns) / 1'000'000}});
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
  }

  // By what the first node that came here called it.
  Result<uint32_t> find_mark() {
    if (!files_.options.is_shared) return 0;
    const std::string proposal = to_hex(random_object_id());
    OBJ_TRY(const std::string identity, io_.settle_text(files_.directory, "identity", proposal));
    // Other nodes will be told of records by that name: it must not change with a power loss.
    if (identity == proposal) {
      const DiskOrder order{.kind = DiskOrder::Kind::kSync, .file = files_.directory};
      if (const auto synced = io_.run_now(order); !synced) return std::unexpected(synced.error());
    }
    return store_mark(identity);
  }

  // An error that others would share: without descriptors all that follow would be skipped.
  Result<void> open_segment(SegmentNumber number, const std::string& name) {
    const auto file = io_.open_file(files_.directory, name, DiskIo::Open::kReadWrite);
    if (!file && is_out_of_files(file.error())) return std::unexpected(file.error());
    if (!file) {
      skip(name, file.error());
      return {};
    }
    const auto read = read_segment(number, name, *file);
    if (read) return {};
    io_.close_file(*file);
    // Made, and never used: its header is part of its first commit.
    if (read.error().code == ErrorCode::kNotFound) {
      (void)io_.remove_file(files_.directory, name);
    } else {
      skip(name, read.error());
    }
    return {};
  }

  void skip(const std::string& name, const Error& error) {
    findings_.damaged_segments++;
    recovered_.unread_segments++;
    log::error("spill_segment_skipped",
               {{"directory", files_.options.path},
                {"segment", name},
                {"cause", error},
                {"then",
                 "its records are missing, and objd stores a tombstone for each delete; "
                 "fix the cause or remove the file, and restart objd"}});
  }

  Result<void> read_segment(SegmentNumber number, const std::string& name, DiskFile file) {
    OBJ_TRY(const uint64_t file_bytes, io_.file_bytes(file));
    AlignedBuffer first(kSpillBlock);
    const auto header = read(file, 0, first.bytes());
    const auto told = read_segment_header(number, first.bytes().first(header.value_or(0)));
    const auto known = told ? told : rebuild(number, name, file, file_bytes, first.bytes());
    if (!header && !known) return std::unexpected(header.error());
    const bool has_no_page = !known && known.error().code == ErrorCode::kInvalid;
    if (has_no_page && is_zero(first.bytes())) {
      return std::unexpected(Error{ErrorCode::kNotFound, 0, "segment header: never written"});
    }
    OBJ_TRY(const SegmentShape shape, known);
    if (file_bytes < shape.records_begin()) {
      return std::unexpected(Error{ErrorCode::kInvalid, 0, "segment index: the file ends"});
    }
    IndexReading reading(number, shape, file_bytes);
    OBJ_TRY(const auto unread,
            read_index(file, shape.page_count(), std::bind_front(&IndexReading::read, &reading)));
    RecoveredSegment found = reading.finish(!unread.empty());
    if (!unread.empty()) leave_unread(name, found.segment, unread);
    // A later start may read it, and a longer index than the rebuilt one.
    if (!header) found.segment.close_room();
    if (file_bytes < shape.segment_bytes) {
      (void)allocate(file, shape.segment_bytes);  // else the writes will say so
    }
    if (!allocate(file, shape.records_begin()) && header && unread.empty()) {
      write_blank_pages(found.segment, file, found.is_page_blank);
    }
    const bool is_outdated = !told || told->format != found.segment.shape().format;
    take(name, std::move(found));
    files_.open.emplace(number, file);
    // The header is written anew with the next commit.
    if (is_outdated && header) recovered_.backlog.headers.push_back(number);
    return {};
  }

  bool allocate(DiskFile file, uint64_t size_bytes) {
    if (!files_.can_preallocate) return false;
    const auto done =
        io_.run_now({.kind = DiskOrder::Kind::kAllocate, .file = file, .size_bytes = size_bytes});
    files_.can_preallocate = done || !is_unsupported(done.error());
    return done.has_value();
  }

  // They may be holes. A commit that a full disk refuses one of them would keep all removals from
  // becoming durable, so they stay unused unless they get their space now.
  void write_blank_pages(Segment& segment, DiskFile file, const std::vector<bool>& is_blank) {
    if (std::ranges::find(is_blank, true) == is_blank.end()) return;
    bool is_written = true;
    for (uint32_t page = 0; page < is_blank.size() && is_written;) {
      uint32_t count = 0;
      while (count < kPagesAtOnce && page + count < is_blank.size() && is_blank[page + count]) {
        count++;
      }
      is_written = count == 0 || write_pages(segment, file, page, count);
      page += std::max(count, 1U);
    }
    if (is_written && io_.run_now({.kind = DiskOrder::Kind::kSync, .file = file})) return;
    for (uint32_t page = 0; page < is_blank.size(); page++) {
      if (is_blank[page]) segment.leave_blank_page(page);
    }
  }

  // Gives `take` the pages and the number of the first, some at a time: the index of small objects
  // is half of a segment. Returns those that the disk cannot read; an error: it can read none, or
  // so few that trying each, which may take a disk seconds, would take too long.
  using TakePages = std::function<void(uint32_t first, std::span<const std::byte> pages)>;
  Result<std::vector<uint32_t>> read_index(DiskFile file, uint32_t page_count,
                                           const TakePages& take) {
    constexpr size_t kUnreadMax = 16;
    AlignedBuffer buffer(std::min(page_count, kPagesAtOnce) * kSpillBlock);
    std::vector<uint32_t> unread;
    uint32_t at_once = kPagesAtOnce;
    for (uint32_t page = 0; page < page_count;) {
      const uint32_t count = std::min(at_once, page_count - page);
      const auto pages = buffer.bytes().first(count * kSpillBlock);
      const auto done = read(file, (1 + uint64_t{page}) * kSpillBlock, pages);
      if (!done && count > 1) {
        at_once = 1;
        continue;
      }
      if (!done) unread.push_back(page);
      if (unread.size() > kUnreadMax || unread.size() == page_count) {
        return std::unexpected(done.error());
      }
      if (done) take(page, pages);
      page += count;
      if (page % kPagesAtOnce == 0) at_once = kPagesAtOnce;
    }
    return unread;
  }

  // A later start may be able to read them. So they are not written, nor is anything else where the
  // records may lie that they name.
  void leave_unread(const std::string& name, Segment& segment, const std::vector<uint32_t>& pages) {
    for (const uint32_t page : pages) (void)segment.leave_page(page);
    segment.close_room();
    findings_.unread_pages += pages.size();
    recovered_.unread_segments++;
    log::error("spill_index_unread",
               {{"directory", files_.options.path},
                {"segment", name},
                {"pages", pages.size()},
                {"then",
                 "up to 63 records of each are lost unless the cause is mended before the next "
                 "start; nothing new is written to this segment"}});
  }

  Result<SegmentShape> rebuild(SegmentNumber number, const std::string& name, DiskFile file,
                               uint64_t file_bytes, std::span<const std::byte> header) {
    const uint32_t pages_max =
        std::min(index_pages_max(file_bytes), static_cast<uint32_t>(file_bytes / kSpillBlock));
    uint32_t written_pages = 0;
    const auto note_written = [&](uint32_t first, std::span<const std::byte> pages) {
      for (uint32_t i = 0; i < pages.size() / kSpillBlock; i++) {
        const auto bytes = pages.subspan(i * kSpillBlock, kSpillBlock);
        if (is_index_page(number, first + i, bytes)) written_pages = first + i + 1;
      }
    };
    OBJ_TRY(const auto unread, read_index(file, pages_max, note_written));
    if (!unread.empty()) return std::unexpected(Error{ErrorCode::kSystem, EIO, "segment index"});
    OBJ_TRY(const SegmentShape shape, rebuild_shape(file_bytes, header, written_pages));
    log::warn("spill_header_rebuilt", {{"directory", files_.options.path}, {"segment", name}});
    return shape;
  }

  void take(const std::string& name, RecoveredSegment found) {
    findings_.damaged_entries += found.damaged_entries;
    findings_.lost_records += found.lost_records;
    if (found.damaged_entries + found.repaired_entries + found.lost_records + found.damaged_pages >
        0) {
      log::error("spill_index_damaged", {{"directory", files_.options.path},
                                         {"segment", name},
                                         {"damaged_entries", found.damaged_entries},
                                         {"repaired_entries", found.repaired_entries},
                                         {"damaged_pages", found.damaged_pages},
                                         {"lost_records", found.lost_records}});
    }
    durable_ = std::max(durable_, found.durable_sequence);
    last_ = std::max(last_, found.last_sequence);
    files_.segments.add(std::move(found.segment));
  }

  // Records that the last commits may not have completed: believed if all their bytes are there, or
  // cannot be read now, since most were acknowledged and a restore compares the checksum again.
  // Then pages and bytes are made durable, since what was read may have been in a cache only.
  void settle() {
    for (auto& [number, segment] : files_.segments) {
      std::vector<IndexEntry> doubtful;
      segment.for_each([&](const IndexEntry& entry) {
        if (entry.sequence > durable_) doubtful.push_back(entry);
      });
      std::vector<PendingRemoval> gone;
      for (const IndexEntry& entry : doubtful) {
        const auto whole = is_whole(files_.open.at(number), expected(number, entry));
        if (!whole) note_unread(number, entry, whole.error());
        if (whole.value_or(true)) continue;
        segment.retract(entry.offset());
        gone.push_back({number, entry.offset(), entry.size_bytes(), 0});
      }
      findings_.unfinished_records += gone.size();
      if (doubtful.empty() && !segment.is_dirty()) continue;
      if (make_durable(segment)) {
        for (const PendingRemoval& each : gone) segment.settle(each.offset, each.size_bytes);
      } else {
        // A later commit does it; until then the room is kept.
        std::ranges::copy(gone, std::back_inserter(recovered_.backlog.removals));
      }
    }
    recovered_.backlog.last_sequence = last_;
    recovered_.backlog.durable_sequence = durable_;
  }

  void note_unread(SegmentNumber number, const IndexEntry& entry, const Error& error) {
    findings_.unread.insert(place_of(number, entry));
    log::remind(log::Level::kWarn, "spill_record_not_checked",
                {{"directory", files_.options.path},
                 {"segment", segment_name(number)},
                 {"cause", error},
                 {"then", "it is kept, and checked when it is restored"}},
                files_.options.path);
  }

  bool make_durable(Segment& segment) {
    const DiskFile file = files_.open.at(segment.number());
    const std::vector<uint32_t> pages = segment.take_dirty_pages();
    const bool is_done =
        std::ranges::all_of(pages,
                            [&](uint32_t page) { return write_pages(segment, file, page, 1); }) &&
        io_.run_now({.kind = DiskOrder::Kind::kSync, .file = file});
    if (is_done) return true;
    for (const uint32_t page : pages) segment.touch_page(page);
    log::error("spill_index_not_written",
               {{"directory", files_.options.path}, {"segment", segment_name(segment.number())}});
    return false;
  }

  bool write_pages(const Segment& segment, DiskFile file, uint32_t page, uint32_t count) {
    AlignedBuffer bytes(count * kSpillBlock);
    segment.fill_pages(page, durable_, bytes.bytes());
    DiskOrder order{.kind = DiskOrder::Kind::kWrite, .file = file};
    order.offset = kSpillBlock + page * kSpillBlock;
    order.size_bytes = count * kSpillBlock;
    order.memory = bytes.bytes().data();
    const auto written = io_.run_now(order);
    return written && *written == order.size_bytes;
  }

  // An error: it could not be read.
  Result<bool> is_whole(DiskFile file, const ExpectedRecord& record) {
    const RecordShape shape = shape_of(record.payload_bytes, record.size_bytes);
    const uint64_t begin = record.offset / kSpillBlock * kSpillBlock;
    const uint64_t end = round_up(record.offset + shape.head_bytes, kSpillBlock);
    AlignedBuffer head(end - begin);
    OBJ_TRY(const uint64_t head_bytes, read(file, begin, head.bytes()));
    if (head_bytes < head.bytes().size()) return false;
    const auto bytes = head.bytes().subspan(record.offset - begin, shape.head_bytes);
    if (shape.layout == RecordLayout::kPacked) return check_packed(bytes, record).has_value();
    const auto header = check_header(bytes, record);
    if (!header) return false;
    OBJ_TRY(const uint64_t sum, sum_in_place(file, record, shape, bytes));
    return sum == header->payload_checksum;
  }

  // 0 if the file ends before, which no sum is (but one in 2^64).
  Result<uint64_t> sum_in_place(DiskFile file, const ExpectedRecord& record,
                                const RecordShape& shape, std::span<const std::byte> head) {
    const uint64_t pieces = (shape.body_bytes + kPieceBytes - 1) / kPieceBytes;
    PieceSums sums(pieces + 1);
    AlignedBuffer buffer(std::min(kPieceBytes, shape.body_bytes));
    for (uint64_t i = 0; i < pieces; i++) {
      const uint64_t at = i * kPieceBytes;
      const auto piece = buffer.bytes().first(std::min(kPieceBytes, shape.body_bytes - at));
      OBJ_TRY(const uint64_t done, read(file, record.offset + shape.body_offset() + at, piece));
      if (done < piece.size()) return 0;
      sums.set(i, piece_sum(shape, piece));
    }
    sums.set(pieces, piece_sum(shape, head.subspan(sizeof(RecordHeader), shape.tail_bytes)));
    return sums.total();
  }

  // Up to the end of the file; the rest of `memory` is zero then, and all of it after an error.
  Result<uint64_t> read(DiskFile file, uint64_t offset, std::span<std::byte> memory) {
    const auto done = read_some(file, offset, memory);
    std::ranges::fill(memory.subspan(done.value_or(0)), std::byte{});
    return done;
  }
  Result<uint64_t> read_some(DiskFile file, uint64_t offset, std::span<std::byte> memory) {
    uint64_t done = 0;
    while (done < memory.size()) {
      DiskOrder order{.kind = DiskOrder::Kind::kRead, .file = file};
      order.offset = offset + done;
      order.size_bytes = memory.size() - done;
      order.memory = memory.data() + done;
      OBJ_TRY(const uint64_t now, io_.run_now(order));
      done += now;
      // Direct I/O goes on at blocks only; a part of one is the end of the file.
      if (now == 0 || done % kSpillBlock != 0) break;
    }
    return done;
  }

  SpillPlace place_of(SegmentNumber number, const IndexEntry& entry) const {
    return {files_.store, number, entry.offset(), entry.size_bytes()};
  }

  void report() {
    uint64_t records = 0;
    AttributesRef shared;  // neighbours often have equal ones
    for (const auto& numbered : files_.segments) {
      const Segment& segment = numbered.second;
      segment.for_each([&](const IndexEntry& entry) {
        records++;
        if (AttributesRef own = segment.attributes_of(entry); own != shared)
          shared = std::move(own);
        auto& found = entry.copy == 0 ? findings_.records : findings_.second_copies;
        found.push_back({entry.what(shared), place_of(segment.number(), entry), entry.sequence});
      });
    }
    log::info("spill_directory_open", {{"directory", files_.options.path},
                                       {"segments", files_.segments.count()},
                                       {"records", records},
                                       {"live_bytes", files_.segments.ledger().live_bytes}});
  }

  SegmentFiles& files_;
  DiskIo& io_;
  SpillFindings& findings_;
  RecoveredDirectory recovered_;
  uint64_t durable_ = 0;
  uint64_t last_ = 0;
};

}  // namespace

Result<RecoveredDirectory> recover_directory(SegmentFiles& files, SpillFindings& findings) {
  return DirectoryRecovery(files, findings).run();
}

}  // namespace obj
