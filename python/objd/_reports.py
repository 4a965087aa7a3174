# SPDX-License-Identifier: Apache-2.0
"""What the adapters need to know from the daemon's reports. objctl(1) describes their fields."""
import contextlib
import json
import logging
from typing import Any

from objd._core import Client, read_report
from objd._errors import Error, UnavailableError

# The topics of obj_status().
_NODE, _NODES, _SCOPES = 0, 3, 13

_log = logging.getLogger("objd")


def _report(client: Client, topic: int) -> Any:
    report = json.loads(read_report(client, topic))
    if "error" in report:
        raise UnavailableError(str(report["error"]))
    return report


class Node:
    """The state of the client's own node at one moment."""

    def __init__(self, client: Client) -> None:
        report = _report(client, _NODE)
        cluster = report.get("cluster") or {}
        self._storage = (report.get("storage") or {}).get("directories", [])
        self.id: int | None = cluster.get("node")  # None without a cluster
        self.uses_rdma: bool = cluster.get("transport", "").startswith("verbs")
        self.capacity_bytes: int = report["arena"]["capacity_bytes"]
        self.kept_bytes: int = sum(report["ledger"].get(kind, {}).get("bytes", 0)
                                   for kind in ("kept", "owner_pinned"))
        self.given_bytes: int = cluster.get("pool", {}).get("given_bytes", 0)  # to other nodes

    def can_spill(self, size: int) -> bool:
        """Returns whether a spill directory or a bucket works and has room."""
        return any(each["working"] and each["room_bytes"] >= size for each in self._storage)

    def room_for_copies(self) -> int:
        """Returns the bytes that fetched objects may take. Spilling can free half of the memory."""
        room, half = self.capacity_bytes - self.kept_bytes, self.capacity_bytes // 2
        return max(room, half) if self.can_spill(half) else room


def count_nodes(client: Client) -> int:
    """Counts the nodes that can take a replica. REQUIRES: the node is in a cluster."""
    return sum(each["status"] == "alive" and not each.get("draining")
               for each in _report(client, _NODES)["nodes"])


def has_silent_nodes(client: Client) -> bool:
    """A restarted directory lists only the nodes that it has heard, but knows its members."""
    return bool(_report(client, _NODE)["cluster"]["nodes_absent"]) or any(
        each["status"] != "alive" for each in _report(client, _NODES)["nodes"])


def warn_of_few_nodes(client: Client, name: str, replicas: int) -> None:
    """A replicated put waits for further nodes in silence, for as long as its timeout."""
    with contextlib.suppress(Error):
        if replicas == 1 or Node(client).id is None:
            return
        if (count := count_nodes(client)) < replicas:
            _log.warning("%r waits for more nodes: it has replicas=%d, and the cluster has %d that "
                         "can take a copy. Start one, or lower `replicas`", name, replicas, count)


def scopes_in_use(client: Client) -> set[str]:
    """Returns the scopes that have members. The leader first asks all connected nodes."""
    return {each["name"] for each in _report(client, _SCOPES)["scopes"] if each["members"]}


def lasting_scopes(client: Client) -> set[str]:
    return {each["name"] for each in _report(client, _SCOPES)["scopes"] if each["lasting"]}
