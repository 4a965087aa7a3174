// SPDX-License-Identifier: Apache-2.0
#include "store/host/populate.hh"

#include <algorithm>
#include <atomic>
#include <system_error>
#include <thread>
#include <vector>

#include "base/os/memory_file.hh"
#include "base/os/pages.hh"

namespace obj {
namespace {

// Large enough that the threads seldom meet at the counter, small enough that they end together. A
// multiple of 2 MiB; two threads may meet within one 1 GiB page, which the kernel sorts out.
constexpr size_t kSliceBytes = size_t{64} << 20;

class Work {
 public:
  Work(std::span<std::byte> memory, const PopulateOptions& options)
      : memory_(memory), options_(options) {}

  void run() {
    while (!has_failed_.load()) {
      const size_t start = next_.fetch_add(slice_bytes_);
      if (start >= memory_.size()) return;
      const auto slice = memory_.subspan(start, std::min(slice_bytes_, memory_.size() - start));
      if (options_.collapse) collapse_pages(slice);
      const auto populated = populate_pages(slice);
      if (!populated && !has_failed_.exchange(true)) result_ = populated;
    }
  }

  // REQUIRES: the threads that ran it have ended.
  Result<void> result() const { return result_; }

 private:
  std::span<std::byte> memory_;
  PopulateOptions options_;
  const size_t slice_bytes_ = std::max<size_t>(kSliceBytes, transparent_page_bytes());
  std::atomic<size_t> next_ = 0;
  std::atomic<bool> has_failed_ = false;
  Result<void> result_;  // written by the first thread that fails
};

}  // namespace

Result<void> populate(std::span<std::byte> memory, const PopulateOptions& options) {
  Work work(memory, options);
  {
    const size_t slices = (memory.size() + kSliceBytes - 1) / kSliceBytes;
    const size_t threads = std::min<size_t>(slices, std::thread::hardware_concurrency());
    std::vector<std::jthread> helpers;
    // This thread works too, so a machine that refuses more threads only takes longer.
    try {
      for (size_t i = 1; i < threads; i++) helpers.emplace_back([&work] { work.run(); });
    } catch (const std::system_error&) {
    }
    work.run();
  }
  return work.result();
}

}  // namespace obj
