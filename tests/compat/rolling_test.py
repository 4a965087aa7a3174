# SPDX-License-Identifier: Apache-2.0
"""A loaded cluster of three goes from an old release to today's as docs/upgrading.md says.

The nodes have no storage, so only the handover can keep an object. Run by ci/tiers/39-upgrade, with
the Python package and libobj of either release."""
import collections
import itertools
import pathlib
import re

import pytest

from releases import NEW, OLD, OVER_VERBS, MixedCluster, program
from support import DEADLINE, MIB, churn, content, exchange, load, wait_until

GUIDE = pathlib.Path(__file__).parents[2] / "docs/upgrading.md"
SIZES = [100, 20_000, MIB]


def commands_of_the_guide():
    section = GUIDE.read_text().split("\n## Upgrade a running cluster\n")[1].split("\n##")[0]
    commands = [line.split() for line in re.findall(r"^    \w+# objctl (.*)", section, re.M)]
    assert ["restart"] in commands and "systemctl restart objdir" in section
    return commands


class Job:
    """What a job has on one node from before the upgrade to its end."""

    def __init__(self, node):
        self.node, self.store, self.name = node, node.store, node.folder.name
        self.scope = self.store.scope("job")
        self.objects = {f"{self.name}/{size}/{number}": content(f"{self.name}{number}", size)
                        for size in SIZES for number in range(4)}
        self.scope.put_many(self.objects)
        self.store.put(f"{self.name}/viewed", content("viewed"))
        self.view = self.store.get_buffer(f"{self.name}/viewed")
        self.store.delete(f"{self.name}/viewed")  # so only the view holds its memory
        self.draft = self.store.create(f"{self.name}/draft", 4)
        self.draft.data[:2] = b"da"

    def reader(self, other):
        """Ranges leave no copy, so each one needs the other node."""
        keys = list(other.objects)

        def one(number):
            key = keys[number % len(keys)]
            data = other.objects[key]
            assert self.store.read_range(key, 3, len(data) - 3, DEADLINE) == data[3:]
            assert other.store.get(key, DEADLINE) == data
            assert self.view == content("viewed")
        return one

    def replacer(self, other):
        """A replace with one copy that is not durable works at every stage of the upgrade."""
        key = f"{self.name}/replaced"

        def one(number):
            self.store.put(key, number, replace=True, timeout=DEADLINE)
            assert other.store.get(key, DEADLINE) == number
        return one


class Rounds:
    """Shows that every worker goes on between the steps."""

    def __init__(self):
        self.done, self.errors = collections.Counter(), []

    def of(self, worker):
        self.done[worker] = 0

        def counted(number):
            try:
                worker(number)
            except Exception as error:
                self.errors.append(error)
                raise
            self.done[worker] += 1
        return counted

    def await_more(self):
        before = dict(self.done)
        wait_until(lambda: self.errors
                   or all(self.done[each] > count + 1 for each, count in before.items()))
        if self.errors:
            raise self.errors[0]


def workers_of(jobs):
    for job, other, size in zip(jobs, jobs[1:] + jobs[:1], SIZES):
        yield job.reader(other)
        yield job.replacer(other)
        yield exchange(job.store, other.store, f"from {job.name}", size)
        yield exchange(other.store, job.store, f"twice {job.name}", size, replicas=2)


@pytest.mark.parametrize("same_host", ["off"] if OVER_VERBS else ["auto", "off"])
@pytest.mark.parametrize("leader", ["first node", "last node", "objdir first", "objdir last"])
def test_no_object_is_lost_and_no_call_fails(leader, same_host):
    """`leader` says where the directory runs, and when it has its turn."""
    with MixedCluster() as cluster:
        if "objdir" in leader:
            cluster.add_directory(OLD)
        nodes = [cluster.add(OLD, object_store_memory="48M", same_host=same_host,
                             scope_grace_period_s=0) for _ in range(3)]
        jobs, rounds = [Job(node) for node in nodes], Rounds()
        nodes[0].store.put("first", b"first")
        turns = cluster.directories + nodes
        with load(*map(rounds.of, workers_of(jobs))):
            rounds.await_more()
            cluster.may_use_tcp = True  # while a node restarts
            for daemon in turns if "first" in leader else reversed(turns):
                upgrade_node(daemon) if daemon in nodes else daemon.upgrade_by_a_stop()
                rounds.await_more()
                if OVER_VERBS:
                    check_back_on_verbs(cluster, rounds)

        for job in jobs:
            churn(job.store)
            assert job.view == content("viewed")
            assert [key for key, data in job.objects.items() if job.store.get(key, 0) != data] == []
            job.draft.data[2:] = b"ta"
            job.draft.seal()
            assert job.node.call("status", "--audit").returncode == 0
            assert job.node.call("ls", "--cluster", "--lost", "--quiet").stdout == ""
        for job, other in itertools.permutations(jobs, 2):
            assert job.store.get_buffer(f"{other.name}/draft", DEADLINE) == b"data"
            job.store.put(f"{job.name}/replaced", "twice", replace=True, replicas=2,
                          timeout=DEADLINE)
            assert other.store.get(f"{job.name}/replaced", DEADLINE) == "twice"
        for job in jobs:
            job.scope.close()
        wait_until(lambda: not any(key in job.store for job in jobs for key in job.objects))
        wait_until(lambda: all("event=ports_closed" in daemon.log() for daemon in turns))


def check_back_on_verbs(cluster, rounds):
    def tcp_bytes():
        return [node.cluster()["traffic"]["ucx"]["received_bytes"] for node in cluster.nodes]

    def do_rounds_avoid_tcp():
        before = tcp_bytes()
        rounds.await_more()
        return tcp_bytes() == before

    wait_until(do_rounds_avoid_tcp)


def upgrade_node(node):
    assert node.running_program() == program(OLD, "objd")
    node.install_today()
    for command in commands_of_the_guide():
        done = node.call(*command)
        assert done.returncode == 0, done.stderr
    assert node.running_program() == program(NEW, "objd")
    assert (node.folder / "copy").read_bytes() == b"first"
