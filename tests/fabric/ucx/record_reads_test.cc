// SPDX-License-Identifier: Apache-2.0
// Reads of records between two fabrics of one process: the holder answers later and in any order,
// and every ticket is released, whatever becomes of the reader.
#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "tests/fabric/manual_records.hh"
#include "tests/fabric/ucx/read_peer.hh"

namespace obj::record_reads_test {
namespace {

constexpr SourceNode kHolder{1, 10};

class RecordReads : public testing::Test {
 protected:
  RecordReads() {
    holder.source.record_source = &records;
    reader->connect(holder);
  }
  void read(ReadCookie cookie, std::span<std::byte> destination) {
    reader->read(kHolder, cookie, 5, destination, kRecordSlot);
  }
  bool run(const std::function<bool()>& done) { return run_until({&holder, reader.get()}, done); }
  void serve(RecordSource::Ticket ticket) {
    ASSERT_TRUE(run([&] { return records.last >= ticket; }));
    const auto& [request, done] = records.open.at(ticket);
    EXPECT_LE(request.size_bytes, kRecordReadBytesMax);
    done(RecordReply{std::span(holder.source.arena).subspan(request.offset, request.size_bytes)});
  }
  ErrorCode error_of(ReadCookie cookie) {
    EXPECT_TRUE(run([&] { return reader->completions.reads.contains(cookie); }));
    const Result<ReadProof>& result = reader->completions.reads.at(cookie);
    return result ? ErrorCode::kExists : result.error().code;
  }

  ManualRecords records;
  std::vector<std::byte> small = std::vector<std::byte>(100);
  std::vector<std::byte> large = std::vector<std::byte>(kRecordReadBytesMax + 70'000);
  ReadPeer holder{kHolder, kRecordReadBytesMax + 80'000};
  std::unique_ptr<ReadPeer> reader = std::make_unique<ReadPeer>(SourceNode{2, 20}, 4096);
};

TEST_F(RecordReads, are_answered_out_of_order_and_split_if_large) {
  read(1, large);
  read(2, small);
  serve(2);
  ASSERT_TRUE(run([&] { return reader->completions.done == 1; }));
  serve(1);
  serve(3);
  ASSERT_TRUE(run([&] { return reader->completions.done == 2 && records.open.empty(); }));
  for (const std::vector<std::byte>* const got : {&small, &large}) {
    EXPECT_EQ(std::memcmp(got->data(), &holder.source.arena[5], got->size()), 0);
  }
}

TEST_F(RecordReads, carry_the_holders_errors) {
  RecordSource::Ticket ticket = 0;
  using enum RecordFault;
  for (const RecordFault fault : {kMissing, kDamaged, kUnreadable, kVerifying}) {
    read(++ticket, large);
    ASSERT_TRUE(run([&] { return records.last == ticket; }));
    records.open.at(ticket).second(std::unexpected(obj::error_of(fault)));
    ASSERT_EQ(error_of(ticket), obj::error_of(fault).code);
    EXPECT_EQ(record_fault_of(reader->completions.reads.at(ticket).error()), fault);
    EXPECT_TRUE(records.open.empty());
  }
}

TEST_F(RecordReads, carry_a_claim) {
  reader->transport().post_check(
      {1, {.node = kHolder, .id = {}, .slot = kRecordSlot, .claim = ClaimKind::kByLowerNode}});
  ASSERT_TRUE(run([&] { return records.last == 1; }));
  EXPECT_EQ(records.open.at(1).first.claim, ClaimKind::kByLowerNode);
}

TEST_F(RecordReads, are_cancelled_without_the_loss_of_the_connection) {
  read(1, large);
  ASSERT_TRUE(run([&] { return records.last == 1; }));
  reader->transport().hurry(1);
  EXPECT_EQ(error_of(1), ErrorCode::kCancelled);
  EXPECT_TRUE(records.open.empty());
}

TEST_F(RecordReads, of_a_frozen_reader_are_released) {
  read(1, large);
  read(2, small);
  serve(1);
  ASSERT_TRUE(run_until({&holder}, [&] { return records.open.empty(); }));
}

}  // namespace
}  // namespace obj::record_reads_test
