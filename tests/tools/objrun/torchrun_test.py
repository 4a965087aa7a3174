# SPDX-License-Identifier: Apache-2.0
"""objrun under the real torchrun, on two hosts that are namespaces of this test.

The tier `hosts` runs it with a Python that has PyTorch.
"""
import pathlib
import sys

import jobs
from jobs import SMALL

POLICY = pathlib.Path(__file__).resolve().parents[3] / "examples/python/policy.py"
EXCHANGE = """put r$RANK "$(hostname)"
    echo "read $(for n in 0 1 2 3; do get r$n; done | sort | xargs)"
    touch ready$RANK; await go"""


class Torchrun(jobs.JobTest):
    def expect_one_store(self, *options_of_hosts):
        script = self.script(EXCHANGE)
        agents = [self.start(f"on {host} {sys.executable} -m torch.distributed.run --nnodes 2 "
                             f"--nproc-per-node 2 {options} --no-python objrun {SMALL} {script}")
                  for host, options in zip(("host1", "host2"), options_of_hosts)]
        self.await_files(*(f"ready{rank}" for rank in range(4)))
        self.assertEqual(len(self.pids("objd")), 2)
        self.touch("go")
        for agent in agents:
            self.assertEqual(self.finish(agent).count("read host1 host1 host2 host2"), 2)
        self.await_clean()

    def test_with_fixed_ranks(self):
        self.expect_one_store(*(f"--master-addr host1 --node-rank {rank}" for rank in (0, 1)))

    def test_with_the_rendezvous_of_the_guide(self):
        self.expect_one_store(*["--rdzv-backend c10d --rdzv-endpoint host1"] * 2)

    def test_the_samplers_of_one_host_follow_the_trainers_of_the_other(self):
        agents = [self.start(f"on {host} env GLOO_SOCKET_IFNAME=eth0 {sys.executable} -m "
                             "torch.distributed.run --nnodes 2 --nproc-per-node 2 --master-addr "
                             f"host1 --node-rank {rank} --no-python objrun {SMALL} "
                             f"{sys.executable} {POLICY}")
                  for rank, host in enumerate(("host1", "host2"))]
        self.assertIn("each of them whole; the last was 8", [*map(self.finish, agents)][1])
        self.await_clean()


if __name__ == "__main__":
    jobs.main(needs_hosts=True)
