# SPDX-License-Identifier: Apache-2.0
"""The values of this folder's files, which the package of commit d31113ae has stored.

Run with that package, this script writes them: NAME.data and NAME.metadata for each object.
"""
import pathlib

import numpy as np

import objd

FOLDER = pathlib.Path(__file__).parent


def plain():
    frozen = np.arange(6.0).reshape(2, 3).T
    frozen.flags.writeable = False
    return {"bytes": b"\0abc", "str": "gr\u00fc\u00df", "list": [1, None, (2.5,)],
            "array": frozen, "arrays": {"a": np.arange(5, dtype="u2"), "text": "x" * 4200}}


def of_hosts():
    import pyarrow
    import torch

    return {"tensors": {"w": torch.arange(6.0).view(2, 3).t(), "b": torch.ones(3).bfloat16(),
                        "p": torch.nn.Parameter(torch.zeros(2))},
            "table": pyarrow.table({"n": range(8), "s": list("abcdefgh")}).slice(2, 3)}


def load(store, name):
    """Puts the object back as it was stored."""
    options = objd._core.PutOptions(name, None, False, None, None, False, 1)
    store._put(name, [(FOLDER / f"{name}.data").read_bytes()],
               (FOLDER / f"{name}.metadata").read_bytes(), 10, options)


if __name__ == "__main__":
    with objd.start(memory="32M") as started:
        for key, value in {**plain(), **of_hosts()}.items():
            started.put(key, value)
            view = started.get_buffer(key)
            (FOLDER / f"{key}.data").write_bytes(view)
            (FOLDER / f"{key}.metadata").write_bytes(view.obj.metadata(1 << 20))
