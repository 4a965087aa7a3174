// SPDX-License-Identifier: Apache-2.0
// base/containers/spares.hh -- keeps objects for reuse, so that a steady stream of them allocates
// nothing.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

namespace obj {

// An object comes back as it was given, with the capacity of its vectors. The caller resets it.
template <class T, size_t kCountMax>
class Spares {
 public:
  std::unique_ptr<T> take() {
    if (spares_.empty()) return std::make_unique<T>();
    std::unique_ptr<T> spare = std::move(spares_.back());
    spares_.pop_back();
    return spare;
  }

  void give(std::unique_ptr<T> spare) {
    if (spares_.size() < kCountMax) spares_.push_back(std::move(spare));
  }

 private:
  std::vector<std::unique_ptr<T>> spares_;
};

}  // namespace obj
