# SPDX-License-Identifier: Apache-2.0
"""The scopes and the parts of files that an adapter has left in a store."""
import json

import objd
import support


def scopes(store):
    return [each["name"] for each in json.loads(support.objctl(store, "scopes", "--json"))["scopes"]
            if each["objects"] > 0]


def parts(store):
    return {entry.id for entry in store.list()
            if entry.name is None and entry.id != objd.Id.from_name(f"{entry.scope}/trail")}
