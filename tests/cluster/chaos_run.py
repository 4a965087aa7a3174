# SPDX-License-Identifier: Apache-2.0
"""The clients, random faults and planted faults that the tests of chaos share."""
import collections
import concurrent.futures
import contextlib
import functools
import hashlib
import itertools
import multiprocessing
import os
import random
import struct
import sys
import threading
import time

import chaos_promises
import chaos_reads
import objd
from objd._store import connect_alone
from chaos_promises import Call, History, Job, Promises, Violation
from chaos_reads import WAYS
from chaos_site import GRACE_S, LOSS_S
from support.places import is_here

PATIENCE_S = 60  # for what must happen; only a failing test waits that long
SERVICE = "service returns"
NO_CRASH = "no daemon crashes"
RESTARTS = "a restart succeeds, or says to try again"
HEAD = struct.Struct("<I")
COUNTER = "counter"
REPLACED = [f"replaced{number}" for number in range(3)]
NAME_BYTES_MAX = 1024
BURST = 128  # so many long names exceed any one message

# What the writers of a name do. Without deletes, nothing excuses a loss.
Habit = collections.namedtuple("Habit", "scoped deletes")
HABITS = [*[Habit(0, True)] * 3, *[Habit(0, False)] * 2, Habit(1, False), Habit(0.3, True)]


def value_of(number):
    """Mostly small, and sometimes larger than a chunk of a pull."""
    block = hashlib.sha256(HEAD.pack(number)).digest()
    return HEAD.pack(number) + block * (40_000 if number % 499 == 0 else 1 + number % 200)


def long_names(stem):
    return [f"{stem}-{number}".ljust(NAME_BYTES_MAX, "-") for number in range(BURST)]


class Client:
    """A session on one node. It records its calls, and connects again when its daemon has ended."""
    numbers = itertools.count(1)

    def __init__(self, site, history, node):
        self.site, self.history, self.node = site, history, node
        self.store = None
        self.jobs = {}  # to their objd.Scope

    def close(self):
        for job in self.jobs:
            job.left_at = time.time()
        self.jobs = {}
        if self.store is not None:
            self.store.close()
        self.store = None

    def connected(self):
        if self.store is None:
            self.store = connect_alone(self.site.socket(self.node))
        return self.store

    def batch(self, calls, action):
        """`action` takes the store, and returns the outcome of each call."""
        try:
            store = self.connected()
        except objd.Error as error:
            for call in calls:
                call.error = type(error).__name__
            time.sleep(0.05)
            return
        for call in calls:
            call.number, call.begin = next(self.numbers), time.time()
        self.history.calls.extend(calls)
        try:
            outcomes = action(store)
        except objd.Error as error:
            outcomes = [error] * len(calls)
        for call, outcome in zip(calls, outcomes, strict=True):
            if isinstance(outcome, objd.Error):
                call.error, call.text = type(outcome).__name__, outcome.args[0][:150]
                call.is_unknown = outcome.outcome_unknown
            call.end = time.time()
        if any(call.error == "DisconnectedError" for call in calls):
            self.close()

    def call(self, call, action):
        self.batch([call], lambda store: [action(store, call)])
        return call

    def put_many(self, names, replace=False, **options):
        kind = "replace" if replace else "put"
        calls = [Call(kind, self.node, name, options=options) for name in names]
        self.batch(calls, lambda store: store.put_many(
            {call.name: value_of(call.number) for call in calls}, timeout=2, replace=replace,
            return_exceptions=True, **options))

    def delete_many(self, names):
        self.batch([Call("delete", self.node, name) for name in names],
                   lambda store: store.delete_many(names, return_exceptions=True))

    def put(self, name, job=None, tickets=None, **options):
        def action(store, call):
            store.put(name, value_of(call.number), timeout=2, scope=job and job.scope, **options)
        call = self.call(Call("put", self.node, name, job, options), action)
        if call.is_ok and tickets is not None:
            with contextlib.suppress(objd.Error):
                tickets[name] = self.store.ticket(name)
        return call

    def replace(self, name, **options):
        return self.call(Call("replace", self.node, name, options=options), lambda store, call: (
            store.put(name, value_of(call.number), timeout=2, replace=True, **options)))

    def delete(self, name):
        return self.call(Call("delete", self.node, name), lambda store, _: store.delete(name))

    def get(self, name, ticket=None, kind="get", timeout=0.3, way="get", process=None):
        """`process` is an executor that reads in this session's place."""
        def action(store, call):
            others = {each.name for each in self.history.calls[-40:]} - {"", name}
            arguments = way, ticket or name, timeout, others
            data = (process.submit(chaos_reads.read_at, store.socket, *arguments).result()
                    if process else chaos_reads.read(store, *arguments))
            number, = HEAD.unpack_from(data.ljust(HEAD.size))
            call.read = number if data == value_of(number) else -1
        return self.call(Call(kind, self.node, name, options={"way": way}), action)

    def count(self, name=COUNTER):
        """A counter that was lost begins anew, and the number of that call tells it apart."""
        def action(store, call):
            found, = store.lookup([name], timeout=2)
            if found.place == "lost":
                store.delete(name)
            version = found.version or 0
            first, count = store.get(name, 2, if_exists=True) if version else (call.number, 0)
            call.options = {"count": (first, count + 1), "version": version}
            store.put(name, (first, count + 1), timeout=2, replicas=2,
                      durable=self.site.has_storage, if_version=version)
        return self.call(Call("step", self.node, name), action)

    def audit(self, name):
        """A get that tries until it has the object, or is told that there is none."""
        deadline = time.monotonic() + PATIENCE_S
        while (call := self.get(name, timeout=2)).error and time.monotonic() < deadline:
            if call.error in chaos_promises.NO_OBJECT:
                break
        call.kind = "audit"

    def job(self):
        """The job to put into, or None."""
        if not self.jobs:
            job = Job(f"job{next(self.numbers)}", self.node)
            with contextlib.suppress(objd.Error):
                self.jobs[job] = self.connected().scope(job.scope, grace=GRACE_S)
        return next(iter(self.jobs), None)

    def end_job(self):
        if job := self.job():
            scope = self.jobs.pop(job)
            self.call(Call("end", self.node, job=job), lambda *_: scope.end())


class Run(contextlib.ExitStack):
    """Clients, faults and their history."""
    KINDS = ["kill", "pause", "isolate", "mute", "deafen", "split", "restart", "restart"]
    LENGTHS = [0.3, 1.5, LOSS_S + GRACE_S + 2]
    DURABLE_SHARE = 0.25

    def __init__(self, site, seed):
        super().__init__()
        self.site, self.seed, self.random = site, seed, random.Random(seed)
        self.history = History(len(site.nodes), LOSS_S, GRACE_S)
        self.auditors = [self.client(node) for node in site.nodes]
        self.found = []
        self.tickets = {}
        self.read_counts = {}  # at least; a node forgets its counts when it ends
        self.stop = threading.Event()
        self.began = time.monotonic()

    def client(self, node):
        return self.enter_context(contextlib.closing(Client(self.site, self.history, node)))

    def violations(self):
        self.history.disconnects = self.site.disconnects()
        crashes = [Violation(NO_CRASH, None, text) for text in self.site.crashes()]
        return crashes + self.found + Promises(self.history).violations()

    def note(self, text):
        self.history.faults.append((time.time(), text))
        print(f"{time.time() % 1000:.3f} {text}", flush=True)

    # ---- clients

    def any_name(self, dice):
        """Half of the calls follow another client's at once, to race with it or to test it."""
        if dice.random() < 0.5 and "/" in (last := self.history.calls[-1].name):
            return last
        newest = int(3 * (time.monotonic() - self.began))
        age = dice.randrange(2 if dice.random() < 0.7 else min(newest + 1, 45))
        return f"{dice.randrange(len(HABITS))}/{newest - age}"

    def replicate(self, client, dice):
        """During a fault these may wait for their whole timeout, so they have their own client."""
        self.write(client, dice, dice.choice((2, 2, 3)))

    def write(self, client, dice, replicas=1):
        name = self.any_name(dice)
        habit = HABITS[int(name.split("/")[0])]
        if habit.deletes and dice.random() < 0.4:
            client.delete(name)
        elif dice.random() < 0.003:
            client.end_job()
        else:
            options = {"replicas": replicas}
            if self.site.has_storage and dice.random() < self.DURABLE_SHARE:
                options["durable"] = True
            job = client.job() if dice.random() < habit.scoped else None
            if client.put(name, job, self.tickets, **options).error == "ScopeEndedError":
                client.end_job()

    def read(self, client, dice):
        name = self.any_name(dice)
        client.get(name, self.tickets.get(name) if dice.random() < 0.4 else None,
                   way=dice.choice(WAYS))

    def replace(self, client, dice):
        """Nobody deletes these names, so a read has no excuse for finding none."""
        self.stop.wait(0.05 * dice.random())
        client.replace(dice.choice(REPLACED), replicas=dice.choice((2, 2, 3)),
                       durable=self.site.has_storage and dice.random() < 0.5)

    def read_replaced(self, client, dice):
        client.get(dice.choice(REPLACED), way=dice.choice(WAYS))

    def burst(self, client, dice):
        """Batches of replicated puts, replaces and deletes of the longest names."""
        own, shared = long_names(f"long{client.node}"), long_names("long-replaced")
        options = {"replicas": 2,
                   "durable": self.site.has_storage and dice.random() < self.DURABLE_SHARE}
        for write, names in ((functools.partial(client.put_many, **options), own),
                             (functools.partial(client.put_many, replace=True, **options), shared),
                             (client.delete_many, own)):
            write(names)
            for name in dice.sample(names, 4):
                client.get(name, way=dice.choice(WAYS))
            if self.stop.wait(4 * dice.random()):
                return

    def outdate(self, old, new, process, reader, dice):
        """The reader's node learns that `old` has a name. Then that put is replaced, or deleted,
        or followed by another. A read corrects the hint, so each change has its own name."""
        for change in "replace", "delete", "put again":
            name = f"hinted{next(Client.numbers)}"
            put = old.replace(name) if change == "replace" else old.put(name)
            if not put.is_ok:
                return
            for each in None, process:
                reader.get(name, way="single", process=each)
            if change == "replace":
                new.replace(name)
            elif new.delete(name).is_ok and change == "put again":
                new.put(name)
                old.put(name)
            for each in dice.sample([None, process], 2):
                reader.get(name, way=dice.choice(WAYS), process=each)

    def outdater(self, node):
        """Returns outdate() as a step, with two other nodes and a second process of this one."""
        old, new = (self.client((node + step) % len(self.site.nodes)) for step in (1, 2))
        process = self.enter_context(concurrent.futures.ProcessPoolExecutor(
            1, multiprocessing.get_context("spawn")))
        return functools.partial(self.outdate, old, new, process)

    def count(self, client, dice):
        self.stop.wait(0.05 * dice.random())
        client.count()

    def work(self, step, client, dice):
        try:
            while not self.stop.wait(0.01):
                step(client, dice)
        except Exception as error:
            self.found.append(Violation("the test's clients work", None, repr(error)))
            raise

    # ---- faults

    def around(self, side):
        return [(inside, outside) for inside in side for outside in self.site.hosts
                if outside not in side]

    def restart(self, node):
        """False: the node has refused, as it does while a put waits for its replicas."""
        began = time.time()
        complaint = self.site.restart(node)
        if complaint and "try again" not in complaint:
            self.found.append(Violation(RESTARTS, None, f"node {node}: {complaint}"))
        if not complaint:
            self.history.restarts.append((began, time.time(), node))
        self.note(f"node {node} {'refuses the restart' if complaint else 'has restarted'}")
        return not complaint

    def restart_some(self):
        """Tries the nodes that run until one restarts, amid the faults that have begun."""
        nodes = [node for node in self.site.nodes if self.site.may_restart(node)]
        self.random.shuffle(nodes)
        any(self.restart(node) for node in nodes)

    def inject(self, kind, leader):
        """Returns the nodes that it has killed."""
        site, node = self.site, self.random.choice(self.site.nodes)
        host = node if self.random.random() < 0.6 else leader
        side = [node, leader] if kind == "split" else [host]
        self.note(f"{kind} {side}")
        if kind == "kill" and host in site.processes:
            site.kill(host)
            return [host] if host in site.nodes else []
        if kind == "pause" and host in site.processes:
            site.pause(host)
        if kind in {"mute", "isolate", "split"}:
            site.drop(self.around(side))
        if kind in {"deafen", "isolate", "split"}:
            site.drop([link[::-1] for link in self.around(side)])
        return []

    def heal(self):
        """Returns further nodes that have died of the faults."""
        self.site.heal()
        return []

    def first_faults(self):
        """Even a short run has a restart, a kill, a pause, a partition, and a fault that outlasts
        all timeouts."""
        return [*zip(self.KINDS, self.random.sample(self.LENGTHS, 3)), ("restart", 0.3)]

    def disturb(self, kinds, seconds):
        for name, count in self.site.read_counts().items():
            self.read_counts[name] = max(self.read_counts.get(name, 0), count)
        began, leader = time.time(), self.site.leader()
        killed = [node for kind in kinds if kind != "restart" for node in self.inject(kind, leader)]
        if "restart" in kinds:
            self.restart_some()
        time.sleep(seconds)
        killed += self.heal()
        self.history.kills += [(began, time.time(), node) for node in killed]
        self.note("healed")

    def serves(self):
        """Each node makes a replicated put, which the next one reads and deletes."""
        for writer, reader in zip(self.auditors, self.auditors[1:] + self.auditors):
            name = f"probe{next(Client.numbers)}"
            if not (writer.put(name, replicas=2).is_ok
                    and reader.get(name, timeout=2).is_ok and reader.delete(name).is_ok):
                return False
        return True

    def recover(self, patience_s=PATIENCE_S):
        deadline = time.monotonic() + patience_s
        while not self.serves():
            if time.monotonic() > deadline or self.site.crashes():
                last = next((call for call in reversed(self.history.calls)
                             if call.name.startswith("probe")), Call("get", 0, "no call"))
                self.found.append(Violation(SERVICE, last.name, f"{last}"))
                return False
            time.sleep(0.1)
        self.history.recoveries.append(time.time())
        self.note("recovered")
        return True

    def audit(self):
        names = {call.name for call in self.history.calls
                 if call.kind in {"put", "replace"} and call.is_ok}
        for name, auditor in itertools.product(sorted(names), self.auditors):
            auditor.audit(name)

    def run(self, seconds):
        outdaters = [self.outdater(node) for node in self.site.nodes]
        threads = [threading.Thread(target=self.work, daemon=True, args=(
            step, self.client(node), random.Random(f"{self.seed} {node} {number}")))
            for node in self.site.nodes
            for number, step in enumerate((self.write, self.replicate, self.replicate, self.read,
                                           self.count, self.replace, self.read_replaced,
                                           outdaters[node], self.burst))]
        if not self.recover():
            return
        for thread in threads:
            thread.start()
        first = self.first_faults()
        deadline = time.monotonic() + seconds
        is_serving = True
        while is_serving and (first or time.monotonic() < deadline):
            time.sleep(1)
            if first:
                kind, length = first.pop()
                self.disturb([kind], length)
            else:
                count = self.random.choice((1, 1, 2))
                self.disturb(self.random.choices(self.KINDS, k=count),
                             self.random.choice(self.LENGTHS))
            is_serving = self.recover()
        self.stop.set()
        for thread in threads:
            thread.join(PATIENCE_S)
        if any(thread.is_alive() for thread in threads):
            self.found.append(Violation(SERVICE, None, "a call has no answer"))
        elif is_serving and self.recover():
            # Without clients no node has a reason to refuse.
            if not self.restart(self.random.choice(self.site.nodes)):
                self.found.append(Violation(RESTARTS, None, "an idle node has refused"))
            if self.recover():
                self.audit()


class PoolRun(Run):
    """Node 0 puts five times its memory in each round, and a fault hits in mid-move."""
    OBJECTS = 160
    VALUE_BYTES = 128 << 10
    VOID_S = 1.5  # by then all releases have been obeyed, or are void

    def __init__(self, site, seed):
        super().__init__(site, seed)
        self.moved = 0

    def value(self, name):
        return hashlib.sha256(name.encode()).digest() * (self.VALUE_BYTES // 32)

    def fill(self, client, stored):
        while len(stored) < self.OBJECTS and not self.stop.is_set():
            name = f"pooled{next(Client.numbers)}"
            if client.call(Call("fill", 0, name), lambda store, call: store.put(
                    call.name, self.value(call.name), timeout=2)).is_ok:
                stored.append(name)

    def kill_in_mid_move(self, victim, stored):
        """Returns the names that only the victim can have. It is frozen first, so that the other
        nodes can be asked what they have at its death."""
        self.note(f"kill [{victim}]")
        self.site.pause(victim)
        time.sleep(self.VOID_S)
        stores = [each.connected() for each in self.auditors if each.node != victim]
        only = {name for name in list(stored) if not any(is_here(each, name) for each in stores)}
        self.site.kill(victim)
        self.auditors[victim].close()
        self.site.heal()
        return only

    def check(self, names):
        store = self.auditors[-1].connected()
        for name in names:
            try:
                if store.get_buffer(name, PATIENCE_S, if_exists=True) != self.value(name):
                    self.found.append(Violation(chaos_promises.BYTES, name, "other bytes"))
            except objd.Error as error:
                self.found.append(Violation(chaos_promises.KEPT, name, str(error)))

    def round(self, kind, victim):
        stored, lost = [], set()
        self.stop.clear()
        with contextlib.closing(Client(self.site, self.history, 0)) as client:
            writer = threading.Thread(target=self.fill, args=(client, stored), daemon=True)
            writer.start()
            enough = self.random.randrange(self.OBJECTS // 3, self.OBJECTS // 2)
            deadline = time.monotonic() + PATIENCE_S
            while len(stored) < enough and time.monotonic() < deadline:
                time.sleep(0.001)
            self.stop.set()  # its last put goes on, and waits for a move
            if kind == "kill":
                lost = self.kill_in_mid_move(victim, stored)
            else:
                self.disturb([kind], self.random.choice((0.3, 1.5)))
            writer.join(PATIENCE_S)
        if not self.recover():
            return
        survivors = [name for name in stored if name not in lost]
        self.moved += sum(not is_here(self.auditors[0].connected(), name) for name in survivors)
        self.check(survivors)
        self.auditors[-1].connected().delete_prefix("pooled")

    def run(self, seconds):
        deadline = time.monotonic() + seconds
        rounds = [("kill", 0), ("kill", 1), ("pause", None), ("isolate", None)]
        while self.recover() and not self.found and (rounds or time.monotonic() < deadline):
            kind = self.random.choice(["kill", "kill", "pause", "isolate", "mute", "deafen"])
            self.round(*rounds.pop() if rounds else (kind, self.random.choice(self.site.nodes)))


# ---- planted faults: each does something else than what its history says


def plant_wrong_bytes(run, name):
    first, second = run.auditors[:2]
    first.call(Call("put", 0, name),
               lambda store, call: store.put(name, value_of(call.number)[:-1]))
    second.get(name, timeout=2)


def plant_loss(run, name):
    if run.auditors[0].put(name, replicas=2).is_ok:
        with contextlib.suppress(objd.Error):
            run.auditors[1].connected().delete(name)
        run.auditors[2].audit(name)


def plant_idle_delete(run, name):
    run.auditors[0].put(name)
    run.auditors[1].call(Call("delete", 1, name), lambda *_: None)
    run.auditors[2].get(name, timeout=2)


def plant_idle_put(run: Run, name: str) -> None:
    run.auditors[0].call(Call("put", 0, name), lambda *_: None)
    run.auditors[2].get(name, timeout=2, way="batch")


def plant_two_winners(run, name):
    run.auditors[0].put(name)
    run.auditors[1].call(Call("put", 1, name), lambda store, call: (
        store.put(name, value_of(call.number), replace=True)))


def plant_no_winner(run: Run, name: str) -> None:
    run.auditors[0].call(Call("put", 0, name), lambda *_: None).error = "ExistsError"


def plant_read_loser(run: Run, name: str) -> None:
    run.auditors[0].put(name).error = "UnavailableError"
    run.auditors[1].get(name, timeout=2)


def plant_lost_step(run, name):
    if (step := run.auditors[0].count(name)).is_ok:
        run.auditors[1].call(Call("step", 1, name, options=step.options), lambda store, _: (
            store.put(name, step.options["count"], replace=True)))


def plant_new_then_old(run: Run, name: str) -> None:
    """Both reads overlap the replace, so each is right by itself."""
    old = run.auditors[0].replace(name, replicas=2)

    def replace(store: objd.Store, call: Call) -> None:
        for number in call.number, old.number:
            store.put(name, value_of(number), replace=True)
            run.auditors[2].get(name, timeout=2)
    run.auditors[1].call(Call("replace", 1, name), replace)


def plant_seen_failure(run, name):
    replace = run.auditors[0].replace(name, replicas=2)
    replace.error = "UnavailableError"
    run.auditors[1].get(name, timeout=2)


def plant_gap(run, name):
    if run.auditors[0].replace(name, replicas=2).is_ok:
        with contextlib.suppress(objd.Error):
            run.auditors[1].connected().delete(name)
        run.auditors[2].audit(name)


def plant_disagreement(run, name):
    for auditor in run.auditors[:2]:
        auditor.replace(name)
        auditor.audit(name)


def plant_crash(run, _):
    run.site.processes[0].kill()
    run.site.processes[0].wait()


def plant_outage(run, _):
    run.recover(patience_s=0)


def find_planted(run, plants):
    """Ends the test unless each of the `plants` breaks its promise."""
    if not run.recover():
        sys.exit(f"the cluster does not start: {run.violations()}\n{run.site.log(0)}")
    for promise, plant in plants.items():
        deadline = time.monotonic() + PATIENCE_S
        # An exception may apply by chance, on a machine that stalls.
        while promise not in {each.promise for each in run.violations()}:
            if time.monotonic() > deadline:
                sys.exit(f"a planted fault was not found: {promise}\n"
                         f"{run.history.calls[-1]}\n{run.site.log(0)[-3000:]}")
            plant(run, f"planted{next(Client.numbers)}")
        print(f"found the planted fault: {promise}")


def test_the_checks(site):
    plants = {chaos_promises.BYTES: plant_wrong_bytes, chaos_promises.KEPT: plant_loss,
              chaos_promises.DELETED: plant_idle_delete, chaos_promises.FOUND: plant_idle_put,
              chaos_promises.ONE_WINNER: plant_two_winners,
              chaos_promises.SOME_WINNER: plant_no_winner,
              chaos_promises.NO_LOSER: plant_read_loser,
              chaos_promises.NO_LOST_STEP: plant_lost_step,
              chaos_promises.ORDER: plant_new_then_old,
              chaos_promises.UNSEEN: plant_seen_failure, chaos_promises.NO_GAP: plant_gap,
              chaos_promises.AGREED: plant_disagreement,
              NO_CRASH: plant_crash, SERVICE: plant_outage}
    with Run(site, 0) as run:
        find_planted(run, plants)
    site.kill(0)
    site.heal()


def judge(run):
    """Ends the test at a violation. Returns the numbers of calls."""
    violations = run.violations()
    calls = collections.Counter(call.kind + ("" if call.is_ok else " failed")
                                for call in run.history.calls)
    print(dict(calls))
    for violation in violations[:10]:
        print(f"broken: {violation.promise}: {violation.what}")
    if violations:
        print(f"The history of the first:\n{run.history.text(violations[0].name)}")
        for host in run.site.hosts:
            print(f"The end of host {host}'s log:\n{run.site.log(host)[-3000:]}")
        sys.exit(f"{len(violations)} violations with OBJ_SEED={run.seed}, the first: "
                 f"{violations[0].promise}: {violations[0].what[:160]}")
    return calls


def test_the_daemons(site, seed, seconds):
    with Run(site, seed) as run:
        run.run(seconds)
        calls = judge(run)
    print(f"{len(run.history.restarts)} hot restarts, {run.read_counts}")
    kinds = "put", "put failed", "replace", "delete", "get", "audit", "step"
    if min(calls[kind] for kind in kinds) < 20 or min(run.read_counts.values()) == 0:
        sys.exit("the clients made too few calls to show anything")
    if not {"put", "replace", "delete"} <= {call.kind for call in run.history.calls
                                            if call.is_ok and len(call.name) == NAME_BYTES_MAX}:
        sys.exit("no burst of long names has succeeded")


def test_the_pool(site, seed, seconds):
    site.start_pooled()
    with PoolRun(site, seed) as run:
        run.run(seconds)
        judge(run)
        run.check(["never put"])
        if not run.found:
            sys.exit(f"a planted fault was not found in the pool: {chaos_promises.KEPT}")
    print(f"{run.moved} objects have moved")
    if run.moved < 20:
        sys.exit("too few objects have moved to show anything")


def chosen_seed():
    given = os.environ.get("OBJ_SEED", "2718281828")
    seed = random.getrandbits(32) if given == "random" else int(given, 0)
    print(f"OBJ_SEED={seed}")
    return seed
