# SPDX-License-Identifier: Apache-2.0
"""objrun without a launcher: the program behaves as if it had been started directly."""
import json
import os
import pathlib
import pty
import select
import signal
import subprocess
import sys
import time

import jobs
from jobs import SMALL
from support import wait_until

# Counts real-time signals, which the kernel queues and never merges.
COUNTER = """import signal, pathlib
wanted = {signal.SIGRTMIN, signal.SIGRTMIN + 1}
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
pathlib.Path("ready").touch()
count = 0
while signal.sigwait(wanted) == signal.SIGRTMIN:
    count += 1
print("count", count)
"""


class Alone(jobs.JobTest):
    def status(self, options):
        return json.loads(self.run_job(f"objrun {options} objctl status --json"))

    def waiting_job(self, options=""):
        job = self.start(f"objrun {SMALL} {options} {self.script('touch ready; await go')}")
        self.await_files("ready")
        return job

    def test_input_output_and_status_pass_through(self):
        script = self.script('put a "$(cat)"; get a; echo "$1"; exit 7')
        job = self.start(f"objrun {SMALL} {script} --memory", stdin=subprocess.PIPE)
        self.assertEqual(self.finish(job, 7, "typed"), "typed\n--memory\n")
        self.expect_clean_now()

    def test_the_state_is_the_jobs_own(self):
        self.env["STATE_DIRECTORY"] = str(self.folder)  # as in a service that starts jobs
        folder = self.status(SMALL)["config"]["state_directory"]["value"]
        self.assertRegex(folder, f"^{self.folder}/objrun-.*/state$")
        self.assertEqual([each.name for each in self.folder.iterdir()], ["bin"])

    def test_the_state_lasts_as_long_as_the_users_storage(self):
        for name, option, place in ("own", "", ""), ("shared", "?shared=true", "state-1"):
            with self.subTest(name):
                disk = self.folder / name
                disk.mkdir()
                options = (f"{SMALL} --set local_fs_capacity_threshold=1 "
                           f"--set 'spill_directory={disk}{option}'")
                self.run_job(f"objrun {options} " + str(self.script(
                    "objctl scope create models --lasting --quota 7M; "
                    "echo data | objctl put - --name a --scope models --durable")))
                self.assertEqual(self.status(options)["config"]["state_directory"]["value"],
                                 str(disk / place))
                self.assertEqual(self.run_job(f"objrun {options} {self.script('get a')}"), "data\n")

    def test_descriptors_and_signal_state_are_inherited_unchanged(self):
        (self.folder / "show").write_text(
            "ls /proc/$$/fd; exec grep -E 'Sig(Blk|Ign)' /proc/self/status")
        setup = "env --ignore-signal=HUP --ignore-signal=CHLD --block-signal=USR1"
        for command in ("bash show <&- 7< show", "grep -E 'Sig(Blk|Ign)' /proc/self/status"):
            self.assertEqual(self.run_job(f"{setup} objrun {SMALL} {command}"),
                             self.run_job(f"{setup} {command}"))

    def test_death_by_a_signal_is_passed_on(self):
        for name in ("SEGV", "KILL"):
            self.run_job(f"objrun {SMALL} sh -c 'ulimit -c 0; kill -{name} $$'",
                         -signal.Signals["SIG" + name])
        self.expect_clean_now()

    def test_each_signal_arrives_once(self):
        (self.folder / "counter.py").write_text(COUNTER)
        job = self.start(f"objrun {SMALL} {sys.executable} counter.py")
        self.await_files("ready")
        wait_until(lambda: self.pids("signal-witness"))
        os.killpg(job.pid, signal.SIGRTMIN)
        os.kill(job.pid, signal.SIGRTMIN)
        os.kill(job.pid, signal.SIGRTMIN + 1)
        self.assertEqual(self.finish(job), "count 2\n")

    def test_a_terminal_reads_stops_and_interrupts(self):
        pid, terminal = pty.fork()
        if pid == 0:
            os.chdir(self.folder)
            os.execvpe("bash", ["bash", "--norc", "--noediting", "-i"], self.env)
        self.addCleanup(os.waitpid, pid, 0)
        self.addCleanup(os.close, terminal)

        def type_and_expect(typed, expected):
            os.write(terminal, typed.encode())
            shown = b""
            while expected.encode() not in shown:
                self.assertTrue(select.select([terminal], [], [], jobs.DEADLINE_S)[0], shown)
                shown += os.read(terminal, 4096)

        type_and_expect(f"objrun {SMALL} sed s/in/out/\nin1\n", "out1")
        type_and_expect("\x1a", "Stopped")
        type_and_expect("fg; echo status $?\nin2\n", "out2")
        os.write(terminal, b"\x03")
        self.await_clean()
        type_and_expect("echo status $?\n", "status 130")

    def test_a_command_typed_in_the_shell_of_a_slurm_step_is_a_job_of_its_own(self):
        self.env.update(SLURM_STEP_ID="0", SLURM_PROCID="0", SLURM_STEP_NUM_TASKS="4",
                        SLURM_NODEID="0", SLURM_STEP_NODELIST="n1", SLURM_STEP_TASKS_PER_NODE="4",
                        PMIX_RANK="0")
        command = f"objrun {SMALL} --timeout 2 {self.script('echo ranks=$OBJRUN_RANKS; exit 1')}"
        self.assertIn("ranks=1", self.run_in_terminal(f"bash --norc -ic '{command}; true'"))
        self.assertIn("ranks=4", self.run_in_terminal(f"{command}; true"))

    def test_killing_objrun_ends_the_program_and_the_daemon(self):
        self.waiting_job("--spill spill").kill()
        wait_until(lambda: not self.pids())
        self.assertEqual(self.leftovers(), [])

    def test_the_program_outlives_a_killed_supervisor_or_daemon(self):
        for victim, message in (("objrun-host", "supervisor has ended"),
                                ("objd", "objd was killed by signal 9")):
            job = self.waiting_job("--spill spill")
            self.kill(victim)
            self.assertIn(message, job.stdout.readline())
            wait_until(lambda: not self.pids("objd"))
            self.touch("go")
            self.finish(job)
            self.expect_clean_now()
            for name in ("ready", "go"):
                (self.folder / name).unlink()

    def test_the_store_ignores_signals_that_slurm_sends_to_a_whole_step(self):
        job = self.start(f"objrun {SMALL} {self.script('put a b; touch ready; await go; get a')}")
        self.await_files("ready")
        for name in ("objd", "objrun-host"):
            for number in (signal.SIGUSR1, signal.SIGINT, signal.SIGTERM):
                self.kill(name, number)
        time.sleep(0.5)  # a store that obeys them has ended by now
        self.touch("go")
        self.assertEqual(self.finish(job), "b\n")

    def test_the_next_job_removes_what_a_killed_one_left(self):
        self.waiting_job("--spill spill")
        self.kill(None, signal.SIGSTOP)
        self.kill(None)
        self.await_no_processes()
        self.assertTrue(self.leftovers())
        self.run_job(f"objrun {SMALL} --spill spill true")
        self.expect_clean_now()

    def test_a_long_tmpdir_does_not_break_the_socket(self):
        self.env["TMPDIR"] = str(self.folder / ("long" * 30))
        self.assertEqual(self.run_job(f"objrun {SMALL} {self.script('put a b; get a')}"), "b\n")

    def test_the_arena_respects_the_jobs_limit(self):
        limited = self.run_job("sh -c 'ulimit -m 204800; objrun objctl status --json'")
        self.assertEqual(json.loads(limited)["arena"]["capacity_bytes"], 60 << 20)
        self.env["SLURM_MEM_PER_NODE"] = "100"
        self.assertEqual(self.status("")["arena"]["capacity_bytes"], 30 << 20)
        self.assertIn("does not fit into the 100 MiB", self.run_job("objrun --memory 1G true", 125))

    def test_errors_name_their_cause(self):
        self.touch("plain")
        for command, status, message in (
                (f"{SMALL} ./none", 127, "cannot run './none'"),
                (f"{SMALL} ./plain", 126, "Permission denied"),
                (f"{SMALL} --set huge_pages=x true", 125, "huge_pages = 'x'"),
                (f"{SMALL} --set pol_us=1 true", 125, "--poll-us"),
                (f"{SMALL} --spill plain/x true", 125, "cannot create plain/x"),
                ("--job a --rendezvous plain/x true", 125, "cannot create plain/x: Not a dir"),
                ("--job a --interface none0 true", 125, "none0 matches none of"),
                ("--join a --timeout 1 true", 125, "no job named 'a'")):
            self.assertIn(message, self.run_job(f"objrun {command}", status))
        self.await_clean()

    def test_a_spill_folder_below_a_comma_is_refused(self):
        (self.folder / "a=1,b=2").mkdir()
        self.assertIn("without ',' or '?' in its full path",
                      self.run_job(f"env -C a=1,b=2 objrun {SMALL} --spill spill true", 125))
        self.expect_clean_now()

    def test_objd_is_found_on_path_if_not_beside_objrun(self):
        self.run_job(f"cp {jobs.BUILD}/tools/objrun/objrun .")
        self.env.update(LD_LIBRARY_PATH=f"{jobs.BUILD}/client", PATH=str(self.folder))
        self.assertIn("there is no objd", self.run_job(f"./objrun {SMALL} /bin/true", 125))
        self.env["PATH"] = f"{jobs.BUILD}/tools/objd"
        self.run_job(f"./objrun {SMALL} /bin/true")

    def test_attach_uses_a_running_daemon(self):
        self.env["OBJD_SOCKET"] = str(self.folder / "socket")
        self.assertIn(self.env["OBJD_SOCKET"], self.run_job("objrun --attach true", 125))
        daemon = self.start(
            f"{jobs.BUILD}/tools/objd/objd --config /dev/null --object-store-memory 16M")
        next(line for line in daemon.stdout if "event=ready" in line)
        self.run_job(f"objrun --attach {self.script('put a kept')}")
        self.assertEqual(self.run_job(f"objrun --attach {self.script('get a')}"), "kept\n")

    def test_an_attached_job_holds_a_scope_until_it_is_killed(self):
        self.env["OBJD_SOCKET"] = str(self.folder / "socket")
        daemon = self.start(f"{jobs.BUILD}/tools/objd/objd --config /dev/null "
                            "--object-store-memory 16M --scope-grace-period-s 0")
        next(line for line in daemon.stdout if "event=ready" in line)

        def scopes():
            return json.loads(self.run_job("objctl scopes --json"))["scopes"]

        self.run_job(f"env OBJD_SCOPE= objrun --attach {self.script('put result kept')}")
        job = self.start(f"objrun --attach {self.script('put a b; touch ready; await never')}")
        self.await_files("ready")
        self.run_job(f"objrun --attach {self.script('put other b')}")
        wait_until(lambda: [(each["members"], each["objects"]) for each in scopes()] == [(1, 1)])
        self.run_job("objctl contains name:a")
        job.kill()
        wait_until(lambda: not scopes() and not self.pids("objrun-scope"))
        self.run_job("objctl contains name:a", 1)
        self.run_job("objctl contains name:result")

    def test_the_scope_of_a_job_with_its_own_store_needs_no_member(self):
        script = self.script("put a b; objctl scopes --json")
        listed = json.loads(self.run_job(f"objrun {SMALL} --set scope_grace_period_s=0 {script}"))
        self.assertEqual([(each["name"], each["state"], each["objects"])
                          for each in listed["scopes"]], [("job", "lasting", 1)])

    def test_a_guest_keeps_the_store_after_the_job(self):
        guest = self.start(f"objrun --join a {self.script('touch joined; await later; get a')}")
        self.run_job(
            f"objrun {SMALL} --job a --interface lo {self.script('put a kept; await joined')}")
        self.touch("later")
        self.assertEqual(self.finish(guest), "kept\n")
        self.expect_clean_now()

    def test_a_named_job_on_one_host_needs_no_home(self):
        self.touch("plain")
        script = self.script(f"put a kept; objrun --join a {self.script('get a')}")
        for home in ("-u HOME", "HOME=plain"):
            self.assertEqual(self.run_job(f"env {home} objrun {SMALL} --job a {script}"), "kept\n")
        self.expect_clean_now()

    def test_a_name_in_use_is_refused(self):
        self.waiting_job("--job a --interface lo")
        self.assertIn("already runs",
                      self.run_job(f"objrun {SMALL} --job a --interface lo true", 125))

    def test_the_secret_is_fresh_and_private(self):
        secrets = set()
        for name in ("a", "b"):
            self.waiting_job(f"--job {name} --interface lo --set log_level=debug")
            (self.folder / "ready").unlink()
        for path in self.folder.glob("objrun-*/secret"):
            secrets.add(path.read_bytes())
        self.assertEqual([len(secret) for secret in secrets], [64, 64])
        shown = [pathlib.Path(f"/proc/{pid}/{name}") for pid in self.pids("objd", "objrun",
                                                                          "objrun-host")
                 for name in ("cmdline", "environ")]
        for path in [*shown, *self.folder.glob("objrun-*/objd.log")]:
            self.assertFalse(any(secret in path.read_bytes() for secret in secrets), path)
        private = [path for path in self.leftovers() if path.match("secret") or path.match("job-*")]
        self.assertEqual(len(private), 4)
        for path in private:
            self.assertEqual(path.stat().st_mode & 0o777, 0o600, path)
            self.assertEqual(path.parent.stat().st_mode & 0o777, 0o700, path)


if __name__ == "__main__":
    jobs.main()
