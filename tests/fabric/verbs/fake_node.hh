// SPDX-License-Identifier: Apache-2.0
// tests/fabric/verbs/fake_node.hh -- VerbsReads on a fake device, with an arena and a table.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <memory>
#include <span>

#include "fabric/verbs/verbs_reads.hh"
#include "tests/base/fake_workers.hh"
#include "tests/base/shared_workers.hh"
#include "tests/fabric/told_leases.hh"
#include "tests/fabric/verbs/fake_adapter.hh"
#include "tests/fabric/verbs/test_table.hh"

namespace obj::verbs::fake_node {

inline constexpr SourceNode kOwner{1, 10};
inline constexpr SourceNode kReader{2, 20};
inline constexpr uint64_t kMs = 1'000'000;

class OnceCompletions : public ReadCompletions {
 public:
  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override {
    EXPECT_TRUE(reads.emplace(cookie, result).second) << "completed twice";
  }
  void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) override {
    EXPECT_TRUE(checks.emplace(cookie, result).second) << "completed twice";
  }
  void on_bytes_arriving(SourceNode /*node*/, bool may_be_record) override {
    (may_be_record ? record_reports : memory_reports)++;
  }
  size_t done() const { return reads.size() + checks.size(); }

  std::map<ReadCookie, Result<ReadProof>> reads;
  std::map<ReadCookie, Result<SlotSighting>> checks;
  uint32_t memory_reports = 0;
  uint32_t record_reports = 0;
};

// Ports open on real threads, since the node waits for them. The test runs the other jobs.
class MixedWorkers final : public Workers {
 public:
  explicit MixedWorkers(FakeWorkers& fake) : fake_(fake) {}
  std::unique_ptr<JobQueue> open(JobKind kind, uint32_t parallel_max) override {
    return (kind == JobKind::kBytes ? fake_ : shared_workers()).open(kind, parallel_max);
  }
  [[nodiscard]] uint32_t count() const override { return fake_.count(); }

 private:
  Workers& fake_;
};

struct FakeNode {
  FakeNode(FakeWire& wire, SourceNode self, const ReaderOptions& options = {},
           uint32_t checks_max = 1024, uint64_t arena_bytes = 1 << 20, uint64_t window_bytes = 0)
      : table(self, arena_bytes, window_bytes), messages(self) {
    const auto open = [this, &wire](uint8_t, std::span<std::byte>,
                                    AdapterEvents& events) -> OpenedAdapter {
      if (!has_device) return std::unexpected("test");
      auto fake = std::make_unique<FakeAdapter>(wire, table, events);
      newest = fake.get();
      return fake;
    };
    auto made = VerbsReads::create_over(
        {.devices = {}, .address = {}, .reader = options, .checks_max = checks_max}, Rails(1), open,
        messages, [this](PeerId peer) { return messages.identity(peer); }, table, completions,
        mixed_workers);
    reads = std::move(*made);
    destinations().start(workers);
    reads->attach(leases);
    messages.attach(*reads);
  }
  ReadTransport& transport() { return reads->transport(); }
  Destinations& destinations() const { return reads->reader().destinations(); }
  std::span<std::byte> landing() { return table.arena().subspan(table.arena().size() / 2); }
  // Bytes of the arena, with no check.
  void read(ReadCookie cookie, uint64_t offset, std::span<std::byte> destination) {
    transport().post_read({.cookie = cookie,
                           .copy = {.node = kOwner, .id = {}},
                           .object_offset = offset,
                           .size_bytes = static_cast<uint32_t>(destination.size()),
                           .destination = destination.data(),
                           .is_part = true});
  }
  void turn(uint64_t now_ns) {
    messages.deliver();
    workers.step();
    if (!is_card_stuck) adapter().carry_out();
    reads->progress(64);
    reads->step(now_ns);
  }
  FakeAdapter& adapter() const { return *newest; }
  PathState path() const { return *reads->reader().path_state(kOwner); }

  bool is_card_stuck = false;  // its READs neither complete nor fail
  FakeWorkers workers;
  MixedWorkers mixed_workers{workers};
  TestTable table;
  OnceCompletions completions;
  ToldLeases leases;
  FakeMessages messages;
  // Shared with the threads on which a port is opened again.
  std::atomic<bool> has_device = true;
  std::atomic<FakeAdapter*> newest = nullptr;
  std::unique_ptr<VerbsReads> reads;
};

}  // namespace obj::verbs::fake_node
