# SPDX-License-Identifier: Apache-2.0
"""SGLang's cache controller saves each kind of pool on one node, and loads it on another.

A test of a miss also has a rank that hits, so that the pages are known to be there.
"""
import concurrent.futures
import contextlib
import functools
import threading
import time
import types
import uuid

import pytest
import sglang
import torch
from sglang.srt.lora.lora_registry import LoRARef
from sglang.srt.mem_cache import hicache_storage
from sglang.srt.mem_cache.hicache_storage import PoolHitPolicy, PoolTransfer
from sglang.srt.mem_cache.memory_pool_host import LogicalHostPool
from sglang.srt.mem_cache.pool_host.base import HostKVCache
from sglang.srt.model_executor.model_runner_components.weight_updater import WeightUpdater
from sglang.srt.observability.metrics_collector import StorageMetrics
from sglang.srt.runtime_context import get_context, get_model

import objd
import support
from cache_guide import fill_twice, nodes, small_nodes, tokens, wait_for_reports  # noqa: F401
from cache_servers import write_llama
from objd.kv import _sglang_loads
from sglang_ranks import PAGE, Rank, attention, dsa, latent, launch, mamba, mha, mla, mxfp8, paged

LAYOUTS = "page_first", "page_first_direct", "layer_first", "page_head"
PAGES = 4


def variant(function, **changes):
    return functools.partial(function, **changes)


@pytest.fixture
def start():
    """Returns a function that starts a rank."""
    def start_rank(node, device=mha, *arguments, **options):
        ranks.append(Rank(node, device(), *arguments, **options))
        return ranks[-1]

    launch()
    _sglang_loads.of_process.cache_clear()  # each test stands for a new process
    ranks = []
    yield start_rank
    with concurrent.futures.ThreadPoolExecutor(8) as threads:  # SGLang takes a second for each
        list(threads.map(Rank.close, ranks))


def new_prompt(pages=PAGES, page=PAGE):
    return tokens(uuid.uuid4().bytes, pages * page)


def saved_by(writer, reader_node):
    """Returns a new prompt, and what a load of it should return."""
    digests = writer.save(prompt := new_prompt(page=writer.page))
    wait_for_reports(writer.node, reader_node)
    return prompt, (PAGES, digests)


KINDS = {
    "mha": (mha, {}, LAYOUTS), "mla": (mla, {}, LAYOUTS[:3]), "dsa": (dsa, {}, LAYOUTS[:3]),
    "fp8": (variant(mha, dtype=torch.float8_e4m3fn), {}, LAYOUTS[:1]),
    "mxfp8": (mxfp8, {}, LAYOUTS[:1]),
    "narrow_values": (variant(mha, v_head_dim=64), {}, LAYOUTS[:1]),
    "window": (mha, {"swa": attention}, LAYOUTS[:3]),
    "paged": (mla, {"deepseek_v4_c4": paged}, LAYOUTS[:3]),
    "mamba": (mha, {"mamba": mamba}, LAYOUTS[:2]),
    "side_states": (mha, {"mamba": variant(mamba, side_dtype=torch.float32)}, LAYOUTS[:2])}


@pytest.mark.parametrize("kind, layout, interface_v1", [
    (kind, layout, flag) for kind, (_, _, layouts) in KINDS.items() for layout in layouts
    for flag in ((1, 0) if kind in ("mha", "mla") else (1,))])
def test_the_pages_of_each_pool_arrive(nodes, start, kind, layout, interface_v1):  # noqa: F811
    writer, reader = (start(node, *KINDS[kind][:2], layout, interface_v1=interface_v1)
                      for node in nodes)
    prompt, saved = saved_by(writer, nodes[1])
    assert reader.load(prompt) == saved


def tagged(tag):
    pool = attention()
    pool.storage_format_tag = tag
    return pool


@pytest.mark.parametrize("one, other", [
    ({}, {"model": "org/tuned"}),
    ({}, {"namespace": "v2"}),
    ({}, {"layout": "page_first_direct"}),
    ({"layout": "layer_first"}, {"interface_v1": 0}),
    ({"ranks": 2}, {"rank": 1}),
    ({}, {"device": variant(mha, dtype=torch.float16)}),
    ({}, {"device": variant(mha, head_num=4, head_dim=64)}),
    ({}, {"device": variant(mha, start_layer=4, end_layer=8)}),
    ({"device": variant(mha, dtype=torch.float8_e4m3fn)},
     {"device": variant(mha, dtype=torch.float8_e5m2)}),
    ({"more": {"swa": variant(tagged, tag=None)}}, {"more": {"swa": variant(tagged, tag="hnd")}}),
    ({"more": {"mamba": variant(mamba, dtype=torch.float16)}},
     {"more": {"mamba": variant(mamba, dtype=torch.bfloat16)}}),
    ({"more": {"mamba": variant(mamba, side_dtype=torch.float16)}},
     {"more": {"mamba": variant(mamba, side_dtype=torch.bfloat16)}}),
], ids=("model namespace layout order rank dtype heads stage fp8 format state side_state".split()))
def test_within_a_namespace_other_bytes_have_other_names(nodes, start, one, other):  # noqa: F811
    one = {"namespace": "v1", **one}
    prompt, saved = saved_by(start(nodes[0], **one), nodes[1])
    assert start(nodes[1], **one).load(prompt) == saved
    assert not start(nodes[1], **one | other).look_up(prompt).hash_value


@pytest.mark.parametrize("name, value", [
    ("model_path", "org/other"), ("revision", "abc"), ("quantization", "fp8"),
    ("weight_version", "2"), ("load_format", "dummy"), ("quantization_param_path", "scales.json"),
    ("json_model_override_args", '{"rope_theta": 5}'), ("speculative_draft_model_path", "other")])
def test_other_weights_under_one_served_name_miss(nodes, start, name, value):  # noqa: F811
    prompt, saved = saved_by(start(nodes[0], mha, {"draft": attention}), nodes[1])
    assert start(nodes[1], mha, {"draft": attention}).load(prompt) == saved
    launch(**{name: value})
    assert not start(nodes[1], mha, {"draft": attention}).look_up(prompt).hash_value


def test_a_link_that_leads_to_other_files_misses(nodes, start, tmp_path):  # noqa: F811
    def hits_through(target):
        (link := tmp_path / "current").unlink(missing_ok=True)
        (tmp_path / target).mkdir(exist_ok=True)
        link.symlink_to(target)
        launch(model_path=str(link))
        return hits_of(start(nodes[0]), prompt)

    prompt = new_prompt()
    assert [hits_through(target) for target in ("one", "one", "two")] == [0, PAGES, 0]


def hits_of(rank, prompt):
    """Returns the number of pages that the rank finds, and saves all."""
    found = len(rank.look_up(prompt).hash_value)
    rank.save(prompt)
    return found


@pytest.mark.parametrize("name", ["model_path", "speculative_draft_model_path", "lora_paths"])
def test_new_files_under_an_old_path_miss(nodes, start, tmp_path, name):  # noqa: F811
    def hits_with(seed, **extra):
        path = write_llama(tmp_path, seed)
        launch(**{name: [LoRARef("id", "name", path)] if name == "lora_paths" else path})
        return hits_of(start(nodes[0], mha, {"draft": attention}, **extra), prompt)

    prompt = new_prompt()
    assert [hits_with(seed) for seed in (1, 1, 2)] == [0, PAGES, 0]
    assert [hits_with(seed, weights="mine") for seed in (1, 2)] \
        == [0, PAGES * (name == "model_path")]


def test_a_new_commit_of_a_model_of_the_hub_misses(nodes, start, tmp_path):  # noqa: F811
    def hits_with(commit):
        for name in f"snapshots/{commit}/config.json", "refs/main":
            (file := tmp_path / "models--org--model" / name).parent.mkdir(0o700, True, True)
            file.write_text(commit)
        return hits_of(start(nodes[0]), prompt)

    launch(model_path="org/model", download_dir=str(tmp_path))
    prompt = new_prompt()
    assert [hits_with(digit * 40) for digit in "112"] == [0, PAGES, 0]


@pytest.mark.parametrize("options", [{"model_path": "s3://bucket/model"},
                                     {"load_format": "remote_instance"}])
def test_weights_without_files_need_a_name(nodes, start, options):  # noqa: F811
    launch(**options)
    with pytest.raises(ValueError, match='objd.*Add "weights"'):
        start(nodes[0])
    rank, prompt = start(nodes[0], weights="mine"), new_prompt()
    assert [hits_of(rank, prompt) for _ in range(2)] == [0, PAGES]


def test_weights_that_are_updated_in_memory_need_a_new_version(nodes, start):  # noqa: F811
    launch(weight_version="before")
    rank, prompt = start(nodes[0]), new_prompt()
    assert [hits_of(rank, prompt) for _ in range(2)] == [0, PAGES]
    WeightUpdater.begin_weight_update(types.SimpleNamespace(
        weight_scope=contextlib.nullcontext, get_model=torch.nn.Module, device="cpu"))
    assert hits_of(rank, prompt) == hits_of(start(nodes[0]), prompt) == 0
    launch(weight_version="after")
    assert [hits_of(start(nodes[0]), prompt) for _ in range(2)] == [0, PAGES]


def test_the_option_weights_lets_two_folders_share(nodes, start):  # noqa: F811
    def rank_in(node, folder, weights, **options):
        launch(model_path=folder, served_model_name=folder, **options)
        return start(node, model=folder, weights=weights)

    prompt, saved = saved_by(rank_in(nodes[0], "/one", "step-1"), nodes[1])
    assert rank_in(nodes[1], "/two", "step-1").load(prompt) == saved
    assert not rank_in(nodes[1], "/one", "step-2").look_up(prompt).hash_value
    assert not rank_in(nodes[1], "/one", "step-1", weight_version="2").look_up(prompt).hash_value


@pytest.mark.parametrize("name, value", [
    ("model_path", "org/other"), ("model_path", "org/model"), ("revision", "abc"),
    ("quantization", "fp8"), ("weight_version", "2")])
def test_after_an_update_a_rank_neither_loads_nor_saves(nodes, start, name, value):  # noqa: F811
    launch(model_path="org/model")
    rank = start(nodes[0])
    prompt, saved = saved_by(rank, nodes[1])
    with get_model().override(quantization="awq"):  # as while a draft runs
        assert rank.load(prompt)[0] == PAGES
    operation = rank.look_up(prompt)
    get_context().override("update", **{name: value.encode().decode()})  # a request's own string
    assert rank.load(prompt, operation)[0] == 0 and not rank.look_up(prompt).hash_value
    later, _ = saved_by(rank, nodes[1])
    launch(model_path="org/model")
    old = start(nodes[1])
    assert old.load(prompt) == saved and not old.look_up(later).hash_value


@pytest.mark.parametrize("name, make, origin", [
    ("draft", attention, 1), ("draft_swa", attention, 1), ("mamba", mamba, 1), ("draft", latent, 0),
    ("draft_swa", paged, 0), ("swa", attention, 0), ("ernie55_mla", paged, 0),
    ("deepseek_v4_c4", paged, 0), ("of_a_later_release", paged, 0)])
def test_ranks_with_mla_share_what_only_one_writes(nodes, start, name, make, origin):  # noqa: F811
    prompt = new_prompt()
    saved = [start(nodes[0], mla, {name: make}, rank=rank, ranks=2).save(prompt) for rank in (0, 1)]
    wait_for_reports(*nodes)
    assert start(nodes[1], mla, {name: make}, rank=1, ranks=2).load(prompt) \
        == (PAGES, {"kv": saved[0]["kv"], name: saved[origin][name]})


def test_ranks_agree_on_a_state_that_both_have(nodes, start):  # noqa: F811
    def take_minimum(vote, *_):  # in place of the process group
        votes.append(vote.clone())
        barrier.wait()
        vote.copy_(torch.minimum(*votes))

    prompt, votes, barrier = new_prompt(8), [], threading.Barrier(2, timeout=support.DEADLINE)
    writers, readers = ([start(node, mha, {"mamba": mamba}, rank=rank, ranks=2) for rank in (0, 1)]
                        for node in nodes)
    saved = [(4, writer.save(prompt[:4 * PAGE])) for writer in writers]
    for writer, end in zip(writers, (8, 6)):
        writer.save(prompt[:end * PAGE])
    wait_for_reports(*nodes)
    with pytest.MonkeyPatch.context() as patch, concurrent.futures.ThreadPoolExecutor(2) as threads:
        for reader in readers:
            patch.setattr(reader.controller, "_all_reduce", take_minimum)
        operations = list(threads.map(lambda reader: reader.look_up(prompt), readers))
    assert [reader.load(prompt, each) for reader, each in zip(readers, operations)] == saved


@pytest.mark.parametrize("options, stored, lengths", [
    ({}, [0, 1, 3], [1, 2]),
    ({"hit_policy": PoolHitPolicy.TRAILING_PAGES, "keys": ["x"] * 2}, [0, 2, 3, 4, 7], [1, 4, 5]),
    ({"hit_policy": PoolHitPolicy.BLOCK_GROUPS, "block_pages": 2}, [1, 3, 6], [2, 4])])
def test_a_lookup_tells_each_usable_length(nodes, start, options, stored, lengths):  # noqa: F811
    rank = start(nodes[0], mha, {"side": paged})
    keys = rank.keys(new_prompt(8))
    assert all(rank.backend.batch_set_v1(keys[:7], rank.slots("kv", range(7))))
    rank.backend.batch_set_v2([PoolTransfer("side", rank.slots("side", stored),
                                            keys=[keys[page] for page in stored])])
    assert rank.backend.batch_exists_v2(keys, [PoolTransfer("side", **options)]) \
        == hicache_storage.PoolTransferResult(lengths[-1], {"kv": 7, "side": lengths[-1]}, lengths)


@pytest.mark.parametrize("use", ["save", "look_up"])
def test_a_full_node_keeps_a_used_prefix_in_each_pool(small_nodes, start, use):  # noqa: F811
    writer, reader = (start(node, mha, {"indexer": paged, "mamba": mamba}) for node in small_nodes)
    unused, _ = saved_by(writer, small_nodes[1])
    prefix, saved = saved_by(writer, small_nodes[1])
    fill_twice(small_nodes[0], lambda _: getattr(writer, use)(prefix + new_prompt(1), known=PAGES))
    assert reader.load(prefix) == saved and not reader.look_up(unused).hash_value


@pytest.mark.parametrize("allocator", ["shm", "default"])
def test_a_daemon_that_freezes_after_the_lookup_is_a_miss(nodes, start, allocator):  # noqa: F811
    prompt, saved = saved_by(start(nodes[0]), nodes[1])
    if allocator == "default":
        launch(hicache_storage_backend_extra_config="{}")
    reader = start(nodes[1], timeout=2, lookup_timeout=1)
    operation = support.wait_until(lambda: (found := reader.look_up(prompt)).hash_value and found)
    with support.stopped(nodes[1]):
        began = time.monotonic()
        assert reader.load(prompt, operation)[0] == 0 and time.monotonic() - began < 8
    support.wait_until(lambda: reader.load(prompt) == saved)


def test_a_node_full_of_kept_objects_is_a_miss(small_nodes, start):  # noqa: F811
    rank = start(small_nodes[0], timeout=1)
    with pytest.raises(objd.Error):
        for number in range(1000):
            rank.node.store.put(f"kept-{number}", bytes(64 << 10), timeout=0.5)
    began = time.monotonic()
    rank.save(prompt := new_prompt())
    assert time.monotonic() - began < 8 and not rank.look_up(prompt).hash_value
    rank.node.store.delete_prefix("kept-")
    support.wait_until(lambda: rank.save(prompt) and rank.load(prompt)[0] == PAGES)


def test_a_pool_without_memory_has_empty_pages(nodes, start):  # noqa: F811
    writer, reader = (start(node) for node in nodes)
    for rank in writer, reader:
        rank.backend.register_mem_pool_host(LogicalHostPool(8 * PAGE, PAGE))
    keys, slots = writer.keys(new_prompt(3)), writer.slots("kv", range(3))
    assert writer.backend.batch_set_v1(keys[:2], slots[:2 * PAGE]) == [True, True]
    wait_for_reports(*nodes)
    assert reader.backend.batch_get_v1(keys, slots) == [True, True, False]


def test_a_wrong_call_is_a_miss_and_hides_none(nodes, start):  # noqa: F811
    rank = start(nodes[0], dsa, layout="layer_first")
    keys = rank.keys(saved_by(rank, nodes[1])[0])[:1]
    for name in "kv", "indexer":
        good, absent, *wrong = (PoolTransfer(name, slots, keys=own) for slots, own in (
            (rank.slots(name, [0]), keys), (rank.slots(name, [1]), ["absent"]),
            (rank.slots(name, [0, 1]), keys), (None, keys)))
        assert rank.backend.batch_get_v2([good]) == {name: [True]}
        for transfers in [absent, good], *([each] for each in wrong):
            assert rank.backend.batch_get_v2(transfers) == {name: [False]}
    assert rank.backend.batch_get_v2([PoolTransfer("none", keys=keys)]) == {"none": [False]}


def test_the_metrics_have_each_batch_once_and_clear_deletes(nodes, start):  # noqa: F811
    rank, other = start(nodes[0], model="org/cleared"), start(nodes[0])
    (prompt, _), (kept, _) = saved_by(rank, nodes[1]), saved_by(other, nodes[1])
    rank.load(prompt[:3 * PAGE] + new_prompt(1))
    stats = rank.backend.get_stats()
    assert isinstance(stats, StorageMetrics)
    assert (stats.backup_pgs, stats.prefetch_pgs, stats.hits, stats.misses) == ([4], [3], 3, 1)
    assert rank.backend.get_stats().prefetch_pgs == []
    assert rank.backend.clear() and not rank.look_up(prompt).hash_value
    assert other.look_up(kept).hash_value


def without_state_dtype():
    pool = mamba()
    del pool.temporal_dtype
    return pool


@pytest.mark.parametrize("options, remedy", [
    ({"device": mxfp8, "interface_v1": 0}, '"interface_v1": 1'),
    ({"device": variant(mha, v_head_dim=64), "interface_v1": 0}, '"interface_v1": 1'),
    ({"timeout": 0}, "extra configuration"), ({"weights": 7}, "a string"),
    ({"name_space": "a"}, "no option 'name_space', but 'namespace'"),
    ({"more": {"mamba": without_state_dtype}}, "temporal_dtype.*newer objd")])
def test_a_set_up_that_cannot_work_is_refused(nodes, start, options, remedy):  # noqa: F811
    with pytest.raises(ValueError, match=f"objd.*{remedy}"):
        start(nodes[0], **options)


def test_a_release_that_is_old_or_lacks_a_name_is_refused(nodes, start, monkeypatch):  # noqa: F811
    monkeypatch.delattr(HostKVCache, "stores_page_envelope")
    for version, words in (("0.0.0.dev1", "lacks .*stores_page_envelope"),
                           ("0.5.23", "release 0.5.23. Install SGLang 1.0 or later")):
        monkeypatch.setattr(sglang, "__version__", version)
        with pytest.raises(ValueError, match=f"objd.*{words}"):
            start(nodes[0])
