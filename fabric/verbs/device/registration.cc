// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/registration.hh"

#include <algorithm>
#include <atomic>
#include <fstream>
#include <string>
#include <system_error>
#include <thread>

#include "base/os/pages.hh"
#include "fabric/verbs/device/register_region.hh"
#include "fabric/verbs/device/status.hh"
#include "fabric/verbs/memory_layout.hh"
#include "fabric/verbs/device/rdma_core.hh"

namespace obj::verbs {
namespace {

constexpr uint32_t kThreadsMax = 16;  // the kernel's own locks are the limit beyond

uint32_t threads_for(uint64_t size_bytes) {
  const uint64_t useful = (size_bytes - 1) / kPieceLeastBytes + 1;
  const uint32_t cpus = std::max(std::thread::hardware_concurrency(), 1u);
  return static_cast<uint32_t>(std::min<uint64_t>({useful, cpus, kThreadsMax}));
}

uint64_t regions_far_from_device(const ibv_device& device, std::span<const std::byte> memory) {
  const int node = numa_node_of(device);
  return node < 0 ? 0 : regions_far_from(node, memory);
}

}  // namespace

// The file is missing for a software device, and holds -1 if the firmware does not say.
int numa_node_of(const ibv_device& device) {
  int node = -1;
  std::ifstream(std::string(device.ibdev_path) + "/device/numa_node") >> node;
  return node;
}

Result<Registration> Registration::create(ibv_pd& domain, std::span<std::byte> memory, int access,
                                          uint64_t piece_bytes_max) {
  const uint32_t threads = threads_for(memory.size());
  const uint64_t piece_bytes =
      piece_bytes_for(memory.size(), piece_bytes_max, threads, kPieceLeastBytes);
  if (piece_bytes == 0) {
    return std::unexpected(
        Error{ErrorCode::kTooLarge, 0, "verbs: the device's max_mr_size is too small"});
  }
  Registration result(memory, piece_bytes);
  result.pieces_.resize((memory.size() - 1) / piece_bytes + 1);

  std::atomic<size_t> next_piece = 0;  // relaxed: it only deals out numbers
  std::atomic<int> failure = 0;        // relaxed: read after the threads were joined
  const auto work = [&] {
    for (size_t i;
         (i = next_piece.fetch_add(1, std::memory_order_relaxed)) < result.pieces_.size();) {
      const uint64_t from = i * piece_bytes;
      const uint64_t bytes = std::min(piece_bytes, memory.size() - from);
      ibv_mr* const region = register_region(domain, memory.subspan(from, bytes), access);
      if (region == nullptr) return failure.store(errno, std::memory_order_relaxed);
      result.pieces_[i].reset(region);
    }
  };
  std::vector<std::jthread> helpers;
  try {
    for (uint32_t i = 1; i < threads; i++) helpers.emplace_back(work);
  } catch (const std::system_error&) {
    // No more threads are to be had: those that there are do it all.
  }
  work();
  helpers.clear();
  if (const int error = failure.load(std::memory_order_relaxed); error != 0) {
    return std::unexpected(verbs_error(error, "ibv_reg_mr"));
  }
  // The pages are pinned now, so they stay where they are.
  result.far_regions_ = regions_far_from_device(*domain.context->device, memory);
  return result;
}

bool Registration::deregister() {
  bool is_all = true;
  for (RegionHandle& piece : pieces_) is_all &= ibv().dereg_mr(piece.release()) == 0;
  pieces_.clear();
  return is_all;
}

MemoryLayout Registration::layout() const {
  MemoryLayout layout{.address = reinterpret_cast<uintptr_t>(memory_.data()),
                      .size_bytes = memory_.size(),
                      .piece_bytes = piece_bytes_,
                      .keys = {},
                      .far_regions = far_regions_};
  for (const RegionHandle& piece : pieces_) layout.keys.push_back(piece->rkey);
  return layout;
}

MemoryLayout Registration::local_layout() const {
  MemoryLayout local = layout();
  for (size_t i = 0; i < pieces_.size(); i++) local.keys[i] = pieces_[i]->lkey;
  return local;
}

}  // namespace obj::verbs
