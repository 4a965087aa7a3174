# SPDX-License-Identifier: Apache-2.0
"""objrun with the variables of torchrun, Intel MPI, PALS and Flux, and with options instead.

No launcher runs: the tests start the ranks, on hosts that are namespaces of this test.
"""
import json
import os
import shlex

import jobs
from jobs import SMALL
from support import wait_until

HOSTS = ("host1", "host2", "host2")  # of ranks 0 to 2
SECRET = "OBJRUN_SECRET=0123456789abcdef"
EXCHANGE = 'put r$rank "$(hostname)"; echo $(get r0) $(get r1) $(get r2) $OBJRUN_RANKS'
EXCHANGED = "host1 host2 host2 3\n"
# Knocks at the coordinator, also with the token that a host of the job sends, and leaves a crowd.
STRANGER = r"""import contextlib, hmac, os, socket, subprocess, sys
token = hmac.digest(os.environ["OBJRUN_SECRET"].encode(), b"token heat", "sha256").hex()
hello = f"hello\t{token}\tstranger\t1\t1\n".encode()
for text in hello, b"OBJGATE1" + bytes(48) + hello, bytes(64), b"GET / HTTP/1.1\r\n\r\n":
    with socket.create_connection(("host1", 7700)) as line, contextlib.suppress(ConnectionError):
        line.sendall(text)
        while answer := line.recv(1000):
            assert b"welcome" not in answer
crowd = [socket.create_connection(("host1", 7700)) for _ in range(300)]
subprocess.run(sys.argv[1:], check=True)"""
ONLY_TASK = ("SLURM_JOB_ID=1 SLURM_STEP_ID=0 SLURM_STEP_NUM_TASKS=1 SLURM_PROCID=0 SLURM_NODEID=0 "
             "SLURM_GTIDS=0 SLURM_STEP_NODELIST=login")
# As `srun --mem-bind=local` starts a task. A container may forbid the call.
BOUND_TO_NODE_0 = """import ctypes, os, sys
nodes = ctypes.byref(ctypes.c_ulong(1))
if ctypes.CDLL("libnuma.so.1").set_mempolicy(2, nodes, ctypes.c_ulong(64)) != 0:
    sys.exit(print("no NUMA"))
os.execvp(sys.argv[1], sys.argv[1:])"""


def torchrun(rank, local):
    return (f"RANK={rank} WORLD_SIZE=3 LOCAL_WORLD_SIZE={local} GROUP_RANK={min(rank, 1)} "
            "MASTER_ADDR=host1 MASTER_PORT=29500 TORCHELASTIC_RUN_ID=none")


def intel_mpi(rank, local):
    return f"PMI_RANK={rank} PMI_SIZE=3 MPI_LOCALNRANKS={local} I_MPI_HYDRA_UUID=4f1c"


def pals(rank, local):
    return (f"PALS_APID=a1 PALS_RANKID={rank} PALS_LOCAL_SIZE={local} PALS_NODEID={min(rank, 1)} "
            f"PMI_RANK={rank} PMI_SIZE=3")


def flux(rank, _):
    return (f"FLUX_JOB_ID=f1 FLUX_TASK_RANK={rank} FLUX_JOB_SIZE=3 FLUX_JOB_NNODES=2 "
            f"PMI_RANK={rank} PMI_SIZE=3")


def heterogeneous_step(rank, _):
    return (f"SLURM_JOB_ID=1 SLURM_STEP_ID=0 SLURM_STEP_NUM_TASKS=3 SLURM_PROCID={rank} "
            f"SLURM_NODEID={1 - min(rank, 1)} SLURMD_NODENAME={HOSTS[rank]} "
            "SLURM_STEP_NODELIST=host1,host2 SLURM_STEP_TASKS_PER_NODE=1,2")


def pod(rank, _):
    """Shares no home folder, but has the same secret file."""
    return f"JOB_COMPLETION_INDEX={rank} HOME=/dev/null"


class Launchers(jobs.JobTest):
    def start_ranks(self, launcher, arguments, variables=""):
        return [self.start(f"on {host} env {launcher(rank, HOSTS.count(host))} {variables} "
                           f"objrun {SMALL} {arguments}") for rank, host in enumerate(HOSTS)]

    def start_pods(self, arguments, variables=""):
        return self.start_ranks(pod, f"--rank JOB_COMPLETION_INDEX --ranks 3 {arguments}",
                                variables)

    def expect_exchange(self, ranks):
        self.assertEqual([self.finish(rank) for rank in ranks], [EXCHANGED] * 3)
        self.await_clean()

    def test_the_ranks_of_each_launcher_share_a_store(self):
        script = self.script(EXCHANGE)
        for launcher in (torchrun, intel_mpi, pals, flux, heterogeneous_step):
            with self.subTest(launcher.__name__):
                # A host that miscounts its ranks would wait for longer than the test does.
                self.expect_exchange(self.start_ranks(launcher, f"--timeout 300 {script}"))

    def test_a_job_that_a_rank_has_submitted_has_the_ranks_of_slurm(self):
        task = self.script('SLURM_TASK_PID=$$ exec "$@"')
        script = self.script(EXCHANGE)
        for outer in torchrun(0, 1), intel_mpi(0, 1), "OMPI_COMM_WORLD_RANK=0":
            with self.subTest(outer):
                self.expect_exchange(
                    self.start_ranks(heterogeneous_step, script, f"{outer} {task}"))

    def test_a_launcher_inside_a_task_of_slurm_is_the_innermost(self):
        task = self.script('export SLURM_TASK_PID=$$; "$@"; exit')
        script = self.script(EXCHANGE)
        self.expect_exchange([
            self.start(f"on {host} env {heterogeneous_step(0, 0)} {task} env "
                       f"{torchrun(rank, HOSTS.count(host))} objrun {SMALL} {script}")
            for rank, host in enumerate(HOSTS)])

    def test_the_daemon_lacks_the_memory_binding_of_its_rank(self):
        policies = self.script("cut -d ' ' -f 2 /proc/$$/numa_maps "
                               "/proc/$(pgrep -x objd)/numa_maps | uniq")
        output = self.run_job(f"env {ONLY_TASK} python3 -c {shlex.quote(BOUND_TO_NODE_0)} "
                              f"objrun {SMALL} --set numa_node=off {policies}")
        self.await_clean()
        if "no NUMA" in output:
            self.skipTest("set_mempolicy is forbidden here")
        self.assertEqual(output.split(), ["bind:0", "default"])

    def test_hosts_meet_at_a_coordinator_and_can_do_so_again_at_once(self):
        objrun = (f"objrun {SMALL} --rank JOB_COMPLETION_INDEX --ranks 3 --coordinator host2:7700 "
                  f"{self.script(EXCHANGE)}")
        script = self.script(f"{objrun}; {objrun}")
        ranks = [self.start(f"on {host} env {pod(rank, 0)} {script}")
                 for rank, host in enumerate(HOSTS)]
        self.assertEqual([self.finish(rank) for rank in ranks], [EXCHANGED * 2] * 3)
        self.await_clean()

    def test_the_coordinators_name_may_resolve_late(self):
        ranks = self.start_pods(f"--coordinator late:7700 {self.script(EXCHANGE)}", SECRET)
        wait_until(lambda: len(self.pids("objrun-host")) == 2)
        with open("/run/hosts", "a") as names:
            names.write("10.1.1.2 late\n")
        self.expect_exchange(ranks)

    def test_a_host_with_another_secret_is_not_admitted(self):
        arguments = f"{SMALL} --ranks 2 --coordinator host1:7700"
        first = self.start(f"on host1 env {SECRET} objrun --rank 0 {arguments} true")
        wait_until(lambda: self.pids("objd"))
        for other in (f"{SECRET}0", ""):
            self.assertIn("OBJRUN_SECRET", self.run_job(
                f"on host2 env {other} objrun --rank 1 --timeout 1 {arguments} true", 125))
        self.run_job(f"on host2 env {SECRET} objrun --rank 1 {arguments} true")
        self.finish(first)
        self.await_clean()

    def test_a_host_with_another_secret_file_is_told_which_one_to_copy(self):
        arguments = f"{SMALL} --ranks 2 --coordinator host1:7700"
        first = self.start(f"on host1 objrun --rank 0 {arguments} true")
        wait_until(lambda: self.pids("objd"))
        second = f"on host2 env XDG_CONFIG_HOME={self.folder}/other objrun --rank 1 {arguments}"
        file = self.folder / "other/objd/secret"
        self.assertIn(f"secret file to {file} ", self.run_job(f"{second} --timeout 1 true", 125))
        file.write_text("too short\n")
        self.assertIn("16 bytes", self.run_job(f"{second} true", 125))
        file.write_text((self.folder / ".config/objd/secret").read_text())
        self.run_job(f"{second} true")
        self.finish(first)
        self.await_clean()

    def test_a_refused_host_keeps_the_reason_when_the_coordinator_gives_up(self):
        arguments = f"{SMALL} --ranks 2 --coordinator host1:7700"
        second = self.start(f"on host2 env {SECRET} objrun --rank 1 --timeout 10 {arguments} true")
        self.run_job(f"on host1 objrun --rank 0 --timeout 2 {arguments} true", 125)
        self.assertIn("the same OBJRUN_SECRET", self.finish(second, 125))
        self.await_clean()

    def test_a_guest_follows_no_rendezvous_entry_of_another_user(self):
        job = self.start(f"on host1 objrun {SMALL} --job heat {self.script('await go')}")
        entry = self.folder / f".cache/objrun-{os.geteuid()}/job-heat"
        wait_until(entry.exists)
        guest = f"on host2 objrun {SMALL} --join heat"
        os.chown(entry, 64001, -1)
        self.assertIn("no job named", self.run_job(f"{guest} --timeout 3 true", 125))
        os.chown(entry, os.geteuid(), -1)
        self.run_job(f"{guest} true")
        self.touch("go")
        self.finish(job)
        self.await_clean()

    def test_strangers_neither_join_nor_keep_a_host_out_and_its_ports_are_closed(self):
        arguments = f"{SMALL} --ranks 2 --coordinator host1:7700 --job heat"
        first = self.start(f"on host1 env {SECRET} objrun --rank 0 {arguments} true")
        wait_until(lambda: self.pids("objd"))
        stranger = self.script(f"/usr/bin/python3 -c {shlex.quote(STRANGER)} "
                               f"objrun --rank 1 {arguments} objctl status --json")
        status = json.loads(self.run_job(f"on host2 env {SECRET} {stranger}"))
        self.assertRegex(status["config"]["secret_file"]["value"], "/objrun-.*/secret$")
        self.finish(first)
        self.await_clean()

    def test_a_guest_joins_through_the_coordinator_with_the_secret(self):
        meeting = "--coordinator host1:7700"
        guest = self.start(f"on host3 env {SECRET} objrun {SMALL} {meeting} --join heat "
                           f"{self.script('get r2; touch joined')}")
        self.expect_exchange(self.start_pods(
            f"{meeting} --job heat {self.script(EXCHANGE + '; await joined')}", SECRET))
        self.assertEqual(self.finish(guest), "host2\n")

    def test_the_coordinators_port_closes_when_a_job_without_a_name_starts(self):
        ranks = self.start_pods("--coordinator host1:7700 "
                                f"{self.script('touch ready$rank; await go; ' + EXCHANGE)}")
        self.await_files("ready0", "ready1", "ready2")
        self.assertEqual(self.run_job("on host1 ss -Hltn sport = :7700"), "")
        self.touch("go")
        self.expect_exchange(ranks)

    def test_a_supervisor_stops_waiting_for_the_coordinator_when_its_ranks_are_gone(self):
        rank = self.start("on host2 objrun --rank 1 --ranks 2 --coordinator host1:7700 "
                          "--timeout 300 true")
        wait_until(lambda: self.pids("objrun-host"))
        rank.kill()
        self.await_clean()

    def test_what_would_give_separate_stores_is_refused(self):
        for command, message in (
                ("MP_CHILD=0 MP_PROCS=2 objrun true", "--rank MP_CHILD --ranks MP_PROCS"),
                ("RANK=0 WORLD_SIZE=2 objrun true", "name it with --job"),
                ("objrun torchrun --nnodes 2 train.py", "--no-python objrun"),
                ("objrun --coordinator host1:7700 true", "give --rank and --ranks"),
                ("objrun --coordinator host1:7700 --join a --timeout 1 true", "objd/secret"),
                ("XDG_CONFIG_HOME=/dev/null objrun --coordinator host1:7700 --ranks 1 true",
                 "needs OBJRUN_SECRET or a secret file"),
                ("OBJRUN_SECRET=a objrun --coordinator host1:7700 --ranks 1 true", "16 characters"),
                ("objrun --coordinator host1:7700 --rank 1 --ranks 2 --timeout 1 true",
                 "coordinator at host1 port 7700 within 1 s: Connection refused")):
            self.assertIn(message, self.run_job(f"env {command}", 125))
        self.assertIn("a store of its own",
                      self.run_job(f"env JOB_COMPLETION_INDEX=0 objrun {SMALL} true"))
        self.assertEqual(self.run_job(f"env RANK=1 WORLD_SIZE=2 objrun {SMALL} --ranks 1 true"), "")

    def start_in_private_tmp(self, arguments):
        (self.folder / "tmp").mkdir(exist_ok=True)
        command = f'mount -t tmpfs none "$TMPDIR"; exec objrun {SMALL} --interface lo {arguments}'
        return self.start(
            f"env TMPDIR={self.folder}/tmp unshare --mount sh -ec {shlex.quote(command)}")

    def test_guests_join_on_the_jobs_host_though_each_has_a_private_tmp(self):
        job = self.start_in_private_tmp(f"--job heat {self.script('put a b; await go')}")
        first = self.start_in_private_tmp(
            f"--join heat {self.script('get a; touch joined; await go')}")
        self.await_files("joined")
        nodes = self.finish(self.start_in_private_tmp("--join heat objctl nodes --json"))
        self.assertEqual(len(json.loads(nodes)["nodes"]), 3)
        self.touch("go")
        self.assertEqual(self.finish(first), "b\n")
        self.finish(job)
        self.await_clean()

    def test_a_rank_that_cannot_see_the_socket_says_so(self):
        arguments = "--job heat --ranks 2 --local-ranks 2"
        first = self.start_in_private_tmp(
            f"{arguments} --rank 0 {self.script('touch ready; await go')}")
        self.await_files("ready")
        self.assertIn("set TMPDIR",
                      self.finish(self.start_in_private_tmp(f"{arguments} --rank 1 true"), 125))
        self.touch("go")
        self.finish(first)
        self.await_clean()


if __name__ == "__main__":
    jobs.main(needs_hosts=True)
