// SPDX-License-Identifier: Apache-2.0
// bench/spread/round.hh -- times a round of calls, and reports it to measure.py.
#pragma once

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <numeric>
#include <sstream>
#include <string>
#include <vector>

namespace spread {

inline void require(bool condition, const char* failure) {
  if (condition) return;
  std::fprintf(stderr, "bench/spread: %s\n", failure);
  std::exit(1);
}

inline double seconds_of(clockid_t clock) {
  timespec time{};
  require(::clock_gettime(clock, &time) == 0, "a server has ended");
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

class Round {
 public:
  // The round counts the CPU time of this process and of `pids`, which spaces separate.
  explicit Round(const std::string& pids) {
    std::istringstream words(pids);
    for (pid_t pid = 0; words >> pid;) {
      require(::clock_getcpuclockid(pid, &clocks_.emplace_back()) == 0, "a server has ended");
    }
    first_cpu_seconds_ = cpu_seconds();
  }

  void time(const auto& call) {
    const double start = seconds_of(CLOCK_MONOTONIC);
    call();
    times_.push_back(seconds_of(CLOCK_MONOTONIC) - start);
  }

  void count_ranges(size_t count) { ranges_ += count; }

  // Prints the median time, the mean time and the CPU time of a call, and the ranges of all calls.
  void report() {
    const double cpu = cpu_seconds() - first_cpu_seconds_;
    require(!times_.empty(), "a round has no calls");
    const auto calls = static_cast<double>(times_.size());
    std::ranges::sort(times_);
    std::printf("%g %g %g %zu\n", times_[times_.size() / 2],
                std::reduce(times_.begin(), times_.end()) / calls, cpu / calls, ranges_);
    std::fflush(stdout);
  }

 private:
  double cpu_seconds() const {
    double sum = 0;
    for (const clockid_t clock : clocks_) sum += seconds_of(clock);
    return sum;
  }

  std::vector<clockid_t> clocks_{CLOCK_PROCESS_CPUTIME_ID};
  double first_cpu_seconds_ = 0;
  std::vector<double> times_;
  size_t ranges_ = 0;
};

}  // namespace spread
