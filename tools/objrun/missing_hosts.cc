// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/missing_hosts.hh"

#include <dlfcn.h>
#include <unistd.h>

#include <algorithm>

#include "base/clock.hh"
#include "tools/child_process.hh"
#include "tools/objrun/channel.hh"

namespace objrun {
namespace {

constexpr int32_t kPmixWaitMs = 8000;
constexpr size_t kHostsShown = 32;

// pmix_proc_t and a pmix_value_t with a string, as the PMIx standard fixes them. The library is
// loaded only for this error, so objrun builds and runs without it.
struct PmixProcess {
  char job[256];
  uint32_t rank;
};
struct PmixValue {
  static constexpr uint16_t kString = 3;
  uint16_t type;
  const char* string;
};

template <class Function>
Function* pmix_function(void* library, const char* name) {
  return reinterpret_cast<Function*>(::dlsym(library, name));
}

// The job's hosts, without those of `arrived_ranks`. The launcher may know a host by another name
// than the host itself does, so both kinds of name come from it.
std::vector<std::string> absent_by_pmix(const std::vector<std::string>& arrived_ranks) {
  void* const library = ::dlopen("libpmix.so.2", RTLD_NOW | RTLD_GLOBAL);
  if (library == nullptr) return {};
  const auto init = pmix_function<int(PmixProcess*, void*, size_t)>(library, "PMIx_Init");
  const auto finalize = pmix_function<int(void*, size_t)>(library, "PMIx_Finalize");
  const auto nodes = pmix_function<int(const char*, char**)>(library, "PMIx_Resolve_nodes");
  const auto get = pmix_function<int(const PmixProcess*, const char*, void*, size_t, PmixValue**)>(
      library, "PMIx_Get");
  PmixProcess process{};
  if (!init || !finalize || !nodes || !get || init(&process, nullptr, 0) != 0) return {};
  std::vector<std::string> absent;
  char* names = nullptr;
  if (nodes(process.job, &names) == 0 && names != nullptr) absent = obj::split_list(names);
  for (const std::string& rank : arrived_ranks) {
    process.rank = static_cast<uint32_t>(obj::parse_count(rank).value_or(0));
    PmixValue* host = nullptr;
    if (get(&process, "pmix.hname", nullptr, 0, &host) != 0 || host->type != PmixValue::kString) {
      absent.clear();
      break;
    }
    std::erase(absent, host->string);
  }
  finalize(nullptr, 0);
  return absent;
}

// In a child, since the library may hang or crash on a server of another version.
std::vector<std::string> ask_pmix(const std::vector<std::string>& arrived_ranks) {
  int pair[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) return {};
  Channel child{obj::UniqueFd(pair[0])};
  if (Channel parent{obj::UniqueFd(pair[1])}; objtool::fork_tied() == 0) {
    parent.send({"absent", absent_by_pmix(arrived_ranks)});
    ::_exit(0);
  }
  const auto answer = child.receive(obj::deadline_after_ms(obj::monotonic_ns(), kPmixWaitMs));
  return answer ? answer->fields : std::vector<std::string>{};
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

std::vector<std::string> absent_hosts(const Launch& launch, const Message& missing) {
  auto hosts = launch.options.hosts.empty() ? launch.job.hosts : launch.options.hosts;
  if (hosts.empty() && launch.job.launcher == LauncherKind::kOpenMpi) {
    return ask_pmix(obj::split_list(missing.field(2)));
  }
  const std::vector<std::string> arrived = obj::split_list(missing.field(1));
  std::erase_if(hosts, [&](const std::string& host) {
    return std::ranges::count(arrived, short_host_name(host)) > 0;
  });
  return hosts;
}

std::string describe_missing(const Message& missing, const std::vector<std::string>& absent,
                             const Options& options) {
  const std::vector<std::string> arrived = obj::split_list(missing.field(1));
  std::string text = absent.empty() ? "the hosts of " + missing.field(0) + " of the job's ranks"
                                    : host_names(absent);
  text += " did not arrive within " + std::to_string(options.timeout_s) + " s; only " +
          host_names(arrived) + " did.\n  ";
  if (!missing.field(3).empty()) return text + "This host " + missing.field(3) + ".";
  text += options.has_coordinator()
              ? "Every rank must run objrun with the same --coordinator and OBJRUN_SECRET."
              : "Every host must run objrun and see the same rendezvous folder (--rendezvous, by "
                "default ~/.cache), or be given --coordinator.";
  text += " --timeout waits longer.";
  return absent.empty() ? text + " With --hosts, this message names the missing hosts." : text;
}

}  // namespace objrun
