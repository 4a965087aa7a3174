# SPDX-License-Identifier: Apache-2.0
"""Servers with ObjdConnector and two ranks each follow a trainer, and get the promised pages."""
import contextlib

import pytest

import models
import pairs
import support
from pairs import PREFIX, TOKENS, Node, new_prompt, nodes, serving  # noqa: F401

# Each prefill takes several steps, which end inside pages. The longest request needs every block.
OPTIONS = ["--max-num-batched-tokens", "150", "--num-gpu-blocks-override", "65",
           "--scheduler-cls", "pausing.Scheduler"]


class TestTrainerAndTwoRanks:
    @pytest.fixture(scope="class")
    @classmethod
    def engines(cls, nodes, tmp_path_factory):  # noqa: F811
        nodes[0].publish(model := models.make(), 1)
        command = pairs.SERVE_CHECKPOINT.replace("ObjdOffloadingConnector", "ObjdConnector")
        with serving(tmp_path_factory.mktemp("ranks"), command, nodes[1:], model,
                     *OPTIONS) as engines:
            yield engines

    def test_each_reuses_the_prompts_of_the_other(self, engines):
        for writer, reader in engines, engines[::-1]:
            assert reader.reused(writer.compute()) == PREFIX

    def test_preempted_requests_load_and_save_right_pages(self, engines):
        one, two = engines
        # Two of them fit at first, but not with their answers.
        prompts = [new_prompt(482) for _ in range(4)]
        for prompt in prompts[::2]:
            one.compute(prompt)
        before = two.metric("num_preemptions_total")
        with two.paused_before_read(prompts[0], 80) as first:
            requests = [first, *(two.submit(prompt, 80) for prompt in prompts[1:])]
        assert [two.check(*each, 80) for each in zip(requests, prompts)] == [480, 0] * 2
        assert two.metric("num_preemptions_total") > before
        for prompt in prompts:
            assert one.reused(prompt + models.expected(one.model, prompt, 64)) == 544

    def test_promised_pages_outlast_eviction_and_restarts(self, engines):
        one, two = engines
        prompt = one.compute()
        with two.paused_before_read(prompt, TOKENS) as request:
            for engine in engines:
                engine.node.fill()
                support.objctl(engine.node.store, "restart")
        assert two.check(request, prompt) == PREFIX
        pairs.wait_until_they_share(engines)

    @pytest.mark.parametrize("fault", [Node.frozen, Node.killed])
    def test_promised_pages_arrive_though_both_daemons_are(self, engines, fault):
        one, two = engines
        prompt = one.compute()
        with contextlib.ExitStack() as faults:
            with two.paused_before_read(prompt, TOKENS) as request:
                for engine in engines:
                    faults.enter_context(fault(engine.node))
            assert two.check(request, prompt) == PREFIX
        pairs.wait_until_they_share(engines)

    def test_new_weights_use_no_old_page(self, engines, nodes):  # noqa: F811
        pairs.assert_new_weights_use_no_old_page(engines, nodes[0], models.make(seed=1))
