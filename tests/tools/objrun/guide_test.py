# SPDX-License-Identifier: Apache-2.0
"""The commands of the guides to MPI and streams work as written. slurm_test.py runs Slurm's."""
import jobs


class Guide(jobs.JobTest):
    def test_the_commands_work(self):
        self.prepare_guide()
        self.env["SLURM_MEM_PER_NODE"] = "600"  # keeps the default arena small
        self.assertIn("4 of 4 ranks", self.run_guide("A first job"))
        self.assertIn("256 of 256 blocks", self.run_guide("Memory and disk"))
        self.assertIn("800 of 800 edges", self.run_guide("Exchange with neighbours"))
        self.await_clean()

    def test_the_stream_gives_the_picture_that_its_guide_shows(self):
        self.env["SLURM_MEM_PER_NODE"] = "600"
        self.run_streams_guide()
        self.expect_picture(8, jobs.SOURCE / "docs/guide/heat.png")


if __name__ == "__main__":
    # A named job listens on the network, which must be the test's own.
    jobs.main(needs=["mpirun", "mpicc", "pkg-config"], needs_hosts=True)
