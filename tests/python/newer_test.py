# SPDX-License-Identifier: Apache-2.0
"""get_newer() follows a key through replaces, deletes, restarts and losses."""
import asyncio

import pytest

import objd
from support import DEADLINE, MIB, Background, Cluster, views, wait_until


@pytest.fixture
def nodes():
    with Cluster(net_devices="lo", same_host="off", pool="off", node_loss_timeout_s=3) as three:
        yield [three.add() for _ in range(3)]


def parked(node, after):
    call = Background(lambda: node.store.get_newer("key", after))
    wait_until(lambda: node.report("status")["waiting"]["gets"] == 1)
    return call


@pytest.mark.parametrize("size, count", [(8, 300), (5 * MIB, 12)])
def test_followers_on_all_nodes_see_rising_values_and_the_last(nodes, size, count):
    def follow(store):
        seen = [(-1, 0)]
        while seen[-1][0] < count - 1:
            (number, _), version = store.get_newer("key", seen[-1][1], DEADLINE)
            seen.append((number, version))
        return seen

    followers = [Background(lambda node=node: follow(node.store)) for node in nodes]
    for number in range(count):
        nodes[number // 5 % 2].store["key"] = number, bytes(size)
    for node, follower in zip(nodes, followers):
        numbers, versions = map(list, zip(*follower.result()))
        assert numbers == sorted(set(numbers)) and versions == sorted(set(versions))
        assert versions[-1] == node.store.lookup(["key"])[0].version
        with pytest.raises(TimeoutError, match=f"no version above {versions[-1]}"):
            node.store.get_newer("key", versions[-1], 0.05)


def test_a_parked_get_pins_nothing_and_outlasts_a_delete_and_restarts(nodes):
    leader, writer, reader = nodes
    writer.store.put("key", "first")
    call = parked(reader, reader.store.get_newer("key")[1])
    assert views(reader, "key") == 0
    writer.store.delete("key")
    reader.restart()
    leader.restart()
    writer.store.put("key", "second")
    assert call.result()[0] == "second"


def test_a_loss_fails_a_parked_get(nodes):
    _, writer, reader = nodes
    writer.store["key"] = 1
    call = parked(reader, writer.store.lookup(["key"])[0].version)
    writer.kill()
    assert isinstance(call.result(), objd.LostError)


def test_a_poll_and_bad_arguments(store):
    with pytest.raises(TimeoutError, match="nobody has put it"):
        store.get_newer("key", timeout=0)
    store["key"] = 1
    assert store.get_newer("key", timeout=0) == store.get_versioned("key")
    with pytest.raises(ValueError, match="after is -1"):
        store.get_newer("key", -1)


def test_tasks_await_it_and_a_cancelled_one_keeps_no_pin(store):
    async def main():
        kept, cancelled = (asyncio.create_task(store.aio.get_newer("key")) for _ in range(2))
        await asyncio.sleep(0)
        store["key"] = "value"
        cancelled.cancel()
        value, version = await kept
        with pytest.raises(TimeoutError):
            await store.aio.get_newer("key", version, 0.05)
        return value, version

    assert asyncio.run(main()) == store.get_versioned("key")
    assert views(store, "key") == 0
