# SPDX-License-Identifier: Apache-2.0
"""With the settings of the tier rxe's part `messages`, lookups send hardly any TCP packets."""
import os
import pathlib
import sys
import unittest

import objd
from support import status

PATIENCE_S = 120
LOOKUPS = 200


def tcp_packets():
    lines = pathlib.Path("/proc/net/snmp").read_text().splitlines()
    names, counts = (line.split() for line in lines if line.startswith("Tcp:"))
    return int(counts[names.index("OutSegs")])


def packets_of_lookups(**settings):
    settings.update(listen="127.0.0.1:0", objects_max=1024, poll_us=0, stop_timeout_s=0)
    with (objd.start("4M", **settings) as first,
          objd.start("4M", directory=status(first)["cluster"]["directory"], **settings) as second):
        second.lookup(["joined"], PATIENCE_S)
        before = tcp_packets()
        for number in range(LOOKUPS):
            second.lookup([str(number)], PATIENCE_S)
        return tcp_packets() - before


class Messages(unittest.TestCase):
    def test_go_over_rdma_only_on_request(self):
        self.assertGreaterEqual(packets_of_lookups(net_devices="lo"), 2 * LOOKUPS)
        self.assertLess(packets_of_lookups(net_devices="lo,rxe0:1", ucx_transports="rc"),
                        LOOKUPS / 2)


if __name__ == "__main__":
    if os.environ.get("OBJ_RXE_DEVICES") != "one-device":
        print("needs a guest of ci/rxe/run")
        sys.exit(77)
    unittest.main()
