#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Two ranks on two nodes each put 64 KiB and get the other's, beside Open MPI's MPI_Sendrecv.

Both use TCP on loopback. Run it with the package objd on PYTHONPATH and objd in PATH.
Usage: exchange.py BUILD_FOLDER [MEMORY]
MEMORY is each node's arena. The default, 32M, is full at once; 1G holds all objects of the run.
"""
import os
import pathlib
import socket
import subprocess
import sys

import objd

MPI_SETTINGS = {"pml": "ob1", "btl": "self,tcp", "btl_tcp_if_include": "lo",
                "oob_tcp_if_include": "lo", "osc": "^ucx"}
NODE_SETTINGS = {"listen": "127.0.0.1:0", "transport": "ucx", "net_devices": "lo",
                 "same_host": "off", "log_level": "error"}


def main() -> int:
    if len(sys.argv) not in (2, 3):
        print(__doc__, file=sys.stderr)
        return 2
    program = pathlib.Path(sys.argv[1], "bench/mpi/exchange").resolve()
    memory = sys.argv[2] if len(sys.argv) == 3 else "32M"
    environment = dict(os.environ, OMPI_ALLOW_RUN_AS_ROOT="1", OMPI_ALLOW_RUN_AS_ROOT_CONFIRM="1")
    environment.update({f"OMPI_MCA_{name}": value for name, value in MPI_SETTINGS.items()})
    # Two ranks and two daemons poll. Without a CPU for each, a rank must give way.
    if len(os.sched_getaffinity(0)) < 4:
        environment["OMPI_MCA_mpi_yield_when_idle"] = "1"
    with socket.create_server(("127.0.0.1", 0)) as probe:
        directory = f"127.0.0.1:{probe.getsockname()[1]}"
    with (objd.start(memory, directory_listen=directory, **NODE_SETTINGS) as first,
          objd.start(memory, directory=directory, **NODE_SETTINGS) as second):
        command = ["mpirun", "--oversubscribe", "--bind-to", "none", "-n", "2", str(program),
                   str(first.socket), str(second.socket)]
        return subprocess.run(command, env=environment, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
