// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/missing_hosts.hh"

#include <dlfcn.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <set>

#include "base/clock.hh"
#include "tools/objrun/channel.hh"

namespace objrun {
namespace {

constexpr int32_t kPmixWaitMs = 8000;
constexpr size_t kHostsShown = 32;

// pmix_proc_t, as the PMIx standard fixes it. The library is loaded only for this error, so objrun
// builds and runs without it.
struct PmixProcess {
  char job[256];
  uint32_t rank;
};

template <class Function>
Function* pmix_function(void* library, const char* name) {
  return reinterpret_cast<Function*>(::dlsym(library, name));
}

// Sends one message for each host: its name, then its ranks.
void send_pmix_hosts(Channel& parent) {
  void* const library = ::dlopen("libpmix.so.2", RTLD_NOW | RTLD_GLOBAL);
  if (library == nullptr) return;
  const auto init = pmix_function<int(PmixProcess*, void*, size_t)>(library, "PMIx_Init");
  const auto finalize = pmix_function<int(void*, size_t)>(library, "PMIx_Finalize");
  const auto nodes = pmix_function<int(const char*, char**)>(library, "PMIx_Resolve_nodes");
  const auto peers = pmix_function<int(const char*, const char*, PmixProcess**, size_t*)>(
      library, "PMIx_Resolve_peers");
  PmixProcess self{};
  if (!init || !finalize || !nodes || !peers || init(&self, nullptr, 0) != 0) return;
  char* names = nullptr;
  if (nodes(self.job, &names) == 0 && names != nullptr) {
    for (const std::string& name : obj::split_list(names)) {
      Message host{name};
      PmixProcess* processes = nullptr;
      size_t count = 0;
      if (peers(name.c_str(), self.job, &processes, &count) != 0) count = 0;
      for (size_t i = 0; i < count; i++) host.fields.push_back(std::to_string(processes[i].rank));
      parent.send(host);
    }
  }
  finalize(nullptr, 0);
}

// In a child, since the library may hang or crash on a server of another version.
std::vector<ExpectedHost> ask_pmix() {
  int pair[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) return {};
  Channel child{obj::UniqueFd(pair[0])};
  const pid_t wrapper = ::getpid();
  if (Channel parent{obj::UniqueFd(pair[1])}; ::fork() == 0) {
    die_with(wrapper);
    send_pmix_hosts(parent);
    ::_exit(0);
  }
  std::vector<ExpectedHost> hosts;
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kPmixWaitMs);
  while (const auto host = child.receive(deadline_ns)) {
    hosts.push_back({host->verb});
    for (size_t i = 0; i < host->fields.size(); i++) hosts.back().ranks.push_back(host->number(i));
  }
  return hosts;
}

std::string host_names(const std::vector<std::string>& names) {
  std::string text = names.size() == 1 ? "host" : "hosts";
  for (size_t i = 0; i < std::min(names.size(), kHostsShown); i++) {
    text += (i == 0 ? " " : ", ") + names[i];
  }
  if (names.size() <= kHostsShown) return text;
  return text + " and " + std::to_string(names.size() - kHostsShown) + " more";
}

}  // namespace

std::vector<ExpectedHost> expected_hosts(const Launch& launch) {
  std::vector<ExpectedHost> hosts;
  for (const auto& name : launch.options.hosts.empty() ? launch.job.hosts : launch.options.hosts) {
    hosts.push_back({name});
  }
  return hosts.empty() && launch.job.launcher == LauncherKind::kOpenMpi ? ask_pmix() : hosts;
}

std::string describe_missing(const Message& missing, const std::vector<ExpectedHost>& expected,
                             uint32_t timeout_s) {
  const std::vector<std::string> arrived = obj::split_list(missing.field(1));
  const std::vector<std::string> ranks = obj::split_list(missing.field(2));
  const std::set<std::string> arrived_ranks(ranks.begin(), ranks.end());
  const auto has_arrived = [&](uint32_t rank) {
    return arrived_ranks.contains(std::to_string(rank));
  };
  std::vector<std::string> absent;
  for (const ExpectedHost& host : expected) {
    // A launcher may know a host by another name than the host itself, so ranks count first.
    const bool is_here = host.ranks.empty()
                             ? std::ranges::count(arrived, short_host_name(host.name)) > 0
                             : std::ranges::any_of(host.ranks, has_arrived);
    if (!is_here) absent.push_back(host.name);
  }
  std::string text = absent.empty() ? "the hosts of " + missing.field(0) + " of the job's ranks"
                                    : host_names(absent);
  text += " did not arrive within " + std::to_string(timeout_s) + " s; only " +
          host_names(arrived) + " did.\n  ";
  if (!missing.field(3).empty()) return text + "This host " + missing.field(3) + ".";
  text +=
      "Every host must run objrun and see the same rendezvous folder (--rendezvous, by default "
      "~/.cache). --timeout waits longer.";
  return absent.empty() ? text + " With --hosts, this message names the missing hosts." : text;
}

}  // namespace objrun
