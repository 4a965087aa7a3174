// SPDX-License-Identifier: Apache-2.0
// Goal: workers move the bytes of large pulls between real daemons, and the core those of small
// ones. Method: the counters of the status report.
#include <gtest/gtest.h>
#include <sched.h>

#include <cstddef>
#include <cstdint>
#include <string>

#include "tests/cluster/cluster.hh"

namespace obj::workers_test {

constexpr int32_t kPatienceMs = 60'000;
constexpr size_t kLargeBytes = 24 << 20;

Flags with_workers(const char* count, const char* same_host = "off") {
  return {"--workers", count, "--same-host", same_host, "--object-store-memory", "128M"};
}

struct Moved {
  uint64_t core_bytes;
  uint64_t worker_bytes;
};

Moved moved_by(const ClusterNode& node) {
  const auto payload = node.cluster().at("payload");
  return {payload.at("core_bytes"), payload.at("worker_bytes")};
}

class Pulls {
 public:
  explicit Pulls(const Flags& flags) : cluster_(2, flags) {}

  ClusterNode& reader() { return cluster_[1]; }

  // Both nodes count what this pull has moved, unless it is a copy on one host.
  void pull(size_t size_bytes, bool is_sent = true) {
    const std::string data = pattern(size_bytes, ++pulls_);
    const obj_id id = id_of("object " + std::to_string(pulls_));
    ASSERT_THAT(put(cluster_[0].client, id, data), Gives(OBJ_OK));
    const Moved holder_before = moved_by(cluster_[0]);
    const Moved reader_before = moved_by(reader());
    obj_view view{};
    ASSERT_THAT(get(reader().client, id, view, kPatienceMs), Gives(OBJ_OK));
    EXPECT_TRUE(data_of(view) == data);
    EXPECT_THAT(obj_release(reader().client.get(), &view), Gives(OBJ_OK));
    received = since(reader_before, reader());
    ASSERT_TRUE(wait_until([&] {
      sent = since(holder_before, cluster_[0]);
      return !is_sent || sent.core_bytes + sent.worker_bytes >= size_bytes;
    }));
  }

  Moved sent{};
  Moved received{};

 private:
  static Moved since(const Moved& before, const ClusterNode& node) {
    const Moved now = moved_by(node);
    return {now.core_bytes - before.core_bytes, now.worker_bytes - before.worker_bytes};
  }

  TestCluster cluster_;
  uint64_t pulls_ = 0;
};

TEST(Workers, move_all_payload_of_a_large_tcp_pull_and_none_of_a_small_one) {
  Pulls pulls(with_workers("2"));
  // UCX carries the first reads, until a stream is connected.
  ASSERT_TRUE(wait_until([&] {
    pulls.pull(2 << 20);
    return pulls.sent.worker_bytes > 0;
  }));
  for (int round = 0; round < 2; round++) {
    pulls.pull(kLargeBytes);
    EXPECT_EQ(pulls.received.core_bytes, 0U);
    EXPECT_EQ(pulls.received.worker_bytes, kLargeBytes);
    EXPECT_EQ(pulls.sent.core_bytes, 0U);
    EXPECT_EQ(pulls.sent.worker_bytes, kLargeBytes);
  }
  pulls.pull(64 << 10);
  EXPECT_EQ(pulls.received.core_bytes, 64U << 10);
  EXPECT_EQ(pulls.received.worker_bytes, 0U);
}

TEST(Workers, copy_a_large_object_of_a_daemon_on_the_same_host) {
  Pulls pulls(with_workers("2", "auto"));
  pulls.pull(100, false);
  ASSERT_TRUE(
      wait_until([&] { return pulls.reader().cluster().at("same_host").at("neighbours") == 1; }));
  pulls.pull(kLargeBytes, false);
  EXPECT_EQ(pulls.received.core_bytes + pulls.received.worker_bytes, kLargeBytes);
  EXPECT_LE(pulls.received.core_bytes, 1U << 20);
  EXPECT_EQ(pulls.sent.core_bytes + pulls.sent.worker_bytes, 0U);
}

TEST(Workers, are_none_on_one_cpu_where_the_core_receives_all) {
  cpu_set_t before;
  ASSERT_EQ(::sched_getaffinity(0, sizeof(before), &before), 0);
  cpu_set_t one;
  CPU_ZERO(&one);
  CPU_SET(static_cast<size_t>(::sched_getcpu()), &one);
  ASSERT_EQ(::sched_setaffinity(0, sizeof(one), &one), 0);
  Pulls pulls(with_workers("auto"));
  ASSERT_EQ(::sched_setaffinity(0, sizeof(before), &before), 0);
  EXPECT_EQ(status_of(pulls.reader().client).at("workers"), 0);
  pulls.pull(kLargeBytes);
  EXPECT_EQ(pulls.received.core_bytes, kLargeBytes);
  EXPECT_EQ(pulls.received.worker_bytes, 0U);
}

}  // namespace obj::workers_test
