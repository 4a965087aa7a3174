// SPDX-License-Identifier: Apache-2.0
// Goal: doctor reads rightly what kernel and programs print, and what a real attempt comes to.
// Method: texts as they are printed; attempts on sockets of this test's own; this very machine.
#include <arpa/inet.h>
#include <fcntl.h>
#include <grp.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <memory>

#include "base/host_port.hh"
#include "tests/fabric/ucx/name_server.hh"
#include "tests/store/fake_system.hh"
#include "tests/temp_dir.hh"
#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/doctor/gathering.hh"
#include "tools/objctl/io/descriptor.hh"

namespace objctl {
namespace {

// Listens on some port of the loopback.
class Listener {
 public:
  Listener() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(::bind(socket_.get(), any, size), 0);
    EXPECT_EQ(::listen(socket_.get(), 1), 0);
    EXPECT_EQ(::getsockname(socket_.get(), any, &size), 0);
    address_ = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  const std::string& address() const { return address_; }

 private:
  Descriptor socket_;
  std::string address_;
};

TEST(AddressText, takes_addresses_apart) {
  EXPECT_EQ(obj::host_port_from("node-7:7461")->host, "node-7");
  EXPECT_EQ(obj::host_port_from("node-7:7461")->port, 7461);
  EXPECT_EQ(obj::host_port_from("[fe80::1]:0")->host, "fe80::1");
  for (const char* text :
       {"", "7461", ":7461", "host:", "host:65536", "host:-1", "host:7x", "fe80::1:7461", "host"}) {
    EXPECT_FALSE(obj::host_port_from(text)) << text;
  }
}

TEST(Gathering, reads_the_transports_of_ucx_info) {
  EXPECT_EQ(transports_in("# Memory domain: tcp\n#      Transport: tcp\n#         Device: lo\n"
                          "#      Transport: tcp\n#         Device: eth0\n#      Transport: posix"),
            (std::vector<std::string>{"tcp", "posix"}));
  EXPECT_TRUE(transports_in("no such thing").empty());
  EXPECT_EQ(transports_in("Transport:").size(), 1u);  // cut off: an odd name, no crash
}

TEST(Gathering, tells_whether_something_listens) {
  const Listener listener;
  const PortFact there = attempt_connect(listener.address(), 1000);
  EXPECT_EQ(there.state, PortFact::State::kConnected);
  EXPECT_EQ(there.address, listener.address());
  const PortFact taken = attempt_bind(listener.address());
  EXPECT_EQ(taken.state, PortFact::State::kFailed);
  EXPECT_EQ(taken.problem_errno, EADDRINUSE);
}

TEST(Gathering, tells_whether_an_address_is_free) {
  std::string address;
  {
    const Listener listener;
    address = listener.address();
  }
  EXPECT_EQ(attempt_bind(address).state, PortFact::State::kFree);
  const PortFact nobody = attempt_connect(address, 1000);
  EXPECT_EQ(nobody.state, PortFact::State::kFailed);
  EXPECT_EQ(nobody.problem_errno, ECONNREFUSED);
  EXPECT_EQ(attempt_bind("192.0.2.1:0").problem_errno, EADDRNOTAVAIL);
  EXPECT_EQ(attempt_connect("", 1000).state, PortFact::State::kNotAsked);
  EXPECT_EQ(attempt_connect("no address", 1000).state, PortFact::State::kUnknownHost);
}

// As Debian's /etc/hosts has it for a machine's own name.
TEST(Gathering, tells_a_name_that_leads_to_this_machine_alone) {
  obj::name_server().set_answer("127.0.1.1");
  EXPECT_EQ(attempt_bind("one.test:0").state, PortFact::State::kHiddenLoopback);
  obj::name_server().set_answer("192.0.2.1");
  EXPECT_EQ(attempt_bind("one.test:0").state, PortFact::State::kFailed);
  for (const char* const address : {"127.0.1.1:0", "localhost:0"}) {
    EXPECT_EQ(attempt_bind(address).state, PortFact::State::kFree) << address;
  }
}

TEST(Gathering, takes_the_cluster_from_the_status_report) {
  const Listener listener;
  MachineFacts facts;
  gather_daemon({{"arena", {{"capacity_bytes", 4096}, {"pages", "4K"}}},
                 {"cluster",
                  {{"address", listener.address()},
                   {"directories", {{{"address", "127.0.0.1:x"}, {"connected", false}}}},
                   {"directory_connected", false},
                   {"directory_trouble", "another secret"},
                   {"transport", "ucx"}}},
                 {"config", {{"secret_file", {{"value", "/secret"}}}}}},
                facts);
  EXPECT_EQ(facts.arena_bytes, 4096u);
  EXPECT_EQ(facts.arena_pages, "4K");
  EXPECT_FALSE(facts.is_alone);
  EXPECT_EQ(facts.listen.state, PortFact::State::kConnected);
  EXPECT_EQ(facts.directory.state, PortFact::State::kUnknownHost);
  EXPECT_EQ(facts.directory_connected, false);
  EXPECT_EQ(facts.directory_trouble, "another secret");
  EXPECT_EQ(facts.secret_file, "/secret");
}

TEST(Gathering, takes_from_the_status_report_which_of_several_directories_is_missing) {
  const Json directories = {{{"address", "a:1"}, {"connected", false}, {"asked", false}},
                            {{"address", "b:2"}, {"connected", true}, {"asked", true}},
                            {{"address", "c:3"}, {"connected", false}, {"asked", false}}};
  MachineFacts facts;
  gather_daemon({{"cluster", {{"directory_connected", true}, {"directories", directories}}}},
                facts);
  EXPECT_EQ(facts.directory.address, "b:2");
  EXPECT_EQ(facts.directories_missing, "a:1, c:3");
  const Finding finding = check_directory(facts);
  EXPECT_EQ(finding.verdict, Verdict::kWarning);
  EXPECT_EQ(finding.says, "objd asks the directory at b:2, and does not reach a:1, c:3");
}

TEST(Gathering, survives_any_status_report) {
  for (const char* text : {"{}", R"({"arena": 1, "cluster": 2, "storage": 3})",
                           R"({"storage": {"trouble": 1, "directories": [2, {"path": 3}]}})",
                           R"({"storage": {"directories": 7}, "cluster": {"address": []}})",
                           R"({"cluster": {"directory_connected": 7, "address": ":"}})"}) {
    MachineFacts facts;
    gather_daemon(Json::parse(text), facts);
    EXPECT_NE(facts.listen.state, PortFact::State::kConnected) << text;
    EXPECT_EQ(facts.directory_connected, std::nullopt) << text;
  }
}

TEST(Gathering, takes_a_plan_only_where_no_objd_runs) {
  MachineFacts facts;
  facts.memory_bytes = 1000;
  facts.arena_bytes = 7;
  gather_plan({.memory_bytes = 55, .listen = "127.0.0.1:0", .directories = {}}, facts);
  EXPECT_EQ(facts.arena_bytes, 7u);
  EXPECT_EQ(facts.listen.state, PortFact::State::kNotAsked);
  facts.daemon_absent = "gone";
  gather_plan({.memory_bytes = std::nullopt, .listen = "127.0.0.1:0", .directories = {}}, facts);
  EXPECT_EQ(facts.arena_bytes, 300u);
  EXPECT_EQ(facts.listen.state, PortFact::State::kFree);
  gather_plan({.memory_bytes = 55, .listen = "", .directories = {}}, facts);
  EXPECT_EQ(facts.arena_bytes, 55u);
  EXPECT_TRUE(facts.is_alone);
}

// objd runs a directory there.
TEST(Gathering, wants_the_next_port_for_a_node_that_is_told_of_no_directory) {
  MachineFacts facts;
  facts.daemon_absent = "gone";
  std::vector<std::unique_ptr<Listener>> taken;
  DoctorOptions plan;
  while (facts.listen.state != PortFact::State::kFree) {  // it may be somebody else's
    ASSERT_LT(taken.size(), 100u);
    taken.push_back(std::make_unique<Listener>());
    const int port = obj::host_port_from(taken.back()->address())->port;
    plan.listen = "127.0.0.1:" + std::to_string(port - 1);
    gather_plan(plan, facts);
  }
  EXPECT_EQ(facts.own_directory.address, taken.back()->address());
  EXPECT_EQ(facts.own_directory.problem_errno, EADDRINUSE);
  facts.own_directory = {};
  plan.directories = {taken.back()->address()};
  gather_plan(plan, facts);
  EXPECT_EQ(facts.own_directory.state, PortFact::State::kNotAsked);
}

// objd takes its arena by the same numbers.
TEST(Gathering, takes_no_more_memory_for_usable_than_the_daemons_cgroup_allows) {
  const obj::FakeSystem system;
  constexpr uint64_t kGiB = uint64_t{1} << 30;
  system.set_memory(16 * kGiB, 10 * kGiB);
  system.write("/proc/4711/cgroup", "0::/objd\n");
  system.write("/sys/fs/cgroup/objd/memory.max", std::to_string(4 * kGiB));
  system.write("/sys/fs/cgroup/objd/memory.current", std::to_string(kGiB));
  MachineFacts facts;
  gather_usable_memory(std::nullopt, facts, system.root());
  EXPECT_EQ(facts.memory_bytes, 16 * kGiB);
  EXPECT_EQ(facts.available_bytes, 10 * kGiB);
  EXPECT_EQ(facts.memory_limit, "");
  gather_usable_memory(4711, facts, system.root());
  EXPECT_EQ(facts.memory_bytes, 4 * kGiB);
  EXPECT_EQ(facts.available_bytes, 3 * kGiB);
  EXPECT_EQ(facts.memory_limit, "/sys/fs/cgroup/objd/memory.max");
}

// Root would be let in everywhere.
class OrdinaryUser {
 public:
  OrdinaryUser() { EXPECT_EQ(::seteuid(is_root_ ? kNobody : ::geteuid()), 0); }
  ~OrdinaryUser() { EXPECT_EQ(::seteuid(is_root_ ? 0 : ::geteuid()), 0); }
  static constexpr uid_t kNobody = 65534;

 private:
  const bool is_root_ = ::geteuid() == 0;
};

TEST(Gathering, finds_what_keeps_a_user_from_the_socket) {
  const obj::TempDir dir;
  ASSERT_EQ(::chmod(dir.path().c_str(), 0755), 0);
  ASSERT_EQ(::chdir(dir.path().c_str()), 0);  // what is above it may be closed
  ASSERT_EQ(::mkdir("run", 0755), 0);
  const Descriptor file(::open("run/objd.sock", O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
  const gid_t group = ::geteuid() == 0 ? OrdinaryUser::kNobody : ::getegid();
  ASSERT_EQ(::fchown(file.get(), static_cast<uid_t>(-1), group), 0);
  const auto refusal = [&file](mode_t socket_mode, mode_t folder_mode) {
    EXPECT_EQ(::fchmod(file.get(), socket_mode), 0);
    EXPECT_EQ(::chmod("run", folder_mode), 0);
    const OrdinaryUser user;
    return socket_refusal("run/objd.sock");
  };
  EXPECT_FALSE(refusal(0666, 0755));
  const auto by_mode = refusal(0060, 0755);
  ASSERT_TRUE(by_mode);
  EXPECT_EQ(by_mode->path, "run/objd.sock");
  EXPECT_EQ(by_mode->group, ::getgrgid(group)->gr_name);
  EXPECT_FALSE(by_mode->user.empty());
  EXPECT_EQ(refusal(0000, 0755)->group, "") << "the group is not let in either";
  const auto by_folder = refusal(0666, 0600);
  ASSERT_TRUE(by_folder);
  EXPECT_EQ(by_folder->path, "run");
  EXPECT_TRUE(by_folder->is_folder);
  EXPECT_EQ(by_folder->group, "");
  EXPECT_EQ(::chmod("run", 0755), 0);
  EXPECT_EQ(::chdir("/"), 0);
}

TEST(Gathering, knows_this_machine) {
  MachineFacts facts;
  gather_machine(std::nullopt, facts);
  EXPECT_GT(facts.memory_bytes, 0u);
  EXPECT_GT(facts.available_bytes, 0u);
  EXPECT_LE(facts.available_bytes, facts.memory_bytes);
}

}  // namespace
}  // namespace objctl
