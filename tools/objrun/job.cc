// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/job.hh"

#include <algorithm>
#include <optional>

#include "base/parse.hh"

namespace objrun {
namespace {

// Slurm numbers the batch script, the external step and salloc's shell from here up.
constexpr uint64_t kFirstSpecialStep = 0xfffffff0;
constexpr size_t kHostsMax = 100'000;

std::string text_of(const Environment& environment, const std::string& name) {
  const auto found = environment.find(name);
  return found == environment.end() ? "" : found->second;
}

Outcome<uint32_t> number_of(const Environment& environment, const std::string& name) {
  const std::string text = text_of(environment, name);
  const auto number = obj::parse_count(text);
  if (number && *number <= INT32_MAX) return static_cast<uint32_t>(*number);
  return std::unexpected("the launcher's variable " + name + " is '" + text + "', not a number");
}

std::string argument_after(const std::vector<std::string>& command, const std::string& flag) {
  const auto found = std::ranges::find(command, flag);
  return command.end() - found >= 2 ? *(found + 1) : "";
}

// Entry `node` of a list such as "2(x3),1". 0 if there is none.
uint32_t tasks_on_node(const std::string& list, uint64_t node) {
  for (const std::string& item : obj::split_list(list)) {
    const size_t times = item.find("(x");
    const std::string repeats =
        times == item.npos ? "1" : item.substr(times + 2, item.size() - times - 3);
    const uint64_t nodes = obj::parse_count(repeats).value_or(0);
    if (node < nodes) {
      return static_cast<uint32_t>(obj::parse_count(item.substr(0, times)).value_or(0));
    }
    node -= nodes;
  }
  return 0;
}

Outcome<Job> open_mpi_job(const Environment& environment, Job job) {
  OBJ_TRY(job.rank, number_of(environment, "OMPI_COMM_WORLD_RANK"));
  OBJ_TRY(job.ranks, number_of(environment, "OMPI_COMM_WORLD_SIZE"));
  OBJ_TRY(job.local_ranks, number_of(environment, "OMPI_COMM_WORLD_LOCAL_SIZE"));
  // Open MPI 4 has only 16 bits of the namespace for the job, but draws this key at random.
  job.id = text_of(environment, "PMIX_NAMESPACE") +
           text_of(environment, "OMPI_MCA_ess_base_jobid") +
           text_of(environment, "OMPI_MCA_orte_precondition_transports");
  job.slot = text_of(environment, "OMPI_MCA_orte_local_daemon_uri");
  return job;
}

Outcome<Job> hydra_job(const Environment& environment, const std::vector<std::string>& proxy,
                       Job job) {
  OBJ_TRY(job.rank, number_of(environment, "PMI_RANK"));
  OBJ_TRY(job.ranks, number_of(environment, "PMI_SIZE"));
  OBJ_TRY(job.local_ranks, number_of(environment, "MPI_LOCALNRANKS"));
  job.id = argument_after(proxy, "--control-port");
  if (!job.id.empty()) job.id += " " + argument_after(proxy, "--pgid");
  job.slot = argument_after(proxy, "--proxy-id");
  return job;
}

Outcome<Job> slurm_job(const Environment& environment, Job job) {
  OBJ_TRY(job.rank, number_of(environment, "SLURM_PROCID"));
  OBJ_TRY(job.ranks, number_of(environment, "SLURM_STEP_NUM_TASKS"));
  OBJ_TRY(const uint32_t node, number_of(environment, "SLURM_NODEID"));
  OBJ_TRY(job.hosts, expand_host_list(text_of(environment, "SLURM_STEP_NODELIST")));
  job.local_ranks = tasks_on_node(text_of(environment, "SLURM_STEP_TASKS_PER_NODE"), node);
  for (const char* name :
       {"SLURM_CLUSTER_NAME", "SLURM_JOB_ID", "SLURM_RESTART_COUNT", "SLURM_STEP_ID"}) {
    job.id += text_of(environment, name) + " ";
  }
  if (node < job.hosts.size()) job.host = short_host_name(job.hosts[node]);
  if (const std::string name = text_of(environment, "SLURMD_NODENAME"); !name.empty()) {
    job.host = short_host_name(name);
  }
  return job;
}

Outcome<Job> job_of_launcher(const Environment& environment,
                             const std::vector<std::string>& launcher_command, const Job& job) {
  switch (job.launcher) {
    case LauncherKind::kOpenMpi: return open_mpi_job(environment, job);
    case LauncherKind::kHydra: return hydra_job(environment, launcher_command, job);
    case LauncherKind::kSlurm: return slurm_job(environment, job);
    case LauncherKind::kNone: break;
  }
  // A store for each rank would look like success, until the first get of another rank's object.
  const bool is_rank = environment.contains("PMIX_RANK") || environment.contains("PMI_RANK");
  if (is_rank && text_of(environment, "PMI_SIZE") != "1") {
    return std::unexpected(
        "an unknown launcher has set PMI_RANK or PMIX_RANK; objrun works under Open MPI's mpirun, "
        "MPICH's mpiexec and srun");
  }
  return job;
}

// Appends each of the numbers in "08-10,12" to each of `prefixes`.
std::optional<std::vector<std::string>> with_numbers(const std::vector<std::string>& prefixes,
                                                     std::string_view ranges) {
  std::vector<std::string> names;
  for (const std::string& prefix : prefixes) {
    for (const std::string& range : obj::split_list(ranges)) {
      const std::string low = range.substr(0, range.find('-'));
      const auto first = obj::parse_count(low);
      const auto last = obj::parse_count(range.substr(range.find('-') + 1));
      if (!first || !last || *first > *last) return std::nullopt;
      for (uint64_t step = 0; step <= *last - *first; step++) {
        if (names.size() == kHostsMax) return std::nullopt;
        const std::string digits = std::to_string(*first + step);
        names.push_back(prefix);
        names.back().append(low.size() - std::min(low.size(), digits.size()), '0').append(digits);
      }
    }
  }
  if (names.empty()) return std::nullopt;
  return names;
}

}  // namespace

LauncherKind launcher_kind(const Environment& environment) {
  if (environment.contains("OMPI_COMM_WORLD_RANK")) return LauncherKind::kOpenMpi;
  if (environment.contains("MPI_LOCALNRANKS")) return LauncherKind::kHydra;
  const auto step = obj::parse_count(text_of(environment, "SLURM_STEP_ID"));
  const bool is_step = step && *step < kFirstSpecialStep;
  return is_step ? LauncherKind::kSlurm : LauncherKind::kNone;
}

std::string launcher_mark(const Environment& environment) {
  std::string name;
  switch (launcher_kind(environment)) {
    case LauncherKind::kOpenMpi: name = "OMPI_COMM_WORLD_RANK"; break;
    case LauncherKind::kHydra: name = "MPI_LOCALNRANKS"; break;
    case LauncherKind::kSlurm: name = "SLURM_STEP_ID"; break;
    case LauncherKind::kNone: return "";
  }
  return name + "=" + text_of(environment, name);
}

Outcome<Job> identify_job(const Environment& environment, const std::string& host_name,
                          const std::vector<std::string>& launcher_command) {
  Job job;
  job.launcher = launcher_kind(environment);
  job.host = short_host_name(host_name);
  OBJ_TRY(job, job_of_launcher(environment, launcher_command, job));
  if (job.rank >= job.ranks || job.local_ranks == 0 || job.local_ranks > job.ranks) {
    return std::unexpected("the launcher's variables contradict each other: rank " +
                           std::to_string(job.rank) + " of " + std::to_string(job.ranks) +
                           ", with " + std::to_string(job.local_ranks) + " on this host");
  }
  // The one task of a step may be a shell, in which each objrun is a job of its own.
  if (job.ranks == 1) job.id.clear();
  return job;
}

uint64_t granted_memory_bytes(const Environment& environment) {
  const auto count = [&](const char* name) -> uint64_t {
    return number_of(environment, name).value_or(0);
  };
  const uint64_t node_mib = count("SLURM_MEM_PER_NODE");
  return (node_mib != 0 ? node_mib : count("SLURM_MEM_PER_CPU") * count("SLURM_CPUS_ON_NODE"))
         << 20;
}

Outcome<std::vector<std::string>> expand_host_list(std::string_view text) {
  const std::unexpected bad("'" + std::string(text) + "' is not a list of hosts like a,n[01-16]");
  std::vector<std::string> hosts;
  std::vector<std::string> names{""};  // of the current item, so far
  for (size_t at = 0; at <= text.size(); at++) {
    if (at == text.size() || text[at] == ',') {
      if (!names.front().empty()) hosts.insert(hosts.end(), names.begin(), names.end());
      names = {""};
    } else if (text[at] == '[') {
      const size_t end = text.find(']', at);
      if (end == text.npos) return bad;
      const auto numbered = with_numbers(names, text.substr(at + 1, end - at - 1));
      if (!numbered) return bad;
      names = *numbered;
      at = end;
    } else if (text[at] != ' ') {
      for (std::string& name : names) name += text[at];
    }
  }
  return hosts;
}

std::string short_host_name(const std::string& name) {
  const bool is_numeric = name.find_first_not_of("0123456789.") == name.npos;
  return is_numeric ? name : name.substr(0, name.find('.'));
}

}  // namespace objrun
