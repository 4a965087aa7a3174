# SPDX-License-Identifier: Apache-2.0
"""The transport of this run, and ports that nothing else takes."""
import atexit
import contextlib
import fnmatch
import os
import random
import socket
import unittest

# tests/transports/run sets it to "verbs". Otherwise a test has TCP, or objd's own choice.
TRANSPORT = os.environ.get("OBJ_TEST_TRANSPORT", "ucx")
DEFAULT_TRANSPORT = os.environ.get("OBJ_TEST_TRANSPORT", "auto")
PORTS = range(20_000, 30_000)  # below those that the kernel hands out


def free_address(ports=PORTS):
    """No other test gets its port while this process lives, also while nothing listens there."""
    for port in random.SystemRandom().sample(ports, min(len(ports), 100)):
        with (socket.socket(socket.AF_UNIX) as lock, socket.socket() as probe,
              contextlib.suppress(OSError)):
            lock.bind(f"\0objd-test-port-{port}")
            probe.bind(("127.0.0.1", port))
            atexit.register(lock.dup().close)
            return f"127.0.0.1:{port}"
    raise OSError(f"found no free port in {ports}")


def skip_if_alone_over_verbs(settings):
    if TRANSPORT == "verbs" and "listen" not in settings:
        raise unittest.SkipTest("a node without a network has no transport")


def load_tests(_loader, classes, _pattern):
    """unittest calls this in a file that imports it. It drops what two_nodes.txt leaves out."""
    patterns = os.environ.get("OBJ_TEST_LEFT_OUT", "").split()
    return unittest.TestSuite(case for cases in classes for case in cases if not any(
        fnmatch.fnmatchcase(case.id(), f"*.{pattern}") for pattern in patterns))
