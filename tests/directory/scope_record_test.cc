// SPDX-License-Identifier: Apache-2.0
// tests/directory/scope_record_test.cc -- which ends concern a record, and which bytes are refused.
#include "directory/scope_record.hh"

#include <gtest/gtest.h>

#include <string>

#include "base/attributes.hh"
#include "directory/scope_message.hh"

namespace obj::directory::scope_record_test {
namespace {

TEST(ScopeRecord, an_end_spares_a_later_life_and_a_lasting_setting_that_it_did_not_know) {
  const ScopeRecord record{.id = 1, .born = 10, .lasting = {20, 1}};
  EXPECT_FALSE(record.is_ended_by({.id = 1, .version = 9}));
  EXPECT_TRUE(record.is_ended_by({.id = 1, .version = 30}));
  EXPECT_FALSE(record.is_ended_by({.id = 1, .version = 30, .lasting_seen = 15}));
  EXPECT_TRUE(record.is_ended_by({.id = 1, .version = 30, .lasting_seen = 25}));
}

TEST(ScopeMessage, values_beyond_their_limits_are_malformed) {
  const auto passes = [](const ScopeMessage& message) {
    return decode_batch<ScopeMessage>(encode_message(message).bytes()).has_value();
  };
  const std::string longest(kScopeNameBytesMax, 'x');
  EXPECT_TRUE(passes(ScopeRequest{.id = 1, .name = longest, .grace_ms = kScopeGraceMsMax}));
  EXPECT_FALSE(passes(ScopeRequest{.id = 1, .name = longest + "x"}));
  EXPECT_FALSE(passes(ScopeRequest{.id = 1, .grace_ms = kScopeGraceMsMax + 1}));
  EXPECT_FALSE(passes(ScopeRequest{}));
  EXPECT_FALSE(passes(ScopeRecord{.id = 1, .lasting = {UINT64_MAX, 1}}));
  EXPECT_FALSE(passes(ScopeEnd{.id = 1, .version = UINT64_MAX}));
  EXPECT_FALSE(passes(ScopeUse{}));
}

TEST(ScopeName, an_id_is_no_name) {
  EXPECT_EQ(parse_scope_id(scope_id_text(0xab)), 0xabU);
  EXPECT_FALSE(is_scope_name("id:00000000000000ab"));
  EXPECT_TRUE(is_scope_name("id:00000000000000ag") && is_scope_name("id:7"));
}

}  // namespace
}  // namespace obj::directory::scope_record_test
