// SPDX-License-Identifier: Apache-2.0
// tests/directory/vacancy_test.cc -- which guests fit where, and the messages that say so.
#include "directory/vacancy.hh"

#include <gtest/gtest.h>

#include "base/fields.hh"
#include "directory/replication_messages.hh"

namespace obj::replication::vacancy_test {
namespace {

TEST(Vacancy, a_kept_guest_needs_its_share) {
  const Vacancy vacancy{.free_bytes = 100, .kept_bytes = 50};
  EXPECT_EQ(fit_of(vacancy, {.bytes = 50}), Fit::kFree);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 51}), Fit::kNone);
}

TEST(Vacancy, a_cache_guest_displaces_only_what_is_clearly_colder) {
  const Vacancy vacancy{.clean = {.bytes = 10, .age_ns = 900}};
  EXPECT_EQ(fit_of(vacancy, {.bytes = 10, .age_ns = 799, .is_cache = true}), Fit::kDisplacing);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 10, .age_ns = 800, .is_cache = true}), Fit::kNone);
  EXPECT_EQ(fit_of(aged(vacancy, 1), {.bytes = 10, .age_ns = 800, .is_cache = true}),
            Fit::kDisplacing);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 11, .is_cache = true}), Fit::kNone);
  EXPECT_EQ(fit_of(vacancy, {.bytes = 10, .is_cache = true, .has_disk = true}), Fit::kNone);
  EXPECT_EQ(fit_of(aged({}, 1000), {.bytes = 1, .is_cache = true}), Fit::kNone);
}

TEST(PoolMessages, sizes_and_ages_that_could_overflow_are_refused) {
  for (const ToDirectory& message :
       {ToDirectory(Vacancy{.free_bytes = UINT64_MAX}),
        ToDirectory(Vacancy{.clean = {.age_ns = UINT64_MAX}}),
        ToDirectory(Offer{.id = {}, .guest = {.bytes = UINT64_MAX}})}) {
    EXPECT_FALSE(decode_batch<ToDirectory>(encode_message(message).bytes()));
  }
}

}  // namespace
}  // namespace obj::replication::vacancy_test
