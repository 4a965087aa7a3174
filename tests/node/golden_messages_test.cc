// SPDX-License-Identifier: Apache-2.0
// The bytes of the messages between nodes and directories, which other releases rely on. A test
// fails for a message of its variant that has none. Neighbouring fields differ, so a change of their
// order shows, and an enum has its last value, so one that is inserted shows too.
// docs/internals/versions.md says which changes are allowed, and where the other messages are.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/fields.hh"
#include "directory/delete_messages.hh"
#include "directory/listed.hh"
#include "directory/member_messages.hh"
#include "directory/replication_messages.hh"
#include "directory/scope_message.hh"
#include "directory/wire/claim_message.hh"
#include "directory/wire/loss_message.hh"
#include "directory/wire/progress_message.hh"
#include "fabric/shm/same_host_wire.hh"
#include "fabric/tcp/bulk_stream.hh"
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

TEST(GoldenMessages, deletes) {
  namespace deletes = directory::deletes;
  const deletes::Request request{1, kId, 4, 9, {3, true, false, kLimitedUser}};
  Goldens<deletes::ToLeader> to_leader;
  to_leader.expect(request, "@");
  to_leader.expect(deletes::Reader{{kId, 1}, 2}, "@");
  to_leader.expect(deletes::Applied{2, true}, "@");
  to_leader.expect(deletes::ReplaceEnded{request, {{kId, 5}, false}, true}, "@");
  EXPECT_EQ(to_leader.missing(), 0U);

  Goldens<deletes::ToNode> to_node;
  to_node.expect(directory::FreeOrder{{kId, 2, 1, 0}, 3, 4, {5, 6, 7}}, "@");
  to_node.expect(deletes::Answer{1, deletes::Answer::Outcome::kNotOwner, 2, 3}, "@");
  to_node.expect(deletes::Verdict{{kId, 5}, true}, "@");
  EXPECT_EQ(to_node.missing(), 0U);
}

TEST(GoldenMessages, members_to_the_leader) {
  namespace members = directory::membership;
  Goldens<members::ToLeader> all;
  all.expect(members::Hello{2, true, false}, "@");
  all.expect(members::Ready{true}, "@");
  all.expect(members::Flushed{1}, "@");
  all.expect(members::FlushWanted{}, "@");
  all.expect(members::Ping{1}, "@");
  all.expect(members::Goodbye{true}, "@");
  all.expect(members::Forget{1, 2}, "@");
  all.expect(members::Confirm{1, {{kId, 2}}}, "@");
  all.expect(members::Inherited{{{2, true}}, {{kId, 3, 0, 3}}}, "@");
  all.expect(members::Restarting{1}, "@");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, members_from_the_leader) {
  namespace members = directory::membership;
  Goldens<members::ToNode> all;
  all.expect(members::Welcome{1}, "@");
  all.expect(members::Absence{2, true}, "@");
  all.expect(members::Proceed{directory::Doubt::kAll}, "@");
  all.expect(members::Admitted{}, "@");
  all.expect(members::Flush{1}, "@");
  all.expect(members::Ping{1}, "@");
  all.expect(members::Left{}, "@");
  all.expect(members::Forgotten{1, members::Forgotten::Outcome::kNotStored}, "@");
  all.expect(members::Confirmed{3, {1, 0}}, "@");
  all.expect(members::More{}, "@");
  all.expect(members::Owed{1}, "@");
  all.expect(members::Restarting{1}, "@");
  EXPECT_EQ(all.missing(), 0U);
}

constexpr replication::Terms kTerms{true, false, replication::Likeness{kId, 7, false, true}};
constexpr replication::Guest kGuest{1, 2, true, false, true, false, 3, 4};
constexpr replication::Vacancy kVacancy{1, 2, 3, {4, 5}, {6, 7}};

TEST(GoldenMessages, replicas_to_the_directory) {
  Goldens<replication::ToDirectory> all;
  all.expect(replication::NodeState{"rack", true, 2, 3, 4, 5, 6, false}, "@");
  all.expect(replication::Request{kId, 9, replication::Purpose::kTakeBack, true, 2, false, kTerms},
             "@");
  all.expect(replication::OrderEnded{kId, 1, replication::Reply::kOtherPut}, "@");
  all.expect(replication::ListMembers{}, "@");
  all.expect(kVacancy, "@");
  all.expect(replication::Offer{kId, 9, kGuest}, "@");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, replicas_from_the_directory) {
  const replication::Order order{kId, 9, 2, replication::Action::kCancel, true, 3, kTerms, 4, 6};
  Goldens<replication::ToNode> all;
  all.expect(order, "@");
  all.expect(replication::Answer{kId, 9, replication::Purpose::kDrain, replication::Verdict::kRival,
                                 2, 3, 4, true},
             "@");
  all.expect(replication::HeirLost{}, "@");
  all.expect(replication::Summary{2, 3, true}, "@");
  all.expect(replication::MemberInfo{2, "rack", true}, "@");
  all.expect(replication::GuestOrder{order, kGuest}, "@");
  all.expect(replication::Declined{kId, 9, kVacancy, true}, "@");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, scopes) {
  using directory::ScopeRequest;
  Goldens<directory::ScopeMessage> all;
  all.expect(directory::ScopeRecord{1, "job", 2, 3, true, 4, {5, 6}, {7, 1}, {8, 9}, 10}, "@");
  all.expect(directory::ScopeEnd{1, 2, 3, 4}, "@");
  all.expect(directory::ScopeUse{1, 2, 3, 4, 5, 6, 7}, "@");
  all.expect(ScopeRequest{1, ScopeRequest::Kind::kList, 3, 4, "job", 5, 6, true, 7, kLimitedUser},
             "@");
  all.expect(directory::ScopeAnswer{1, 2, 3}, "@");
  all.expect(directory::ScopeFlush{1}, "@");
  all.expect(directory::ScopeEndAck{1, 2}, "@");
  all.expect(directory::ScopeTrouble{"why"}, "@");
  all.expect(directory::ScopeHello{}, "@");
  EXPECT_EQ(all.missing(), 0U);
}

TEST(GoldenMessages, losses_and_progress) {
  Goldens<wire::LossRequest> requests;
  requests.expect(wire::SubscribeLosses{1, 2}, "@");
  requests.expect(wire::UnsubscribeLosses{1}, "@");
  requests.expect(wire::MoreLosses{1}, "@");
  requests.expect(wire::WatchHealth{}, "@");
  EXPECT_EQ(requests.missing(), 0U);

  Goldens<wire::LossNews> news;
  news.expect(wire::LossEvents{1, {{kId, 2, "name"}}}, "@");
  news.expect(wire::ObjectState{kId, directory::LossState::kSilent, 2}, "@");
  news.expect(directory::Health{1, {2}, 3, 4, 5, "why"}, "@");
  EXPECT_EQ(news.missing(), 0U);

  Goldens<wire::ProgressMessage> progress;
  progress.expect(wire::ProgressPoll{{{kId, 1}}}, "@");
  EXPECT_EQ(progress.missing(), 0U);
}

TEST(GoldenMessages, claims_and_names) {
  using wire::ClaimMessage;
  expect_record(ClaimMessage{ClaimMessage::Kind::kNotOwner, kId, 2, 3, true, 4, kLimitedUser, 6},
                "@");
  const ListCursor cursor{ListPart::kEnd, 3, 4, "after"};
  const ListQuery query{.prefix = "a",
                        .from = cursor,
                        .count_max = 5,
                        .selection = ListSelection::kUnderReplicated,
                        .delimiter = "/"};
  expect_record(directory::ListRequest{2, query, true}, "@");
  const ListedObject object{.id = kId,
                            .state = ListedState::kPrefix,
                            .data_bytes = 1,
                            .metadata_bytes = 2,
                            .copies = 3,
                            .version = 5,
                            .attributes = wire::sample_attributes(2),
                            .last_node = 6};
  const ListPage page{.error = "why", .next = cursor, .is_ordered = true, .objects = {object}};
  expect_record(directory::ListAnswer{2, false, page, true, false}, "@");
}

// The bytes are today's, and today's decoder takes them.
void expect_fixed(std::span<const std::byte> bytes, std::string_view golden) {
  expect_bytes(bytes, golden);
  EXPECT_TRUE(wire::decode_any(from_hex(golden))) << golden;
}

TEST(GoldenMessages, fixed_ones_to_the_directory) {
  using enum wire::Type;
  wire::MessageWriter writer;
  expect_fixed(wire::encode_register(writer, wire::sample_info(), true, {5, 6, 7}), "@");
  expect_fixed(wire::encode_heartbeat(writer, {1, 2}), "@");
  // Held, removed, spilled, no longer stored, and on shared storage.
  const std::vector reports{wire::sample_report(2), wire::sample_report(3), wire::sample_report(4),
                            wire::sample_report(7), wire::sample_report(8)};
  expect_fixed(wire::encode_records<directory::CopyReport>(writer, kReport, 9, reports), "@");
  expect_fixed(wire::encode_bare(writer, kInventoryBegin, 9), "@");
  expect_fixed(wire::encode_bare(writer, kInventoryEnd, 9), "@");
  expect_fixed(wire::encode_records<ObjectId>(writer, kLookup, 9, {&kId, 1}), "@");
  expect_fixed(wire::encode_records<ObjectId>(writer, kSubscribe, 9, {&kId, 1}), "@");
  expect_fixed(wire::encode_records<ObjectId>(writer, kUnsubscribe, 9, {&kId, 1}), "@");
  const std::vector<uint32_t> nodes{2, 3};
  expect_fixed(wire::encode_records<uint32_t>(writer, kNodeQuery, 9, nodes), "@");
  expect_fixed(wire::encode_node_list(writer, 9, 2), "@");
  expect_fixed(wire::encode_topic(writer, {directory::Topic::kRoom, from_hex("b1b2")}), "@");
}

TEST(GoldenMessages, fixed_ones_from_the_directory) {
  using enum wire::Type;
  using directory::LocationChange;
  wire::MessageWriter writer;
  writer.begin(kReported, 9);
  writer.add_body(wire::ReportedBody{3, 0});
  writer.add(kId);
  expect_fixed(writer.finish(), "@");
  writer.begin(kLocated, 9);
  writer.add(wire::sample_answer(2));
  directory::Answer silent;
  silent.status = directory::LookupStatus::kSilent;
  silent.last_holder = 2;
  writer.add(silent);
  expect_fixed(writer.finish(), "@");
  const std::vector changes = wire::sample_changes();
  const std::span all(changes);
  expect_fixed(wire::encode_records<LocationChange>(writer, kSubscribed, 9, all.first(2)), "@");
  expect_fixed(wire::encode_records<LocationChange>(writer, kChanges, 0, all.subspan(2)), "@");
  const std::vector<directory::PromoteOrder> orders{{kId, 2, 3}};
  expect_fixed(wire::encode_records<directory::PromoteOrder>(writer, kPromoteOrders, 0, orders),
               "@");
  writer.begin(kNodes, 9);
  writer.add(directory::NodeAnswer{directory::NodeStatus::kDead, wire::sample_info(), {3, 4}});
  expect_fixed(writer.finish(), "@");
  expect_fixed(wire::encode_cluster_features(writer, 5), "@");
}

TEST(GoldenMessages, reads) {
  ucx::ReadMessageWriter orders(ucx::ReadMessageType::kOrders);
  orders.add({1, ucx::OrderKind::kHurry, {}, kId, 2, 4, 5, 6, 7, 8, 9});
  expect_bytes(orders.message(), "@");
  ucx::ReadMessageWriter answers(ucx::ReadMessageType::kAnswers);
  answers.add_answer(2, ucx::AnswerKind::kData, from_hex("b1b2"));
  answers.add_sighting(3, {kId, 4, 5, 6, 7, 8});
  answers.add_answer(4, ucx::AnswerKind::kUnreadable);
  expect_bytes(answers.message(), "@");
  expect_bytes(ucx::encode_stream_offer({.port = 1, .reserved = {}, .token = {std::byte{2}}}), "@");
  const ucx::StreamHeader stream{1, 3, ucx::StreamKind::kKept};
  expect_bytes(std::as_bytes(std::span(&stream, 1)), "@");
  const ucx::FrameHeader frame{1, ucx::FrameKind::kBulk, {}};
  expect_bytes(std::as_bytes(std::span(&frame, 1)), "@");
}

TEST(GoldenMessages, same_host) {
  Goldens<same_host::Message> all;
  all.expect(same_host::Ask{{{1}, 2}}, "@");
  all.expect(same_host::Answer{same_host::Verdict::kOff, {1}, {'s'}}, "@");
  all.expect(same_host::Claim{{1}}, "@");
  all.expect(same_host::Grant{1}, "@");
  all.expect(same_host::Reading{1, 2}, "@");
  EXPECT_EQ(all.missing(), 0U);
}

// tests/fabric/verbs/exchange_wire_test.cc has the other three.
TEST(GoldenMessages, verbs_refusal_and_reading) {
  static_assert(std::variant_size_v<verbs::ExchangeMessage> == 5);
  Goldens<verbs::ExchangeMessage> some;
  some.expect(verbs::Refusal{1, "why"}, "@");
  some.expect(verbs::Reading{{{1, 2}}}, "@");
}

}  // namespace
}  // namespace obj::golden_messages_test
