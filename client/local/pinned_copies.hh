// SPDX-License-Identifier: Apache-2.0
// client/local/pinned_copies.hh -- collects the copies of a large read of local objects, so that
// several threads can make them together.
#pragma once

#include <obj/obj.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "client/local/copy_threads.hh"
#include "client/local/local_reader.hh"

namespace obj::client {

// Each object stays pinned until its bytes are copied, at the latest by the destructor.
//
// Lifetime: `reader` must outlive it.
// Threads:  one.
class PinnedCopies {
 public:
  // `pins_max` is the client's, whose other threads need pins too. Only this allocates.
  PinnedCopies(LocalReader& reader, size_t copies_max, uint32_t pins_max)
      : reader_(reader), views_max_(std::clamp<size_t>(pins_max / 4, 1, kViewsMax)) {
    parts_.reserve(copies_max);
    views_.reserve(std::min(copies_max, views_max_));
  }
  PinnedCopies(const PinnedCopies&) = delete;
  PinnedCopies& operator=(const PinnedCopies&) = delete;
  ~PinnedCopies() { flush(); }

  // As LocalReader's, which notes no use. It gives up its own pins if the client has no other.
  LocalReader::Attempt try_view(const ObjectId& id, obj_view& view) {
    while (true) {
      const auto attempt = reader_.try_view<false>(id, view);
      if (attempt != LocalReader::Attempt::kNoCell || views_.empty()) return attempt;
      flush();
    }
  }
  // REQUIRES: release_later() follows, with the view in which the source lies.
  void add(const obj_copy_part& part) {
    parts_.push_back(part);
    size_bytes_ += part.size_bytes;
  }
  void release_later(const obj_view& view) {
    views_.push_back(view);
    if (views_.size() == views_max_ || size_bytes_ >= kBytesMax) flush();
  }

 private:
  void flush() {
    copy_parts(parts_, true);
    for (obj_view& view : views_) reader_.release(view);
    parts_.clear();
    views_.clear();
    size_bytes_ = 0;
  }

  // Objects of 8 KiB still add up to a copy that is worth threads.
  static constexpr size_t kViewsMax = kThreadedCopyMinBytes / (8 << 10);
  // objd can neither evict nor move what is pinned, and more would hardly save starts of threads.
  static constexpr uint64_t kBytesMax = 64 << 20;

  LocalReader& reader_;
  const size_t views_max_;
  std::vector<obj_copy_part> parts_;
  std::vector<obj_view> views_;
  uint64_t size_bytes_ = 0;
};

}  // namespace obj::client
