// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/read_window.hh -- the READs of one queue pair: waiting, posted, completed. Pure.
//
// A queue pair completes in the order of posting, so a completion that is signalled stands for all
// before it, and few need one. Which: the last of each batch, so that nothing is left without; and
// the end of an operation whenever signal_works or signal_bytes went out without, so that whoever
// waits for an early read of a long batch hears of it before the last is done.
//
// A check must not start before its operation's data has arrived. A batch therefore has all its
// data first and all its checks last, and one fence on the first check holds back the others too.
// On a device without fences the checks stay here until their data has completed.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "fabric/verbs/device/adapter.hh"

namespace obj::verbs {

// A queue that keeps its largest size, and so stops allocating.
template <class T>
class Ring {
 public:
  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  // Counts from the front. REQUIRES: position < size().
  const T& operator[](size_t position) const { return items_[(first_ + position) & mask_]; }
  const T& front() const { return items_[first_]; }

  void push_back(const T& item) {
    if (size_ == capacity_) grow();
    at(size_++) = item;
  }
  void pop_front() {
    first_ = (first_ + 1) & mask_;
    size_--;
  }
  // Removes the items in [begin, end), and moves those before them.
  void erase(size_t begin, size_t end) {
    for (size_t i = 1; i <= begin; i++) at(end - i) = at(begin - i);
    first_ = (first_ + end - begin) & mask_;
    size_ -= end - begin;
  }
  void clear() { size_ = 0; }

 private:
  T& at(size_t position) { return items_[(first_ + position) & mask_]; }
  void grow() {
    std::vector<T> larger(std::max<size_t>(2 * capacity_, 4));
    for (size_t i = 0; i < size_; i++) larger[i] = at(i);
    items_ = std::move(larger);
    capacity_ = items_.size();
    mask_ = capacity_ - 1;
    first_ = 0;
  }

  std::vector<T> items_;
  size_t capacity_ = 0;  // a power of two, or 0
  size_t mask_ = 0;
  size_t first_ = 0;
  size_t size_ = 0;
};

// What a work belongs to: its user's number.
using OperationIndex = uint32_t;

struct WindowLimits {
  uint32_t works_max = 128;         // posted; at most AdapterFacts::works_max
  uint64_t bytes_max = 8ull << 20;  // posted; one work may exceed it alone
  uint32_t signal_works = 16;
  uint64_t signal_bytes = 256ull << 10;
  // Posted. Each fence idles the queue pair for a round trip, so further reads wait here and then
  // share one. With two, the data of one batch travels beside the checks of the batch before.
  uint32_t fences_max = 2;
  bool has_fences = false;  // as AdapterFacts::has_fences
};

class ReadWindow {
 public:
  // The works of an operation are added in a row: any number of kData, then one of the others.
  enum class Role : uint8_t { kData, kLastData, kCheck };
  struct Work {
    uint64_t remote_address = 0;
    uint32_t key = 0;
    uint32_t size_bytes = 0;
    std::byte* local = nullptr;  // null for a check: the caller of take_batch() gives it one
    const LocalRegion* region = nullptr;
    OperationIndex operation = 0;
    Role role = Role::kLastData;
  };

  // `tag_base`: the upper half of this queue's tags; the lower is a sequence number.
  ReadWindow(const WindowLimits& limits, uint32_t tag_base)
      : limits_(limits), tag_base_(uint64_t{tag_base} << 32) {}

  void add(const Work& work) {
    waiting_.push_back(work);
    bytes_ += work.size_bytes;
  }

  bool can_post() const { return can_take_waiting() || can_post_check(); }
  // Appends what can be posted now, with at most `checks_max` checks. That counts as posted from
  // here on.
  void take_batch(std::vector<ReadWork>& batch, size_t checks_max);

  // This one is done, and so are all before it; appends what was complete with them. A tag that is
  // not posted (of an earlier queue, or a second completion) has no effect.
  void on_done(uint64_t tag, std::vector<OperationIndex>& ended);
  // The operation to which a posted work belongs. Nothing: it is not posted.
  std::optional<OperationIndex> operation_of(uint64_t tag) const {
    const size_t position = position_of(tag);
    if (position >= posted_.size()) return std::nullopt;
    return posted_[position].operation;
  }
  // The queue is destroyed: appends whatever was not complete. Nothing is left.
  void take_all(std::vector<OperationIndex>& ended);
  // This operation and no other, if none of its works was posted yet.
  bool withdraw(OperationIndex operation);

  bool empty() const { return waiting_.empty() && checks_.empty() && posted_.empty(); }
  uint64_t bytes() const { return bytes_; }  // waiting and posted
  uint64_t posted_bytes() const { return posted_bytes_; }

 private:
  struct Posted {
    uint32_t size_bytes;
    OperationIndex operation;
    bool is_last;  // of its operation
    bool is_fenced;
  };
  // A check whose data is posted.
  struct Check {
    Work work;
    uint64_t after;  // all works with a lower sequence number must complete first
  };

  bool can_take_waiting() const {
    return !waiting_.empty() && posted_.size() + checks_.size() < limits_.works_max &&
           fences_ < limits_.fences_max &&
           (posted_.empty() || waiting_.front().role == Role::kCheck ||
            posted_bytes_ + waiting_.front().size_bytes <= limits_.bytes_max);
  }
  bool can_post_check() const {
    return !checks_.empty() && (limits_.has_fences || checks_.front().after <= first_sequence_);
  }
  uint64_t next_sequence() const { return first_sequence_ + posted_.size(); }
  // Where it is in posted_; beyond the end if it is not there.
  size_t position_of(uint64_t tag) const {
    if ((tag & ~uint64_t{UINT32_MAX}) != tag_base_) return SIZE_MAX;
    return static_cast<uint32_t>(tag - first_sequence_);
  }
  void post(const Work& work, bool is_fenced, std::vector<ReadWork>& batch);

  WindowLimits limits_;
  uint64_t tag_base_;
  Ring<Work> waiting_;
  Ring<Check> checks_;
  Ring<Posted> posted_;
  bool is_front_begun_ = false;  // works of the operation at the front of waiting_ are posted
  uint64_t first_sequence_ = 0;  // of posted_.front()
  uint64_t fence_sequence_ = 0;  // of the last work with a fence
  uint32_t fences_ = 0;          // in posted_
  uint64_t bytes_ = 0;
  uint64_t posted_bytes_ = 0;
  uint32_t silent_works_ = 0;  // since the last signal
  uint64_t silent_bytes_ = 0;
};

}  // namespace obj::verbs
