# SPDX-License-Identifier: Apache-2.0
"""The KV connector in a real engine, which the tests step, so that faults land between two steps.

transformers makes the expected tokens.
"""
import copy
import itertools
import os
import random
import signal
import threading
import time
import types
from concurrent.futures import Future

import plain_cpu  # noqa: F401 (before vLLM)
import pytest
import torch
import vllm
from vllm.config import KVTransferConfig
from vllm.distributed import cleanup_dist_env_and_memory
from vllm.distributed.kv_transfer import ensure_kv_transfer_shutdown
from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorRole
from vllm.lora.request import LoRARequest
from vllm.multimodal.inputs import MultiModalFeatureSpec, PlaceholderRange
from vllm.v1.request import Request, RequestStatus

import models
import objd
import support
from objd.kv import PrefixCache
from objd.vllm import _keys, _worker
from objd.vllm import ObjdConnector

BLOCKS = 32
SHAPES = {"alone": {}, "tensor": {"tensor_parallel_size": 2},
          "pipeline": {"pipeline_parallel_size": 2}}
NUMBERS = itertools.count(1)


class Engine:
    def __init__(self, store, folder, **options):
        self.store, self.folder, self.model = store, folder, models.make()
        transfer = KVTransferConfig(kv_connector="ObjdConnector", kv_role="kv_both",
                                    kv_connector_extra_config={"socket": store.socket})
        self.llm = vllm.LLM(
            models.save(self.model, folder), dtype="float32", enforce_eager=True,
            block_size=16, num_gpu_blocks_override=BLOCKS, max_model_len=480, max_num_seqs=8,
            max_num_batched_tokens=72, enable_chunked_prefill=True, enable_prefix_caching=True,
            async_scheduling=False, kv_transfer_config=transfer, **options).llm_engine
        self.core = self.llm.engine_core.engine_core
        self.reused = {}
        self.scheduler, self.config = self.core.scheduler, self.llm.vllm_config
        self.ranks = self.config.parallel_config.world_size

        def record_writes(worker):
            def recording(*arguments, write=PrefixCache.write):
                worker.writes.append(write(*arguments))
                return worker.writes[-1]

            worker.writes, PrefixCache.write = [], recording

        self.llm.collective_rpc(record_writes)

    def add(self, tokens, count=4, salt=None, **options):
        name = str(next(NUMBERS))
        self.llm.add_request(name, {"prompt_token_ids": tokens, "cache_salt": salt},
                             vllm.SamplingParams(temperature=0, max_tokens=count, **options))
        return self.scheduler.requests[name]

    def step(self):
        self.reused |= {each.request_id: each.num_cached_tokens for each in self.llm.step()}

    def step_until(self, condition):
        deadline = time.monotonic() + 2 * support.DEADLINE
        while not condition():
            assert time.monotonic() < deadline, "the engine is stuck"
            self.step()

    def drain(self):
        self.step_until(lambda: not self.scheduler.has_requests() and not self.core.batch_queue)

    def check(self, request):
        """Returns how many tokens the engine did not compute."""
        self.drain()
        assert list(request.output_token_ids) == models.expected(
            self.model, request.prompt_token_ids, request.max_tokens)
        return self.reused[request.request_id]

    def pages(self, rank=""):
        """Waits for the running saves."""
        self.llm.collective_rpc(lambda worker: len([each.result() for each in worker.writes]))
        return {each.name for each in self.store.list(f"kv/vllm:{rank}", cluster=False)}

    def stored(self, tokens):
        """Leaves the pages of a prompt in objd alone."""
        self.check(self.add(tokens, 1))
        assert len(self.pages()) >= len(tokens) // 16 * self.ranks
        assert self.scheduler.kv_cache_manager.reset_prefix_cache()
        return tokens

    def promised(self, tokens):
        """Returns a request whose pages all ranks hold, and which has found no free blocks."""
        request, asked = self.add(tokens), []
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(self.scheduler.kv_cache_manager, "allocate_slots",
                          lambda *_, **__: asked.append(True))
            self.step_until(lambda: asked)
        return request

    def reload(self, model=None):
        self.model = model or models.make(next(NUMBERS))
        models.save(self.model, self.folder)
        self.llm.collective_rpc("reload_weights")


@pytest.fixture(scope="module", params=SHAPES)
def started(request, tmp_path_factory):
    with support.start("128M") as store, pytest.MonkeyPatch.context() as patch:
        patch.setenv("VLLM_ENABLE_V1_MULTIPROCESSING", "0")
        patch.setenv("VLLM_DISABLE_REQUEST_ID_RANDOMIZATION", "1")
        patch.setattr(PrefixCache, "write", PrefixCache.write)  # undoes record_writes()
        engine = Engine(store, tmp_path_factory.mktemp("model"), **SHAPES[request.param])
        yield engine
        engine.core.shutdown()
        ensure_kv_transfer_shutdown()
        cleanup_dist_env_and_memory()


@pytest.fixture
def engine(started):
    def saves_again():
        before = started.pages()
        started.check(started.add(prompt(17), 1))
        return len(started.pages() - before) == started.ranks

    support.wait_until(saves_again)
    started.store.delete_prefix("kv/")
    yield started
    started.drain()
    assert started.scheduler.kv_cache_manager.reset_prefix_cache(), "blocks have leaked"


def prompt(length=100):
    return models.prompt(next(NUMBERS), length)


def test_loads_what_chunks_have_saved_but_the_last_token(engine):
    tokens = engine.stored(prompt(160))
    assert engine.check(engine.add(tokens[:40])) == 32
    assert engine.check(engine.add(tokens)) == 144


def test_loads_the_blocks_that_vllm_evicts_while_a_request_waits(engine):
    engine.check(engine.add(tokens := engine.stored(prompt())))
    request = engine.promised(tokens)
    assert engine.scheduler.kv_cache_manager.reset_prefix_cache()
    assert engine.check(request) == 96


def test_a_salt_or_prompt_logprobs_get_no_pages(engine):
    tokens = engine.stored(prompt(60))
    assert engine.check(engine.add(tokens, salt="tenant")) == 0
    assert engine.check(engine.add(tokens, 1, prompt_logprobs=1)) == 0


def test_the_rank_with_the_fewest_pages_decides(engine):
    tokens = prompt()
    engine.stored(tokens[:50])
    leading = engine.pages()
    engine.stored(tokens)
    engine.store.delete_many(engine.pages(engine.ranks - 1) - leading)
    assert engine.check(engine.add(tokens)) == 48


def test_promised_pages_load_from_a_frozen_daemon_while_a_lookup_waits(engine):
    request = engine.promised(engine.stored(prompt()))
    engine.store.delete_prefix("kv/")
    support.stop(pid := support.status(engine.store)["pid"])
    try:
        later = engine.add(prompt())
        engine.step()
        assert later.status == RequestStatus.WAITING
        assert (engine.check(request), engine.check(later)) == (96, 0)
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.mark.parametrize("steps", [0, 1])
def test_an_abort_releases_the_pages(engine, steps):
    def pins():
        return sum(support.views(engine.store, name) for name in engine.pages())

    request = engine.promised(engine.stored(prompt()))
    assert pins() == 6 * engine.ranks
    for _ in range(steps):
        engine.step()
    engine.llm.abort_request([request.request_id])
    engine.drain()
    support.wait_until(lambda: pins() == 0)


def test_new_weights_use_neither_old_pages_nor_old_blocks(engine):
    tokens, old = engine.stored(prompt()), engine.model
    assert engine.check(engine.add(tokens)) == 96
    engine.reload()
    assert engine.check(engine.add(tokens)) == 0
    assert engine.check(engine.add(tokens)) == 96
    engine.reload(old)
    assert engine.check(engine.add(tokens)) == 96


def test_one_new_weight_of_the_last_rank_renames_the_pages_of_all(engine):
    tokens = engine.stored(prompt())
    engine.model.model.layers[-2].mlp.down_proj.weight.data[-1, -1] += 1
    engine.reload(engine.model)
    assert engine.check(engine.add(tokens)) == 0
    assert len(engine.pages(0)) == 12


def test_a_reset_notices_parameters_that_were_written_directly(engine):
    def negate(model):
        for name, parameter in model.named_parameters():
            if "v_proj" in name or "k_proj" in name or "q_proj" in name:
                parameter.data.neg_()

    tokens = engine.stored(prompt())
    negate(engine.model)
    engine.llm.collective_rpc(lambda worker: negate(worker.get_model()))
    engine.llm.reset_prefix_cache()
    assert engine.check(engine.add(tokens)) == 0


def test_pages_that_were_promised_before_a_reload_are_computed(engine):
    request = engine.promised(engine.stored(prompt()))
    engine.reload()
    assert engine.check(request) == 0


def test_a_request_that_spans_a_reload_leaves_nothing_mixed(engine):
    tokens, old = prompt(400), engine.model
    request = engine.add(tokens)
    engine.step_until(lambda: request.num_computed_tokens)
    for future, *_ in engine.core.batch_queue or ():
        future.result()
    computed = request.num_computed_tokens
    engine.reload()
    engine.drain()
    assert engine.check(engine.add(tokens)) == 0
    engine.reload(old)
    assert engine.check(engine.add(tokens)) <= computed


def test_a_new_request_does_not_overtake_a_preempted_one(engine):
    first = engine.add(prompt(230), 30)
    engine.step_until(lambda: engine.scheduler.running)
    second = engine.add(prompt(230), 30)
    engine.step_until(lambda: second.status == RequestStatus.PREEMPTED)
    small = engine.add(prompt(9), 1)
    engine.step_until(small.is_finished)
    assert first.is_finished()
    engine.check(second)


def test_random_requests_with_preemptions_aborts_and_evictions(engine):
    chance = random.Random(int(os.environ.get("OBJ_SEED", 1)))
    stems, requests = [prompt(150) for _ in range(6)], []
    while len(requests) < 30 or sum(each.num_preemptions for each in requests) < 3:
        assert len(requests) < 300, "too few requests are preempted"
        live = [each for each in requests if not each.is_finished()]
        loading = [each for each in live if each.status == RequestStatus.WAITING_FOR_REMOTE_KVS]
        if len(live) < 8:
            requests.append(engine.add(chance.choice(stems)[:chance.randrange(150)] + prompt(9),
                                       chance.randrange(1, 60)))
        elif chance.random() < (0.2 if loading else 0.02):
            engine.llm.abort_request([chance.choice(loading or live).request_id])
        elif chance.random() < 0.05:
            engine.store.delete_many(sorted(engine.pages())[:3])
        engine.step()
    engine.drain()
    for each in requests:
        with torch.no_grad():
            logits = engine.model(torch.tensor([each.all_token_ids[:]])).logits[0]
        for row, token in zip(logits[each.num_prompt_tokens - 1:], each.output_token_ids):
            assert row[token] > row.max() - 1e-3  # rounding may break a tie either way


@pytest.mark.parametrize("started", ["alone"], indirect=True)
class TestOneRank:
    def test_a_load_that_a_reload_overtakes_is_computed(self, engine):
        request = engine.promised(engine.stored(prompt()))
        engine.reload()
        engine.step_until(lambda: request.has_failed_kv_load)
        engine.check(request)

    def test_slow_loads_that_fill_all_blocks_do_not_wait_for_each_other(self, engine):
        prompts, reads = [engine.stored(prompt(240)) + prompt(160) for _ in range(2)], []

        def slow_read(*arguments, read=PrefixCache.read):
            reads.append((Future(), read(*arguments).result()))
            return reads[-1][0]

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(PrefixCache, "read", slow_read)
            requests = [*map(engine.add, prompts)]
            engine.step_until(lambda: reads)
            for _ in range(20):
                engine.step()
        for future, hits in reads:
            future.set_result(hits)
        assert [*map(engine.check, requests)] == [240, 240]

    def test_a_slow_save_does_not_store_a_block_of_its_next_owner(self, engine, monkeypatch):
        tokens, go_on = prompt(400), threading.Event()

        def slow_put(*arguments, put=objd.Store._write, **options):
            go_on.wait(support.DEADLINE)
            return put(*arguments, **options)

        monkeypatch.setattr(objd.Store, "_write", slow_put)
        engine.check(engine.add(tokens))
        engine.check(engine.add(prompt(470)))
        go_on.set()
        assert engine.pages()
        engine.check(engine.add(tokens))

    def test_a_page_of_another_size_is_computed(self, engine):
        tokens = engine.stored(prompt())
        engine.store.put(min(engine.pages()), b"other", replace=True)
        assert engine.check(engine.add(tokens)) == 0

    @pytest.mark.parametrize("path, value", [
        ("model_config.quantization", "fp8"), ("model_config.dtype", torch.float16),
        ("model_config.hf_config.rope_theta", 5.0), ("cache_config.cache_dtype", "fp8"),
        ("parallel_config.tensor_parallel_size", 2)])
    def test_settings_are_in_the_keys(self, started, path, value):
        assert _keys.settings(changed(started.config, path, value)) \
            != _keys.settings(started.config)

    @pytest.mark.parametrize("path, value, words", [
        ("model_config.runner_type", "pooling", "a pooling model"),
        ("model_config.is_encoder_decoder", True, "encoder-decoder"),
        ("parallel_config.decode_context_parallel_size", 2, "context-parallel"),
        ("speculative_config", types.SimpleNamespace(method="eagle"), "with eagle"),
        ("kv_transfer_config.kv_connector_extra_config", {"sockets": "a"}, "no option 'sockets'"),
        ("kv_transfer_config.kv_connector_extra_config", {"timeout": "5"}, "positive float")])
    def test_refuses_by_name(self, started, path, value, words):
        with pytest.raises(ValueError, match=words):
            ObjdConnector(changed(started.config, path, value), KVConnectorRole.WORKER, None)


def changed(config, path, value):
    name, _, rest = path.partition(".")
    config = copy.copy(config)
    setattr(config, name, changed(getattr(config, name), rest, value) if rest else value)
    return config


def test_keys_name_images_and_end_at_what_they_cannot_name():
    def keys(image=None, with_media=True, **fields):
        media = image and [MultiModalFeatureSpec(None, "image", image, PlaceholderRange(20, 8))]
        request = Request("1", [5] * 48, vllm.SamplingParams(), None, mm_features=media)
        vars(request).update(fields)
        return _keys.RequestKeys(request, 16, "", with_media).between(0, 3)

    assert [len({*each}) for each in zip(keys(), keys("a" * 64), keys("b" * 64))] == [1, 3, 3]
    assert keys("1-image-0") == keys("a" * 64, with_media=False) == keys()[:1]
    assert keys(lora_request=LoRARequest("a", 1, "a")) == keys(prompt_embeds=torch.ones(1)) == []


@pytest.mark.parametrize("shape, order, axis", [
    ((2, 5, 16, 3, 8), (0, 1, 2, 3, 4), 1), ((2, 5, 3, 16, 8), (0, 1, 3, 2, 4), 1),
    ((5, 2, 16, 3, 8), (0, 1, 2, 3, 4), 0), ((5, 2, 16, 3, 8), (1, 0, 2, 3, 4), 1),
    ((5, 16, 24), (0, 1, 2), 0), ((2, 10, 8, 3, 8), (0, 1, 2, 3, 4), 1)])
def test_moves_one_block_in_the_layouts_of_other_backends(shape, order, axis):
    layer = torch.rand(shape).permute(order)
    expected = layer.clone()
    expected.chunk(5, axis)[3].copy_(layer.chunk(5, axis)[1])
    config = types.SimpleNamespace(kv_cache_groups=[None], num_blocks=5)
    with support.start() as store, PrefixCache("test", store) as cache:
        layout = cache.register_layout(_worker.by_block({"first": layer}, config)[0])
        cache.write(["key"], layout.blocks([1])).result()
        cache.read(["key"], layout.blocks([3])).result()
    assert torch.equal(layer, expected)
    config.num_blocks = 7
    with pytest.raises(ValueError, match="the layer first"):
        _worker.by_block({"first": layer}, config)
