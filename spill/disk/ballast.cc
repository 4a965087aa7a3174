// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/ballast.hh"

#include <cstring>
#include <span>

#include "base/check.hh"
#include "spill/checksum.hh"

namespace obj {
namespace {

constexpr uint64_t kNoiseBytes = uint64_t{1} << 20;
static_assert(Ballast::kBytes % kNoiseBytes == 0, "the file is written in whole pieces");

// Zeros would take no space on a file system that compresses.
void fill_with_noise(std::span<std::byte> bytes) {
  for (uint64_t at = 0; at < bytes.size(); at += sizeof at) {
    const uint64_t noise = spill_checksum(std::as_bytes(std::span(&at, 1)));
    std::memcpy(&bytes[at], &noise, sizeof noise);
  }
}

}  // namespace

// An earlier daemon may have given the file up, so a start does not count on it.
Ballast::Ballast(SegmentFiles& files) : files_(files), name_(ballast_name(files.options.owner)) {
  if (!is_held()) find_holes();
}

void Ballast::take() {
  OBJ_CHECK(!is_held());
  OBJ_CHECK(!is_busy());
  state_ = State::kTaking;
  post_by_name(DiskOrder::Kind::kRemove, kCleared);
}

void Ballast::give_up() { is_unwanted_ = !files_.can_preallocate; }

void Ballast::release() {
  OBJ_CHECK(is_draining());
  is_unwanted_ = false;
  state_ = State::kRemoving;
  find_holes();
  post_by_name(DiskOrder::Kind::kRemove, kRemoved);
}

void Ballast::find_holes() {
  for (auto& [number, segment] : files_.segments) segment.make_unwritten_holes();
}

void Ballast::post_by_name(DiskOrder::Kind kind, Tag tag) {
  DiskOrder order{.kind = kind, .file = files_.directory, .name = name_.c_str()};
  if (kind == DiskOrder::Kind::kCreate) order.opened = &file_;
  files_.work.post(order, *this, tag);
}

// The writes of records that follow meet the same errors, and report them.
void Ballast::on_work_done(uint64_t tag, const Result<void>& result) {
  switch (static_cast<Tag>(tag)) {
    case kCleared: post_by_name(DiskOrder::Kind::kCreate, kCreated); break;
    case kCreated:
      if (!result) {
        state_ = State::kHeld;
        break;
      }
      posted_bytes_ = 0;
      fill_with_noise(noise_.emplace(kNoiseBytes).bytes());
      [[fallthrough]];
    case kWritten: write_or_sync(result.has_value()); break;
    case kSynced:
      files_.io.close_in_background(file_);
      noise_.reset();
      state_ = State::kHeld;
      break;
    case kRemoved: state_ = State::kAbsent; break;
  }
}

void Ballast::write_or_sync(bool may_write) {
  if (!may_write || !noise_ || posted_bytes_ == kBytes) {
    files_.work.post({.kind = DiskOrder::Kind::kSync, .file = file_}, *this, kSynced);
    return;
  }
  const DiskOrder order{.kind = DiskOrder::Kind::kWrite,
                        .file = file_,
                        .offset = posted_bytes_,
                        .size_bytes = kNoiseBytes,
                        .memory = noise_->bytes().data()};
  posted_bytes_ += kNoiseBytes;
  files_.work.post(order, *this, kWritten);
}

}  // namespace obj
