// SPDX-License-Identifier: Apache-2.0
#include "node/storage/file_arrivals.hh"

#include <algorithm>

namespace obj {

void FileArrivals::add(SpillCookie cookie, uint64_t offset, uint64_t size_bytes) {
  wishes_.push_back({cookie, offset, size_bytes});
}

std::optional<SpillCookie> FileArrivals::begin_next() {
  if (wishes_.empty() || copy_) return std::nullopt;
  copy_.emplace(wishes_.front().size_bytes);
  is_read_ = false;
  written_.reset();
  return wishes_.front().cookie;
}

std::optional<FileArrivals::Arrival> FileArrivals::write() {
  // A client has cut the file short, and with it what was written: begin anew once it is mended.
  if (!copy_ || !is_read_ || is_writing_ || is_cut()) return std::nullopt;
  const Wish& wish = wishes_.front();
  if (written_ && mends_seen_ == file_->mends()) return Arrival{wish.cookie, *written_};
  mends_seen_ = file_->mends();
  written_.reset();
  is_writing_ = true;
  writes_->post([this, offset = wish.offset] { write_copy(offset); },
                [this] { is_writing_ = false; });
  return std::nullopt;
}

// A job. A write behind a cut would hide the cut, so it looks for one now and then, and gives up.
void FileArrivals::write_copy(uint64_t offset) {
  constexpr uint64_t kUncheckedBytes = 4 << 20;
  const std::span<const std::byte> bytes = copy_->bytes();
  Result<void> written;
  for (uint64_t at = 0; written && at < bytes.size(); at += kUncheckedBytes) {
    if (is_cut()) return;
    const auto part = bytes.subspan(at, std::min(kUncheckedBytes, bytes.size() - at));
    written = file_->write(offset + at, part);
  }
  written_ = written;
}

void FileArrivals::end(SpillCookie cookie) {
  const auto wish = std::ranges::find(wishes_, cookie, &Wish::cookie);
  if (wish == wishes_.end()) return;
  if (wish == wishes_.begin()) copy_.reset();
  wishes_.erase(wish);
}

}  // namespace obj
