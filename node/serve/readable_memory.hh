// SPDX-License-Identifier: Apache-2.0
// node/serve/readable_memory.hh -- this node's memory as others read it over RDMA.
#pragma once

#include <cstdlib>
#include <memory>
#include <span>

#include "fabric/verbs/memory_layout.hh"
#include "fabric/verbs/record_lender.hh"
#include "store/object_table.hh"

namespace obj {

// Lifetime: `table` and the arena outlive it.
class ReadableMemory final : public verbs::SharedTable {
 public:
  ReadableMemory(std::span<std::byte> arena, const ObjectTable& table)
      : arena_(arena), table_(table) {}

  std::span<std::byte> arena() const override { return arena_; }
  std::span<const std::byte> table() const override { return table_.segment(); }
  std::span<std::byte> marks() const override { return std::as_writable_bytes(table_.marks()); }
  std::span<std::byte> window() const override {
    return {window_.get(), window_ != nullptr ? kWindowBytes : 0};
  }
  verbs::TableShape shape() const override;
  bool is_start_of(verbs::Line line, SourceNode node) const override;

 private:
  static constexpr uint64_t kWindowBytes = verbs::RecordLender::kWindowBytes;

  std::span<std::byte> arena_;
  const ObjectTable& table_;
  // It takes no memory until a port registers it.
  const std::unique_ptr<std::byte, void (*)(void*)> window_{
      static_cast<std::byte*>(std::calloc(kWindowBytes, 1)), std::free};
};

}  // namespace obj
