// SPDX-License-Identifier: Apache-2.0
// base/memory_limit.hh -- how many objects a process may know of within its limit of memory. Pure.
// See "The memory limit" in docs/internals/memory.md.
#pragma once

#include <atomic>
#include <cstdint>

namespace obj {

// Seam: the kernel's count of what the process has allocated. Threads: any.
class MemoryGauge {
 public:
  virtual ~MemoryGauge() = default;

  // Memory that is resident, and backed by no file.
  [[nodiscard]] virtual uint64_t private_bytes() = 0;
  // Makes the allocator return free pages to the kernel. It may take milliseconds.
  virtual void trim() = 0;
};

// The numbers are part of the directory's wire format.
enum class Pressure : uint8_t {
  kNone,
  kHigh,  // objects that may be dropped make way for new ones
  kFull,  // a new object is refused unless another made way
  kLast = kFull,
};

// Lifetime: the gauge must outlive it.  Threads: any; a node shares it with its directory.
class MemoryLimit {
 public:
  // What a limit must leave beside the fixed memory.
  static constexpr uint64_t kRoomBytesMin = uint64_t{16} << 20;

  // `fixed_bytes`: what the gauge does not count. REQUIRES: they leave kRoomBytesMin.
  MemoryLimit(MemoryGauge& gauge, uint64_t limit_bytes, uint64_t fixed_bytes);

  [[nodiscard]] uint64_t limit_bytes() const { return limit_bytes_; }
  // Above the mark the number of objects must fall, to none at the ceiling. The rest is for what is
  // allocated between two measurements.
  [[nodiscard]] uint64_t mark_bytes() const { return limit_bytes_ - margin_bytes_; }
  [[nodiscard]] uint64_t ceiling_bytes() const { return limit_bytes_ - margin_bytes_ / 4; }

  // Reads the gauge. The result includes the reserved bytes.
  [[nodiscard]] uint64_t used_bytes() const;
  // Counts memory that the present objects may need later.
  void set_reserved(uint64_t bytes) { reserved_bytes_.store(bytes, std::memory_order_relaxed); }
  void trim() const { gauge_.trim(); }

 private:
  MemoryGauge& gauge_;
  const uint64_t limit_bytes_;
  const uint64_t fixed_bytes_;
  const uint64_t margin_bytes_;
  std::atomic<uint64_t> reserved_bytes_{0};  // relaxed: an estimate, which publishes nothing
};

// Turns measurements into bounds on the number of objects of one table. The gauge hardly falls when
// objects go, because the allocator keeps their memory for the next ones. So the bounds come from
// the number that fitted below the mark, and fall as the measurements rise above it.
//
// Lifetime: the limit must outlive it.  Threads: that of the table.
class Headroom {
 public:
  // `limit` is null if the process has none.
  explicit Headroom(MemoryLimit* limit) : limit_(limit) {}

  [[nodiscard]] bool is_due(uint64_t objects, uint64_t now_ns) const {
    return limit_ != nullptr && (now_ns >= due_ns_ || objects >= due_objects_);
  }
  // REQUIRES: there is a limit.
  void measure(uint64_t objects, uint64_t now_ns);

  // As of the last measurement.
  [[nodiscard]] Pressure pressure(uint64_t objects) const {
    if (objects < high_from_) return Pressure::kNone;
    return objects < full_from_ ? Pressure::kHigh : Pressure::kFull;
  }
  [[nodiscard]] uint64_t high_from() const { return high_from_; }
  [[nodiscard]] bool is_at_ceiling() const { return full_from_ == 0; }

 private:
  MemoryLimit* limit_;
  uint64_t fitted_ = 0;  // objects when the mark was crossed; 0: it is not
  uint64_t high_from_ = UINT64_MAX;
  uint64_t full_from_ = UINT64_MAX;
  uint64_t due_ns_ = 0;
  uint64_t due_objects_ = 0;
  uint64_t trim_at_ns_ = 0;
};

}  // namespace obj
