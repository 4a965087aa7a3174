// SPDX-License-Identifier: Apache-2.0
// store/host/arena.hh -- the node's one piece of object memory, populated and ready.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/os/mapping.hh"
#include "base/os/memory_file.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "store/host/shared_memory.hh"

namespace obj {

enum class HugePages : uint8_t { kAuto, kOff, kTransparent, k2M, k1G };

struct ArenaOptions {
  uint64_t size_bytes = 0;   // rounded up to the page size in use; 0: 30% of usable memory
  bool has_reserve = false;  // for restores, beside these
  HugePages huge_pages = HugePages::kAuto;
  bool reserve_huge_pages = false;  // raise the kernel's limit of huge pages if it is too low
  // Everybody may write to the arena. Then kAuto takes no pages of the kernel's pool: who can write
  // to a file can also punch holes into it, and a hole in a file of such pages is a SIGBUS for
  // whoever touches it while the pool is empty. Other memory is simply filled again.
  bool is_open_to_all = false;
  // An RDMA card will register it. The card uses one page size for a whole region, so the arena
  // tries harder to get huge pages, and notes any small one.
  bool is_for_rdma = false;
  std::set<int> numa_nodes{};  // one: preferred; several: interleaved
  std::string system_root{};   // before /proc and /sys; tests put made-up files there
};

// Why there is no arena: `sentence` names cause and mend, for people.
struct ArenaRefusal {
  Error error;
  std::string sentence;
};

// One memfd, mapped read-write here, populated, and out of core dumps.
//
// Threads: immutable once created, but for the bytes themselves.
class Arena {
 public:
  // Refuses before anything is populated if the memory is not there.
  static std::expected<Arena, ArenaRefusal> create(const ArenaOptions& options);

  // What create() has found out about its pages.
  struct Shape {
    uint64_t size_bytes;
    uint64_t reserve_bytes;
    PageSize page_size;
    std::string pages_text;
    uint64_t small_page_bytes;
  };
  // The arena of a predecessor, with its bytes. Its pages are mapped as they are touched.
  static Result<Arena> adopt(UniqueFd read_write, UniqueFd read_only, const Shape& shape);

  std::span<std::byte> bytes() const { return mapping_.bytes(); }
  // Gives the whole pages there back to the system, for all that have them mapped. What is read
  // there afterwards is zeros.
  void give_back(uint64_t offset, uint64_t size_bytes) const;

  // How much of its end is for what comes back from storage when nothing else can leave memory.
  uint64_t reserve_bytes() const { return reserve_bytes_; }
  PageSize page_size() const { return page_size_; }
  // "hugetlb-2M", "hugetlb-1G", "transparent" or "4K".
  const std::string& pages_text() const { return pages_text_; }
  // How much of it lies on the system's small pages.
  uint64_t small_page_bytes() const { return small_page_bytes_; }
  // Why the NUMA nodes were not applied; 0: they were.
  int mbind_errno() const { return mbind_errno_; }
  double populate_seconds() const { return populate_seconds_; }
  // What was asked for and could not be had, each with the line that mends it.
  const std::vector<std::string>& notes() const { return notes_; }

  const UniqueFd& read_write_file() const { return read_write_file_; }
  const UniqueFd& read_only_file() const { return read_only_file_; }

 private:
  Arena() : read_write_file_(-1), read_only_file_(-1) {}
  static Result<Arena> create_of(PageKind kind, uint64_t size_bytes, const ArenaOptions& options);
  void note_small_pages(PageKind kind, const ArenaOptions& options);

  UniqueFd read_write_file_;
  UniqueFd read_only_file_;
  Mapping mapping_;
  uint64_t reserve_bytes_ = 0;
  PageSize page_size_ = PageSize::kSystem;
  std::string pages_text_;
  uint64_t small_page_bytes_ = 0;
  int mbind_errno_ = 0;
  double populate_seconds_ = 0;
  std::vector<std::string> notes_;
};

// Memory that this process may count on at most: the machine's, or its cgroup's limit if that is
// less.
uint64_t usable_memory_bytes();

}  // namespace obj
