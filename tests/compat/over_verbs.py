# SPDX-License-Identifier: Apache-2.0
"""A plug-in of pytest: the tests of old releases, which ask for TCP, get nodes that use verbs."""
import functools
import os
import select
import sys

import objd


def with_verbs(start):
    @functools.wraps(start)
    def changed(*arguments, **settings):
        if "listen" in settings:
            settings["transport"] = "verbs"
        return start(*arguments, **settings)
    return changed


def until_ended(kill):
    """The card of a killed daemon answers reads until its process has ended."""
    def changed(head, victim, *arguments):
        process = os.pidfd_open(sys.modules["support"].status(victim)["pid"])
        kill(head, victim, *arguments)
        select.select([process], [], [])
        os.close(process)
    return changed


def pytest_collection_finish():
    objd.start = with_verbs(objd.start)
    if module := sys.modules.get("restart_test"):
        module.Daemon.__init__ = with_verbs(module.Daemon.__init__)
    if module := sys.modules.get("losses_test"):
        module.kill_when_known = until_ended(module.kill_when_known)
