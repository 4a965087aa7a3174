#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""objbench as it is called: every promised figure is known, and nothing is left behind, however it ends.

A build whose numbers would mean nothing must refuse; then only that is tested.
Usage: command_test.py OBJBENCH BUILD_MAY_REPORT(true|false)
"""
import contextlib
import json
import mmap
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest

from support.network import load_tests  # noqa: F401
from support import wait_until

OBJBENCH, MAY_REPORT = sys.argv[1], sys.argv[2] == "true"
DEADLINE_S = 120

FIGURES = """
    local_get_hit_10k local_get_hit_1m local_get_hit_2_clients local_put_1k_awake local_put_1k_asleep
    local_put_1k_listening local_put_1k_64_in_flight local_put_64m local_put_64m_first local_put_1g
    local_delete local_evict list_first_page idle_cpu restart_pause restart_pause_1g
    ucx_tcp_pull_64m ucx_tcp_pull_1g ucx_shm_pull_64m ucx_tcp_multi_get_4k ucx_tcp_get_4k_cached
    ucx_tcp_get_4k_cold tcp_read_4k tcp_read_1m ucx_tcp_registered_8m
    ucx_tcp_registered_128k ucx_tcp_ranges_8m ucx_tcp_ranges_128k
    pull_rate_limit_error pull_fairness get_64k_beside_prefetch
    broadcast_holder_bytes broadcast_64m
    pooled_puts_1m replicated_put_64m repair_1g delete_only_copy delete_32_nodes replace_4k
    replicated_replace_64m
    node_bytes_plain node_bytes_named directory_bytes_plain directory_bytes_named
    directory_updates directory_lookups directory_round_trip lookup_128 directory_updates_1_backup
    directory_updates_2_backups directory_failover verbs_pull_64m verbs_get_4k_cached
    verbs_get_4k_cold verbs_read_4k verbs_read_4k_again
    verbs_multi_get_4k verbs_registered_8m verbs_registered_128k
    verbs_source_cpu spill_write_1m spill_read_1m spill_write_4k
    durable_put_64m restore_4k restore_4k_single
    spill_cpu spill_rss_growth working_set_3x get_beside_restores""".split()


class Scratch:
    """A directory for one call's sockets and logs."""

    def __enter__(self):
        self.directory = tempfile.TemporaryDirectory()
        self.path = pathlib.Path(self.directory.name)
        return self

    def __exit__(self, *_):
        self.directory.cleanup()

    def start(self, *arguments, **environment):
        return subprocess.Popen([OBJBENCH, *arguments], text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                env={**os.environ, "TMPDIR": str(self.path), **environment})

    def run(self, *arguments, **environment):
        process = self.start(*arguments, **environment)
        process.out, process.err = process.communicate(timeout=DEADLINE_S)
        return process

    def daemon(self):
        """The process id of the objd that was started here; nothing if there is none."""
        for command_line in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            try:
                words = command_line.read_bytes().decode(errors="replace").split("\0")
            except OSError:
                continue
            if pathlib.Path(words[0]).name == "objd" and any(str(self.path) in w for w in words):
                return int(command_line.parent.name)
        return None

    def left(self):
        return list(self.path.iterdir())


class Arguments(unittest.TestCase):
    def test_list_has_every_promised_figure_and_no_other(self):
        with Scratch() as scratch:
            done = scratch.run("figures", "--list")
        self.assertEqual([line.split()[0] for line in done.out.splitlines()], FIGURES)
        self.assertEqual(done.returncode, 0)

    def test_wrong_arguments_exit_with_2_and_say_why(self):
        wrong = (["figures", "no_such_figure"], ["figures", "--json", "--markdown"],
                 ["figures", "--repeat", "0"], ["local", "--op", "x"],
                 ["local", "--size", "1Q"], ["local", "--size", "-1"],
                 ["local", "--socket", "a", "--memory", "1G"], ["remote", "--spawn", "1"],
                 ["remote", "--socket", "a", "--spawn", "2"], ["remote", "--readers", "0"],
                 ["spill", "--size", "4K,x"], ["spill", "--copies", "3"], ["spill", "--compression", "zip"],
                 ["shuffle", "--ratio", "0"], ["shuffle", "--ratio", "1,nan"], ["shuffle", "--memory", "3M"],
                 ["shuffle", "--nodes", "64", "--clients", "5"], ["cache", "--writers", "5"],
                 ["cache", "--size", "1000"], ["cache", "--size", "0"], ["cache", "--memory", "3M"],
                 ["cache", "no/such/file"], ["cache", "/"], ["cache", __file__], ["what"], [])
        with Scratch() as scratch:
            for arguments in wrong:
                done = scratch.run(*arguments)
                self.assertEqual((done.returncode, done.out), (2, ""), arguments)
                self.assertNotEqual(done.err, "", arguments)


class Cache(unittest.TestCase):
    def test_counts_the_leading_hits_of_a_file_and_leaves_nothing(self):
        with tempfile.NamedTemporaryFile("w") as trace, Scratch() as scratch:
            trace.write("1 2 3\n1 2 4 5\n9 2 3\n1 2 4 5 6\n")
            trace.flush()
            done = scratch.run("cache", trace.name, "--nodes", "1", "--memory", "2M")
            self.assertEqual(done.returncode, 0, done.err)
            self.assertEqual((scratch.left(), scratch.daemon()), ([], None))
        self.assertRegex(done.out, r"hit rate +0.400 \(6 blocks\)\none ideal LRU +0.400 \(6 blocks\)")

    def test_hits_on_another_node_count_as_bytes_between_nodes(self):
        with Scratch() as scratch:
            done = scratch.run("cache", "--nodes", "2", "--writers", "2", "--requests", "60", "--json")
        self.assertEqual(done.returncode, 0, done.err)
        report = json.loads(done.out)
        self.assertGreater(report["ratio"], 0.5)
        self.assertGreater(report["remote_read_bytes"], 0)
        self.assertGreaterEqual(report["moved_bytes"], report["remote_read_bytes"])


class Shuffle(unittest.TestCase):
    SMALL = ("shuffle", "--nodes", "2", "--memory", "8M")

    def test_finishes_at_each_ratio_and_leaves_nothing(self):
        with Scratch() as scratch:
            done = scratch.run(*self.SMALL, "--timeout", "60", "--json")
            self.assertEqual(done.returncode, 0, done.err)
            self.assertEqual((scratch.left(), scratch.daemon()), ([], None))
        reports = [json.loads(line) for line in done.out.splitlines()]
        self.assertEqual([each["checked_bytes"] >> 20 for each in reports], [8, 32, 160])
        for report in reports:
            self.assertEqual(bool(report["bytes_per_second"]), MAY_REPORT)

    def test_a_wrong_byte_is_a_failure(self):
        def map_arena():
            with contextlib.suppress(OSError, ValueError):
                for link in pathlib.Path(f"/proc/{scratch.daemon()}/fd").iterdir():
                    if "objd-arena" in os.readlink(link):
                        with open(link, "r+b") as file:
                            return mmap.mmap(file.fileno(), 0)

        # With one node, a partition is checked where the mapper wrote it.
        with Scratch() as scratch:
            running = scratch.start("shuffle", "--nodes", "1", "--memory", "64M", "--ratio", ",".join(["0.5"] * 50))
            while running.poll() is None:
                if any(scratch.path.glob("*/node1/objd.sock")) and (arena := map_arena()):
                    with arena:
                        for _ in range(50):
                            arena[::1 << 20] = b"?" * len(arena[::1 << 20])
                            time.sleep(0.002)
            error = running.communicate()[1]
            self.assertEqual((running.returncode, scratch.left()), (1, []))
        self.assertRegex(error, r"reducer \d on node 1: wrong byte at offset \d+ of partition")

    def test_a_hang_is_a_failure(self):
        with Scratch() as scratch:
            running = scratch.start("shuffle", "--nodes", "1", "--memory", "8M", "--ratio", "100", "--timeout", "1")
            wait_until(lambda: any(each.is_file() and each.stat().st_size > 1 << 20
                                   for each in scratch.path.glob("*/storage/**/*")))
            daemon = scratch.daemon()
            os.kill(daemon, signal.SIGSTOP)
            time.sleep(5)
            os.kill(daemon, signal.SIGCONT)
            error = running.communicate(timeout=DEADLINE_S)[1]
            self.assertEqual((running.returncode, scratch.left()), (1, []))
        self.assertRegex(error, r"ratio 100: mapper \d on node 1( hangs|: .*obj_)")


@unittest.skipIf(MAY_REPORT, "an optimized build")
class Refusal(unittest.TestCase):
    def test_a_build_whose_numbers_mean_nothing_prints_none(self):
        with Scratch() as scratch:
            for arguments in (["figures", "local_delete"], ["local", "--seconds", "1"],
                              ["remote", "--seconds", "1"], ["spill"]):
                done = scratch.run(*arguments)
                self.assertEqual((done.returncode, done.out), (2, ""))
                self.assertIn("build", done.err)


@unittest.skipUnless(MAY_REPORT, "this build refuses to measure")
class Measuring(unittest.TestCase):
    def test_a_figure_is_one_json_object_and_nothing_is_left(self):
        with Scratch() as scratch:
            done = scratch.run("figures", "local_delete", "--repeat", "1", "--json")
            self.assertEqual(scratch.left(), [])
        figure = json.loads(done.out)
        self.assertGreater(figure["value"], 0)
        self.assertGreater(figure["samples"], 0)
        self.assertIn("cpu", done.err)

    def test_figures_are_judged_by_a_baseline_of_the_same_run(self):
        targets = {"local_get_hit_1m": "ratio <= 1.5", "local_put_64m": "ratio >= 0.9",
                   "local_put_64m_first": "ratio >= 0.8", "local_put_1k_listening": "ratio <= 1.5",
                   "ucx_tcp_pull_64m": "ratio >= 1", "ucx_tcp_get_4k_cached": "ratio <= 1.3",
                   "ucx_tcp_get_4k_cold": "ratio <= 1.6", "spill_cpu": "ratio <= 2.5",
                   "delete_only_copy": "ratio <= 1.2"}
        for name, target in targets.items():
            with Scratch() as scratch, self.subTest(name):
                figure = json.loads(scratch.run("figures", name, "--repeat", "1", "--json").out)
                self.assertEqual(figure["target"], target)
                self.assertIsNotNone(figure["holds"], figure["note"])
                self.assertGreater(figure["yardstick_value"], 0)
                if name == "local_put_64m":
                    self.assertNotIn("hugetlb", figure["note"])

    def test_a_baseline_whose_listener_dies_is_started_again(self):
        with Scratch() as scratch:
            wrapper = scratch.path / "ucx_perftest"
            wrapper.write_text('#!/bin/sh\nif [ "$1" = -p ] && mkdir "$0.died"; then exit 1; fi\n'
                               f'exec {shutil.which("ucx_perftest")} "$@"\n')
            wrapper.chmod(0o755)
            done = scratch.run("figures", "directory_round_trip", "--repeat", "1", "--json",
                               PATH=f"{scratch.path}:{os.environ['PATH']}")
            self.assertTrue(wrapper.with_suffix(".died").exists())
        figure = json.loads(done.out)
        self.assertIsNotNone(figure["holds"], figure["note"])

    def test_remote_reports_what_readers_got_and_nothing_is_left(self):
        with Scratch() as scratch:
            done = scratch.run("remote", "--readers", "2", "--size", "64K", "--seconds", "1",
                               "--chunk", "32K", "--json")
            self.assertEqual((scratch.left(), scratch.daemon()), ([], None))
        self.assertEqual(done.returncode, 0, done.err)
        report = json.loads(done.out)
        self.assertEqual(report["object_chunk_size"], 32768)
        # 128 MiB of objects in each round, got by both readers.
        self.assertEqual(report["gets"], 2 * 2048 * report["rounds"])
        self.assertAlmostEqual(report["objects_per_second"], report["gets"] / report["seconds"], 0)
        self.assertLessEqual(report["p50_ns"], report["max_ns"])

    def test_remote_refuses_a_cluster_of_too_few_nodes(self):
        with Scratch() as scratch:
            done = scratch.run("remote", "--socket", "/nowhere.sock")
        self.assertEqual(done.returncode, 2)
        self.assertIn("need 2 nodes, not 1", done.err)

    def test_spill_reports_each_size_to_storage_and_back_and_nothing_is_left(self):
        with Scratch() as scratch:
            disk = scratch.path / "disk"
            disk.mkdir()
            done = scratch.run("spill", "--size", "4K,100K", "--total", "32M", "--memory", "8M",
                               "--in-flight", "8", "--copies", "2", "--compression", "lz4",
                               "--directory", str(disk), "--json")
            self.assertEqual((scratch.left(), list(disk.iterdir()), scratch.daemon()), ([disk], [], None))
        self.assertEqual(done.returncode, 0, done.err)
        reports = [json.loads(line) for line in done.out.splitlines()]
        self.assertEqual([report["size_bytes"] for report in reports], [4096, 102400])
        for report in reports:
            write, read, random = report["passes"]
            self.assertEqual([write["pass"], read["pass"], random["pass"]], ["write", "read", "random"])
            objects = (32 << 20) // report["size_bytes"]
            self.assertEqual(read["objects"] + read["found_in_memory"], objects)
            # Four times the arena: what was written first is in storage only.
            self.assertGreater(read["objects"], objects / 2)
            self.assertGreater(random["objects"], objects / 2)
            for each in report["passes"]:
                self.assertAlmostEqual(each["bytes_per_second"] * each["seconds"],
                                       each["objects"] * report["size_bytes"], delta=1)
            self.assertTrue(0 < read["p50_ns"] <= read["max_ns"])

    def test_spill_is_compared_with_fio_pass_by_pass(self):
        with Scratch() as scratch:
            done = scratch.run("spill", "--size", "4K", "--total", "32M", "--memory", "8M", "--compare", "--json")
            self.assertEqual(scratch.left(), [])
        self.assertEqual(done.returncode, 0, done.err)
        tests = [each["comparison"] for each in json.loads(done.out)["passes"]]
        # Small objects are written many at once, and read one by one.
        self.assertEqual([(test["test"], test["size_bytes"]) for test in tests],
                         [("write", 1 << 20), ("read", 4096), ("randread", 4096)])
        for test in tests:
            self.assertGreater(test["bytes_per_second"], 0)

    def test_spill_refuses_what_it_could_not_measure_and_says_what_to_change(self):
        refused = ((["--size", "0"], "--size"), (["--size", "300M"], "raise --memory"),
                   (["--size", "8M", "--in-flight", "64"], "lower --in-flight"),
                   (["--total", "256M"], "raise --total"), (["--size", "1"], "lower --total"),
                   (["--directory", "a,b"], "--directory"), (["--compare"], "apt-get install fio"))
        with Scratch() as scratch:
            for arguments, remedy in refused:
                done = scratch.run("spill", *arguments, PATH="/nowhere")
                self.assertEqual((done.returncode, done.out), (2, ""), arguments)
                self.assertIn(remedy, done.err)

    def test_spill_says_how_much_disk_is_missing(self):
        with Scratch() as scratch:
            done = scratch.run("spill", "--size", "1G", "--in-flight", "1", "--memory", "2G", "--total", "1000000G")
            self.assertEqual(scratch.left(), [])
        self.assertEqual(done.returncode, 1)
        self.assertIn("MiB of disk", done.err)

    def test_what_cannot_be_measured_is_printed_with_the_reason(self):
        with Scratch() as scratch:
            done = scratch.run("figures", "local_delete", "--objd", "/bin/false", "--json")
        figure = json.loads(done.out)
        self.assertIsNone(figure["value"])
        self.assertIn("not measured: objd exited with status 1", figure["note"])
        self.assertEqual(done.returncode, 0)

    def test_an_interrupted_run_leaves_neither_files_nor_processes(self):
        for arguments in (["figures", "idle_cpu"], ["spill"]):
            with Scratch() as scratch, self.subTest(arguments):
                process = scratch.start(*arguments)
                wait_until(scratch.daemon)
                process.send_signal(signal.SIGINT)
                process.communicate(timeout=DEADLINE_S)
                self.assertEqual(process.returncode, -signal.SIGINT)
                self.assertEqual((scratch.left(), scratch.daemon()), ([], None))

    def test_a_daemon_that_dies_is_named_and_costs_one_figure(self):
        with Scratch() as scratch:
            process = scratch.start("figures", "local_put_1k_asleep", "local_delete", "--repeat", "1",
                                    "--json")
            os.kill(wait_until(scratch.daemon), signal.SIGKILL)
            out, _ = process.communicate(timeout=DEADLINE_S)
            self.assertEqual((scratch.left(), scratch.daemon()), ([], None))
        died, measured = (json.loads(line) for line in out.splitlines())
        self.assertIn("objd killed by signal 9", died["note"])
        self.assertGreater(measured["value"], 0)

    def test_every_kind_of_load_runs_and_is_told(self):
        with Scratch() as scratch:
            for op, ops in (("get", {"get"}), ("put", {"put"}), ("delete", {"delete"}),
                            ("mixed", {"get", "put"})):
                done = scratch.run("local", "--op", op, "--seconds", "1", "--objects", "100",
                                   "--threads", "2", "--processes", "2", "--in-flight", "3", "--json")
                self.assertEqual(done.returncode, 0, done.err)
                report = json.loads(done.out)
                self.assertEqual({entry["op"] for entry in report["latencies"]}, ops)
                self.assertGreater(report["operations_per_second"], 0)
            self.assertEqual(scratch.left(), [])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
