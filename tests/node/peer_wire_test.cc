// SPDX-License-Identifier: Apache-2.0
// tests/node/peer_wire_test.cc -- the messages between nodes, as bytes.
// A change of the golden bytes needs a higher kProtocol.
#include "node/base/peer_wire.hh"

#include <gtest/gtest.h>

#include <string>

#include "fabric/message_transport.hh"
#include "tests/hex.hh"

namespace obj::peer_wire {
namespace {

using directory::CopyState;

ObjectId id_number(uint8_t number) {
  ObjectId id{};
  id.bytes[0] = number;
  return id;
}

HeldCopy sealed_copy() { return {{4096, 8, 5, 98}, {64, 3, 6, CopyState::kSealed}}; }

bool is_accepted(const Message& message) {
  return decode_batch<Message>(encode(message).bytes()).has_value();
}

void expect_golden(const Message& message, const std::string& golden) {
  EXPECT_EQ(to_hex(encode(message).bytes()), golden);
  EXPECT_EQ(to_hex(encode(decode_batch<Message>(from_hex(golden)).value().at(0)).bytes()), golden);
}

TEST(PeerWire, golden_bytes_of_each_message) {
  expect_golden(Push{7, id_number(1)}, "001800070000000000000001000000000000000000000000000000");
  expect_golden(UseNotice{{{id_number(1), true}}},
                "041500010011000100000000000000000000000000000001");
  expect_golden(Pushed{7, true}, "010900070000000000000001");
  expect_golden(HolderQuery{.tag = 7, .ids = {id_number(1)}, .wants_bytes = true, .scope = 3},
                "0226000700000000000000010001000000000000000000000000000000"
                "010000000300000000000000");
  expect_golden(Unpark{{id_number(1)}}, "071200010001000000000000000000000000000000");
  expect_golden(AheadQuery{id_number(1)}, "05100001000000000000000000000000000000");
  expect_golden(AheadAnswer{2, std::string(16, 'a')},
                "06160002000000100061616161616161616161616161616161");
  expect_golden(
      HolderAnswer{
          7, {2, 20}, 99, {{id_number(1), sealed_copy(), true, "a"}, {id_number(2)}}, true},
      "037e000700000000000000020000001400000000000000630000000000000002"
      "00460001000000000000000000000000000000012f0000100000000000000800"
      "0000050000006200000000000000000040000000000000000300000000000000"
      "060000000101010061140002000000000000000000000000000000000000000100");
}

TEST(PeerWire, the_answer_to_the_longest_query_fits_into_a_message) {
  EXPECT_TRUE(is_accepted(HolderQuery{1, std::vector<ObjectId>(kQueryIdsMax)}));
  EXPECT_FALSE(is_accepted(HolderQuery{1, std::vector<ObjectId>(kQueryIdsMax + 1)}));
  const HolderAnswer::Entry entry{id_number(1), sealed_copy()};
  const HolderAnswer answer{.entries = std::vector(kQueryIdsMax, entry)};
  EXPECT_LE(encode(answer).size() + kQueryIdsMax * kAttributesBytesMax,
            MessageTransport::kMessageBytesMax);
  const HolderAnswer carrying{.entries = std::vector(kCarryingIdsMax, entry)};
  EXPECT_LE(encode(carrying).size() + kCarryingIdsMax * kAttributesBytesMax + kCarriedBytesMax,
            MessageTransport::kMessageBytesMax);
}

TEST(PeerWire, a_copy_that_no_node_could_hold_is_refused) {
  for (const auto spoil : {+[](HeldCopy& held) { held.shape.data_bytes = kDataBytesMax + 1; },
                           +[](HeldCopy& held) { held.shape.version = UINT64_MAX; },
                           +[](HeldCopy& held) { held.copy.generation = UINT64_MAX; },
                           +[](HeldCopy& held) { held.copy.state = CopyState::kSpilled; },
                           +[](HeldCopy& held) { held.copy.state = CopyState::kShared; }}) {
    HeldCopy held = sealed_copy();
    spoil(held);
    EXPECT_FALSE(is_accepted(HolderAnswer{.entries = {{id_number(1), held}}}));
  }
}

}  // namespace
}  // namespace obj::peer_wire
