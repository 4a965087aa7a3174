# SPDX-License-Identifier: Apache-2.0
"""The Python package and libobj of release 0.1 at `objctl restart` of today's daemon.

Run by old_release.sh, so `objd` and `support` are those of that release."""
import os
import random
import subprocess

import pytest

import objd
import support
from support import DEADLINE, MIB, Background

OBJCTL = os.environ["OBJ_TODAYS_BUILD"] + "/tools/objctl/objctl"
OBJECTS = {f"object {size}": random.Random(size).randbytes(size) for size in (100, 20_000, MIB)}


def restart(store):
    # Without the path, today's objctl finds today's libobj.
    subprocess.run([OBJCTL, "--socket", store.socket, "restart"], check=True, timeout=DEADLINE,
                   env=os.environ | {"LD_LIBRARY_PATH": ""})


def check_service(writer, reader, prefix):
    for key, data in OBJECTS.items():
        writer.put(prefix + key, data)
        assert reader.read_range(prefix + key, 1, len(data) - 2, DEADLINE) == data[1:-1]
        assert reader.get(prefix + key, DEADLINE) == data


def test_the_clients_are_those_of_the_release():
    assert objd.__version__ == "0.1.0"
    with open("/proc/self/maps") as maps:
        libraries = {line.split()[-1] for line in maps if "libobj.so" in line}
    assert {os.path.dirname(path) for path in libraries} == {os.environ["LD_LIBRARY_PATH"]}


def test_a_restart_disconnects_the_client_and_keeps_its_objects_and_views():
    with support.start() as owner:
        client, waiter = objd.connect(owner.socket), objd.connect(owner.socket)
        check_service(client, client, "")
        client.put("viewed", b"v" * MIB)
        view = client.get_buffer("viewed")
        waiting = Background(lambda: waiter.get("never", None))
        waiting.wait_until_blocked()
        restart(owner)

        assert isinstance(waiting.result(), objd.DisconnectedError)
        for call in (lambda: client.get("viewed"), lambda: client.put("late", 1),
                     lambda: client.read_range("viewed", 0, 1), lambda: client.delete("viewed")):
            with pytest.raises(objd.DisconnectedError):
                call()
        with objd.connect(owner.socket) as again:
            assert again.get_many(OBJECTS, 0) == list(OBJECTS.values())
            again.delete("viewed")
            support.churn(again)
            assert view == b"v" * MIB
            check_service(again, again, "later ")


@pytest.mark.parametrize("same_host", ["auto", "off"])
def test_a_client_reads_from_a_node_that_has_restarted(same_host):
    common = {"listen": "127.0.0.1:0", "net_devices": "lo", "same_host": same_host}
    with support.start(**common) as near:
        with support.start(directory=support.status(near)["cluster"]["directory"], **common) as far:
            check_service(far, near, "")
            far.put_many({"far " + key: data for key, data in OBJECTS.items()})
            restart(far)
            for key, data in OBJECTS.items():
                assert near.read_range("far " + key, 1, 50, DEADLINE) == data[1:51]
                assert near.get("far " + key, DEADLINE) == data
