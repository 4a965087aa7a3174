// SPDX-License-Identifier: Apache-2.0
// tests/base/message_copy_test.cc -- every size and alignment copies its bytes and no others.
#include "base/cpu/message_copy.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace obj::message_copy_test {
namespace {

TEST(MessageCopy, copies_exactly_its_bytes) {
  std::vector<std::byte> source(1700);
  for (size_t i = 0; i < source.size(); i++) source[i] = static_cast<std::byte>(1 + i % 251);
  for (size_t size = 0; size <= 1600; size++) {
    const size_t from = size % 33;
    const size_t to = size % 7;
    std::vector<std::byte> expected(source.size());
    std::copy_n(source.data() + from, size, expected.data() + to);
    std::vector<std::byte> copy(source.size());
    message_copy(copy.data() + to, source.data() + from, size);
    ASSERT_TRUE(copy == expected) << size << " bytes";
  }
}

}  // namespace
}  // namespace obj::message_copy_test
