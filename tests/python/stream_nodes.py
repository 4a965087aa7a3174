# SPDX-License-Identifier: Apache-2.0
"""Three nodes for the tests of get_newer and of streams. The first runs the directory."""
import contextlib
import itertools

import objd
from restart_test import Daemon, start_cluster


@contextlib.contextmanager
def three_nodes(folder):
    """Each daemon has a connected `store`."""
    numbers = itertools.count()
    with contextlib.ExitStack() as stack:
        def start(**settings):
            daemon = Daemon(folder / str(next(numbers)), **settings)
            stack.callback(daemon.stop)
            daemon.store = stack.enter_context(objd.connect(daemon.socket))
            return daemon

        yield start_cluster(start, 3, same_host="off", pool="off", node_loss_timeout_s=3)
