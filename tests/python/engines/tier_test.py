# SPDX-License-Identifier: Apache-2.0
"""The tier below vLLM's real manager, where faults land between a lookup and its read."""
import contextlib
import os
import time
import tracemalloc

import pytest

import support
from host_tier import HostTier, keys_of, of_objd, shared_offload_region
from support import MIB, private_nodes

PAGE = 16 * MIB
KEYS = keys_of(range(3))


@pytest.fixture
def nodes():
    with private_nodes(*[{"memory": "128M", "same_host": "off"}] * 2) as both:
        yield both


@pytest.fixture
def saved(nodes):
    """The first node has the pages, and the second finds them."""
    with HostTier(of_objd(nodes[0]), PAGE, 3) as tier:
        with tier.saving(KEYS) as rows:
            for number, row in enumerate(rows):
                row[:] = number + 1
            tracemalloc.start()
        tier.drain()
        assert tracemalloc.get_traced_memory()[1] < MIB, "a save has staged its pages"
        tracemalloc.stop()
    assert len(nodes[1].list("kv/")) == 3
    return sorted(entry.name for entry in nodes[0].list("kv/", cluster=False))


def numbers_in(rows):
    assert all(row.min() == row.max() for row in rows)
    return [row[0] for row in rows]


def buffers(store):
    return support.status(store)["buffers"]


@pytest.mark.parametrize("files", [1, 3])
def test_remote_pages_arrive_in_the_memory_of_the_workers(nodes, saved, files, monkeypatch):
    monkeypatch.setattr(shared_offload_region, "_MIN_SEGMENT_BYTES", 3 * PAGE // files)
    with HostTier(of_objd(nodes[1], timeout=support.DEADLINE), PAGE, 3) as tier:
        assert not [name for name in os.listdir("/dev/shm") if "offload" in name]
        assert (buffers(nodes[1])["count"], buffers(nodes[1])["bytes"]) == (files, 3 * PAGE)
        assert numbers_in(tier.load(KEYS)) == [1, 2, 3]
        if support.TRANSPORT == "verbs":
            assert buffers(nodes[1])["rdma_direct_bytes"] == 3 * PAGE
    assert not list(nodes[1].list("kv/", cluster=False))


def test_a_page_that_goes_after_its_lookup_ends_the_prefix(nodes, saved):
    with HostTier(of_objd(nodes[1], timeout=support.DEADLINE), PAGE, 3) as tier:
        assert numbers_in(tier.load(KEYS, lambda: nodes[0].delete(saved[1]))) == [1]


def test_a_page_of_another_size_ends_the_prefix(nodes, saved):
    nodes[1].put(saved[2], b"other", replace=True)
    with HostTier(of_objd(nodes[1], timeout=support.DEADLINE), PAGE, 3) as tier:
        assert numbers_in(tier.load(KEYS)) == [1, 2]


def test_a_miss_of_a_running_request_hides_no_later_page(nodes, saved):
    key, name = keys_of("x"), "kv/vllm/weights" + keys_of("x")[0].hex()
    with HostTier(of_objd(nodes[1]), PAGE, 3) as tier, tier.request() as running:
        support.wait_until(
            lambda: tier.step() or tier.manager.lookup(key[0], running).name == "MISS")
        nodes[1].put(name, b"\7" * PAGE)
        assert numbers_in(tier.load(key)) == [7]


def test_a_request_that_loses_its_keys_takes_no_empty_row(nodes, saved):
    prefix = ["weights"]
    with HostTier(of_objd(nodes[1], prefix_of=lambda _: prefix[0]), PAGE, 3) as tier:
        with tier.request() as request:
            support.wait_until(
                lambda: tier.step() or tier.manager.lookup(KEYS[0], request).name == "HIT_PENDING")
            tier.manager.commit_hits(KEYS[:1], request)
            prefix[0] = None
            tier.drain()
            assert tier.manager.lookup(KEYS[0], request).name == "MISS"


def test_the_rows_of_a_late_read_stay_with_a_frozen_daemon(nodes, saved):
    with HostTier(of_objd(nodes[1], timeout=2), PAGE, 3) as tier:
        with contextlib.ExitStack() as frozen:
            def freeze():
                for node in nodes:
                    frozen.enter_context(support.stopped(node))

            assert tier.load(KEYS, freeze) == []
            assert tier.manager.primary_tier.num_deferred_release_chunks == 3
        tier.forget()  # it waits for the read
        support.wait_until(lambda: numbers_in(tier.load(KEYS)) == [1, 2, 3])


@pytest.mark.parametrize("frozen", [0, 1], ids=["directory", "daemon"])
def test_many_requests_wait_for_their_lookups_side_by_side(nodes, frozen):
    """One after another, they would outlast the deadline."""
    with HostTier(of_objd(nodes[1], timeout=2), MIB, 3) as tier, contextlib.ExitStack() as stack:
        stack.enter_context(support.stopped(nodes[frozen]))
        waiting = {key: stack.enter_context(tier.request()) for key in keys_of(range(200))}
        deadline = time.monotonic() + support.DEADLINE
        while waiting := {key: each for key, each in waiting.items()
                          if tier.manager.lookup(key, each).name == "RETRY"}:
            assert time.monotonic() < deadline
            tier.step()


def test_workers_on_another_host_are_refused(nodes, monkeypatch):
    def elsewhere(name, *arguments, real=shared_offload_region.SharedOffloadRegion, **options):
        return real("other" + name, *arguments, **options)

    monkeypatch.setattr(shared_offload_region, "SharedOffloadRegion", elsewhere)
    with pytest.raises(ValueError, match="do not share /dev/shm.*use ObjdConnector"):
        HostTier(of_objd(nodes[0]), MIB, 1)
