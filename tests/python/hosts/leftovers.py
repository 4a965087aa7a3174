# SPDX-License-Identifier: Apache-2.0
"""The scopes and the parts of files that an adapter has left in a store."""
import json

import support


def scopes(store):
    return [each["name"] for each in json.loads(support.objctl(store, "scopes", "--json"))["scopes"]
            if each["objects"] > 0]


def parts(store):
    return {entry.id for entry in store.list() if entry.name is None}


def await_parts(store, count=0):
    """The leader frees them a moment after their last name has gone."""
    support.wait_until(lambda: len(parts(store)) == count)
