# SPDX-License-Identifier: Apache-2.0
"""Real vLLM servers on two nodes make the tokens of transformers, whatever happens to objd.

Each case also counts the reused tokens, since a miss is always right.
"""
import contextlib
import json
import os

import pytest

import models
import pairs
import support
from pairs import PREFIX, Node, new_prompt, nodes, serving, shell  # noqa: F401

# Each prefill takes several steps, which end inside pages. The longest request needs every block.
SHORT_OF_BLOCKS = "--max-num-batched-tokens", "300", "--num-gpu-blocks-override", "67"
EXPERTS = dict(kind="qwen3_moe", num_experts=4, num_experts_per_tok=2, moe_intermediate_size=80)


class Sharing:
    """What holds for each pair of servers."""

    def test_each_reuses_the_prompts_of_the_other(self, engines):
        for writer, reader in engines, engines[::-1]:
            assert reader.reused(writer.compute()) == PREFIX
        listed = shell(pairs.LIST_PAGES, OBJD_SOCKET=reader.node.socket)
        assert listed.count("kv/") >= 2 * PREFIX // reader.page


class Faults(Sharing):
    """What holds for each connector."""

    def test_a_conversation_moves_with_its_answers(self, engines):
        one, two = engines
        prompt = one.compute(new_prompt(254), count=4)
        prompt += models.expected(one.model, prompt, 4)
        prompt = two.compute(prompt + new_prompt(256), reused=256)
        assert one.reused(prompt + new_prompt(9)) == 512

    def test_reuse_ends_at_the_first_difference(self, engines):
        one, two = engines
        prompt = one.compute()
        prompt[256 + 5] = 1
        assert two.reused(prompt) == 256

    def test_a_prompt_of_whole_pages(self, engines):
        one, two = engines
        assert two.reused(one.compute(new_prompt(PREFIX))) >= PREFIX - 16

    def test_only_the_same_salt_shares(self, engines):
        one, two = engines
        prompt = one.compute(cache_salt="ours")
        assert [two.reused(prompt, 1, cache_salt=salt)
                for salt in (None, "theirs", "ours")] == [0, 0, PREFIX]

    def test_preempted_requests_load_right_pages(self, engines):
        one, two = engines
        # Two of them fit at first, but not with their answers.
        prompts = [one.compute(new_prompt(PREFIX + 10)), *(new_prompt(PREFIX + 10) for _ in "ab")]
        before = two.metric("num_preemptions_total")
        for _ in range(3):  # the first two must run together
            requests = [two.submit(prompt, 16) for prompt in prompts]
            assert [two.check(*each, 16) for each in zip(requests, prompts)][0] == PREFIX
            if two.metric("num_preemptions_total") > before:
                return
        pytest.fail("no request was preempted")

    def test_an_aborted_request_leaves_no_block_and_no_wrong_page(self, engines):
        one, two = engines
        prompt = one.compute() + new_prompt(256)
        with contextlib.closing(two.submit(prompt, 200, stream=True)) as request:
            assert request.getresponse().readline().startswith(b"data:")
        two.compute(new_prompt(1010))  # it needs all blocks
        assert one.reused(prompt) == PREFIX + 256

    def test_a_lost_prefix_returns_from_the_servers_own_cache(self, engines):
        one, two = engines
        prompt = one.compute(new_prompt(258))
        one.node.store.delete_prefix("kv/")
        assert two.reused(one.compute(prompt + new_prompt(256), reused=256)) == PREFIX

    def test_a_store_that_is_full_of_kept_objects_is_a_miss(self, engines):
        one, two = engines
        with contextlib.ExitStack() as full:
            for node in one.node, two.node:
                full.callback(node.store.delete_prefix, "full/")
                for size in 1 << 20, 1 << 14:
                    while node.store.put_many({f"full/{next(pairs.seeds)}": bytes(size)},
                                              timeout=0, return_exceptions=True) == [None]:
                        pass
            prompt = new_prompt()
            assert [one.reused(prompt), two.reused(prompt)] == [0, 0]
        pairs.wait_until_they_share(engines)

    def test_pages_outlast_restarts(self, engines):
        one, two = engines
        prompt = one.compute()
        for engine in engines:
            engine.node.restart()
        pairs.wait_until_they_share(engines)
        assert two.reused(prompt) == PREFIX

    @pytest.mark.parametrize("fault", [Node.frozen, Node.killed])
    def test_both_compute_while_one_daemon_is(self, engines, fault):
        one, two = engines
        on_failed, on_healthy = one.compute(), two.compute()
        with fault(one.node):
            # An RDMA card reads the memory of a frozen daemon.
            is_readable = fault is Node.frozen and support.TRANSPORT == "verbs"
            assert two.reused(on_failed) in ({0, PREFIX} if is_readable else {0})
            assert one.reused(on_healthy) == 0
            assert one.reused(new_prompt(1010)) == 0  # no save keeps a block
        pairs.wait_until_they_share(engines)

    def test_both_answer_while_the_directory_is_frozen(self, engines, nodes):  # noqa: F811
        one, two = engines
        prompt = one.compute()
        with nodes[0].frozen():
            assert two.reused(prompt) in {0, PREFIX}
            assert one.reused(new_prompt()) == 0
        pairs.wait_until_they_share(engines)

    def test_a_full_store_keeps_the_prefix_of_all_requests(self, engines):
        pairs.assert_a_full_store_keeps_a_used_prefix(*engines)

    # The next two cases give the servers new weights.

    def test_scoring_after_a_reload_spreads_no_old_block(self, engines):
        one, two = engines
        prompt, model = one.compute(), models.make(seed=1)
        path = models.save(model, one.folder / "new")
        for engine in engines:
            engine.load(path, model)
        assert two.reused(one.compute()) == PREFIX
        one.call("POST", "/inference/v1/generate", {"token_ids": prompt, "sampling_params": {
            "max_tokens": 1, "prompt_logprobs": 0, "prompt_logprob_start": PREFIX,
            "skip_reading_prefix_cache": False}})
        one.compute()  # its saves follow those of the scoring
        two.reused(prompt)

    def test_a_request_that_spans_a_reload_leaves_nothing_mixed(self, engines):
        one, two = engines
        prompt, old, new = new_prompt(PREFIX - 14), one.model, models.make(seed=2)
        paths = [models.save(each, one.folder / str(id(each))) for each in (old, new)]
        for engine in engines:
            engine.load(paths[0], old)
        before = one.metric("generation_tokens_total")
        running = one.submit(prompt, 18)
        support.wait_until(lambda: one.metric("generation_tokens_total") > before)
        one.call("POST", "/pause?mode=keep&clear_cache=false")
        one.load(paths[1], new)
        late = one.submit(prompt, pairs.TOKENS)
        one.call("POST", "/resume")
        mixed = prompt + one.answer(running)[0]
        assert mixed[len(prompt):PREFIX] != models.expected(old, prompt, 14), "the pause was late"
        assert one.check(late, prompt) == 0
        one.reused(mixed)
        one.load(paths[0], old)
        assert two.reused(mixed) < PREFIX
        one.reused(mixed)


class TestOneFlag(Faults):
    @pytest.fixture(scope="class")
    @classmethod
    def engines(cls, nodes, tmp_path_factory):  # noqa: F811
        with serving(tmp_path_factory.mktemp("flag"), pairs.SERVE, nodes[1:], models.make(),
                     *SHORT_OF_BLOCKS, "--enable-scale-out") as engines:
            yield engines

    def test_vllm_counts_the_bytes_and_has_no_file_to_leak(self, engines):
        assert engines[1].metric("kv_offload_tiering_read_bytes_total") > 0
        assert not [name for name in os.listdir("/dev/shm") if "offload" in name]


class TestByRank(Faults):
    @pytest.fixture(scope="class")
    @classmethod
    def engines(cls, nodes, tmp_path_factory):  # noqa: F811
        with serving(tmp_path_factory.mktemp("rank"), pairs.SERVE_BY_RANK, nodes[1:], models.make(),
                     *SHORT_OF_BLOCKS, "--enable-scale-out") as engines:
            yield engines


class TestTrainerAndTwoRanks(Sharing):
    """vLLM pads the experts for its kernel, so a reload takes them apart."""

    @pytest.fixture(scope="class")
    @classmethod
    def engines(cls, nodes, tmp_path_factory):  # noqa: F811
        nodes[0].publish(model := models.make(**EXPERTS), 1)
        with serving(tmp_path_factory.mktemp("ranks"), pairs.SERVE_CHECKPOINT, nodes[1:],
                     model) as engines:
            yield engines

    def test_a_refused_step_changes_nothing(self, engines, nodes):  # noqa: F811
        one, two = engines
        nodes[0].publish(models.make(**EXPERTS | {"moe_intermediate_size": 64}), 2)
        with pytest.raises(AssertionError, match="has changed none"):
            one.call("POST", "/collective_rpc", {"method": "reload_weights"})
        assert two.reused(one.compute()) == PREFIX

    def test_new_weights_use_no_old_page(self, engines, nodes):  # noqa: F811
        pairs.assert_new_weights_use_no_old_page(engines, nodes[0], models.make(1, **EXPERTS))


class TestRoles:
    def test_a_consumer_only_loads_and_a_producer_only_saves(self, nodes, tmp_path):  # noqa: F811
        model = models.make(seed=1)
        shell(pairs.PUT_FOLDER, MODEL=models.save(model, tmp_path / "whole"),
              OBJD_SOCKET=nodes[0].socket)
        command = pairs.SERVE_FOLDER.replace('"kv_both"', "'\"$ROLE\"'")
        roles = [{"ROLE": json.dumps(role) + ', "kv_connector_extra_config": {"page_tokens": 64}'}
                 for role in ("kv_producer", "kv_consumer")]
        with serving(tmp_path, command, nodes[1:], model, each=roles) as (producer, consumer):
            prompt = producer.compute(new_prompt(200))
            assert consumer.reused(prompt) == 192
            consumer.compute()
            assert len(nodes[0].pages()) == 3
            producer.forget()
            assert producer.reused(prompt) == 0
            # The consumer's own cache serves it.
            pairs.fill_twice(producer.node, lambda: consumer.compute(prompt, reused=192, count=1))
            assert len(nodes[0].pages()) == 3
