# SPDX-License-Identifier: Apache-2.0
"""A step of ci/demo: reads an object in a loop while `objctl restart` replaces the daemon."""
import os
import subprocess
import sys
import time

import objd


def main(socket: str) -> None:
    data = os.urandom(1 << 20)
    with objd.connect(socket) as store:
        store.put("under-restart", data)
        view = store.get_buffer("under-restart")
        print(f"$ objctl --socket {socket} restart", flush=True)
        reads, longest = 0, 0.0
        with subprocess.Popen(["objctl", "--socket", socket, "restart"]) as restart:
            while restart.poll() is None:
                started = time.monotonic()
                if store.get_buffer("under-restart") != data:
                    sys.exit("a read returned other bytes")
                reads, longest = reads + 1, max(longest, time.monotonic() - started)
        if restart.returncode != 0 or view != data or store.get("under-restart") != data:
            sys.exit("the restart has failed")
        print(f"{reads} reads, none failed; the longest took {longest * 1000:.0f} ms.",
              "The view from before is unchanged.")


if __name__ == "__main__":
    main(sys.argv[1])
