// SPDX-License-Identifier: Apache-2.0
// tests/loopback/put_options_test.cc -- obj_put_with() and its relatives, through the public API.
//
// Method: a node on a thread of this process, and a client of it.
#include <gtest/gtest.h>

#include <cstring>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tests/loopback/support/client.hh"
#include "tests/loopback/support/in_process_node.hh"

namespace obj::put_options_test {
namespace {

using testing::HasSubstr;

obj_put_options named(const std::string& name, uint32_t flags = 0) {
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.name = name.c_str();
  options.flags = flags;
  return options;
}

class PutOptions : public testing::Test {
 protected:
  int put_with(const obj_id* id, const std::string& data, const obj_put_options& options) {
    return obj_put_with(client_.get(), id, data.data(), data.size(), nullptr, 0, 0, &options);
  }
  bool reads(const std::string& name, const std::string& data) {
    obj_view view{};
    if (get(client_, id_of(name), view) != OBJ_OK) return false;
    const bool is_same = data_of(view) == data;
    obj_release(client_.get(), &view);
    return is_same;
  }

  InProcessNode node_;
  Client client_ = node_.open();
};

TEST_F(PutOptions, a_full_staging_block_with_the_longest_name_takes_one_exchange) {
  const std::string name(OBJ_NAME_BYTES_MAX, 'n');
  const std::string data = pattern(4096, 1);
  ASSERT_THAT(put_with(nullptr, data, named(name, OBJ_PUT_KEEP)), Gives(OBJ_OK));
  EXPECT_TRUE(reads(name, data));
  EXPECT_EQ(status_of(client_)["counters"]["puts"], 1);
  EXPECT_EQ(status_of(client_)["counters"]["creates"], 0);
}

TEST_F(PutOptions, a_buffer_with_options_is_filled_and_sealed) {
  const std::string name = "draft";
  const std::string data = pattern(100'000, 2);
  const obj_put_options options = named(name);
  obj_buffer buffer{};
  ASSERT_THAT(obj_create_with(client_.get(), nullptr, data.size(), 0, 1000, &options, &buffer),
              Gives(OBJ_OK));
  std::memcpy(buffer.data, data.data(), data.size());
  ASSERT_THAT(obj_seal(client_.get(), &buffer), Gives(OBJ_OK));
  EXPECT_TRUE(reads(name, data));
  EXPECT_TRUE(is_at_rest(client_, 1));
}

// More than there are staging blocks. Each name is gone when its call has returned.
TEST_F(PutOptions, asynchronous_puts_copy_their_options) {
  const std::string data = "bytes";
  std::vector<obj_request*> requests(1000);
  for (size_t i = 0; i < requests.size(); i++) {
    const std::string name = "a name that is too long for a small string " + std::to_string(i);
    const obj_put_options options = named(name);
    ASSERT_THAT(obj_put_with_async(client_.get(), nullptr, data.data(), data.size(), nullptr, 0,
                                   60'000, &options, &requests[i]),
                Gives(OBJ_OK));
  }
  ASSERT_THAT(obj_wait_all(client_.get(), requests.data(), requests.size(), 60'000, nullptr),
              Gives(OBJ_OK));
  EXPECT_TRUE(reads("a name that is too long for a small string 999", data));
  EXPECT_TRUE(is_at_rest(client_, requests.size()));
}

TEST_F(PutOptions, an_object_is_described_with_its_options_from_its_create_on) {
  const std::string name = "draft";
  obj_put_options options = named(name, OBJ_PUT_CACHE);
  options.ttl_ms = 3'600'000;
  const obj_id id = id_of(name);
  obj_entry entry{};
  EXPECT_THAT(obj_describe(client_.get(), &id, 0, &entry), Gives(OBJ_ENOTFOUND));
  obj_buffer buffer{};
  ASSERT_THAT(obj_create_with(client_.get(), &id, 10, 0, 0, &options, &buffer), Gives(OBJ_OK));
  ASSERT_THAT(obj_describe(client_.get(), &id, 0, &entry), Gives(OBJ_OK));
  EXPECT_EQ(entry.info.state, OBJ_STATE_CREATING);
  EXPECT_EQ(entry.ttl_ms, options.ttl_ms);
  ASSERT_THAT(obj_seal(client_.get(), &buffer), Gives(OBJ_OK));
  ASSERT_THAT(obj_describe(client_.get(), &id, OBJ_CLUSTER, &entry), Gives(OBJ_OK));
  EXPECT_EQ(entry.name, name);
  EXPECT_EQ(entry.flags, OBJ_PUT_CACHE);
  EXPECT_EQ(entry.info.data_bytes, 10u);
  EXPECT_LE(entry.ttl_ms, options.ttl_ms);
  EXPECT_GT(entry.ttl_ms, options.ttl_ms - 600'000);
}

// More than a page, and more than the client has tags.
TEST_F(PutOptions, a_delete_by_prefix_spares_other_and_unnamed_objects) {
  for (int i = 0; i < 600; i++) {
    const std::string name = (i % 2 == 0 ? "a/" : "b/") + std::to_string(i);
    ASSERT_THAT(put_with(nullptr, "bytes", named(name)), Gives(OBJ_OK));
  }
  ASSERT_THAT(put(client_, id_of("a/unnamed"), "bytes"), Gives(OBJ_OK));
  obj_open_options few_tags = OBJ_OPEN_OPTIONS_INIT;
  few_tags.requests_max = 16;
  const Client client = node_.open(few_tags);
  uint64_t deleted = 0;
  EXPECT_THAT(obj_delete_prefix(client.get(), "", 0, nullptr, &deleted), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_delete_prefix(client.get(), "a/", 0, nullptr, &deleted), Gives(OBJ_OK));
  EXPECT_EQ(deleted, 300u);
  EXPECT_TRUE(reads("b/599", "bytes"));
  EXPECT_THAT(obj_delete_prefix(client.get(), "", OBJ_ALL_NAMES, nullptr, &deleted), Gives(OBJ_OK));
  EXPECT_TRUE(is_at_rest(client_, 1));
}

TEST_F(PutOptions, bad_options_are_refused_with_their_cause) {
  const std::string name = "x";
  const std::string too_long(OBJ_NAME_BYTES_MAX + 1, 'n');
  using Spoil = std::function<void(obj_put_options&)>;
  const std::vector<std::pair<std::string, Spoil>> cases = {
      {"keep and cache", [](auto& bad) { bad.flags = OBJ_PUT_KEEP | OBJ_PUT_CACHE; }},
      {"excludes cache",
       [](auto& bad) {
         bad.flags = OBJ_PUT_CACHE;
         bad.replicas = 2;
       }},
      {"durable implies keep", [](auto& bad) { bad.flags = OBJ_PUT_DURABLE | OBJ_PUT_CACHE; }},
      {"unknown flags 0x800", [](auto& bad) { bad.flags = OBJ_PUT_KEEP | 0x800; }},
      {"257 replicas", [](auto& bad) { bad.replicas = 257; }},
      {"100 years", [](auto& bad) { bad.ttl_ms = UINT64_MAX; }},
      {"has 0 bytes", [](auto& bad) { bad.name = ""; }},
      {"has 1025 bytes", [&](auto& bad) { bad.name = too_long.c_str(); }},
      {"the name has the id", [](auto& bad) { bad.name = "y"; }},
      {"scope's name", [&](auto& bad) { bad.scope = too_long.c_str(); }},
      {"OBJ_PUT_OPTIONS_INIT", [](auto& bad) { bad.struct_bytes = 0; }},
      {"reserved", [](auto& bad) { bad.reserved = 1; }},
  };
  const obj_id id = id_of(name);
  for (const auto& [cause, spoil] : cases) {
    obj_put_options options = named(name);
    spoil(options);
    EXPECT_THAT(put_with(&id, "bytes", options), Gives(OBJ_EINVAL)) << cause;
    EXPECT_THAT(obj_last_error(), HasSubstr(cause));
  }
  EXPECT_THAT(put_with(nullptr, "bytes", OBJ_PUT_OPTIONS_INIT), Gives(OBJ_EINVAL));
  EXPECT_TRUE(is_at_rest(client_, 0));
}

}  // namespace
}  // namespace obj::put_options_test
