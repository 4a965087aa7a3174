# SPDX-License-Identifier: Apache-2.0
"""A get of a folder gives what finished puts have left, while puts, nodes and the directory die.

Each round starts a put, a merge, two racing puts or a removal on random nodes, with a get beside it
and perhaps a fault. The model is the set of states that finished commands can have left. OBJ_SEED
chooses the rounds, and the argument their number.
"""
import os
import random
import shutil
import signal
import subprocess
import sys
import time

from support import DEADLINE, Cluster, wait_until
from support.trees import read, write

# Some sort before a put's mark, and the last is stored in parts.
PATHS = ["-a", ".git/b", "c", "d/e", "d/f/g", *(f"many/{number}" for number in range(40)), "z"]
SIZES = {"c": 300_000, "d/e": 2 << 20, "z": 17 << 20}
GET_MS = "400"


class Run:
    def __init__(self, seed, cluster):
        self.dice, self.folder = random.Random(seed), cluster.folder
        cluster.reserve_directories()
        self.nodes = [cluster.add(has_storage=True, ready_by="nodes") for _ in range(3)]
        self.states = [{}]  # each maps a path to the number of its put
        self.must_replace_all = False  # a node has died, perhaps with the mark of a put
        self.puts = 0
        self.tally = dict.fromkeys(["whole", "refused", "killed puts", "killed nodes"], 0)

    def start(self, *words):
        print(*words, flush=True)
        return subprocess.Popen([*self.dice.choice(self.nodes).objctl, *map(str, words)],
                                stdout=subprocess.DEVNULL)

    def start_put(self, how):
        """Returns the process and its files. All puts share one file, so racing ones conflict."""
        self.puts += 1
        share = 0.8 if how == "--delete" else 0.3
        files = {path: self.puts for path in PATHS if self.dice.random() < share}
        files["+"] = self.puts
        source = write(self.folder / f"put-{self.puts}",
                       {path: content(path, self.puts) for path in files})
        return self.start("--timeout", 3000, "put", source, "--name", "models/m", how), files

    def start_get(self):
        target = self.folder / f"get-{time.time_ns()}"
        return self.start("--timeout", GET_MS, "get", "name:models/m/", target), target

    def judge(self, get, target, states):
        """Returns whether the get has succeeded."""
        if get.wait(4 * DEADLINE) != 0:
            assert not target.exists()
            self.tally["refused"] += 1
            return False
        tree = read(target)
        shutil.rmtree(target)
        got = {path: int(data.split(b":")[0]) for path, data in tree.items()}
        assert got in states, f"{got} is none of {states}"
        assert all(data == content(path, got[path]) for path, data in tree.items())
        self.tally["whole"] += 1
        return True

    def start_commands(self):
        """Returns each process with the states that its success leaves."""
        roll = self.dice.random()
        if roll < 0.1:
            return [(self.start("rm", "--prefix", "models/m/"), [{}])]
        if roll < 0.6 and not self.must_replace_all:
            put, files = self.start_put("--replace")
            return [(put, [state | files for state in self.states])]
        puts = [self.start_put("--delete") for _ in range(2 if roll > 0.85 else 1)]
        return [(put, [files]) for put, files in puts]

    def play_round(self):
        commands = self.start_commands()
        after = [state for _, states in commands for state in states]
        time.sleep(self.dice.random() * 0.04)
        get = self.start_get()
        time.sleep(self.dice.random() * 0.02)
        if is_hit := self.dice.random() < 0.35:
            commands[0][0].send_signal(self.dice.choice([signal.SIGKILL, signal.SIGTERM]))
        elif is_hit := self.dice.random() < 0.1:
            self.kill_a_node()
        codes = [process.wait(4 * DEADLINE) for process, _ in commands]
        self.tally["killed puts"] += codes[0] < 0
        self.judge(*get, self.states + after)
        self.states = after if codes == [0] else self.states + after
        is_clean = codes == [0] and not is_hit and len(after) == 1 and "--replace" not in (
            commands[0][0].args)
        assert is_hit or len(codes) > 1 or codes == [0] or self.must_replace_all, codes
        self.must_replace_all &= not is_clean
        is_whole = self.judge(*self.start_get(), self.states)
        assert is_whole or not is_clean or after == [{}], "a whole folder was refused"
        if self.dice.random() < 0.12:
            self.kill_a_node()
            self.judge(*self.start_get(), self.states)
        for number in range(self.puts, self.puts - 2, -1):
            shutil.rmtree(self.folder / f"put-{number}", ignore_errors=True)

    def kill_a_node(self):
        """The first one runs the directory."""
        node = self.dice.choice([self.nodes[0], *self.nodes])
        print("kill node", self.nodes.index(node), flush=True)
        node.kill()
        node.start()
        self.must_replace_all = True
        self.tally["killed nodes"] += 1
        wait_until(lambda: all(each.works("ls", "--partial", "--limit", "1")
                               for each in self.nodes))


def content(path, put):
    return f"{put}:{path}".encode().ljust(SIZES.get(path, 100), bytes([put % 256]))


def main():
    given = os.environ.get("OBJ_SEED", "1")
    seed = random.SystemRandom().getrandbits(32) if given == "random" else int(given)
    print(f"OBJ_SEED={seed}")
    with Cluster(object_store_memory="32M", node_loss_timeout_s=2, net_devices="lo",
                 poll_us=0) as cluster:
        run = Run(seed, cluster)
        for _ in range(int(sys.argv[1]) if sys.argv[1:] else 60):
            run.play_round()
    print(run.tally)
    assert all(run.tally.values()), "the run has shown too little"


if __name__ == "__main__":
    main()
