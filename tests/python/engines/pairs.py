# SPDX-License-Identifier: Apache-2.0
"""Servers on two nodes, with the commands of docs/guide/vllm.md, whose every answer is checked.

A third node runs the directory and the trainer.
"""
import contextlib
import itertools
import os
import pathlib
import re
import subprocess

import pytest

import models
import support
from objd.kv import PrefixCache
from servers import Server, ports

GUIDE = (pathlib.Path(__file__).resolve().parents[3] / "docs/guide/vllm.md").read_text()
(SERVE, LIST_PAGES, SERVE_BESIDE_NIXL, SERVE_BY_RANK, PUT_FOLDER, SERVE_FOLDER, SAVE_STEP,
 SERVE_CHECKPOINT, TAKE_STEP) = re.findall(r"^```\w+\n(.*?)^```$", GUIDE, re.DOTALL | re.MULTILINE)
PREFIX = 512  # two pages of ObjdOffloadingConnector
TOKENS = 3  # Triton's interpreter makes each step slow
seeds = itertools.count()


def new_prompt(length=PREFIX + 2):
    return models.prompt(next(seeds), length)


def shell(commands, **variables):
    return subprocess.check_output(["sh", "-ec", commands], env={**os.environ, **variables},
                                   text=True, timeout=120)


class Node(support.Daemon):
    def pages(self):
        return {entry.name for entry in self.store.list(prefix="kv/vllm")}

    def fill(self, mib=64, size=support.MIB):
        """Writes pages of another engine, by default more than the node has room for."""
        with contextlib.closing(PrefixCache("other", self.store)) as cache:
            for _ in range(mib):
                keys = list(map(str, itertools.islice(seeds, support.MIB // size)))
                assert all(cache.write(keys, [b"\xff" * size] * len(keys)).result())

    def frozen(self):
        return support.stopped(self.store)

    @contextlib.contextmanager
    def killed(self):
        self.kill()
        try:
            yield
        finally:
            self.start()

    def publish(self, model, step):
        exec(SAVE_STEP, dict(model=model, store=self.store, step=step))


@contextlib.contextmanager
def three_nodes(memory):
    """A full node evicts its pages, and hands none to the others."""
    with support.Cluster(kind=Node, object_store_memory=memory, objects_max=65536, poll_us=0,
                         transport=support.TRANSPORT, net_devices="lo", same_host="off",
                         pool="off") as cluster:
        cluster.reserve_directories()
        nodes = [cluster.add() for _ in range(3)]
        nodes[0].store.put("joined", 1)
        for node in nodes:
            node.store.get("joined", support.DEADLINE)
        yield nodes


@pytest.fixture(scope="class")
def nodes():
    with three_nodes("32M") as started:
        yield started


class Engine(Server):
    """A server whose every answer is compared with that of `model`."""

    def __init__(self, folder, command, options, node, model, **variables):
        super().__init__(folder, command, options, OBJD_SOCKET=node.socket,
                         VLLM_NIXL_SIDE_CHANNEL_PORT=str(next(ports)), **variables)
        self.node, self.model = node, model
        self.ranks = 2 if "--tensor-parallel-size 2" in command else 1
        self.is_by_rank = "ObjdConnector" in command
        self.page = 16 if self.is_by_rank else 256

    def check(self, request, prompt, count=TOKENS):
        tokens, reused = self.answer(request)
        assert tokens == models.expected(self.model, prompt, count)
        return reused

    def reused(self, prompt, count=TOKENS, **options):
        return self.check(self.submit(prompt, count, **options), prompt, count)

    def compute(self, prompt=None, reused=0, count=TOKENS, **options):
        """Returns the prompt when the cluster has its pages."""
        prompt, before = prompt or new_prompt(), self.node.pages()
        assert self.reused(prompt, count, **options) == reused
        if self.is_by_rank:
            pages = (len(prompt) + count - 1 - reused) // self.page * self.ranks
            support.wait_until(lambda: len(self.node.pages() - before) >= pages)
        else:
            self.finish_saves()
        return prompt

    def finish_saves(self):
        self.call("POST", "/pause?mode=wait&clear_cache=false")
        self.call("POST", "/resume")
        own = {entry.name for entry in self.node.store.list(prefix="kv/vllm", cluster=False)}
        support.wait_until(lambda: own <= self.node.pages())

    def forget(self):
        """Empties vLLM's own caches."""
        support.wait_until(
            lambda: "false" not in self.call("POST", "/reset_prefix_cache?reset_external=true"))

    def take_step(self, model):
        shell(TAKE_STEP, SERVER=f"127.0.0.1:{self.port}")
        self.model = model

    def load(self, path, model):
        self.call("POST", "/collective_rpc",
                  {"method": "reload_weights", "kwargs": {"weights_path": path}})
        self.model = model


@contextlib.contextmanager
def serving(folder, command, nodes, model, *options, files=None, each=None, **variables):
    """Starts a server on each node. `each` has further variables for them."""
    has_weights = "--load-format objd" not in command
    variables = {"MODEL": files or models.save(model, folder / "model", has_weights),
                 "VLLM_SERVER_DEV_MODE": "1", **variables}
    with contextlib.ExitStack() as stack:
        engines = [stack.enter_context(Engine(folder / str(number), command, options, node, model,
                                              **variables, **(each[number] if each else {})))
                   for number, node in enumerate(nodes)]
        for engine in engines:
            engine.wait_until_ready()
        yield engines


def wait_until_they_share(engines):
    def shares(writer, reader):
        prompt = new_prompt()
        assert writer.reused(prompt, 1) == 0
        if not writer.is_by_rank:
            writer.finish_saves()
        return reader.reused(prompt, 1) == PREFIX

    support.wait_until(lambda: shares(*engines))
    support.wait_until(lambda: shares(*reversed(engines)))


def assert_new_weights_use_no_old_page(engines, trainer, model):
    one, two = engines
    assert two.reused(prompt := one.compute()) == PREFIX
    trainer.publish(model, 9)
    two.take_step(model)
    two.compute(prompt)
    one.compute(two.compute())  # nor do old weights use a new page
    one.take_step(model)
    assert one.reused(prompt) == PREFIX


def fill_twice(node, use_prefix):
    """A larger object than the pages would also evict the neighbours of the coldest one."""
    size = max(entry.size for entry in node.store.list(prefix="kv/vllm", cluster=False))
    for _ in range(8):
        node.fill(8, size)
        use_prefix()


def assert_a_full_store_keeps_a_used_prefix(one, two):
    """The second and later requests take all of it from the device, and end inside a page."""
    prefix, unused = one.compute()[:PREFIX], one.compute()
    fill_twice(one.node, lambda: one.compute(prefix + new_prompt(2), reused=PREFIX, count=1))
    assert [two.reused(unused), two.reused(prefix + new_prompt(2))] == [0, PREFIX]
