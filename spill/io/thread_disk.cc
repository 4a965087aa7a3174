// SPDX-License-Identifier: Apache-2.0
#include "spill/io/thread_disk.hh"

#include <utility>

namespace obj {

Result<std::unique_ptr<ThreadDisk>> ThreadDisk::create() {
  OBJ_TRY(auto pool, WorkerPool::create(0));
  return std::unique_ptr<ThreadDisk>(new ThreadDisk(std::move(pool)));
}

bool ThreadDisk::arm() {
  pool().on_readable();
  return pool().arm();
}

void ThreadDisk::post(const DiskOrder& order) {
  std::unique_ptr<JobQueue>& queue = queues_[order.poster];
  if (queue == nullptr) queue = pool().open(JobKind::kBlocking, kThreads);
  // Or a descriptor, if the order opens a file.
  const auto bytes = std::make_shared<Result<uint64_t>>();
  queue->post([order, bytes, fd = fd_of(order.file)] { *bytes = run_disk_call(fd, order); },
              [this, order, bytes] {
                if (order.opened != nullptr && *bytes) {
                  *order.opened = keep(UniqueFd(static_cast<int>(**bytes)));
                }
                order.poster->on_disk_done(order.cookie, *bytes);
              });
}

}  // namespace obj
