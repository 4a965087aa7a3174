# SPDX-License-Identifier: Apache-2.0
"""What the tests of files and of Zarr share: a cluster, and a look at the parts of files."""
import contextlib
import json
import socket

import objd
import support


@contextlib.contextmanager
def two_nodes(**settings):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        directory = f"127.0.0.1:{probe.getsockname()[1]}"
    options = {"listen": "127.0.0.1:0", "transport": "ucx", "net_devices": "lo"}
    with support.start(directory_listen=directory, **options, **settings) as first, \
            support.start(directory=directory, **options) as second:
        first.put("joined", 1)
        second.get("joined", support.DEADLINE)
        yield first, second


def scopes(store):
    return [each["name"] for each in json.loads(support.objctl(store, "scopes", "--json"))["scopes"]
            if each["objects"] > 0]


def parts(store):
    return {entry.id for entry in store.list(cluster=True)
            if entry.name is None and entry.id != objd.Id.from_name(f"{entry.scope}/trail")}
