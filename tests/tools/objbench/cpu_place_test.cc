// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/cpu_place.hh"

#include <gtest/gtest.h>

#include <vector>

namespace objbench {
namespace {

std::vector<size_t> allowed_cpus() {
  cpu_set_t allowed{};
  EXPECT_EQ(::sched_getaffinity(0, sizeof allowed, &allowed), 0);
  std::vector<size_t> cpus;
  for (size_t cpu = 0; cpu < CPU_SETSIZE; cpu++) {
    if (CPU_ISSET(cpu, &allowed)) cpus.push_back(cpu);
  }
  return cpus;
}

std::vector<size_t> cpus_at(size_t index) {
  const CpuPlace place(index);
  return allowed_cpus();
}

TEST(CpuPlace, gives_each_side_its_half_and_then_all_again) {
  const std::vector<size_t> all = allowed_cpus();
  const auto middle = all.begin() + std::ssize(all) / 2;
  EXPECT_EQ(cpus_at(0), all.size() == 1 ? all : std::vector(all.begin(), middle));
  EXPECT_EQ(cpus_at(1), std::vector(middle, all.end()));
  EXPECT_EQ(allowed_cpus(), all);
}

}  // namespace
}  // namespace objbench
