// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/ring.hh -- a queue that keeps its largest size, and so stops allocating.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

namespace obj::verbs {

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

}  // namespace obj::verbs
