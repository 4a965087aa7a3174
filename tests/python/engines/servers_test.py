# SPDX-License-Identifier: Apache-2.0
"""Real vLLM servers on two nodes make the tokens of transformers, whatever happens to objd.

The commands are those of docs/guide/vllm.md. A third node runs the directory and the trainer.
"""
import contextlib
import itertools
import os
import pathlib
import re
import subprocess

import pytest
import torch

import models
import support
from objd.kv import PrefixCache
from servers import Server
from support import TRANSPORT, Cluster, Daemon

GUIDE = (pathlib.Path(__file__).resolve().parents[3] / "docs/guide/vllm.md").read_text()
SERVE, LIST_PAGES, PUT_FOLDER, SERVE_FOLDER, SAVE_STEP, SERVE_CHECKPOINT, TAKE_STEP = re.findall(
    r"^```\w+\n(.*?)^```$", GUIDE, re.DOTALL | re.MULTILINE)
PAGE = 16
PREFIX = 25 * PAGE
# Each prefill takes several steps, which end inside pages. The longest request needs every block.
OPTIONS = ["--max-num-batched-tokens", "150", "--num-gpu-blocks-override", "65",
           "--scheduler-cls", "pausing.Scheduler"]
seeds = itertools.count()


def new_prompt(length=PREFIX + 2):
    return models.prompt(next(seeds), length)


def shell(commands, **variables):
    return subprocess.check_output(["sh", "-ec", commands], env={**os.environ, **variables},
                                   text=True, timeout=120)


class Node(Daemon):
    def pages(self):
        return {entry.name for entry in self.store.list(prefix="kv/vllm", cluster=True)}

    def fill(self):
        """Writes more pages of another engine than the cluster has room for."""
        with contextlib.closing(PrefixCache("other", self.store)) as cache:
            for seed in itertools.islice(seeds, 128):
                assert cache.write([str(seed)], [b"\xff" * support.MIB]).result() == [True]

    def frozen(self):
        return support.stopped(self.store)

    @contextlib.contextmanager
    def killed(self):
        self.kill()
        try:
            yield
        finally:
            self.start()


class Engine(Server):
    """A server whose every answer is compared with that of `model`."""

    def __init__(self, folder, command, node, model, files):
        super().__init__(folder, command, OPTIONS, OBJD_SOCKET=node.socket, MODEL=files)
        self.node, self.model = node, model
        self.ranks = 2 if "--tensor-parallel-size 2" in command else 1

    def check(self, request, prompt, count=12):
        tokens, reused = self.answer(request)
        assert tokens == models.expected(self.model, prompt, count)
        return reused

    def reused(self, prompt, **options):
        return self.check(self.submit(prompt, **options), prompt)

    def compute(self, prompt=None, reused=0, **options):
        """Returns the prompt when the cluster has its pages."""
        prompt, before = prompt or new_prompt(), self.node.pages()
        assert self.reused(prompt, **options) == reused
        count = (len(prompt) - reused) // PAGE * self.ranks
        support.wait_until(lambda: len(self.node.pages() - before) >= count)
        return prompt

    def overwrite_all_blocks(self):
        """Empties vLLM's own cache. If a block has leaked, no answer comes."""
        self.compute(new_prompt(63 * PAGE + 2))

    def take_step(self, model):
        shell(TAKE_STEP, SERVER=f"127.0.0.1:{self.port}")
        self.model = model


def wait_until_they_share(engines):
    def shares(writer, reader):
        prompt = new_prompt()
        assert writer.reused(prompt) == 0
        return reader.reused(prompt) == PREFIX

    support.wait_until(lambda: shares(*engines))
    support.wait_until(lambda: shares(*reversed(engines)))


@pytest.fixture(scope="class")
def nodes():
    with Cluster(kind=Node, object_store_memory="32M", objects_max=65536, transport=TRANSPORT,
                 net_devices="lo", same_host="off", poll_us=0) as cluster:
        cluster.reserve_directories()
        nodes = [cluster.add() for _ in range(3)]
        nodes[0].store.put("joined", 1)
        for node in nodes:
            node.store.get("joined", support.DEADLINE)
        yield nodes


@contextlib.contextmanager
def serving(folder, command, nodes, model, weights):
    files = models.save(model, folder / "model", weights)
    with contextlib.ExitStack() as stack:
        engines = [stack.enter_context(Engine(folder / str(number), command, node, model, files))
                   for number, node in enumerate(nodes)]
        for engine in engines:
            engine.wait_until_ready()
        yield engines


class Cases:
    """What holds for each pair of servers."""

    def test_each_reuses_the_prompts_of_the_other(self, engines):
        for writer, reader in engines, engines[::-1]:
            assert reader.reused(writer.compute()) == PREFIX
        listed = shell(LIST_PAGES, OBJD_SOCKET=reader.node.socket)
        assert listed.count("kv/") >= 2 * PREFIX // PAGE

    def test_a_conversation_moves_between_them(self, engines):
        one, two = engines
        prompt = one.compute(new_prompt(10 * PAGE + 2))
        prompt = two.compute(prompt + new_prompt(20 * PAGE), reused=10 * PAGE)
        assert one.reused(prompt + new_prompt(200)) == 30 * PAGE

    def test_reuse_ends_at_the_first_difference(self, engines):
        one, two = engines
        prompt = one.compute()
        prompt[7 * PAGE + 5] = 1
        two.compute(prompt, reused=7 * PAGE)

    def test_a_prompt_of_whole_pages_leaves_a_token_to_compute(self, engines):
        one, two = engines
        assert two.reused(one.compute(new_prompt(PREFIX))) == PREFIX - PAGE

    def test_only_the_same_salt_shares(self, engines):
        one, two = engines
        prompt = one.compute(cache_salt="ours")
        two.compute(prompt)
        two.compute(prompt, cache_salt="theirs")
        assert two.reused(prompt, cache_salt="ours") == PREFIX

    def test_preempted_requests_load_and_save_right_pages(self, engines):
        one, two = engines
        # Two of them fit at first, but not with their answers.
        prompts = [new_prompt(30 * PAGE + 2) for _ in range(4)]
        for prompt in prompts[::2]:
            one.compute(prompt)
        before = two.metric("num_preemptions_total")
        with two.paused_before_read(prompts[0], 80) as first:
            requests = [first, *(two.submit(prompt, 80) for prompt in prompts[1:])]
        assert [two.check(*each, 80) for each in zip(requests, prompts)] == [30 * PAGE, 0] * 2
        assert two.metric("num_preemptions_total") > before
        for prompt in prompts:
            assert one.reused(prompt + models.expected(one.model, prompt, 64)) == 34 * PAGE

    def test_aborted_requests_leave_no_block_and_no_wrong_page(self, engines):
        one, two = engines
        loading, decoding, waiting = one.compute(), new_prompt(), one.compute()
        before = two.metric("generation_tokens_total")
        with two.paused_before_read(loading, 600) as request:
            with contextlib.closing(two.submit(waiting, 600, stream=True)) as second:
                second.getresponse().close()
            request.close()
            two.call("GET", "/health")
        with contextlib.closing(two.submit(decoding, 600, stream=True)) as request:
            assert request.getresponse().readline().startswith(b"data:")
        two.overwrite_all_blocks()
        assert two.metric("generation_tokens_total") - before < 600
        assert [two.reused(loading), two.reused(waiting), one.reused(decoding)] == [PREFIX] * 3

    def test_evicted_pages_are_computed_and_saved_again(self, engines):
        one, two = engines
        before = one.node.pages()
        prompt = one.compute()
        support.wait_until(lambda: one.node.fill() or one.node.pages() <= before)
        two.compute(prompt)
        one.overwrite_all_blocks()
        assert one.reused(prompt) == PREFIX

    def test_promised_pages_outlast_eviction(self, engines):
        one, two = engines
        prompt = one.compute()
        with two.paused_before_read(prompt) as request:
            for engine in engines:
                engine.node.fill()
        assert two.check(request, prompt) == PREFIX

    def test_pages_outlast_restarts(self, engines):
        one, two = engines
        during, after = one.compute(), one.compute()
        with two.paused_before_read(during) as request:
            for engine in engines:
                support.objctl(engine.node.store, "restart")
        assert two.check(request, during) == PREFIX
        wait_until_they_share(engines)
        assert two.reused(after) == PREFIX

    @pytest.mark.parametrize("fault", [Node.frozen, Node.killed])
    def test_both_compute_while_one_daemon_is(self, engines, fault):
        one, two = engines
        on_failed, on_healthy = one.compute(), two.compute()
        with fault(one.node):
            # An RDMA card reads the memory of a frozen daemon.
            is_readable = fault is Node.frozen and support.TRANSPORT == "verbs"
            assert two.reused(on_failed) in ({0, PREFIX} if is_readable else {0})
            assert one.reused(on_healthy) == 0
            assert one.reused(new_prompt(63 * PAGE + 2)) == 0  # no save keeps a block
        wait_until_they_share(engines)

    @pytest.mark.parametrize("fault", [Node.frozen, Node.killed])
    def test_promised_pages_arrive_though_both_daemons_are(self, engines, fault):
        one, two = engines
        prompt = one.compute()
        with contextlib.ExitStack() as faults:
            with two.paused_before_read(prompt) as request:
                for engine in engines:
                    faults.enter_context(fault(engine.node))
            assert two.check(request, prompt) == PREFIX
        wait_until_they_share(engines)

    def test_both_answer_while_the_directory_is_frozen(self, engines, nodes):
        one, two = engines
        prompt = one.compute()
        with nodes[0].frozen():
            assert two.reused(prompt) in {0, PREFIX}
            assert one.reused(new_prompt()) == 0
        wait_until_they_share(engines)


class TestOneFlag(Cases):
    @pytest.fixture(scope="class")
    @classmethod
    def engines(cls, nodes, tmp_path_factory):
        folder = tmp_path_factory.mktemp("flag")
        with serving(folder, SERVE, nodes[1:], models.make(), weights=True) as engines:
            yield engines


class TestTrainerAndTwoRanks(Cases):
    @pytest.fixture(scope="class")
    @classmethod
    def engines(cls, nodes, tmp_path_factory):
        folder, model = tmp_path_factory.mktemp("ranks"), models.make()
        exec(SAVE_STEP, dict(model=model, store=nodes[0].store, step=1))
        with serving(folder, SERVE_CHECKPOINT, nodes[1:], model, weights=False) as engines:
            yield engines

    def test_new_weights_use_no_old_page(self, engines, nodes):
        one, two = engines
        prompt, model = one.compute(), models.make()
        assert two.reused(prompt) == PREFIX
        batch = torch.tensor([prompt])
        model(batch, labels=batch).loss.backward()
        torch.optim.Adam(model.parameters(), lr=0.02).step()
        assert models.expected(model, prompt) != models.expected(one.model, prompt)
        exec(SAVE_STEP, dict(model=model, store=nodes[0].store, step=2))

        two.take_step(model)
        two.compute(prompt)
        one.compute(two.compute())  # nor do old weights use a new page
        one.take_step(model)
        assert one.reused(prompt) == PREFIX


class TestFolder:
    def test_a_server_loads_it_from_another_node(self, nodes, tmp_path):
        model = models.make(seed=1)
        shell(PUT_FOLDER, MODEL=models.save(model, tmp_path / "whole"), OBJD_SOCKET=nodes[0].socket)
        with serving(tmp_path, SERVE_FOLDER, nodes[1:2], model, weights=False) as (engine,):
            prompt = engine.compute()
            engine.overwrite_all_blocks()
            assert engine.reused(prompt) == PREFIX
