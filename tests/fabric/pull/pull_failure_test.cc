// SPDX-License-Identifier: Apache-2.0
// tests/fabric/pull/pull_failure_test.cc -- a failure names what a person needs to know.
#include "fabric/pull/pull_action.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace obj {
namespace {

using testing::HasSubstr;

TEST(PullFailure, names_the_node_and_the_cause) {
  PullFailure failure{.error = {ErrorCode::kDisconnected, 0, "the source died"}, .object = {}};
  failure.node = SourceNode{17, 99};
  const std::string text = to_text(failure);
  EXPECT_THAT(text, HasSubstr("node 17"));
  EXPECT_THAT(text, HasSubstr("disconnected"));
}

}  // namespace
}  // namespace obj
