// SPDX-License-Identifier: Apache-2.0
// tests/directory/vacancy_test.cc -- which guests fit where, and the messages that say so.
#include "directory/vacancy.hh"

#include <gtest/gtest.h>

#include <string>

#include "base/fields.hh"
#include "directory/replication_messages.hh"
#include "tests/hex.hh"

namespace obj::replication::vacancy_test {
namespace {

TEST(Vacancy, a_kept_guest_needs_its_share_unless_it_is_rescued) {
  const Vacancy vacancy{.free_bytes = 100, .kept_bytes = 50, .rescue_bytes = 200};
  EXPECT_EQ(fit_of(vacancy, {.bytes = 50, .is_kept = true}), Fit::kFree);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 51, .is_kept = true}), Fit::kNone);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 200, .is_kept = true, .is_rescued = true}), Fit::kDisplacing);
}

TEST(Vacancy, a_guest_displaces_only_what_is_clearly_colder) {
  const Vacancy vacancy{.clean = {.bytes = 10, .age_ns = 900}};
  EXPECT_EQ(fit_of(vacancy, {.bytes = 10, .age_ns = 799}), Fit::kDisplacing);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 10, .age_ns = 800}), Fit::kNone);
  EXPECT_EQ(fit_of(aged(vacancy, 1), {.bytes = 10, .age_ns = 800}), Fit::kDisplacing);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 11}), Fit::kNone);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 10, .has_disk = true}), Fit::kNone);
  EXPECT_EQ(fit_of(aged({}, 1000), {.bytes = 1}), Fit::kNone);
}

TEST(Vacancy, a_cache_object_displaces_no_plain_one) {
  const Vacancy vacancy{.plain = {.bytes = 10, .age_ns = 900}};
  EXPECT_EQ(fit_of(vacancy, {.bytes = 10}), Fit::kDisplacing);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 10, .is_cache = true}), Fit::kNone);
}

template <class Variant>
void expect_golden(const Variant& message, const std::string& golden) {
  EXPECT_EQ(to_hex(encode_message(message).bytes()), golden);
  const auto decoded = decode_batch<Variant>(from_hex(golden));
  EXPECT_EQ(to_hex(encode_message(decoded.value().at(0)).bytes()), golden);
}

TEST(PoolMessages, golden_bytes_of_each) {
  const Vacancy vacancy{1, 2, 3, {4, 5}, {6, 7}};
  const Guest guest{1, 2, true, false, true, false, 3, 4, 5};
  const std::string vacancy_hex =
      "3c000100000000000000020000000000000003000000000000001000040000000000000005000000000000001000"
      "06000000000000000700000000000000";
  const std::string guest_hex =
      "280001000000000000000200000000000000010001000300000000000000040000000000000005000000";
  const std::string id_hex(32, '0');
  expect_golden<ToDirectory>(vacancy, "04" + vacancy_hex);
  expect_golden<ToDirectory>(Offer{{}, 9, guest}, "053e00" + id_hex + "09000000" + guest_hex);
  expect_golden<ToNode>(GuestOrder{{{}, 9, 8, Action::kKeepForRepair, true}, guest},
                        "056a003e00" + id_hex + "0900000008000000000000000101" +
                            "0000000000000000040000000000" + std::string(36, '0') + guest_hex);
  expect_golden<ToNode>(Declined{{}, 9, vacancy, true},
                        "065300" + id_hex + "09000000" + vacancy_hex + "01");
}

TEST(PoolMessages, sizes_and_ages_that_could_overflow_are_refused) {
  for (const ToDirectory& message :
       {ToDirectory(Vacancy{.free_bytes = UINT64_MAX}),
        ToDirectory(Vacancy{.plain = {.age_ns = UINT64_MAX}}),
        ToDirectory(Offer{.id = {}, .guest = {.bytes = UINT64_MAX}})}) {
    EXPECT_FALSE(decode_batch<ToDirectory>(encode_message(message).bytes()));
  }
}

}  // namespace
}  // namespace obj::replication::vacancy_test
