// SPDX-License-Identifier: Apache-2.0
// Goal: an arena is there whole or refused with cause and mend, and falls back loudly from pages
// that cannot be had. Method: made-up /proc and /sys folders, and a small real arena.
#include "store/host/arena.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <numaif.h>
#include <sys/mman.h>
#include <sys/prctl.h>

#include <algorithm>

#include "tests/store/fake_system.hh"

namespace obj::arena_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr uint64_t kMiB = uint64_t{1} << 20;

// Of `system`, with no other demands.
ArenaOptions options_in(const FakeSystem& system, uint64_t size_bytes, HugePages huge_pages) {
  return {.size_bytes = size_bytes, .huge_pages = huge_pages, .system_root = system.root()};
}

TEST(Arena, is_populated_zero_and_writable) {
  const auto arena = Arena::create({.size_bytes = 8 * kMiB, .huge_pages = HugePages::kOff});
  ASSERT_TRUE(arena.has_value()) << arena.error().sentence;
  ASSERT_EQ(arena->bytes().size(), 8 * kMiB);
  std::vector<unsigned char> is_present(8 * kMiB / 4096);
  ASSERT_EQ(::mincore(arena->bytes().data(), 8 * kMiB, is_present.data()), 0);
  EXPECT_EQ(std::ranges::count(is_present, 1), static_cast<ptrdiff_t>(is_present.size()));
  EXPECT_TRUE(
      std::ranges::all_of(arena->bytes(), [](std::byte byte) { return byte == std::byte{0}; }));
  arena->bytes()[8 * kMiB - 1] = std::byte{1};
  EXPECT_EQ(arena->page_size(), PageSize::kSystem);
  EXPECT_EQ(arena->pages_text(), "4K");
  EXPECT_GT(arena->populate_seconds(), 0.0);
  EXPECT_TRUE(arena->notes().empty());
}

TEST(Arena, gives_readers_a_descriptor_that_cannot_write) {
  const auto arena = Arena::create({.size_bytes = 2 * kMiB, .huge_pages = HugePages::kOff});
  ASSERT_TRUE(arena.has_value());
  const int fd = arena->read_only_file().get();
  EXPECT_EQ(::mmap(nullptr, 2 * kMiB, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0), MAP_FAILED);
  const auto reader = Mapping::map(fd, 2 * kMiB, Mapping::Access::kReadOnly, 4096);
  ASSERT_TRUE(reader.has_value());
  const auto writer =
      Mapping::map(arena->read_write_file().get(), 2 * kMiB, Mapping::Access::kReadWrite, 4096);
  ASSERT_TRUE(writer.has_value());
  writer->bytes()[100] = std::byte{5};
  EXPECT_EQ(reader->bytes()[100], std::byte{5});
  EXPECT_EQ(arena->bytes()[100], std::byte{5});
}

// Whether this kernel collapses shared memory at all: Linux 6.1, unless shmem_enabled is "deny".
bool kernel_collapses() {
  const auto memory = SharedMemory::create("trial", 2 * kMiB, PageKind::kTransparent);
  return ::madvise(memory->mapping.bytes().data(), 2 * kMiB, 25 /* MADV_COLLAPSE */) == 0;
}

// Where everybody may write, `auto` does not depend on this machine's pool.
Arena arena_without_pool(uint64_t size_bytes, HugePages huge_pages = HugePages::kAuto) {
  return Arena::create({.size_bytes = size_bytes, .huge_pages = huge_pages, .is_open_to_all = true})
      .value();
}

TEST(Arena, has_huge_pages_by_default_and_so_has_a_second_mapping) {
  constexpr uint64_t kWhole = 68 * kMiB;  // more than one slice of populate()
  const Arena arena = arena_without_pool(kWhole + kMiB);
  EXPECT_EQ(arena.bytes().size(), kWhole + kMiB);
  EXPECT_THAT(arena.notes(), ElementsAre());
  if (!kernel_collapses()) return;
  EXPECT_EQ(arena.pages_text(), "transparent");
  // The last MiB is less than a huge page.
  EXPECT_GE(arena.small_page_bytes(), kMiB);
  const auto client = Mapping::map(arena.read_only_file().get(), arena.bytes().size(),
                                   Mapping::Access::kReadOnly, 4096);
  ASSERT_EQ(::madvise(client->bytes().data(), kWhole, MADV_POPULATE_READ), 0);
  EXPECT_GT(transparent_bytes(SystemFiles(), client->bytes()), kWhole / 2);
}

TEST(Arena, reports_small_pages_and_warns_only_if_huge_ones_were_asked_for) {
  ASSERT_EQ(::prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0), 0);
  const Arena by_default = arena_without_pool(4 * kMiB);
  const Arena on_request = arena_without_pool(4 * kMiB, HugePages::kTransparent);
  ASSERT_EQ(::prctl(PR_SET_THP_DISABLE, 0, 0, 0, 0), 0);
  EXPECT_EQ(by_default.pages_text(), "4K");
  EXPECT_EQ(by_default.small_page_bytes(), 4 * kMiB);
  EXPECT_THAT(by_default.notes(), ElementsAre());
  EXPECT_EQ(on_request.pages_text(), "4K");
  EXPECT_THAT(on_request.notes(), ElementsAre(HasSubstr("pages=transparent")));
}

TEST(Arena, for_rdma_has_no_small_page_where_the_kernel_collapses_and_else_says_so) {
  // The reserve would end within a huge page.
  const auto arena = Arena::create({.size_bytes = 8 * kMiB,
                                    .has_reserve = true,
                                    .huge_pages = HugePages::kTransparent,
                                    .is_for_rdma = true});
  ASSERT_TRUE(arena.has_value());
  EXPECT_EQ(arena->bytes().size(), 10 * kMiB);
  if (kernel_collapses()) {
    EXPECT_EQ(transparent_bytes(SystemFiles(), arena->bytes()), 10 * kMiB);
    EXPECT_EQ(arena->pages_text(), "transparent");
  }
  EXPECT_EQ(arena->notes().empty(), arena->small_page_bytes() == 0);
}

TEST(Arena, for_rdma_keeps_small_pages_if_told_to_and_notes_them) {
  const auto arena =
      Arena::create({.size_bytes = 4 * kMiB, .huge_pages = HugePages::kOff, .is_for_rdma = true});
  ASSERT_TRUE(arena.has_value());
  EXPECT_EQ(arena->small_page_bytes(), 4 * kMiB);
  EXPECT_THAT(arena->notes(), ElementsAre(HasSubstr("small_bytes=4194304")));
}

TEST(Arena, takes_the_numa_policy_and_is_made_even_if_the_kernel_refuses_it) {
  constexpr int kAbsent = 900;
  const auto policy_with = [](const std::set<int>& nodes) {
    const auto arena = Arena::create({.size_bytes = 2 * kMiB, .numa_nodes = nodes}).value();
    int policy = -1;
    ::get_mempolicy(&policy, nullptr, 0, arena.bytes().data(), MPOL_F_ADDR);
    return arena.mbind_errno() == 0 ? policy : -1;
  };
  EXPECT_EQ(policy_with({kAbsent}), -1);
  if (policy_with({}) == -1) return;  // a container forbids memory policies
  EXPECT_EQ(policy_with({0}), MPOL_PREFERRED);
}

// The kernel refuses the absent node, which shows the regions that were meant for it.
TEST(Arena, gives_its_regions_to_the_numa_nodes_in_turn) {
  if (Arena::create({.size_bytes = 2 * kMiB, .numa_nodes = {0}})->mbind_errno() != 0) return;
  const auto arena = Arena::create(
      {.size_bytes = 130 * kMiB, .huge_pages = HugePages::kTransparent, .numa_nodes = {0, 900}});
  ASSERT_TRUE(arena.has_value());
  EXPECT_EQ(arena->mbind_errno(), EINVAL);
  for (uint64_t mebibyte = 0; mebibyte < 130; mebibyte++) {
    int policy = -1;
    ::get_mempolicy(&policy, nullptr, 0, &arena->bytes()[mebibyte * kMiB], MPOL_F_ADDR);
    EXPECT_EQ(policy, mebibyte / 4 % 2 == 0 ? MPOL_PREFERRED : MPOL_DEFAULT) << mebibyte;
  }
  // Each region is a mapping of its own, and all of them count.
  EXPECT_EQ(arena->pages_text(), kernel_collapses() ? "transparent" : "4K");
}

TEST(Arena, has_its_reserve_beside_what_was_asked_for) {
  EXPECT_EQ(Arena::create({.size_bytes = 32 * kMiB})->reserve_bytes(), 0u);
  const auto arena = Arena::create({.size_bytes = 32 * kMiB, .has_reserve = true});
  ASSERT_TRUE(arena.has_value()) << arena.error().sentence;
  EXPECT_EQ(arena->reserve_bytes(), 2 * kMiB);
  EXPECT_EQ(arena->bytes().size(), 34 * kMiB);
}

TEST(Arena, names_a_size_that_fits_with_its_reserve) {
  const FakeSystem system;
  system.set_memory(1000 * kMiB, 170 * kMiB);
  ArenaOptions options = options_in(system, 169 * kMiB, HugePages::kOff);
  options.has_reserve = true;
  const auto refused = Arena::create(options);
  ASSERT_FALSE(refused.has_value());
  EXPECT_THAT(refused.error().sentence,
              HasSubstr("object_store_memory=" + std::to_string(160 * kMiB)));
  options.size_bytes = 160 * kMiB;
  EXPECT_TRUE(Arena::create(options).has_value());
}

TEST(Arena, is_kept_out_of_core_dumps) {
  const auto arena = Arena::create({.size_bytes = 2 * kMiB, .huge_pages = HugePages::kOff});
  ASSERT_TRUE(arena.has_value());
  const std::string smaps = SystemFiles().read("/proc/self/smaps").value_or("");
  const size_t mapping = smaps.find("/memfd:objd-arena");
  ASSERT_NE(mapping, smaps.npos);
  const size_t flags = smaps.find("VmFlags:", mapping);
  EXPECT_THAT(smaps.substr(flags, smaps.find('\n', flags) - flags), HasSubstr(" dd"));
}

TEST(Arena, is_refused_beyond_the_memory_that_is_available) {
  const FakeSystem system;
  system.set_memory(1000 * kMiB, 101 * kMiB);
  const auto arena = Arena::create(options_in(system, 200 * kMiB, HugePages::kAuto));
  ASSERT_FALSE(arena.has_value());
  EXPECT_EQ(arena.error().error.code, ErrorCode::kOutOfMemory);
  EXPECT_THAT(arena.error().sentence,
              AllOf(HasSubstr("200 MiB"), HasSubstr("101 MiB"), HasSubstr("MemAvailable"),
                    HasSubstr("object_store_memory=" + std::to_string(100 * kMiB))));
}

TEST(Arena, is_refused_beyond_the_limit_of_its_cgroup) {
  const FakeSystem system;
  system.set_memory(1000 * kMiB, 900 * kMiB);
  system.write("/proc/self/cgroup", "0::/job\n");
  system.write("/sys/fs/cgroup/job/memory.max", std::to_string(64 * kMiB));
  const auto arena = Arena::create(options_in(system, 200 * kMiB, HugePages::kOff));
  ASSERT_FALSE(arena.has_value());
  EXPECT_THAT(arena.error().sentence,
              AllOf(HasSubstr("64 MiB"), HasSubstr("/sys/fs/cgroup/job/memory.max")));
}

TEST(Arena, is_refused_for_sizes_beyond_any_machine) {
  for (const uint64_t size_bytes : {UINT64_MAX, UINT64_MAX - kMiB, uint64_t{1} << 62}) {
    for (const HugePages huge_pages : {HugePages::kOff, HugePages::k2M, HugePages::k1G}) {
      const auto arena = Arena::create({.size_bytes = size_bytes, .huge_pages = huge_pages});
      ASSERT_FALSE(arena.has_value());
      EXPECT_EQ(arena.error().error.code, ErrorCode::kOutOfMemory);
    }
  }
}

TEST(Arena, takes_30_percent_of_what_is_usable_by_default) {
  const FakeSystem system;
  system.set_memory(15 * kMiB, 15 * kMiB);
  const auto arena = Arena::create(options_in(system, 0, HugePages::kOff));
  ASSERT_TRUE(arena.has_value());
  EXPECT_EQ(arena->bytes().size(), 4 * kMiB);  // 4.5, rounded down to 2 MiB
}

TEST(Arena, is_refused_where_30_percent_is_nothing) {
  const FakeSystem system;
  system.set_memory(kMiB, kMiB);
  EXPECT_FALSE(Arena::create(options_in(system, 0, HugePages::kOff)).has_value());
}

TEST(Arena, is_refused_where_memory_cannot_be_read) {
  const FakeSystem system;
  const auto arena = Arena::create(options_in(system, kMiB, HugePages::kOff));
  ASSERT_FALSE(arena.has_value());
  EXPECT_THAT(arena.error().sentence, HasSubstr("/proc/meminfo"));
}

TEST(Arena, falls_back_loudly_when_huge_pages_are_too_few) {
  const FakeSystem system;
  system.set_memory(1000 * kMiB, 900 * kMiB);
  system.set_huge_pages(1, 0, 2, 0);
  system.set_transparent("always within_size advise [never] deny force\n");
  // The made-up files show no transparent page.
  const auto arena = Arena::create(options_in(system, 8 * kMiB, HugePages::k2M));
  ASSERT_TRUE(arena.has_value());
  EXPECT_EQ(arena->pages_text(), "4K");
  EXPECT_THAT(
      arena->notes(),
      ElementsAre(
          AllOf(HasSubstr("pages=hugetlb-2M"), HasSubstr("needed=4"),
                HasSubstr("mend=echo 3 > /sys/kernel/mm/hugepages/hugepages-2048kB/nr_over")),
          AllOf(HasSubstr("pages=transparent"), HasSubstr("mend=echo advise >"))));
  EXPECT_THAT(Arena::create(options_in(system, 8 * kMiB, HugePages::kAuto))->notes(),
              ElementsAre());
}

TEST(Arena, takes_no_pages_of_the_pool_by_itself_where_everybody_may_write) {
  const FakeSystem system;
  system.set_memory(1000 * kMiB, 900 * kMiB);
  system.set_huge_pages(100, 0, 0, 0);
  system.set_transparent("always within_size advise [never] deny force\n");
  for (const bool is_open_to_all : {false, true}) {
    ArenaOptions options = options_in(system, 8 * kMiB, HugePages::kAuto);
    options.is_open_to_all = is_open_to_all;
    options.is_for_rdma = true;  // so that there are notes
    const auto arena = Arena::create(options);
    ASSERT_TRUE(arena.has_value()) << arena.error().sentence;
    // This machine may have none, whatever its files say: then a note tells that it was tried.
    const bool has_tried = arena->page_size() == PageSize::kHuge2M ||
                           arena->notes().front().find("hugetlb-2M") != std::string::npos;
    EXPECT_EQ(has_tried, !is_open_to_all);
  }
}

TEST(Arena, falls_back_loudly_when_the_kernel_refuses_what_its_files_promise) {
  const FakeSystem system;
  // More than a process has addresses for, so that no attempt gets as far as taking memory.
  const uint64_t size_bytes = uint64_t{1} << 52;
  system.set_memory(2 * size_bytes, 2 * size_bytes);
  system.set_huge_pages(size_bytes / (2 * kMiB), 0, 0, 0);
  const auto arena = Arena::create(options_in(system, size_bytes, HugePages::k2M));
  ASSERT_FALSE(arena.has_value());
  EXPECT_THAT(arena.error().sentence, AllOf(HasSubstr("cannot get"), HasSubstr("errno")));
}

TEST(Arena, does_not_raise_the_limit_of_huge_pages_unasked) {
  const FakeSystem system;
  system.set_memory(1000 * kMiB, 900 * kMiB);
  system.set_huge_pages(0, 0, 1, 0);
  const std::string limit = "/sys/kernel/mm/hugepages/hugepages-2048kB/nr_overcommit_hugepages";
  ASSERT_TRUE(Arena::create(options_in(system, 8 * kMiB, HugePages::k2M)).has_value());
  EXPECT_EQ(system.files().read_number(limit), 1u);
  ArenaOptions options = options_in(system, 8 * kMiB, HugePages::k2M);
  options.reserve_huge_pages = true;
  ASSERT_TRUE(Arena::create(options).has_value());
  EXPECT_EQ(system.files().read_number(limit), 4u);
}

TEST(Arena, raises_no_limit_for_memory_that_is_not_there) {
  const FakeSystem system;
  system.set_memory(1000 * kMiB, 4 * kMiB);
  system.set_huge_pages(0, 0, 1, 0);
  ArenaOptions options = options_in(system, 8 * kMiB, HugePages::k2M);
  options.reserve_huge_pages = true;
  EXPECT_FALSE(Arena::create(options).has_value());
  const std::string limit = "/sys/kernel/mm/hugepages/hugepages-2048kB/nr_overcommit_hugepages";
  EXPECT_EQ(system.files().read_number(limit), 1u);
}

TEST(Arena, uses_huge_pages_of_this_machine_if_it_has_any) {
  const auto arena = Arena::create({.size_bytes = 2 * kMiB, .huge_pages = HugePages::k2M});
  ASSERT_TRUE(arena.has_value()) << arena.error().sentence;
  EXPECT_EQ(arena->page_size() == PageSize::kHuge2M, arena->pages_text() == "hugetlb-2M");
  EXPECT_EQ(arena->page_size() == PageSize::kHuge2M, arena->notes().empty());
  arena->bytes()[kMiB] = std::byte{1};
}

}  // namespace
}  // namespace obj::arena_test
