// SPDX-License-Identifier: Apache-2.0
#include "client/local/copy_threads.hh"

#include <pthread.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstddef>
#include <new>
#include <vector>

#include "base/clock.hh"
#include "client/fork_guard.hh"
#include "store/host/control_groups.hh"

namespace obj::client {
namespace {

// Reading the quota takes a dozen files, which would cost the smallest copy a tenth of its time.
constexpr uint64_t kQuotaKeptNs = 1'000'000'000;

// The places of one copy's threads in the process's count.
class CopySeats {
 public:
  CopySeats(uint64_t size_bytes, uint32_t cpus) {
    // obj_copy() needs no client, so this may be the first use of the epoch, and may fail.
    const auto epoch = process_epoch();
    if (!epoch) return;
    uint64_t seen = taken.load(std::memory_order_relaxed);
    uint32_t busy = 0;
    do {
      busy = seen >> 32 == *epoch ? static_cast<uint32_t>(seen) : 0;
      count_ = copy_thread_count(size_bytes, cpus, busy);
    } while (!taken.compare_exchange_weak(seen, *epoch << 32 | (busy + count_),
                                          std::memory_order_relaxed));
  }
  CopySeats(const CopySeats&) = delete;
  CopySeats& operator=(const CopySeats&) = delete;
  ~CopySeats() { taken.fetch_sub(count_, std::memory_order_relaxed); }

  [[nodiscard]] uint32_t helpers() const { return std::max(count_, 1U) - 1; }

 private:
  // The fork epoch in the upper half, and the count in the lower. A child that was forked during a
  // copy has none of those threads, and so starts from 0. Relaxed: it guards no data.
  static inline constinit std::atomic<uint64_t> taken{0};
  uint32_t count_ = 0;
};

struct CopyHelper {
  const std::function<void(CopyShare&)>* job;
  std::atomic<uint64_t>* next_piece;
  pthread_t thread;
  long id;  // the kernel's
};

void* help_to_copy(void* argument) {
  CopyHelper& helper = *static_cast<CopyHelper*>(argument);
  helper.id = ::syscall(SYS_gettid);
  ::pthread_setname_np(::pthread_self(), "objd copy");
  CopyShare share(*helper.next_piece);
  (*helper.job)(share);
  return nullptr;
}

// Returns those that have started. A new thread inherits the signal mask. A fault whose signal is
// blocked would end the process without the program's handler.
std::span<CopyHelper> start_helpers(std::span<CopyHelper> helpers) {
  sigset_t blocked;
  sigset_t before;
  ::sigfillset(&blocked);
  for (const int fault : {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGSYS}) {
    ::sigdelset(&blocked, fault);
  }
  ::pthread_sigmask(SIG_BLOCK, &blocked, &before);
  const auto failed = std::ranges::find_if(helpers, [](CopyHelper& helper) {
    return ::pthread_create(&helper.thread, nullptr, help_to_copy, &helper) != 0;
  });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return {helpers.begin(), failed};
}

// The kernel counts a thread for a moment after its join, and Python would warn of it at a fork.
void join_helpers(std::span<const CopyHelper> helpers) {
  for (const CopyHelper& helper : helpers) {
    ::pthread_join(helper.thread, nullptr);
    while (::syscall(SYS_tgkill, ::getpid(), helper.id, 0) == 0) ::sched_yield();
  }
}

uintptr_t destination_of(const obj_copy_part& part) {
  return reinterpret_cast<uintptr_t>(part.destination);
}

bool may_overlap(std::span<const obj_copy_part> parts) try {
  const auto reaches = [](const obj_copy_part& part, const obj_copy_part& next) {
    return destination_of(part) + part.size_bytes > destination_of(next);
  };
  if (std::ranges::adjacent_find(parts, reaches) == parts.end()) return false;
  std::vector<obj_copy_part> sorted(parts.begin(), parts.end());
  std::erase_if(sorted, [](const obj_copy_part& part) { return part.size_bytes == 0; });
  std::ranges::sort(sorted, {}, destination_of);
  return std::ranges::adjacent_find(sorted, reaches) != sorted.end();
} catch (const std::bad_alloc&) {
  return true;
}

}  // namespace

uint32_t copy_thread_count(uint64_t size_bytes, uint32_t cpus, uint32_t busy) {
  const uint32_t allowed = std::min(cpus, kCopyThreadsMax);
  const uint64_t deserved = size_bytes / (kThreadedCopyMinBytes / 2);
  return static_cast<uint32_t>(
      std::max<uint64_t>(std::min<uint64_t>(deserved, allowed - std::min(allowed, busy)), 1));
}

uint32_t cpus_of_caller() noexcept try {
  static thread_local struct {
    uint64_t until_ns;
    int affinity_cpus;
    uint32_t cpus;
  } known{};
  cpu_set_t mask{};  // stays empty on a machine with more CPUs than it holds
  ::sched_getaffinity(0, sizeof mask, &mask);
  const uint64_t now_ns = monotonic_ns();
  if (now_ns >= known.until_ns || CPU_COUNT(&mask) != known.affinity_cpus) {
    known = {now_ns + kQuotaKeptNs, CPU_COUNT(&mask), usable_cpus()};
  }
  return known.cpus;
} catch (const std::bad_alloc&) {
  return 1;
}

void run_on_copy_threads(uint64_t size_bytes, const std::function<void(CopyShare&)>& job,
                         uint32_t cpus) noexcept {
  // The helpers use this thread's stack, so pthread_cancel() must not end it in a join.
  int cancel_state = 0;
  ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
  const CopySeats seats(size_bytes, cpus);
  std::atomic<uint64_t> next_piece{0};
  CopyShare share(next_piece);
  std::array<CopyHelper, kCopyThreadsMax - 1> helpers;
  helpers.fill({&job, &next_piece, {}, 0});
  const std::span started = start_helpers(std::span(helpers).first(seats.helpers()));
  job(share);
  join_helpers(started);
  ::pthread_setcancelstate(cancel_state, nullptr);
}

void copy_parts(std::span<const obj_copy_part> parts, bool may_start_threads) noexcept {
  uint64_t total_bytes = 0;
  for (const obj_copy_part& part : parts) total_bytes += part.size_bytes;
  if (!may_start_threads || total_bytes < kThreadedCopyMinBytes || may_overlap(parts)) {
    for (const obj_copy_part& part : parts) {
      std::copy_n(static_cast<const std::byte*>(part.source), part.size_bytes,
                  static_cast<std::byte*>(part.destination));
    }
    return;
  }
  const auto job = [parts](CopyShare& share) {
    for (const obj_copy_part& part : parts) {
      share.for_each_slice(destination_of(part), part.size_bytes, [&](uint64_t at, uint64_t size) {
        streaming_copy(static_cast<std::byte*>(part.destination) + at,
                       static_cast<const std::byte*>(part.source) + at, size);
      });
    }
  };
  run_on_copy_threads(total_bytes, std::cref(job));
}

}  // namespace obj::client
