// SPDX-License-Identifier: Apache-2.0
// tests/spill/tier_chain_test.cc -- several tiers as one: who gets what, and whose names are whose.
//
// Method: a chain of segment files on two fake disks, of which the first can fail.
#include "spill/tier_chain.hh"

#include <gtest/gtest.h>

#include <array>
#include <cerrno>
#include <map>
#include <memory>
#include <vector>

#include "spill/disk/local_spill.hh"
#include "tests/spill/fake_tier.hh"

namespace obj {
namespace {

class Chain : public testing::Test {
 protected:
  Chain() { open(); }
  ~Chain() override { end_life(); }

  void open() {
    std::vector<TierChain::Link> links;
    for (size_t i = 0; i < storages_.size(); i++) {
      auto disk = std::make_unique<FakeDisk>(storages_[i], 1);
      disks_[i] = disk.get();
      auto spill =
          LocalSpill::open(FakeTier::options({"/disk" + std::to_string(i)}), std::move(disk));
      OBJ_CHECK(spill.has_value());
      links.push_back({std::move(*spill), 1});
    }
    chain_ = std::make_unique<TierChain>(std::move(links));
    chain_->set_completions(probe_);
  }
  void end_life() {
    for (FakeDisk* const disk : disks_) disk->fault = nullptr;
    run_until([&] { return chain_->is_idle(); });
  }
  // As daemons that are killed and started again.
  void start_anew() {
    for (FakeDisk* const disk : disks_) disk->kill();
    chain_->close(0);
    open();
  }

  template <class Predicate>
  void run_until(Predicate is_done) {
    for (int turns = 0; !is_done(); turns++) {
      ASSERT_LT(turns, 1'000'000);
      chain_->step(now_ns_ += 1'000'000);
      for (EventSource* const source : chain_->sources()) source->progress(1);
    }
  }
  Result<SpillPlace> write(uint64_t number, uint64_t payload_bytes = 100'000) {
    const WriteOrder order = probe_.write_order(number, payload_bytes);
    chain_->write({&order, 1});
    run_until([&] { return probe_.under_way() == 0; });
    return *probe_.written(order.cookie);
  }
  Result<void> restore(uint64_t number, const SpillPlace& place) {
    const RestoreOrder order = probe_.restore_order(number, 100'000, place);
    chain_->restore({&order, 1});
    run_until([&] { return probe_.under_way() == 0; });
    return *probe_.restored(order.cookie);
  }
  void break_disk(size_t index) {
    disks_[index]->fault = [](const DiskOrder& order, const std::string&) {
      return FakeDisk::Fate{order.kind == DiskOrder::Kind::kRead ? 0 : EIO, {}};
    };
  }

  std::array<FakeStorage, 2> storages_;
  std::array<FakeDisk*, 2> disks_{};
  TierProbe probe_;
  std::unique_ptr<TierChain> chain_;
  uint64_t now_ns_ = 1;
};

TEST_F(Chain, the_first_takes_what_it_can_and_the_next_what_it_fails) {
  const auto first = write(1);
  ASSERT_TRUE(first.has_value());
  EXPECT_EQ(first->store, 0);
  break_disk(0);
  const auto second = write(2);
  ASSERT_TRUE(second.has_value());
  EXPECT_EQ(second->store, 1);
  EXPECT_TRUE(restore(1, *first).has_value());
  EXPECT_TRUE(restore(2, *second).has_value());
}

TEST_F(Chain, a_write_that_all_of_them_fail_has_failed) {
  break_disk(0);
  break_disk(1);
  EXPECT_FALSE(write(1).has_value());
}

TEST_F(Chain, urls_and_removals_find_their_tier) {
  break_disk(0);
  const auto place = write(1);
  ASSERT_TRUE(place.has_value());
  const std::string url = chain_->url(*place);
  EXPECT_TRUE(url.starts_with("file:///disk1/")) << url;
  EXPECT_EQ(*chain_->place(url), *place);
  chain_->remove(*place);
  EXPECT_FALSE(restore(1, *place).has_value());
  EXPECT_EQ(chain_->url({.store = 2}), "");
  EXPECT_FALSE(restore(1, {.store = 2}).has_value());
}

// The first tier fails when the older of two is spilled, or when that is to be removed.
TEST_F(Chain, the_newest_put_of_an_id_is_found_first_wherever_it_lies) {
  break_disk(0);
  ASSERT_EQ(write(1)->store, 1);
  disks_[0]->fault = nullptr;
  chain_->step(now_ns_ += 100'000'000'000);
  ASSERT_EQ(write(1, 50'000)->store, 0);

  const auto older = write(2);
  ASSERT_EQ(older->store, 0);
  break_disk(0);
  chain_->remove(*older);
  ASSERT_EQ(write(2, 50'000)->store, 1);

  start_anew();
  std::map<uint64_t, SpillCopy> first;
  for (const FoundRecord& each : chain_->take_found()) {
    first.emplace(number_of(each.copy.id), each.copy);
  }
  EXPECT_EQ(first.at(1), copy_of(1, 50'000));
  EXPECT_EQ(first.at(2), copy_of(2, 50'000));
}

}  // namespace
}  // namespace obj
