# SPDX-License-Identifier: Apache-2.0
"""What the tests of the adapters share: a cluster, and a look at the parts of files."""
import contextlib
import json

import objd
import support


@contextlib.contextmanager
def cluster(*settings):
    """Starts a node with each of the settings. The first runs the directory."""
    directory = support.free_address()
    options = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo"}
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(support.start(
            **{"directory" if number else "directory_listen": directory}, **options, **each))
            for number, each in enumerate(settings)]
        nodes[0].put("joined", 1)
        for node in nodes:
            node.get("joined", support.DEADLINE)
        yield nodes


def two_nodes(**settings):
    return cluster(settings, {})


def scopes(store):
    return [each["name"] for each in json.loads(support.objctl(store, "scopes", "--json"))["scopes"]
            if each["objects"] > 0]


def parts(store):
    return {entry.id for entry in store.list(cluster=True)
            if entry.name is None and entry.id != objd.Id.from_name(f"{entry.scope}/trail")}
