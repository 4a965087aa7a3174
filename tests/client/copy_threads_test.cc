// SPDX-License-Identifier: Apache-2.0
// tests/client/copy_threads_test.cc -- how many threads a copy gets, what they inherit, and that
// each byte is copied once. The tests name a number of CPUs, so that any machine runs eight
// threads.
#include "client/local/copy_threads.hh"

#include <gtest/gtest.h>
#include <pthread.h>
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <mutex>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "store/host/control_groups.hh"
#include "tests/seed.hh"

namespace obj::client::copy_threads_test {

constexpr uint64_t kMiB = 1 << 20;
constexpr uint32_t kManyCpus = 64;

uint32_t threads_of_copy(uint64_t size_bytes) {
  std::atomic<uint32_t> count = 0;
  run_on_copy_threads(size_bytes, [&](CopyShare&) { count++; }, kManyCpus);
  return count;
}

TEST(CopyThreads, follow_the_size_the_cpus_and_the_other_copies) {
  EXPECT_EQ(copy_thread_count(0, kManyCpus, 0), 1U);
  EXPECT_EQ(copy_thread_count((8 * kMiB) - 1, kManyCpus, 0), 1U);
  EXPECT_EQ(copy_thread_count(8 * kMiB, kManyCpus, 0), 2U);
  EXPECT_EQ(copy_thread_count(23 * kMiB, kManyCpus, 0), 5U);
  EXPECT_EQ(copy_thread_count(UINT64_MAX, kManyCpus, 0), 8U);
  EXPECT_EQ(copy_thread_count(64 * kMiB, 1, 0), 1U);
  EXPECT_EQ(copy_thread_count(64 * kMiB, 3, 0), 3U);
  EXPECT_EQ(copy_thread_count(64 * kMiB, 3, 1), 2U);
  EXPECT_EQ(copy_thread_count(64 * kMiB, kManyCpus, 5), 3U);
  EXPECT_EQ(copy_thread_count(64 * kMiB, kManyCpus, 9), 1U);
}

TEST(CopyThreads, follow_a_change_of_affinity_at_once) {
  cpu_set_t before;
  ASSERT_EQ(::sched_getaffinity(0, sizeof before, &before), 0);
  EXPECT_EQ(cpus_of_caller(), usable_cpus());
  cpu_set_t one{};
  CPU_SET(static_cast<size_t>(::sched_getcpu()), &one);
  ASSERT_EQ(::sched_setaffinity(0, sizeof one, &one), 0);
  EXPECT_EQ(cpus_of_caller(), 1U);
  ASSERT_EQ(::sched_setaffinity(0, sizeof before, &before), 0);
  EXPECT_EQ(cpus_of_caller(), usable_cpus());
}

TEST(CopyThreads, are_at_most_eight_in_a_process) {
  const pid_t caller = ::gettid();
  uint32_t beside = 0;
  const auto job = [&](CopyShare&) {
    if (::gettid() == caller) beside = threads_of_copy(64 * kMiB);
  };
  run_on_copy_threads(20 * kMiB, job, kManyCpus);
  EXPECT_EQ(beside, 3U);
  EXPECT_EQ(threads_of_copy(64 * kMiB), 8U);
}

// The copy has one thread, since ThreadSanitizer lets no child of several threads start any.
TEST(CopyThreads, of_the_parent_do_not_count_in_a_child) {
  pid_t child = -1;
  const auto job = [&](CopyShare&) {
    child = ::fork();
    if (child == 0) ::_exit(static_cast<int>(threads_of_copy(64 * kMiB)));
  };
  run_on_copy_threads(64 * kMiB, job, 1);
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(WEXITSTATUS(status), 8);
}

TEST(CopyThreads, have_left_the_process_when_the_call_returns) {
  for (int round = 0; round < 200; round++) {
    std::atomic<pid_t> helper = 0;
    const auto job = [&](CopyShare&) {
      if (::gettid() != ::getpid()) helper = ::gettid();
    };
    run_on_copy_threads(8 * kMiB, job, kManyCpus);
    ASSERT_NE(::tgkill(::getpid(), helper, 0), 0);
    ASSERT_NE(helper, 0);
  }
}

std::vector<int> blocked_signals() {
  sigset_t mask;
  ::pthread_sigmask(SIG_BLOCK, nullptr, &mask);
  std::vector<int> blocked;
  for (const int signal : {SIGINT, SIGTERM, SIGALRM, SIGCHLD, SIGRTMAX, SIGSEGV, SIGBUS}) {
    if (::sigismember(&mask, signal) == 1) blocked.push_back(signal);
  }
  return blocked;
}

TEST(CopyThreads, block_all_signals_but_faults_and_leave_the_callers_mask) {
  const std::vector<int> before = blocked_signals();
  std::vector<int> of_caller;
  std::vector<int> of_helper;
  const auto job = [&](CopyShare&) {
    (::gettid() == ::getpid() ? of_caller : of_helper) = blocked_signals();
  };
  run_on_copy_threads(8 * kMiB, job, kManyCpus);
  EXPECT_EQ(of_helper, (std::vector{SIGINT, SIGTERM, SIGALRM, SIGCHLD, SIGRTMAX}));
  EXPECT_EQ(of_caller, before);
  EXPECT_EQ(blocked_signals(), before);
}

TEST(CopyThreads, that_cannot_start_leave_all_to_the_caller) {
  pthread_attr_t before;
  pthread_attr_t impossible;
  ASSERT_EQ(::pthread_getattr_default_np(&before), 0);
  ::pthread_attr_init(&impossible);
  ::pthread_attr_setstacksize(&impossible, size_t{1} << 60);
  ASSERT_EQ(::pthread_setattr_default_np(&impossible), 0);
  std::atomic<uint64_t> own_bytes = 0;
  const auto job = [&](CopyShare& share) {
    EXPECT_EQ(::gettid(), ::getpid());
    share.for_each_slice(0, 64 * kMiB, [&](uint64_t, uint64_t size) { own_bytes += size; });
  };
  run_on_copy_threads(64 * kMiB, job, kManyCpus);
  ASSERT_EQ(::pthread_setattr_default_np(&before), 0);
  ::pthread_attr_destroy(&impossible);
  ::pthread_attr_destroy(&before);
  EXPECT_EQ(own_bytes, 64 * kMiB);
  EXPECT_EQ(threads_of_copy(64 * kMiB), 8U);
}

TEST(CopyShare, gives_each_byte_of_any_parts_to_one_thread) {
  using Extent = std::pair<uint64_t, uint64_t>;  // a place and a size
  std::mt19937_64 random(test_seed());
  for (int round = 0; round < 30; round++) {
    const uint64_t start = random() % (4 * kMiB);
    uint64_t end = start;
    std::vector<Extent> parts(1 + (random() % 200));
    for (Extent& part : parts) {
      part = {end, random() % (uint64_t{1} << (random() % 26))};
      end += part.second;
    }
    std::mutex mutex;
    std::vector<Extent> slices;
    const auto job = [&](CopyShare& share) {
      for (const Extent& part : parts) {
        share.for_each_slice(part.first, part.second, [&](uint64_t at, uint64_t size) {
          EXPECT_GE(size, std::min<uint64_t>(part.second, kStreamingCopyMin));
          EXPECT_LT(size, 2 * CopyShare::kPieceBytes);
          ::sched_yield();
          const std::lock_guard lock(mutex);
          slices.emplace_back(part.first + at, size);
        });
      }
    };
    run_on_copy_threads(64 * kMiB, job, kManyCpus);
    std::ranges::sort(slices);
    uint64_t covered = start;
    for (const auto& [place, size] : slices) ASSERT_EQ(place, std::exchange(covered, place + size));
    ASSERT_EQ(covered, end);
  }
}

std::string random_bytes(size_t size_bytes) {
  std::mt19937_64 random(test_seed());
  std::string block(65537, 0);  // a prime, so that a misplaced slice differs
  for (char& each : block) each = static_cast<char>(random());
  std::string bytes;
  while (bytes.size() < size_bytes) bytes.append(block, 0, size_bytes - bytes.size());
  return bytes;
}

TEST(ObjCopy, copies_odd_parts_and_nothing_beside_them) {
  const std::string source = random_bytes(16 * kMiB);
  for (const uint32_t flags : {0U, OBJ_COPY_THREADS}) {
    std::string target(24 * kMiB, '-');
    std::string expected = target;
    std::vector<obj_copy_part> parts{{nullptr, nullptr, 0}};
    uint64_t end = target.size();
    for (const uint64_t size : {(11 * kMiB) + 13, uint64_t{1}, kMiB - 1, (3 * kMiB) + 4097}) {
      end -= size + 3;
      parts.push_back({&target[end], &source[size % 61], size});
      expected.replace(end, size, source, size % 61, size);
    }
    ASSERT_EQ(obj_copy(parts.data(), parts.size(), flags), OBJ_OK);
    EXPECT_TRUE(target == expected) << flags;
  }
}

// A thread that took the last part would be done with it before another has ended the long slice.
TEST(ObjCopy, lets_the_last_part_win_where_destinations_overlap) {
  const std::string source = random_bytes(3 * kMiB);
  std::string target(9 * kMiB, '-');
  constexpr uint64_t kSize = 2 * kMiB;
  for (int round = 0; round < 30; round++) {
    std::vector<obj_copy_part> parts;
    for (uint64_t at = 0; at < 8 * kMiB; at += kSize) {
      parts.push_back({&target[at], source.data(), kSize});
      parts.push_back({&target[at + kSize - 4], "last", 4});
    }
    ASSERT_EQ(obj_copy(parts.data(), parts.size(), OBJ_COPY_THREADS), OBJ_OK);
    for (uint64_t at = kSize; at <= 8 * kMiB; at += kSize) {
      ASSERT_EQ(target.substr(at - 4, 4), "last");
    }
  }
}

TEST(ObjCopy, refuses_bad_arguments_before_it_copies) {
  char byte = 0;
  const std::vector<obj_copy_part> parts{{&byte, "x", 1}, {&byte, nullptr, 1}, {nullptr, "x", 1}};
  EXPECT_EQ(obj_copy(parts.data(), 2, 0), OBJ_EINVAL);
  EXPECT_EQ(obj_copy(&parts[2], 1, 0), OBJ_EINVAL);
  EXPECT_EQ(obj_copy(parts.data(), 1, OBJ_PREFAULT), OBJ_EINVAL);
  EXPECT_EQ(obj_copy(nullptr, 1, 0), OBJ_EINVAL);
  EXPECT_EQ(obj_copy(nullptr, 0, 0), OBJ_OK);
  EXPECT_EQ(byte, 0);
}

}  // namespace obj::client::copy_threads_test
