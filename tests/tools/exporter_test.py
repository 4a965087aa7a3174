#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`objctl metrics --listen` keeps answering through daemon restarts and misbehaving clients."""
import concurrent.futures
import contextlib
import http.client
import pathlib
import select
import signal
import socket
import subprocess
import unittest

from support import OBJCTL, ClusterCase, start_exporter, wait_until

NO_DAEMON = [OBJCTL, "--socket", "/dev/null/objd.sock"]


def fetch(port, path="/metrics", method="GET", host="127.0.0.1", headers={}):
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout=60)) as connection:
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        return response.status, response.read().decode()


def objd_up(port, **options):
    status, page = fetch(port, **options)
    assert status == 200, status
    return next(line for line in page.splitlines() if line.startswith("objd_up ")).split()[1]


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


class Exporter(ClusterCase):
    def connect(self, port):
        return self.enterContext(socket.create_connection(("127.0.0.1", port), timeout=60))

    def refusal(self, *arguments):
        done = subprocess.run([*NO_DAEMON, "metrics", *arguments], capture_output=True, text=True,
                              timeout=60)
        return done.returncode, done.stderr

    def test_follows_the_daemon_through_a_restart_and_keeps_none_of_its_memory(self):
        node = self.add_node()
        exporter, port = start_exporter(self, node.objctl)
        self.assertEqual(objd_up(port), "1")
        node.put("a", 10)
        self.assertIn("\nobjd_table_objects 1\n", fetch(port)[1])
        node.kill()
        self.assertNotIn("memfd:", pathlib.Path(f"/proc/{exporter.pid}/maps").read_text())
        self.assertEqual(objd_up(port), "0")
        node.start()
        self.assertEqual(objd_up(port), "1")

    def test_a_node_is_ready_from_its_joining_on_also_while_the_directory_is_away(self):
        first = self.add_node()
        node = self.add_node()
        _, port = start_exporter(self, node.objctl)
        self.assertEqual(fetch(port, "/ready"), (200, "ready\n"))
        first.stop()
        wait_until(lambda: "\nobjd_cluster_directory_connected 0\n" in fetch(port)[1])
        self.assertEqual(fetch(port, "/ready")[0], 200)
        node.stop()
        self.assertEqual(fetch(port, "/ready")[0], 503)
        node.start(waits=False)
        wait_until(lambda: objd_up(port) == "1")
        status, why = fetch(port, "/ready")
        self.assertEqual(status, 503)
        self.assertIn("has not joined", why)

    def test_reports_a_stopped_daemon_to_many_clients_at_once(self):
        node = self.add_node()
        _, port = start_exporter(self, [*node.objctl, "--timeout", "200"])
        node.process.send_signal(signal.SIGSTOP)
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            self.assertEqual(list(pool.map(objd_up, [port] * 20)), ["0"] * 20)

    def test_answers_other_paths_and_methods(self):
        _, port = start_exporter(self, NO_DAEMON)
        self.assertEqual(fetch(port, method="HEAD"), (200, ""))
        self.assertEqual(fetch(port, "/")[0], 200)
        self.assertEqual(fetch(port, "/other")[0], 404)
        self.assertEqual(fetch(port, method="POST")[0], 405)
        self.assertEqual(objd_up(port, path="/metrics?x=1"), "0")
        self.assertEqual(objd_up(port, headers={"Range": "bytes=0-1,900000-900001"}), "0")

    def test_survives_bad_requests(self):
        exporter, port = start_exporter(self, NO_DAEMON)
        get = b"GET /metrics HTTP/1.1\r\n"
        for request in (b"", b"\r\n\r\n", bytes(range(256)) * 4, get, get + b"\r\n",
                        b"GET /%zz%00 HTTP/9\r\n\r\n",
                        b"GET /" + b"a" * 9000 + b" HTTP/1.1\r\n\r\n",
                        get + b"Range: bytes=" + b"9" * 7000 + b"-\r\n\r\n",
                        get + b"Range: bytes=" + b"1-2," * 1900 + b"1-2\r\n\r\n",
                        b"POST / HTTP/1.1\r\nContent-Length: 99999999999\r\n\r\n"):
            with self.connect(port) as client:
                client.sendall(request)
                with contextlib.suppress(OSError):
                    client.shutdown(socket.SHUT_WR)
                    client.recv(1)
            self.assertEqual(objd_up(port), "0", request[:40])
        self.assertIsNone(exporter.poll())

    def test_refuses_a_request_that_is_too_long(self):
        _, port = start_exporter(self, NO_DAEMON)
        client = self.connect(port)
        with contextlib.suppress(ConnectionError):
            client.sendall(b"GET /metrics HTTP/1.1\r\n" + b"X: y\r\n" * 5000 + b"\r\n")
            self.assertNotIn(b" 200 ", client.recv(100))

    def test_idle_clients_make_way_for_a_scrape(self):
        _, port = start_exporter(self, NO_DAEMON)
        idle = [self.connect(port) for _ in range(100)]
        self.assertEqual(objd_up(port), "0")
        closed, _, _ = select.select(idle, [], [], 0)
        self.assertLessEqual(set(idle[:36]), set(closed))

    def test_drops_a_client_that_trickles(self):
        _, port = start_exporter(self, NO_DAEMON)
        client = self.connect(port)
        with contextlib.suppress(ConnectionError):
            for _ in range(120):
                client.sendall(b"G")
                if select.select([client], [], [], 0.5)[0]:
                    return
            self.fail("still connected after a minute")

    def test_listens_on_names_and_ipv6(self):
        _, port = start_exporter(self, NO_DAEMON, "localhost:0")
        self.assertEqual(objd_up(port), "0")
        if has_ipv6():
            _, port = start_exporter(self, NO_DAEMON, "[::1]:0")
            self.assertEqual(objd_up(port, host="::1"), "0")
        else:
            self.assertEqual(self.refusal("--listen", "[::1]:0")[0], 1)

    def test_a_signal_ends_it_and_frees_the_port(self):
        port = 0
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(number, signal.SIG_DFL)  # an ignored signal would be inherited
            exporter, port = start_exporter(self, NO_DAEMON, f"127.0.0.1:{port}")
            self.connect(port).sendall(b"GET /met")
            self.assertEqual(objd_up(port), "0")
            exporter.send_signal(number)
            self.assertEqual(exporter.wait(60), 0)

    def test_refuses_a_port_in_use(self):
        _, port = start_exporter(self, NO_DAEMON)
        code, message = self.refusal("--listen", f"127.0.0.1:{port}")
        self.assertEqual(code, 1)
        self.assertIn(f"127.0.0.1:{port}: Address already in use", message)

    def test_refuses_wrong_arguments(self):
        for address in ("", "9461", "::1:9461", "localhost:65536", "localhost:http"):
            self.assertEqual(self.refusal("--listen", address)[0], 2, address)
        self.assertEqual(self.refusal("--listen", "127.0.0.1:0", "--output", "-")[0], 2)


if __name__ == "__main__":
    unittest.main()
