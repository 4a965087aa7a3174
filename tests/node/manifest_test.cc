// SPDX-License-Identifier: Apache-2.0
// tests/node/manifest_test.cc -- the manifest of a restart: its bytes, and its damage.
// If a golden test fails, the bytes have changed: raise kProtocol (base/protocol.hh).
#include "node/restart/manifest.hh"

#include <gtest/gtest.h>

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "directory/member_messages.hh"
#include "node/restart/restart.hh"
#include "tests/hex.hh"

namespace obj::manifest_test {
namespace {

SavedObject sample_object(uint32_t slot) {
  Attributes attributes;
  attributes.name = "n";
  return {.slot = slot,
          .generation = 2,
          .offset = 3,
          .data_bytes = 4,
          .metadata_bytes = 5,
          .origin = 6,
          .version = 7,
          .age_ns = 8,
          .creator = 9,
          .state = SavedObject::State::kWithheld,
          .is_kept = true,
          .attributes = AttributesRef(attributes),
          .owners = {"o"}};
}

std::vector<std::byte> manifest_with(uint32_t objects) {
  std::vector<std::byte> bytes;
  manifest::Writer writer([&](std::span<const std::byte> more) {
    bytes.insert(bytes.end(), more.begin(), more.end());
  });
  writer.add(manifest::ScopeUse{1, 2, true});
  for (uint32_t slot = 0; slot < objects; slot++) writer.add(sample_object(slot));
  writer.add(manifest::ScopeUse{3, 4, false});
  writer.finish();
  return bytes;
}

std::string hex_of(std::span<const std::byte> bytes) {
  std::string text;
  for (const std::byte each : bytes) {
    text += "0123456789abcdef"[std::to_integer<size_t>(each) / 16];
    text += "0123456789abcdef"[std::to_integer<size_t>(each) % 16];
  }
  return text;
}

TEST(Manifest, returns_messages_and_objects_in_their_order) {
  constexpr uint32_t kObjects = 10'000;  // several frames
  const std::vector<std::byte> bytes = manifest_with(kObjects);
  const auto reader = manifest::Reader::open(bytes);
  ASSERT_TRUE(reader.has_value()) << reader.error();
  const auto uses = reader->all<manifest::ScopeUse>();
  ASSERT_EQ(uses.size(), 2U);
  EXPECT_EQ(uses[1].scope, 4U);
  uint32_t next = 0;
  EXPECT_TRUE(reader->read_objects([&](const SavedObject& object) {
    return object.slot == next++ && object.attributes->name == "n" && object.owners.size() == 1;
  }));
  EXPECT_EQ(next, kObjects);
}

TEST(Manifest, is_refused_after_any_change_or_cut) {
  std::vector<std::byte> bytes = manifest_with(2);
  for (size_t i = 0; i < bytes.size(); i++) {
    EXPECT_FALSE(manifest::Reader::open(std::span(bytes).first(i)).has_value()) << i;
    for (const std::byte bit : {std::byte{1}, std::byte{2}, std::byte{0x80}}) {
      bytes[i] ^= bit;
      EXPECT_FALSE(manifest::Reader::open(bytes).has_value()) << i;
      bytes[i] ^= bit;
    }
  }
}

TEST(Manifest, of_another_protocol_is_refused_with_both_releases_and_the_remedy) {
  const std::string start("OBJDMANI\x01\0\0\0\0\0\0\0", 16);
  const auto reader = manifest::Reader::open(std::as_bytes(std::span(start)));
  ASSERT_FALSE(reader.has_value());
  EXPECT_TRUE(reader.error().contains("release 0.5 or older, and the new one that of " +
                                      release_of(kProtocol) + "; stop the cluster"))
      << reader.error();
}

TEST(Manifest, golden_object) {
  EXPECT_EQ(hex_of(encode_record(sample_object(1)).bytes()),
            "6700"
            "00000000000000000000000000000000"
            "01000000"
            "0200000000000000"
            "0300000000000000"
            "0400000000000000"
            "05000000"
            "06000000"
            "0700000000000000"
            "0800000000000000"
            "09000000"
            "040001"
            "1500"
            "00000100"
            "0000000000000000"
            "0000000000000000"
            "6e"
            "0100"
            "01006f");
}

TEST(FixedSettings, refuse_a_change_but_not_a_new_default) {
  NodeConfig config;
  config.shown = {{"objects_max", "16", "default"}, {"poll_us", "1", "flag"}};
  const manifest::Settings running = fixed_settings_of(config);
  config.shown = {{"objects_max", "32", "default"}, {"poll_us", "2", "flag"}};
  EXPECT_EQ(why_no_takeover(running, config), "");
  config.shown[0].origin = "flag";
  EXPECT_TRUE(why_no_takeover(running, config).contains("objects_max"));
}

TEST(Restarting, golden_bytes_of_the_announcement) {
  using namespace directory::membership;
  EXPECT_EQ(to_hex(encode_message(ToLeader(Restarting{3})).bytes()), "06040003000000");
  EXPECT_EQ(to_hex(encode_message(ToNode(Restarting{3})).bytes()), "09040003000000");
}

}  // namespace
}  // namespace obj::manifest_test
