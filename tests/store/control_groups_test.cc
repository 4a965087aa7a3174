// SPDX-License-Identifier: Apache-2.0
// Goal: the CPUs that we may use are those that the affinity mask and every control group above us
// allow. Method: made-up /proc and /sys folders, and this thread's own mask.
#include "store/host/control_groups.hh"

#include <gtest/gtest.h>
#include <sched.h>

#include <algorithm>
#include <cstdint>

#include "tests/store/fake_system.hh"

namespace obj::control_groups_test {

uint32_t own_cpus() {
  cpu_set_t mask;
  EXPECT_EQ(::sched_getaffinity(0, sizeof(mask), &mask), 0);
  return static_cast<uint32_t>(CPU_COUNT(&mask));
}

TEST(UsableCpus, are_those_of_the_affinity_mask_without_a_quota) {
  const FakeSystem system;
  system.write("/proc/self/cgroup", "3:cpu,cpuacct:/job\n0::/job\n");
  system.write("/sys/fs/cgroup/job/cpu.max", "max 100000\n");
  system.write("/sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", "-1\n");
  system.write("/sys/fs/cgroup/cpu/job/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(usable_cpus(system.files()), own_cpus());
  system.write("/sys/fs/cgroup/job/cpu.max", "900000000 100000\n");
  EXPECT_EQ(usable_cpus(system.files()), own_cpus());
}

TEST(UsableCpus, obey_the_quota_of_an_ancestor_in_version_2) {
  const FakeSystem system;
  system.write("/proc/self/cgroup", "0::/job/objd\n");
  system.write("/sys/fs/cgroup/job/objd/cpu.max", "200000 100000\n");
  EXPECT_EQ(usable_cpus(system.files()), std::min(own_cpus(), 2U));
  for (const char* quota : {"150000 100000\n", "10000 100000\n"}) {
    system.write("/sys/fs/cgroup/job/cpu.max", quota);
    EXPECT_EQ(usable_cpus(system.files()), 1U) << quota;
  }
}

TEST(UsableCpus, obey_a_quota_of_version_1) {
  const FakeSystem system;
  system.write("/proc/self/cgroup", "5:cpuset:/other\n3:cpu,cpuacct:/job\n");
  system.write("/sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", "50000\n");
  system.write("/sys/fs/cgroup/cpu/job/cpu.cfs_period_us", "50000\n");
  EXPECT_EQ(usable_cpus(system.files()), 1U);
}

}  // namespace obj::control_groups_test
