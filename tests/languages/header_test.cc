// SPDX-License-Identifier: Apache-2.0
// obj.hh as a user's program sees it, against the daemon of the objrun that runs this program.
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <numeric>
#include <obj/obj.hh>
#include <span>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace header_test {

using namespace std::chrono_literals;

static_assert(!std::is_copy_constructible_v<obj::View<int>>);
static_assert(!std::is_copy_constructible_v<obj::StreamWriter>);
static_assert(std::is_nothrow_move_assignable_v<obj::StreamReader>);
static_assert(std::is_nothrow_move_constructible_v<obj::Draft<int>>);
static_assert(std::is_convertible_v<obj::View<int>&, obj::Span<const int>>);
static_assert(!std::is_convertible_v<obj::View<int>&, obj::Span<int>>);
static_assert(!std::is_convertible_v<obj::View<int>, obj::Span<const int>>);
static_assert(!std::is_convertible_v<const obj::View<int>, obj::Span<const int>>);
static_assert(std::is_convertible_v<obj::Span<int>, std::span<int>>);
static_assert(obj::Timeout(1us).ms() == 1 && obj::Timeout(1.5s).ms() == 1500);
static_assert(obj::Timeout(-1ms).ms() == 0 && obj::kForever.ms() == OBJ_FOREVER);

template <class Call>
int status_of(const Call& call) {
  try {
    static_cast<void>(call());
  } catch (const obj::Error& error) {
    EXPECT_STRNE(error.what(), "");
    return error.status();
  }
  return OBJ_OK;
}

class Header : public testing::Test {
 protected:
  Header() { store_.put(id_, numbers_); }

  uint32_t pins() const {
    obj_info info{};
    obj::check(obj_stat(store_.handle(), &id_.raw(), &info));
    return info.views;
  }

  const obj::Client store_;
  const obj::Id id_ = obj::Id::random();
  const std::vector<int32_t> numbers_{1, 2, 3, 4, 5};
};

TEST_F(Header, a_view_holds_one_pin_wherever_it_moves) {
  obj::View<int32_t> view = store_.get<int32_t>(id_);
  EXPECT_EQ(std::vector(view.begin(), view.end()), numbers_);
  obj::View<int32_t> other = store_.get<int32_t>(store_.ticket(id_));
  EXPECT_EQ(other.data(), view.data());
  EXPECT_EQ(store_.get<int32_t>(store_.ticket_ahead(id_)).data(), view.data());
  EXPECT_EQ(pins(), 2U);
  other = std::move(view);
  EXPECT_EQ(pins(), 1U);
  {
    const obj::View<int32_t> last = std::move(other);
  }
  EXPECT_EQ(pins(), 0U);
}

TEST_F(Header, a_view_outlives_its_client) {
  obj::View<int32_t> view = obj::Client().get<int32_t>(id_);
  EXPECT_EQ(view.span().subspan(3, 2)[1], 5);
  EXPECT_EQ(status_of([&] { return view.span().subspan(3, 3); }), OBJ_ERANGE);
  view.reset();
  EXPECT_FALSE(view);
  EXPECT_EQ(pins(), 0U);
}

TEST_F(Header, a_get_that_throws_leaves_no_pin) {
  EXPECT_EQ(status_of([&] { return store_.get<int64_t>(id_); }), OBJ_EINVAL);
  EXPECT_EQ(status_of([&] { return store_.get_many<int64_t>({id_, id_}); }), OBJ_EINVAL);
  EXPECT_EQ(status_of([&] { return store_.get_many({id_, "absent"}, 0s); }), OBJ_ENOTFOUND);
  EXPECT_EQ(pins(), 0U);
  EXPECT_EQ(store_.get_many<int32_t>({id_, id_}).at(1)[4], 5);
  EXPECT_TRUE(store_.get_many({}).empty());
}

TEST_F(Header, a_draft_is_aborted_unless_it_is_sealed) {
  static_cast<void>(store_.create<double>("draft", 3));
  obj::Draft<double> draft = store_.create<double>("draft", 3, {.metadata = "unit=m"});
  std::iota(draft.begin(), draft.end(), 0.5);
  EXPECT_FALSE(store_.contains("draft"));
  EXPECT_FALSE(store_.get_if_exists("absent"));
  draft.seal();
  EXPECT_EQ(status_of([&] { draft.seal(); }), OBJ_EINVAL);
  const auto view = store_.get_if_exists<double>("draft").value();
  EXPECT_EQ(view[2], 2.5);
  EXPECT_EQ(view.metadata(), "unit=m");
  EXPECT_EQ(status_of([&] { return store_.create<double>("huge", size_t{1} << 61); }), OBJ_EINVAL);
}

TEST_F(Header, a_draft_that_was_deleted_is_used_up_by_its_seal) {
  obj::Draft<> draft = store_.create("deleted", 3);
  store_.remove("deleted");
  EXPECT_EQ(status_of([&] { draft.seal(); }), OBJ_ENOTFOUND);
  EXPECT_FALSE(draft);
}

TEST_F(Header, a_put_stores_its_name_and_options) {
  const obj::Id id = "text";
  store_.put(id, "abc", {.ttl = 1h, .scope = "other"});
  EXPECT_EQ(store_.get<char>(obj::Id::from_hex(id.hex())).size(), 3U);
  obj_entry entry{};
  obj::check(obj_describe(store_.handle(), &id.raw(), 0, &entry));
  EXPECT_STREQ(entry.name, "text");
  EXPECT_STREQ(entry.scope, "other");
  EXPECT_EQ(entry.flags, OBJ_PUT_KEEP);
  EXPECT_GT(entry.ttl_ms, 3'000'000U);
  EXPECT_EQ(status_of([&] { store_.put(id, numbers_); }), OBJ_EEXISTS);
  store_.prefetch({id});
  store_.remove(id);
  EXPECT_FALSE(store_.contains(id));
  EXPECT_EQ(status_of([] { return obj::Id(std::string("a\0b", 3)); }), OBJ_EINVAL);
}

TEST_F(Header, a_put_replaces_a_version) {
  const obj::Id id("changing");
  EXPECT_EQ(store_.version(id), 0U);
  store_.put(id, "a", {.flags = OBJ_PUT_REPLACE});
  const uint64_t first = store_.version(id);
  store_.put(id, "b", {.if_version = first});
  EXPECT_EQ(status_of([&] { store_.put(id, "c", {.if_version = first}); }), OBJ_EEXISTS);
  std::array<char, 1> letter{};
  std::vector ranges{obj::range(id, 0, letter)};
  EXPECT_EQ(status_of([&] { store_.read_version(ranges, first); }), OBJ_EEXISTS);
  store_.read_version(ranges, store_.version(id));
  EXPECT_EQ(letter[0], 'b');
  const auto [view, version] = store_.get_versioned<char>(id);
  EXPECT_EQ(view[0], 'b');
  EXPECT_EQ(version, store_.version(id));
}

TEST_F(Header, get_newer_returns_only_a_higher_version) {
  EXPECT_EQ(status_of([&] { return store_.get_newer<int64_t>(id_, 0); }), OBJ_EINVAL);
  EXPECT_EQ(pins(), 0U);
  const uint64_t first = store_.get_newer(id_, 0).second;
  EXPECT_EQ(status_of([&] { return store_.get_newer(id_, first, 0s); }), OBJ_ETIMEOUT);
  store_.put(id_, "b", {.flags = OBJ_PUT_REPLACE});
  const auto [view, version] = store_.get_newer<char>(id_, first);
  EXPECT_EQ(view[0], 'b');
  EXPECT_EQ(version, store_.version(id_));
}

TEST_F(Header, a_stream_carries_the_pieces_of_all_ranks_and_ends) {
  obj::StreamReader reader = obj::Client().stream_reader("steps");
  obj::StreamWriter first = store_.stream_writer("steps", {.ranks = 2, .depth = 1});
  obj::StreamWriter second = store_.stream_writer("steps", {.rank = 1, .ranks = 2, .depth = 1});
  first.put(numbers_, 60s, "put");
  EXPECT_EQ(status_of([&] { first.put("beyond the depth", 0s); }), OBJ_ETIMEOUT);
  static_cast<void>(second.create(100));
  obj::StreamDraft<int32_t> draft = second.create<int32_t>(1, 60s, "filled");
  draft[0] = 7;
  draft.seal();
  first.end();
  second.end();

  const obj_step step = reader.next().value_or(obj_step{});
  EXPECT_EQ(reader.get<int32_t>()[4], 5);
  EXPECT_EQ(reader.get(0).metadata(), "put");
  EXPECT_EQ(reader.get(1).metadata(), "filled");
  EXPECT_EQ(store_.get<int32_t>(obj::step_id(step, 1))[0], 7);
  EXPECT_EQ(status_of([&] { return obj::step_id(step, 2); }), OBJ_EINVAL);
  EXPECT_EQ(status_of([&] { return reader.get<int64_t>(); }), OBJ_EINVAL);
  EXPECT_FALSE(reader.next());
}

TEST_F(Header, a_writer_lives_as_long_as_its_draft_and_its_destructor_puts_no_end_mark) {
  obj::StreamReader reader = store_.stream_reader("cut");
  obj::StreamDraft<char> draft = obj::Client().stream_writer("cut").create<char>(1);
  draft[0] = 'a';
  draft.seal();
  EXPECT_EQ(status_of([&] { draft.seal(); }), OBJ_EINVAL);
  ASSERT_TRUE(reader.next());
  EXPECT_EQ(reader.get<char>()[0], 'a');
  EXPECT_EQ(status_of([&] { return reader.next(); }), OBJ_ELOST);
}

TEST_F(Header, a_stream_refuses_bad_arguments) {
  EXPECT_EQ(status_of([&] { return store_.stream_reader({'a', '\0', 'b'}); }), OBJ_EINVAL);
  EXPECT_EQ(status_of([&] { return store_.stream_writer("a", {.readers = 0}); }), OBJ_EINVAL);
}

TEST_F(Header, ranges_count_elements) {
  std::array<int32_t, 2> pair{};
  store_.read(id_, 3, pair);
  EXPECT_EQ(pair, (std::array{4, 5}));
  const obj::Span<int32_t> both = pair;
  std::vector ranges{obj::range(id_, 5, both.subspan(0, 1)),
                     obj::range(id_, 0, both.subspan(1, 1))};
  EXPECT_EQ(status_of([&] { store_.read_ranges(ranges); }), OBJ_ERANGE);
  EXPECT_EQ(ranges[1].status, OBJ_OK);
  EXPECT_EQ(pair[1], 1);
}

TEST_F(Header, a_registered_buffer_takes_ranges_and_ends_with_its_owner) {
  obj::RegisteredBuffer<int32_t> buffer = store_.alloc<int32_t>(1024);
  store_.read(id_, 1, buffer.span().subspan(10, 4));
  EXPECT_EQ(buffer[13], 5);
  void* const freed = buffer.data();
  const int fd = ::memfd_create("buffer", 0);
  ASSERT_EQ(::ftruncate(fd, 65536), 0);
  auto* const own =
      static_cast<int32_t*>(::mmap(nullptr, 65536, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0));
  buffer = store_.register_buffer(own, 16384, fd);
  ::close(fd);
  EXPECT_EQ(obj_free(store_.handle(), freed), OBJ_EINVAL);
  store_.read(id_, 0, buffer.span().subspan(0, 2));
  buffer.reset();
  EXPECT_EQ(obj_unregister(store_.handle(), own), OBJ_EINVAL);
  EXPECT_EQ(own[1], 2);
  ::munmap(own, 65536);
}

}  // namespace header_test
