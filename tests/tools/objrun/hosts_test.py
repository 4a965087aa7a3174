# SPDX-License-Identifier: Apache-2.0
"""objrun and the examples under Open MPI's mpirun, on hosts that are namespaces of this test."""
import os
import signal

import jobs
from jobs import EXAMPLES, SMALL
from support import wait_until

ANALYSIS = jobs.SOURCE / "examples/mpi/analysis.py"
# The example, but its reader joins and then takes no step until the file "go" exists.
HELD_ANALYSIS = f"""import os, runpy, time, objd
def held(reader):
    while not os.path.exists("go"):
        time.sleep(0.03)
    while step := reader.next():
        open("reading", "w").close()
        yield step
objd.StreamReader.__iter__ = held
runpy.run_path("{ANALYSIS}", run_name="__main__")
"""


class OpenMpi(jobs.SeveralHosts, jobs.JobTest):
    launch = "mpirun --host host1:2,host2:2 -n 4"
    lingers = False
    hosts_option = ""

    def setUp(self):
        super().setUp()
        self.env.update(OMPI_MCA_plm_rsh_agent="/run/bin/on", OMPI_MCA_plm_rsh_no_tree_spawn="1",
                        OMPI_MCA_oob_tcp_if_include="10.1.0.0/16", OMPI_MCA_btl="self,tcp",
                        OMPI_MCA_btl_tcp_if_include="10.1.0.0/16", OMPI_MCA_rtc="^hwloc",
                        PRTE_MCA_plm_ssh_agent="/run/bin/on", PRTE_MCA_plm_ssh_no_tree_spawn="1",
                        PRTE_MCA_prte_if_include="10.1.0.0/16")

    def test_the_broadcast_reaches_three_hosts(self):
        output = self.run_job(
            f"mpirun --host host1:2,host2,host3 -n 4 objrun {SMALL} {EXAMPLES}/broadcast 8")
        self.assertIn("4 of 4 ranks", output)
        self.expect_clean_now()

    def test_the_shuffle_is_twice_as_large_as_all_memory(self):
        output = self.run_job(f"{self.launch} objrun {SMALL} --spill spill {EXAMPLES}/shuffle 4")
        self.assertIn("64 of 64 blocks", output)
        self.expect_clean_now()

    def test_neighbours_exchange_their_edges_by_waiting_tickets(self):
        output = self.run_job(f"{self.launch} objrun {SMALL} {EXAMPLES}/neighbours 70")
        self.assertIn("560 of 560 edges", output)
        self.expect_clean_now()

    def start_simulation(self, steps):
        return self.start(f"{self.launch} objrun {SMALL} --job heat {EXAMPLES}/simulation {steps}")

    def start_analysis(self, launch, program):
        self.prepare_python()
        (self.folder / "held.py").write_text(HELD_ANALYSIS)
        return self.start(f"{launch} objrun {SMALL} --join heat python3 -m mpi4py {program}")

    def test_the_guide_to_streams_works_on_two_hosts(self):
        (self.folder / "bin/mpirun").rename(self.folder / "bin/plain-mpirun")
        self.add_command("mpirun", "plain-mpirun --host host1:2,host2:2")
        self.add_command("objrun", f"{jobs.BUILD}/tools/objrun/objrun {SMALL} "
                                   "--set log_file=$HOME/$(hostname).log")
        self.run_streams_guide()
        self.assertEqual({log.stem for log in self.folder.glob("*.log")}, {"host1", "host2"})

    def test_the_analysis_starts_first_on_a_host_outside_the_job(self):
        analysis = self.start_analysis("on host3", ANALYSIS)
        wait_until(lambda: self.pids("objrun"))
        self.finish(self.start_simulation(10))
        self.finish(analysis)
        self.expect_picture(10)
        self.await_clean()

    def test_the_simulation_starts_first_and_ends_before_a_step_is_read(self):
        simulation = self.start_simulation(3)
        wait_until(lambda: len(self.pids("simulation")) == 4)
        analysis = self.start_analysis("mpirun --host host3:3,host2:2 -n 5", "held.py")
        self.finish(simulation)
        self.touch("go")
        self.finish(analysis)
        self.expect_picture(3)
        self.await_clean()

    def test_the_analysis_fails_when_the_simulation_is_killed(self):
        simulation = self.start_simulation(1000000)
        analysis = self.start_analysis("mpirun --host host3:2 -n 2", "held.py")
        self.touch("go")
        wait_until(lambda: (self.folder / "reading").exists() or analysis.poll() is not None)
        if analysis.poll() is not None:
            self.fail(analysis.stdout.read())
        os.kill(self.pids("simulation")[0], signal.SIGKILL)
        self.finish(simulation, None)
        self.assertIn("LostError", self.finish(analysis, None))
        self.await_clean()

    def test_hosts_that_share_no_folder_name_each_other(self):
        # Open MPI 4.1 can hang in its abort if ranks of two hosts fail at the same moment.
        script = self.script(f"""timeout=$((rank < 2 ? 2 : 60))
            exec objrun {SMALL} --timeout $timeout --rendezvous "$(hostname)" true""")
        output = self.run_job(f"{self.launch} {script}", 125)
        self.assertRegex(
            output, r"host host(\d) did not arrive within 2 s; only host host(?!\1)")
        self.assertIn("--rendezvous", output)
        self.await_clean()

    def test_a_network_that_leads_nowhere_is_named(self):
        # The host that comes second knows why. It waits less, so that it is the one to report.
        script = self.script(f"""timeout=60
            if [ $rank -ge 2 ]; then await listens; timeout=1; fi
            exec objrun {SMALL} --timeout $timeout --interface 172.17.0.0/16 true""")
        job = self.start(f"{self.launch} {script}")
        wait_until(lambda: self.pids("objd"))
        self.touch("listens")
        self.assertRegex(self.finish(job, 125),
                         r"cannot reach host host1 at 172.17.0.1 .*--interface")
        self.await_clean()

    def test_a_daemon_that_cannot_start_fails_all_hosts(self):
        script = self.script(f"""mkdir -p host1
            exec objrun {SMALL} --set "spill_directory=$PWD/$(hostname)" touch ran""")
        self.assertRegex(self.run_job(f"{self.launch} {script}", 125),
                         r"host host2: objd ended.*\n.*spill directory")
        self.assertFalse((self.folder / "ran").exists())
        self.await_clean()

    def test_a_stale_entry_is_passed_over(self):
        def rank(number):
            return self.start(f"on host{number + 1} env OMPI_COMM_WORLD_RANK={number} "
                              "OMPI_COMM_WORLD_SIZE=2 OMPI_COMM_WORLD_LOCAL_SIZE=1 "
                              f"PMIX_NAMESPACE=same objrun {SMALL} {script}")

        script = self.script("put r$rank x; get r0; get r1")
        rank(0)
        wait_until(lambda: self.pids("objd"))
        for number in (signal.SIGSTOP, signal.SIGKILL):
            self.kill(None, number)
        self.await_no_processes()
        self.assertTrue(list(self.folder.glob(".cache/objrun-*/*")))
        for job in (rank(1), rank(0)):
            self.assertEqual(self.finish(job), "x\nx\n")
        self.expect_clean_now()

    def test_the_job_ends_after_either_hosts_supervisor_is_killed(self):
        for victim in (0, 1):
            script = self.script(f"touch ready{victim}$rank; await go{victim}")
            job = self.start(f"{self.launch} objrun {SMALL} {script}")
            self.await_files(*(f"ready{victim}{rank}" for rank in range(4)))
            os.kill(sorted(self.pids("objrun-host"))[victim], signal.SIGKILL)
            wait_until(lambda: len(self.pids("objd")) == 1)
            self.touch(f"go{victim}")
            self.finish(job)
            self.await_clean()


if __name__ == "__main__":
    jobs.main(needs=["mpirun"], needs_hosts=True)
