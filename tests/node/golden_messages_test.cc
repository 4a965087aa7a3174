// SPDX-License-Identifier: Apache-2.0
// The bytes of the messages between nodes and directories. A change of them needs a higher
// kProtocol. A test fails for a message of its variant that has none. Neighbouring fields differ,
// so a change of their order shows, and an enum has its last value, so one that is inserted shows
// too.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/fields.hh"
#include "directory/write_messages.hh"
#include "directory/listed.hh"
#include "directory/member_messages.hh"
#include "directory/replication_messages.hh"
#include "directory/scope_message.hh"
#include "directory/topic.hh"
#include "directory/wire/bundle.hh"
#include "directory/wire/loss_message.hh"
#include "fabric/direct/wire.hh"
#include "fabric/shm/same_host_wire.hh"
#include "fabric/ucx/read_wire.hh"
#include "fabric/verbs/exchange_wire.hh"
#include "tests/directory/wire_samples.hh"
#include "tests/hex.hh"

namespace obj::golden_messages_test {
namespace {

namespace wire = directory::wire;

constexpr ObjectId kId{{0xa1, 0xa2}};
constexpr Access kLimitedUser({.is_for_owners = true}, 1001);

void expect_bytes(std::span<const std::byte> bytes, std::string_view golden) {
  EXPECT_EQ(to_hex(bytes), golden);
}

template <class Record>
void expect_record(const Record& record, std::string_view golden) {
  expect_bytes(encode_record(record).bytes(), golden);
  const auto decoded = decode_record<Record>(from_hex(golden));
  EXPECT_EQ(to_hex(encode_record(decoded.value_or(Record{})).bytes()), golden);
}

template <class Variant>
class Goldens {
 public:
  void expect(const Variant& message, std::string_view golden) {
    seen_.insert(message.index());
    expect_bytes(encode_message(message).bytes(), golden);
    const auto decoded = decode_batch<Variant>(from_hex(golden)).value_or(std::vector<Variant>());
    ASSERT_EQ(decoded.size(), 1U) << golden;
    EXPECT_EQ(to_hex(encode_message(decoded.front()).bytes()), golden);
  }
  [[nodiscard]] size_t missing() const { return std::variant_size_v<Variant> - seen_.size(); }

 private:
  std::set<size_t> seen_;
};

directory::PutSource sample_source() {
  return {
      {1, 2, 3, 5, {}},
      {{6, 7}, {.offset = 8, .generation = 9, .slot = 10, .state = directory::CopyState::kSealed}}};
}

TEST(GoldenMessages, writes_to_the_leader) {
  namespace writes = directory::writes;
  const writes::Claim claim{kId,
                            writes::Claim::Kind::kReplace,
                            1,
                            2,
                            wire::sample_attributes(2),
                            kLimitedUser,
                            3,
                            4,
                            5,
                            true,
                            6};
  Goldens<writes::ToLeader> all;
  all.expect(writes::Claims{{claim}},
             "005b0001005700a1a2000000000000000000000000000003010000000000000002000000160000000100"
             "020000000000000000000000000000006e6e0500e9030000010103000000000000000405000000000000"
             "00010600000000000000");
  all.expect(writes::Resume{{.id = kId}, 6, true},
             "0144003900a1a200000000000000000000000000000000000000000000000000000000000500ffffffff"
             "0000000000000000000000000000000000000000060000000000000001");
  all.expect(writes::Begin{kId, sample_source()},
             "024d00a1a200000000000000000000000000003b000100000000000000020000000300000005000000000"
             "000000000060000000700000000000000080000000000000009000000000000000a00000001");
  all.expect(writes::Staged{{kId, 5}, 2, replication::Reply::kFailed, "x"},
             "0326001800a1a200000000000000000000000000000500000000000000020000000000000002010078");
  all.expect(writes::Replies{writes::Reply::kLacking, {{kId, 5}}},
             "041d000101001800a1a200000000000000000000000000000500000000000000");
  all.expect(writes::Ends{writes::End::kDeclined, {kId}},
             "051300010100a1a20000000000000000000000000000");
  all.expect(writes::Applied{2, true}, "0605000200000001");
  all.expect(writes::Unsynced{}, "070000");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, writes_from_the_leader) {
  namespace writes = directory::writes;
  Goldens<writes::ToNode> all;
  all.expect(
      writes::Verdict{kId, writes::Verdict::Kind::kInherit, 2, 3, 4, 5, wire::sample_attributes(2)},
      "004100a1a200000000000000000000000000000902000000030000000000000004000000050000000000"
      "0000160000000100020000000000000000000000000000006e6e");
  all.expect(writes::Answers{{{kId, writes::Verdict::Kind::kNotStored}}},
             "012f0001002b00a1a200000000000000000000000000000f000000000000000000000000ffffffff0000"
             "0000000000000000");
  all.expect(
      writes::Stage{kId, sample_source(), 4},
      "025500a1a200000000000000000000000000003b0001000000000000000200000003000000050000000000000000"
      "00060000000700000000000000080000000000000009000000000000000a000000010400000000000000");
  all.expect(writes::Steps{writes::Step::kDrop, {{kId, 5}}},
             "031d000401001800a1a200000000000000000000000000000500000000000000");
  all.expect(writes::Coming{kId, 2}, "041400a1a2000000000000000000000000000002000000");
  all.expect(writes::GiveWay{{kId, 5}},
             "051a001800a1a200000000000000000000000000000500000000000000");
  all.expect(writes::Orders{writes::Order::kSync, {{kId, 5}}},
             "061d000301001800a1a200000000000000000000000000000500000000000000");
  all.expect(directory::FreeOrder{{kId, 3, 2, 3, 4, true}, 5, 6, {7, 8, 9}},
             "074b002d00a1a200000000000000000000000000000300000000000000020000000000000003000000000"
             "00000040000000105000000060000000700000000000000080000000000000009000000");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, runs_keep_the_order_of_their_items) {
  namespace writes = directory::writes;
  writes::Mail<writes::ToLeader> mail;
  for (size_t count = 0; count <= writes::kListMax; count++) mail.add(writes::End::kEnded, kId);
  mail.add(writes::End::kDeclined, kId);
  mail.add(writes::Unsynced{});
  mail.add(writes::End::kDeclined, kId);
  const std::vector batch = decode_batch<writes::ToLeader>(mail.take().at(0).bytes()).value();
  std::vector<size_t> sizes;
  for (const writes::ToLeader& each : batch) {
    const auto* const run = std::get_if<writes::Ends>(&each);
    sizes.push_back(run != nullptr ? run->items.size() : 0);
  }
  EXPECT_EQ(sizes, (std::vector<size_t>{writes::kListMax, 1, 1, 0, 1}));
}

TEST(GoldenMessages, members_to_the_leader) {
  namespace members = directory::membership;
  Goldens<members::ToLeader> all;
  all.expect(members::Hello{2, true, false, {3, 4, 5}, true, true, 6, 7},
             "003600020000000000000001001800030000000000000004000000000000000500000000000000010106"
             "000000000000000700000000000000");
  all.expect(members::Ready{true, true}, "0102000101");
  all.expect(members::Goodbye{true}, "02010001");
  all.expect(members::Forget{1, 2}, "030c00010000000000000002000000");
  all.expect(members::Confirm{1, {{kId, 2}}, true},
             "042500010000000000000001001800a1a20000000000000000000000000000020000000000000001");
  all.expect(members::Inherited{{{2, true}}, {{kId, 3, 0, 3}}},
             "053a0001000500020000000101002d00a1a20000000000000000000000000000030000000000000000000"
             "0000000000003000000000000000000000000");
  all.expect(members::Restarting{1}, "06040001000000");
  all.expect(members::Renew{{1, 2}}, "071200100001000000000000000200000000000000");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, members_from_the_leader) {
  namespace members = directory::membership;
  Goldens<members::ToNode> all;
  all.expect(members::Welcome{1}, "0008000100000000000000");
  all.expect(members::Absence{2, true}, "0105000200000001");
  all.expect(members::Proceed{directory::Doubt::kAll}, "02010002");
  all.expect(members::Admitted{}, "030000");
  all.expect(members::Left{}, "040000");
  all.expect(members::Forgotten{1, members::Forgotten::Outcome::kNotStored},
             "050900010000000000000003");
  all.expect(members::Confirmed{3, {1, 0}}, "060c00030000000000000002000100");
  all.expect(members::More{}, "070000");
  all.expect(members::Renewed{{1, 2}, 1000}, "0b1600100001000000000000000200000000000000e8030000");
  all.expect(members::Owed{1}, "0808000100000000000000");
  all.expect(members::Restarting{1}, "09040001000000");
  all.expect(members::Stored{{3, 4, 5}},
             "0a1a001800030000000000000004000000000000000500000000000000");
  EXPECT_EQ(all.missing(), 0U);
}

constexpr replication::Terms kTerms{true, false, replication::Fingerprint{kId, 7, false, true}};
constexpr replication::Guest kGuest{1, 2, false, true, 3, 4};
constexpr replication::Vacancy kVacancy{1, 2, {4, 5}};

TEST(GoldenMessages, replicas_to_the_directory) {
  Goldens<replication::ToDirectory> all;
  all.expect(replication::NodeState{"rack", true, 2, 3, 5, 6, false, true, 7},
             "00310004007261636b0102000000000000000300000000000000050000000000000006000000000000000"
             "0010700000000000000");
  all.expect(replication::Request{kId,
                                  9,
                                  replication::Purpose::kTakeBack,
                                  true,
                                  2,
                                  {false, true, {}, replication::Guest{1, 2, false, true, 3, 4, 5}},
                                  true},
             "014600a1a20000000000000000000000000000090000000301022c0000010001260001000000000000000"
             "2000000000000000001030000000000000004000000000000000500000001");
  all.expect(replication::OrderEnded{kId, 1, replication::Reply::kOtherPut, "why"},
             "021e00a1a200000000000000000000000000000100000000000000050300776879");
  all.expect(replication::ListMembers{}, "030000");
  all.expect(kVacancy,
             "04220001000000000000000200000000000000100004000000000000000500000000000000");
  all.expect(replication::OrderAdvanced{kId, 2},
             "061800a1a200000000000000000000000000000200000000000000");
  all.expect(replication::Offer{kId, 9, kGuest},
             "053c00a1a2000000000000000000000000000009000000260001000000000000000200000000000000000"
             "10300000000000000040000000000000000000000");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, replicas_from_the_directory) {
  const replication::Order order{kId, 9, 2, replication::Action::kCancel, 3, kTerms, 6};
  replication::Order urgent = order;
  urgent.is_urgent = true;
  Goldens<replication::ToNode> all;
  all.expect(urgent,
             "005000a1a2000000000000000000000000000009000000020000000000000005030000000000000020000"
             "100011a00a1a200000000000000000000000000000700000000000000000100060000000000000001");
  all.expect(
      replication::Answer{kId, 9, replication::Purpose::kDrain, replication::AnswerCode::kRival, 2,
                          3, 4, true, "why", true},
      "012900a1a2000000000000000000000000000009000000010802000000030000000400000001030077687901");
  all.expect(replication::HeirLost{}, "020000");
  all.expect(replication::Summary{2, 3, true}, "0311000200000000000000030000000000000001");
  all.expect(replication::MemberInfo{2, "rack", true}, "040b000200000004007261636b01");
  all.expect(replication::GuestOrder{urgent, kGuest},
             "057a005000a1a200000000000000000000000000000900000002000000000000000503000000000000002"
             "0000100011a00a1a200000000000000000000000000000700000000000000000100060000000000000001"
             "26000100000000000000020000000000000000010300000000000000040000000000000000000000");
  all.expect(replication::OrderAdvanced{kId, 2},
             "071800a1a200000000000000000000000000000200000000000000");
  all.expect(replication::Declined{kId, 9, kVacancy, true},
             "063900a1a2000000000000000000000000000009000000220001000000000000000200000000000000100"
             "00400000000000000050000000000000001");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, scopes) {
  using directory::ScopeRequest;
  Goldens<directory::ScopeMessage> all;
  all.expect(directory::ScopeRecord{1, "job", 2, 3, true, 4, {5, 6}, {7, 1}, {8, 9}, 10},
             "006000010000000000000003006a6f6202000000000000000300000000000000010400000000000000100"
             "0050000000000000006000000000000001000070000000000000001000000000000001000080000000000"
             "000009000000000000000a000000");
  all.expect(directory::ScopeEnd{1, 2, 3, 4},
             "0120000100000000000000020000000000000003000000000000000400000000000000");
  all.expect(directory::ScopeUse{1, 2, 3, 4, 5, 6, 7},
             "0238000100000000000000020000000000000003000000000000000400000000000000050000000000000"
             "006000000000000000700000000000000");
  all.expect(ScopeRequest{1, ScopeRequest::Kind::kList, 3, 4, "job", 5, 6, true, 7, kLimitedUser},
             "0341000100000000000000020300000000000000040000000000000003006a6f620500000000000000010"
             "60000000000000001010107000000000000000500e903000001");
  all.expect(directory::ScopeAnswer{1, 2, 3}, "0414000100000000000000020000000000000003000000");
  all.expect(directory::ScopeFlush{1}, "0508000100000000000000");
  all.expect(directory::ScopeEndAck{1, 2}, "06100001000000000000000200000000000000");
  all.expect(directory::ScopeStoreError{"why"}, "0705000300776879");
  all.expect(directory::ScopeHello{}, "080000");
  all.expect(directory::ScopeLife{1, true}, "090900010000000000000001");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, losses_and_progress) {
  Goldens<wire::LossRequest> requests;
  requests.expect(wire::SubscribeLosses{1, 2}, "000c00010000000200000000000000");
  requests.expect(wire::UnsubscribeLosses{1}, "01040001000000");
  requests.expect(wire::MoreLosses{1}, "02040001000000");
  requests.expect(wire::WatchHealth{}, "030000");
  EXPECT_EQ(requests.missing(), 0U);

  Goldens<wire::LossNews> news;
  news.expect(wire::LossEvents{1, {{kId, 2, "name"}}},
              "0022000100000001001a00a1a200000000000000000000000000000200000004006e616d65");
  news.expect(wire::ObjectState{kId, directory::LossState::kSilent, 2},
              "011500a1a200000000000000000000000000000402000000");
  directory::Health health{
      1, {2}, 3, 4, 5, "why", {{6, 7, 8, 9, 10, 11, 12, "e"}}, {{13, 14, "u", 15, 16, 17}}};
  health.gap_count = 18;
  health.gaps = {{19, 20, "f/"}};
  health.nameless_scopes = {"s"};
  health.has_intents = true;
  news.expect(health,
              "029d00010000000100020000000300000000000000040000000000000005000000000000000300776879"
              "0133000600000007000000080000000000000009000000000000000a000000000000000b000000000000"
              "000c00000000000000010065011f000d0000000e0000000100750f000000000000001000000000000000"
              "1100000012000000010010001300000014000000000000000200662f010001007301");
  EXPECT_EQ(news.missing(), 0U);

  Goldens<wire::ProgressMessage> progress;
  progress.expect(wire::ProgressPoll{{{kId, 1}}},
                  "001c0001001800a1a200000000000000000000000000000100000000000000");
  EXPECT_EQ(progress.missing(), 0U);
}

TEST(GoldenMessages, names) {
  const ListCursor cursor{ListPart::kEnd, 3, 4, "after"};
  const ListQuery query{.prefix = "a",
                        .from = cursor,
                        .count_max = 5,
                        .selection = ListSelection::kUnderReplicated,
                        .delimiter = "/",
                        .is_of_files = true};
  expect_record(
      directory::ListRequest{2, query, true},
      "310002000000000000002600000101006114000203000000040000000000000005006166746572050000"
      "000201002f00010001");
  const ListedObject object{.id = kId,
                            .state = ListedState::kPrefix,
                            .data_bytes = 1,
                            .metadata_bytes = 2,
                            .copies = 3,
                            .version = 5,
                            .attributes = wire::sample_attributes(2),
                            .last_node = 6};
  ListPage page{.error = "why", .next = cursor, .is_ordered = true, .objects = {object}};
  page.gaps = kGapAway;
  page.unfinished = "f/";
  expect_record(
      directory::ListAnswer{2, false, page, true},
      "7b000200000000000000006f000300776879140002030000000400000000000000050061667465720101"
      "004700a1a200000000000000000000000000000401000000000000000200000003000000050000000000"
      "0000160000000100020000000000000000000000000000006e6e000006000000080000000200662f01");
}

// The bytes are today's, and today's decoder takes them.
void expect_fixed(std::span<const std::byte> bytes, std::string_view golden) {
  expect_bytes(bytes, golden);
  EXPECT_TRUE(wire::decode_any(from_hex(golden))) << golden;
}

TEST(GoldenMessages, fixed_ones_to_the_directory) {
  using enum wire::Type;
  wire::MessageWriter writer;
  expect_fixed(
      wire::encode_register(writer, wire::sample_info(), true, {{1, 2}, {3, 4, 5}}, "r", 8),
      "4f4a4452000001008000000000000000000000000000000000000000000000005e00240007000000630000000000"
      "000000000040000000000e005b666538303a3a315d3a37303030012a000100000000000000020000000000000018"
      "000300000000000000040000000000000005000000000000000100720800000000000000");
  expect_fixed(wire::encode_heartbeat(writer, {1, 2}),
               "4f4a4452000002003000000000000000000000000000000000000000000000000100000000000000020"
               "0000000000000");
  // Held, removed, spilled, no longer stored, and on shared storage.
  const std::vector reports{wire::sample_report(2), wire::sample_report(3), wire::sample_report(4),
                            wire::sample_report(7), wire::sample_report(8)};
  expect_fixed(
      wire::encode_records<directory::CopyReport>(writer, kReport, 9, reports),
      "4f4a445200000300a501000005000000090000000000000000000000000000000200000000000000000000000000"
      "0000c80000000000000080000000000000000100fdffffffffff020000003e00000009000000010016000a000000"
      "00000000030000000000000000000000000000000000000000000000000000000000000000000f00000000000000"
      "00000000000003000000020000000000000000000000040000000000000000000000000000009001000000000000"
      "000000000000000006007c0000000000040000007c000000ffffffff010018000c00000000000000070000000000"
      "00000000000000000000000000000000000000000000000000000000000007000000000000000000000000000000"
      "0400000000000000000000000800000000000000000000000000000020030000000000001800000008000000f7ff"
      "fffff7ffffff08000000f80000003800000003001700100000000000000000000100020000000000000000000000"
      "000000006e6e00000100040000000000000000000000000000006e6e6e6e00000100080000000000000000000000"
      "000000006e6e6e");
  expect_fixed(wire::encode_bare(writer, kInventoryBegin, 9),
               "4f4a445200000400200000000000000009000000000000000000000000000000");
  expect_fixed(wire::encode_bare(writer, kInventoryEnd, 9),
               "4f4a445200000500200000000000000009000000000000000000000000000000");
  expect_fixed(wire::encode_records<ObjectId>(writer, kLookup, 9, {&kId, 1}),
               "4f4a445200000600300000000100000009000000000000000000000000000000a1a2000000000000000"
               "0000000000000");
  expect_fixed(wire::encode_records<ObjectId>(writer, kSubscribe, 9, {&kId, 1}),
               "4f4a445200000700300000000100000009000000000000000000000000000000a1a2000000000000000"
               "0000000000000");
  expect_fixed(wire::encode_records<ObjectId>(writer, kUnsubscribe, 9, {&kId, 1}),
               "4f4a445200000800300000000100000009000000000000000000000000000000a1a2000000000000000"
               "0000000000000");
  const std::vector<uint32_t> nodes{2, 3};
  expect_fixed(wire::encode_records<uint32_t>(writer, kNodeQuery, 9, nodes),
               "4f4a445200000a002800000002000000090000000000000000000000000000000200000003000000");
  expect_fixed(wire::encode_node_list(writer, 9, 2),
               "4f4a445200000b002800000000000000090000000000000000000000000000000200000000000000");
  expect_fixed(wire::encode_topic(writer, {directory::Topic::kRoom, from_hex("b1b2")}),
               "4f4a445200000d00220000000000000007000000000000000000000000000000b1b2");
  wire::MessageWriter bundle;
  wire::add_to_bundle(bundle, from_hex("b1b2"));
  expect_bytes(bundle.finish(),
               "4f4a4452000010002400000000000000000000000000000000000000000000000200b1b2");
}

TEST(GoldenMessages, fixed_ones_from_the_directory) {
  using enum wire::Type;
  using directory::LocationChange;
  wire::MessageWriter writer;
  writer.begin(kReported, 9);
  writer.add_body(wire::ReportedBody{3, 0});
  expect_fixed(writer.finish(),
               "4f4a4452000083002800000000000000090000000000000000000000000000000300000000000000");
  writer.begin(kLocated, 9);
  writer.add(wire::sample_answer(2));
  directory::Answer silent;
  silent.status = directory::LookupStatus::kSilent;
  silent.last_holder = 2;
  writer.add(silent);
  expect_fixed(
      writer.finish(),
      "4f4a445200008600b60000000200000009000000000000000000000000000000d007000000000000020000002200"
      "00000200000001021600070000000000000040000000000000000000feffffffffff000000000001000001000000"
      "0800000080000000000000000100fdffffffffff0000000000020000020000000900000000000100020000000000"
      "000000000000000000006e6e0000000000000000000000000200000000000000070000000000000000000000");
  const std::vector changes = wire::sample_changes();
  const std::span all(changes);
  expect_fixed(wire::encode_records<LocationChange>(writer, kSubscribed, 9, all.first(2)),
               "4f4a445200008700c000000002000000090000000000000000000000000000000100000000000000000"
               "000000000000001000000000000000200000003000000000000000000000006007c0000000000000000"
               "000004000004000000ffffffff010001000000000000000000000000000100000000000000000000000"
               "00000000100000000000000020000000300000040010000000000000000faffffffffff000000000005"
               "0000050000000c00000001000200000000000000000000000000");
  expect_fixed(
      wire::encode_records<LocationChange>(writer, kChanges, 0, all.subspan(2)),
      "4f4a4452000088002601000003000000000000000000000000000000000000000200000000000000000000000000"
      "00000100000000000000020000000300000080010000000000000300f9ffffffffff000000000006000006000000"
      "0d000000020000001600000004000000000000000300000000000000000000000000000000000000000000000000"
      "00000000000040000000000000000000feffffffffff000000000001000001000000080000000300000000000000"
      "00000000000000000400000000000000000000000000000000000000000000000000000000000000000000000000"
      "00000000000000000000000000000000000000000000000000000400030000000000000000000000000000000100"
      "020000000000000000000000000000006e6e");
  const std::vector<directory::PromoteOrder> orders{{kId, 2, 3}};
  expect_fixed(wire::encode_records<directory::PromoteOrder>(writer, kPromoteOrders, 0, orders),
               "4f4a445200008c00400000000100000000000000000000000000000000000000a1a2000000000000000"
               "000000000000002000000000000000300000000000000");
  writer.begin(kNodes, 9);
  writer.add(directory::NodeAnswer{directory::NodeStatus::kDead, wire::sample_info(), {3, 4}, "r"});
  expect_fixed(
      writer.finish(),
      "4f4a445200008b005800000001000000090000000000000000000000000000003600022400070000006300000000"
      "00000000000040000000000e005b666538303a3a315d3a37303030030000000000000004000000010072");
  expect_fixed(wire::encode_store_trouble(writer, "t"),
               "4f4a445200008d002500000000000000000000000000000000000000000000000300010074");
}

TEST(GoldenMessages, reads) {
  ucx::ReadMessageWriter orders(ucx::ReadMessageType::kOrders);
  orders.add({1, ucx::OrderKind::kHurry, 0, ClaimKind::kEnd, {}, kId, 2, 4, 5, 6, 7, 8, 9});
  expect_bytes(orders.message(),
               "01000100000000000100000003000100a1a200000000000000000000000000000200000004000000050"
               "00000000000000600000000000000070000000000000008000000000000000900000000000000");
  ucx::ReadMessageWriter answers(ucx::ReadMessageType::kAnswers);
  answers.add_answer(2, ucx::AnswerKind::kData, from_hex("b1b2"));
  answers.add_sighting(3, {kId, 4, 5, 6, 7, 8});
  answers.add_answer(4, ucx::AnswerKind::kUnreadable);
  expect_bytes(answers.message(),
               "020003000000000002000000010000000200000000000000b1b20300000002000000380000000000000"
               "0a1a2000000000000000000000000000004000000000000000500000000000000060000000000000008"
               "00000000000000070000000000000004000000070000000000000000000000");
  expect_bytes(ucx::encode_stream_offer({1}), "03000100000000000100");
  const direct::Ask ask{.offset = 1, .size_bytes = 2, .generation = 3, .slot = 4, .flags = 5};
  expect_bytes(std::as_bytes(std::span(&ask, 1)).subspan(16),
               "0100000000000000020000000000000003000000000000000400000005000000");
  const direct::Head head{1, 2, 3, 4, 5, 6};
  expect_bytes(std::as_bytes(std::span(&head, 1)),
               "01000000000000000200000000000000030000000000000004000000000000000500000006000000");
}

TEST(GoldenMessages, same_host) {
  Goldens<same_host::Message> all;
  all.expect(same_host::Ask{{{1}, 2}}, "001800010000000000000000000000000000000200000000000000");
  all.expect(same_host::Answer{same_host::Verdict::kOff, {1}, {'s'}},
             "0131000201000000000000000000000000000000730000000000000000000000000000000000000000000"
             "0000000000000000000");
  all.expect(same_host::Claim{{1}}, "02100001000000000000000000000000000000");
  all.expect(same_host::Grant{1}, "0308000100000000000000");
  all.expect(same_host::Reading{1, 2}, "040c00010000000200000000000000");
  EXPECT_EQ(all.missing(), 0U);
}

// tests/fabric/verbs/exchange_wire_test.cc has the other three.
TEST(GoldenMessages, verbs_refusal_and_reading) {
  static_assert(std::variant_size_v<verbs::ExchangeMessage> == 7);
  Goldens<verbs::ExchangeMessage> some;
  some.expect(verbs::Refusal{1, "why"}, "020900010000000300776879");
  some.expect(verbs::Reading{{{1, 2}}}, "03100001000c00010000000200000000000000");
  some.expect(verbs::Borrow{{1}, {{2, kId, 3, 5, 6, 7, 8}}},
              "05460001000100000000000000010038000200000000000000a1a2000000000000000000000000000003"
              "00000000000000050000000000000006000000070000000000000008000000");
  some.expect(verbs::Lent{{{1, verbs::Lent::Place{3, 4, 5}, RecordFault::kUnreadable}}},
              "062400010020000100000000000000011400030000000400000000000000050000000000000002");
}

}  // namespace
}  // namespace obj::golden_messages_test
