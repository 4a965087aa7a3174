// SPDX-License-Identifier: Apache-2.0
// tests/loopback/streams_test.cc -- streams, and the obj_get_newer() that they are built on.
//
// Method: the node and all sides run in this process, so that one sanitizer sees them.
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "tests/loopback/support/in_process_node.hh"
#include "tests/loopback/support/wait_until.hh"

namespace obj::streams_test {
namespace {

constexpr int32_t kLongMs = 60'000;

class GetNewer : public testing::Test {
 protected:
  void replace(const std::string& data) const {
    obj_put_options options = OBJ_PUT_OPTIONS_INIT;
    options.flags = OBJ_PUT_REPLACE;
    ASSERT_THAT(
        obj_put_with(client_.get(), &id_, data.data(), data.size(), nullptr, 0, kLongMs, &options),
        Gives(OBJ_OK));
  }
  int newer(int32_t timeout_ms, obj_view* view) {
    return obj_get_newer(client_.get(), &id_, version_, timeout_ms, view, &version_);
  }
  void start(obj_view* view) {
    ASSERT_THAT(
        obj_get_newer_async(client_.get(), &id_, version_, kLongMs, view, &version_, &request_),
        Gives(OBJ_OK));
  }
  int collect() {
    int status = OBJ_ESYSTEM;
    obj_wait_all(client_.get(), &request_, 1, OBJ_FOREVER, &status);
    return status;
  }
  std::string take_data() {
    std::string data(data_of(view_));
    EXPECT_THAT(obj_release(client_.get(), &view_), Gives(OBJ_OK));
    return data;
  }

  const obj_id id_ = id_of("changing");
  obj_view view_{};
  uint64_t version_ = 0;
  obj_request* request_ = nullptr;
  InProcessNode node_;
  Client client_ = node_.open();
};

TEST_F(GetNewer, never_goes_back_and_sees_the_last_value) {
  constexpr int kLast = 200;
  EXPECT_THAT(newer(0, &view_), Gives(OBJ_ETIMEOUT));
  const std::jthread writer([this] {
    for (int value = 1; value <= kLast; value++) replace(std::to_string(value));
  });
  for (int seen = 0; seen < kLast;) {
    ASSERT_THAT(newer(kLongMs, &view_), Gives(OBJ_OK));
    const int value = std::stoi(take_data());
    ASSERT_GT(value, seen);
    seen = value;
  }
  EXPECT_THAT(newer(10, &view_), Gives(OBJ_ETIMEOUT));
}

TEST_F(GetNewer, a_request_waits_through_a_delete) {
  replace("old");
  ASSERT_THAT(newer(0, nullptr), Gives(OBJ_OK));
  const uint64_t old = version_;
  start(&view_);
  ASSERT_THAT(obj_delete(client_.get(), &id_), Gives(OBJ_OK));
  replace("new");
  ASSERT_THAT(collect(), Gives(OBJ_OK));
  EXPECT_GT(version_, old);
  EXPECT_EQ(take_data(), "new");
}

TEST_F(GetNewer, a_request_without_a_view_pins_nothing) {
  start(nullptr);
  replace("first");
  ASSERT_THAT(collect(), Gives(OBJ_OK));
  EXPECT_NE(version_, 0U);
  EXPECT_TRUE(is_at_rest(client_, 1));
}

TEST_F(GetNewer, a_cancel_or_a_close_leaves_nothing_behind) {
  for (obj_view* view : {&view_, static_cast<obj_view*>(nullptr)}) {
    start(view);
    ASSERT_THAT(obj_cancel(client_.get(), request_), Gives(OBJ_OK));
    EXPECT_THAT(collect(), Gives(OBJ_ECANCELLED));
  }
  start(&view_);
  client_ = node_.open();
  replace("late");
  EXPECT_EQ(version_, 0U);
  EXPECT_TRUE(wait_until([&] { return static_cast<bool>(is_at_rest(client_, 1)); }));
}

TEST_F(GetNewer, refuses_null_arguments) {
  EXPECT_THAT(obj_get_newer(client_.get(), nullptr, 0, 0, &view_, &version_), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_get_newer(client_.get(), &id_, 0, 0, &view_, nullptr), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_get_newer_async(client_.get(), &id_, 0, 0, &view_, &version_, nullptr),
              Gives(OBJ_EINVAL));
}

class Streams : public testing::Test {
 protected:
  using Side = std::unique_ptr<obj_stream, decltype(&obj_stream_close)>;
  static constexpr uint64_t kSteps = 40;

  Side join(decltype(&obj_stream_open_writer) how, const Client& client, uint32_t rank = 0) const {
    obj_stream_options options = options_;
    options.rank = rank;
    obj_stream* stream = nullptr;
    EXPECT_THAT(how(client.get(), "field", &options, kLongMs, &stream), Gives(OBJ_OK));
    return {stream, obj_stream_close};
  }
  static std::string piece(uint64_t step, uint32_t rank) { return pattern(step * 500, rank); }
  static int put_piece(const Side& writer, const std::string& data) {
    return obj_stream_put(writer.get(), data.data(), data.size(), nullptr, 0, kLongMs);
  }
  static std::string get_piece(const Client& client, const Side& reader, uint32_t rank) {
    obj_view view{};
    EXPECT_THAT(obj_stream_get(reader.get(), rank, kLongMs, &view), Gives(OBJ_OK));
    std::string data(data_of(view));
    obj_release(client.get(), &view);
    return data;
  }
  int next(const Side& reader) { return obj_stream_next(reader.get(), kLongMs, &step_); }

  void write_steps(const Client& client, uint32_t rank) const {
    const Side writer = join(obj_stream_open_writer, client, rank);
    for (uint64_t step = 0; step < kSteps; step++) {
      ASSERT_THAT(put_piece(writer, piece(step, rank)), Gives(OBJ_OK));
    }
    EXPECT_THAT(obj_stream_end(writer.get(), kLongMs), Gives(OBJ_OK));
  }
  void read_from_two_ranks(const Client& first, const Client& second) {
    options_.ranks = 2;
    const std::jthread one([&] { write_steps(first, 0); });
    const std::jthread other([&] { write_steps(second, 1); });
    const Side reader = join(obj_stream_open_reader, client_);
    for (uint64_t step = 0; step < kSteps; step++) {
      ASSERT_THAT(next(reader), Gives(OBJ_OK));
      ASSERT_EQ(step_.number, step);
      ASSERT_EQ(get_piece(client_, reader, 0), piece(step, 0));
      ASSERT_EQ(get_piece(client_, reader, 1), piece(step, 1));
    }
    EXPECT_THAT(next(reader), Gives(OBJ_EEND));
  }

  void TearDown() override {
    EXPECT_TRUE(wait_until([&] { return static_cast<bool>(is_at_rest(client_, 0)); }))
        << is_at_rest(client_, 0).message();
  }

  InProcessNode node_;
  const Client client_ = node_.open();
  obj_stream_options options_ = OBJ_STREAM_OPTIONS_INIT;
  obj_step step_{};
};

TEST_F(Streams, a_piece_cannot_be_a_cache_object) {
  const Side writer = join(obj_stream_open_writer, client_);
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = OBJ_PUT_CACHE;
  EXPECT_THAT(obj_stream_reserve(writer.get(), kLongMs, &options), Gives(OBJ_EINVAL));
}

TEST_F(Streams, threads_with_their_own_clients) { read_from_two_ranks(node_.open(), node_.open()); }

TEST_F(Streams, threads_that_share_a_client) { read_from_two_ranks(client_, client_); }

TEST_F(Streams, only_a_seal_makes_a_step_and_a_close_is_no_end) {
  Side writer = join(obj_stream_open_writer, client_);
  const Side reader = join(obj_stream_open_reader, client_);
  obj_buffer buffer{};
  ASSERT_THAT(obj_stream_create(writer.get(), 100, 0, kLongMs, &buffer), Gives(OBJ_OK));
  ASSERT_THAT(obj_abort(client_.get(), &buffer), Gives(OBJ_OK));
  EXPECT_THAT(obj_stream_seal(writer.get(), &buffer), Gives(OBJ_EINVAL));
  ASSERT_THAT(obj_stream_create(writer.get(), 1, 0, kLongMs, &buffer), Gives(OBJ_OK));
  *static_cast<char*>(buffer.data) = 'a';
  const obj_id other_id{};
  obj_buffer other{};
  ASSERT_THAT(obj_create(client_.get(), &other_id, 1, 0, kLongMs, &other), Gives(OBJ_OK));
  EXPECT_THAT(obj_stream_seal(writer.get(), &other), Gives(OBJ_EINVAL));
  ASSERT_THAT(obj_abort(client_.get(), &other), Gives(OBJ_OK));
  EXPECT_THAT(obj_stream_next(reader.get(), 10, &step_), Gives(OBJ_ETIMEOUT));
  ASSERT_THAT(obj_stream_seal(writer.get(), &buffer), Gives(OBJ_OK));
  writer.reset();
  ASSERT_THAT(next(reader), Gives(OBJ_OK));
  EXPECT_EQ(step_.number, 0U);
  EXPECT_EQ(get_piece(client_, reader, 0), "a");
  EXPECT_THAT(next(reader), Gives(OBJ_ELOST));
}

TEST_F(Streams, a_put_that_waits_for_room_frees_the_pieces_that_are_read) {
  options_.depth = 1000;
  const Side reader = join(obj_stream_open_reader, client_);
  const std::jthread writing([this] {
    const Side writer = join(obj_stream_open_writer, client_);
    const std::string data(InProcessNode::kArenaBytes * 3 / 10, 'a');
    for (int step = 0; step < 6; step += 2) {
      ASSERT_THAT(put_piece(writer, data), Gives(OBJ_OK));
      obj_buffer buffer{};
      ASSERT_THAT(obj_stream_create(writer.get(), data.size(), 0, kLongMs, &buffer), Gives(OBJ_OK));
      ASSERT_THAT(obj_stream_seal(writer.get(), &buffer), Gives(OBJ_OK));
    }
  });
  for (int step = 0; step < 6; step++) {
    ASSERT_THAT(next(reader), Gives(OBJ_OK));
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

TEST_F(Streams, an_abort_of_the_only_reader_fails_the_end) {
  const Side writer = join(obj_stream_open_writer, client_);
  for (int step = 0; step < 2; step++) ASSERT_THAT(put_piece(writer, "a"), Gives(OBJ_OK));
  obj_stream_abort(join(obj_stream_open_reader, client_).release());
  EXPECT_THAT(obj_stream_end(writer.get(), kLongMs), Gives(OBJ_ELOST));
}

TEST_F(Streams, the_callback_cancels_a_wait) {
  int is_cancelled = 0;
  options_.is_cancelled = [](void* flag) { return *static_cast<int*>(flag); };
  options_.context = &is_cancelled;
  options_.depth = 1;
  const Side writer = join(obj_stream_open_writer, client_);
  const Side reader = join(obj_stream_open_reader, client_);
  is_cancelled = 1;
  EXPECT_THAT(next(reader), Gives(OBJ_ECANCELLED));
  EXPECT_THAT(put_piece(writer, "a"), Gives(OBJ_OK));
  EXPECT_THAT(put_piece(writer, "b"), Gives(OBJ_ECANCELLED));
}

TEST_F(Streams, an_open_refuses_bad_arguments) {
  using Options = obj_stream_options;
  obj_stream* stream = nullptr;
  for (const auto field :
       {&Options::struct_bytes, &Options::ranks, &Options::depth, &Options::readers}) {
    Options options = options_;
    options.*field = 0;
    EXPECT_THAT(obj_stream_open_writer(client_.get(), "a", &options, 0, &stream),
                Gives(OBJ_EINVAL));
  }
  options_.rank = 1;
  EXPECT_THAT(obj_stream_open_writer(client_.get(), "a", &options_, 0, &stream), Gives(OBJ_EINVAL));
  const std::string too_long(OBJ_STREAM_NAME_BYTES_MAX + 1, 'a');
  for (const char* name : {too_long.c_str(), "", static_cast<const char*>(nullptr)}) {
    EXPECT_THAT(obj_stream_open_reader(client_.get(), name, nullptr, 0, &stream),
                Gives(OBJ_EINVAL));
  }
  EXPECT_EQ(stream, nullptr);
  obj_stream_close(stream);
}

TEST_F(Streams, a_call_refuses_the_wrong_side_rank_or_moment) {
  const Side writer = join(obj_stream_open_writer, client_);
  const Side reader = join(obj_stream_open_reader, client_);
  obj_view view{};
  EXPECT_THAT(next(writer), Gives(OBJ_EINVAL));
  EXPECT_THAT(put_piece(reader, "a"), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_stream_advance(writer.get()), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_stream_get(reader.get(), 0, 0, &view), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_stream_put(writer.get(), nullptr, 1, nullptr, 0, 0), Gives(OBJ_EINVAL));
  ASSERT_THAT(put_piece(writer, "a"), Gives(OBJ_OK));
  ASSERT_THAT(obj_stream_end(writer.get(), kLongMs), Gives(OBJ_OK));
  EXPECT_THAT(put_piece(writer, "b"), Gives(OBJ_EINVAL));
  ASSERT_THAT(next(reader), Gives(OBJ_OK));
  EXPECT_THAT(obj_stream_get(reader.get(), 1, 0, &view), Gives(OBJ_EINVAL));
}

}  // namespace
}  // namespace obj::streams_test
