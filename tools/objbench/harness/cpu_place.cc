// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/cpu_place.hh"

namespace objbench {

CpuPlace::CpuPlace(size_t index) {
  if (::sched_getaffinity(0, sizeof before_, &before_) != 0) return;
  const int count = CPU_COUNT(&before_);
  if (count < 2) return;
  cpu_set_t half{};
  int seen = 0;
  for (size_t cpu = 0; seen < count; cpu++) {
    if (!CPU_ISSET(cpu, &before_)) continue;
    const bool is_in_first = seen++ < count / 2;
    if (is_in_first == (index % 2 == 0)) CPU_SET(cpu, &half);
  }
  ::sched_setaffinity(0, sizeof half, &half);
}

CpuPlace::~CpuPlace() {
  if (CPU_COUNT(&before_) > 0) ::sched_setaffinity(0, sizeof before_, &before_);
}

}  // namespace objbench
