# SPDX-License-Identifier: Apache-2.0
"""Jobs that start again: under a stand-in for torchrun's agent, and by name beside a guest.

The agent is a shell that runs the lines which the test sends it. Hosts are namespaces of this test.
"""
import contextlib
import itertools
import json
import os
import select
import signal
import subprocess
import sys

import jobs
from jobs import SMALL
from support import wait_until

SAVE = "echo saved | objctl put --no-progress --replicas 2 --name old$rank - > /dev/null; exit 1"
# Puts and deletes need a directory that leads.
RESUME = """get old0; get old1; name=new$rank.$MASTER_PORT
    echo new | objctl put --no-progress --replicas $WORLD_SIZE --name $name - >/dev/null
    objctl rm name:$name > /dev/null
    while [ $WORLD_SIZE = 2 ] &&
        objctl ls --under-replicated 2>&1 | grep -q -e old -e incomplete; do
        sleep 0.2
    done"""
RESUMED = "saved\nsaved\nstatus 0\n"
# `contains` does not wait, so the records must be there when the program starts.
COUNT = """if objctl contains name:step$rank > /dev/null; then step=$(get step$rank); fi
    step=$((step + 1))
    echo $step | objctl put --no-progress --durable --replace --name step$rank - >/dev/null
    objctl scopes | grep -q '^job .*lasting'; echo $step"""
# The worker that owns the Ref ends first, as that of a data loader may.
REFS = """import os, pickle, signal, sys, time, objd
store = objd.connect()
reading, writing = os.pipe()
if os.fork() == 0:
    os.write(writing, pickle.dumps(batch := store.put_ref(bytes(10 << 20), timeout=60)))
    os._exit(0)
os.close(writing)
batch = pickle.load(open(reading, "rb"))
os.wait()
time.sleep(float(sys.argv[1]))
print(len(batch.get()) >> 20, flush=True)
os.kill(os.getpid(), signal.SIGKILL)
"""
# The old job has only rank 0, which ends. In the new one, rank 1 comes first.
STREAM = """import objd, sys
store = objd.connect()
def write(rank):
    stream = store.stream_writer("field", rank=rank, ranks=2, timeout=60)
    stream.put(sys.argv[1])
    return stream
if sys.argv[1] == "guest":
    with store.stream_reader("field", timeout=60) as stream:
        try:
            step = stream.next()
            print(step.get(0), step.get(1))
        except objd.LostError:
            print("lost")
elif sys.argv[1] == "old":
    write(0).close()
else:
    write(1).abort()
"""


class Restarts(jobs.JobTest):
    options = f"{SMALL} --set node_loss_timeout_s=2"

    def agent(self, host, arguments=""):
        agent = self.start(f"on {host} sh -s {arguments}", stdin=subprocess.PIPE)
        self.addCleanup(agent.stdin.close)
        return agent

    def start_worker(self, agent, text, rank=0, ranks=1, port=1, restarts=0):
        worker = self.script(f"objrun {self.options} {self.script(text)}; exit")
        print(f"RANK={rank} GROUP_RANK={rank} WORLD_SIZE={ranks} LOCAL_WORLD_SIZE=1 "
              f"MASTER_ADDR=login MASTER_PORT={port} TORCHELASTIC_RUN_ID=none "
              f"TORCHELASTIC_RESTART_COUNT={restarts + rank * port} {worker}; "
              "echo status $?; echo end", file=agent.stdin, flush=True)

    def outputs(self, agents):
        return ["".join(itertools.takewhile("end\n".__ne__, agent.stdout)) for agent in agents]

    def attempt(self, agents, text, port=1):
        """The first agent's host arrives first."""
        for rank, agent in enumerate(agents):
            self.start_worker(agent, text, rank, len(agents), port)
            if rank == 0 and len(agents) > 1 and "--coordinator" not in self.options:
                wait_until(lambda: list(self.folder.glob(".cache/objrun-*/*.*")))
                wait_until(lambda: self.pids("objd"))
        return self.outputs(agents)

    def crashed_job(self, *hosts):
        agents = [self.agent(host, "torchrun --nnodes 1:3") for host in hosts]
        self.assertEqual(self.attempt(agents, SAVE), ["status 1\n"] * len(hosts))
        return agents

    def expect_resume(self, agents, port=2):
        self.assertEqual(self.attempt(agents, RESUME, port), [RESUMED] * len(agents))

    def lose(self, host, *names):
        there = map(int, subprocess.check_output(["ip", "netns", "pids", host]).split())
        lost = set(there) & set(self.pids(*names))
        for number, pid in itertools.product((signal.SIGSTOP, signal.SIGKILL), lost):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        for pid in lost:  # pids() omits a process before its parent can see its end
            with contextlib.suppress(ProcessLookupError), open(os.pidfd_open(pid)) as process:
                wait_until(lambda: select.select([process], [], [], 0)[0])

    def end(self, *agents):
        for agent in agents:
            agent.kill()
        self.await_no_processes()

    def test_each_agent_has_its_own_store_until_it_is_killed(self):
        agent, other = self.agent("host1"), self.agent("host1")
        self.attempt([agent], "put a b; kill -9 $PPID")
        for port in (1, 2):
            self.assertEqual(self.attempt([agent], "get a", port), ["b\nstatus 0\n"])
        self.assertIn("status 1", self.attempt([other], "objctl contains name:a")[0])
        self.end(agent, other)
        self.expect_clean_now()

    def test_hosts_restart_alone_or_with_other_ranks(self):
        agents = self.crashed_job("host1", "host2")
        self.start_worker(agents[1], RESUME, 1, 2)
        self.assertEqual(self.outputs(agents[1:]), [RESUMED])
        self.expect_resume(agents[::-1])
        self.end(*agents)
        self.expect_clean_now()

    def test_a_new_host_replaces_one_and_then_outlives_the_first(self):
        first, _ = self.crashed_job("host1", "host2")
        self.lose("host2")
        new = self.agent("host3")
        self.expect_resume([new, first], port=1)
        self.lose("host1")
        self.expect_resume([new])
        self.end(new)

    def test_a_new_host_replaces_the_first(self):
        _, second = self.crashed_job("host1", "host2")
        self.lose("host1")
        new = self.agent("host3")
        self.start_worker(new, RESUME, 0, 2, port=2)
        wait_until(lambda: len(list(self.folder.glob("objrun-*/state/*.decisions"))) == 2)
        self.start_worker(second, RESUME, 1, 2, port=2)
        self.assertEqual(self.outputs([new, second]), [RESUMED] * 2)
        self.end(new, second)

    def test_a_record_that_is_being_replaced_outlives_the_directorys_host(self):
        first, second = self.crashed_job("host1", "host2")
        done = self.folder / "done"
        self.start_worker(first, "sleep 600", 0, 2, port=2)
        self.start_worker(second, f"""step=1
            while echo $step | objctl put --no-progress --timeout 0 --replace --replicas 2 \\
                --name record - > /dev/null 2>&1; do echo $step >> {done}; step=$((step + 1)); done
            exit 1""", 1, 2, port=2)
        wait_until(lambda: done.exists() and len(done.read_text().split()) > 20)
        self.lose("host1")
        self.assertIn("status 1\n", self.outputs([second])[0])
        last = int(done.read_text().split()[-1])
        self.assertIn(self.attempt([second], "get record", port=3)[0],
                      [f"{step}\nstatus 0\n" for step in (last, last + 1)])
        self.end(second)

    def test_a_new_directory_takes_puts_without_a_wait_for_the_lost_host(self):
        self.options = f"{SMALL} --set node_loss_timeout_s=600"
        _, second = self.crashed_job("host1", "host2")
        self.lose("host1")
        put = "echo new | objctl put --timeout 10000 --name new$rank - > /dev/null"
        self.assertEqual(self.attempt([second], put, port=2), ["status 0\n"])
        self.end(second)

    def test_the_job_shrinks_when_the_first_host_falls_silent_and_grows_again(self):
        _, second = self.crashed_job("host1", "host2")
        self.run_job("ip link set to1 down")
        self.addCleanup(subprocess.run, ["ip", "link", "set", "to1", "up"], check=True)
        self.lose("host1")
        self.expect_resume([second])
        new = self.agent("host3")
        self.expect_resume([second, new], port=3)
        self.end(new, second)

    def test_a_job_grows_from_one_host(self):
        first, new = self.agent("host1", "torchrun --nnodes 1:2"), self.agent("host2")
        self.attempt([first], "put old0 saved; put old1 saved")
        self.expect_resume([new, first])
        self.end(new, first)
        self.expect_clean_now()

    def test_killed_daemons_start_again(self):
        agents = self.crashed_job("host1", "host2")
        for port, host in enumerate(("host2", "host1"), 2):
            self.lose(host, "objd")
            self.expect_resume(agents, port)
        self.end(*agents)

    def expect_step(self, agents, step):
        self.assertEqual(self.attempt(agents, COUNT, step), [f"{step}\nstatus 0\n"] * len(agents))

    def test_durable_objects_outlive_the_daemons_of_one_host_but_not_its_job(self):
        self.options += " --spill disk"
        for arguments in "", "torchrun --nnodes 1:2":  # the second runs a directory
            agent = self.agent("host1", arguments)
            for step in 1, 2, 3:
                self.expect_step([agent], step)
                self.lose("host1", "objd")
            self.end(agent)
            self.expect_clean_now()

    def test_durable_objects_outlive_any_daemon_and_the_first_host(self):
        self.options += " --spill disk"
        agents = [self.agent("host1"), self.agent("host2")]
        for step, hosts in enumerate((["host2"], ["host1"], ["host1", "host2"], ["host2"]), 1):
            self.expect_step(agents, step)
            for host in hosts:
                self.lose(host, "objd")
        self.lose("host1")
        self.assertEqual(self.attempt(agents[1:], f"rank=1; {COUNT}", 5), ["5\nstatus 0\n"])
        self.end(agents[1])

    def test_durable_objects_outlive_a_daemon_that_cannot_join_new_hosts(self):
        self.options += " --spill disk"
        agents = [self.agent("host1"), self.agent("host2")]
        self.expect_step(agents[:1], 1)
        self.assertRegex("".join(self.attempt(agents, COUNT, 2)), "2\nstatus 0\n1\nstatus 0\n$")
        self.end(*agents)

    def test_a_delete_that_a_dead_daemon_has_missed_outlives_the_directory(self):
        self.options += " --spill disk"
        agents = [self.agent("host1"), self.agent("host2")]
        self.expect_step(agents, 1)
        self.start_worker(agents[0], "touch begun; await dead; objctl rm name:step1", 0, 2)
        self.await_files("begun")
        self.lose("host2", "objd")
        self.touch("dead")
        self.assertIn("status 0", self.outputs(agents[:1])[0])
        self.lose("host1", "objd")
        self.assertEqual(self.attempt(agents[::-1], f"rank=$((1 - rank)); {COUNT}", 2),
                         ["1\nstatus 0\n", "2\nstatus 0\n"])
        self.end(*agents)
        self.expect_clean_now()

    def test_durable_objects_outlive_a_directory_whose_port_is_taken(self):
        self.options += " --spill disk"
        agents = [self.agent("host1"), self.agent("host2")]
        self.expect_step(agents, 1)
        report = self.attempt(agents, "objctl status --json", 2)[0].removesuffix("status 0\n")
        port = json.loads(report)["cluster"]["directory"].rpartition(":")[2]
        self.lose("host1", "objd")
        (self.folder / "squat.py").write_text(
            f"import signal, socket\nheld = socket.create_server(('', {port}))\n"
            "print(flush=True)\nsignal.pause()")
        self.assertEqual(self.start(f"on host1 {sys.executable} squat.py").stdout.readline(), "\n")
        self.assertEqual(self.attempt(agents, COUNT, 3), ["2\nstatus 0\n"] * 2)
        self.end(*agents)
        self.expect_clean_now()

    def expect_refs_to_end_with_their_attempt(self, pause_s):
        """The store has room for one of them."""
        self.prepare_python()
        (self.folder / "refs.py").write_text(REFS)
        agent = self.agent("host1")
        for restarts, seconds in enumerate((pause_s, 0)):
            self.start_worker(agent, f"exec python3 refs.py {seconds}", restarts=restarts)
            self.assertRegex(self.outputs([agent])[0], "^10\n")
        agent.kill()

    def test_refs_outlive_their_worker_but_not_their_last_copy(self):
        self.expect_refs_to_end_with_their_attempt(pause_s=6)  # beyond the grace period
        self.await_clean()

    def test_refs_of_an_attached_job_end_with_their_attempt(self):
        self.attach()
        self.expect_refs_to_end_with_their_attempt(pause_s=0)

    def test_new_hosts_meet_the_others_at_the_coordinator(self):
        self.options += " --coordinator host1:7700"
        agents = self.crashed_job("host1", "host2")
        for rank, host in ((1, "host2"), (0, "host1")):
            self.lose(host)
            agents[rank] = self.agent(host)
            self.expect_resume(agents, port=2 + rank)
            self.assertEqual(self.run_job("on host1 ss -Hltn sport = :7700"), "")
        self.end(*agents)

    def attach(self):
        self.env["OBJD_SOCKET"] = str(self.folder / "socket")
        daemon = self.start(f"{jobs.BUILD}/tools/objd/objd --config /dev/null "
                            "--object-store-memory 16M --scope-grace-period-s 0")
        next(line for line in daemon.stdout if "event=ready" in line)
        self.options = "--attach"

    def test_an_attached_job_keeps_its_scope_until_the_agent_is_killed(self):
        self.attach()
        agent = self.agent("host1")
        first = self.attempt([agent], "put a b; echo $OBJD_SCOPE b")
        self.start_worker(agent, "echo $OBJD_SCOPE $(get a)", 1, 2, port=2)
        self.assertEqual(self.outputs([agent]), first)
        agent.kill()
        wait_until(lambda: "job-" not in self.run_job("objctl scopes"))
        self.run_job("objctl contains name:a", 1)

    def named(self, host, text, options=""):
        return self.start(f"on {host} objrun {SMALL} --job heat {options} {self.script(text)}")

    def guest(self, host):
        return self.start(f"on {host} objrun {SMALL} --join heat "
                          f"{self.script('touch joined; await go; get last')}")

    def test_a_named_job_adopts_the_store_that_its_guest_keeps(self):
        guest = self.guest("host1")
        self.finish(self.named("host1", "put a b; await joined; kill -9 $PPID"), None)
        self.assertRegex(self.finish(self.named("host1", "get a", "--spill disk")),
                         "keeps its earlier --memory.*\nb\n")
        moved = self.named("host2", "put last $(get a); touch moved; await go")
        self.await_files("moved")
        for host in ("host1", "host2"):
            self.assertIn("already runs", self.finish(self.named(host, "true"), 125))
        self.touch("go")
        self.finish(moved)
        self.assertEqual(self.finish(guest), "b\n")
        self.await_clean()

    def test_a_new_launch_does_not_complete_the_stream_of_the_last(self):
        self.prepare_python()
        (self.folder / "stream.py").write_text(STREAM)
        guest = self.start(f"on host1 objrun {SMALL} --join heat python3 stream.py guest")
        for launch in ("old", "new"):
            self.finish(self.named("host1", f"python3 stream.py {launch}"))
        self.assertEqual(self.finish(guest), "lost\n")

    def test_the_hosts_of_a_launch_agree_on_its_name_and_the_next_has_another(self):
        guest = self.guest("host3")
        text = "await joined; echo $OBJRUN_LAUNCH; exit 3"
        launches = []
        for hosts in (("host1", "host2"), ("host1", "host2"), ("host3", "host1")):
            ranks = [self.named(host, text, f"--rank {number} --ranks 2")
                     for number, host in enumerate(hosts)]
            launches.append({self.finish(rank, 3) for rank in ranks})
        self.assertEqual([len(names) for names in launches], [1, 1, 1])
        self.assertEqual(len(set.union(*launches)), 3)
        guest.kill()

    def test_each_attempt_of_an_agent_has_its_own_launch(self):
        for prepare in (lambda: None, self.attach):
            prepare()
            agent = self.agent("host1")
            for restarts in range(2):
                self.start_worker(agent, "echo $OBJRUN_LAUNCH", restarts=restarts)
            self.assertEqual(len(set(self.outputs([agent] * 2))), 2)
            agent.kill()

    def test_numbered_ranks_adopt_the_store_of_a_guest_on_another_host(self):
        guest = self.guest("host3")
        for text in ("put a$rank b; await joined", "[ $rank != 0 ] || put last $(get a2)"):
            for rank in [self.named(host, f"{text}; exit 3", f"--rank {number} --ranks 3")
                         for number, host in enumerate(("host1", "host2", "host2"))]:
                self.assertEqual(self.finish(rank, 3), "")
        self.touch("go")
        self.assertEqual(self.finish(guest), "b\n")
        self.await_clean()


if __name__ == "__main__":
    jobs.main(needs_hosts=True)
