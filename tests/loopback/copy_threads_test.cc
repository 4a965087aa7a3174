// SPDX-License-Identifier: Apache-2.0
// tests/loopback/copy_threads_test.cc -- large puts and local reads with and without
// OBJ_COPY_THREADS. The process's CPU time exceeds that of its living threads only by that of
// threads which have ended, and so tells whether a call has had any.
#include <gtest/gtest.h>
#include <sched.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "store/host/control_groups.hh"
#include "tests/loopback/support/objd_process.hh"
#include "tests/loopback/support/wait_until.hh"

namespace obj::copy_threads_test {

constexpr size_t kMiB = 1 << 20;

int64_t clock_ns(clockid_t clock) {
  timespec time{};
  ::clock_gettime(clock, &time);
  return (time.tv_sec * 1'000'000'000) + time.tv_nsec;
}

// A lower and an upper bound of the CPU time of the threads that have ended.
std::pair<int64_t, int64_t> ended_threads_ns() {
  std::vector<clockid_t> clocks;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    clocks.push_back((~std::stoi(task.path().filename()) * 8) + 6);  // the kernel's encoding
  }
  const auto living_ns = [&] {
    int64_t sum = 0;
    for (const clockid_t clock : clocks) sum += clock_ns(clock);
    return sum;
  };
  std::pair bounds{INT64_MIN, INT64_MAX};
  for (int round = 0; round < 10; round++) {
    const int64_t before = living_ns();
    const int64_t all = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    bounds = {std::max(bounds.first, all - living_ns()), std::min(bounds.second, all - before)};
  }
  return bounds;
}

bool has_threads(const std::function<void()>& call) {
  const int64_t before_ns = ended_threads_ns().second;
  call();
  return ended_threads_ns().first > before_ns;
}

class LargeCopies : public testing::Test {
 protected:
  void open(uint32_t flags, uint32_t pins_max = 0) {
    obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
    options.flags = flags;
    options.pins_max = pins_max;
    client_ = objd_.open(options);
  }

  // Object `index` of a batch has these bytes, and the first of them as its metadata.
  [[nodiscard]] std::string_view bytes_of(size_t index, size_t size) const {
    return std::string_view(source_).substr(1 + (index * 7), size);
  }

  // Puts objects of these sizes, each in three parts unless it is the only one.
  std::vector<obj_id> put_all(const std::vector<size_t>& sizes) {
    std::vector<obj_id> ids(sizes.size());
    std::vector<iovec> parts;
    std::vector<obj_put_entry> entries;
    parts.reserve(3 * sizes.size());
    for (size_t i = 0; i < sizes.size(); i++) {
      obj_id_random(&ids[i]);
      char* const data = const_cast<char*>(bytes_of(i, 0).data());
      const size_t cut = sizes[i] / 3;
      parts.insert(parts.end(), {{data, cut}, {nullptr, 0}, {data + cut, sizes[i] - cut}});
      entries.push_back({&ids[i], &parts[3 * i], 3, data, 5, nullptr});
    }
    std::vector<int> statuses(sizes.size());
    EXPECT_THAT(
        sizes.size() == 1
            ? put(client_, ids[0], bytes_of(0, sizes[0]), bytes_of(0, 5), 10'000)
            : obj_put_many(client_.get(), entries.data(), entries.size(), 10'000, statuses.data()),
        Gives(OBJ_OK));
    return ids;
  }

  void expect_stored(const std::vector<obj_id>& ids, const std::vector<size_t>& sizes) {
    for (size_t i = 0; i < ids.size(); i++) {
      obj_view view{};
      ASSERT_THAT(get(client_, ids[i], view), Gives(OBJ_OK));
      EXPECT_TRUE(data_of(view) == bytes_of(i, sizes[i])) << i;
      EXPECT_EQ(metadata_of(view), bytes_of(i, 5));
      obj_release(client_.get(), &view);
    }
  }

  // Reads all but the first byte of each object, and leaves a byte between two buffers.
  void read_all(const std::vector<obj_id>& ids, const std::vector<size_t>& sizes) {
    std::string expected;
    for (size_t i = 0; i < ids.size(); i++) (expected += '-') += bytes_of(i, sizes[i]).substr(1);
    std::string target(expected.size(), '-');
    std::vector<obj_range> ranges;
    for (size_t i = 0, at = 1; i < ids.size(); at += sizes[i++]) {
      ranges.push_back({ids[i], 1, sizes[i] - 1, &target[at], 0, 0, 0});
    }
    EXPECT_THAT(obj_read_ranges(client_.get(), ranges.data(), ranges.size(), 0, nullptr),
                Gives(OBJ_OK));
    EXPECT_TRUE(target == expected);
  }

  // Whether the put, and whether the read, has had threads.
  std::pair<bool, bool> round_trip(const std::vector<size_t>& sizes) {
    std::vector<obj_id> ids;
    const bool in_put = has_threads([&] { ids = put_all(sizes); });
    expect_stored(ids, sizes);
    const bool in_read = has_threads([&] { read_all(ids, sizes); });
    for (const obj_id& id : ids) EXPECT_THAT(obj_delete(client_.get(), &id), Gives(OBJ_OK));
    return {in_put, in_read};
  }

  const std::string source_ = pattern(14 * kMiB, 1);
  const std::vector<std::vector<size_t>> large_{{(8 * kMiB) + 1},
                                                {(13 * kMiB) + 4099},
                                                {(9 * kMiB) + 1, 100, 5000, (3 * kMiB) - 7},
                                                std::vector<size_t>(300, 70'001)};
  const std::pair<bool, bool> none_{false, false};
  const std::pair<bool, bool> both_{usable_cpus() > 1, usable_cpus() > 1};
  ObjdProcess objd_{{"--object-store-memory", "256M"}};
  Client client_;
};

TEST_F(LargeCopies, start_no_thread_by_default) {
  open(0);
  for (const auto& sizes : large_) EXPECT_EQ(round_trip(sizes), none_) << sizes.size();
}

// objd may grant a batch in several steps, of which none is large.
TEST_F(LargeCopies, have_threads_with_the_option_and_leave_no_pin) {
  open(OBJ_COPY_THREADS);
  for (const auto& sizes : large_) {
    EXPECT_TRUE(wait_until([&] { return round_trip(sizes) == both_; })) << sizes.size();
  }
  EXPECT_TRUE(is_at_rest(client_, 0));
}

TEST_F(LargeCopies, start_no_thread_below_8_mib_or_on_one_cpu) {
  open(OBJ_COPY_THREADS);
  EXPECT_EQ(round_trip({(8 * kMiB) - 1}), none_);
  EXPECT_EQ(round_trip({4 * kMiB, 3 * kMiB}), none_);
  cpu_set_t before;
  ASSERT_EQ(::sched_getaffinity(0, sizeof before, &before), 0);
  cpu_set_t one{};
  CPU_SET(static_cast<size_t>(::sched_getcpu()), &one);
  ASSERT_EQ(::sched_setaffinity(0, sizeof one, &one), 0);
  for (const auto& sizes : large_) EXPECT_EQ(round_trip(sizes), none_) << sizes.size();
  ASSERT_EQ(::sched_setaffinity(0, sizeof before, &before), 0);
}

TEST_F(LargeCopies, read_a_batch_by_themselves_with_the_last_free_pin) {
  open(OBJ_COPY_THREADS, 16);
  const std::vector<size_t> sizes(3, 9 * kMiB);
  const std::vector<obj_id> ids = put_all(sizes);
  std::vector<obj_view> views(15);
  for (obj_view& view : views) ASSERT_THAT(get(client_, ids[0], view), Gives(OBJ_OK));
  const std::vector<size_t> short_first{100, sizes[1], sizes[2]};
  EXPECT_EQ(has_threads([&] { read_all(ids, short_first); }), both_.second);
}

TEST_F(LargeCopies, give_each_range_of_a_mixed_read_its_own_status) {
  open(OBJ_COPY_THREADS);
  const obj_id id = put_all({9 * kMiB}).front();
  std::string whole(9 * kMiB, '-');
  std::string spare(2, '-');
  std::vector<obj_range> ranges{{id_of("absent"), 0, 1, spare.data(), 0, 0, 0},
                                {id, 0, whole.size(), whole.data(), 0, 0, 0},
                                {id, whole.size(), 1, &spare[1], 0, 0, 0}};
  obj_read_ranges(client_.get(), ranges.data(), ranges.size(), 0, nullptr);
  EXPECT_EQ((std::vector{ranges[0].status, ranges[1].status, ranges[2].status}),
            (std::vector<int>{OBJ_ENOTFOUND, OBJ_OK, OBJ_ERANGE}));
  EXPECT_TRUE(whole == bytes_of(0, whole.size()));
  EXPECT_EQ(spare, "--");
}

// The grants are in the ring when objd dies, so the puts may be copied before that is noticed.
TEST_F(LargeCopies, end_all_puts_of_a_batch_when_objd_has_died) {
  open(OBJ_COPY_THREADS);
  const std::vector<obj_id> ids{id_of("a"), id_of("b"), id_of("c")};
  const iovec part{const_cast<char*>(source_.data()), 4 * kMiB};
  std::vector<obj_put_entry> entries;
  for (const obj_id& id : ids) entries.push_back({&id, &part, 1, nullptr, 0, nullptr});
  std::vector<int> statuses(ids.size());
  obj_request* request = nullptr;
  ASSERT_THAT(obj_put_many_async(client_.get(), entries.data(), entries.size(), 10'000,
                                 statuses.data(), &request),
              Gives(OBJ_OK));
  ASSERT_THAT(put(objd_.open(), id_of("later"), "x", {}, 10'000), Gives(OBJ_OK));
  objd_.kill();
  EXPECT_THAT(obj_wait_all(client_.get(), &request, 1, OBJ_FOREVER, nullptr),
              Gives(OBJ_EDISCONNECTED));
  EXPECT_EQ(statuses, std::vector<int>(ids.size(), OBJ_EDISCONNECTED));
}

}  // namespace obj::copy_threads_test
