# SPDX-License-Identifier: Apache-2.0
"""A plug-in of pytest: the tests of old releases, which ask for TCP, get nodes that use verbs."""
import functools
import sys

import objd


def with_verbs(start):
    @functools.wraps(start)
    def changed(*arguments, **settings):
        if "listen" in settings:
            settings["transport"] = "verbs"
        return start(*arguments, **settings)
    return changed


def pytest_collection_finish():
    objd.start = with_verbs(objd.start)
    if module := sys.modules.get("restart_test"):
        module.Daemon.__init__ = with_verbs(module.Daemon.__init__)
