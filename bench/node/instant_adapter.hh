// SPDX-License-Identifier: Apache-2.0
// bench/node/instant_adapter.hh -- an RDMA device without latency, between nodes of one process.
#pragma once

#include <atomic>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj {

// It copies the lines of the table, which the reader looks at. It does not copy objects: a card
// does that without the CPU.
class InstantAdapter final : public verbs::Adapter {
 public:
  InstantAdapter(const verbs::SharedTable& table, verbs::AdapterEvents& events)
      : events_(events), memory_{layout_of(table.arena()), layout_of(table.table())} {}

  const verbs::AdapterFacts& facts() const override { return facts_; }
  const verbs::NodeMemory& memory() const override { return memory_; }
  verbs::Registrar registrar() const override { return {}; }
  Result<std::unique_ptr<verbs::ReadingQueue>> make_reading(const verbs::GidEntry&) override {
    return std::unique_ptr<verbs::ReadingQueue>(new Queue(signalled_));
  }
  Result<std::unique_ptr<verbs::ServingQueue>> make_serving(const verbs::GidEntry&,
                                                            const verbs::QueueAddress&) override {
    return std::unique_ptr<verbs::ServingQueue>(new Queue(signalled_));
  }
  uint32_t progress(uint32_t) override {
    polled_.clear();
    polled_.swap(signalled_);
    for (const uint64_t tag : polled_) events_.on_work_done(tag, {});
    return static_cast<uint32_t>(polled_.size());
  }
  bool is_present() const override { return true; }
  bool arm() override { return true; }
  Result<void> wake(Reactor&) override { return {}; }
  void leave() override {}
  void close() override {}

 private:
  static constexpr verbs::Gid kGid{0xfe, 0x80, 1};

  class Queue final : public verbs::ReadingQueue, public verbs::ServingQueue {
   public:
    explicit Queue(std::vector<uint64_t>& signalled) : signalled_(signalled) {}

    std::optional<Result<void>> created() override { return Result<void>(); }
    std::optional<Result<void>> connected() override { return Result<void>(); }
    Result<void> connect(const verbs::QueueAddress&) override { return {}; }
    verbs::QueueReleased released() const override {
      return std::make_shared<std::atomic<bool>>(true);
    }
    verbs::QueueAddress address() const override {
      return {.gid = kGid, .lid = 1, .queue_number = 1, .mtu_bytes = 4096, .reads_max = 16};
    }
    Result<void> post(std::span<const verbs::ReadWork> works) override {
      for (const verbs::ReadWork& work : works) {
        // NOLINTNEXTLINE(performance-no-int-to-ptr): verbs passes addresses as numbers
        const auto* const from = reinterpret_cast<const void*>(work.remote_address);
        if (work.size_bytes == verbs::kSlotBytes) std::memcpy(work.local, from, verbs::kSlotBytes);
        if (work.is_signalled) signalled_.push_back(work.tag);
      }
      return {};
    }

   private:
    std::vector<uint64_t>& signalled_;
  };

  static verbs::MemoryLayout layout_of(std::span<const std::byte> memory) {
    return {.address = reinterpret_cast<uintptr_t>(memory.data()),
            .size_bytes = memory.size(),
            .piece_bytes = uint64_t{1} << 30,
            .keys = {1}};
  }

  verbs::AdapterEvents& events_;
  const verbs::AdapterFacts facts_{.name = "instant0:1",
                                   .gids = {{kGid, verbs::GidKind::kInfiniband, 0}},
                                   .works_max = 128,
                                   .read_bytes_max = 1 << 30,
                                   .has_fences = true};
  const verbs::NodeMemory memory_;
  std::vector<uint64_t> signalled_;
  std::vector<uint64_t> polled_;
};

}  // namespace obj
