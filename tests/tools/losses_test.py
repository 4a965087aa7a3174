#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A node dies with kept objects. The log, status, doctor, metrics, ls and get of the others say so.
"""
import json
import os
import re
import signal
import subprocess
import unittest

from support import OBJCTL, OBJD, ClusterCase, new_folder, spawn, wait_until

TROUBLES = {"leader", "nodes", "losses", "replicas", "withheld"}


def attempt(node, *arguments):
    return subprocess.run([*node.objctl, *arguments], capture_output=True, text=True)


def rows(node, *arguments):
    return [json.loads(line) for line in attempt(node, "--json", *arguments).stdout.splitlines()]


def findings(node):
    return {row["check"]: row["says"] for row in rows(node, "doctor")
            if row["check"] in TROUBLES and row["verdict"] != "ok"}


def metric(node, name):
    return int(re.search(rf"^{name} (\d+)$", node.run("metrics").decode(), re.MULTILINE)[1])


class Losses(ClusterCase):
    def start(self, loss_timeout_s):
        self.first = self.add_node("--node-loss-timeout-s", str(loss_timeout_s))
        self.witness = self.add_node()
        self.victim = self.add_node("--node-id", "77")

    def logged(self, event):
        return [line for line in self.witness.log().splitlines() if f"event={event} " in line]

    def test_a_death_is_reported_on_a_node_without_a_directory(self):
        self.start(3)
        witness = self.witness
        self.victim.run("put", "--name", "thrice", "--replicas", "3", "-", data=b"x")
        for name in "cab":
            self.victim.run("put", "--name", name, "-", data=b"xy")
        self.assertEqual(len(rows(witness, "ls")), 4)
        wait_until(lambda: not findings(witness))
        self.assertRegex(witness.run("status").decode(), r"leader 127.0.0.1:\d+, epoch \d")

        self.victim.process.kill()
        wait_until(lambda: set(findings(witness)) == {"nodes", "losses", "replicas"})
        self.assertIn("77", findings(witness)["nodes"])
        self.assertEqual(attempt(witness, "doctor").returncode, 1)
        for event in ("nodes_absent", "objects_lost", "replicas_missing"):
            wait_until(lambda: self.logged(event))
        self.assertEqual(len(self.logged("objects_lost")), 1)
        self.assertIn(" objects=3 ", self.logged("objects_lost")[0])
        for name, value in {"nodes_absent": 1, "lost_objects": 3, "losses_total": 3,
                            "replicas_under_replicated_objects": 1, "has_leader": 1}.items():
            self.assertEqual(metric(witness, "objd_cluster_" + name), value, name)
        self.assertRegex(witness.run("status").decode(), "ABSENT: 77\n.*3 kept objects LOST")

        lost = rows(witness, "ls", "--lost")
        self.assertEqual([(row["name"], row["state"], row["last_node"], row["data_bytes"])
                          for row in lost], [(name, "lost", 77, 2) for name in "abc"])
        part = rows(witness, "ls", "--lost", "--after", "a", "--limit", "1")
        self.assertEqual(part, [lost[1]])
        self.assertRegex(witness.run("ls", "--lost").decode(),
                         r"lost +77 +owner=\S+ +a")
        short = rows(witness, "ls", "--under-replicated")
        self.assertEqual([(row["name"], row["copies"]) for row in short],
                         [("a", 0), ("b", 0), ("c", 0), ("thrice", 2)])
        for more in ([], ["--range", "0:1"]):
            self.assertRegex(attempt(witness, "get", "name:a", *more).stderr, "is lost.*node 77")
        self.assertEqual(rows(witness, "where", "name:a")[0]["state"], "lost")

        witness.run("rm", "name:thrice", *(row["id"] for row in lost))
        witness.run("forget", "77")
        wait_until(lambda: not findings(witness))

    def test_no_command_calls_a_lost_object_absent(self):
        self.start(2)
        witness, folder = self.witness, new_folder(self)
        (folder / "file").write_text("x")
        self.victim.run("put", folder, "--name", "f")
        unnamed = [self.victim.run("put", "-", data=b"x").decode().strip() for _ in range(2)]
        alive = witness.run("put", "-", data=b"x").decode().strip()
        self.victim.process.kill()
        wait_until(lambda: len(rows(witness, "ls", "--lost")) == 3)

        listed = {row.get("name", row["id"]): row["state"] for row in rows(witness, "ls")}
        self.assertEqual(listed, {**dict.fromkeys(["f/file", *unnamed], "lost"), alive: "sealed"})
        row, = rows(witness, "ls", "--state", "lost", "--prefix", "f/")
        self.assertEqual(row["last_node"], 77)
        looked_up = attempt(witness, "lookup", "name:f/file")
        self.assertEqual((looked_up.returncode, looked_up.stdout.split()[1]), (1, "lost"))
        (folder / "list").write_text(f"name:f/file 0:1 {folder}/range\n")
        for command in (["get", "name:f/file", "--if-exists"],
                        ["get", "name:f/file", "--if-exists", "--range", "0:1", "--timeout=5000"],
                        ["read-ranges", folder / "list"],
                        ["put", folder / "file", "--name", "f/file", "--if-version", "0"]):
            error = attempt(witness, "--json", *command).stderr
            self.assertEqual(json.loads(error)["status"], "OBJ_ELOST", command)

        witness.run("put", folder, "--name", "f")
        self.assertEqual(witness.run("get", "name:f/file"), b"x")

    def test_doctor_names_an_object_whose_name_another_put_has_taken(self):
        self.start(2)
        self.witness.run("put", "--name", "my model", "-", data=b"ours")
        late = self.cluster.prepare("--node-id", "78", has_storage=True).start()
        late.run("put", "--name", "my model", "--durable", "-", data=b"its own")
        joining = ("--listen", "127.0.0.1:0", "--directory", self.first.cluster()["directory"])

        def join():
            late.stop()
            late.start(*joining)
            wait_until(lambda: late.cluster()["admitted"])
            self.assertIn("node 78 withholds 1 object, such as 'my model':",
                          findings(late)["withheld"])
            self.assertEqual(late.run("get", "name:my model"), b"ours")

        join()
        late.stop()
        self.assertEqual(late.start().run("get", "name:my model"), b"its own")
        join()
        self.witness.run("rm", "name:my model")
        wait_until(lambda: "withheld" not in findings(late))

    def test_a_stalled_holders_object_is_not_called_absent(self):
        self.start(600)
        self.victim.put("plain", 5)
        self.victim.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: rows(self.witness, "where", "name:plain")[0].get("state") == "missing")
        for command in (["get"], ["--timeout", "300", "get", "--if-exists"],
                        ["--timeout", "300", "lookup"],
                        ["--timeout", "300", "get", "--range", "0:1", "--if-exists"]):
            error = attempt(self.witness, "--json", *command, "name:plain").stderr
            self.assertRegex(json.loads(error)["status"], "(?i)timeout|unavailable", command)
            self.assertIn("node 77", error, command)
        for selection in ([], ["--under-replicated"]):
            listed = attempt(self.witness, "ls", *selection)
            self.assertEqual((listed.returncode, listed.stdout), (1, ""))
            self.assertIn("silent node", listed.stderr)
        self.assertEqual(attempt(self.witness, "ls", "--partial").returncode, 0)
        self.victim.process.send_signal(signal.SIGCONT)
        self.assertEqual(self.witness.get("plain"), 5)

    def test_a_node_that_left_after_a_drain_is_no_finding(self):
        self.start(2)
        self.victim.run("put", "--name", "a", "-", data=b"x")
        self.victim.run("drain")
        self.victim.stop()
        self.first.run("put", "--name", "b", "-", data=b"x")
        marker = self.add_node("--node-id", "78")
        marker.process.kill()
        wait_until(lambda: self.logged("nodes_absent"))
        self.assertEqual(self.witness.status()["cluster"]["absent_nodes"], [78])
        self.assertEqual(set(findings(self.witness)), {"nodes"})

    def test_the_selections_of_ls_need_the_cluster_and_exclude_each_other(self):
        for flags in (["--local", "--lost"], ["--lost", "--under-replicated"]):
            done = subprocess.run([OBJCTL, "ls", *flags], capture_output=True, text=True)
            self.assertEqual(done.returncode, 2)
            self.assertIn("--lost", done.stderr)

    def test_dropped_objects_are_counted_and_holders_can_be_left_out(self):
        self.start(600)
        self.victim.put("a", 5)
        self.witness.get("a")
        self.assertIn(b'holder="77"', self.witness.run("metrics"))
        self.assertNotIn(b'holder="', self.witness.run("metrics", "--no-holders"))

        bare = self.add_node("--pool", "off", has_storage=False)
        for name in "xyz":
            bare.run("put", "--name", name, "--cache", "-", data=bytes(9 << 20))
            self.witness.put("stored-" + name, 9 << 20)
        self.assertEqual(metric(bare, "objd_dropped_objects_total"), 2)
        self.assertGreater(metric(self.witness, "objd_evicted_objects_total"), 0)
        self.assertEqual(metric(self.witness, "objd_dropped_objects_total"), 0)

    def test_lines_for_the_journal_carry_their_priority(self):
        folder = new_folder(self)
        for is_journal in (True, False):
            with open(folder / "log", "w") as log:
                status = os.fstat(log.fileno())
                stream = f"{status.st_dev}:{status.st_ino + (not is_journal)}"
                objd = spawn(self, [OBJD, "--config", "/dev/null", "--socket", folder / "s",
                                    "--object-store-memory", "16M", "--objects-max", "64"],
                             stderr=log, env={**os.environ, "JOURNAL_STREAM": stream})
            wait_until(lambda: "event=ready" in (folder / "log").read_text())
            objd.terminate()
            objd.wait(60)
            prefix = "<6>" if is_journal else ""
            self.assertRegex((folder / "log").read_text(), rf"(?m)^{prefix}\d\S+ info event=ready")


if __name__ == "__main__":
    unittest.main()
