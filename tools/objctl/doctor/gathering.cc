// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/doctor/gathering.hh"

#include <fcntl.h>
#include <grp.h>
#include <linux/io_uring.h>
#include <pwd.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>

#include "base/host_port.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/pages/cluster_pages.hh"
#include "tools/objctl/term/printable.hh"

namespace objctl {
namespace {

namespace fs = std::filesystem;

constexpr int kConnectMs = 2000;
constexpr uint64_t kDefaultArenaPercent = 30;

std::string first_word(const fs::path& path) {
  std::ifstream file(path);
  std::string word;
  file >> word;
  return word;
}

uint64_t number_in(const fs::path& path) {
  std::ifstream file(path);
  uint64_t number = 0;
  file >> number;
  return file ? number : 0;
}

void gather_memory(std::optional<pid_t> daemon, MachineFacts& facts) {
  gather_usable_memory(daemon, facts);
  const fs::path pool = "/sys/kernel/mm/hugepages/hugepages-2048kB";
  facts.huge_pages_free = number_in(pool / "free_hugepages");
  facts.huge_pages_overcommit = number_in(pool / "nr_overcommit_hugepages");
  facts.gets_transparent_pages = gets_transparent_pages();
  struct statvfs shm = {};
  if (::statvfs("/dev/shm", &shm) == 0) facts.shm_free_bytes = shm.f_bavail * shm.f_frsize;
}

void gather_locking(std::optional<pid_t> daemon, MachineFacts& facts) {
  const std::string process = daemon ? std::to_string(*daemon) : "self";
  facts.may_lock_all = may_lock_all("/proc/" + process);
  rlimit limit = {};
  // Another user's objd does not show its limits; ours are then the best guess.
  if (::prlimit(daemon.value_or(0), RLIMIT_MEMLOCK, nullptr, &limit) != 0) {
    ::getrlimit(RLIMIT_MEMLOCK, &limit);
  }
  // With RDMA, objd raises its soft limit at the start.
  if (!daemon && !facts.rdma_ports.empty()) limit.rlim_cur = limit.rlim_max;
  if (limit.rlim_cur != RLIM_INFINITY) facts.memlock_bytes = limit.rlim_cur;
}

void gather_io_uring(MachineFacts& facts) {
  const std::string disabled = first_word("/proc/sys/kernel/io_uring_disabled");
  facts.io_uring_disabled = disabled.empty() ? 0 : std::atoi(disabled.c_str());
  io_uring_params params = {};
  const Descriptor ring(static_cast<int>(::syscall(SYS_io_uring_setup, 1, &params)));
  facts.io_uring_errno = ring.is_open() ? 0 : errno;
}

// What `ucx_info -d` prints; nothing if there is no such program.
std::optional<std::string> ucx_info_text() {
  struct Close {
    void operator()(FILE* pipe) const { ::pclose(pipe); }
  };
  const std::unique_ptr<FILE, Close> pipe(::popen("ucx_info -d 2>/dev/null", "re"));
  if (pipe == nullptr) return std::nullopt;
  std::string text;
  char part[4096];
  while (const size_t size = std::fread(part, 1, sizeof part, pipe.get())) text.append(part, size);
  if (text.empty()) return std::nullopt;
  return text;
}

void gather_storage(const Json& storage, MachineFacts& facts) {
  if (!storage.is_object()) return;
  facts.storage.emplace();
  const Json& trouble = field(storage, "trouble");
  if (trouble.is_string()) facts.storage->trouble = as_text(trouble);
  for (const Json& each : field(storage, "directories")) {
    facts.storage->directories.push_back(
        {as_text(field(each, "path")), as_flag(field(each, "working")).value_or(true),
         as_text(field(each, "failure")), as_count(field(each, "damaged_records")).value_or(0)});
  }
}

// Where an objd that listens on `address` runs a directory, if it is told of none.
std::string next_port(const std::string& address) {
  const auto parts = obj::host_port_from(address);
  if (!parts || parts->port == 0) return address;
  return obj::host_part(address) + ":" + std::to_string(parts->port + 1);
}

// Where obj_open() looks, if not for an objd of this user's own, which lets its user in.
std::string path_of(const std::string& socket) {
  if (!socket.empty()) return socket;
  const char* const chosen = std::getenv("OBJD_SOCKET");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/run/objd/objd.sock";
}

std::string group_name(gid_t id) {
  const group* const found = ::getgrgid(id);
  return found != nullptr ? found->gr_name : std::to_string(id);
}

std::string user_name(uid_t id) {
  const passwd* const found = ::getpwuid(id);
  return found != nullptr ? found->pw_name : std::to_string(id);
}

}  // namespace

std::vector<std::string> transports_in(std::string_view ucx_info_text) {
  constexpr std::string_view kLabel = "Transport:";
  std::vector<std::string> transports;
  for (size_t at = ucx_info_text.find(kLabel); at != std::string_view::npos;
       at = ucx_info_text.find(kLabel, at + 1)) {
    std::string_view rest = ucx_info_text.substr(at + kLabel.size());
    rest.remove_prefix(std::min(rest.find_first_not_of(' '), rest.size()));
    const std::string name(rest.substr(0, rest.find_first_of(" \n")));
    if (std::ranges::find(transports, name) == transports.end()) transports.push_back(name);
  }
  return transports;
}

void gather_machine(std::optional<pid_t> daemon, MachineFacts& facts) {
  gather_memory(daemon, facts);
  facts.rdma_ports = rdma_ports();
  gather_locking(daemon, facts);
  gather_io_uring(facts);
  if (const auto text = ucx_info_text()) facts.ucx_transports = transports_in(*text);
}

// The first that cannot be reached, or else the first.
PortFact attempt_connect_all(const std::vector<std::string>& addresses) {
  PortFact first;
  for (const std::string& address : addresses) {
    const PortFact fact = attempt_connect(address, kConnectMs);
    if (fact.state != PortFact::State::kConnected) return fact;
    if (first.state == PortFact::State::kNotAsked) first = fact;
  }
  return first;
}

void gather_directories(const Json& directories, MachineFacts& facts) {
  std::vector<std::string> addresses;
  for (const Json& each : directories) {
    const std::string address = as_text(field(each, "address"));
    if (as_flag(field(each, "asked")).value_or(false)) facts.directory.address = address;
    addresses.push_back(address);
    if (as_flag(field(each, "connected")).value_or(true)) continue;
    facts.directories_missing += (facts.directories_missing.empty() ? "" : ", ") + address;
  }
  if (!facts.directory_connected.value_or(false)) facts.directory = attempt_connect_all(addresses);
}

void gather_cluster(const Json& cluster, MachineFacts& facts) {
  if (!field(cluster, "has_leader").is_boolean()) return;
  const auto text = [](const Json& value) { return value.is_string() ? as_text(value) : ""; };
  const auto count = [](const Json& value) { return as_count(value).value_or(0); };
  facts.cluster = {
      .leader = text(field(cluster, "leader", "address")),
      .leader_error = text(field(cluster, "leader_trouble")),
      .refuses_reads =
          field(cluster, "has_lease") == false && field(cluster, "stale_reads") == false,
      .store_error = text(field(cluster, "store_trouble")),
      .nodes_absent = count(field(cluster, "nodes_absent")),
      .absent_nodes = absent_nodes_text(cluster),
      .missing_objects = count(field(cluster, "missing_objects")),
      .lost_objects = count(field(cluster, "lost_objects")),
      .under_replicated_objects = count(field(cluster, "replicas", "under_replicated_objects")),
      .repairs = count(field(cluster, "replicas", "repairs")),
      .node = count(field(cluster, "node")),
      .withheld_objects = count(field(cluster, "withheld_objects")),
      .etcd = {.members = count(field(cluster, "etcd", "members")),
               .down_urls = text(field(cluster, "etcd", "down_urls")),
               .size_bytes = count(field(cluster, "etcd", "size_bytes")),
               .quota_bytes = count(field(cluster, "etcd", "quota_bytes")),
               .alarms = count(field(cluster, "etcd", "alarms"))},
      .direct = {.reads = count(field(cluster, "direct", "reads")),
                 .refused = count(field(cluster, "direct", "refused")),
                 .has_unused_queue_pairs = count(field(cluster, "direct", "granted_verbs")) > 0 &&
                                           count(field(cluster, "direct", "verbs_bytes")) == 0,
                 .trouble = text(field(cluster, "direct", "trouble")),
                 .are_set_ups_failing = field(cluster, "direct", "set_ups_failing") == true},
      .messages = {.is_known = field(cluster, "messages").is_object(),
                   .why_off = text(field(cluster, "messages", "why_off")),
                   .sent_by_rdma = count(field(field(cluster, "messages"), "sent", "verbs")),
                   .sent_by_ucx = count(field(field(cluster, "messages"), "sent", "ucx")),
                   .fallen_back = count(field(cluster, "messages", "fallen_back")),
                   .trouble = text(field(cluster, "messages", "trouble"))}};
  std::string& examples = facts.cluster->withheld_examples;
  for (const Json& name : field(cluster, "withheld_examples"))
    examples += (examples.empty() ? "" : ", ") + quoted_name(text(name));
}

FolderFacts gather_folders(const Json& report) {
  FolderFacts facts{.has_intents = field(report, "has_intents") == true};
  for (const Json& gap : field(report, "gaps")) {
    const Json& folders = field(gap, "folders");
    facts.gaps.push_back({as_count(field(gap, "node")).value_or(0),
                          folders.is_array() && !folders.empty() ? as_text(folders.front()) : ""});
  }
  for (const Json& scope : field(report, "nameless_scopes"))
    facts.nameless_scopes.push_back(as_text(scope));
  return facts;
}

void gather_daemon(const Json& status, MachineFacts& facts) {
  const Json& arena = field(status, "arena");
  facts.arena_bytes = as_count(field(arena, "capacity_bytes")).value_or(0);
  if (field(arena, "pages").is_string()) facts.arena_pages = as_text(field(arena, "pages"));
  facts.small_page_bytes = as_count(field(arena, "small_page_bytes")).value_or(0);
  facts.buffer_small_page_bytes =
      as_count(field(field(status, "buffers"), "small_page_bytes")).value_or(0);
  if (field(arena, "numa").is_string()) facts.numa = as_text(field(arena, "numa"));
  const Json& numa_warning = field(arena, "numa_warning");
  if (numa_warning.is_string()) facts.numa_warning = as_text(numa_warning);
  gather_storage(field(status, "storage"), facts);
  const Json& cluster = field(status, "cluster");
  facts.is_alone = !cluster.is_object();
  facts.folders = gather_folders(facts.is_alone ? status : cluster);
  if (facts.is_alone) return;
  const auto text = [&cluster](const char* key) {
    return field(cluster, key).is_string() ? as_text(field(cluster, key)) : std::string();
  };
  facts.transport_in_use = text("transport");
  facts.directory_connected = as_flag(field(cluster, "directory_connected"));
  facts.directory_trouble = text("directory_trouble");
  const Json& secret_file = field(field(status, "config", "secret_file"), "value");
  if (secret_file.is_string()) facts.secret_file = as_text(secret_file);
  const Json& accepted = field(field(status, "config", "accepted_secret_file"), "value");
  if (accepted.is_string()) facts.accepted_secret_file = as_text(accepted);
  for (const Json& key : field(cluster, "outdated_secrets"))
    facts.outdated_secrets.push_back(as_text(key));
  facts.bypassed_tunnel = text("bypassed_tunnel");
  facts.listen = attempt_connect(text("address"), kConnectMs);
  gather_directories(field(cluster, "directories"), facts);
  gather_cluster(cluster, facts);
}

void gather_ways(const Json& nodes, MachineFacts& facts) {
  for (const Json& node : field(nodes, "nodes")) {
    const Json& transport = field(node, "transport");
    if (!transport.is_string()) continue;  // nothing was read from it yet
    facts.ways.push_back({as_count(field(node, "node")).value_or(0), transport == "verbs",
                          as_text(field(node, "transport_text"))});
  }
}

void gather_plan(const DoctorOptions& options, MachineFacts& facts) {
  if (facts.daemon_absent.empty()) return;
  facts.arena_bytes =
      options.memory_bytes.value_or(facts.memory_bytes / 100 * kDefaultArenaPercent);
  facts.is_alone = options.listen.empty();
  facts.listen = attempt_bind(options.listen);
  facts.directory = attempt_connect_all(options.directories);
  const bool is_listen_free = facts.listen.state == PortFact::State::kFree;
  if (is_listen_free && options.directories.empty()) {
    facts.own_directory = attempt_bind(next_port(options.listen));
  }
}

std::optional<SocketRefusal> socket_refusal(const std::string& socket) {
  std::filesystem::path path = path_of(socket);
  const int answer = ::faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS);
  if (answer == 0 || errno != EACCES) return std::nullopt;
  // Of what lies behind a closed folder nothing can be seen.
  struct stat found = {};
  while (::stat(path.c_str(), &found) != 0 && path.has_relative_path()) path = path.parent_path();
  SocketRefusal refusal;
  refusal.path = path;
  refusal.is_folder = S_ISDIR(found.st_mode);
  refusal.user = user_name(::geteuid());
  const bool lets_group_in = (found.st_mode & (refusal.is_folder ? S_IXGRP : S_IWGRP)) != 0;
  // Root's group opens more than this socket.
  if (lets_group_in && found.st_gid != 0) refusal.group = group_name(found.st_gid);
  return refusal;
}

}  // namespace objctl
