# SPDX-License-Identifier: Apache-2.0
"""A computation loses a node halfway, and finishes with the right result.

Three private daemons on this machine stand for three nodes. Each holds a third of the partial
sums. The program kills the last daemon, and its sums are rebuilt while the reader waits for them.
"""
import contextlib
import functools
import os
import signal
import socket
import struct

import objd

PARTS, PART_LENGTH = 9, 10_000
computed: list[int] = []


def sum_of_squares(part: int) -> int:
    computed.append(part)
    return sum(n * n for n in range(part * PART_LENGTH, (part + 1) * PART_LENGTH))


def start_nodes(stack: contextlib.ExitStack) -> list[objd.Store]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        directory = f"127.0.0.1:{probe.getsockname()[1]}"
    start = functools.partial(objd.start, "32M", listen="127.0.0.1:0", same_host="off",
                              net_devices="lo")
    head = stack.enter_context(start(directory_listen=directory, node_loss_timeout_s=2))
    return [head, *(stack.enter_context(start(directory=directory)) for _ in range(2))]


def kill_daemon(store: objd.Store) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as line:
        line.connect(str(store.socket))
        pid, _, _ = struct.unpack("3i", line.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
        os.kill(pid, signal.SIGKILL)
        with contextlib.suppress(ConnectionError):
            line.recv(1)  # returns when the daemon has ended; until then its card answers reads


def main() -> None:
    with contextlib.ExitStack() as stack:
        nodes = start_nodes(stack)
        keys = [f"sum/{part}" for part in range(PARTS)]
        for part, key in enumerate(keys):
            compute = functools.partial(sum_of_squares, part)
            nodes[part % 3].put(key, compute(), rebuild=compute)

        kill_daemon(nodes[2])
        total = sum(nodes[0].get_many(keys, timeout=60))

    n = PARTS * PART_LENGTH
    assert total == (n - 1) * n * (2 * n - 1) // 6
    print(f"the sum is {total}, and parts {sorted(computed[PARTS:])} were computed twice")


if __name__ == "__main__":
    main()
