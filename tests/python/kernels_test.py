# SPDX-License-Identifier: Apache-2.0
"""Daemons and clients work on a kernel with large pages, and on Linux 4.18.

other_kernel.c gives each process the answers of such a kernel.
"""
import os
import subprocess
import sys

import pytest

import support

KERNELS = {"pages_of_16k": {"OBJ_TEST_PAGE_BYTES": "16384"},
           "pages_of_64k": {"OBJ_TEST_PAGE_BYTES": "65536"},
           "linux_4_18": {"OBJ_TEST_OLD_KERNEL": "1"}}

PROGRAM = """
import os, resource, sys
import numpy as np
import objd, support
page = int(os.environ.get("OBJ_TEST_PAGE_BYTES", 4096))
assert resource.getpagesize() == page
if "OBJ_TEST_OLD_KERNEL" in os.environ:
    try:
        os.pidfd_open(os.getpid())
        sys.exit("the kernel is not old")
    except OSError:
        pass
network = dict(listen="127.0.0.1:0", net_devices="lo", same_host=sys.argv[2])
data = {str(size): os.urandom(size) for size in (0, 1, 5000, 70_001, 3 << 20)}
with support.start(spill_directory=sys.argv[1], **network) as first:
    directory = support.status(first)["cluster"]["directory"]
    with support.start(directory=directory, **network) as second:
        first.put_many(data)
        buffer = second.allocate(4_000_001)
        for key, value in data.items():
            assert second.get_into(key, buffer[1:], 30) == len(value)
            assert buffer[1:1 + len(value)] == value
            assert second.get(key, 30) == value
        first.put("array", np.arange(1 << 20))
        array = first.get("array", writable=True)
        array += 1
        assert array[5] == 6 and first.get("array")[5] == 5
        for number in range(48):
            first.put(f"filler/{number}", bytes([number]) * (1 << 20))
        assert all(first.get(key, 30) == value for key, value in data.items())
"""


@pytest.fixture(params=KERNELS)
def kernel(request):
    preloaded = f"{os.environ['OTHER_KERNEL']} {os.environ.get('LD_PRELOAD', '')}"
    # To install its hooks, UCX would protect pretended pages, and with them other libraries' data.
    return dict(os.environ, LD_PRELOAD=preloaded, UCX_MEM_EVENTS="n", **KERNELS[request.param])


@pytest.mark.parametrize("same_host", ["off", "auto"])
def test_objects_move_between_nodes_buffers_and_storage(kernel, same_host, tmp_path):
    subprocess.run([sys.executable, "-c", PROGRAM, tmp_path, same_host], env=kernel, check=True,
                   cwd=os.path.dirname(__file__), timeout=4 * support.DEADLINE)


def test_an_attached_job_holds_its_scope_until_it_ends(kernel):
    with support.start(scope_grace_period_s=0) as store:
        job = "echo x | objctl put - --name a; cat"
        with subprocess.Popen(["objrun", "--attach", "sh", "-c", job],
                              env=dict(kernel, OBJD_SOCKET=store.socket), stdin=subprocess.PIPE):
            support.wait_until(lambda: "a" in store)
        support.wait_until(lambda: "a" not in store)
