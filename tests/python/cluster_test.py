# SPDX-License-Identifier: Apache-2.0
"""Objects of another node and of storage."""
import asyncio
import time

import numpy as np
import pytest

import objd
import support
from support import DEADLINE, MIB, wait_until
from support.places import is_here


def test_values_of_another_node(nodes):
    first, second = nodes
    first.put("a", {"x": np.arange(MIB // 8)})
    first.put("b", "text")
    assert not is_here(second, "a") and second.exists("a") and not second.exists("never put")
    a, b = second.get_many(["a", "b"], DEADLINE)
    assert np.array_equal(a["x"], np.arange(MIB // 8)) and b == "text"


@pytest.mark.parametrize("options", [{}, {"timeout": 2}, {"if_exists": True}])
@pytest.mark.parametrize("is_awaited", [False, True])
def test_a_miss_does_not_hold_up_the_objects_of_another_node(nodes, options, is_awaited):
    first, second = nodes
    keys = [objd.Id.random() for _ in range(3)]
    first.put_many({keys[0]: 0, keys[2]: bytes(4 * MIB)})
    got = (second.aio if is_awaited else second).get_many(keys, default=None, **options)
    assert (asyncio.run(got) if is_awaited else got) == [0, None, bytes(4 * MIB)]
    del second[keys[0]], second[keys[2]]
    assert keys[0] not in first


def test_a_get_without_timeout_waits_for_an_object_that_exists(nodes):
    first, second = nodes
    first.put("slow", b"")
    with support.stopped(first):
        gets = [support.Background(call) for call in (
            lambda: second.get("slow"), lambda: second.get_many(["slow"])[0],
            lambda: asyncio.run(second.aio.get("slow")))]
        time.sleep(1.5)  # longer than the first attempt of get_many()
    assert [get.result() for get in gets] == [b""] * 3


def test_prefetch_and_wait_bring_objects(nodes):
    first, second = nodes
    second.prefetch(["prefetched"])
    first.put("prefetched", 1)
    first.put("awaited", 2)
    wait_until(lambda: is_here(second, "prefetched"))
    assert second.wait(["awaited"], timeout=DEADLINE) == (["awaited"], [])
    assert second.get("awaited", 0) == 2


def test_spilled_objects_come_back_without_a_timeout(tmp_path):
    with support.start("16M", spill_directory=[tmp_path], local_fs_capacity_threshold=1) as store:
        keys = [str(number) for number in range(24)]
        for key in keys:
            store.put(key, np.full(MIB, int(key), "u1"), timeout=DEADLINE)
        store.prefetch(["not put yet"])
        assert store.wait(keys[:2], timeout=0) == (keys[:2], [])
        assert store.get("0")[-1] == 0
        assert [array[-1] for array in store.get_many(keys[1:5])] == [1, 2, 3, 4]


def test_batches_with_replicas_and_ten_thousand_deletes(nodes):
    first, second = nodes
    second.put_many({f"copied/{number}": number for number in range(20)}, replicas=2,
                    timeout=DEADLINE)
    assert is_here(first, "copied/19")
    keys = [f"many/{number}" for number in range(10_000)]
    first.put_many(((key, b"x") for key in keys), timeout=DEADLINE)
    assert second.delete_many(keys) == [None] * len(keys)
    assert first.list("many/", cluster=False) == []
    assert second.delete_prefix("copied/") == 20


def test_awaited_gets_by_ticket_and_if_exists(nodes):
    first, second = nodes
    first.put_many({"awaited/a": 1, "awaited/b": bytes(MIB)})
    tickets = [first.ticket("awaited/a"), first.ticket("awaited/b")]
    got = asyncio.run(second.aio.get_many(tickets, DEADLINE, if_exists=True))
    assert got == [1, bytes(MIB)]
    with pytest.raises(KeyError) as raised:
        asyncio.run(asyncio.wait_for(second.aio.get("nowhere", timeout=None, if_exists=True),
                                     DEADLINE))
    assert not isinstance(raised.value, TimeoutError)


def test_replicas_and_drain(nodes):
    first, second = nodes
    second.put("twice", 1, replicas=2)
    assert is_here(first, "twice")
    with pytest.raises(objd.UnavailableError, match="only 2 nodes"):
        second.put("often", 2, replicas=3, timeout=1)
    second.put("once", 3)
    with second.create("unsealed", 1):
        with pytest.raises(TimeoutError, match="seal or abort 1 object"):
            second.drain(timeout=0.5)
    second.drain(evict=True)
    assert is_here(first, "once") and is_here(first, "unsealed")
    with pytest.raises(objd.UnavailableError, match="draining"):
        second.put("late", 4)
    second.cancel_drain()
    second.put("late", 4)


def test_a_node_alone_has_no_replicas_and_no_drain(store):
    with pytest.raises(objd.UnavailableError, match="alone"):
        store.put("twice", 1, replicas=2)
    with pytest.raises(objd.UnavailableError, match="alone"):
        store.drain()
    store.put("twice", 1)


def test_a_long_get_many_is_one_call(tmp_path):
    with support.start("16M", spill_directory=[tmp_path], local_fs_capacity_threshold=1) as store:
        keys = [str(number) for number in range(12_000)]
        for key in keys:
            store.put(key, key.encode().ljust(1500), timeout=DEADLINE)
        with pytest.raises(objd.TooLargeError):  # each half would fit
            store.get_buffers(keys, DEADLINE)
        values = store.get_many(keys[:9000], DEADLINE)
        assert [value.strip().decode() for value in values] == keys[:9000]


def test_a_task_finds_describes_and_deletes_the_objects_of_another_node(nodes):
    first, aio = nodes[0], nodes[1].aio

    async def main():
        first.put_many({f"described/{number}": b"abc" for number in range(600)})
        assert await aio.exists("described/7") and not await aio.exists("described/never")
        entry = await aio.describe("described/7", cluster=True)
        assert (entry.name, entry.size) == ("described/7", 3)
        with pytest.raises(KeyError):
            await aio.describe("described/7")
        with pytest.raises(ValueError, match="force=True"):
            await aio.delete_prefix("")
        assert await aio.delete_prefix("described/") == 600
        assert not await aio.exists("described/7") and await aio.exists("joined")

    asyncio.run(main())
