# SPDX-License-Identifier: Apache-2.0
"""What a server refuses at its start, and which requests share pages. Both use vLLM's classes."""
import copy
import json
import re
import types

import plain_cpu  # noqa: F401 (before vLLM)
import pytest
import torch
import vllm
from vllm.config import KVTransferConfig, MultiModalConfig
from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorRole
from vllm.lora.request import LoRARequest
from vllm.multimodal.inputs import MultiModalFeatureSpec, PlaceholderRange
from vllm.utils.hashing import sha256
from vllm.v1.core import kv_cache_utils
from vllm.v1.request import Request, RequestStatus

import models
import objd.vllm
import pairs
import support
from objd.vllm import _checks, _engine, _keys, _scheduler
from objd.vllm._salts import Salts
from objd.vllm._steps import DONE, encode
from servers import Server

NEW, OLD = "ObjdOffloadingConnector", "ObjdConnector"


def transfer(name, **options):
    return {"kv_connector": name, "kv_role": "kv_both", "kv_connector_extra_config": options}


def together(*names):
    return transfer("MultiConnector", connectors=[transfer(name) for name in names])


@pytest.fixture(scope="module")
def folders(tmp_path_factory):
    return {name: models.save(models.make(**settings), tmp_path_factory.mktemp(name))
            for name, settings in {"dense": {}, "states": models.STATES}.items()}


@pytest.fixture
def configure(folders):
    def configure(connector, model="dense", **flags):
        return vllm.EngineArgs(folders[model], kv_transfer_config=KVTransferConfig(**connector),
                               enforce_eager=True, **flags).create_engine_config()

    return configure


@pytest.mark.parametrize("connector, flags, words", [
    (transfer(NEW), {"kv_offloading_size": 1}, f"{NEW} .*--kv-offloading-size.*hold_bytes"),
    (transfer(OLD), {"kv_offloading_size": 1}, f"{OLD} .*--kv-offloading-size"),
    (together("NixlConnector", NEW), {"kv_offloading_size": 1}, "--kv-offloading-size"),
    (transfer(OLD), {"model": "states"}, f"{OLD} .*state-space layers: use {NEW}"),
    (together("NixlConnector", OLD), {}, f"{OLD} .*MultiConnector.*use {NEW}"),
    (together(NEW, "OffloadingConnector"), {}, "beside OffloadingConnector.*NixlConnector"),
    (together(NEW, NEW), {}, f"beside {NEW}")])
def test_a_configuration_is_refused_before_any_weight_is_loaded(configure, connector, flags, words):
    with pytest.raises(ValueError, match=words):
        configure(connector, **flags)


@pytest.mark.parametrize("is_caching", [True, False])
@pytest.mark.parametrize("name", [NEW, OLD])
def test_a_model_that_must_not_be_cached_is_refused(configure, monkeypatch, name, is_caching):
    from vllm.model_executor.models import config

    made = configure(transfer(name), enable_prefix_caching=is_caching)
    assert made.cache_config.enable_prefix_caching is is_caching

    def turn_off(vllm_config):
        vllm_config.cache_config.enable_prefix_caching = False

    monkeypatch.setitem(config.MODELS_CONFIG_MAP, "LlamaForCausalLM", type(
        "Hook", (config.VerifyAndUpdateConfig,), {"verify_and_update_config": turn_off}))
    with pytest.raises(ValueError, match=f"{name} .*turns its own prefix cache off"):
        configure(transfer(name), enable_prefix_caching=is_caching)
    assert configure(transfer("ExampleConnector"))


@pytest.mark.parametrize("options, flags, words", [
    ({"cpu_bytes_to_use": 1}, {}, "no option 'cpu_bytes_to_use'.*hold_bytes"),
    ({"timeout": "5"}, {}, "positive float"),
    ({"page_tokens": 0}, {}, "positive int"),
    ({}, {"model": "states", "enable_prefix_caching": False}, "pass --enable-prefix-caching"),
    ({}, {"runner": "pooling", "convert": "embed"}, "a pooling model"),
    ({}, {"nnodes": 2, "tensor_parallel_size": 2}, f"do not share /dev/shm.*use {OLD}")])
def test_the_connector_refuses_by_name(configure, options, flags, words):
    with pytest.raises(ValueError, match=f"{NEW}.*{words}"):
        objd.vllm.ObjdOffloadingConnector(configure(transfer(NEW, **options), **flags),
                                          KVConnectorRole.WORKER, None)


@pytest.mark.parametrize("hold_bytes, words", [
    (1 << 45, f"MiB of /dev/shm.*lower hold_bytes.*use {OLD}"),
    (1, "holds no page: pass at least")])
def test_a_server_names_what_its_memory_lacks(folders, tmp_path, hold_bytes, words):
    flag = json.dumps(transfer(NEW, hold_bytes=hold_bytes))
    with Server(tmp_path / "server", f"vllm serve {folders['dense']}",
                ["--kv-transfer-config", flag]) as server:
        assert not server.starts()
        assert re.search(f"{NEW} cannot serve.*{words}", server.log())


def test_the_default_memory_holds_a_hit_of_the_longest_request(tmp_path):
    model, options = models.make(), ("--max-num-batched-tokens", "64", "--max-model-len", "1024")
    with support.Cluster(kind=pairs.Node, object_store_memory="32M") as cluster, pairs.serving(
            tmp_path, pairs.SERVE, [cluster.add()], model, *options) as (server,):
        assert "pass through 2 MiB" in server.log()
        prompt = server.compute(pairs.new_prompt(1020), count=1)
        server.forget()
        assert server.reused(prompt, 1) == 768


def test_warns_of_a_random_seed_and_of_an_untested_release(configure, monkeypatch):
    def warnings(config):
        found = []
        monkeypatch.setattr(_engine.log, "warning", lambda text, *more: found.append(text % more))
        _checks.warn(config, NEW)
        return " ".join(found)

    monkeypatch.setattr(vllm, "__version__", "0.36.1")
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    config = configure(transfer(NEW))
    assert not warnings(config)
    config.cache_config.prefix_caching_hash_algo = "xxhash"
    assert "PYTHONHASHSEED" in warnings(config)
    monkeypatch.setenv("PYTHONHASHSEED", "1")
    monkeypatch.setattr(vllm, "__version__", "0.99.0")
    assert warnings(config).endswith("vLLM 0.36, and this is 0.99.0")


@pytest.mark.parametrize("name, flags", [
    (NEW, {}), (OLD, {}), ("ExampleConnector", {"load_format": "objd"})])
def test_a_release_before_0_36_is_refused_only_if_it_uses_objd(configure, monkeypatch, name, flags):
    monkeypatch.setattr(vllm, "__version__", "0.35.2")
    words = "objd cannot serve vLLM 0.35.2: install vLLM 0.36 or later"
    with pytest.raises(ValueError, match=words):
        configure(transfer(name), **flags)
    with pytest.raises(ValueError, match=words):
        objd.vllm.ObjdConnector
    assert configure(transfer("ExampleConnector"))


def test_keys_take_all_settings_for_media_but_the_harmless(configure):
    def settings(**media):
        config.model_config.multimodal_config = MultiModalConfig(**media)
        return _keys.settings(config)

    config = copy.deepcopy(configure(transfer(NEW)))
    assert settings() == settings(mm_processor_cache_gb=1, limit_per_prompt={"image": 1})
    assert len({settings(), settings(video_pruning_method="vidcom2"),
                settings(media_io_kwargs={"video": {"num_frames": 2}})}) == 3


def new_request(image=None, **fields):
    kv_cache_utils.init_none_hash(sha256)
    media = image and [MultiModalFeatureSpec(None, "image", image, PlaceholderRange(20, 8))]
    extra = {"kv_transfer_params": fields.pop("params", None)}
    return Request(str(next(pairs.seeds)), [5] * 48, vllm.SamplingParams(extra_args=extra), None,
                   mm_features=media, block_hasher=kv_cache_utils.get_request_block_hasher(
                       16, sha256, 0), **fields)


class Engine:
    """Stands in for vLLM's core and workers, whose weights are a name."""

    def __init__(self, has_events=False):
        self.weights, self.sums = "first", 0
        self.model_executor = types.SimpleNamespace(collective_rpc=self.sum_weights)
        self.vllm_config = types.SimpleNamespace(
            kv_events_config=types.SimpleNamespace(enable_kv_cache_events=has_events))
        self.salts = Salts(self, self, 16)

    def sum_weights(self, _):
        self.sums += 1
        return [self.weights]

    def collective_rpc(self, method):
        self.weights = method if method in ("first", "second") else self.weights

    def reset_prefix_cache(self):
        pass

    def run(self, request=None, ends=True):
        """Returns the start of its keys, and its last hash."""
        self.salts.add(request := request or new_request())
        self.salts.check()
        request.status = RequestStatus.FINISHED_STOPPED if ends else RequestStatus.RUNNING
        return self.salts.prefix(request.request_id), request.block_hashes[-1]


def test_only_a_call_that_may_write_costs_a_sum():
    engine = Engine()
    first = engine.run()
    engine.collective_rpc("has_incomplete_weight_update")
    assert (engine.run(), engine.sums) == (first, 1)
    engine.collective_rpc("anything")
    assert (engine.run(), engine.sums) == (first, 2)
    engine.weights = "written directly"
    engine.reset_prefix_cache()
    assert not {*engine.run()} & {*first}


@pytest.mark.parametrize("has_events", [False, True])
def test_weights_return_to_their_keys_unless_a_request_has_mixed_them(has_events):
    engine = Engine(has_events)
    first = engine.run()
    for is_mixed in False, True:
        engine.run(request := new_request(), ends=not is_mixed)
        for weights in "second", "first":
            engine.collective_rpc(weights)
            now = engine.run()
        assert bool(engine.salts.prefix(request.request_id)) != is_mixed
        assert len({*now, *first}) == (4 if is_mixed else 2)
    engine.reset_prefix_cache()
    assert engine.run() == now


def test_with_kv_events_the_first_weights_keep_the_hashes_of_vllm():
    engine, plain = Engine(has_events=True), new_request().block_hashes[-1]
    first = engine.run()
    assert first[1] == plain and not {*first} & {*Engine().run()}
    engine.collective_rpc("second")
    assert not {*first} & {*engine.run()}


def test_a_request_in_doubt_finds_no_block():
    engine, requests = Engine(has_events=True), [new_request(), new_request()]
    for each in requests:
        engine.salts.add(each)
    assert len({each.block_hashes[0] for each in (*requests, new_request())}) == 3


@pytest.mark.parametrize("has_events", [False, True])
@pytest.mark.parametrize("fields", [
    {"lora_request": LoRARequest("a", 1, "a")}, {"image": "1-image-0"}, {"resumable": True},
    {"prompt_embeds": torch.ones(48, 1)}, {"params": {"do_remote_prefill": True}},
    {"params": {"do_remote_decode": True, "remote_block_ids": [1]}}])
def test_requests_that_share_neither_pages_nor_blocks(fields, has_events):
    engine = Engine(has_events)
    prefix, last = engine.run(new_request(**fields))
    assert prefix is None and last != engine.run()[1]


def test_media_with_a_hash_are_shared_until_the_weights_change():
    engine = Engine()
    assert engine.run(new_request("a" * 64))[0]
    engine.collective_rpc("second")
    assert engine.run(new_request("a" * 64))[0] is None


@pytest.mark.parametrize("has_failed_load", [False, True])
def test_by_rank_gives_no_new_salt_to_a_request_that_keeps_its_blocks(configure, has_failed_load):
    """vLLM does not let a request wait after its load has failed, as a reload makes it."""
    def start_epoch():
        half.match(new_request(), 0)
        half.receive(encode(half._step.identify[0], [DONE]))

    config = configure(transfer(OLD))
    half, request = _scheduler.SchedulerHalf(config, Engine()), new_request()
    start_epoch()
    half.match(request, 0)
    half.end_epoch()
    start_epoch()
    request.has_failed_kv_load = has_failed_load
    assert (half.match(request, 32), request.cache_salt is None) == (
        (0, True) if has_failed_load else (None, False))
