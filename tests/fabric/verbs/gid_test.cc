// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/gid.hh"

#include <gtest/gtest.h>

namespace obj::verbs {
namespace {

Gid gid(std::initializer_list<int> front, std::initializer_list<int> back = {}) {
  Gid result{};
  size_t i = 0;
  for (const int byte : front) result[i++] = static_cast<uint8_t>(byte);
  i = result.size() - back.size();
  for (const int byte : back) result[i++] = static_cast<uint8_t>(byte);
  return result;
}

const Gid kLinkLocal = gid({0xfe, 0x80}, {1});
const Gid kGlobal = gid({0x20, 1, 0xd, 0xb8}, {1});
const Gid kIpv4 = *gid_of_address("10.99.0.1");
const Gid kOtherIpv4 = *gid_of_address("192.168.7.1");

TEST(Gid, of_another_namespace_gives_way_to_the_nearest_own_one_of_its_kind) {
  const Gid partner = *gid_of_address("192.168.7.9");
  std::vector<GidEntry> gids{{*gid_of_address("192.168.7.8"), GidKind::kRoceV2Ipv4, 3, true},
                             {partner, GidKind::kRoceV1, 4}};
  const auto index_for = [&](uint32_t index) { return own_gid_for(gids, index, partner)->index; };
  EXPECT_EQ(index_for(3), 3U) << "a container without an address of its own may use the host's";
  gids.push_back({kIpv4, GidKind::kRoceV2Ipv4, 5});
  gids.push_back({kOtherIpv4, GidKind::kRoceV2Ipv4, 7});
  EXPECT_EQ(index_for(3), 7U);
  EXPECT_EQ(index_for(5), 5U);
  EXPECT_FALSE(own_gid_for(gids, 6, partner));
}

TEST(Gid, says_of_which_kind_an_entry_is) {
  EXPECT_EQ(kind_of(Gid{}, GidTable::kRoceV2), std::nullopt);
  EXPECT_EQ(kind_of(kIpv4, GidTable::kRoceV2), GidKind::kRoceV2Ipv4);
  EXPECT_EQ(kind_of(kIpv4, GidTable::kRoceV1), GidKind::kRoceV1);
  EXPECT_EQ(kind_of(kGlobal, GidTable::kRoceV2), GidKind::kRoceV2Ipv6);
  EXPECT_EQ(kind_of(kLinkLocal, GidTable::kRoceV2), GidKind::kRoceV2LinkLocal);
  EXPECT_EQ(kind_of(kLinkLocal, GidTable::kInfiniband), GidKind::kInfiniband);
}

TEST(Gid, is_written_as_the_address_that_it_is) {
  EXPECT_EQ(to_text(kIpv4), "10.99.0.1");
  EXPECT_EQ(to_text(kGlobal), "2001:db8::1");
  EXPECT_EQ(gid_of_address("storage7"), std::nullopt);
  EXPECT_EQ(gid_of_address("10.99.0.1"), kIpv4);
  EXPECT_EQ(gid_of_address("[2001:db8::1]"), kGlobal);
  EXPECT_EQ(gid_of_address("2001:db8::1"), kGlobal);
}

// As a port with two IPv4 addresses lists them: each as version 1 and 2, link-local first.
std::vector<GidEntry> table() {
  return {{kLinkLocal, GidKind::kRoceV1, 0}, {kLinkLocal, GidKind::kRoceV2LinkLocal, 1},
          {kIpv4, GidKind::kRoceV1, 2},      {kIpv4, GidKind::kRoceV2Ipv4, 3},
          {kGlobal, GidKind::kRoceV1, 4},    {kGlobal, GidKind::kRoceV2Ipv6, 5},
          {kOtherIpv4, GidKind::kRoceV1, 6}, {kOtherIpv4, GidKind::kRoceV2Ipv4, 7}};
}

std::vector<uint32_t> indexes(const std::vector<GidEntry>& entries) {
  std::vector<uint32_t> result;
  for (const GidEntry& entry : entries) result.push_back(entry.index);
  return result;
}

TEST(Gid, is_ranked_ipv4_before_ipv6_before_link_local_before_version_1) {
  EXPECT_EQ(indexes(ranked(table(), std::nullopt)), (std::vector<uint32_t>{3, 7, 5, 1, 0}));
}

TEST(Gid, that_is_preferred_is_the_first_of_its_kind) {
  EXPECT_EQ(indexes(ranked(table(), kOtherIpv4)), (std::vector<uint32_t>{7, 3, 5, 1, 6}));
}

TEST(Gid, outside_of_the_configured_subnet_is_left_out) {
  EXPECT_EQ(indexes(ranked(table(), kIpv4, parse_prefix("192.168.0.0/21"))),
            (std::vector<uint32_t>{7, 6}));
  EXPECT_EQ(indexes(ranked(table(), kIpv4, parse_prefix("2001:db8::/32"))),
            (std::vector<uint32_t>{5, 4}));
  EXPECT_TRUE(ranked(table(), kIpv4, parse_prefix("192.168.0.0/22")).empty());
  EXPECT_TRUE(ranked(table(), kIpv4, parse_prefix("192.168.7.2")).empty());
  for (const char* bad : {"", "storage", "10.0.0.0/33", "10.0.0.0/", "::/129", "10.0/16"}) {
    EXPECT_FALSE(parse_prefix(bad).has_value()) << bad;
  }
}

}  // namespace
}  // namespace obj::verbs
