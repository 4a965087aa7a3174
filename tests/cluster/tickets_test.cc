// SPDX-License-Identifier: Apache-2.0
// tests/cluster/tickets_test.cc -- the C calls for lookups and tickets, with real daemons.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <string>
#include <vector>

#include "tests/cluster/cluster.hh"

namespace obj::tickets_test {
namespace {

using testing::ElementsAre;

constexpr int32_t kPatienceMs = 30'000;

obj_ticket put_with_ticket(const Client& client, const std::string& name) {
  const obj_id id = id_of(name);
  obj_ticket ticket{};
  EXPECT_THAT(put(client, id, name, "metadata"), Gives(OBJ_OK));
  EXPECT_THAT(obj_ticket_make(client.get(), &id, &ticket), Gives(OBJ_OK));
  return ticket;
}

// Hosts and releases must agree on these bytes.
TEST(Tickets, have_a_fixed_encoding) {
  const std::string text =
      "ticket:4f4a543107000000000102030405060708090a0b0c0d0e0fd107875bd26e4a25";
  obj_ticket ticket;
  obj_id id;
  ASSERT_THAT(obj_ticket_from_text(text.c_str(), &ticket), Gives(OBJ_OK));
  ASSERT_THAT(obj_ticket_id(&ticket, &id), Gives(OBJ_OK));
  for (uint8_t i = 0; i < OBJ_ID_BYTES; i++) EXPECT_EQ(id.bytes[i], i);
  std::array<char, OBJ_TICKET_TEXT_BYTES> again{};
  obj_ticket_to_text(&ticket, again.data());
  EXPECT_EQ(again.data(), text);
}

TEST(Tickets, with_any_byte_damaged_give_their_object_or_an_error) {
  TestCluster cluster(2);
  size_t got = 0;
  for (size_t i = 0; i < OBJ_TICKET_BYTES; i++) {
    const std::string name = "object " + std::to_string(i);
    obj_ticket ticket = put_with_ticket(cluster[0].client, name);
    ticket.bytes[i] ^= 0x40;
    obj_view view{};
    const int status = obj_get_by_ticket(cluster[1].client.get(), &ticket, kPatienceMs, 0, &view);
    if (status == OBJ_EINVAL) continue;
    ASSERT_THAT(status, Gives(OBJ_OK));
    EXPECT_EQ(data_of(view), name);
    got++;
  }
  EXPECT_EQ(got, sizeof(uint32_t));  // those of the node's number
}

TEST(Tickets, can_be_made_before_their_put_and_beside_another_one) {
  TestCluster cluster(2);
  obj_client* const reader = cluster[1].client.get();
  const obj_id id = id_of("later");
  const obj_ticket other = put_with_ticket(cluster[0].client, "other");
  obj_ticket own{};
  obj_ticket beside{};
  EXPECT_THAT(obj_ticket_make(cluster[0].client.get(), &id, &own), Gives(OBJ_ENOTFOUND));
  EXPECT_THAT(obj_ticket_ahead(reader, &id, &own, &beside), Gives(OBJ_EINVAL));
  ASSERT_THAT(obj_ticket_ahead(cluster[0].client.get(), &id, nullptr, &own), Gives(OBJ_OK));
  ASSERT_THAT(obj_ticket_ahead(reader, &id, &other, &beside), Gives(OBJ_OK));
  obj_view view{};
  obj_request* request = nullptr;
  EXPECT_THAT(obj_get_by_ticket(reader, &own, 0, OBJ_GET_EXPECTED | OBJ_GET_IF_EXISTS, &view),
              Gives(OBJ_EINVAL));
  ASSERT_THAT(obj_get_by_ticket_async(reader, &own, kPatienceMs, OBJ_GET_EXPECTED, &view, &request),
              Gives(OBJ_OK));
  const obj_ticket made = put_with_ticket(cluster[0].client, "later");
  EXPECT_THAT(own.bytes, testing::ElementsAreArray(made.bytes));
  EXPECT_THAT(beside.bytes, testing::ElementsAreArray(made.bytes));
  ASSERT_THAT(obj_wait_all(reader, &request, 1, kPatienceMs, nullptr), Gives(OBJ_OK));
  EXPECT_EQ(data_of(view), "later");
}

TEST(Tickets, of_a_multi_get_have_a_status_each) {
  TestCluster cluster(2);
  obj_client* const reader = cluster[1].client.get();
  const obj_ticket good = put_with_ticket(cluster[0].client, "good");
  const obj_ticket deleted = put_with_ticket(cluster[0].client, "deleted");
  const obj_id deleted_id = id_of("deleted");
  ASSERT_THAT(obj_delete(reader, &deleted_id), Gives(OBJ_OK));
  const std::array tickets{good, obj_ticket{}, deleted, good};
  std::array<obj_view, 4> views{};
  std::array<int, 4> statuses{};
  const auto get_all = [&](size_t count, uint32_t flags) {
    return obj_get_many_by_ticket(reader, tickets.data(), count, OBJ_FOREVER, flags, views.data(),
                                  statuses.data());
  };
  EXPECT_THAT(get_all(0, 0), Gives(OBJ_OK));
  EXPECT_THAT(get_all(1, 2), Gives(OBJ_EINVAL));
  EXPECT_THAT(get_all(4, OBJ_GET_IF_EXISTS), Gives(OBJ_EINVAL));
  ASSERT_THAT(statuses, ElementsAre(OBJ_OK, OBJ_EINVAL, OBJ_ENOTFOUND, OBJ_OK));
  EXPECT_EQ(data_of(views[0]), "good");
  EXPECT_EQ(metadata_of(views[3]), "metadata");
  EXPECT_THAT(obj_release_many(reader, views.data(), views.size()), Gives(OBJ_OK));
}

TEST(Tickets, work_while_the_directory_is_frozen) {
  TestCluster cluster(3);
  obj_client* const reader = cluster[2].client.get();
  obj_view view{};
  obj_ticket ticket = put_with_ticket(cluster[1].client, "before");
  ASSERT_THAT(obj_get_by_ticket(reader, &ticket, kPatienceMs, 0, &view), Gives(OBJ_OK));
  ticket = put_with_ticket(cluster[1].client, "during");
  put_with_ticket(cluster[2].client, "own");
  cluster[0].stop();
  obj_request* request = nullptr;
  ASSERT_THAT(
      obj_get_by_ticket_async(reader, &ticket, kPatienceMs, OBJ_GET_IF_EXISTS, &view, &request),
      Gives(OBJ_OK));
  ASSERT_THAT(obj_wait_all(reader, &request, 1, OBJ_FOREVER, nullptr), Gives(OBJ_OK));
  EXPECT_EQ(data_of(view), "during");

  const std::array ids{id_of("absent"), id_of("own")};
  std::array<obj_presence, 2> found{};
  EXPECT_THAT(obj_lookup(reader, ids.data(), ids.size(), 100, found.data()), Gives(OBJ_ETIMEOUT));
  EXPECT_EQ(found[0].status, OBJ_ETIMEOUT);
  EXPECT_EQ(found[1].place, OBJ_PLACE_LOCAL_MEMORY);
  cluster[0].go_on();
}

TEST(Lookups, of_more_ids_than_the_session_has_requests_keep_their_order) {
  TestCluster cluster(2);
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.requests_max = 16;
  options.flags = OBJ_READ_ONLY;
  const Client reader = cluster[1].objd->open(options);
  const obj_id there = id_of("there");
  ASSERT_THAT(put(cluster[0].client, there, "data", "meta-data"), Gives(OBJ_OK));
  std::vector<obj_id> ids(3001);
  for (size_t i = 0; i < ids.size(); i++) ids[i] = i % 3 == 0 ? there : id_of(std::to_string(i));
  std::vector<obj_presence> found(ids.size());
  EXPECT_THAT(obj_lookup(reader.get(), nullptr, 0, 0, nullptr), Gives(OBJ_OK));
  ASSERT_THAT(obj_lookup(reader.get(), ids.data(), ids.size(), kPatienceMs, found.data()),
              Gives(OBJ_OK));
  for (size_t i = 0; i < ids.size(); i++) {
    ASSERT_EQ(found[i].status, i % 3 == 0 ? OBJ_OK : OBJ_ENOTFOUND) << i;
    ASSERT_EQ(found[i].metadata_bytes, i % 3 == 0 ? 9U : 0U) << i;
  }
  obj_view view{};
  EXPECT_THAT(obj_get_with(reader.get(), &ids[1], OBJ_FOREVER, OBJ_GET_IF_EXISTS, &view),
              Gives(OBJ_ENOTFOUND));
}

TEST(Lookups, do_not_find_an_object_that_is_not_sealed) {
  TestCluster cluster(1);
  obj_client* const client = cluster[0].client.get();
  const obj_id id = id_of("open");
  obj_buffer buffer{};
  ASSERT_THAT(obj_create(client, &id, 7, 0, kPatienceMs, &buffer), Gives(OBJ_OK));
  obj_presence found{};
  ASSERT_THAT(obj_lookup(client, &id, 1, kPatienceMs, &found), Gives(OBJ_OK));
  EXPECT_EQ(found.status, OBJ_ENOTFOUND);
  EXPECT_EQ(found.place, OBJ_PLACE_CREATING);
}

}  // namespace
}  // namespace obj::tickets_test
