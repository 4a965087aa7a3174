# SPDX-License-Identifier: Apache-2.0
"""A training job under torchrun and objrun crashes, goes back and loses a node, but loses no step.

The hosts are namespaces of this test. The tier `hosts` runs it with a Python that has PyTorch.
"""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys

import jobs
from jobs import SMALL
from support import wait_until

TRAINER = f"{sys.executable} {pathlib.Path(__file__).resolve().with_name('recovery_trainer.py')}"
RANKS = 4
STEPS = 14


def crash(pids):
    """Stops all first, so that none reacts to the end of another."""
    for number in signal.SIGSTOP, signal.SIGKILL:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)


class Recovery(jobs.JobTest):
    def setUp(self):
        super().setUp()
        self.env.update(GLOO_SOCKET_IFNAME="eth0", OMP_NUM_THREADS="1")
        # Otherwise PyTorch 2.10 hangs when a new agent joins. Each attempt gets a new MASTER_PORT.
        self.env["TORCH_DISABLE_SHARE_RDZV_TCP_STORE"] = "1"
        self.agents = {}
        self.attempt = -1

    def start_agent(self, host):
        # The host that will be lost arrives first, and so runs the directory.
        worker = self.script(f"""if [ {host} = host1 ]; then await host2_has_arrived; fi
            exec objrun {SMALL} {TRAINER}""")
        (self.folder / host).mkdir()
        self.env["TMPDIR"] = str(self.folder / host)
        self.agents[host] = self.start(
            f"on {host} {sys.executable} -m torch.distributed.run --nnodes 2 --nproc-per-node "
            f"{RANKS // 2} --max-restarts 3 --rdzv-backend c10d --rdzv-endpoint host1 "
            f"--no-python {worker} > {host}.log 2>&1")

    def lose(self, host):
        listed = subprocess.check_output(["ip", "netns", "pids", host])
        pids = set(map(int, listed.split())) & set(self.pids())
        self.assertIn(self.agents.pop(host).pid, pids)
        self.assertEqual(len(pids & set(self.pids("objd"))), 1)
        crash(pids)
        shutil.rmtree(self.folder / host)

    def plan_next_attempt(self, **plan):
        self.attempt += 1
        (self.folder / "plan.json").write_text(json.dumps({"attempt": self.attempt, **plan}))

    def expect_attempt(self, resumed, reads_source):
        """Waits until all ranks have carried out the plan, and returns their reports."""
        paths = [self.folder / f"report{self.attempt}.{rank}" for rank in range(RANKS)]

        def is_done():
            for host, agent in self.agents.items():
                self.assertFalse(agent.poll(), f"torchrun has failed on {host}")
            return all(path.exists() for path in paths)

        wait_until(is_done, jobs.DEADLINE_S, f"attempt {self.attempt}")
        reports = [json.loads(path.read_text()) for path in paths]
        self.assertEqual([each["resumed"] for each in reports], [resumed] * RANKS)
        self.assertEqual(any(each["read_source"] for each in reports), reads_source)
        self.assertEqual({each["host"] for each in reports}, set(self.agents))
        return reports

    def train_with_failures(self):
        self.plan_next_attempt(until=4)
        self.start_agent("host1")
        self.start_agent("host2")
        wait_until(lambda: self.pids("objd"), what="host2's daemon")
        self.touch("host2_has_arrived")
        ranks = self.expect_attempt(resumed=0, reads_source=True)

        # One worker is killed. Steps 7 to 9 then diverge, and the run goes back to step 6.
        self.plan_next_attempt(detour=(6, 9), until=7)
        crash([next(each["pid"] for each in ranks if each["host"] == "host2")])
        ranks = self.expect_attempt(resumed=4, reads_source=False)
        self.assertGreater(min(each["diverged_loss"] for each in ranks), 1000)

        # All workers are killed while the diverged checkpoints have the highest steps.
        self.plan_next_attempt(until=11)
        crash([each["pid"] for each in ranks])
        self.expect_attempt(resumed=7, reads_source=False)

        # A node is lost, with the only copy of some samples. A spare one takes its place.
        self.plan_next_attempt(until=STEPS, is_last=True)
        self.lose("host2")
        self.start_agent("host3")
        ranks = self.expect_attempt(resumed=11, reads_source=True)
        for agent in self.agents.values():
            self.finish(agent)
        return [each["weights"] for each in ranks]

    def test_the_weights_are_those_of_an_undisturbed_run(self):
        try:
            weights = self.train_with_failures()
        except Exception:
            for log in sorted(self.folder.rglob("*.log")):
                print(f"--- {log}\n{log.read_text()}", flush=True)
            raise
        self.await_clean()
        self.assertEqual(weights, self.run_job(f"{TRAINER} {RANKS} {STEPS}").split()[-1:] * RANKS)


if __name__ == "__main__":
    jobs.main(needs_hosts=True)
