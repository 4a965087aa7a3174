# SPDX-License-Identifier: Apache-2.0
"""Real daemons that get SIGTERM: what moves, the exit status, the timeout and a second signal."""
import signal
import subprocess
import time
import unittest

from support import DEADLINE, ClusterCase, new_folder, wait_until

MIB = 1 << 20
OBJECTS_LOST = 3


class Stop(ClusterCase):
    def node(self, *options, **more):
        node = self.add_node(*options, **{"has_storage": False, **more})
        node.run("put", "--name", "joined", "-", data=b"")
        node.run("rm", "name:joined")
        return node

    def keep(self, node, count, *options, size=MIB):
        for number in range(count):
            node.run("put", "--name", f"result/{number}", *options, "-",
                     data=bytes(size))

    def holds(self, node, name):
        return subprocess.run([*node.objctl, "stat", f"name:{name}"],
                              capture_output=True).returncode == 0

    def test_objects_in_memory_and_in_the_fallback_file_move(self):
        stays = self.node(memory="64M")
        goes = self.node("--fallback-directory", new_folder(self), "--fallback-capacity", "16M",
                         "--oom-grace-period-s", "0", memory="4M")
        self.keep(goes, 8)
        goes.run("pin", "name:result/0", "--owner", "job")
        self.assertEqual(stays.status()["cluster"]["pool"]["guest_objects"], 0)
        goes.stop()
        self.assertEqual(goes.process.returncode, 0)
        self.assertEqual([stays.get(f"result/{number}") for number in range(8)], [MIB] * 8)

    def test_the_loss_of_another_nodes_kept_objects_is_named_and_is_a_failure(self):
        log = new_folder(self) / "log"
        busy = self.node(memory="4M")
        idle = self.node("--log-file", log)
        self.keep(busy, 6)
        idle.stop()
        self.assertEqual(idle.process.returncode, OBJECTS_LOST)
        for name in (f"result/{number}" for number in range(6)):
            self.assertNotEqual(self.holds(busy, name), name in log.read_text(), name)

    def test_the_loss_of_one_replica_or_of_the_last_nodes_own_objects_is_no_failure(self):
        first = self.node("--pool", "give")
        second = self.node()
        self.keep(first, 1, "--replicas", "2")
        second.stop()
        first.stop()
        self.assertEqual((second.process.returncode, first.process.returncode), (0, 0))

    def test_the_loss_of_its_own_object_beside_a_node_that_takes_none_is_a_failure(self):
        self.node("--pool", "give")
        second = self.node()
        self.keep(second, 1)
        second.stop()
        self.assertEqual(second.process.returncode, OBJECTS_LOST)

    def test_a_restarted_node_still_knows_which_objects_are_not_its_own(self):
        heir = self.node()
        drained = self.node()
        self.keep(drained, 1)
        drained.run("drain")
        drained.stop()
        heir.run("restart")
        heir.stop()
        self.assertEqual((drained.process.returncode, heir.process.returncode), (0, OBJECTS_LOST))

    def begin_slow_stop(self, timeout_s, count=15, size=4 * MIB):
        """One MiB moves in each second."""
        self.stays = self.node("--pull-bandwidth", "1M", memory="128M")
        goes = self.node("--stop-timeout-s", str(timeout_s), memory="64M")
        self.keep(goes, count, size=size)
        goes.process.terminate()

        def is_refused():
            put = subprocess.run([*goes.objctl, "put", "-"], input=b"x", capture_output=True)
            return b"is stopping" in put.stderr
        wait_until(is_refused)
        return goes.process

    def test_it_outlasts_its_timeout_amid_one_object(self):
        self.assertEqual(self.begin_slow_stop(4, 1, 12 * MIB).wait(DEADLINE), 0)
        self.assertEqual(self.stays.get("result/0"), 12 * MIB)

    def test_the_timeout_ends_it_when_nothing_moves_and_that_is_a_failure(self):
        process = self.begin_slow_stop(3)
        self.stays.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.stays.process.send_signal, signal.SIGCONT)
        self.assertEqual(process.wait(DEADLINE), OBJECTS_LOST)

    def test_a_full_disk_is_a_failure(self):
        log = new_folder(self) / "log"
        node = self.node("--spill-capacity", "16M", "--log-file", log, has_storage=True,
                         memory="64M")
        self.keep(node, 1, size=32 * MIB)
        node.stop()
        self.assertEqual(node.process.returncode, OBJECTS_LOST)
        self.assertIn("event=stop_gives_up objects=1", log.read_text())

    def test_a_second_signal_ends_it(self):
        process = self.begin_slow_stop(600)
        time.sleep(1.2)  # an earlier signal counts as the first one
        self.assertIsNone(process.poll())
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(DEADLINE), OBJECTS_LOST)

    def test_a_drained_node_works_when_it_returns_after_a_delete(self):
        heir = self.node(has_storage=True)
        node = self.node(has_storage=True)
        self.keep(node, 2, "--durable")
        node.run("drain")
        node.stop()
        heir.run("rm", "name:result/0")
        node.start()
        self.keep(node, 1)
        node.run("drain")


if __name__ == "__main__":
    unittest.main()
