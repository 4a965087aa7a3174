// SPDX-License-Identifier: Apache-2.0
// tests/loopback/multi_get_test.cc -- multi-gets that need most of the arena, through libobj.
//
// Method: a real objd with 16 MiB and a spill_directory, which is given several times as much.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <string>
#include <thread>
#include <vector>

#include "tests/loopback/support/objd_process.hh"
#include "tests/temp_dir.hh"

namespace obj::multi_get_test {
namespace {

constexpr uint64_t kKiB = 1024;
constexpr int32_t kPatienceMs = 60'000;

class MultiGet : public testing::Test {
 protected:
  static obj_id numbered(uint64_t number) { return id_of("object " + std::to_string(number)); }

  void put_next(uint64_t bytes) {
    const uint64_t number = sizes_.size();
    sizes_.push_back(bytes);
    ASSERT_THAT(put(client_, numbered(number), pattern(bytes, number), {}, kPatienceMs),
                Gives(OBJ_OK));
  }
  // Every `stride`th object from `first` on.
  void expect_to_get(const Client& client, uint64_t first, uint64_t stride) const {
    std::vector<obj_id> ids;
    for (uint64_t n = first; n < sizes_.size(); n += stride) ids.push_back(numbered(n));
    std::vector<obj_view> views(ids.size());
    std::vector<int> statuses(ids.size());
    ASSERT_THAT(obj_get_many(client.get(), ids.data(), ids.size(), kPatienceMs, views.data(),
                             statuses.data()),
                Gives(OBJ_OK));
    for (size_t i = 0; i < ids.size(); i++) {
      const uint64_t number = first + i * stride;
      ASSERT_TRUE(data_of(views[i]) == pattern(sizes_[number], number)) << number;
    }
    EXPECT_THAT(obj_release_many(client.get(), views.data(), views.size()), Gives(OBJ_OK));
  }
  // Each call in a thread, on a client of its own or on a shared one.
  void expect_to_get_at_once(uint64_t calls, const Client* shared = nullptr) {
    std::vector<Client> clients;
    for (uint64_t call = 0; call < calls && shared == nullptr; call++)
      clients.push_back(objd_.open());
    std::vector<std::jthread> threads;
    threads.reserve(calls);
    for (uint64_t call = 0; call < calls; call++) {
      threads.emplace_back(
          [&, call] { expect_to_get(shared != nullptr ? *shared : clients[call], call, calls); });
    }
  }

  TempDir directory_;
  ObjdProcess objd_{{"--spill-directory", directory_.path(), "--objects-max", "16384"}};
  Client client_ = objd_.open();
  std::vector<uint64_t> sizes_;
};

// Each has more ids than a client has requests, and needs two thirds of the arena.
TEST_F(MultiGet, long_calls_that_do_not_fit_together_all_finish) {
  for (int i = 0; i < 3 * 5'400; i++) put_next(2 * kKiB);
  expect_to_get_at_once(3);
}

// The objects that are in memory, in the order of their puts, leave no gap for the large ones.
TEST_F(MultiGet, one_call_of_mixed_sizes_fills_most_of_the_arena) {
  for (const uint64_t kib :
       std::initializer_list<uint64_t>{7'000, 3, 900, 4'000, 1, 60, 2'500, 700, 5}) {
    for (uint64_t call = 0; call < 3; call++) put_next(kib * kKiB / (call == 2 ? 2 : 1) + call);
  }
  for (const uint64_t call : std::initializer_list<uint64_t>{2, 0, 1, 2, 0})
    expect_to_get(client_, call, 3);
}

// Together they have more ids than the client has requests.
TEST_F(MultiGet, threads_that_share_a_client_all_finish) {
  for (int i = 0; i < 4 * 1'400; i++) put_next(8 * kKiB);
  expect_to_get_at_once(4, &client_);
}

}  // namespace
}  // namespace obj::multi_get_test
