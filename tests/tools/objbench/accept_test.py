# SPDX-License-Identifier: Apache-2.0
"""`objbench accept` under objrun. Slurm's variables make several hosts of this machine.

Usage: accept_test.py BUILD_FOLDER IS_TIMED OverTcp|OnCards|OverVerbs
"""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

BUILD = pathlib.Path(sys.argv[1]).resolve()
IS_TIMED = sys.argv[2] == "true"
OBJBENCH = BUILD / "tools/objbench/objbench"
FAULTS = BUILD / "tests/tools/objbench/libplanted_faults.so"
DEADLINE_S = 240
CARDS = {name: value for name, value in os.environ.items()
         if name.startswith(("OBJ_CARDS_", "OBJD_TRANSPORT_TRACE", "OBJD_RDMA_WAIT_MS", "UCX_IB_",
                             "LD_PRELOAD"))}
# $0 is the rank's faults. The job's secret lies beside the socket.
RANK = 'cp "${OBJD_SOCKET%/*}/secret" secret$OBJRUN_RANK 2> /dev/null; exec env $0 "$@"'


class Job(unittest.TestCase):
    objrun_options = []

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, hosts, rank, options, fault):
        names = sorted(set(hosts))
        env = {"PATH": os.environ["PATH"], "HOME": self.folder, "TMPDIR": self.folder, **CARDS,
               "SLURM_JOB_ID": self.folder.name, "SLURM_STEP_ID": 0, "SLURM_PROCID": rank,
               "SLURM_STEP_NUM_TASKS": len(hosts), "SLURM_NODEID": names.index(hosts[rank]),
               "SLURM_STEP_NODELIST": ",".join(names),
               "SLURM_STEP_TASKS_PER_NODE": ",".join(str(hosts.count(name)) for name in names)}
        process = subprocess.Popen(
            [BUILD / "tools/objrun/objrun", "--memory", "32M", "--set", "same_host=off",
             "--set", "objects_max=10000", *self.objrun_options,
             "sh", "-c", RANK, f"LD_PRELOAD={FAULTS} {fault}" if fault else "",
             OBJBENCH, "accept", "--rounds", "30", *options],
            env={name: str(value) for name, value in env.items()}, cwd=self.folder, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def run_job(self, hosts, options, statuses, faults=None):
        """`hosts` has a letter for each rank. Returns what each has printed."""
        ranks = [self.start(hosts, rank, options, (faults or {}).get(rank))
                 for rank in range(len(hosts))]
        outputs = [rank.communicate(timeout=DEADLINE_S)[0] for rank in ranks]
        self.assertEqual([rank.returncode for rank in ranks], statuses, outputs)
        return outputs

    def report(self, verdict):
        report = json.loads((self.folder / "objd-accept.json").read_text())
        self.assertEqual(report["verdict"], verdict, report["failures"])
        return report

    def expect_failure(self, pattern):
        self.assertRegex("\n".join(self.report("failed")["failures"]), pattern)

    def expect_measured(self, host):
        reuse = host["reuse"]
        self.assertGreaterEqual(reuse["verified"], 6)
        self.assertEqual(reuse["verified"] + reuse["gone"], 30)
        self.assertGreater(reuse["reused"], 0)
        rates = host["rates"]
        figures = [rates[name]["bytes_per_second"]
                   for name in ("large_get", "registered_range", "multi_get")]
        for figure in [*figures, rates["small_get"]["p50_us"]]:
            self.assertTrue(figure > 0 if IS_TIMED else figure is None, rates)
        self.assertEqual([each["threads"] for each in rates["direct_reads"]][:2], [1, 2])
        self.assertGreater(min(each["direct_share"] for each in rates["direct_reads"]), 0, rates)

    def expect_transfers(self, host, transport):
        kinds = host["transfers"]["received_bytes"]
        self.assertEqual(set(kinds),
                         {"spilled_reads", "broadcast", "all_hosts", "replicas", "replaces"})
        for kind, counts in kinds.items():
            used = [] if (kind, host["rank"]) == ("broadcast", 0) else [transport]
            self.assertEqual([name for name, count in counts.items() if count], used, kinds)


class OverTcp(Job):
    objrun_options = ["--interface", "lo", "--set", "transport=ucx",
                      "--set", "etcd_prefix=https://me:hunter2@etcd/"]

    def test_each_host_reads_another_and_the_report_has_no_secret(self):
        outputs = self.run_job("abbc", ["--allow-tcp"], [0, 0, 0, 0])
        self.assertIn("The test passed. The report is objd-accept.json.", outputs[0])
        report = self.report("passed")
        self.assertEqual([(host["rank"], host["source_rank"]) for host in report["hosts"]],
                         [(0, 3), (1, 0), (3, 1)])
        for host in report["hosts"]:
            self.expect_measured(host)
            self.expect_transfers(host, "ucx")
            self.assertEqual(host["status"]["version"], report["version"])
            self.assertEqual(host["status"]["config"]["transport"]["value"], "ucx")
            self.assertIn("read", [finding["check"] for finding in host["doctor_peer"]])
            self.assertIn("memory", [finding["check"] for finding in host["doctor"]])
            self.assertIn("libucp", str(host["libraries"]))
            self.assertIn(os.uname().release, host["machine"])
            self.assertTrue(host["log"])
        text = (self.folder / "objd-accept.json").read_bytes()
        secret = (self.folder / "secret0").read_bytes().strip()
        self.assertGreaterEqual(len(secret), 16)
        for hidden in (secret, secret.hex().encode(), b"hunter2"):
            self.assertNotIn(hidden, text)

    def test_it_fails_without_rdma_and_still_reports(self):
        outputs = self.run_job("ab", [], [1, 1])
        self.assertIn("--allow-tcp", outputs[0])
        self.expect_failure("on rank 1: 100% of the bytes did not come by RDMA")
        self.expect_failure(r"on rank 1: spilled_reads: \d+ bytes did not come by RDMA")
        self.expect_measured(self.report("failed")["hosts"][1])

    def test_a_wrong_byte_of_a_get_fails_it(self):
        self.run_job("ab", ["--allow-tcp"], [1, 1], {0: "FLIP_AT_SEAL=1"})
        self.expect_failure("on rank 1: .*obj_get_with gave a WRONG BYTE at offset 1234567")

    def test_a_wrong_byte_of_a_range_fails_it(self):
        self.run_job("ab", ["--allow-tcp"], [1, 1], {1: "FLIP_AT_SEAL=6"})
        self.expect_failure("on rank 0: .*obj_read_ranges gave a WRONG BYTE at offset 1234567")

    def test_a_wrong_byte_of_a_spilled_object_or_a_replace_fails_it(self):
        for number, kind in (1, "spilled_reads"), (5, "replaces"):
            self.run_job("ab", ["--allow-tcp"], [1, 1], {0: f"FLIP_AT_PUT={number}"})
            self.expect_failure(f"on rank 1: {kind}: a WRONG BYTE at offset 123456 of rank 0")

    def test_a_crash_of_the_second_daemon_fails_it(self):
        self.run_job("ab", ["--allow-tcp"], [1, 1], {0: "KILL_AT_PUT=2"})
        self.expect_failure("on rank 0: broadcast: .*killed by signal 9")

    def test_so_does_a_hang(self):
        self.run_job("ab", ["--allow-tcp", "--timeout", "20"], [1, 1], {1: "STOP_AT_PUT=2"})
        self.expect_failure("on rank 1: all_hosts: ")
        self.assertEqual(list(self.folder.glob("objbench*")), [])

    def test_a_dead_rail_fails_it(self):
        self.run_job("ab", ["--allow-tcp"], [1, 1], {1: "DEAD_RAIL=1"})
        self.expect_failure("on rank 1: rail: verbs over card:1 to card:2: no answer")

    def test_a_rank_that_dies_is_named(self):
        self.run_job("ab", ["--allow-tcp", "--timeout", "5"], [1, -9], {1: "DIE_AT_SEAL=3"})
        self.expect_failure("rank 1 did not answer within 5 s")

    def test_the_death_of_rank_0_leaves_what_it_has_found(self):
        outputs = self.run_job("ab", ["--allow-tcp", "--timeout", "5"], [-9, 1],
                               {0: "DIE_AT_SEAL=3"})
        self.assertIn("rank 0 did not answer", outputs[1])
        self.assertIn("doctor_peer", self.report("unfinished")["hosts"][0])

    def test_an_unwritable_report_ends_all_ranks_at_once(self):
        for output in self.run_job("ab", ["--report", "no/file", "--timeout", "1000"], [2, 1]):
            self.assertIn("cannot write no/file: No such file or directory", output)

    def test_one_host_is_refused(self):
        self.assertIn("two or more hosts", self.run_job("a", [], [2])[0])
        self.assertIn("all ranks are on one host", self.run_job("aa", [], [2, 0])[0])

    def test_it_needs_objrun(self):
        done = subprocess.run([OBJBENCH, "accept"], env={}, cwd=self.folder, text=True,
                              capture_output=True, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("objrun objbench accept", done.stderr)
        self.assertEqual(list(self.folder.iterdir()), [])


class OnCards(Job):
    objrun_options = ["--interface", "lo"]

    def test_each_kind_of_transfer_uses_rdma_and_messages_are_timed_both_ways(self):
        output = self.run_job("abc", [], [0, 0, 0])[0]
        self.assertRegex(output, r"spilled_reads +5.00 MB by RDMA, 0.00 over TCP")
        for host in self.report("passed")["hosts"]:
            self.expect_measured(host)
            self.expect_transfers(host, "verbs")
        for row in "messages over TCP", "messages by RDMA", r"rail mock0:1 +[\d.]+ GB/s":
            self.assertRegex(output, row + r" +[\d.]+ us")


class OverVerbs(Job):
    # A guest on a busy host can stall for seconds.
    objrun_options = ["--set", "heartbeat_ms=2000"]

    def test_it_passes_beside_perftest(self):
        print(self.run_job("ab", [], [0, 0])[0])
        for host in self.report("passed")["hosts"]:
            print(host["reuse"], host["verbs_share"], host["perftest"])
            self.expect_measured(host)
            self.expect_transfers(host, "verbs")
            self.assertGreater(host["verbs_share"], 0.99)
            self.assertIn("rail", [finding["check"] for finding in host["doctor_peer"]])
            rail = host["perftest"][0]
            device, port = rail["port"].split(":")
            self.assertIn("ACTIVE", host["cards"][device]["ports"][port]["state"])
            if shutil.which("ib_read_bw"):
                self.assertTrue(rail.get("bytes_per_second") and rail.get("p50_us"), rail)
            else:
                self.assertIn("not_measured", rail)


if __name__ == "__main__":
    states = pathlib.Path("/sys/class/infiniband").glob("*/ports/*/state")
    if "OverVerbs" in sys.argv and not any("ACTIVE" in state.read_text() for state in states):
        print("needs an RDMA device")
        sys.exit(77)
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[3:]])
