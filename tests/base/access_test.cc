// SPDX-License-Identifier: Apache-2.0
// tests/base/access_test.cc -- the rule for owners, and the bytes in which owners travel.
#include "base/access.hh"

#include <gtest/gtest.h>

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "base/attributes.hh"
#include "base/fields.hh"
#include "tests/hex.hh"

namespace obj::access_test {
namespace {

constexpr UserId kDaemon = 500;
constexpr UserId kAlice = 1001;
constexpr UserId kBob = 1002;
constexpr AccessPolicy kForAll{.daemon_user = kDaemon};
constexpr AccessPolicy kForOwners{.is_for_owners = true, .daemon_user = kDaemon};

TEST(Access, lets_a_user_change_only_what_is_theirs_or_nobodys) {
  const Access alice(kForOwners, kAlice);
  EXPECT_TRUE(alice.may_change(kAlice));
  EXPECT_TRUE(alice.may_change(kNoUser));
  for (const UserId owner : {kBob, kDaemon, UserId{0}}) EXPECT_FALSE(alice.may_change(owner));
  EXPECT_FALSE(alice.may_administer());
}

TEST(Access, lets_administrators_and_everybody_by_default_do_everything) {
  for (const Access access : {Access(), Access(kForOwners, 0), Access(kForOwners, kDaemon),
                              Access(kForOwners, kAlice, true), Access(kForAll, kAlice)}) {
    EXPECT_TRUE(access.may_change(kBob));
    EXPECT_TRUE(access.may_administer());
  }
}

TEST(Access, spares_only_the_daemons_plain_puts_their_owner_and_only_by_default) {
  EXPECT_FALSE(Access(kForAll, kDaemon).owns_plain_puts());
  EXPECT_TRUE(Access(kForAll, kAlice).owns_plain_puts());
  EXPECT_TRUE(Access(kForOwners, kDaemon).owns_plain_puts());
}

TEST(Access, golden_bytes) {
  const auto golden = from_hex("0500 e9030000 01");
  EXPECT_EQ(to_hex(encode_record(Access(kForOwners, kAlice)).bytes()), to_hex(golden));
  const Access read = decode_record<Access>(golden).value_or(Access());
  EXPECT_TRUE(read.may_change(kAlice));
  EXPECT_FALSE(read.may_change(kBob));
}

const std::string kFixed = "0000000000000000 0000000000000000";

TEST(Owner, golden_bytes_in_the_attributes) {
  const auto golden = from_hex("01 00 01 08" + kFixed + "8100 0204e9030000 61");
  const AttributesRef read = decode_attributes(golden).value_or(AttributesRef());
  EXPECT_EQ(read->owner, kAlice);
  EXPECT_EQ(read->name, "a");
  ByteWriter out;
  encode_attributes(read, out);
  EXPECT_EQ(to_hex(out.bytes()), to_hex(golden));
}

TEST(Owner, that_a_client_names_is_replaced) {
  const auto forged = from_hex("00 00 01 06" + kFixed + "0204e9030000");
  EXPECT_EQ(decode_attributes(forged, kBob).value_or(AttributesRef())->owner, kBob);
}

TEST(Owner, is_refused_if_malformed_or_without_room) {
  for (const char* const extension : {"0204ffffffff", "8204e9030000", "0200 0502 0000"}) {
    EXPECT_FALSE(decode_attributes(from_hex("00 00 01 06" + kFixed + extension))) << extension;
  }
  const auto full = from_hex("00 00 01 6c" + kFixed + "7f6a" + std::string(size_t{2} * 0x6a, '0'));
  EXPECT_TRUE(decode_attributes(full));
  EXPECT_FALSE(decode_attributes(full, kBob));
}

TEST(Owner, of_plain_puts_takes_one_allocation_for_each_user) {
  const AttributesRef first = AttributesRef::of_owner(kAlice);
  const auto second = decode_attributes(from_hex("00 00 01 06" + kFixed + "0204e9030000"));
  EXPECT_EQ(&*first, &*second.value_or(AttributesRef()));
  for (UserId user = 0; user < 1000; user++) EXPECT_EQ(AttributesRef::of_owner(user)->owner, user);
}

}  // namespace
}  // namespace obj::access_test
