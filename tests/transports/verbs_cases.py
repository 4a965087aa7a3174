# SPDX-License-Identifier: Apache-2.0
"""A plug-in of pytest: selects the cases of a run over verbs."""
import fnmatch
import os


def has_one_node(item):
    """The fixture `store` is a daemon without a network, and so is `node` with "alone"."""
    if "nodes" in item.fixturenames:
        return False
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    if "node" in parameters:
        return parameters["node"] == "alone"
    return "store" in item.fixturenames


def pytest_collection_modifyitems(config, items):
    patterns = os.environ["OBJ_TEST_LEFT_OUT"].split()
    left_out = [item for item in items if has_one_node(item)
                or any(fnmatch.fnmatchcase(item.name, pattern) for pattern in patterns)]
    config.hook.pytest_deselected(items=left_out)
    items[:] = [item for item in items if item not in left_out]
