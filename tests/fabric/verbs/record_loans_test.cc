// SPDX-License-Identifier: Apache-2.0
// Records are read from their holder's window, on fake devices. Storage replies when the test says
// so, and a reader that gets no turn is frozen.
#include <gtest/gtest.h>

#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "tests/fabric/verbs/fake_node.hh"
#include "tests/seed.hh"

namespace obj::verbs::record_loans_test {

using fake_node::FakeNode;
using fake_node::kMs;
using fake_node::kOwner;

constexpr uint32_t kMiB = 1 << 20;

// The bytes of the record are those of the holder's arena.
class RecordLoans : public testing::Test {
 protected:
  RecordLoans() {
    wire_.random.seed(test_seed());
    wire_.works_max = 128;
  }

  FakeNode& add_reader(FakeNode& of) {
    FakeNode& reader =
        readers_.emplace_back(wire_, SourceNode{2 + static_cast<uint32_t>(readers_.size()), 1});
    running_.push_back(&reader);
    reader.messages.know("owner:1", of.messages);
    reader.transport().connect(kOwner, "owner:1");
    EXPECT_TRUE(run_until([&] { return reader.path() == PathState::kUp; }));
    return reader;
  }
  bool run_until(const std::function<bool()>& is_done, int turns = 8000) {
    for (int i = 0; i < turns && !is_done(); i++) {
      now_ns_ += kMs;
      for (FakeNode* const node : running_) node->turn(now_ns_);
      for (auto& [ticket, open] : records_.open) {
        if (storage_ && open.second) std::exchange(open.second, nullptr)(storage_(open.first));
      }
    }
    return is_done();
  }
  void run_for(int ms) {
    run_until([] { return false; }, ms);
  }
  // The cookie is the offset.
  void read(FakeNode& reader, uint64_t offset, uint32_t size_bytes) {
    std::vector<std::byte>& buffer = buffers_[offset];
    buffer.resize(size_bytes);
    reader.destinations().add(buffer, [] {});
    reader.transport().post_read(
        {offset, {kOwner, {}, kRecordSlot, 5}, offset, size_bytes, buffer.data()});
  }
  // "read" or the error.
  std::string outcome(FakeNode& reader, uint64_t offset) {
    if (!run_until([&] { return reader.completions.reads.contains(offset); })) return "open";
    const Result<ReadProof>& result = reader.completions.reads.at(offset);
    if (!result) return result.error().where;
    EXPECT_EQ(*result, ReadProof::kSameGeneration);
    const std::vector<std::byte>& bytes = buffers_.at(offset);
    EXPECT_EQ(std::memcmp(bytes.data(), &holder_.table.arena()[offset], bytes.size()), 0);
    return "read";
  }
  // It asks for more than its share, and reads nothing.
  void add_frozen_reader() {
    const RecordSource::Ticket before = records_.last;
    read(add_reader(holder_), 1000 + before, 4 * kMiB);
    EXPECT_TRUE(run_until([&] { return records_.last > before; }));
    running_.pop_back();
  }

  FakeWire wire_;
  uint64_t now_ns_ = 0;
  std::map<uint64_t, std::vector<std::byte>> buffers_;
  FakeNode holder_{wire_, kOwner, {}, 1024, uint64_t{6} * kMiB, RecordLender::kWindowBytes};
  ManualRecords& records_ = holder_.leases.manual_records;
  std::function<Result<RecordReply>(const RecordRequest&)> storage_ =
      [this](const RecordRequest& request) {
        EXPECT_EQ(request.origin, 5U);
        return RecordReply{holder_.table.arena().subspan(request.offset, request.size_bytes)};
      };
  std::deque<FakeNode> readers_;
  std::vector<FakeNode*> running_{&holder_};
};

TEST_F(RecordLoans, bring_more_bytes_and_reads_than_the_window_holds) {
  FakeNode& reader = add_reader(holder_);
  constexpr uint32_t kReads = 2 * kLoansMax;
  for (uint32_t i = 0; i < kReads; i++) read(reader, i, i < 2 ? 5 * kMiB + 3 : i);
  for (uint32_t i = 0; i < kReads; i++) ASSERT_EQ(outcome(reader, i), "read");
  EXPECT_TRUE(records_.open.empty());
}

TEST_F(RecordLoans, bring_each_error_of_storage) {
  FakeNode& reader = add_reader(holder_);
  using enum RecordFault;
  for (const RecordFault fault : {kMissing, kDamaged, kUnreadable, kVerifying}) {
    storage_ = [fault](const RecordRequest&) { return std::unexpected(error_of(fault)); };
    read(reader, std::to_underlying(fault), 2 * kMiB);
    EXPECT_EQ(outcome(reader, std::to_underlying(fault)), error_of(fault).where);
  }
  EXPECT_TRUE(records_.open.empty());
}

TEST_F(RecordLoans, do_not_count_bytes_of_a_loan_that_has_ended) {
  FakeNode& reader = add_reader(holder_);
  run_for(100);  // the probes of all lanes
  wire_.after_work = [this] { std::memset(holder_.table.window().data(), 0, kMiB); };
  read(reader, 0, 10'000);
  EXPECT_EQ(outcome(reader, 0), "verbs: the owner took a lent record back");
}

TEST_F(RecordLoans, leave_no_slot_that_a_late_check_would_accept) {
  FakeNode& reader = add_reader(holder_);
  const auto has_slot = [this] {
    return std::ranges::count(holder_.table.window().first(4096), std::byte{}) < 4096;
  };
  read(reader, 0, kMiB);
  ASSERT_TRUE(run_until(has_slot));
  running_.pop_back();
  holder_.messages.cut(holder_.messages.peers().front());
  EXPECT_TRUE(run_until(std::not_fn(has_slot), 10));
}

TEST_F(RecordLoans, end_at_a_cancel_or_a_lost_connection_while_storage_is_silent) {
  FakeNode& reader = add_reader(holder_);
  storage_ = nullptr;
  for (const uint64_t offset : {0U, 1U}) {
    read(reader, offset, 3 * kMiB);
    ASSERT_TRUE(run_until([&] { return records_.open.size() == 3; }));
    offset == 0 ? reader.transport().hurry(0)
                : reader.messages.cut(reader.messages.peers().front());
    ASSERT_TRUE(
        run_until([&] { return records_.open.empty() && reader.completions.done() > offset; }, 10));
    EXPECT_EQ(reader.completions.reads.at(offset).error().code,
              offset == 0 ? ErrorCode::kCancelled : ErrorCode::kDisconnected);
  }
}

TEST_F(RecordLoans, are_copied_by_workers_unless_they_are_small) {
  FakeNode& reader = add_reader(holder_);
  holder_.workers.is_stalled = true;
  read(reader, 0, kMiB);
  read(reader, 1, 10'000);
  EXPECT_EQ(outcome(reader, 1), "read");
  EXPECT_FALSE(reader.completions.reads.contains(0));
  holder_.workers.is_stalled = false;
  EXPECT_EQ(outcome(reader, 0), "read");
}

TEST_F(RecordLoans, that_end_during_their_copy_keep_record_and_place_until_it_is_done) {
  holder_.workers.is_stalled = true;
  for (uint32_t i = 0; i < 7; i++) {  // they fill the window
    FakeNode& leaving = add_reader(holder_);
    read(leaving, i, kMiB);
    ASSERT_TRUE(run_until([&] { return holder_.workers.posted() == i + 1; }));
    i % 2 == 0 ? leaving.transport().hurry(i)
               : leaving.messages.cut(leaving.messages.peers().front());
  }
  FakeNode& reader = add_reader(holder_);
  read(reader, 100, kMiB);
  run_for(100);
  EXPECT_EQ(holder_.workers.posted(), 7U);
  EXPECT_EQ(records_.open.size(), 8U);
  holder_.workers.is_stalled = false;
  EXPECT_EQ(outcome(reader, 100), "read");
  EXPECT_TRUE(run_until([&] { return records_.open.empty(); }));
}

TEST_F(RecordLoans, of_frozen_readers_take_only_their_shares_and_expire) {
  FakeNode& reader = add_reader(holder_);
  for (int i = 0; i < 3; i++) add_frozen_reader();
  read(reader, 0, kMiB);
  EXPECT_EQ(outcome(reader, 0), "read");
  add_frozen_reader();
  read(reader, 1, kMiB);
  EXPECT_EQ(outcome(reader, 1), "open");
  EXPECT_EQ(outcome(reader, 1), "read");
}

// The last reader finds the window full.
TEST_F(RecordLoans, outlast_a_slow_link_and_show_progress_meanwhile) {
  constexpr uint32_t kReaders = 5;
  for (uint32_t i = 0; i < kReaders; i++) {
    FakeNode& reader = add_reader(holder_);
    run_for(100);  // the probes of all lanes
    reader.is_card_stuck = true;
    read(reader, i, 2 * kMiB);
  }
  for (int seconds = 0; seconds < 24; seconds += 2) {
    run_for(2000);
    for (FakeNode& reader : readers_) {
      ASSERT_GT(std::exchange(reader.completions.record_reports, 0), 0U) << seconds;
    }
  }
  for (FakeNode& reader : readers_) reader.is_card_stuck = false;
  for (uint32_t i = 0; i < kReaders; i++) EXPECT_EQ(outcome(readers_[i], i), "read");
}

TEST_F(RecordLoans, show_no_progress_while_storage_is_silent_or_the_card_hangs) {
  FakeNode& reader = add_reader(holder_);
  run_for(100);
  storage_ = nullptr;
  reader.is_card_stuck = true;
  read(reader, 0, kMiB);
  reader.read(1, 0, reader.landing().first(16'000));  // 2 s at the lowest rate
  run_for(2100);
  EXPECT_GE(std::exchange(reader.completions.memory_reports, 0), 7U);
  run_for(2000);
  EXPECT_EQ(reader.completions.memory_reports, 0U);
  EXPECT_EQ(reader.completions.record_reports, 0U);
}

TEST_F(RecordLoans, each_end_once_under_faults_and_leave_nothing_behind) {
  FakeNode& reader = add_reader(holder_);
  wire_.fail_works = 0.002;
  wire_.delay_releases = 0.5;
  constexpr uint32_t kReads = 300;
  for (uint32_t i = 0; i < kReads; i++) {
    read(reader, i, 1 + static_cast<uint32_t>(wire_.random() % (i % 30 == 0 ? 3 * kMiB : 50'000)));
    run_until([this] { return wire_.happens(0.05); });
    if (wire_.happens(0.2)) reader.transport().hurry(i);
    for (const PeerId peer : reader.messages.peers()) {
      if (wire_.happens(0.02)) reader.messages.cut(peer);
    }
  }
  uint32_t good = 0;
  for (uint32_t i = 0; i < kReads; i++) good += outcome(reader, i) == "read" ? 1U : 0U;
  EXPECT_EQ(reader.completions.done(), kReads);
  EXPECT_GT(good, kReads / 10);
  EXPECT_TRUE(run_until([this] { return records_.open.empty(); }, 10));
}

TEST_F(RecordLoans, are_not_asked_of_a_holder_without_a_window) {
  FakeNode old(wire_, kOwner);
  running_.push_back(&old);
  FakeNode& reader = add_reader(old);
  bool is_passed_on = false;
  reader.reads->reader().set_bypass(
      [&](const ReadOrder& order) { is_passed_on = order.copy.is_record(); });
  read(reader, 0, 100);
  EXPECT_TRUE(run_until([&] { return is_passed_on; }));
}

TEST_F(RecordLoans, cost_a_reader_that_breaks_the_rules_its_connection) {
  Borrow too_many;
  for (uint64_t i = 0; i <= kLoansMax; i++) too_many.asks.push_back({.number = i, .size_bytes = 1});
  const Borrow twice{.asks = {too_many.asks[0], too_many.asks[0]}};
  storage_ = nullptr;
  for (const Borrow& borrow : {too_many, twice, Borrow{.asks = {{.size_bytes = 0}}},
                               Borrow{.asks = {{.size_bytes = kLoanBytesMax + 1}}}}) {
    FakeNode& reader = add_reader(holder_);
    running_.pop_back();
    ASSERT_TRUE(reader.messages.send(reader.messages.peers().front(), encode(borrow)));
    EXPECT_TRUE(
        run_until([&] { return reader.messages.peers().empty() && records_.open.empty(); }, 10));
  }
}

}  // namespace obj::verbs::record_loans_test
