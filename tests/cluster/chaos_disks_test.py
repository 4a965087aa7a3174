#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The promises of chaos_test.py hold while hosts lose power, and disks fail, hang and fill up.

Each host has a real file system on a drive that loses unflushed sectors with its power. The clients
and the checks are those of chaos_test.py, with more durable puts. In the end drives that ignore
flushes must make the checks fire. It needs root, FUSE and loop devices.
"""
import argparse
import sys
import time

import chaos_promises
import chaos_run
from chaos_disks import FILE_SYSTEMS, DiskSite, why_no_disks
from chaos_drive import Mode
from etcd_members import SKIPPED, enter_namespaces

MODES = {"slow disk": Mode.SLOW, "hung disk": Mode.HANGS, "flaky disk": Mode.FLAKY,
         "read-only disk": Mode.READS_ONLY, "dead disk": Mode.FAILS}
DISK_FAULTS = ["blackout", "power cut", "full disk", *MODES]


class DiskRun(chaos_run.Run):
    KINDS = [*DISK_FAULTS, *["power cut"] * 3, "kill", "pause", "isolate", "restart"]
    DURABLE_SHARE = 0.6

    def __init__(self, site, seed):
        super().__init__(site, seed)
        self.failing_reads = []  # (since, host)

    def first_faults(self):
        """They are taken from the end."""
        return [("blackout", 0.3), *((kind, 1.5) for kind in DISK_FAULTS), ("blackout", 0.3)]

    def inject(self, kind, leader):
        if kind not in DISK_FAULTS:
            return super().inject(kind, leader)
        site = self.site
        writers = site.nodes if site.has_etcd else site.hosts
        hosts = list(site.hosts) if kind == "blackout" else [self.random.choice(writers)]
        self.note(f"{kind} {hosts}")
        disk = site.disks[hosts[0]]
        if kind in {"blackout", "power cut"}:
            site.cut_power(*hosts)
        elif disk.mode == Mode.WORKS and kind == "full disk":
            disk.fill()
        elif disk.mode == Mode.WORKS:
            if MODES[kind] not in {Mode.SLOW, Mode.HANGS}:
                self.failing_reads.append((time.time(), hosts[0]))
            disk.become(MODES[kind])
        return []  # heal() names the nodes

    def heal(self):
        down = self.site.mend_disks()
        self.history.unreadable += [(since, time.time(), host)
                                    for since, host in self.failing_reads]
        self.failing_reads = []
        if down:
            self.note(f"reboot {down}")
        return super().heal() + [host for host in down if host in self.site.nodes]

    def black_out(self):
        self.disturb(["blackout"], 0)
        for auditor in self.auditors:
            auditor.close()
        self.recover()

    def ignore_flushes(self):
        for disk in self.site.disks:
            disk.become(Mode.LIES)


def plant_unflushed_put(run, name):
    run.ignore_flushes()
    run.auditors[0].put(name, durable=True)
    run.black_out()
    run.auditors[0].audit(name)


def plant_unflushed_delete(run, name):
    run.auditors[0].put(name, durable=True, replicas=2)
    run.ignore_flushes()
    run.auditors[0].delete(name)
    run.black_out()
    run.auditors[0].audit(name)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file_system", choices=FILE_SYSTEMS)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--directories", type=int, default=1)
    parser.add_argument("--etcd", action="store_true")
    parser.add_argument("--seconds", type=float, default=0,
                        help="go on after the first faults until this time has passed")
    parser.add_argument("--can-run", action="store_true", help="only ask whether it would skip")
    arguments = parser.parse_args()
    if reason := why_no_disks(arguments.file_system):
        print(reason)
        sys.exit(SKIPPED)
    if arguments.can_run:
        return
    enter_namespaces(needs_etcd=arguments.etcd)
    seed = chaos_run.chosen_seed()
    with DiskSite(arguments.nodes, arguments.directories, arguments.etcd, arguments.file_system,
                  seed) as site:
        site.open()
        with DiskRun(site, seed) as run:
            run.run(arguments.seconds)
            chaos_run.judge(run)
        stored = sum(call.is_ok and bool(call.options.get("durable")) for call in run.history.calls)
        lost = sum(disk.lost_sectors() for disk in site.disks)
        print(f"{stored} durable writes; the drives have lost {lost} sectors")
        if stored < 20 or lost == 0:
            sys.exit("too little was written or lost to show anything")
        # These come last, because they damage the cluster's state.
        with DiskRun(site, seed) as run:
            chaos_run.find_planted(run, {chaos_promises.KEPT: plant_unflushed_put,
                                         chaos_promises.DELETED: plant_unflushed_delete})


if __name__ == "__main__":
    main()
