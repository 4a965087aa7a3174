# SPDX-License-Identifier: Apache-2.0
"""A local folder as a dict from paths to bytes. None stands for an empty folder."""
import os


def write(root, tree):
    for name, data in tree.items():
        path = f"{root}/{name}"
        os.makedirs(path if data is None else os.path.dirname(path), exist_ok=True)
        if data is not None:
            with open(path, "wb") as file:
                file.write(data)
    return root


def read(root):
    tree = {}
    for folder, folders, names in os.walk(root):
        if not folders and not names:
            tree[os.path.relpath(folder, root)] = None
        for name in names:
            with open(f"{folder}/{name}", "rb") as file:
                tree[os.path.relpath(file.name, root)] = file.read()
    return tree
