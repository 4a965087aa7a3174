// SPDX-License-Identifier: Apache-2.0
// The wire format: what is encoded decodes to the same, and nothing else is accepted. Every sample
// is cut, extended and damaged at each of its bytes; decode_any() checks that an accepted message
// is exactly what the encoder makes of it. A change of the bytes needs a higher kProtocol.
#include <gtest/gtest.h>

#include <iterator>
#include <string_view>

#include "directory/wire/messages.hh"
#include "tests/directory/wire_samples.hh"
#include "tests/hex.hh"
#include "tests/seed.hh"

namespace obj::directory::wire {
namespace {

// The first sample of a type.
Bytes sample(Type type) {
  for (const Bytes& bytes : sample_messages()) {
    if (load<Header>(bytes.data()).type == static_cast<uint16_t>(type)) return bytes;
  }
  return {};
}

template <class T>
void put(Bytes& bytes, size_t offset, const T& value) {
  ASSERT_LE(offset + sizeof(value), bytes.size());
  std::memcpy(bytes.data() + offset, &value, sizeof(value));
}

ErrorCode refusal(const Bytes& bytes) {
  const auto message = decode(bytes);
  return message ? ErrorCode::kExists : message.error().code;
}

TEST(Wire, has_a_sample_of_every_message_and_accepts_it) {
  std::vector<size_t> seen;
  for (const Bytes& bytes : sample_messages()) {
    const auto message = decode(bytes);
    ASSERT_TRUE(message) << message.error().where;
    seen.push_back(message->index());
    EXPECT_TRUE(decode_any(bytes));
  }
  std::ranges::sort(seen);
  seen.erase(std::unique(seen.begin(), seen.end()), seen.end());
  EXPECT_EQ(seen.size(), std::variant_size_v<Message>);
}

TEST(Wire, node_info_comes_back) {
  const Bytes bytes = sample(Type::kRegister);
  EXPECT_EQ(std::get<Register>(*decode(bytes)).info, sample_info());
}

TEST(Wire, reports_come_back_with_number_and_order) {
  const Bytes bytes = sample(Type::kReport);
  const auto report = std::get<Report>(*decode(bytes));
  EXPECT_EQ(report.sequence, 17u);
  ASSERT_EQ(report.reports.size(), 64u);
  for (uint32_t i = 0; i < 64; i++) EXPECT_EQ(report.reports[i], sample_report(i + 1));
}

TEST(Wire, answers_come_back_with_their_copies) {
  const Bytes bytes = sample(Type::kLocated);
  auto answers = std::get<Located>(*decode(bytes)).answers;
  for (const uint32_t copies : {1u, 0u, 8u, 1000u}) {
    const Answer expected = sample_answer(copies);
    Answer answer;
    ASSERT_TRUE(answers.next(answer));
    EXPECT_EQ(answer.status, expected.status);
    EXPECT_EQ(answer.shape, expected.shape);
    EXPECT_EQ(answer.copies_known, copies);
    EXPECT_TRUE(std::ranges::equal(answer.shown(), expected.shown()));
  }
  EXPECT_EQ(answers.left(), 0u);
}

TEST(Wire, changes_come_back) {
  const Bytes bytes = sample(Type::kChanges);
  const auto changes = std::get<Changes>(*decode(bytes)).changes;
  const auto expected = sample_changes();
  ASSERT_EQ(changes.size(), expected.size());
  for (size_t i = 0; i < expected.size(); i++) EXPECT_EQ(changes[i], expected[i]);
}

TEST(Wire, nodes_come_back) {
  const Bytes bytes = sample(Type::kNodes);
  auto answers = std::get<Nodes>(*decode(bytes)).answers;
  NodeAnswer answer;
  ASSERT_TRUE(answers.next(answer));
  EXPECT_EQ(answer, (NodeAnswer{NodeStatus::kAlive, sample_info(), {1, 2}}));
  ASSERT_TRUE(answers.next(answer));
  EXPECT_EQ(answer.status, NodeStatus::kUnknown);
  EXPECT_EQ(answer.info.node.node, 12u);
}

// The offsets of docs/internals/directory.md, not those of whatever the structs are.
TEST(Wire, bytes_lie_where_the_document_says) {
  const Bytes bytes = sample(Type::kReport);
  const auto at = [&](size_t offset) { return std::to_integer<unsigned>(bytes[offset]); };
  EXPECT_EQ(std::string(reinterpret_cast<const char*>(bytes.data()), 4), "OJDR");
  EXPECT_EQ(at(4), 0u);  // reserved
  EXPECT_EQ(at(6), 3u);  // report
  EXPECT_EQ(at(8) + 256 * at(9), bytes.size());
  EXPECT_EQ(at(12), 64u);               // count
  EXPECT_EQ(at(16), 17u);               // sequence
  EXPECT_EQ(at(32), 1u);                // id
  EXPECT_EQ(at(32 + 16), 100u);         // data bytes
  EXPECT_EQ(at(32 + 24), 64u);          // offset
  EXPECT_EQ(at(32 + 32), 0u);           // flags: partial, secondary
  EXPECT_EQ(at(32 + 34), 0xfeu);        // generation: 2^48 - 2
  EXPECT_EQ(at(32 + 40), 1u);           // metadata bytes
  EXPECT_EQ(at(32 + 44), 31u);          // origin
  EXPECT_EQ(at(32 + 48), 8u);           // slot
  EXPECT_EQ(at(32 + 52), 1u);           // held
  EXPECT_EQ(at(32 + 56), 9u);           // version
  EXPECT_EQ(at(32 + 64 + 54), 22u);     // the second one's attribute bytes
  EXPECT_EQ(at(32 + 64 * 64), 0u);      // its attributes, behind the records: keep
  EXPECT_EQ(at(32 + 64 * 64 + 4), 2u);  // scope
}

TEST(Wire, records_on_shared_storage_lie_where_the_document_says) {
  const Bytes bytes = sample(Type::kReport);
  const size_t eighth = sizeof(Header) + 7 * 64;
  const auto number = [&](size_t offset) { return load<uint32_t>(bytes.data() + eighth + offset); };
  EXPECT_EQ(number(16), 800U);             // data bytes
  EXPECT_EQ(number(24), 24U);              // offset
  EXPECT_EQ(number(28), 8U);               // segment
  EXPECT_EQ(number(32), UINT32_MAX - 8U);  // size
  EXPECT_EQ(number(36), UINT32_MAX - 8U);  // writer
  EXPECT_EQ(number(48), 56U);              // store
  EXPECT_EQ(number(52) & 0xffff, 3U);      // stored
}

TEST(Wire, refuses_every_message_that_is_cut_short) {
  for (const Bytes& whole : sample_messages()) {
    for (size_t size = 0; size < whole.size(); size++) {
      Bytes cut(whole.begin(), whole.begin() + static_cast<ptrdiff_t>(size));
      EXPECT_FALSE(decode_any(cut));
      // Also with a header that claims that this is all.
      if (size < sizeof(Header)) continue;
      put(cut, 8, static_cast<uint32_t>(size));
      EXPECT_FALSE(decode_any(cut))
          << "type " << load<Header>(whole.data()).type << " cut to " << size;
    }
  }
}

TEST(Wire, refuses_trailing_bytes) {
  for (Bytes bytes : sample_messages()) {
    bytes.push_back(std::byte{0});
    EXPECT_FALSE(decode_any(bytes));
    if (load<Header>(bytes.data()).type == static_cast<uint16_t>(Type::kTopic)) continue;
    put(bytes, 8, static_cast<uint32_t>(bytes.size()));
    EXPECT_FALSE(decode_any(bytes)) << "type " << load<Header>(bytes.data()).type;
  }
}

TEST(Wire, refuses_counts_that_do_not_fit) {
  for (const Bytes& bytes : sample_messages()) {
    const uint32_t count = load<Header>(bytes.data()).count;
    for (const uint32_t wrong : {count + 1, count - 1, 0x80000000u + count, UINT32_MAX, 65537u}) {
      Bytes changed = bytes;
      put(changed, 12, wrong);
      EXPECT_FALSE(decode_any(changed)) << "type " << load<Header>(bytes.data()).type;
    }
  }
}

TEST(Wire, refuses_more_records_than_the_limits) {
  MessageWriter writer;
  const std::vector<ObjectId> ids(kIdsMax + 1);
  EXPECT_TRUE(decode_any(
      encode_records<ObjectId>(writer, Type::kSubscribe, 1, std::span(ids).first(kIdsMax))));
  EXPECT_FALSE(decode_any(encode_records<ObjectId>(writer, Type::kSubscribe, 1, ids)));
  const auto lookups = std::span(ids).first(kLookupIdsMax + 1);
  EXPECT_FALSE(decode_any(encode_records<ObjectId>(writer, Type::kLookup, 1, lookups)));
  EXPECT_TRUE(
      decode_any(encode_records<ObjectId>(writer, Type::kLookup, 1, lookups.first(kLookupIdsMax))));
}

// {message, offset, a value of 16 bits that cannot be there}
TEST(Wire, refuses_impossible_values) {
  const size_t record = sizeof(Header);
  struct Case {
    Type type;
    size_t offset;
    uint16_t value;
  };
  const Case cases[] = {
      {Type::kHeartbeat, 0, 0},  // magic
      {Type::kHeartbeat, 4, 5},  // reserved
      {Type::kReport, offsetof(Header, type), 99},
      {Type::kTopic, offsetof(Header, sequence), kTopics},
      {Type::kHeartbeat, 16, 1},           // a number where there is none
      {Type::kHeartbeat, record + 12, 1},  // reserved
      {Type::kReport, record + 52, 0},     // kind
      {Type::kReport, record + 52, 6},
      {Type::kReport, record + 54, 1},
      {Type::kReport, record + 32, 4},           // unknown flag
      {Type::kReport, record + 2 * 64 + 16, 1},  // sizes in a removal
      {Type::kReport, record + 2 * 64 + 32, 1},  // flags in a removal
      {Type::kRegister, record + 4, 0},          // no node
      {Type::kRegistered, record + 2, 5},        // status
      {Type::kNodes, record + 2, 0},             // status
      {Type::kNodes, record + 2, 4},
      {Type::kReported, record + 4, 1},
      {Type::kLocated, record + 20, 0},  // status
      {Type::kLocated, record + 20, 4},
      {Type::kLocated, record + 20, 0x0104},
      {Type::kLocated, record + 20, 0x0102},  // unknown, but with copies
      {Type::kLocated, record + 20, 0x0901},  // more copies than are shown
      {Type::kLocated, record + 20, 0x0001},  // found without copies
      {Type::kLocated, record + 32 + 24, 0},  // a copy of nobody
      {Type::kBriefLocated, record + 22, 6},  // both kept and cache
      {Type::kChanges, record + 64, 0},
      {Type::kChanges, record + 64, 5},
      {Type::kChanges, record + 64, 0x0101},
      {Type::kChanges, record + 66, 4},
      {Type::kChanges, record + 68, 1},
      {Type::kChanges, record + 70, 1},
      {Type::kChanges, record + 2 * 80 + 66, 1},  // a change is no part of a snapshot
      {Type::kChanges, record + 4 * 80 + 66, 1},  // "nothing" with more to follow
      {Type::kPromoteOrders, record + 22, 1},     // generation of more than 48 bits
      {Type::kPromoteOrders, record + 28, 1},
      {Type::kReport, record + 6 * 64 + 24, 1},  // a place in a withdrawal
      {Type::kReport, record + 7 * 64 + 48, 0},  // a record in no store
  };
  for (const Case& wrong : cases) {
    Bytes bytes = sample(wrong.type);
    put(bytes, wrong.offset, wrong.value);
    EXPECT_EQ(refusal(bytes), ErrorCode::kInvalid)
        << "type " << static_cast<int>(wrong.type) << " offset " << wrong.offset;
  }
}

TEST(Wire, refuses_addresses_that_are_no_text) {
  for (const char byte : {'\0', '\n', ' ', '\x7f', '\xff'}) {
    Bytes bytes = sample(Type::kRegister);
    const std::string text = sample_info().address;
    const auto address = std::ranges::search(bytes, std::as_bytes(std::span(text)));
    put(bytes, static_cast<size_t>(address.end() - bytes.begin()) - 2, byte);
    EXPECT_EQ(refusal(bytes), ErrorCode::kInvalid);
  }
}

TEST(Wire, damaged_bytes_are_refused_or_mean_what_they_say) {
  uint32_t accepted = 0;
  for (const Bytes& whole : sample_messages()) {
    for (size_t at = 0; at < whole.size(); at++) {
      for (const int value : {0, 1, 2, 127, 128, 255}) {
        Bytes bytes = whole;
        bytes[at] = static_cast<std::byte>(value);
        accepted += decode_any(bytes);
      }
    }
  }
  EXPECT_GT(accepted, 0u);
}

TEST(Wire, random_mutations_are_refused_or_mean_what_they_say) {
  std::mt19937_64 random(test_seed());
  const auto samples = sample_messages();
  for (int round = 0; round < 20'000; round++) {
    Bytes bytes = samples[random() % samples.size()];
    for (uint64_t i = random() % 8; i > 0; i--) {
      bytes[random() % bytes.size()] = static_cast<std::byte>(random());
    }
    if (random() % 4 == 0) bytes.resize(random() % (2 * bytes.size()) + 1);
    if (random() % 2 == 0 && bytes.size() >= sizeof(Header)) {
      put(bytes, 8, static_cast<uint32_t>(bytes.size()));
    }
    decode_any(bytes);
  }
}

}  // namespace
}  // namespace obj::directory::wire
