// SPDX-License-Identifier: Apache-2.0
// tests/sim/broadcast_test.cc -- how long a broadcast takes on links of a given speed.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <memory>

#include "tests/seed.hh"
#include "tests/sim/sim_cluster.hh"

namespace obj::sim::broadcast_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr uint32_t kChunkBytes = 8;
// A chunk takes as long as 1 MiB does at 100 Gbit/s.
constexpr uint64_t kFastChunkNs = 80'000;
#if defined(SIM_SANITIZED)
constexpr uint32_t kManyReaders = 50;
#else
constexpr uint32_t kManyReaders = 1000;
#endif

// Node 0 holds the object, and all others get it at once with one-sided reads.
class Broadcast {
 public:
  Broadcast(uint32_t readers, uint32_t chunks, uint64_t chunk_ns)
      : size_bytes_(uint64_t{chunks} * kChunkBytes), transfer_ns_(chunks * chunk_ns) {
    ClusterOptions options;
    options.nodes = readers + 1;
    options.node.capacity_bytes = size_bytes_;
    options.node.pull.object_chunk_size = kChunkBytes;
    options.node.pull.first_window_bytes = 4 * kChunkBytes;
    options.fabric.bytes_per_s = kChunkBytes * 1'000'000'000ULL / chunk_ns;
    options.fabric.latency_ns_max = 5'000;
    options.directory.tree_chunk_bytes = kChunkBytes;
    options.directory.flush_ns_max = 10'000;
    options.directory.repeat_one_in = 0;
    options.message_ns_max = 50'000;
    cluster_ = std::make_unique<SimCluster>(options, test_seed());
    EXPECT_TRUE(cluster_->node(0).put(sim_id(1), sim_shape(size_bytes_, 0, 1)));
    cluster_->run_for(kMs);
    started_ns_ = cluster_->now_ns();
  }

  SimCluster& cluster() { return *cluster_; }
  // A gap puts the readers into the tree in the order of their numbers.
  void start(uint64_t gap_ns = 0) {
    for (uint32_t reader = 1; reader < cluster_->nodes(); reader++) {
      cluster_->node(reader).request(PullClass::kGet, {sim_id(1)});
      if (gap_ns > 0) cluster_->run_for(gap_ns);
    }
  }
  // The time until all readers but `except` have the object, in transfers on an idle link.
  double finish(uint32_t except = 0) {
    uint32_t next = 1;
    const auto all_have_it = [&] {
      while (next < cluster_->nodes() && (next == except || cluster_->node(next).has(sim_id(1)))) {
        next++;
      }
      return next == cluster_->nodes();
    };
    EXPECT_TRUE(cluster_->run_until(all_have_it, 100 * transfer_ns_, transfer_ns_ / 200));
    EXPECT_EQ(cluster_->violation().text().value_or(""), "");
    uint64_t ended_ns = started_ns_;
    for (uint32_t reader = 1; reader < cluster_->nodes(); reader++) {
      ended_ns = std::max(ended_ns, cluster_->node(reader).outcomes().begin()->second.ended_ns);
    }
    const double transfers =
        static_cast<double>(ended_ns - started_ns_) / static_cast<double>(transfer_ns_);
    std::printf("%.2f transfers; the holder sent %.2f objects\n", transfers, sent_by(0));
    return transfers;
  }
  // In sizes of the object.
  double sent_by(uint32_t node) {
    return static_cast<double>(cluster_->fabric().bytes_read_from(node)) /
           static_cast<double>(size_bytes_);
  }

 private:
  uint64_t size_bytes_;
  uint64_t transfer_ns_;
  uint64_t started_ns_ = 0;
  std::unique_ptr<SimCluster> cluster_;
};

TEST(SimBroadcast, reaches_a_thousand_nodes_within_two_and_a_half_transfers) {
  Broadcast broadcast(kManyReaders, 1024, kFastChunkNs);
  broadcast.start();
  EXPECT_LE(broadcast.finish(), 2.5);
  EXPECT_LE(broadcast.sent_by(0), 1.1);
  EXPECT_LE(broadcast.cluster().directory().records_told(), 5 * kManyReaders);
}

TEST(SimBroadcast, a_chain_of_few_nodes_beats_a_binary_tree) {
  Broadcast broadcast(8, 256, kFastChunkNs);
  broadcast.start();
  EXPECT_LE(broadcast.finish(), 1.5);
  for (uint32_t node = 0; node <= 8; node++) EXPECT_LE(broadcast.sent_by(node), 1.1) << node;
}

// A transfer takes 10 s, and a slow node would need 200 s.
constexpr uint32_t kSlowChunks = 256;
constexpr uint64_t kSlowChunkNs = 40 * kMs;
constexpr uint64_t kSlowness = 20;

TEST(SimBroadcast, slow_links_alone_cost_the_holder_little) {
  Broadcast broadcast(8, kSlowChunks, kSlowChunkNs);
  broadcast.start();
  EXPECT_LE(broadcast.finish(), 2.0);
  EXPECT_LE(broadcast.sent_by(0), 1.2);
}

TEST(SimBroadcast, a_node_that_receives_slowly_holds_up_no_other) {
  for (const uint32_t number : {1U, 2U, 5U}) {
    Broadcast broadcast(8, kSlowChunks, kSlowChunkNs);
    broadcast.cluster().node(number).set_bandwidth(kChunkBytes * 1'000 * kMs / kSlowChunkNs /
                                                   kSlowness);
    broadcast.start(kMs);
    EXPECT_LE(broadcast.finish(number), 2.5) << number;
    broadcast.finish();
    EXPECT_LE(broadcast.sent_by(0), 2.0) << number;
  }
}

TEST(SimBroadcast, a_node_that_sends_slowly_holds_up_no_other) {
  for (const uint32_t number : {1U, 2U, 5U}) {
    Broadcast broadcast(8, kSlowChunks, kSlowChunkNs);
    broadcast.cluster().set_slowness(number, kSlowness);
    broadcast.start(kMs);
    EXPECT_LE(broadcast.finish(), 3.5) << number;
    EXPECT_LE(broadcast.sent_by(0), 2.0) << number;
  }
}

}  // namespace
}  // namespace obj::sim::broadcast_test
