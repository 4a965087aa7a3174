// SPDX-License-Identifier: Apache-2.0
// fabric/stated_sizes.hh -- compares the sizes that a reader expects with those of the copy.
#pragma once

namespace obj {

// Both arguments have data_bytes and metadata_bytes. An object that can be read has at least one
// byte, so two zeros mean that the reader states no sizes.
template <class Stated, class Actual>
constexpr bool has_stated_sizes(const Stated& stated, const Actual& actual) {
  return (stated.data_bytes == actual.data_bytes &&
          stated.metadata_bytes == actual.metadata_bytes) ||
         (stated.data_bytes == 0 && stated.metadata_bytes == 0);
}

}  // namespace obj
