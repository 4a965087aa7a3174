# SPDX-License-Identifier: Apache-2.0
"""What all Python tests share. They need tests/ on PYTHONPATH, and objd's programs on PATH.

Only functions import the package objd, because a build with a sanitizer has none.
"""
from support.cases import ClusterCase, new_folder, spawn, start_exporter
from support.cluster import Cluster, private_nodes
from support.daemon import OBJCTL, OBJD, OBJDIR, Daemon
from support.home import SECRET
from support.network import (
    DEFAULT_TRANSPORT, TRANSPORT, free_address, load_tests, skip_if_alone_over_verbs)
from support.processes import (
    Background, Child, is_blocked, is_running, private_mib, run_recipe, script, stop)
from support.stores import MIB, churn, is_in_arena, kill, objctl, start, status, stopped, views
from support.waiting import DEADLINE, WaitedInVain, wait_until
from support.workloads import content, exchange, load

__all__ = [
    "Background", "Child", "Cluster", "ClusterCase", "DEADLINE", "DEFAULT_TRANSPORT", "Daemon",
    "MIB", "OBJCTL", "OBJD", "OBJDIR", "SECRET", "TRANSPORT", "churn", "content", "exchange",
    "free_address",
    "is_blocked", "is_in_arena", "is_running", "kill", "load", "load_tests", "new_folder", "objctl",
    "private_mib", "private_nodes", "run_recipe", "script", "skip_if_alone_over_verbs", "spawn",
    "start", "start_exporter", "status", "stop", "stopped", "views", "wait_until",
    "WaitedInVain"]
