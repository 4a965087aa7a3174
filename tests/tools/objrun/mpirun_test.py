# SPDX-License-Identifier: Apache-2.0
"""objrun under Open MPI's mpirun, on one host."""
import os
import signal

import jobs
from jobs import SMALL
from support import wait_until


class OneHost(jobs.JobTest):
    def waiting_job(self, text=""):
        job = self.start(
            f"mpirun -n 3 objrun {SMALL} {self.script(text + 'touch ready$rank; await never')}")
        self.await_files("ready0", "ready1", "ready2")
        return job

    def test_racing_ranks_share_one_daemon(self):
        output = self.run_job(f"mpirun -n 16 objrun {SMALL} printenv OBJD_SOCKET").split()
        self.assertEqual((len(output), len(set(output))), (16, 1), output)
        self.expect_clean_now()

    def test_a_late_rank_finds_what_an_ended_one_put(self):
        early = self.script("put a early")
        script = self.script(f"""if [ $rank = 1 ]; then objrun {SMALL} {early}; touch ended
            else await ended; objrun {SMALL} {self.script('get a')}; fi""")
        self.assertEqual(self.run_job(f"mpirun -n 2 {script}").strip(), "early")
        self.expect_clean_now()

    def test_a_second_objrun_of_a_script_has_a_new_store(self):
        first = self.script("put r$rank first; if [ $rank = 1 ]; then await ended0; fi")
        second = self.script("put r$rank second; get r0; get r1")
        script = self.script(f"objrun {SMALL} {first}; touch ended$rank; objrun {SMALL} {second}")
        self.assertEqual(self.run_job(f"mpirun -n 2 {script}").split(), ["second"] * 4)

    def test_ranks_without_objrun_do_not_keep_the_daemon(self):
        # Not by "mpirun A : B", at which Open MPI 5.0.7 crashes.
        script = self.script(f"[ $rank = 0 ] || exit 0; exec objrun {SMALL} true")
        self.run_job(f"mpirun -n 2 {script}")
        self.await_clean()

    def test_a_second_objrun_fails_if_a_rank_never_made_the_first(self):
        script = self.script("[ $rank = 0 ] || exit 0\n"
                             f"objrun {SMALL} --timeout 2 true; objrun {SMALL} true")
        self.assertIn("only 1 of 2 ranks here made the previous call",
                      self.run_job(f"mpirun -n 2 {script}", 125))
        self.await_clean()

    def test_two_jobs_do_not_meet(self):
        script = self.script('put r$rank "$1"; touch "$1$rank"; await a0; await b0; get r0; get r1')
        started = {name: self.start(f"mpirun -n 2 objrun {SMALL} {script} {name}")
                   for name in "ab"}
        for name, job in started.items():
            self.assertEqual(self.finish(job).split(), [name] * 4)
        self.expect_clean_now()

    def test_a_failing_rank_ends_the_job_with_its_status(self):
        script = self.script("if [ $rank = 1 ]; then exit 9; fi; await never")
        self.run_job(f"mpirun -n 3 objrun {SMALL} {script}", 9)
        self.await_clean()

    def test_the_daemon_is_not_bound_to_a_ranks_core(self):
        job = self.start(
            f"mpirun -n 1 --bind-to hwthread objrun {SMALL} {self.script('touch up; await never')}")
        self.await_files("up")
        self.assertEqual(os.sched_getaffinity(self.pids("objd")[0]), os.sched_getaffinity(job.pid))

    def test_no_daemon_stays_when_the_wrappers_are_killed(self):
        self.waiting_job()
        self.kill("objrun")
        self.await_clean()

    def test_no_daemon_stays_when_the_programs_are_killed(self):
        job = self.waiting_job()
        self.kill("script1")
        self.finish(job, 137)
        self.await_clean()

    def test_no_daemon_stays_when_mpirun_is_killed_and_ranks_ignore_sigterm(self):
        self.waiting_job("trap '' TERM HUP; exec > /dev/null 2>&1; ").kill()
        self.await_clean()

    def test_no_daemon_stays_when_all_others_are_killed_at_once(self):
        self.waiting_job()
        victims = ("objrun-host", "objrun", "mpirun", "script1")
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for name in victims:
                self.kill(name, number)
        wait_until(lambda: not self.pids())


if __name__ == "__main__":
    jobs.main(needs=["mpirun"])
