// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/job.hh"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <sstream>
#include <utility>

#include "base/parse.hh"

namespace objrun {
namespace {

// Slurm numbers the batch script, the external step and salloc's shell from here up.
constexpr uint64_t kFirstSpecialStep = 0xfffffff0;
constexpr size_t kHostsMax = 100'000;

// A launcher passes on the variables of those that it runs under, so the usual innermost comes
// first.
constexpr std::array<std::pair<LauncherKind, const char*>, 6> kLauncherMarks{{
    {LauncherKind::kTorchrun, "TORCHELASTIC_RUN_ID"},
    {LauncherKind::kOpenMpi, "OMPI_COMM_WORLD_RANK"},
    {LauncherKind::kHydra, "MPI_LOCALNRANKS"},
    {LauncherKind::kFlux, "FLUX_TASK_RANK"},
    {LauncherKind::kPals, "PALS_RANKID"},
    {LauncherKind::kSlurm, "SLURM_STEP_ID"},
}};

// The variables for a rank and for the number of ranks, of launchers that need options.
constexpr std::array<std::pair<const char*, const char*>, 10> kOtherLaunchers{{
    {"PMI_RANK", "PMI_SIZE"},
    {"MV2_COMM_WORLD_RANK", "MV2_COMM_WORLD_SIZE"},
    {"JSM_NAMESPACE_RANK", "JSM_NAMESPACE_SIZE"},
    {"PMIX_RANK", "PMI_SIZE"},
    {"ALPS_APP_PE", "PMI_SIZE"},
    {"MP_CHILD", "MP_PROCS"},
    {"HOROVOD_RANK", "HOROVOD_SIZE"},
    {"PADDLE_TRAINER_ID", "PADDLE_TRAINERS_NUM"},
    {"SKYPILOT_NODE_RANK", "SKYPILOT_NUM_NODES"},
    {"AWS_BATCH_JOB_NODE_INDEX", "AWS_BATCH_JOB_NUM_NODES"},
}};

// The same of the known launchers.
constexpr std::array<std::pair<const char*, const char*>, 4> kKnownLaunchers{{
    {"RANK", "WORLD_SIZE"},
    {"OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE"},
    {"FLUX_TASK_RANK", "FLUX_JOB_SIZE"},
    {"SLURM_PROCID", "SLURM_STEP_NUM_TASKS"},
}};

// Launchers of which each host runs its own, and their options for the number of hosts.
constexpr std::array<std::string_view, 5> kAgentPrograms{
    "torchrun", "torch.distributed.run", "torch.distributed.launch", "accelerate", "deepspeed"};
constexpr std::array<std::string_view, 3> kHostCountFlags{"--nnodes", "--num-machines",
                                                          "--num-nodes"};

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

uint64_t count_of(const Environment& environment, const std::string& name) {
  return obj::parse_count(text_of(environment, name)).value_or(0);
}

bool is_inherited(const Environment& environment, const Environment& outer,
                  const std::string& name) {
  return outer.contains(name) && text_of(outer, name) == text_of(environment, name);
}

std::string texts_of(const Environment& environment, std::initializer_list<const char*> names) {
  std::string text;
  for (const char* name : names) text += text_of(environment, name) + " ";
  return text;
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
  if (job.slot.empty()) job.slot = text_of(environment, "PMIX_SERVER_URI4");  // Open MPI 5
  return job;
}

Outcome<Job> hydra_job(const Environment& environment, const std::vector<std::string>& proxy,
                       Job job) {
  OBJ_TRY(job.rank, number_of(environment, "PMI_RANK"));
  OBJ_TRY(job.ranks, number_of(environment, "PMI_SIZE"));
  OBJ_TRY(job.local_ranks, number_of(environment, "MPI_LOCALNRANKS"));
  job.id = argument_after(proxy, "--control-port");
  if (!job.id.empty()) job.id += " " + argument_after(proxy, "--pgid");
  if (job.id.empty()) job.id = text_of(environment, "I_MPI_HYDRA_UUID");
  job.slot = argument_after(proxy, "--proxy-id");
  return job;
}

// Also for other launchers that set torch.distributed's variables, which may leave some out.
Outcome<Job> torch_job(const Environment& environment, const JobOptions& options, Job job) {
  OBJ_TRY(job.rank, number_of(environment, "RANK"));
  OBJ_TRY(job.ranks, number_of(environment, "WORLD_SIZE"));
  if (environment.contains("LOCAL_WORLD_SIZE")) {
    OBJ_TRY(job.local_ranks, number_of(environment, "LOCAL_WORLD_SIZE"));
  }
  // The run id is "none" unless the user chooses one, so the master's address must tell jobs apart.
  // Hosts may spell that differently, which a coordinator makes harmless.
  job.id.clear();
  if (environment.contains("MASTER_PORT")) {
    job.id = texts_of(environment, {"TORCHELASTIC_RUN_ID", "MASTER_PORT", "WORLD_SIZE"});
    if (options.coordinator_host.empty()) job.id += text_of(environment, "MASTER_ADDR");
  }
  // Each agent counts only the restarts that its own workers have caused.
  job.slot = texts_of(environment, {"GROUP_RANK", "TORCHELASTIC_RESTART_COUNT"});
  return job;
}

// Flux does not say how many of the tasks are on this host.
Outcome<Job> flux_job(const Environment& environment, Job job) {
  OBJ_TRY(job.rank, number_of(environment, "FLUX_TASK_RANK"));
  OBJ_TRY(job.ranks, number_of(environment, "FLUX_JOB_SIZE"));
  const uint32_t hosts = number_of(environment, "FLUX_JOB_NNODES").value_or(0);
  if (hosts == 1) job.local_ranks = job.ranks;
  if (hosts > 1) job.ranks_per_host = job.ranks / hosts;
  // A job id is unique only in its instance, which may be a job of Flux or of Slurm.
  job.id = texts_of(environment, {"FLUX_JOB_ID", "FLUX_JOB_ID_PATH", "SLURM_JOB_ID"});
  return job;
}

Outcome<Job> pals_job(const Environment& environment, const JobOptions& options, Job job) {
  OBJ_TRY(job.rank, number_of(environment, "PALS_RANKID"));
  if (options.ranks.empty()) {
    if (!environment.contains("PMI_SIZE")) {
      return std::unexpected(
          "PALS does not say how many ranks the job has, since PMI_SIZE is not set; give mpiexec's "
          "-n to objrun as --ranks");
    }
    OBJ_TRY(job.ranks, number_of(environment, "PMI_SIZE"));
  }
  for (const char* name : {"PMI_LOCAL_SIZE", "PALS_LOCAL_SIZE"}) {
    if (!environment.contains(name)) continue;
    OBJ_TRY(job.local_ranks, number_of(environment, name));
  }
  job.id = text_of(environment, "PALS_APID");
  job.slot = text_of(environment, "PALS_NODEID");
  return job;
}

Outcome<Job> slurm_job(const Environment& environment, Job job) {
  OBJ_TRY(job.rank, number_of(environment, "SLURM_PROCID"));
  OBJ_TRY(job.ranks, number_of(environment, "SLURM_STEP_NUM_TASKS"));
  OBJ_TRY(size_t node, number_of(environment, "SLURM_NODEID"));
  OBJ_TRY(job.hosts, expand_host_list(text_of(environment, "SLURM_STEP_NODELIST")));
  // A heterogeneous step numbers its nodes by component, but sorts its lists by name.
  const std::string name = text_of(environment, "SLURMD_NODENAME");
  if (const auto listed = std::ranges::find(job.hosts, name); listed != job.hosts.end()) {
    node = static_cast<size_t>(listed - job.hosts.begin());
  }
  job.local_ranks = tasks_on_node(text_of(environment, "SLURM_STEP_TASKS_PER_NODE"), node);
  if (const std::string tasks = text_of(environment, "SLURM_GTIDS"); !tasks.empty()) {
    job.local_ranks = static_cast<uint32_t>(obj::split_list(tasks).size());
  }
  job.id = texts_of(environment,
                    {"SLURM_CLUSTER_NAME", "SLURM_JOB_ID", "SLURM_RESTART_COUNT", "SLURM_STEP_ID"});
  if (node < job.hosts.size()) job.host = short_host_name(job.hosts[node]);
  if (!name.empty()) job.host = short_host_name(name);
  return job;
}

// For a process that no known launcher has started, or a scheduler as its only task: another
// launcher may be in between. A store for each of its ranks would look like success, until the
// first get of another rank's object.
Outcome<Job> job_of_other_launcher(const Environment& environment, const JobOptions& options,
                                   Job job) {
  if (environment.contains("RANK") && count_of(environment, "WORLD_SIZE") > 1) {
    job.launcher = LauncherKind::kOther;
    job.hosts.clear();
    return torch_job(environment, options, job);
  }
  for (const auto& [rank, size] : kOtherLaunchers) {
    if (!environment.contains(rank)) continue;
    // A scheduler sets some of these for its only task, too.
    const bool is_alone = environment.contains(size) ? count_of(environment, size) == 1
                                                     : job.launcher != LauncherKind::kNone;
    if (is_alone && count_of(environment, rank) == 0) continue;
    return std::unexpected("an unknown launcher has set " + std::string(rank) +
                           "; describe its job with --job NAME --rank " + rank + " --ranks " +
                           (environment.contains(size) ? size : "N") +
                           ", or give --ranks 1 for a store of this process's own");
  }
  return job;
}

// Another launcher may be inside a job of one rank, unless its variables come from outside.
Outcome<Job> check_only_rank(const Environment& environment, const Environment& outer, Job job) {
  using Launchers = std::span<const std::pair<const char*, const char*>>;
  for (const auto launchers : {Launchers(kKnownLaunchers), Launchers(kOtherLaunchers)}) {
    for (const auto& [rank, size] : launchers) {
      if (!environment.contains(rank) || count_of(environment, size) <= 1) continue;
      if (is_inherited(environment, outer, size)) continue;
      return std::unexpected(std::string("one launcher has started a single rank, but ") + size +
                             " names several; describe that job with --job NAME --rank " + rank +
                             " --ranks " + size +
                             ", or give --ranks 1 for a store of this process's own");
    }
  }
  return job;
}

Outcome<Job> job_of_launcher(const Environment& environment,
                             const std::vector<std::string>& launcher_command,
                             const JobOptions& options, Job job) {
  switch (job.launcher) {
    case LauncherKind::kTorchrun: return torch_job(environment, options, job);
    case LauncherKind::kOpenMpi: return open_mpi_job(environment, job);
    case LauncherKind::kHydra: return hydra_job(environment, launcher_command, job);
    case LauncherKind::kPals: return pals_job(environment, options, job);
    case LauncherKind::kFlux: {
      OBJ_TRY(job, flux_job(environment, job));
      break;
    }
    case LauncherKind::kSlurm: {
      OBJ_TRY(job, slurm_job(environment, job));
      break;
    }
    case LauncherKind::kNone:
    case LauncherKind::kOther: break;
  }
  return job.ranks == 1 ? job_of_other_launcher(environment, options, job) : job;
}

// The number that an option gives, itself or through a variable.
Outcome<uint32_t> option_number(const Environment& environment, const std::string& flag,
                                const std::string& text, uint32_t otherwise) {
  if (text.empty()) return otherwise;
  if (environment.contains(text)) return number_of(environment, text);
  const auto number = obj::parse_count(text);
  if (number && *number <= INT32_MAX) return static_cast<uint32_t>(*number);
  return std::unexpected(flag + " takes a number or the name of a variable that is set, not '" +
                         text + "'");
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

LauncherKind launcher_kind(const Environment& environment, const Environment& outer) {
  const auto step = obj::parse_count(text_of(environment, "SLURM_STEP_ID"));
  const bool is_step = step && *step < kFirstSpecialStep;
  for (const auto& [kind, mark] : kLauncherMarks) {
    if (!environment.contains(mark) || (kind == LauncherKind::kSlurm && !is_step)) continue;
    if (is_inherited(environment, outer, mark)) continue;
    if (kind == LauncherKind::kTorchrun && !environment.contains("RANK")) continue;
    // On Cray systems srun imitates a part of PALS.
    if (kind == LauncherKind::kPals && is_step && !environment.contains("PALS_LOCAL_SIZE"))
      continue;
    return kind;
  }
  return LauncherKind::kNone;
}

Environment launcher_marks(const Environment& environment) {
  Environment marks;
  for (LauncherKind next{}; (next = launcher_kind(environment, marks)) != LauncherKind::kNone;) {
    for (const auto& [kind, mark] : kLauncherMarks) {
      if (kind == next) marks[mark] = text_of(environment, mark);
    }
  }
  return marks;
}

Environment without_outer_launchers(Environment environment) {
  const auto is_slurms = [](std::string_view name) { return name.starts_with("SLURM_"); };
  // srun sets PMI's variables itself, and on Cray systems some of those of PALS.
  for (const auto& [kind, mark] : kLauncherMarks) {
    if (!is_slurms(mark) && kind != LauncherKind::kPals) environment.erase(mark);
  }
  for (const auto& [rank, size] : kKnownLaunchers) {
    if (!is_slurms(rank)) environment.erase(rank);
  }
  environment.erase("PALS_LOCAL_SIZE");
  return environment;
}

Outcome<Job> identify_job(const Environment& environment, const std::string& host_name,
                          const std::vector<std::string>& launcher_command,
                          const JobOptions& options, const Environment& outer) {
  Job job;
  job.host = short_host_name(host_name);
  OBJ_TRY(const uint32_t given_ranks, option_number(environment, "--ranks", options.ranks, 0));
  if (!options.rank.empty()) {
    job.launcher = LauncherKind::kOther;
  } else if (given_ranks != 1) {
    job.launcher = launcher_kind(environment, outer);
    OBJ_TRY(job, job_of_launcher(environment, launcher_command, options, job));
    if (job.ranks == 1 && given_ranks == 0 && job.launcher != LauncherKind::kNone) {
      OBJ_TRY(job, check_only_rank(environment, outer, job));
    }
    if (job.launcher == LauncherKind::kNone && given_ranks > 1) {
      return std::unexpected("no known launcher says which rank this is; give --rank");
    }
  }
  if (!options.ranks.empty()) job.ranks = given_ranks;
  OBJ_TRY(job.rank, option_number(environment, "--rank", options.rank, job.rank));
  OBJ_TRY(job.local_ranks,
          option_number(environment, "--local-ranks", options.local_ranks, job.local_ranks));
  if (job.rank >= job.ranks || job.local_ranks == 0 || job.local_ranks > job.ranks) {
    const bool has_options = !(options.ranks + options.local_ranks).empty();
    return std::unexpected(std::string(has_options ? "the options" : "the launcher's variables") +
                           " contradict each other: rank " + std::to_string(job.rank) + " of " +
                           std::to_string(job.ranks) + ", with " + std::to_string(job.local_ranks) +
                           " on this host; ranks count from 0");
  }
  if (job.id.empty() && !options.coordinator_port.empty()) {
    job.id = "coordinator " + options.coordinator_port + " " + std::to_string(job.ranks);
  }
  job.slot += options.coordinator_host;
  // The one task of a step may be a shell, in which each objrun is a job of its own.
  if (job.ranks == 1) job.id.clear();
  return job;
}

bool launches_part_of_job(const std::vector<std::string>& command, const Environment& environment) {
  // A word may be a shell's whole command.
  std::string text;
  for (const std::string& word : command) text += word + " ";
  std::ranges::replace(text, '=', ' ');
  std::istringstream words(text);
  bool is_launcher = false;
  std::string hosts = text_of(environment, "PET_NNODES");  // torchrun's default for --nnodes
  for (std::string word; words >> word;) {
    is_launcher |= std::ranges::count(kAgentPrograms, word.substr(word.rfind('/') + 1)) > 0;
    std::ranges::replace(word, '_', '-');
    if (is_launcher && std::ranges::count(kHostCountFlags, word) > 0) words >> hosts;
  }
  // An elastic job has MINIMUM:MAXIMUM hosts.
  return is_launcher && obj::parse_count(hosts.substr(hosts.find(':') + 1)).value_or(1) > 1;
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
