# SPDX-License-Identifier: Apache-2.0
"""Runs a script in a network namespace that has only loopback, and starts Ray there."""
import os
import socket
import subprocess
import sys
from typing import Any

from work import ComparisonError

OUTER_NETWORK = "OBJD_COMPARE_OUTER_NETWORK"
# A process namespace ends every daemon with the script. The host name spares DNS lookups.
UNSHARE = ["unshare", "--net", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"]
RAY_ENVIRONMENT = {
    "RAY_USAGE_STATS_ENABLED": "0",
    "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",  # uses loopback, and probes for no other address
    "RAY_preallocate_plasma_memory": "1",  # as objd populates its arena
    "RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO": "0",  # this and the next silence notices
    "GRPC_VERBOSITY": "ERROR",
}


def is_isolated() -> bool:
    network = os.readlink("/proc/self/ns/net")
    return os.environ.get(OUTER_NETWORK, network) != network


def enter_namespaces() -> None:
    """Starts this script again in new namespaces, and returns only there. Import Ray after it."""
    if not is_isolated():
        unshare = UNSHARE + ([] if os.geteuid() == 0 else ["--map-root-user"])
        if subprocess.run([*unshare, "true"]).returncode != 0:
            raise ComparisonError("cannot make a network namespace; allow user namespaces, or "
                                  "run as root")
        os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv],
                   {**os.environ, **RAY_ENVIRONMENT,
                    OUTER_NETWORK: os.readlink("/proc/self/ns/net")})
    socket.sethostname("localhost")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True,
                   env={"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"})


def start_ray(environments: list[dict[str, str]], memory_bytes: int) -> Any:
    """Connects to a new cluster. Node N has one resource "nodeN", and adds its environment."""
    if not is_isolated():
        raise ComparisonError("Ray starts only after enter_namespaces()")
    import ray
    import ray.cluster_utils

    # The API server asks cloud metadata services where it runs, also with usage statistics off.
    # Objects do not need it.
    if not hasattr(ray._private.node.Node, "start_api_server"):
        sys.exit(f"cannot turn off the API server of Ray {ray.__version__}; use Ray 2.54")
    ray._private.node.Node.start_api_server = lambda *_, **__: None
    cluster = ray.cluster_utils.Cluster()
    for rank, environment in enumerate(environments):
        os.environ.update(environment)
        cluster.add_node(
            num_cpus=1, resources={f"node{rank}": 1}, object_store_memory=memory_bytes,
            node_ip_address="127.0.0.1", include_dashboard=False, no_monitor=True,
            include_log_monitor=False)
    ray.init(cluster.address, logging_level="error", log_to_driver=False)
    return cluster
