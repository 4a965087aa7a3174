#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Streams under random faults of real daemons, writers and readers.

Each reader must see steps without a gap, and then the end or an error. A fault that kills no
writer and no piece must let the living readers see the end. No call outlasts its timeout, and
nothing is left. All runs have one name, which the processes reopen without a barrier, and a
rank may be late. The last runs have a small node that gives pieces to the others. objd, objdir and
objctl must be on PATH.
"""
import argparse
import contextlib
import dataclasses
import json
import multiprocessing
import random
import subprocess
import time

import objd
from chaos_site import Site
from chaos_run import PATIENCE_S, chosen_seed
from etcd_members import enter_namespaces
from support import wait_until
from support.counts import time_limit

STEPS = 150
TIMEOUT_S = 1
SLACK_S = time_limit(4)  # also for a pause of the caller's own daemon
PAUSE_S = 1.5
RANKS, READERS = [0, 1], [2, 3]  # the node of each process
HARMLESS = ["restart node", "pause node", "kill leader"]
RESTART = "restart reader"
FAULTS = [*HARMLESS, "kill", "stop node", "kill node"]
# The small node makes room by moves, which need the directory and the other nodes. A put that
# began before this time has met a fault, and may find no room.
may_be_full_until = multiprocessing.RawValue("d", 0)


@dataclasses.dataclass
class Run:
    number: int
    depth: int
    epochs: int
    late_s: float  # of rank 1, in each epoch
    restart_wait_s: float


def piece(run, epoch, number, rank):
    return f"{run.number}.{epoch}/{number}/{rank} ".encode() * (1 + number % 7 * 5000)


class Process(multiprocessing.Process):
    """Its exit code is 0 after the end, 3 after an error of objd, and 1 after a broken promise."""

    def __init__(self, site, node, plan, patience_s, steps=0):
        super().__init__(daemon=True)
        self.socket, self.node = site.socket(node), node
        self.plan, self.patience_s, self.is_successor = plan, patience_s, steps > 0
        self.steps = multiprocessing.RawValue("i", steps)  # of all epochs
        self.start()

    def repeat(self, call, *arguments):
        end = time.monotonic() + self.patience_s
        while True:
            began = time.monotonic()
            try:
                return call(*arguments, TIMEOUT_S)
            except (TimeoutError, ConnectionError, objd.UnavailableError):
                if began > end:
                    raise
                time.sleep(0.02)
            except objd.StoreFullError:
                if began > may_be_full_until.value:
                    raise
            finally:
                assert time.monotonic() - began < TIMEOUT_S + SLACK_S, call

    def write(self, store, epoch):
        time.sleep(self.plan.late_s * self.node)
        with store.stream_writer("field", rank=self.node, ranks=len(RANKS), depth=self.plan.depth,
                                 readers=len(READERS), timeout=PATIENCE_S,
                                 restart_wait=self.plan.restart_wait_s) as stream:
            for number in range(STEPS):
                self.repeat(stream.put, piece(self.plan, epoch, number, self.node))
                time.sleep(0.005)

    def read(self, store, epoch):
        with store.stream_reader("field", timeout=PATIENCE_S) as stream:
            while step := self.repeat(stream.next):
                # The kill may have come between the count of a step and its report.
                if self.is_successor and step.number == self.steps.value - 1:
                    self.steps.value -= 1
                self.is_successor = False
                assert epoch * STEPS + step.number == self.steps.value
                for rank in RANKS:
                    expected = piece(self.plan, epoch, step.number, rank)
                    assert expected == (self.repeat(step.get, rank) if (rank + self.node) % 2 else
                                        self.repeat(step.read_range, rank, 0, len(expected)))
                self.steps.value += 1
        assert self.steps.value == (epoch + 1) * STEPS

    def run(self):
        try:
            store = objd.connect(self.socket)
            for epoch in range(self.plan.epochs):
                (self.write if self.node in RANKS else self.read)(store, epoch)
        except objd.Error as error:
            print(f"  on node {self.node}: {type(error).__name__}: {error}", flush=True)
            raise SystemExit(3) from None


def strike(site, fault, process):
    if site.is_pooled:
        may_be_full_until.value = time.monotonic() + PATIENCE_S
    if fault == "kill":
        process.kill()
    elif fault == "restart node":
        site.restart(process.node)
    elif fault == "pause node":
        site.pause(process.node)
    elif fault == "stop node":
        site.processes[process.node].terminate()
        site.processes.pop(process.node).wait()
    else:
        site.kill(site.leader() if fault == "kill leader" else process.node)
    if fault not in ("kill", "restart node"):
        time.sleep(PAUSE_S)
    site.heal()
    if site.is_pooled:
        may_be_full_until.value = time.monotonic() + SLACK_S


def is_empty(site):
    with contextlib.suppress(objd.Error, ValueError):
        for node in site.nodes:
            with objd.connect(site.socket(node)) as store:
                if store.list(cluster=False) or store.list():
                    return False
        report = subprocess.run(["objctl", "--socket", site.socket(0), "--json", "scopes"],
                                capture_output=True, check=False).stdout
        return json.loads(report).get("scopes") == []
    return False


def run_once(site, number, fault, node, chance):
    is_harmless = fault in (*HARMLESS, RESTART)
    plan = Run(number, chance.choice([3, 40] if site.is_pooled else [1, 3, 8]),
               chance.choice([1, 2]) if is_harmless else 1, chance.choice([0, 0, 0.05, 2.5]),
               PATIENCE_S if fault == RESTART else 0)
    at_step = chance.randrange(1, STEPS // 2)
    print(f"{plan}: {fault} ({node}) at step {at_step}", flush=True)
    harmed = [] if is_harmless else RANKS + READERS if node in RANKS else [node]
    processes = {each: Process(site, each, plan, 3 if each in harmed else PATIENCE_S)
                 for each in chance.sample(site.nodes, len(site.nodes))}
    wait_until(lambda: all(processes[each].steps.value >= at_step for each in READERS))
    strike(site, "kill" if fault == RESTART else fault, processes[node])
    if fault == RESTART:
        processes[node].join()
        processes[node] = Process(site, node, plan, PATIENCE_S, processes[node].steps.value)
    for each, process in processes.items():
        process.join(2 * PATIENCE_S)
        assert process.exitcode in ((0, 3, -9) if each in harmed else (0,)), (each, process)
    wait_until(lambda: is_empty(site))
    assert not site.crashes(), site.crashes()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--etcd", action="store_true", help="with three directories")
    parser.add_argument("--storage", action="store_true")
    parser.add_argument("--rounds", type=int, default=1, help="of each fault on each side")
    arguments = parser.parse_args()
    enter_namespaces(needs_etcd=arguments.etcd)
    chance = random.Random(chosen_seed())
    plan = [(fault, side) for fault in FAULTS for side in (RANKS, READERS)] + [(RESTART, READERS)]
    plan *= arguments.rounds
    chance.shuffle(plan)
    pooled = [(chance.choice(HARMLESS), RANKS), (RESTART, READERS)] * arguments.rounds
    with Site(4, 3 if arguments.etcd else 1, arguments.etcd, arguments.storage) as site:
        site.loss_s = 6  # well above a pause
        site.open()
        wait_until(lambda: is_empty(site))
        for number, (fault, side) in enumerate(plan + pooled):
            if number == len(plan):
                site.start_pooled()
                wait_until(lambda: is_empty(site))
            run_once(site, number, fault, chance.choice(side), chance)


if __name__ == "__main__":
    main()
