// SPDX-License-Identifier: Apache-2.0
// base/containers/take_front.hh -- cuts a list into pieces that each fit one message.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>

namespace obj {

// Removes up to `count_max` elements from the front of `rest`, and returns them.
template <typename T>
std::span<T> take_front(std::span<T>& rest, size_t count_max) {
  const std::span<T> front = rest.first(std::min(rest.size(), count_max));
  rest = rest.subspan(front.size());
  return front;
}

}  // namespace obj
