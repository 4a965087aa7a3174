#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Real daemons keep their promises while processes and links fail at random.

Clients on all nodes write the same names, and chaos_promises.py judges their calls. Before that,
planted faults must make each check fire. OBJ_SEED fixes the faults and the clients' choices, but
not the timing. Afterwards one node fills up, and faults hit its moves. objd, objdir and objctl
must be on PATH.
"""
import argparse

from chaos_run import chosen_seed, test_the_checks, test_the_daemons, test_the_pool
from chaos_site import Site
from etcd_members import enter_namespaces


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--directories", type=int, default=1)
    parser.add_argument("--etcd", action="store_true")
    parser.add_argument("--storage", action="store_true")
    parser.add_argument("--seconds", type=float, default=0,
                        help="go on after the first four faults until this time has passed")
    arguments = parser.parse_args()
    enter_namespaces(needs_etcd=arguments.etcd)
    seed = chosen_seed()
    with Site(arguments.nodes, arguments.directories, arguments.etcd, arguments.storage) as site:
        site.open()
        test_the_checks(site)
        test_the_daemons(site, seed, arguments.seconds)
        test_the_pool(site, seed, arguments.seconds / 3)


if __name__ == "__main__":
    main()
