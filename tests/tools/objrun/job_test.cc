// SPDX-License-Identifier: Apache-2.0
// The job's identity and shape, from environments as the launchers make them.
#include "tools/objrun/job.hh"

#include <gmock/gmock.h>

namespace objrun::job_test {

using testing::ElementsAre;

Environment step() {
  return {{"SLURM_JOB_ID", "7"},
          {"SLURM_STEP_ID", "0"},
          {"SLURM_PROCID", "6"},
          {"SLURM_NODEID", "3"},
          {"SLURM_STEP_NUM_TASKS", "7"},
          {"SLURM_STEP_TASKS_PER_NODE", "2(x3),1"},
          {"SLURM_STEP_NODELIST", "n[08-11]"}};
}

Outcome<Job> with(Environment environment, const Environment& changes) {
  for (const auto& [name, value] : changes) environment[name] = value;
  return identify_job(environment, "own.example.org", {});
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
