// SPDX-License-Identifier: Apache-2.0
// tests/client/async_test.cc -- requests: started, tested, waited for, cancelled, collected once.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <obj/obj.h>

#include <atomic>
#include <cstring>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.hh"
#include "tests/client/support/fake_daemon.hh"
#include "tests/client/support/open_client.hh"

namespace obj::test::async_test {
namespace {

using session::RequestOp;
using testing::Each;
using testing::ElementsAre;

constexpr FakeSizes kSizes{
    .requests_max = 16, .pins_max = 64, .slots = 512, .arena_bytes = 32 << 20};
constexpr uint64_t kPatienceNs = 20'000'000'000;
// What the client gives the daemon to answer in. A call that waits for it exceeds kPatienceNs.
constexpr uint64_t kGraceMs = 60'000;

class AsyncTest : public testing::Test {
 protected:
  FakeDaemon daemon_{kSizes};
  ClientHandle client_ = open_impatient(daemon_.path(), kGraceMs);
  obj_id id_ = id_named("an object");

  obj_request* start_put(const obj_id& id, const std::string& data, int32_t timeout_ms = 0) {
    obj_request* request = nullptr;
    EXPECT_EQ(obj_put_async(client_.get(), &id, data.data(), data.size(), nullptr, 0, timeout_ms,
                            &request),
              OBJ_OK)
        << obj_last_error();
    return request;
  }
  // Tests until it is complete.
  int finish(obj_request*& request) {
    int done = 0;
    int status = 77;
    while (done == 0) EXPECT_EQ(obj_test(client_.get(), &request, &done, &status), OBJ_OK);
    EXPECT_EQ(request, nullptr);
    return status;
  }
  int wait_all(std::vector<obj_request*>& requests, int32_t timeout_ms,
               std::vector<int>& statuses) {
    return obj_wait_all(client_.get(), requests.data(), requests.size(), timeout_ms,
                        statuses.data());
  }
  std::string read(const obj_id& id) {
    obj_view view;
    if (obj_get(client_.get(), &id, 0, &view) != OBJ_OK) return obj_last_error();
    const std::string data = data_of(view);
    obj_release(client_.get(), &view);
    return data;
  }
};

TEST_F(AsyncTest, puts_small_and_large_complete_under_test) {
  const std::string large(2'000'000, 'L');
  for (const std::string& data : {std::string("small"), large}) {
    const obj_id id = id_named("of " + std::to_string(data.size()));
    obj_request* request = start_put(id, data);
    EXPECT_EQ(finish(request), OBJ_OK);
    EXPECT_EQ(read(id), data);
  }
}

TEST_F(AsyncTest, wait_all_completes_a_mix_of_everything) {
  const std::string large(3'000'000, 'L');
  daemon_.add_object(object_id(id_named("present")), "here", "");
  const obj_id present = id_named("present");
  obj_view hit{};
  obj_view miss{};
  obj_buffer buffer{};
  std::vector<obj_request*> requests(6, nullptr);
  requests[0] = start_put(id_named("small"), "small");
  requests[1] = start_put(id_named("large"), large);
  ASSERT_EQ(obj_get_async(client_.get(), &present, 0, &hit, &requests[2]), OBJ_OK);
  ASSERT_EQ(obj_get_async(client_.get(), &id_, 0, &miss, &requests[3]), OBJ_OK);
  const obj_id created = id_named("created");
  ASSERT_EQ(obj_create_async(client_.get(), &created, 10, 0, 0, &buffer, &requests[4]), OBJ_OK);

  std::vector<int> statuses(6, 77);
  EXPECT_EQ(wait_all(requests, OBJ_FOREVER, statuses), OBJ_ENOTFOUND);
  EXPECT_THAT(statuses, ElementsAre(OBJ_OK, OBJ_OK, OBJ_OK, OBJ_ENOTFOUND, OBJ_OK, 77));
  EXPECT_THAT(requests, Each(nullptr));
  EXPECT_EQ(read(id_named("large")), large);
  EXPECT_EQ(data_of(hit), "here");
  EXPECT_EQ(miss.data, nullptr);
  EXPECT_EQ(obj_release(client_.get(), &hit), OBJ_OK);
  EXPECT_EQ(daemon_.segment().pins_held(), 0u);

  std::memcpy(buffer.data, "0123456789", 10);
  obj_request* seal = nullptr;
  ASSERT_EQ(obj_seal_async(client_.get(), &buffer, &seal), OBJ_OK);
  EXPECT_EQ(buffer.data, nullptr);
  EXPECT_EQ(finish(seal), OBJ_OK);
  EXPECT_EQ(read(created), "0123456789");
  obj_request* remove = nullptr;
  ASSERT_EQ(obj_delete_async(client_.get(), &created, &remove), OBJ_OK);
  EXPECT_EQ(finish(remove), OBJ_OK);
}

TEST_F(AsyncTest, a_late_object_completes_a_get) {
  obj_view view{};
  obj_request* request = nullptr;
  ASSERT_EQ(obj_get_async(client_.get(), &id_, OBJ_FOREVER, &view, &request), OBJ_OK);
  int done = 1;
  EXPECT_EQ(obj_test(client_.get(), &request, &done, nullptr), OBJ_OK);
  EXPECT_EQ(done, 0);
  while (daemon_.seen(RequestOp::kGet) == 0) std::this_thread::yield();
  daemon_.add_object(object_id(id_), "late", "");
  EXPECT_EQ(finish(request), OBJ_OK);
  EXPECT_EQ(data_of(view), "late");
  EXPECT_EQ(obj_release(client_.get(), &view), OBJ_OK);
}

TEST_F(AsyncTest, wait_all_that_runs_out_of_time_leaves_requests_valid) {
  std::vector<obj_view> views(2);
  std::vector<obj_request*> requests(2, nullptr);
  ASSERT_EQ(obj_get_async(client_.get(), &id_, OBJ_FOREVER, &views[0], &requests[0]), OBJ_OK);
  requests[1] = start_put(id_named("other"), "bytes");
  std::vector<int> statuses(2, 77);
  // On a busy machine the daemon may take longer for the put than one call waits.
  for (int i = 0; i < 1000 && requests[1] != nullptr; i++) {
    EXPECT_EQ(wait_all(requests, 20, statuses), OBJ_ETIMEOUT);
  }
  EXPECT_NE(requests[0], nullptr);
  EXPECT_EQ(requests[1], nullptr);
  EXPECT_THAT(statuses, ElementsAre(77, OBJ_OK));
  daemon_.add_object(object_id(id_), "late", "");
  EXPECT_EQ(wait_all(requests, 20'000, statuses), OBJ_OK);
  EXPECT_EQ(obj_release(client_.get(), &views[0]), OBJ_OK);
}

TEST_F(AsyncTest, wait_all_without_time_gets_puts_done_small_and_large) {
  const std::string large(2'000'000, 'L');
  for (const std::string& data : {std::string("small"), large}) {
    const obj_id id = id_named("of " + std::to_string(data.size()));
    std::vector<obj_request*> requests{start_put(id, data)};
    std::vector<int> statuses{77};
    const uint64_t until_ns = monotonic_ns() + kPatienceNs;
    while (wait_all(requests, 0, statuses) == OBJ_ETIMEOUT && monotonic_ns() < until_ns) {
      std::this_thread::yield();
    }
    ASSERT_EQ(statuses[0], OBJ_OK);
    EXPECT_TRUE(read(id) == data);
  }
}

// The other thread takes in completions between any two looks of the one that waits.
TEST_F(AsyncTest, wait_all_beside_another_thread_reports_no_timeout_for_what_it_collects) {
  std::atomic<bool> is_over = false;
  std::thread other([&] {
    int present = 0;
    while (!is_over) EXPECT_EQ(obj_contains(client_.get(), &id_, &present), OBJ_OK);
  });
  int timeouts_of_collected = 0;
  const uint64_t until_ns = monotonic_ns() + 1'000'000'000;
  while (monotonic_ns() < until_ns && timeouts_of_collected == 0) {
    const obj_id id = id_named("short-lived");
    obj_request* request = nullptr;
    EXPECT_EQ(obj_delete_async(client_.get(), &id, &request), OBJ_OK);
    int status = OBJ_ETIMEOUT;
    while (status == OBJ_ETIMEOUT && request != nullptr) {
      status = obj_wait_all(client_.get(), &request, 1, 0, nullptr);
    }
    if (status != OBJ_OK) timeouts_of_collected++;
  }
  is_over = true;
  other.join();
  EXPECT_EQ(timeouts_of_collected, 0);
}

TEST_F(AsyncTest, wait_all_that_copied_a_large_put_still_ends_in_time) {
  const std::string large(2'000'000, 'L');
  obj_view view{};
  std::vector<obj_request*> requests{start_put(id_named("large"), large), nullptr};
  ASSERT_EQ(obj_get_async(client_.get(), &id_, OBJ_FOREVER, &view, &requests[1]), OBJ_OK);
  std::vector<int> statuses(2);
  const uint64_t start_ns = monotonic_ns();
  EXPECT_EQ(wait_all(requests, 20, statuses), OBJ_ETIMEOUT);
  EXPECT_LT(monotonic_ns() - start_ns, kPatienceNs);
  EXPECT_EQ(obj_cancel(client_.get(), requests[1]), OBJ_OK);
  EXPECT_EQ(wait_all(requests, OBJ_FOREVER, statuses), OBJ_ECANCELLED);
  EXPECT_TRUE(read(id_named("large")) == large);
}

TEST_F(AsyncTest, more_than_requests_max_at_once_is_a_limit_and_changes_nothing) {
  std::vector<obj_request*> requests(kSizes.requests_max, nullptr);
  std::vector<obj_view> views(kSizes.requests_max + 1);
  for (uint32_t i = 0; i < kSizes.requests_max; i++) {
    ASSERT_EQ(obj_get_async(client_.get(), &id_, OBJ_FOREVER, &views[i], &requests[i]), OBJ_OK);
  }
  obj_request* one_more = nullptr;
  EXPECT_EQ(obj_get_async(client_.get(), &id_, OBJ_FOREVER, &views.back(), &one_more), OBJ_ELIMIT);
  EXPECT_EQ(one_more, nullptr);
  for (obj_request* request : requests) EXPECT_EQ(obj_cancel(client_.get(), request), OBJ_OK);
  std::vector<int> statuses(requests.size());
  EXPECT_EQ(wait_all(requests, 5000, statuses), OBJ_ECANCELLED);
  EXPECT_THAT(statuses, Each(OBJ_ECANCELLED));
  // All cells are back too.
  daemon_.add_object(object_id(id_), "bytes", "");
  std::vector<obj_view> all(kSizes.pins_max);
  for (obj_view& view : all) ASSERT_EQ(obj_get(client_.get(), &id_, 0, &view), OBJ_OK);
  EXPECT_EQ(obj_release_many(client_.get(), all.data(), all.size()), OBJ_OK);
}

// A thread that started as many large puts as there are tags, and then makes a blocking call, must
// not wait for itself.
TEST_F(AsyncTest, a_blocking_call_finds_a_tag_among_granted_puts_of_the_same_thread) {
  const std::string large(100'000, 'L');
  std::vector<obj_request*> requests;
  for (uint32_t i = 0; i < kSizes.requests_max; i++) {
    requests.push_back(start_put(id_named("large " + std::to_string(i)), large, OBJ_FOREVER));
  }
  while (daemon_.seen(RequestOp::kCreate) < kSizes.requests_max) std::this_thread::yield();
  EXPECT_EQ(put(client_, id_, "bytes", {}, OBJ_FOREVER), OBJ_OK);
  std::vector<int> statuses(requests.size());
  EXPECT_EQ(wait_all(requests, OBJ_FOREVER, statuses), OBJ_OK);
  for (uint32_t i = 0; i < kSizes.requests_max; i++) {
    EXPECT_EQ(read(id_named("large " + std::to_string(i))), large);
  }
}

TEST_F(AsyncTest, many_puts_in_flight_never_exceed_requests_max) {
  std::vector<obj_request*> window(8, nullptr);
  const std::string data(1000, 'd');
  for (int i = 0; i < 400; i++) {
    obj_request*& slot = window[static_cast<size_t>(i) % window.size()];
    if (slot != nullptr) {
      ASSERT_EQ(finish(slot), OBJ_OK);
    }
    slot = start_put(id_named(std::to_string(i)), data, OBJ_FOREVER);
  }
  std::vector<int> statuses(window.size());
  EXPECT_EQ(wait_all(window, OBJ_FOREVER, statuses), OBJ_OK);
  EXPECT_LE(daemon_.most_in_flight(), kSizes.requests_max);
}

TEST_F(AsyncTest, cancelling_a_put_that_waits_for_memory_leaves_nothing_behind) {
  const std::string most(30 << 20, 'm');
  ASSERT_EQ(put(client_, id_named("most"), most), OBJ_OK);
  obj_request* request = start_put(id_, most, OBJ_FOREVER);
  while (daemon_.seen(RequestOp::kCreate) < 2) std::this_thread::yield();
  EXPECT_EQ(obj_cancel(client_.get(), request), OBJ_OK);
  EXPECT_EQ(obj_cancel(client_.get(), request), OBJ_OK);  // again is no error
  EXPECT_EQ(finish(request), OBJ_ECANCELLED);
}

TEST_F(AsyncTest, cancelling_a_put_that_was_granted_aborts_it_at_once) {
  const std::string data(100'000, 'x');
  const obj_id other = id_named("other");
  obj_view absent{};
  // Another blocking call takes in the grant, and does the put's work only if it takes long.
  while (daemon_.seen(RequestOp::kAbort) == 0) {
    obj_request* request = start_put(id_, data, OBJ_FOREVER);
    EXPECT_EQ(obj_get(client_.get(), &other, 0, &absent), OBJ_ENOTFOUND);
    EXPECT_EQ(obj_cancel(client_.get(), request), OBJ_OK);
    EXPECT_EQ(obj_get(client_.get(), &other, 0, &absent), OBJ_ENOTFOUND);
    obj_info info;
    if (daemon_.seen(RequestOp::kAbort) > 0) {
      EXPECT_EQ(obj_stat(client_.get(), &id_, &info), OBJ_ENOTFOUND);
      EXPECT_EQ(finish(request), OBJ_ECANCELLED);
    } else {
      finish(request);
      EXPECT_EQ(obj_delete(client_.get(), &id_), OBJ_OK);
    }
  }
}

TEST_F(AsyncTest, wait_any_tells_which_one_is_complete) {
  obj_view view{};
  std::vector<obj_request*> requests(3, nullptr);
  ASSERT_EQ(obj_get_async(client_.get(), &id_, OBJ_FOREVER, &view, &requests[1]), OBJ_OK);
  size_t index = 77;
  int status = 77;
  const auto wait_any = [&](int32_t timeout_ms) {
    return obj_wait_any(client_.get(), requests.data(), requests.size(), timeout_ms, &index,
                        &status);
  };
  EXPECT_EQ(wait_any(20), OBJ_ETIMEOUT);
  EXPECT_EQ(index, 3u);
  EXPECT_EQ(status, 77);
  const std::string large(2'000'000, 'L');
  requests[2] = start_put(id_named("other"), large);
  EXPECT_EQ(wait_any(OBJ_FOREVER), OBJ_OK);
  EXPECT_EQ(index, 2u);
  EXPECT_EQ(status, OBJ_OK);
  EXPECT_EQ(requests[2], nullptr);
  EXPECT_EQ(obj_cancel(client_.get(), requests[1]), OBJ_OK);
  EXPECT_EQ(wait_any(OBJ_FOREVER), OBJ_OK);
  EXPECT_EQ(index, 1u);
  EXPECT_EQ(status, OBJ_ECANCELLED);
  EXPECT_EQ(wait_any(OBJ_FOREVER), OBJ_OK) << "none is left";
  EXPECT_EQ(index, 3u);
}

TEST_F(AsyncTest, wait_all_without_statuses_loses_no_failure) {
  daemon_.add_object(object_id(id_named("taken")), "bytes", "");
  obj_view view{};
  std::vector<obj_request*> requests{start_put(id_named("taken"), "other bytes"), nullptr};
  ASSERT_EQ(obj_get_async(client_.get(), &id_, OBJ_FOREVER, &view, &requests[1]), OBJ_OK);
  const auto wait_all = [&](int32_t timeout_ms) {
    return obj_wait_all(client_.get(), requests.data(), requests.size(), timeout_ms, nullptr);
  };
  EXPECT_EQ(wait_all(20), OBJ_ETIMEOUT);
  daemon_.add_object(object_id(id_), "late", "");
  EXPECT_EQ(wait_all(OBJ_FOREVER), OBJ_EEXISTS);
  EXPECT_THAT(requests, Each(nullptr));
  EXPECT_EQ(obj_release(client_.get(), &view), OBJ_OK);
}

// That it cannot be read is found out only when it is collected.
TEST(Async, wait_all_without_statuses_loses_no_object_that_cannot_be_read) {
  FakeSizes sizes = kSizes;
  sizes.fallback_bytes = 1 << 20;
  FakeDaemon daemon(sizes);
  const obj_id unreadable = id_named("unreadable");
  daemon.answer = [&](const session::Request& request) -> std::optional<session::Completion> {
    if (std::memcmp(request.id, unreadable.bytes, sizeof unreadable.bytes) != 0) return {};
    daemon.segment().pin_cell(request.get.pin_cell) = make_pin(0, 1);
    session::Completion completion{};
    completion.tag = request.tag;
    completion.generation = 1;
    completion.offset = sizes.arena_bytes;
    completion.data_bytes = 5;
    return completion;
  };
  const ClientHandle client = open_client(daemon.path());
  const obj_id late = id_named("late");
  std::vector<obj_view> views(2);
  std::vector<obj_request*> requests(2, nullptr);
  ASSERT_EQ(obj_get_async(client.get(), &unreadable, 0, &views[0], &requests[0]), OBJ_OK);
  ASSERT_EQ(obj_get_async(client.get(), &late, OBJ_FOREVER, &views[1], &requests[1]), OBJ_OK);
  EXPECT_EQ(obj_wait_all(client.get(), requests.data(), 2, 20, nullptr), OBJ_ETIMEOUT);
  daemon.add_object(object_id(late), "late", "");
  EXPECT_EQ(obj_wait_all(client.get(), requests.data(), 2, OBJ_FOREVER, nullptr), OBJ_ESYSTEM);
  EXPECT_THAT(requests, Each(nullptr));
  EXPECT_EQ(views[0].data, nullptr);
  EXPECT_EQ(obj_release(client.get(), &views[1]), OBJ_OK);
}

TEST_F(AsyncTest, test_of_no_request_is_done) {
  obj_request* none = nullptr;
  int done = 0;
  int status = 77;
  EXPECT_EQ(obj_test(client_.get(), &none, &done, &status), OBJ_OK);
  EXPECT_EQ(done, 1);
  EXPECT_EQ(status, 77);
  std::vector<obj_request*> requests(3, nullptr);
  EXPECT_EQ(obj_wait_all(client_.get(), requests.data(), 3, OBJ_FOREVER, nullptr), OBJ_OK);
}

TEST_F(AsyncTest, a_request_that_was_collected_is_refused) {
  obj_request* request = start_put(id_, "bytes");
  obj_request* stale = request;
  EXPECT_EQ(finish(request), OBJ_OK);
  int done = 0;
  EXPECT_EQ(obj_test(client_.get(), &stale, &done, nullptr), OBJ_EINVAL);
  EXPECT_EQ(obj_wait_all(client_.get(), &stale, 1, 0, nullptr), OBJ_EINVAL);
  EXPECT_EQ(obj_cancel(client_.get(), stale), OBJ_EINVAL);
}

// Its result would be read as if it were of this client: a view of another arena's bytes.
TEST_F(AsyncTest, a_request_of_another_client_is_refused_and_stays_valid) {
  FakeDaemon other_daemon(kSizes);
  const ClientHandle other = open_client(other_daemon.path());
  daemon_.add_object(object_id(id_), "bytes", "");
  obj_view view{};
  obj_request* request = nullptr;
  ASSERT_EQ(obj_get_async(client_.get(), &id_, 0, &view, &request), OBJ_OK);
  int done = 0;
  size_t index = 0;
  EXPECT_EQ(obj_test(other.get(), &request, &done, nullptr), OBJ_EINVAL);
  EXPECT_EQ(obj_wait_all(other.get(), &request, 1, 0, nullptr), OBJ_EINVAL);
  EXPECT_EQ(obj_wait_any(other.get(), &request, 1, 0, &index, nullptr), OBJ_EINVAL);
  EXPECT_EQ(obj_cancel(other.get(), request), OBJ_EINVAL);
  ASSERT_NE(request, nullptr);
  EXPECT_EQ(finish(request), OBJ_OK);
  EXPECT_EQ(data_of(view), "bytes");
  EXPECT_EQ(obj_release(client_.get(), &view), OBJ_OK);
}

TEST_F(AsyncTest, threads_may_collect_each_others_requests) {
  obj_request* request = nullptr;
  std::string large(1'000'000, 'L');
  std::thread([&] { request = start_put(id_, large, OBJ_FOREVER); }).join();
  EXPECT_EQ(finish(request), OBJ_OK);
  EXPECT_EQ(read(id_), large);
}

}  // namespace
}  // namespace obj::test::async_test
