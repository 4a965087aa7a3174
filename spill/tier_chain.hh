// SPDX-License-Identifier: Apache-2.0
// spill/tier_chain.hh -- several tiers as one: the first takes what it can, the next ones the rest.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "spill/driven_tier.hh"

namespace obj {

// No tier knows of the others. A write that one of them fails goes to the next; the error of the
// last one counts. Their stores are numbered one after another.
class TierChain : public DrivenTier {
 public:
  struct Link {
    std::unique_ptr<DrivenTier> tier;
    uint16_t stores = 1;  // that it names: 0 to stores - 1
  };

  // REQUIRES: at least one, in the order of preference.
  explicit TierChain(std::vector<Link> links);
  ~TierChain() override;

  void set_completions(SpillCompletions& completions) override { completions_ = &completions; }
  std::vector<FoundRecord> take_found() override;
  std::vector<EventSource*> sources() override;
  bool step(uint64_t now_ns) override;
  uint64_t due_ns() const override;
  bool is_idle() const override;
  bool close(uint64_t deadline_ns) override;
  SpillStatus status() const override;

  void write(std::span<const WriteOrder> orders) override;
  void restore(std::span<const RestoreOrder> orders) override;
  void read_ranges(std::span<const RangeOrder> orders) override;
  bool has_block_sums(const SpillPlace& place, uint64_t payload_bytes) const override;
  bool is_answering(const SpillPlace& place) const override;
  void remove(const SpillPlace& place) override;
  bool may_removed_return() const override;
  void sync_removals() override;
  bool are_removals_synced() const override;
  bool are_all_open() const override;
  bool pair(const SpillPlace& known, const SpillPlace& found) override;
  void remove_left(const LeftRecord& record) override;
  void look_for_left() override;
  bool is_looking_for_left() const override;
  std::string url(const SpillPlace& place) const override;
  Result<SpillPlace> place(std::string_view url) const override;
  std::optional<SharedPlace> shared_place(const SpillPlace& place) const override;
  Result<SpillPlace> place(const SharedPlace& shared) const override;
  uint64_t room_bytes() const override;
  uint64_t write_progress() const override;

 private:
  // Hears what one tier completes.
  class Member : public SpillCompletions {
   public:
    Member(TierChain& chain, size_t index) : chain_(chain), index_(index) {}
    void on_written(SpillCookie cookie, const Result<SpillPlace>& place) override {
      chain_.on_written(index_, cookie, place);
    }
    void on_delayed(SpillCookie cookie) override { chain_.completions_->on_delayed(cookie); }
    bool is_wanted(SpillCookie cookie) const override {
      return chain_.completions_->is_wanted(cookie);
    }
    void on_restored(SpillCookie cookie, const Result<void>& result) override {
      chain_.completions_->on_restored(cookie, result);
    }
    void on_moved(const ObjectId& id, const SpillPlace& from, const SpillPlace& to) override {
      chain_.on_moved(index_, id, from, to);
    }
    void on_store_lost(uint16_t store) override { chain_.on_store_lost(index_, store); }
    void on_found(const FoundRecord& record) override { chain_.on_found(index_, record); }
    void on_left_removed(const LeftRecord& record) override {
      chain_.completions_->on_left_removed(record);
    }
    void on_left_found(const std::vector<LeftRecord>& records) override {
      chain_.completions_->on_left_found(records);
    }

   private:
    TierChain& chain_;
    size_t index_;
  };
  struct Entry {
    Link link;
    uint16_t first_store = 0;
    std::unique_ptr<Member> member;
  };

  std::vector<uint64_t> rooms(size_t first) const;
  static size_t first_for(size_t index, const WriteOrder& order, std::vector<uint64_t>& rooms);
  void on_written(size_t index, SpillCookie cookie, const Result<SpillPlace>& place);
  void on_store_lost(size_t index, uint16_t store);
  void on_found(size_t index, const FoundRecord& record);
  void on_moved(size_t index, const ObjectId& id, const SpillPlace& from, const SpillPlace& to);
  const Entry* entry_of(const SpillPlace& place) const;
  template <class Order>
  void route(std::span<const Order> orders, void (SpillTier::*read)(std::span<const Order>));

  std::vector<Entry> entries_;
  SpillCompletions* completions_ = nullptr;
  std::unordered_map<SpillCookie, WriteOrder> writes_;  // in flight, for the next tier
};

}  // namespace obj
