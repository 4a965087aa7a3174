// SPDX-License-Identifier: Apache-2.0
// tests/client/batches_test.cc -- the batched puts, deletes, gets and reads of ranges.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <obj/obj.h>

#include <array>
#include <bit>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/api/ticket.hh"
#include "tests/client/support/fake_daemon.hh"
#include "tests/client/support/open_client.hh"

namespace obj::test::batches_test {
namespace {

using session::RequestOp;
using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr FakeSizes kSizes{
    .requests_max = 16, .pins_max = 64, .slots = 1024, .arena_bytes = 32 << 20};
constexpr int32_t kLongMs = 60'000;

// Entries, and the memory that they point to.
class Entries {
 public:
  obj_put_entry& add(const std::string& name, const std::vector<std::string>& parts,
                     const std::string& metadata = {}) {
    Held& held = held_.emplace_back(id_named(name), parts, metadata, std::vector<iovec>{});
    for (std::string& part : held.parts) held.vectors.push_back({part.data(), part.size()});
    statuses.push_back(77);
    return entries.emplace_back(&held.id, held.vectors.data(), held.vectors.size(),
                                held.metadata.data(), held.metadata.size(), nullptr);
  }
  int put(const ClientHandle& client, int32_t timeout_ms = kLongMs) {
    return obj_put_many(client.get(), entries.data(), entries.size(), timeout_ms, statuses.data());
  }

  std::vector<obj_put_entry> entries;
  std::vector<int> statuses;

 private:
  struct Held {
    obj_id id;
    std::vector<std::string> parts;
    std::string metadata;
    std::vector<iovec> vectors;
  };
  std::deque<Held> held_;
};

class BatchesTest : public testing::Test {
 protected:
  std::string read(const std::string& name) {
    const obj_id id = id_named(name);
    obj_view view;
    const int status = obj_get(client_.get(), &id, 0, &view);
    if (status != OBJ_OK) return obj_status_name(status);
    const std::string both = data_of(view) + "|" + metadata_of(view);
    obj_release(client_.get(), &view);
    return both;
  }

  void name_objects(size_t count) {
    for (size_t i = 0; i < count; i++) ids_.push_back(id_named(std::to_string(i)));
    views_.resize(count);
    statuses_.resize(count);
  }
  obj_request* start_get(int32_t timeout_ms) {
    obj_request* request = nullptr;
    EXPECT_EQ(obj_get_many_async(client_.get(), ids_.data(), ids_.size(), timeout_ms, 0,
                                 views_.data(), statuses_.data(), &request),
              OBJ_OK);
    return request;
  }
  int finish(obj_request* request) {
    return obj_wait_all(client_.get(), &request, 1, OBJ_FOREVER, nullptr);
  }
  void await_request(obj_request*& request, RequestOp op) {
    int done = 0;
    while (daemon_.seen(op) == 0 && done == 0) {
      obj_test(client_.get(), &request, &done, nullptr);
      std::this_thread::yield();
    }
    ASSERT_EQ(done, 0);
  }
  // A request does not wait for the end of its call, but objd reads its ring in order.
  uint32_t calls_ended() {
    const obj_id id = id_named("absent");
    EXPECT_EQ(obj_delete(client_.get(), &id), OBJ_OK);
    return daemon_.seen(RequestOp::kCallEnd);
  }
  void expect_all_pins_free() {
    const obj_id id = id_named("pinned");
    ASSERT_EQ(put(client_, id, "x"), OBJ_OK);
    std::vector<obj_view> views(kSizes.pins_max);
    for (obj_view& view : views) ASSERT_EQ(obj_get(client_.get(), &id, 0, &view), OBJ_OK);
  }

  FakeDaemon daemon_{kSizes};
  ClientHandle client_ = open_client(daemon_.path());
  Entries batch_;
  std::vector<obj_id> ids_;
  std::vector<obj_view> views_;
  std::vector<int> statuses_;
};

TEST_F(BatchesTest, a_range_without_a_buffer_fails_alone) {
  const obj_id id = id_named("ranged");
  ASSERT_EQ(put(client_, id, "abcdef"), OBJ_OK);
  std::string bytes(3, '-');
  std::vector<obj_range> ranges = {{id, 0, 1, nullptr, 0, 0, 0},
                                   {id, 2, 3, bytes.data(), 0, 0, 0},
                                   {id, 0, 0, nullptr, 0, 0, 0}};
  EXPECT_EQ(obj_read_ranges(client_.get(), ranges.data(), ranges.size(), 0, nullptr), OBJ_EINVAL);
  EXPECT_THAT(obj_last_error(), HasSubstr("its buffer is NULL"));
  EXPECT_THAT((std::vector{ranges[0].status, ranges[1].status, ranges[2].status}),
              ElementsAre(OBJ_EINVAL, OBJ_OK, OBJ_OK));
  EXPECT_EQ(bytes, "cde");
}

TEST_F(BatchesTest, a_put_gathers_small_and_large_parts) {
  const std::string large(5000, 'l');
  batch_.add("small", {"ab", "", "cde"}, "meta");
  batch_.add("large", {"head", large, "", "tail"}, "more");
  batch_.add("empty", {}).parts = nullptr;
  ASSERT_EQ(batch_.put(client_), OBJ_OK) << obj_last_error();
  EXPECT_THAT(batch_.statuses, Each(OBJ_OK));
  EXPECT_EQ(read("small"), "abcde|meta");
  EXPECT_EQ(read("large"), "head" + large + "tail|more");
  EXPECT_EQ(read("empty"), "|");
}

TEST_F(BatchesTest, batches_may_be_longer_than_the_ring) {
  for (size_t i = 0; i < 300; i++) {
    batch_.add(std::to_string(i), {std::to_string(i), std::string(i % 3 == 0 ? 6000 : 0, 'x')});
  }
  ASSERT_EQ(batch_.put(client_), OBJ_OK) << obj_last_error();
  EXPECT_EQ(read("299"), "299|");
  EXPECT_EQ(read("297"), "297" + std::string(6000, 'x') + "|");
  EXPECT_EQ(daemon_.seen(RequestOp::kPutInline), 200u);
  name_objects(300);
  ids_[1] = ids_[0];
  ASSERT_EQ(obj_delete_many(client_.get(), ids_.data(), ids_.size(), statuses_.data()), OBJ_OK);
  EXPECT_THAT(statuses_, Each(OBJ_OK));
  EXPECT_EQ(read("299"), "OBJ_ENOTFOUND");
  EXPECT_EQ(read("1"), "1|");
}

TEST_F(BatchesTest, entries_are_published_together_on_three_quarters_of_the_tags) {
  for (size_t i = 0; i < 100; i++) batch_.add(std::to_string(i), {"x"});
  ASSERT_EQ(put(client_, id_named("first"), "x"), OBJ_OK);
  daemon_.freeze();
  const uint32_t before = daemon_.segment().header().requests.tail.load();
  obj_request* request = nullptr;
  EXPECT_EQ(obj_put_many_async(client_.get(), batch_.entries.data(), 100, kLongMs,
                               batch_.statuses.data(), &request),
            OBJ_OK);
  EXPECT_EQ(daemon_.segment().header().requests.tail.load() - before, 12u);
  daemon_.thaw();
  EXPECT_EQ(finish(request), OBJ_OK);
}

TEST_F(BatchesTest, a_batch_advances_when_only_the_last_quarter_of_the_tags_is_free) {
  name_objects(13);
  for (size_t i = 0; i < ids_.size(); i++) {
    obj_request* request = nullptr;
    ASSERT_EQ(obj_get_async(client_.get(), &ids_[i], OBJ_FOREVER, &views_[i], &request), OBJ_OK);
  }
  for (const char* const name : {"a", "b"}) batch_.add(name, {"x"});
  EXPECT_EQ(batch_.put(client_, 0), OBJ_OK) << obj_last_error();
}

TEST(Batches, hold_at_most_an_eighth_of_the_slots_unsealed) {
  FakeDaemon daemon({.slots = 64});
  const ClientHandle client = open_client(daemon.path());
  Entries batch;
  for (size_t i = 0; i < 30; i++) batch.add(std::to_string(i), {std::string(5000, 'x')});
  daemon.freeze();
  obj_request* request = nullptr;
  EXPECT_EQ(obj_put_many_async(client.get(), batch.entries.data(), 30, kLongMs,
                               batch.statuses.data(), &request),
            OBJ_OK);
  EXPECT_EQ(daemon.segment().header().requests.tail.load(), 8u);
  daemon.thaw();
  EXPECT_EQ(obj_wait_all(client.get(), &request, 1, OBJ_FOREVER, nullptr), OBJ_OK);
}

TEST(Batches, small_puts_wait_for_a_staging_block) {
  FakeDaemon daemon({.requests_max = 1024, .slots = 8192});
  const ClientHandle client = open_client(daemon.path());
  Entries batch;
  for (size_t i = 0; i < 1000; i++) batch.add(std::to_string(i), {"x"});
  ASSERT_EQ(batch.put(client), OBJ_OK) << obj_last_error();
  EXPECT_EQ(daemon.seen(RequestOp::kPutInline), 1000u);
}

TEST_F(BatchesTest, a_name_in_shared_options_fits_only_its_own_entry) {
  obj_put_options named = OBJ_PUT_OPTIONS_INIT;
  named.name = "a";
  for (const char* const name : {"a", "b"}) batch_.add(name, {"x"}).options = &named;
  EXPECT_EQ(batch_.put(client_), OBJ_EINVAL);
  EXPECT_THAT(batch_.statuses, ElementsAre(OBJ_OK, OBJ_EINVAL));
}

TEST_F(BatchesTest, a_bad_entry_fails_alone) {
  char byte = 0;
  const iovec null_part{nullptr, 1};
  const iovec null_but_empty{nullptr, 0};
  const iovec overflowing[] = {{&byte, SIZE_MAX}, {&byte, 2}};
  const iovec too_large{&byte, size_t{1} << 40};
  obj_put_options contradictory = OBJ_PUT_OPTIONS_INIT;
  contradictory.flags = OBJ_PUT_KEEP | OBJ_PUT_CACHE;
  batch_.add("good", {"1"});
  batch_.add("a", {"x"}).parts = &null_part;
  batch_.add("b", {"x"}).parts = nullptr;
  batch_.add("c", {"x", "y"}).parts = overflowing;
  batch_.add("d", {"x"}).parts = &too_large;
  batch_.add("e", {}, "m").metadata = nullptr;
  batch_.add("f", {}).metadata_bytes = uint64_t{1} << 32;
  batch_.add("g", {}).id = nullptr;
  batch_.add("h", {}).options = &contradictory;
  batch_.add("a", {"x"}).parts = &null_but_empty;
  EXPECT_EQ(batch_.put(client_), OBJ_EINVAL);
  EXPECT_THAT(obj_last_error(), HasSubstr("8 of 10 objects could not be put; the first is entry 1: "
                                          "a part is NULL"));
  EXPECT_THAT(batch_.statuses,
              ElementsAre(OBJ_OK, OBJ_EINVAL, OBJ_EINVAL, OBJ_ETOOLARGE, OBJ_ETOOLARGE, OBJ_EINVAL,
                          OBJ_EINVAL, OBJ_EINVAL, OBJ_EINVAL, OBJ_OK));
  EXPECT_EQ(read("good"), "1|");
  EXPECT_EQ(read("a"), "|");
}

TEST_F(BatchesTest, the_first_of_duplicates_wins_also_if_it_must_wait_for_room) {
  daemon_.no_room = true;
  batch_.add("twice", {"first"});
  batch_.add("twice", {std::string(5000, 's')});
  EXPECT_EQ(batch_.put(client_), OBJ_EEXISTS);
  EXPECT_THAT(batch_.statuses, ElementsAre(OBJ_OK, OBJ_EEXISTS));
  EXPECT_EQ(read("twice"), "first|");
}

TEST_F(BatchesTest, a_duplicate_of_a_failed_entry_does_not_claim_that_the_object_exists) {
  ASSERT_EQ(put(client_, id_named("filler"), std::string(31 << 20, 'f')), OBJ_OK);
  batch_.add("twice", {std::string(2 << 20, 'x')});
  batch_.add("twice", {"small"});
  EXPECT_EQ(batch_.put(client_, 0), OBJ_ENOMEM);
  EXPECT_THAT(obj_last_error(), HasSubstr("no room in time"));
  EXPECT_THAT(batch_.statuses, Each(OBJ_ENOMEM));
}

TEST_F(BatchesTest, empty_batches_succeed_and_null_arrays_do_not) {
  EXPECT_EQ(obj_put_many(client_.get(), nullptr, 0, 0, nullptr), OBJ_OK);
  EXPECT_EQ(obj_delete_many(client_.get(), nullptr, 0, nullptr), OBJ_OK);
  EXPECT_EQ(finish(start_get(kLongMs)), OBJ_OK);
  EXPECT_EQ(obj_put_many(client_.get(), nullptr, 1, 0, nullptr), OBJ_EINVAL);
  EXPECT_EQ(obj_delete_many(client_.get(), nullptr, 1, nullptr), OBJ_EINVAL);
}

TEST_F(BatchesTest, all_entries_get_a_status_when_the_daemon_dies) {
  for (size_t i = 0; i < 40; i++) batch_.add(std::to_string(i), {"x"});
  daemon_.die();
  for (int round = 0; round < 2; round++) {
    EXPECT_EQ(batch_.put(client_), OBJ_EDISCONNECTED);
    EXPECT_THAT(batch_.statuses, Each(OBJ_EDISCONNECTED));
    batch_.statuses.assign(40, 77);
  }
}

TEST(Batches, give_up_on_a_silent_daemon) {
  FakeDaemon daemon(kSizes);
  const ClientHandle client = open_impatient(daemon.path(), 50);
  Entries batch;
  for (size_t i = 0; i < 40; i++) batch.add(std::to_string(i), {std::string(5000, 'x')});
  daemon.freeze();
  EXPECT_EQ(batch.put(client, 0), OBJ_ETIMEOUT);
  EXPECT_THAT(obj_last_error(), HasSubstr("does not answer"));
  EXPECT_THAT(batch.statuses, Each(OBJ_ETIMEOUT));
  daemon.thaw();
  EXPECT_EQ(put(client, id_named("later"), "x", {}, OBJ_FOREVER), OBJ_OK);
  EXPECT_EQ(daemon.seen(RequestOp::kSeal), 0u);
}

TEST(Batches, may_take_longer_than_the_grace_while_the_daemon_answers) {
  FakeDaemon daemon(kSizes);
  daemon.answer = [](const session::Request&) {
    std::this_thread::sleep_for(std::chrono::milliseconds(25));
    return std::optional<session::Completion>();
  };
  const ClientHandle client = open_impatient(daemon.path(), 2000);
  const std::vector<obj_id> ids(100);
  std::vector<int> statuses(ids.size());
  EXPECT_EQ(obj_delete_many(client.get(), ids.data(), ids.size(), statuses.data()), OBJ_OK);
}

// Fails each request for want of other nodes, and takes `first_wait` for the first one.
void lack_other_nodes(FakeDaemon& daemon, std::chrono::milliseconds first_wait) {
  daemon.answer = [first_wait](const session::Request& request) mutable {
    std::this_thread::sleep_for(std::exchange(first_wait, {}));
    session::Completion failed{};
    failed.tag = request.tag;
    failed.outcome = session::Outcome::kUnavailable;
    return std::optional(failed);
  };
}

TEST(Batches, start_nothing_after_their_deadline_once_an_entry_has_waited_in_vain) {
  for (const int32_t timeout_ms : {0, 100, kLongMs}) {
    FakeDaemon daemon(kSizes);
    lack_other_nodes(daemon, std::chrono::milliseconds(1100));
    const ClientHandle client = open_impatient(daemon.path(), kLongMs);
    Entries batch;
    for (int i = 0; i < 200; i++) batch.add(std::to_string(i), {"x"});
    EXPECT_EQ(batch.put(client, timeout_ms), OBJ_EUNAVAILABLE);
    EXPECT_THAT(batch.statuses, Each(OBJ_EUNAVAILABLE));
    EXPECT_EQ(daemon.seen(RequestOp::kPutInline) == 200, timeout_ms == kLongMs) << timeout_ms;
  }
}

TEST(Batches, of_deletes_stop_once_an_entry_has_waited_in_vain) {
  FakeDaemon daemon(kSizes);
  lack_other_nodes(daemon, std::chrono::milliseconds(1100));
  const ClientHandle client = open_impatient(daemon.path(), kLongMs);
  const std::vector<obj_id> ids(200);
  std::vector<int> statuses(ids.size());
  EXPECT_EQ(obj_delete_many(client.get(), ids.data(), ids.size(), statuses.data()),
            OBJ_EUNAVAILABLE);
  EXPECT_THAT(statuses, Each(OBJ_EUNAVAILABLE));
  EXPECT_LE(daemon.seen(RequestOp::kDelete), kSizes.requests_max);
}

// With 4 other gets, no tag is free for the end of the call until the daemon answers again.
TEST(Batches, a_long_get_that_gives_up_still_ends_its_call) {
  for (const size_t others : {0u, 4u}) {
    for (const bool is_cancelled : {false, true}) {
      FakeDaemon daemon(kSizes);
      const ClientHandle client = open_impatient(daemon.path(), 50);
      const std::vector<obj_id> ids(40, id_named("absent"));
      std::vector<obj_view> views(ids.size());
      std::vector<int> statuses(ids.size());
      daemon.freeze();
      obj_request* request = nullptr;
      EXPECT_EQ(obj_get_many_async(client.get(), ids.data(), ids.size(), 1, 0, views.data(),
                                   statuses.data(), &request),
                OBJ_OK);
      std::vector<obj_request*> gets(others);
      std::vector<obj_view> other_views(others);
      for (size_t i = 0; i < others; i++) {
        EXPECT_EQ(obj_get_async(client.get(), ids.data(), 1, &other_views[i], &gets[i]), OBJ_OK);
      }
      if (is_cancelled) obj_cancel(client.get(), request);
      EXPECT_EQ(obj_wait_all(client.get(), &request, 1, OBJ_FOREVER, nullptr),
                is_cancelled ? OBJ_ECANCELLED : OBJ_ETIMEOUT);
      daemon.thaw();
      for (const char* const name : {"first", "second"}) {
        EXPECT_EQ(put(client, id_named(name), "x", {}, OBJ_FOREVER), OBJ_OK);
      }
      EXPECT_EQ(daemon.seen(RequestOp::kCallEnd), 1u) << others << " " << is_cancelled;
    }
  }
}

TEST(Batches, a_silent_daemon_does_not_cost_the_views_of_local_objects) {
  FakeDaemon daemon(kSizes);
  const ClientHandle client = open_impatient(daemon.path(), 50);
  daemon.add_object(object_id(id_named("here")), "data", "");
  daemon.freeze();
  const std::array ids{id_named("here"), id_named("absent")};
  std::array<obj_view, 2> views{};
  std::array<int, 2> statuses{};
  obj_request* request = nullptr;
  ASSERT_EQ(obj_get_many_async(client.get(), ids.data(), ids.size(), 1, 0, views.data(),
                               statuses.data(), &request),
            OBJ_OK);
  EXPECT_EQ(obj_wait_all(client.get(), &request, 1, OBJ_FOREVER, nullptr), OBJ_ETIMEOUT);
  ASSERT_THAT(statuses, ElementsAre(OBJ_OK, OBJ_ETIMEOUT));
  EXPECT_EQ(data_of(views[0]), "data");
}

// Runs `call` with a daemon that shows each request to `see` first. `see` runs in another thread.
template <class See, class Call>
void with_watched_daemon(See see, Call call) {
  FakeDaemon daemon(kSizes);
  daemon.answer = [&](const session::Request& request) {
    see(request);
    return std::optional<session::Completion>();
  };
  call(open_client(daemon.path()));
}

TEST(Batches, a_get_sends_the_holders_of_its_tickets_and_its_flag_in_one_call) {
  constexpr uint32_t kHolder = 7;
  std::array<obj_ticket, 2> tickets{};
  tickets.fill(std::bit_cast<obj_ticket>(client::Ticket{ObjectId{}, kHolder}.encode()));
  for (const bool is_async : {false, true}) {
    std::vector<session::Request> gets;
    const auto see = [&](const session::Request& request) {
      if (request.op == RequestOp::kGet) gets.push_back(request);
    };
    with_watched_daemon(see, [&](const ClientHandle& client) {
      std::array<obj_view, 2> views{};
      std::array<int, 2> statuses{};
      obj_request* request = nullptr;
      const auto get = [&](uint32_t flags) {
        return is_async ? obj_get_many_by_ticket_async(client.get(), tickets.data(), 2, 20, flags,
                                                       views.data(), statuses.data(), &request)
                        : obj_get_many_by_ticket(client.get(), tickets.data(), 2, 20, flags,
                                                 views.data(), statuses.data());
      };
      EXPECT_EQ(get(OBJ_GET_IF_EXISTS << 1), OBJ_EINVAL);
      get(OBJ_GET_IF_EXISTS);
      obj_wait_all(client.get(), &request, 1, OBJ_FOREVER, nullptr);
    });
    ASSERT_EQ(gets.size(), 2u) << is_async;
    EXPECT_NE(gets[0].flags, gets[1].flags) << "the first announces the second";
    for (const session::Request& request : gets) {
      EXPECT_EQ(request.get.holder, kHolder) << is_async;
      EXPECT_EQ(request.get.if_exists, 1u) << is_async;
    }
  }
}

TEST_F(BatchesTest, threads_run_batches_on_few_tags) {
  std::vector<std::jthread> threads;
  for (size_t thread = 0; thread < 6; thread++) {
    threads.emplace_back([this, thread] {
      Entries own;
      for (size_t i = 0; i < 100; i++) {
        own.add(std::to_string(thread * 100 + i), {std::string(i % 2 * 5000, 'x'), "end"});
      }
      EXPECT_EQ(own.put(client_), OBJ_OK) << obj_last_error();
    });
  }
  threads.clear();
  EXPECT_EQ(read("599"), std::string(5000, 'x') + "end|");
}

TEST_F(BatchesTest, a_damaged_ticket_fails_alone) {
  name_objects(2);
  std::vector<obj_ticket> tickets(2);
  ASSERT_EQ(put(client_, ids_[1], "good"), OBJ_OK);
  ASSERT_EQ(obj_ticket_make(client_.get(), &ids_[1], &tickets[1]), OBJ_OK);
  obj_request* request = nullptr;
  ASSERT_EQ(obj_get_many_by_ticket_async(client_.get(), tickets.data(), 2, kLongMs, 0,
                                         views_.data(), statuses_.data(), &request),
            OBJ_OK);
  EXPECT_EQ(finish(request), OBJ_EINVAL);
  EXPECT_THAT(statuses_, ElementsAre(OBJ_EINVAL, OBJ_OK));
  EXPECT_EQ(data_of(views_[1]), "good");
}

TEST_F(BatchesTest, a_long_get_that_begins_after_its_deadline_ends_as_one_in_time) {
  name_objects(40);
  daemon_.freeze();
  obj_request* const request = start_get(1);
  std::this_thread::sleep_for(std::chrono::milliseconds(5));
  daemon_.thaw();
  EXPECT_EQ(finish(request), OBJ_ENOTFOUND);
  EXPECT_THAT(statuses_, Each(OBJ_ENOTFOUND));
}

class MultiGetTest : public BatchesTest, public testing::WithParamInterface<size_t> {
 protected:
  MultiGetTest() {
    name_objects(GetParam());
    for (size_t i = 1; i < ids_.size(); i++) EXPECT_EQ(put(client_, ids_[i], "early"), OBJ_OK);
  }
  bool is_long() const { return GetParam() > kSizes.requests_max; }
};
INSTANTIATE_TEST_SUITE_P(ShortAndLong, MultiGetTest, testing::Values(3, 40));

TEST_P(MultiGetTest, waits_without_views_and_then_has_all) {
  obj_request* request = start_get(kLongMs);
  await_request(request, is_long() ? RequestOp::kCallWait : RequestOp::kGet);
  for (const obj_view& view : views_) EXPECT_EQ(view.data, nullptr);
  ASSERT_EQ(put(client_, ids_[0], "late"), OBJ_OK);
  ASSERT_EQ(finish(request), OBJ_OK) << obj_last_error();
  EXPECT_EQ(data_of(views_.front()), "late");
  EXPECT_EQ(data_of(views_.back()), "early");
  EXPECT_EQ(calls_ended(), is_long() ? 1u : 0u);
  obj_release_many(client_.get(), views_.data(), views_.size());

  const uint32_t gets = daemon_.seen(RequestOp::kGet);
  EXPECT_EQ(finish(start_get(kLongMs)), OBJ_OK);
  EXPECT_EQ(daemon_.seen(RequestOp::kGet), gets);
}

TEST_P(MultiGetTest, gives_back_the_views_from_before_its_first_miss) {
  std::swap(ids_.front(), ids_.back());
  obj_request* request = start_get(kLongMs);
  for (const obj_view& view : views_) EXPECT_EQ(view.data, nullptr);
  ASSERT_EQ(put(client_, ids_.back(), "late"), OBJ_OK);
  ASSERT_EQ(finish(request), OBJ_OK) << obj_last_error();
  EXPECT_EQ(data_of(views_.front()), "early");
  obj_release_many(client_.get(), views_.data(), views_.size());
  expect_all_pins_free();
}

TEST_P(MultiGetTest, returns_what_is_there_at_the_deadline) {
  for (const int32_t timeout_ms : {0, 20}) {
    EXPECT_THAT(finish(start_get(timeout_ms)), testing::AnyOf(OBJ_ENOTFOUND, OBJ_ETIMEOUT));
    EXPECT_EQ(views_.front().data, nullptr);
    EXPECT_EQ(statuses_.back(), OBJ_OK);
    EXPECT_EQ(data_of(views_.back()), "early");
    obj_release_many(client_.get(), views_.data(), views_.size());
  }
  expect_all_pins_free();
}

TEST_P(MultiGetTest, a_cancelled_one_leaves_no_pin_and_no_call) {
  obj_request* request = start_get(OBJ_FOREVER);
  await_request(request, is_long() ? RequestOp::kCallWait : RequestOp::kGet);
  ASSERT_EQ(obj_cancel(client_.get(), request), OBJ_OK);
  EXPECT_EQ(finish(request), OBJ_ECANCELLED);
  EXPECT_EQ(calls_ended(), is_long() ? 1u : 0u);
  obj_release_many(client_.get(), views_.data(), views_.size());
  expect_all_pins_free();
}

}  // namespace
}  // namespace obj::test::batches_test
