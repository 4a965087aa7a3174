# SPDX-License-Identifier: Apache-2.0
"""What the soak test measures, and by how much each gauge may rise in the second half of a run."""
import base64
import contextlib
import json
import os
import pathlib
import re
import urllib.request

from etcd_members import encoded
from support import DEADLINE, wait_until

ALLOWANCES = {
    "private KiB": 3072, "descriptors": 8, "mappings": 16, "threads": 3,
    "files": 8, "spill KiB": 8192, "state KiB": 1024,
    "tombstones": 1000, "nodes_absent": 2, "objects": 4000,
    "keys": 100, "values KiB": 256,
}


def count_threads(process):
    """Leaves out the workers of io_uring, which the kernel starts and ends as it likes."""
    count = 0
    for thread in (process / "task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            count += not (thread / "comm").read_text().startswith("iou-")
    return count


def of_process(pid):
    folder = pathlib.Path(f"/proc/{pid}")
    return {"private KiB": int(re.search(r"RssAnon:\s*(\d+)", (folder / "status").read_text())[1]),
            "descriptors": len(os.listdir(folder / "fd")),
            "mappings": (folder / "maps").read_text().count("\n"),
            "threads": count_threads(folder)}


def of_files(daemon):
    gauges = dict.fromkeys(["files", "spill KiB", "state KiB"], 0)
    for folder, _, names in os.walk(daemon.folder):
        kind = "spill KiB" if folder.startswith(str(daemon.folder / "spill")) else "state KiB"
        for name in set(names) - {"log"}:
            with contextlib.suppress(FileNotFoundError):
                gauges[kind] += os.lstat(f"{folder}/{name}").st_blocks // 2
                gauges["files"] += 1
    return gauges


def of_etcd(url):
    """The keys that exist now. The size of etcd's file follows its compactions instead."""
    request = json.dumps({"key": encoded("/objd/"), "range_end": encoded("/objd0")}).encode()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{url}/v3/kv/range", request, DEADLINE) as answer:
        entries = json.load(answer)["kvs"]
    sizes = [len(base64.b64decode(each.get("value", ""))) for each in entries]
    return {"keys": len(sizes), "values KiB": sum(sizes) >> 10}


def of_cluster(node):
    def with_figures():
        report = node.cluster()
        return report["leader_figures"] and report  # a new leader sends them a moment later

    report = wait_until(with_figures, what="the leader's figures")
    return {"tombstones": report["tombstones"], "nodes_absent": report["nodes_absent"],
            "objects": report["leader_figures"]["objects"]}


def measure(site):
    """Returns the value of each (owner, gauge)."""
    owners = {name: of_process(daemon.process.pid) | of_files(daemon)
              for name, daemon in site.daemons.items()}
    owners["cluster"] = of_cluster(site.nodes[0])
    owners["etcd"] = of_etcd(site.etcd)
    owners["client"] = of_process(os.getpid())
    return {(owner, gauge): value for owner, gauges in owners.items()
            for gauge, value in gauges.items()}
