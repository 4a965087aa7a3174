// SPDX-License-Identifier: Apache-2.0
// Goal: doctor's judgement names what is wrong and the line that mends it, and is silent otherwise.
// Method: a machine on which all is well; each test changes the facts that it is about.
#include "tools/objctl/doctor/examination.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>

#include "tools/objctl/io/json_fields.hh"

namespace objctl::examination_test {
namespace {

using State = PortFact::State;

constexpr uint64_t kGiB = uint64_t{1} << 30;

RdmaPort usable_port() {
  return {.device = "mlx5_0",
          .number = 1,
          .link = "RoCE, 100 Gbit/s, MTU 4096",
          .gids = "RoCEv2 IPv4 10.0.0.7, RoCEv1 fe80::7",
          .queue_pairs_max = 4000,
          .reads_max = 16,
          .region_bytes_max = 64 * kGiB};
}

// A node of a cluster whose objd runs.
MachineFacts healthy() {
  MachineFacts facts;
  facts.arena_pages = "hugetlb-2M";
  facts.arena_bytes = 4 * kGiB;
  facts.memory_bytes = 16 * kGiB;
  facts.available_bytes = 8 * kGiB;
  facts.shm_free_bytes = kGiB;
  facts.storage = {.trouble = "", .directories = {{.path = "/a"}, {.path = "/b"}}};
  facts.rdma_ports = {usable_port()};
  facts.ucx_transports = {"self", "tcp", "posix"};
  facts.is_alone = false;
  facts.transport_in_use = "ucx";
  facts.listen = {State::kConnected, "10.0.0.7:7461", 0};
  facts.directory = {State::kConnected, "10.0.0.1:7462", 0};
  facts.directory_connected = true;
  facts.secret_file = "/etc/objd/secret";
  return facts;
}

// The same machine before objd is started.
MachineFacts planned() {
  MachineFacts facts = healthy();
  facts.daemon_absent = "nothing listens on /run/objd/objd.sock";
  facts.arena_pages = "";
  facts.storage.reset();
  facts.huge_pages_free = 4096;
  facts.listen.state = State::kFree;
  facts.directory_connected.reset();
  return facts;
}

void expect(const Finding& finding, Verdict verdict, const std::string& says,
            const std::string& mend) {
  EXPECT_EQ(finding.verdict, verdict) << finding.says;
  EXPECT_NE(finding.says.find(says), std::string::npos) << finding.says;
  EXPECT_NE(finding.mend.find(mend), std::string::npos) << finding.mend;
  EXPECT_EQ(finding.mend.empty(), verdict == Verdict::kOk) << finding.check << ": " << finding.mend;
}

TEST(Examination, finds_nothing_on_a_healthy_machine) {
  const std::vector<Finding> findings = examine(healthy());
  EXPECT_EQ(findings.size(), 13u);
  for (const Finding& finding : findings) {
    EXPECT_EQ(finding.verdict, Verdict::kOk) << finding.check << ": " << finding.says;
    EXPECT_EQ(finding.mend, "") << finding.check;
  }
  EXPECT_FALSE(has_problem(findings));
}

TEST(Examination, misses_only_the_daemon_before_it_is_started) {
  for (const Finding& finding : examine(planned())) {
    const bool is_daemon = std::string(finding.check) == "objd";
    EXPECT_EQ(finding.verdict, is_daemon ? Verdict::kProblem : Verdict::kOk) << finding.says;
  }
  EXPECT_TRUE(has_problem(examine(planned())));
  MachineFacts facts = planned();
  facts.socket = "/tmp/o.sock";
  expect(check_daemon(facts), Verdict::kProblem, "nothing listens", "objd --socket /tmp/o.sock");
}

// It would take another share of the memory.
TEST(Examination, has_no_second_daemon_started_beside_one_that_does_not_answer) {
  MachineFacts facts = planned();
  facts.daemon_absent = "did not answer";
  facts.is_daemon_there = true;
  expect(check_daemon(facts), Verdict::kProblem, "did not answer", "journalctl");
}

TEST(Examination, has_a_user_who_is_kept_out_let_in) {
  MachineFacts facts = planned();
  facts.daemon_absent = "no permission";
  facts.is_daemon_there = true;
  facts.refusal = {.path = "/run/objd/objd.sock", .group = "objd", .user = "alice"};
  expect(check_daemon(facts), Verdict::kProblem, "no permission",
         "usermod --append --groups objd alice   # then log in anew");
  facts.refusal->group = "";
  expect(check_daemon(facts), Verdict::kProblem, "no permission", "socket_mode = 0660");
  facts.refusal->path = "/run/objd";
  facts.refusal->is_folder = true;
  expect(check_daemon(facts), Verdict::kProblem, "no permission", "chmod 755 /run/objd ");
}

TEST(Examination, compares_memory_with_the_arena) {
  MachineFacts facts = planned();
  facts.available_bytes = 2 * kGiB;
  expect(check_memory(facts), Verdict::kProblem, "too little for an arena of 4 GiB",
         "objd --object-store-memory 1638M");
  facts.memory_limit = "/sys/fs/cgroup/memory.max";
  expect(check_memory(facts), Verdict::kProblem, facts.memory_limit, "objd");
  facts = healthy();
  facts.available_bytes = 100 << 20;
  expect(check_memory(facts), Verdict::kWarning, "kill", "object_store_memory = ");
}

TEST(Examination, says_what_the_running_arena_is_made_of) {
  MachineFacts facts = healthy();
  facts.arena_pages = "transparent";
  expect(check_huge_pages(facts), Verdict::kOk, "transparent", "");
  facts.arena_pages = "4K";
  expect(check_huge_pages(facts), Verdict::kWarning, "4 KiB pages",
         "echo 2048 > /sys/kernel/mm/hugepages/hugepages-2048kB/nr_overcommit_hugepages");
}

TEST(Examination, counts_the_huge_pages_that_a_planned_arena_would_get) {
  MachineFacts facts = planned();
  facts.huge_pages_free = 1000;
  facts.huge_pages_overcommit = 1048;
  expect(check_huge_pages(facts), Verdict::kOk, "2,048", "");
  facts.huge_pages_overcommit = 1047;
  expect(check_huge_pages(facts), Verdict::kWarning, "2,047 huge pages",
         "echo 2048 > /sys/kernel/mm/hugepages/hugepages-2048kB/nr_overcommit_hugepages");
  facts.gets_transparent_pages = true;
  expect(check_huge_pages(facts), Verdict::kOk, "transparent", "");
}

TEST(Examination, asks_for_no_pool_where_the_kernel_gives_transparent_pages) {
  MachineFacts facts = healthy();
  facts.gets_transparent_pages = true;
  facts.arena_pages = "4K";
  facts.small_page_bytes = facts.arena_bytes;
  expect(check_huge_pages(facts), Verdict::kWarning, "4 KiB pages", "huge_pages = auto");
  facts.arena_pages = "transparent";
  facts.small_page_bytes = kGiB;
  expect(check_huge_pages(facts), Verdict::kWarning, "1 GiB of the arena", "compact_memory");
}

TEST(Examination, compares_lockable_memory_with_the_arena) {
  MachineFacts facts = healthy();
  facts.memlock_bytes = 8 << 20;
  expect(check_locked_memory(facts), Verdict::kProblem, "limited to 8 MiB",
         "LimitMEMLOCK=infinity");
  facts.rdma_ports.clear();
  expect(check_locked_memory(facts), Verdict::kWarning, "4 GiB", "LimitMEMLOCK=infinity");
  facts.may_lock_all = true;
  expect(check_locked_memory(facts), Verdict::kOk, "CAP_IPC_LOCK", "");
  facts.may_lock_all = false;
  facts.memlock_bytes = facts.arena_bytes;
  expect(check_locked_memory(facts), Verdict::kOk, "enough", "");
  facts.memlock_bytes.reset();
  expect(check_locked_memory(facts), Verdict::kOk, "unlimited", "");
}

TEST(Examination, blames_no_limit_for_an_arena_that_is_registered) {
  MachineFacts facts = healthy();
  facts.memlock_bytes = 8 << 20;
  facts.transport_in_use = "verbs over mlx5_0:1";
  expect(check_locked_memory(facts), Verdict::kOk, "is registered", "");
}

TEST(Examination, looks_at_dev_shm) {
  MachineFacts facts = healthy();
  facts.shm_free_bytes = 63 << 20;
  expect(check_shared_memory(facts), Verdict::kWarning, "63 MiB", "mount -o remount,size=");
  facts.shm_free_bytes.reset();
  expect(check_shared_memory(facts), Verdict::kWarning, "not there", "mount -t tmpfs");
}

TEST(Examination, tells_a_forbidden_io_uring_from_a_filtered_and_a_missing_one) {
  MachineFacts facts = healthy();
  facts.io_uring_errno = EPERM;
  expect(check_io_uring(facts), Verdict::kWarning, "cannot be used", "seccomp");
  facts.io_uring_disabled = 2;
  expect(check_io_uring(facts), Verdict::kWarning, "io_uring_disabled is 2",
         "sysctl -w kernel.io_uring_disabled=0");
  facts.io_uring_errno = 0;  // this process is of the group that may
  expect(check_io_uring(facts), Verdict::kOk, "works", "");
  facts.io_uring_disabled = 0;
  facts.io_uring_errno = ENOSYS;
  expect(check_io_uring(facts), Verdict::kWarning, "cannot be used", "linux-image");
}

TEST(Examination, names_each_trouble_of_storage) {
  MachineFacts facts = healthy();
  facts.storage->trouble = "fails: errno 30 (Read-only file system) in write to a segment";
  expect(check_storage(facts)[0], Verdict::kProblem, "Read-only", "mount it again");
  facts.storage->trouble = "the storage of spilled objects is full";
  ASSERT_EQ(check_storage(facts).size(), 1u);
  expect(check_storage(facts)[0], Verdict::kProblem, "is full", "df -h /a /b ");
  facts.storage->directories[0].damaged_records = 1200;
  facts.storage->directories[1].is_working = false;
  facts.storage->directories[1].failure = "cannot be opened";
  ASSERT_EQ(check_storage(facts).size(), 3u);
  expect(check_storage(facts)[1], Verdict::kWarning, "/a had 1,200 damaged records", "journalctl");
  expect(check_storage(facts)[2], Verdict::kProblem, "/b does not work (cannot be opened)",
         "ls -ld /b ");
  facts.storage->directories[1].path = "s3://objects/cluster-1";
  expect(check_storage(facts)[2], Verdict::kProblem, "s3://", "s3_credentials_file");
}

TEST(Examination, names_each_rdma_port_with_its_gids_and_limits) {
  MachineFacts facts = healthy();
  const std::vector<Finding> findings = check_rdma(facts);
  ASSERT_EQ(findings.size(), 2u);
  expect(findings[0], Verdict::kOk,
         "mlx5_0:1: RoCE, 100 Gbit/s, MTU 4096; GIDs in objd's order: RoCEv2 IPv4 10.0.0.7, RoCEv1",
         "");
  expect(findings[1], Verdict::kOk, "4000 queue pairs, for 666 nodes; 16 reads", "");
}

TEST(Examination, wants_one_usable_rdma_port_or_no_device) {
  MachineFacts facts = healthy();
  facts.rdma_ports.push_back({.device = "rxe0", .obstacle = "permission denied"});
  expect(check_rdma(facts).back(), Verdict::kOk, "rxe0: permission denied; objd does without", "");
  facts.rdma_ports.erase(facts.rdma_ports.begin());
  expect(check_rdma(facts).back(), Verdict::kWarning, "rxe0: permission", "ip link set");
  facts.rdma_ports.clear();
  expect(check_rdma(facts).back(), Verdict::kOk, "TCP and shared memory", "");
}

TEST(Examination, names_a_node_that_did_not_answer_the_probe_read) {
  MachineFacts facts = healthy();
  facts.ways = {{7, true, "mlx5_0:1"}};
  expect(check_rdma(facts).back(), Verdict::kOk, "all 1 nodes", "");
  facts.ways.push_back({8, false, "the probe was not answered"});
  expect(check_rdma(facts).back(), Verdict::kWarning, "1 of 2 nodes are not read over RDMA; node 8",
         "on that node");
}

TEST(Examination, wants_tcp_of_ucx) {
  MachineFacts facts = healthy();
  facts.ucx_transports = {"self", "posix"};
  expect(check_transports(facts), Verdict::kProblem, "it has: self, posix", "UCX_TLS");
  facts.ucx_transports.reset();
  expect(check_transports(facts), Verdict::kOk, "objd uses ucx", "");
  facts.transport_in_use = "";
  expect(check_transports(facts), Verdict::kWarning, "not installed", "apt-get install ucx-utils");
}

TEST(Examination, says_over_what_objd_reads_and_why_not_over_a_card_that_is_there) {
  MachineFacts facts = healthy();
  facts.transport_in_use = "verbs over mlx5_0:1 RoCEv2 IPv4 10.0.0.1";
  expect(check_transports(facts), Verdict::kOk, "mlx5_0:1", "");
  facts.rdma_ports = {usable_port()};
  facts.transport_in_use = "ucx (auto: RDMA needs 4096 MiB of locked memory)";
  expect(check_transports(facts), Verdict::kWarning, "locked memory", "transport = ucx");
  facts.rdma_ports.clear();
  facts.transport_in_use = "ucx (auto: no usable RDMA port)";
  expect(check_transports(facts), Verdict::kOk, "UCX has", "");
}

TEST(Examination, wants_the_running_objd_to_be_reached) {
  MachineFacts facts = healthy();
  facts.listen = {State::kFailed, "10.0.0.7:7461", ECONNREFUSED};
  expect(check_listen(facts), Verdict::kProblem, "Connection refused", "ss -ltnp 'sport = :7461'");
  facts.listen.problem_errno = ETIMEDOUT;
  expect(check_listen(facts), Verdict::kProblem, "timed out", "tcp dport 7461 accept");
  facts.listen = {State::kUnknownHost, "nowhere:7461", 0};
  expect(check_listen(facts), Verdict::kProblem, "nowhere:7461", "getent hosts nowhere");
}

TEST(Examination, does_not_call_a_loopback_address_reached_by_others) {
  MachineFacts facts = healthy();
  expect(check_listen(facts), Verdict::kOk, "other nodes reach objd at 10.0.0.7:7461", "");
  for (const char* const address : {"127.0.1.1:7461", "[::1]:7461"}) {
    facts.listen.address = address;
    expect(check_listen(facts), Verdict::kOk, "only nodes on this machine", "");
  }
}

TEST(Examination, warns_of_any_small_page_only_with_verbs) {
  MachineFacts facts = healthy();
  facts.arena_pages = "transparent";
  facts.small_page_bytes = 2 << 20;
  expect(check_huge_pages(facts), Verdict::kOk, "transparent", "");
  facts.transport_in_use = "verbs over mlx5_0:1";
  expect(check_huge_pages(facts), Verdict::kWarning, "2 MiB", "hugepages");
}

TEST(Examination, shows_small_pages_of_buffers_and_warns_of_them_with_verbs) {
  MachineFacts facts = healthy();
  EXPECT_TRUE(check_buffer_pages(facts).empty());
  facts.buffer_small_page_bytes = kGiB;
  expect(check_buffer_pages(facts).at(0), Verdict::kOk, "1 GiB", "");
  facts.transport_in_use = "verbs over mlx5_0:1";
  expect(check_buffer_pages(facts).at(0), Verdict::kWarning, "obj_alloc()", "echo 2560 ");
  facts.buffer_small_page_bytes = 4096;
  expect(check_buffer_pages(facts).at(0), Verdict::kOk, "4 KiB", "");
}

TEST(Examination, shows_the_numa_placement_and_what_failed_of_it) {
  MachineFacts facts = healthy();
  facts.numa = "the arena prefers NUMA node 1";
  expect(check_numa(facts).at(0), Verdict::kOk, "node 1", "");
  facts.numa_warning = "mbind failed";
  expect(check_numa(facts).at(0), Verdict::kWarning, "mbind failed", "numa_node");
}

TEST(Examination, names_the_secret_off_loopback_only) {
  MachineFacts facts = healthy();
  EXPECT_EQ(check_secret(facts).at(0).says, "peers must know the secret in /etc/objd/secret");
  facts.listen.address = "127.0.0.1:7461";
  EXPECT_TRUE(check_secret(facts).empty());
}

TEST(Examination, wants_the_planned_address_to_be_free) {
  MachineFacts facts = planned();
  facts.listen = {State::kFailed, "10.0.0.7:7461", EADDRINUSE};
  expect(check_listen(facts), Verdict::kProblem, "in use", "ss -ltnp 'sport = :7461'");
  facts.listen.problem_errno = EADDRNOTAVAIL;
  expect(check_listen(facts), Verdict::kProblem, "no address of this machine", "ip -brief address");
  facts.listen = {State::kHiddenLoopback, "one:7461", 0};
  expect(check_listen(facts), Verdict::kProblem, "no other machine", "getent ahosts one ");
  facts.listen = {State::kFailed, "10.0.0.7:7461", EACCES};
  expect(check_listen(facts), Verdict::kProblem, "Permission denied", "objd --listen HOST:0");
}

TEST(Examination, tells_an_absent_directory_from_one_that_does_not_let_objd_in) {
  MachineFacts facts = healthy();
  facts.directory_connected = false;
  expect(check_directory(facts), Verdict::kProblem, "another secret", "secret_file = ");
  facts.directory_trouble = "stale in directory: the clock here was set back";
  expect(check_directory(facts), Verdict::kProblem, "the clock here was set back", "node_id");
  facts.directory = {State::kFailed, "10.0.0.1:7462", ECONNREFUSED};
  expect(check_directory(facts), Verdict::kProblem, "Connection refused",
         "start the objd (or objdir) that runs the directory there");
  facts.directory.problem_errno = EHOSTUNREACH;
  expect(check_directory(facts), Verdict::kProblem, "No route", "tcp dport 7462 accept");
}

// An objdir without the secret, or in the place of a dead objd, would keep nodes out.
TEST(Examination, has_a_dead_directory_started_as_it_was) {
  MachineFacts facts = healthy();
  facts.secret_file = "";
  facts.directory_connected = false;
  facts.directory = {State::kFailed, "10.0.0.1:7462", ECONNREFUSED};
  EXPECT_EQ(check_directory(facts).mend,
            "start the objd (or objdir) that runs the directory there");
  facts.secret_file = "/etc/objd/secret";
  EXPECT_EQ(check_directory(facts).mend,
            "start the objd (or objdir) that runs the directory there, with --secret-file "
            "/etc/objd/secret");
}

TEST(Examination, wants_a_named_directory_before_objd_is_started) {
  MachineFacts facts = planned();
  expect(check_directory(facts), Verdict::kOk, "takes TCP connections", "");
  facts.directory = {State::kFailed, "10.0.0.1:7462", ECONNREFUSED};
  expect(check_directory(facts), Verdict::kProblem, "Connection refused", "start the objd");
  facts.directory = {};
  expect(check_directory(facts), Verdict::kOk, "runs its own", "");
}

TEST(Examination, wants_a_free_port_for_a_directory_of_its_own) {
  MachineFacts facts = planned();
  facts.directory = {};
  facts.own_directory = {State::kFree, "10.0.0.7:7462", 0};
  expect(check_directory(facts), Verdict::kOk, "10.0.0.7:7462 is free", "");
  facts.own_directory = {State::kFailed, "10.0.0.7:7462", EADDRINUSE};
  expect(check_directory(facts), Verdict::kProblem, "the port after `listen`, and 10.0.0.7:7462 is",
         "ss -ltnp 'sport = :7462'");
}

TEST(Examination, asks_no_network_of_a_node_that_is_alone) {
  MachineFacts facts = healthy();
  facts.is_alone = true;
  facts.listen = facts.directory = {};
  facts.directory_connected.reset();
  expect(check_listen(facts), Verdict::kOk, "alone", "");
  expect(check_directory(facts), Verdict::kOk, "alone", "");
}

TEST(Examination, prints_findings_with_their_mend) {
  const std::vector<Finding> findings = {{"rdma", Verdict::kOk, "all is well", ""},
                                         {"memory", Verdict::kProblem, "too little", "buy some"}};
  EXPECT_EQ(examination_page(findings),
            "ok       rdma        all is well\n"
            "PROBLEM  memory      too little\n"
            "                     mend: buy some\n");
  EXPECT_EQ(examination_json(findings),
            R"({"check":"rdma","verdict":"ok","says":"all is well","mend":null})"
            "\n"
            R"({"check":"memory","verdict":"problem","says":"too little","mend":"buy some"})"
            "\n");
}

TEST(Examination, each_trouble_of_the_cluster_is_one_finding) {
  const auto finding = [](const auto& change) {
    MachineFacts facts = healthy();
    facts.cluster.emplace().leader = "10.0.0.1:7462";
    change(*facts.cluster);
    std::vector<Finding> troubles = examine(facts);
    std::erase_if(troubles, [](const Finding& each) { return each.verdict == Verdict::kOk; });
    return examination_page(troubles);
  };
  const auto expect = [&](const char* start, const char* part, const auto& change) {
    const std::string page = finding(change);
    EXPECT_TRUE(page.starts_with(start) && page.contains(part)) << page;
    EXPECT_EQ(std::ranges::count(page, '\n'), 2) << page;
  };
  EXPECT_EQ(finding([](ClusterFact&) {}), "");
  expect("PROBLEM  leader", "etcd is away", [](ClusterFact& cluster) {
    cluster.leader = "";
    cluster.leader_error = "etcd is away";
  });
  expect("PROBLEM  leader", "the disk is full",
         [](ClusterFact& cluster) { cluster.store_error = "the disk is full"; });
  expect("warning  nodes", "nodes 7, 9 are absent, with the last copy of 1 kept object\n",
         [](ClusterFact& cluster) {
           cluster.nodes_absent = 2;
           cluster.absent_nodes = "7, 9";
           cluster.missing_objects = 1;
         });
  expect("PROBLEM  losses", "3 kept objects",
         [](ClusterFact& cluster) { cluster.lost_objects = 3; });
  expect("warning  replicas", "4 objects",
         [](ClusterFact& cluster) { cluster.under_replicated_objects = 4; });
  expect("warning  withheld",
         "node 7 withholds 5 objects, such as a, b:", [](ClusterFact& cluster) {
           cluster.node = 7;
           cluster.withheld_objects = 5;
           cluster.withheld_examples = "a, b";
         });
  expect("warning  direct", "node 7", [](ClusterFact& cluster) {
    cluster.direct = {.refused = 1, .trouble = "no connection to node 7"};
  });
  expect("warning  direct", "network namespace", [](ClusterFact& cluster) {
    cluster.direct = {.has_unused_queue_pairs = true, .are_set_ups_failing = true};
  });
  expect("warning  direct", "libobj-verbs.so",
         [](ClusterFact& cluster) { cluster.direct.has_unused_queue_pairs = true; });
}

}  // namespace
}  // namespace objctl::examination_test
