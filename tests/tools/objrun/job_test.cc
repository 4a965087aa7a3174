// SPDX-License-Identifier: Apache-2.0
// The job's identity and shape, from environments as the launchers make them.
#include "tools/objrun/job.hh"

#include <gmock/gmock.h>

namespace objrun::job_test {

using testing::ElementsAre;
using testing::HasSubstr;

Environment step() {
  return {{"SLURM_JOB_ID", "7"},
          {"SLURM_STEP_ID", "0"},
          {"SLURM_PROCID", "6"},
          {"SLURM_NODEID", "3"},
          {"SLURM_STEP_NUM_TASKS", "7"},
          {"SLURM_STEP_TASKS_PER_NODE", "2(x3),1"},
          {"SLURM_STEP_NODELIST", "n[08-11]"}};
}

Environment worker() {
  return {{"RANK", "5"},
          {"WORLD_SIZE", "8"},
          {"LOCAL_WORLD_SIZE", "4"},
          {"GROUP_RANK", "1"},
          {"MASTER_ADDR", "n1"},
          {"MASTER_PORT", "29500"},
          {"TORCHELASTIC_RUN_ID", "none"}};
}

Environment only_task() {
  return {{"SLURM_STEP_ID", "0"},        {"SLURM_PROCID", "0"},
          {"SLURM_NODEID", "0"},         {"SLURM_STEP_NUM_TASKS", "1"},
          {"SLURM_STEP_NODELIST", "n1"}, {"SLURM_STEP_TASKS_PER_NODE", "1"}};
}

// "RANK of RANKS, LOCAL_RANKS here", or the error.
std::string shape(const Outcome<Job>& job) {
  if (!job) return job.error();
  return std::to_string(job->rank) + " of " + std::to_string(job->ranks) + ", " +
         std::to_string(job->local_ranks) + " here";
}

Outcome<Job> with(Environment environment, const Environment& changes,
                  const JobOptions& options = {}) {
  for (const auto& [name, value] : changes) environment[name] = value;
  return identify_job(environment, "own.example.org", {}, options);
}

TEST(Job, of_slurm_knows_its_hosts_and_local_ranks) {
  const Job job = with(step(), {}).value();
  EXPECT_EQ(job.host, "n11");
  EXPECT_EQ(job.local_ranks, 1u);
  EXPECT_THAT(job.hosts, ElementsAre("n08", "n09", "n10", "n11"));
  EXPECT_EQ(with(step(), {{"SLURM_NODEID", "2"}})->local_ranks, 2u);
}

TEST(Job, of_slurm_differs_by_step_and_restart_but_not_by_rank) {
  const std::string id = with(step(), {})->id;
  EXPECT_EQ(with(step(), {{"SLURM_PROCID", "0"}, {"SLURM_NODEID", "0"}})->id, id);
  EXPECT_NE(with(step(), {{"SLURM_STEP_ID", "1"}})->id, id);
  EXPECT_NE(with(step(), {{"SLURM_RESTART_COUNT", "1"}})->id, id);
}

TEST(Job, is_alone_in_a_batch_script_and_in_the_shell_of_salloc) {
  EXPECT_EQ(with({{"SLURM_JOB_ID", "7"}, {"SLURM_NTASKS", "8"}}, {})->ranks, 1u);
  EXPECT_EQ(with(step(), {{"SLURM_STEP_ID", "4294967290"}})->ranks, 1u);
}

TEST(Job, of_mpirun_inside_slurm_is_mpiruns) {
  const Job job = with(step(), {{"OMPI_COMM_WORLD_RANK", "1"},
                                {"OMPI_COMM_WORLD_SIZE", "4"},
                                {"OMPI_COMM_WORLD_LOCAL_SIZE", "2"},
                                {"PMIX_NAMESPACE", "5"}})
                      .value();
  EXPECT_EQ(job.ranks, 4u);
  EXPECT_EQ(job.host, "own");
  EXPECT_FALSE(job.ranks_must_linger());
}

TEST(Job, of_hydra_is_named_by_its_control_port) {
  const Environment rank{{"PMI_RANK", "1"}, {"PMI_SIZE", "4"}, {"MPI_LOCALNRANKS", "2"}};
  const auto id = [&](const char* port, const char* proxy) {
    return identify_job(rank, "a", {"proxy", "--control-port", port, "--proxy-id", proxy})->id;
  };
  EXPECT_EQ(id("a:1", "0"), id("a:1", "1"));
  EXPECT_NE(id("a:1", "0"), id("a:2", "0"));
}

TEST(Job, of_intel_mpi_is_named_by_its_uuid) {
  const Environment rank{{"PMI_RANK", "1"}, {"PMI_SIZE", "4"}, {"MPI_LOCALNRANKS", "2"}};
  EXPECT_EQ(with(rank, {{"I_MPI_HYDRA_UUID", "a"}})->id, "a");
}

TEST(Job, of_a_heterogeneous_step_finds_its_own_count) {
  EXPECT_EQ(shape(with(step(), {{"SLURM_NODEID", "0"}, {"SLURMD_NODENAME", "n11"}})),
            "6 of 7, 1 here");
  EXPECT_EQ(shape(with(step(), {{"SLURM_GTIDS", "4,5,6"}})), "6 of 7, 3 here");
}

TEST(Job, of_torchrun_is_torchruns_under_any_other_launcher) {
  const Environment mpirun{{"OMPI_COMM_WORLD_RANK", "1"}};
  for (const Environment& outer : {Environment{}, only_task(), step(), mpirun}) {
    EXPECT_EQ(shape(with(outer, worker())), "5 of 8, 4 here");
  }
  EXPECT_TRUE(with(worker(), {})->ranks_must_linger());
}

TEST(Job, of_torchrun_differs_by_master_but_not_by_an_agents_restarts) {
  const Job job = with(worker(), {}).value();
  EXPECT_NE(with(worker(), {{"MASTER_ADDR", "n2"}})->id, job.id);
  EXPECT_NE(with(worker(), {{"MASTER_PORT", "29501"}})->id, job.id);
  const Job restarted = with(worker(), {{"TORCHELASTIC_RESTART_COUNT", "1"}}).value();
  EXPECT_EQ(restarted.id, job.id);
  EXPECT_NE(restarted.slot, job.slot);
  const JobOptions meeting{.coordinator_host = "n1", .coordinator_port = "7700"};
  EXPECT_EQ(with(worker(), {{"MASTER_ADDR", "localhost"}}, meeting)->id,
            with(worker(), {}, meeting)->id);
}

TEST(Job, takes_rank_and_world_size_unless_a_known_launcher_has_several_ranks) {
  const Environment variables{{"RANK", "2"}, {"WORLD_SIZE", "3"}, {"MASTER_PORT", "1"}};
  EXPECT_EQ(shape(with({}, variables)), "2 of 3, 1 here");
  EXPECT_EQ(shape(with(only_task(), variables)), "2 of 3, 1 here");
  EXPECT_EQ(shape(with(step(), variables)), "6 of 7, 1 here");
  EXPECT_EQ(shape(with({}, {{"WORLD_SIZE", "3"}})), "0 of 1, 1 here");
}

TEST(Job, of_flux_is_fluxs_inside_a_slurm_step) {
  const Environment task{{"FLUX_TASK_RANK", "3"}, {"FLUX_JOB_SIZE", "6"}, {"FLUX_JOB_NNODES", "2"}};
  const Job job = with(step(), task).value();
  EXPECT_EQ(shape(job), "3 of 6, 1 here");
  EXPECT_EQ(job.ranks_per_host, 3u);
  EXPECT_EQ(shape(with(task, {{"FLUX_JOB_NNODES", "1"}})), "3 of 6, 6 here");
  EXPECT_NE(with(task, {{"FLUX_JOB_ID", "a"}})->id, with(task, {{"FLUX_JOB_ID", "b"}})->id);
}

TEST(Job, of_pals_needs_its_size_and_is_not_sruns_imitation) {
  const Environment rank{{"PALS_RANKID", "3"}, {"PALS_LOCAL_SIZE", "2"}, {"PALS_APID", "a"}};
  EXPECT_EQ(shape(with(rank, {{"PMI_SIZE", "4"}})), "3 of 4, 2 here");
  EXPECT_THAT(shape(with(rank, {})), HasSubstr("--ranks"));
  EXPECT_EQ(shape(with(rank, {}, {.ranks = "6"})), "3 of 6, 2 here");
  EXPECT_EQ(with(step(), {{"PALS_RANKID", "6"}})->launcher, LauncherKind::kSlurm);
}

TEST(Job, takes_numbers_and_variables_from_options_before_any_launcher) {
  EXPECT_EQ(shape(with(step(), {{"ME", "2"}}, {.rank = "ME", .ranks = "9", .local_ranks = "3"})),
            "2 of 9, 3 here");
  EXPECT_EQ(shape(with(worker(), {}, {.ranks = "1"})), "0 of 1, 1 here");
  EXPECT_THAT(shape(with({}, {}, {.rank = "ME", .ranks = "2"})), HasSubstr("--rank takes"));
  EXPECT_THAT(shape(with({}, {}, {.rank = "2", .ranks = "2"})), HasSubstr("count from 0"));
  EXPECT_THAT(shape(with({}, {}, {.ranks = "2"})), HasSubstr("give --rank"));
}

TEST(Job, of_an_unknown_launcher_is_refused_also_inside_a_schedulers_only_task) {
  for (const Environment& outer : {Environment{}, only_task()}) {
    EXPECT_THAT(shape(with(outer, {{"HOROVOD_RANK", "0"}, {"HOROVOD_SIZE", "2"}})),
                HasSubstr("--rank HOROVOD_RANK --ranks HOROVOD_SIZE"));
    EXPECT_FALSE(with(outer, {{"PMIX_RANK", "1"}}));
    EXPECT_TRUE(with(outer, {{"PMI_RANK", "0"}, {"PMI_SIZE", "1"}}));
  }
  EXPECT_TRUE(with(only_task(), {{"PMIX_RANK", "0"}}));
  EXPECT_FALSE(with({}, {{"PMIX_RANK", "0"}}));
}

TEST(Job, is_that_of_the_launcher_whose_process_lacks_its_variables) {
  const Environment mpirun{{"OMPI_COMM_WORLD_RANK", "0"},
                           {"OMPI_COMM_WORLD_SIZE", "1"},
                           {"OMPI_COMM_WORLD_LOCAL_SIZE", "1"}};
  const Environment flux{{"FLUX_TASK_RANK", "3"}, {"FLUX_JOB_SIZE", "6"}};
  const auto inside = [](const Environment& outer, Environment inner) {
    inner.insert(outer.begin(), outer.end());
    return shape(identify_job(inner, "own", {}, {}, outer));
  };
  EXPECT_EQ(inside(mpirun, flux), "3 of 6, 1 here");
  EXPECT_EQ(inside(mpirun, step()), "6 of 7, 1 here");
  EXPECT_EQ(inside(flux, mpirun), "0 of 1, 1 here");
  EXPECT_EQ(inside(step(), mpirun), "0 of 1, 1 here");
  // No process tells which of the two is inside.
  EXPECT_THAT(shape(with(mpirun, flux)), HasSubstr("--rank FLUX_TASK_RANK --ranks FLUX_JOB_SIZE"));
  EXPECT_THAT(shape(with(mpirun, {{"RANK", "0"}, {"WORLD_SIZE", "2"}})), HasSubstr("--rank RANK"));
  EXPECT_EQ(shape(with(mpirun, flux, {.ranks = "1"})), "0 of 1, 1 here");
}

TEST(Job, is_only_partly_launched_by_an_agent_for_several_hosts) {
  EXPECT_TRUE(launches_part_of_job({"/bin/torchrun", "--nnodes", "2", "a.py"}, {}));
  EXPECT_TRUE(
      launches_part_of_job({"sh", "-c", "python -m torch.distributed.run --nnodes=1:4"}, {}));
  EXPECT_TRUE(launches_part_of_job({"accelerate", "launch", "--num_machines", "2"}, {}));
  EXPECT_TRUE(launches_part_of_job({"torchrun", "a.py"}, {{"PET_NNODES", "2"}}));
  EXPECT_FALSE(launches_part_of_job({"torchrun", "--nnodes=1", "--nproc-per-node=8"}, {}));
  EXPECT_FALSE(launches_part_of_job({"./app", "--nnodes", "2"}, {}));
}

TEST(Job, is_refused_if_the_launcher_is_unknown_or_inconsistent) {
  EXPECT_FALSE(with({{"PMI_RANK", "0"}, {"PMI_SIZE", "2"}}, {}));
  EXPECT_FALSE(with(step(), {{"SLURM_PROCID", "7"}}));
  EXPECT_FALSE(with(step(), {{"SLURM_NODEID", "4"}}));
  EXPECT_THAT(with(step(), {{"SLURM_PROCID", "x"}}).error(), testing::HasSubstr("SLURM_PROCID"));
}

TEST(HostList, expands_ranges_and_refuses_nonsense) {
  EXPECT_THAT(expand_host_list("a,r[1-2]n[9,10]x").value(),
              ElementsAre("a", "r1n9x", "r1n10x", "r2n9x", "r2n10x"));
  for (const char* bad : {"n[", "n[]", "n[3-1]", "n[a]", "n[0-18446744073709551615]"}) {
    EXPECT_FALSE(expand_host_list(bad)) << bad;
  }
}

}  // namespace objrun::job_test
