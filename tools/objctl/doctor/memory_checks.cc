// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/memory_checks.cc -- whether the arena has its memory, and the right kind of
// it.
#include <fmt/format.h>

#include <algorithm>

#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

constexpr uint64_t kHugePageBytes = uint64_t{2} << 20;
// What UCX wants of /dev/shm for the queues of some dozens of peers on one machine.
constexpr uint64_t kShmWantedBytes = uint64_t{64} << 20;
// With less memory to spare than this share the kernel begins to kill processes.
constexpr uint64_t kSpareDivisor = 20;

bool runs(const MachineFacts& facts) { return facts.daemon_absent.empty(); }

uint64_t huge_pages_for(uint64_t size_bytes) {
  return (size_bytes + kHugePageBytes - 1) / kHugePageBytes;
}

std::string reserve_line(const MachineFacts& facts) {
  return fmt::format(
      "echo {} > /sys/kernel/mm/hugepages/hugepages-2048kB/nr_overcommit_hugepages"
      "   # then restart objd",
      huge_pages_for(facts.arena_bytes));
}

Finding huge_pages_of_running(const MachineFacts& facts) {
  if (facts.small_page_bytes > 0 && facts.transport_in_use.starts_with("verbs")) {
    return {"huge_pages", Verdict::kWarning,
            fmt::format("{} of the arena is on 4 KiB pages: one small page makes the RDMA card map "
                        "its whole region in small pages",
                        human_size(facts.small_page_bytes)),
            reserve_line(facts)};
  }
  const bool has_many_small =
      facts.small_page_bytes > std::max(facts.arena_bytes / 10, kHugePageBytes);
  if (facts.arena_pages != "4K" && !has_many_small) {
    return {"huge_pages", Verdict::kOk, "the arena is on huge pages: " + facts.arena_pages, ""};
  }
  const std::string text = fmt::format(
      "{}the arena of {} is on 4 KiB pages: first puts, gets of many objects and disk I/O are "
      "slower",
      facts.arena_pages == "4K" ? "" : human_size(facts.small_page_bytes) + " of ",
      human_size(facts.arena_bytes));
  if (!facts.gets_transparent_pages)
    return {"huge_pages", Verdict::kWarning, text, reserve_line(facts)};
  if (facts.small_page_bytes < facts.arena_bytes) {
    return {"huge_pages", Verdict::kWarning, text + "; memory was fragmented when objd started",
            "sysctl -w vm.compact_memory=1   # then restart objd"};
  }
  return {"huge_pages", Verdict::kWarning, text + "; this kernel offers transparent huge pages",
          "huge_pages = auto   # in objd.conf, then restart objd"};
}

Finding huge_pages_of_planned(const MachineFacts& facts) {
  const uint64_t wanted = huge_pages_for(facts.arena_bytes);
  const uint64_t to_be_had = facts.huge_pages_free + facts.huge_pages_overcommit;
  if (to_be_had >= wanted) {
    return {"huge_pages", Verdict::kOk,
            fmt::format("{} huge pages of 2 MiB can be had, the arena needs {}", grouped(to_be_had),
                        grouped(wanted)),
            ""};
  }
  const std::string pool =
      fmt::format("{} huge pages of 2 MiB can be had, the arena of {} needs {}", grouped(to_be_had),
                  human_size(facts.arena_bytes), grouped(wanted));
  if (facts.gets_transparent_pages) {
    return {"huge_pages", Verdict::kOk, "the arena can use transparent huge pages", ""};
  }
  return {"huge_pages", Verdict::kWarning, pool + ", and it would fall back to 4 KiB pages",
          reserve_line(facts)};
}

}  // namespace

Finding check_memory(const MachineFacts& facts) {
  if (facts.memory_bytes == 0) {
    return {"memory", Verdict::kWarning, "the kernel does not tell how much memory there is",
            "mount -t proc proc /proc"};
  }
  std::string available =
      human_size(facts.available_bytes) + " of " + human_size(facts.memory_bytes) + " available";
  if (!facts.memory_limit.empty()) available += " (" + facts.memory_limit + ")";
  if (!runs(facts) && facts.available_bytes < facts.arena_bytes) {
    return {
        "memory", Verdict::kProblem,
        fmt::format("{}, too little for an arena of {}", available, human_size(facts.arena_bytes)),
        fmt::format("objd --object-store-memory {}M", facts.available_bytes / 10 * 8 >> 20)};
  }
  if (runs(facts) && facts.available_bytes < facts.memory_bytes / kSpareDivisor) {
    return {"memory", Verdict::kWarning,
            fmt::format("{} beside the arena of {}: the kernel may soon kill processes", available,
                        human_size(facts.arena_bytes)),
            fmt::format("object_store_memory = {}M   # in objd.conf, then restart objd",
                        facts.arena_bytes / 10 * 8 >> 20)};
  }
  return {"memory", Verdict::kOk,
          fmt::format("{}, {} an arena of {}", available, runs(facts) ? "beside" : "enough for",
                      human_size(facts.arena_bytes)),
          ""};
}

Finding check_huge_pages(const MachineFacts& facts) {
  const bool is_known = runs(facts) && !facts.arena_pages.empty();
  return is_known ? huge_pages_of_running(facts) : huge_pages_of_planned(facts);
}

std::vector<Finding> check_buffer_pages(const MachineFacts& facts) {
  if (facts.buffer_small_page_bytes == 0) return {};
  const std::string text =
      human_size(facts.buffer_small_page_bytes) + " of the registered buffers is on 4 KiB pages";
  // Less than a huge page fills no card's tables.
  if (facts.buffer_small_page_bytes < kHugePageBytes ||
      !facts.transport_in_use.starts_with("verbs")) {
    return {{"buffer_pages", Verdict::kOk, text, ""}};
  }
  return {{"buffer_pages", Verdict::kWarning,
           text + ", which take 512 times as many entries in the RDMA card's tables; use "
                  "obj_alloc() for 2 MiB or more, or register huge pages",
           fmt::format("echo {} > /sys/kernel/mm/hugepages/hugepages-2048kB/nr_overcommit_hugepages"
                       "   # if obj_alloc() gets none; then stop and start objd",
                       huge_pages_for(facts.arena_bytes + facts.buffer_small_page_bytes))}};
}

std::vector<Finding> check_numa(const MachineFacts& facts) {
  if (facts.numa.empty()) return {};
  if (facts.numa_warning.empty()) return {{"numa", Verdict::kOk, facts.numa, ""}};
  return {{"numa", Verdict::kWarning, facts.numa + "; but " + facts.numa_warning,
           "numa_node = off   # in objd.conf; or give objd that node's CPUs and enough memory"}};
}

Finding check_locked_memory(const MachineFacts& facts) {
  if (facts.may_lock_all) {
    return {"memlock", Verdict::kOk, "objd may lock any amount of memory (CAP_IPC_LOCK)", ""};
  }
  if (!facts.memlock_bytes) {
    return {"memlock", Verdict::kOk, "locked memory (RLIMIT_MEMLOCK) is unlimited", ""};
  }
  const std::string limit = fmt::format("locked memory (RLIMIT_MEMLOCK) is limited to {}",
                                        human_size(*facts.memlock_bytes));
  if (*facts.memlock_bytes >= facts.arena_bytes) {
    return {"memlock", Verdict::kOk, limit + ", enough for the arena", ""};
  }
  const std::string arena = "the arena of " + human_size(facts.arena_bytes);
  // The limit is then not the daemon's, as for another user's objd.
  if (facts.reads_over_verbs()) {
    return {"memlock", Verdict::kOk, arena + " is registered with the RDMA device", ""};
  }
  const std::string line =
      "LimitMEMLOCK=infinity   # [Service] of objd's unit; by hand: ulimit -l unlimited";
  if (facts.rdma_ports.empty()) {
    return {"memlock", Verdict::kWarning,
            limit + ": " + arena + " cannot be registered with io_uring or an RDMA device", line};
  }
  return {"memlock", Verdict::kProblem,
          limit + ": " + arena + " cannot be registered with the RDMA device", line};
}

Finding check_shared_memory(const MachineFacts& facts) {
  if (!facts.shm_free_bytes) {
    return {"shm", Verdict::kWarning,
            "/dev/shm is not there: nodes on one machine cannot use UCX's shared memory",
            "mount -t tmpfs -o size=1G tmpfs /dev/shm"};
  }
  const std::string room = human_size(*facts.shm_free_bytes) + " free in /dev/shm";
  if (*facts.shm_free_bytes >= kShmWantedBytes) return {"shm", Verdict::kOk, room, ""};
  return {"shm", Verdict::kWarning,
          room + ", too little for UCX's shared memory between nodes on one machine",
          "mount -o remount,size=1G /dev/shm   # in a container: --shm-size=1g"};
}

}  // namespace objctl
