# SPDX-License-Identifier: Apache-2.0
"""The commands of the serving guide, and two nodes to run them on."""
import contextlib
import itertools
import json
import pathlib
import random
import re
import shlex
import time

import psutil
import pytest

import support

GUIDE = (pathlib.Path(__file__).resolve().parents[4] / "docs/guide/serving.md").read_text()
PATIENT = {"timeout": support.DEADLINE, "lookup_timeout": support.DEADLINE}  # for a busy machine
_fillers = itertools.count()

assert [name for name, link in psutil.net_if_stats().items() if link.isup] == ["lo"], \
    "run this with tests/python/engines/caches/offline"


def command(start):
    """Returns the words of the guide's command that begins so."""
    text = re.search(rf"```sh\n({re.escape(start)}.*?)```", GUIDE, re.DOTALL)[1]
    return shlex.split(text.replace("\\\n", " "))


def value_of(option, words):
    return words[words.index(option) + 1]


SGLANG = command("python3 -m sglang.launch_server")
SGLANG_EXTRA = json.loads(value_of("--hicache-storage-backend-extra-config", SGLANG))
LMCACHE = command("lmcache server")
LMCACHE_ADAPTER = json.loads(value_of("--l2-adapter", LMCACHE))


def tokens(seed, count):
    return random.Random(seed).choices(range(3, 500), k=count)


@contextlib.contextmanager
def two_nodes(memory):
    with support.Cluster(transport=support.TRANSPORT, net_devices="lo", poll_us=0,
                         object_store_memory=memory) as cluster:
        cluster.reserve_directories()
        first, second = cluster.add(), cluster.add()
        wait_for_reports(first, second)
        yield first, second


@pytest.fixture(scope="module")
def nodes():
    with two_nodes("128M") as started:
        yield started


@pytest.fixture
def small_nodes():
    with two_nodes("16M") as started:
        yield started


def wait_for_reports(writer, reader):
    """Returns when the reader's node can find all that the writer's has stored so far."""
    name = f"mark-{next(_fillers)}"
    writer.store.put(name, b"", cache=True)
    support.wait_until(lambda: reader.store.lookup([name])[0].exists)


def fill_twice(node, use_prefix):
    """Puts twice the memory of a small node, and calls use_prefix(turn) for each quarter of it."""
    for turn in range(8):
        use_prefix(turn)
        time.sleep(0.3)  # nothing tells when objd has heard of a use
        for _ in range(4):
            node.store.put(f"filler-{next(_fillers)}", bytes(support.MIB), cache=True)
