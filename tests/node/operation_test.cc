// SPDX-License-Identifier: Apache-2.0
// tests/node/operation_test.cc -- what decode() lets through, and what it calls a breach.
//
// Each field is set to its last good and first bad value.
#include "node/base/operation.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <vector>

namespace obj {
namespace {

using session::Layout;
using session::Request;
using session::RequestOp;

constexpr Layout kLayout = Layout::of(16, 100);

Request request_of(RequestOp op) {
  Request request{};
  request.op = op;
  request.tag = 15;
  std::memset(request.id, 0xab, sizeof request.id);
  return request;
}

Request put_of(uint64_t data_bytes, uint32_t metadata_bytes, uint32_t block) {
  Request request = request_of(RequestOp::kPutInline);
  request.create.data_bytes = data_bytes;
  request.create.metadata_bytes = metadata_bytes;
  request.create.staging_block = block;
  return request;
}

// The field that decode() names, or "" if it accepts.
std::string breach(const Request& request) {
  const auto operation = decode(request, kLayout);
  return operation ? "" : operation.error().where;
}

TEST(Decode, reads_every_field_of_a_create) {
  Request request = request_of(RequestOp::kCreate);
  request.create.data_bytes = UINT64_MAX;  // its size is for the store to judge
  request.create.metadata_bytes = 7;
  request.create.timeout_ms = -1;
  const auto operation = decode(request, kLayout);
  ASSERT_TRUE(operation.has_value());
  const auto& create = std::get<op::Create>(*operation);
  EXPECT_EQ(create.id.bytes[3], 0xab);
  EXPECT_EQ(create.data_bytes, UINT64_MAX);
  EXPECT_EQ(create.metadata_bytes, 7u);
  EXPECT_EQ(create.timeout_ms, -1);
}

// Decodes a put of the id of `name`, whose options block holds `attributes` and `scope`.
Result<Operation> decode_with(RequestOp kind, const std::string& name, const Attributes& attributes,
                              const std::string& scope) {
  ByteWriter block;
  encode_attributes(AttributesRef(attributes), block);
  Request request = request_of(kind);
  std::memcpy(request.id, object_id_from_name(name).bytes.data(), sizeof request.id);
  request.create.attributes_bytes = static_cast<uint16_t>(block.size());
  request.create.scope_bytes = static_cast<uint16_t>(scope.size());
  block.raw(std::as_bytes(std::span(scope)));
  std::vector<std::byte> blocks(size_t{kLayout.requests_max} * session::kOptionsBlockBytes);
  std::ranges::copy(block.bytes(), blocks.data() + request.tag * session::kOptionsBlockBytes);
  return decode(request, kLayout, blocks);
}

TEST(Decode, reads_the_options_of_a_put_from_the_block_of_its_tag) {
  const Attributes given{.retention = Retention::kCache, .scope = scope_id_of("job"), .name = "x"};
  const auto create = std::get<op::Create>(*decode_with(RequestOp::kCreate, "x", given, "job"));
  EXPECT_EQ(*create.attributes, given);
  EXPECT_EQ(create.scope_name, "job");
  const auto put = std::get<op::PutInline>(*decode_with(RequestOp::kPutInline, "x", given, "job"));
  EXPECT_EQ(*put.attributes, given);
}

TEST(Decode, refuses_a_name_or_scope_that_does_not_match_its_hash) {
  const Attributes given{.scope = scope_id_of("job"), .name = "x"};
  EXPECT_STREQ(decode_with(RequestOp::kCreate, "y", given, "job").error().where, "name");
  EXPECT_STREQ(decode_with(RequestOp::kCreate, "x", given, "other").error().where, "scope");
  EXPECT_STREQ(decode_with(RequestOp::kCreate, "x", given, "").error().where, "scope");
  EXPECT_STREQ(decode_with(RequestOp::kCreate, "x", {}, "job").error().where, "scope");
  Request too_long = request_of(RequestOp::kCreate);
  too_long.create.attributes_bytes = UINT16_MAX;
  EXPECT_EQ(breach(too_long), "options");
}

TEST(Decode, accepts_an_inline_put_up_to_its_block_and_no_further) {
  EXPECT_EQ(breach(put_of(4096, 0, 15)), "");
  EXPECT_EQ(breach(put_of(4097, 0, 15)), "data_bytes");
  EXPECT_EQ(breach(put_of(UINT64_MAX, 0, 15)), "data_bytes");
  EXPECT_EQ(breach(put_of(4088, 8, 15)), "");
  EXPECT_EQ(breach(put_of(4089, 8, 15)), "metadata_bytes");  // metadata starts at 4096
  EXPECT_EQ(breach(put_of(0, 4096, 15)), "");
  EXPECT_EQ(breach(put_of(0, UINT32_MAX, 15)), "metadata_bytes");
  EXPECT_EQ(breach(put_of(0, 0, 16)), "staging_block");
}

TEST(Decode, refuses_tags_cells_and_flags_out_of_range) {
  Request request = request_of(RequestOp::kGet);
  request.get.pin_cell = 99;
  EXPECT_EQ(breach(request), "");
  request.get.pin_cell = 100;
  EXPECT_EQ(breach(request), "pin_cell");
  request.get.pin_cell = 0;
  request.tag = 16;
  EXPECT_EQ(breach(request), "tag");
  request.tag = 0;
  request.flags = session::kMore;
  EXPECT_EQ(breach(request), "");
  request.flags = 2;
  EXPECT_EQ(breach(request), "flags");
}

TEST(Decode, lets_only_calls_of_many_objects_say_that_more_follow) {
  for (uint16_t op = 1; op <= 13; op++) {
    Request request = request_of(RequestOp{op});
    request.pin.owner[0] = 'x';  // or a number of something, for other operations
    request.flags = session::kMore;
    const bool may = request.op == RequestOp::kGet || request.op == RequestOp::kPrefetch;
    if (may) request.get.pin_cell = 0;
    EXPECT_EQ(breach(request), may ? "" : "flags") << op;
  }
}

TEST(Decode, reads_every_field_of_a_get_or_wait_for_a_newer_version) {
  Request request = request_of(RequestOp::kGet);
  request.flags = session::kNewer;
  request.get.after = UINT64_MAX - 1;
  request.get.timeout_ms = -1;
  request.get.pin_cell = 99;
  const auto get = std::get<op::GetNewer>(decode(request, kLayout).value());
  EXPECT_TRUE(std::ranges::equal(get.id.bytes, request.id));
  EXPECT_EQ(get.after, UINT64_MAX - 1);
  EXPECT_EQ(get.timeout_ms, -1);
  EXPECT_EQ(get.pin_cell, 99U);
  request.get.pin_cell = 100;
  EXPECT_EQ(breach(request), "pin_cell");
  request.op = RequestOp::kWait;
  EXPECT_FALSE(std::get<op::GetNewer>(decode(request, kLayout).value()).pin_cell);
}

TEST(Decode, lets_only_a_single_get_or_wait_ask_for_a_newer_version) {
  for (uint16_t op = 1; op <= 41; op++) {
    Request request = request_of(RequestOp{op});
    request.flags = session::kNewer;
    const bool may = request.op == RequestOp::kGet || request.op == RequestOp::kWait;
    EXPECT_EQ(breach(request), may ? "" : "flags") << op;
    request.flags = session::kNewer | session::kMore;
    EXPECT_EQ(breach(request), "flags") << op;
  }
}

TEST(Decode, takes_a_push_to_any_node_but_0) {
  Request request = request_of(RequestOp::kPush);
  EXPECT_EQ(breach(request), "node");
  request.push.node = 77;
  EXPECT_EQ(std::get<op::Push>(*decode(request, kLayout)).node, 77u);
}

TEST(Decode, refuses_a_cancel_of_an_impossible_tag) {
  Request request = request_of(RequestOp::kCancel);
  request.cancel.target_tag = 15;
  EXPECT_EQ(breach(request), "");
  request.cancel.target_tag = 16;
  EXPECT_EQ(breach(request), "target_tag");
}

TEST(Decode, wants_an_owner_of_1_to_31_bytes_and_a_nul) {
  Request request = request_of(RequestOp::kPin);
  EXPECT_EQ(breach(request), "owner");  // empty
  std::memset(request.pin.owner, 'x', sizeof request.pin.owner);
  EXPECT_EQ(breach(request), "owner");  // no NUL
  request.pin.owner[31] = '\0';
  request.pin.timeout_ms = 77;
  const auto operation = decode(request, kLayout);
  ASSERT_TRUE(operation.has_value());
  EXPECT_EQ(std::get<op::Pin>(*operation).owner, std::string(31, 'x'));
  EXPECT_EQ(std::get<op::Pin>(*operation).timeout_ms, 77);
}

TEST(Decode, refuses_operations_that_it_does_not_know) {
  for (const uint32_t op : {0u, 19u, 255u, 65535u}) {
    EXPECT_EQ(breach(request_of(static_cast<RequestOp>(op))), "op") << op;
  }
}

TEST(Decode, never_yields_an_operation_outside_the_layout_from_random_bytes) {
  std::mt19937_64 random(7);
  for (int i = 0; i < 200'000; i++) {
    Request request;
    for (size_t at = 0; at < sizeof request; at += 8) {
      const uint64_t word = random() & random();  // many zero bits, so that checks are passed too
      std::memcpy(reinterpret_cast<char*>(&request) + at, &word, 8);
    }
    request.op = static_cast<RequestOp>(random() % 14);
    const auto operation = decode(request, kLayout);
    if (!operation) continue;
    if (const auto* get = std::get_if<op::Get>(&*operation)) {
      ASSERT_LT(get->pin_cell, kLayout.pins_max);
    }
    if (const auto* put = std::get_if<op::PutInline>(&*operation)) {
      ASSERT_LT(put->staging_block, kLayout.staging_blocks);
      ASSERT_LE((put->data_bytes + 7u) / 8 * 8 + put->metadata_bytes, session::kStagingBlockBytes);
    }
  }
}

}  // namespace
}  // namespace obj
