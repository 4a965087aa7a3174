# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/guide/mpi.md work as written. slurm_test.py runs those for Slurm."""
import jobs


class Guide(jobs.JobTest):
    def test_the_commands_work(self):
        self.prepare_guide()
        self.env["SLURM_MEM_PER_NODE"] = "600"  # keeps the default arena small
        self.assertIn("4 of 4 ranks", self.run_guide("A first job"))
        self.assertIn("256 of 256 blocks", self.run_guide("Memory and disk"))
        output = self.run_guide("A second program")
        self.assertIn("20 of 20 steps of 4 ranks", output)
        self.assertIn("confirmed 20 of 20", output)
        self.await_clean()


if __name__ == "__main__":
    # A named job listens on the network, which must be the test's own.
    jobs.main(needs=["mpirun", "mpicc", "pkg-config"], needs_hosts=True)
