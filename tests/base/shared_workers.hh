// SPDX-License-Identifier: Apache-2.0
// tests/base/shared_workers.hh -- real threads for a test whose jobs have no `done`.
#pragma once

#include <memory>

#include "base/loop/worker_pool.hh"
#include "base/loop/workers.hh"

namespace obj {

inline Workers& shared_workers() {
  static const std::unique_ptr<WorkerPool> kPool = WorkerPool::create(0).value();
  return *kPool;
}

}  // namespace obj
