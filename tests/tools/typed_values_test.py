#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The programs read values with the shared parsers, and explain the ones that they refuse.

tests/base/parse_test.cc has the spellings; this file shows that keys and flags are wired to them.
Usage: typed_values_test.py OBJD OBJDIR OBJCTL
"""
import subprocess
import sys
import unittest

OBJD, OBJDIR, OBJCTL = sys.argv[1:4]


def run(*command, text=""):
    return subprocess.run(command, input=text, capture_output=True, text=True, check=False,
                          timeout=20)


def check_config(program, text):
    return run(program, "--config", "/dev/stdin", "--print-config", text=text)


class TypedValues(unittest.TestCase):
    def test_daemons_accept_usual_spellings(self):
        shared = "log_level = Warning\nOBJECTS-MAX = 1,000\nnet_devices = eth0 , eth1,\n"
        shared += "etcd = HTTPS://a:2379/ , https://[fd00::1]:2379,\netcd_prefix = one\n"
        of_objd = ("object_store_memory = 12.5 %\nhuge_pages = 2 MiB\nhuge_pages_reserve = False\n"
                   "object_spilling_threshold = 80 %\npull_bandwidth = 1.5 GB/s\nsame_host = no\n"
                   "rdma_pkey = 0X8001\nrdma_address = 10.1.0.0 / 16\nrdma_traffic_class = Auto\n"
                   "listen = 127.0.0.1:1\ndirectory = 127.0.0.1:2 , 127.0.0.1:3,\n")
        for program, text in ((OBJDIR, shared), (OBJD, shared + of_objd)):
            done = check_config(program, text)
            self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_a_refusal_names_its_cause(self):
        for text, cause in (("object_max = 100", "did you mean objects_max?"),
                            ("object_store_memory = 1,5G", "comma"),
                            ("object_store_memory = 8", "without a unit means bytes"),
                            ("object_spilling_threshold = 0,8", "decimal point"),
                            ("pull_bandwidth = 10Gb", "may mean bits"),
                            ("rdma_pkey = 1", "not its index"),
                            ("rdma_address = eth0", "10.1.0.0/16"),
                            ("rdma_traffic_class = 256", "or auto"),
                            ("rdma_service_level = 16", "or auto"),
                            ("rdma_device = off", "transport = ucx"),
                            ("rdma_device = None", "transport = ucx"),
                            ("rdma_device = lo", "rdma link"),
                            ("rdma_device = 10.1.0.0/16", "rdma_address"),
                            ("rdma_device = 0,1", "such as mlx5_0"),
                            ("rdma_device = mlx5_0:ib", "such as mlx5_0"),
                            ("rdma_device = ^", "must name a port"),
                            ("heartbeat_ms = 2s", "without decimals or a unit"),
                            ("net_devices = eth0 eth1", "separated by commas"),
                            ("spill_directory = /no/a /no/b", "by commas"),
                            ("etcd = 10.0.0.1:2379", "such as https://"),
                            ("etcd = http://a", "such as https://"),
                            ("etcd = http://a:1/v3", "such as https://"),
                            ("etcd = http://a:1,http://a:1/", "twice"),
                            ("etcd = http://a:1,https://b:1", "mixes"),
                            ("etcd = http://a:1\netcd_ca_file = /a", "https://"),
                            ("etcd_key_file = /a", "needs etcd_cert_file"),
                            ("etcd_prefix = /", "such as /objd/"),
                            ("listen = 127.0.0.1:1\ndirectory = a:2 b:2", "separated by commas")):
            with self.subTest(text):
                done = check_config(OBJD, text)
                self.assertEqual(done.returncode, 2)
                self.assertIn(cause, done.stderr)

    def test_an_unknown_flag_gets_the_nearest_one(self):
        self.assertIn("--lease-ms?", run(OBJDIR, "--lease_ms=5").stderr)

    def test_a_path_that_may_hold_a_comment_is_kept_with_a_warning(self):
        done = check_config(OBJD, "log_file = /a ;b")
        self.assertIn('log_file = "/a ;b"', done.stdout)
        self.assertIn("comment", done.stderr)

    def test_objctl_shares_the_parsers(self):
        ls = (OBJCTL, "--socket", "/nowhere/socket", "ls")
        typed = ("--min-size", "4 Gi", "--state", "Sealed, spilled")
        self.assertEqual(run(*ls, *typed).stderr, run(*ls).stderr)
        self.assertIn("comma", run(*ls, "--min-size", "1,5G").stderr)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
