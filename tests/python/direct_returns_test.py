# SPDX-License-Identifier: Apache-2.0
"""A stored put that another hides stops its node's direct reads only for as long as it exists."""
import itertools

import support
from support import DEADLINE, MIB


def test_direct_reads_return_when_a_hidden_stored_put_is_replaced(tmp_path):
    options = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "same_host": "off",
               "pool": "off"}
    names = map(str, itertools.count())
    with (support.start(**options) as holder,
          support.start("4M", directory=support.status(holder)["cluster"]["directory"],
                        spill_directory=tmp_path, local_fs_capacity_threshold=1,
                        **options) as reader):
        def reads_directly():
            name, before = next(names), support.status(reader)["cluster"]["direct"]["reads"]
            holder.put(name, b"bytes", visible=True, timeout=DEADLINE)
            for _ in range(8):
                assert reader.read(name, DEADLINE) == b"bytes"
            return support.status(reader)["cluster"]["direct"]["reads"] > before

        support.wait_until(reads_directly)
        holder.put("rival", b"shown", visible=True)
        reader.put("rival", bytes(2 * MIB))
        reader.create("leaves no room", 3 * MIB, timeout=DEADLINE).abort()
        support.wait_until(lambda: not reads_directly())
        reader.put("rival", b"new", replace=True)
        support.wait_until(reads_directly)
