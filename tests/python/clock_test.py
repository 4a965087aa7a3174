# SPDX-License-Identifier: Apache-2.0
"""Real daemons whose wall clock steps between two starts. sim/whole_clock has the other cases."""
import os
import signal
import time

import pytest

import objd
import support
from support import DEADLINE

STEP_S = 8 * 3600
TTL_S = 3600


def stepped(cluster):
    """Returns the file that holds a daemon's step, and the environment that applies it."""
    step = cluster.folder / "step"
    library = cluster.folder / "clock.so"  # LD_PRELOAD cannot name a path with a space
    library.symlink_to(os.environ["STEPPED_CLOCK"])
    return step, {"OBJ_TEST_CLOCK_STEP": str(step),
                  "LD_PRELOAD": f"{library} {os.environ.get('LD_PRELOAD', '')}"}


def test_a_node_that_is_alone_keeps_the_remainder_of_a_ttl():
    with support.Cluster() as cluster:
        step, env = stepped(cluster)
        node = cluster.prepare(has_storage=True, env=env).start()
        before = time.monotonic()
        node.store.put("lease", 1, durable=True, ttl=TTL_S)
        after = time.monotonic()
        for steps, how in (1, None), (-1, signal.SIGTERM), (2, signal.SIGKILL), (0, None):
            step.write_text(str(steps * STEP_S))
            if how is None:
                node.restart()
            else:
                node.stop(how)
                node.start()
            with objd.connect(node.socket) as store:
                least = time.monotonic() - after
                (entry,) = store.list()
                assert least - 0.05 <= TTL_S - entry.ttl <= time.monotonic() - before + 0.05


def test_a_node_whose_clock_was_set_back_joins_and_its_frozen_predecessor_does_not():
    with support.Cluster(net_devices="lo") as cluster:
        step, env = stepped(cluster)
        cluster.add_directory()
        reader = cluster.add(node_id=1, ready_by="nodes")
        frozen = cluster.add(node_id=2, ready_by="nodes")
        support.stop(frozen.process.pid)
        step.write_text(str(-STEP_S))
        successor = cluster.add(node_id=2, env=env, ready_by="nodes")
        assert successor.status()["incarnation"] < reader.status()["incarnation"]
        successor.store.put("value", 7, timeout=DEADLINE)

        support.stop(successor.process.pid)
        frozen.process.send_signal(signal.SIGCONT)
        frozen.wait_for_log("event=directory_refuses_node")
        successor.process.send_signal(signal.SIGCONT)
        assert reader.store.get("value", DEADLINE) == 7
        with pytest.raises(objd.Error):
            frozen.store.put("other", 1, timeout=0.2)
