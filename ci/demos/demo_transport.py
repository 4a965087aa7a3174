#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Says which transport brought a node its bytes, judging by the daemon's own counters.

Usage: objctl status --json | demo_transport.py
"""
import json
import sys
from typing import Any

Cluster = dict[str, Any]  # the field "cluster" of the status report


def why_not_verbs(cluster: Cluster) -> str:
    """Empty if every byte that the node pulled came over verbs; otherwise the reason."""
    downgrades = cluster["downgrades"]
    if downgrades["last"] is not None:
        return str(downgrades["last"]["why"])
    if not cluster["transport"].startswith("verbs "):
        return f"the node's transport is {cluster['transport']}"
    if downgrades["diverted"] or downgrades["asked_again"]:
        return f"{downgrades['diverted'] + downgrades['asked_again']} reads fell back to TCP"
    if cluster["same_host"]["read_bytes"]:
        return f"{cluster['same_host']['read_bytes']} bytes were copied from shared memory"
    return ""


def describe(cluster: Cluster) -> str:
    pulled, copied = cluster["pulled_bytes"], cluster["same_host"]["read_bytes"]
    reason = why_not_verbs(cluster)
    if not reason:
        return f"{pulled} bytes came by one-sided RDMA reads: {cluster['transport']}"
    if copied >= pulled:
        return f"{pulled} bytes were copied from the other daemons' shared memory"
    if copied:
        return (f"{copied} bytes were copied from the other daemons' shared memory; "
                f"{pulled - copied} came over TCP before that memory was mapped")
    # With a usable port, some reads may have used it before or after the fallback.
    share = "some or all of them " if cluster["transport"].startswith("verbs ") else ""
    return f"{pulled} bytes came, {share}over TCP and not over verbs: {reason}"


if __name__ == "__main__":
    print(describe(json.load(sys.stdin)["cluster"]))
