# SPDX-License-Identifier: Apache-2.0
"""tests/support/ is safe from three races: a taken port, a killed daemon, and a late log line."""
import signal
import socket
import subprocess
import sys
import threading
import unittest

from support import Cluster, ClusterCase, WaitedInVain, free_address, is_running, wait_until


class Support(ClusterCase):
    def test_no_other_test_gets_a_port_on_which_nothing_listens_yet(self):
        port = free_address().partition(":")[2]
        other = subprocess.run([sys.executable, "-c", f"import support\n"
                                f"support.free_address([{port}])"], capture_output=True)
        self.assertIn(b"found no free port", other.stderr)

    def test_a_port_in_use_is_not_free(self):
        with socket.create_server(("127.0.0.1", 0)) as server, self.assertRaises(OSError):
            free_address([server.getsockname()[1]])

    def test_a_killed_daemon_has_ended_and_so_have_all_of_a_closed_cluster(self):
        with Cluster() as cluster:
            directory, node = cluster.add_directory(), cluster.add()
            directory.kill()
            self.assertEqual(directory.process.returncode, -signal.SIGKILL)
            self.assertEqual(directory.start().log().count("event=ready "), 2)
        self.assertFalse(is_running(directory.process.pid) or is_running(node.process.pid))
        self.assertFalse(cluster.folder.exists())

    def test_a_late_line_is_awaited_but_not_from_a_dead_daemon(self):
        node = self.cluster.prepare().start()
        restart = threading.Timer(0.2, node.restart)
        restart.start()
        node.wait_for_log("handing_over")
        restart.join()
        node.kill()
        self.assertRaisesRegex(AssertionError, "has ended without", node.wait_for_log, "no such")

    def test_a_failed_start_and_a_wait_in_vain_say_so(self):
        self.assertRaisesRegex(AssertionError, "unknown key", self.cluster.prepare(lsten=1).start)
        self.assertRaisesRegex(WaitedInVain, "for rain", wait_until, bool, 0, "rain")


if __name__ == "__main__":
    unittest.main()
