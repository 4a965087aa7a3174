# SPDX-License-Identifier: Apache-2.0
"""A reader of a folder gets what its finished writers have left, or an error.

An episode begins with an empty folder. It runs puts, removals and gets by objctl, on the folder and
on its subfolder, and the calls of objd:// for single files. step_library.c stops each objctl before
each call, so the seed chooses the order of all steps. Between two steps writers are killed, and the
directory and nodes crash, go away or lose storage. OBJ_SEED is the seed, and the argument the
number of random episodes.
"""
import collections
import contextlib
import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import time

import objd
import support
from objd._files import Files
from support import Cluster, wait_until
from support.trees import read, write

TOP = "models/m/"
ROOTS = "", "s/"
# The first sorts before all marks. A put of the larger ones is a step of its own.
SIZES = {"-a": 100, "b": 300_000, "c": 100, "s/d": 300_000, "s/e": 300_000, "s/f": 100}
WRITERS_MAX = 4
WAIT_MS = 400
TO_THE_END = 99
FAULTS = "leader", "node", "both", "both", "away", "away", "wipe"
# `files` has the origin of each path. `after` writers had finished when this one began.
Result = collections.namedtuple("Result", "root files is_sole after")


def content(writer, path):
    return f"{writer}:{path}:".encode().ljust(SIZES[path] + writer, b".")


def writer_of(data):
    """Also checks that the bytes are one whole version."""
    writer, path, _ = data.split(b":")
    assert data == content(int(writer), path.decode()), f"{len(data)} bytes are no written version"
    return int(writer), path.decode()


class Command:
    """An objctl that takes one step at a time."""

    def __init__(self, node, *words, wait_ms=WAIT_MS):
        print(node.folder.name, *words, flush=True)
        self.words, self.errors = words, node.folder / f"errors-{time.time_ns()}"
        with open(self.errors, "w") as errors:
            self.process = subprocess.Popen(
                [*node.objctl, "--timeout", str(wait_ms), *map(str, words)],
                stdout=subprocess.DEVNULL, stderr=errors,
                env=os.environ | {"LD_PRELOAD": os.environ["STEP_LIBRARY"],
                                  "ASAN_OPTIONS": "verify_asan_link_order=0"})
        self._await()

    def _await(self):
        found = os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        if found.si_code == os.CLD_STOPPED:
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)
        else:
            print("  ends with", self.process.wait(), *self.words, self.errors.read_text()[:200])

    def step(self, *signals):
        for each in *signals, signal.SIGCONT:
            os.kill(self.process.pid, each)
        self._await()

    @property
    def status(self):
        return self.process.returncode


class Episode:
    def __init__(self, run):
        self.run, self.dice = run, run.dice
        self.finished = []  # each a Result
        self.open = []  # likewise, of writers that may have finished without saying so
        self.has_crashed = False
        self.singles = collections.defaultdict(set)  # what single calls have left at each path
        self.running = {}  # each command with what its end means
        self.writers = 0
        self.is_calm = True  # no writer has failed, and nothing has crashed
        self.options = self.dice.choice([[], [], ["--durable"], ["--replicas", "2"]])
        self.sources = [self.choose_source() for _ in range(2)]

    def choose_source(self):
        root = self.dice.choice(ROOTS)
        own = [path for path in SIZES if path.startswith(root)]
        return root, self.dice.sample(own, self.dice.randint(2, min(len(own), 4)))

    def explains(self, root, got, writers):
        for order in itertools.permutations(writers):
            if any(earlier not in order[:place] for place, each in enumerate(order)
                   for earlier in self.finished[:each.after]):
                continue
            files = {}
            for top, written, is_sole, _ in order:
                files = {path: origin for path, origin in files.items()
                         if not (is_sole and path.startswith(top))} | written
            if all(got.get(path) in {files.get(path), *self.singles[path]}
                   for path in SIZES if path.startswith(root)):
                return True
        return False

    def judge(self, root, tree, began):
        """`tree` is empty if the folder was reported as absent. `began` writers had finished when
        the reader began. Each other one shows as a whole or not at all."""
        got = {root + path: writer_of(data) for path, data in tree.items()}
        sure, others = self.finished[:began], self.finished[began:] + self.open
        choices = (each for count in range(len(others) + 1)
                   for each in itertools.combinations(others, count))
        assert any(self.explains(root, got, [*sure, *each]) for each in choices), (
            f"{got} follows from no order of {sure} and some of {others}")
        self.run.tally["whole" if got else "absent"] += 1

    def start_writer(self, how, root, paths, node=None):
        self.writers += 1
        writer = next(self.run.numbers)
        if how == "rm":
            paths, words = [], ["rm", "--prefix", TOP + root]
        else:
            source = write(self.run.scratch / f"put-{writer}",
                           {path[len(root):]: content(writer, path) for path in paths})
            words = ["put", source, "--name", TOP + root, *how.split(), *self.options]
        result = Result(root, {path: (writer, path) for path in paths}, how in ("rm", "--delete"),
                        len(self.finished))
        self.open.append(result)

        def end(status):
            self.is_calm &= status == 0
            self.run.tally["killed" if status < 0 else "refused writers" if status else "done"] += 1
            if status == 0 or (status > 0 and not self.has_crashed):
                self.open.remove(result)
            if status == 0:
                self.finished.append(result)

        return self.add(Command(node or self.run.any_node(), *words), end)

    def start_get(self, root, must_succeed=False):
        """It may show any state from its start to its end."""
        target = self.run.scratch / f"get-{next(self.run.numbers)}"
        command = Command(self.run.any_node(), "get", f"name:{TOP}{root}", target, "--if-exists",
                          "--json", wait_ms=10_000 if must_succeed else 60)
        began = len(self.finished)

        def end(status):
            is_absent = "OBJ_ENOTFOUND" in command.errors.read_text()
            assert target.exists() == (status == 0)
            assert status == 0 or is_absent or not must_succeed, "a whole folder was refused"
            if status != 0 and not is_absent:
                self.run.tally["refused readers"] += 1
                return
            self.judge(root, read(target) if status == 0 else {}, began)

        return self.add(command, end)

    def add(self, command, end):
        self.running[command] = end
        return command

    def advance(self, command, steps, *signals):
        for _ in range(steps):
            if command.status is None:
                command.step(*signals)
                if command.status is None and command.words[0] != "get":
                    self.glance()
        if command.status is not None and command in self.running:
            self.running.pop(command)(command.status)
            self.glance()

    def glance(self):
        """A reader that is quicker than any step, and does not wait."""
        store = self.run.any_node().store
        for root in ROOTS:
            with contextlib.suppress(objd.Error, FileNotFoundError):
                names = [each.name for each in Files(store, timeout=0).entries(TOP + root)]
                files = Files(store, timeout=WAIT_MS / 1000)
                self.judge(root, {name[len(TOP + root):]: files.read_newest(name, None, None)
                                  for name in names}, len(self.finished))

    def call_for_one_file(self):
        files = Files(self.run.any_node().store, timeout=WAIT_MS / 1000, part_size=200_000,
                      durable="--durable" in self.options)
        path, other = self.dice.sample(sorted(SIZES), 2)
        call = self.dice.choice(["write", "write", "remove", "rename", "read"])
        print("objd://", call, path, other, flush=True)
        with contextlib.suppress(objd.Error, FileNotFoundError):
            if call == "write":
                self.singles[path].add((writer := next(self.run.numbers), path))
                files.write(TOP + path, content(writer, path))
            elif call == "remove":
                self.singles[path].add(None)
                files.remove(TOP + path)
            else:
                data = files.read(file := files.need(TOP + path), None, None)
                assert len(data) == file.entry.size and writer_of(data)
                if call == "rename":
                    self.singles[path].add(None)
                    self.singles[other].add(writer_of(data))
                    files.move(TOP + path, TOP + other)
            self.run.tally["calls for one file"] += 1

    def play(self, has_faults):
        """Each command runs to a random step, and rests there while others run."""
        while self.writers < WRITERS_MAX:
            luck = self.dice.random()
            if luck < 0.5:
                how = self.dice.choice(["", "--replace", "--replace", "--delete", "--delete", "rm"])
                writer = self.start_writer(how, *self.dice.choice(self.sources))
                self.advance(writer, self.dice.choice([1, 2, 3, 4, 5, 6, *[TO_THE_END] * 3]))
                if self.dice.random() < 0.4:
                    self.advance(writer, 1, self.dice.choice([signal.SIGKILL, signal.SIGTERM]))
                    self.advance(writer, TO_THE_END)
            elif luck < 0.7 and self.writers:
                reader = self.start_get(self.dice.choice(ROOTS))
                self.advance(reader, self.dice.choice([1, 1, 2, 3]))
            elif 0.7 <= luck < 0.73:
                self.call_for_one_file()
            elif 0.73 <= luck < 0.85 and self.running:
                self.advance(self.dice.choice([*self.running]), self.dice.choice([1, TO_THE_END]))
            elif luck >= 0.85 and has_faults and self.writers:
                has_faults = self.crash(self.dice.choice(FAULTS), self.run.any_node())

    def crash(self, fault, node):
        self.has_crashed, self.is_calm = True, False
        return self.run.cause_fault(fault, node)

    def finish(self):
        while self.running:
            self.advance(self.dice.choice([*self.running]), self.dice.choice([1, TO_THE_END]))
        self.run.bring_back()
        self.advance(self.start_get("", must_succeed=self.is_calm), 10_000)

    # Random episodes seldom reach these states, so each run also tries them at each step.

    def put(self, how, root, paths, steps=TO_THE_END, node=None):
        self.advance(writer := self.start_writer(how, root, paths.split(), node), steps)
        return writer

    def put_between_pages(self, steps):
        self.put("", "", "b s/d s/e")
        self.advance(self.start_get(""), steps)
        self.put("", "", "-a s/f")

    def remove_below_a_put(self, steps):
        self.put("", "", "b s/d s/e", steps)
        self.put("rm", "s/", "")

    def put_above_a_sole_put(self, steps):
        sole = self.put("--delete", "s/", "s/f", 1)
        self.put("", "", "b s/d s/e", steps)
        self.advance(sole, TO_THE_END)

    def remove_beside_a_put(self, steps):
        self.put("", "", "b s/d s/e", steps)
        self.put("rm", "", "")

    def interrupt_a_retry(self, steps):
        self.advance(self.put("", "", "b s/d s/e", steps), 1, signal.SIGKILL)
        self.advance(self.put("--replace", "", "b s/d s/e", 1), 1, signal.SIGTERM)

    def crash_beside_a_put(self, steps):
        holder, other, _ = self.run.nodes
        self.options = []
        self.put("", "", "b c", node=holder)
        self.put("", "", "-a s/d s/e", steps, other)
        self.crash("both", holder)

    def replace_without_a_holder(self, steps):
        holder, other, _ = self.run.nodes
        self.options = ["--durable"]
        self.put("", "", "b s/d", node=holder)
        self.put("", "", "-a s/e", steps, other)
        self.crash("away", holder)
        self.put("--delete", "", "c s/f")


OPENINGS = {Episode.put_between_pages: (1, 2), Episode.remove_below_a_put: range(1, 6),
            Episode.put_above_a_sole_put: range(1, 6), Episode.remove_beside_a_put: range(1, 6),
            Episode.interrupt_a_retry: (3, 4), Episode.crash_beside_a_put: (1, 5, TO_THE_END),
            Episode.replace_without_a_holder: (3, TO_THE_END)}


class Run:
    def __init__(self, seed, cluster):
        self.dice, self.scratch = random.Random(seed), cluster.folder / "scratch"
        self.directory = cluster.add_directory(node_loss_timeout_s=2, lease_ms=500)
        # A name may be put anew while its holder is away, and no administrator chooses here.
        self.nodes = [cluster.add(has_storage=True, ready_by="nodes", unconfirmed_objects="drop")
                      for _ in range(3)]
        self.away = None
        self.numbers = itertools.count(1)
        self.tally = collections.Counter()

    def any_node(self):
        return self.dice.choice([node for node in self.nodes if node is not self.away])

    def await_leader(self):
        wait_until(lambda: all(node.works("ls", "--partial", "--limit", "1")
                               for node in self.nodes if node is not self.away))

    def cause_fault(self, fault, node):
        """Returns whether the episode may have another one."""
        if self.away:
            self.bring_back()
            return False
        print("fault:", fault, node.folder.name, flush=True)
        self.tally["faults"] += 1
        if fault != "node":
            self.directory.kill()
        if fault != "leader":
            node.kill()
        if fault == "wipe":
            shutil.rmtree(node.folder / "spill")
            (node.folder / "spill").mkdir()
        if fault != "node":
            self.directory.start()
        if fault == "away":
            self.away = node
        elif fault != "leader":
            node.start()
        self.await_leader()
        return fault == "away"

    def bring_back(self):
        if self.away:
            print("node", self.away.folder.name, "returns", flush=True)
            self.away, node = None, self.away
            node.start()
            self.await_leader()

    def clear(self):
        node = self.any_node()
        node.run("rm", "--prefix", TOP)
        wait_until(lambda: not node.store.list() and not node.report("scopes")["scopes"],
                   what="the end of all parts, scopes, marks and gaps")
        shutil.rmtree(self.scratch, ignore_errors=True)


def main():
    given = os.environ.get("OBJ_SEED", "1")
    seed = random.SystemRandom().getrandbits(32) if given == "random" else int(given)
    print(f"OBJ_SEED={seed}")
    with Cluster(transport=support.TRANSPORT, object_store_memory="32M", net_devices="lo",
                 poll_us=0) as cluster:
        run = Run(seed, cluster)
        plans = [(opening, each) for opening, steps in OPENINGS.items() for each in steps]
        plans += [(Episode.play, number % 4 == 3)
                  for number in range(int(sys.argv[1]) if sys.argv[1:] else 40)]
        for number, (plan, argument) in enumerate(plans):
            print("episode", number, plan.__name__, argument, flush=True)
            episode = Episode(run)
            try:
                plan(episode, argument)
                episode.finish()
            finally:
                for command in episode.running:
                    command.process.kill()
            run.clear()
    print(dict(run.tally))
    assert len(run.tally) == 8, "the run has shown too little"


if __name__ == "__main__":
    main()
