// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/cpu_place.hh -- keeps programs that stand for several machines apart.
#pragma once

#include <sched.h>

#include <cstddef>

namespace objbench {

// The kernel puts two programs that wait for one another on one CPU, and may leave them there for
// seconds while another is idle. While this lives the calling thread, and what it starts, has half
// of its CPUs: the first half for an even `index`, else the second. One CPU is both halves.
class CpuPlace {
 public:
  explicit CpuPlace(size_t index);
  CpuPlace(CpuPlace&&) = delete;
  CpuPlace& operator=(CpuPlace&&) = delete;
  ~CpuPlace();

 private:
  cpu_set_t before_{};
};

}  // namespace objbench
