# SPDX-License-Identifier: Apache-2.0
"""What travels between nodes of release 0.3 or later and today's, and by which transport.

ci/tiers/39-upgrade runs it with the clients of either release, over TCP and on the mock cards."""
import itertools
import pathlib

import pytest

import objd
from releases import NEW, OLD, OVER_VERBS, MixedCluster, is_old_release
from support import DEADLINE, MIB, content, wait_until

SIZES = [100, 20_000, 3 * MIB]
FASTEST = "verbs" if OVER_VERBS else "ucx"
LIMITED = OLD if is_old_release("0.3") else None  # later releases do everything over verbs


@pytest.fixture(params=[(OLD, NEW), (NEW, OLD), (NEW, NEW)], ids="_to_".join)
def pair(request):
    """A node that writes, and one that reads from it."""
    with MixedCluster() as cluster:
        cluster.may_use_tcp |= LIMITED in request.param  # each test says for what
        yield [cluster.add(release, has_storage=True, same_host="off", pool="off")
               for release in request.param]


def test_a_client_reads_directly_with_the_plugin_of_its_own_release(pair):
    holder, reader = pair
    data = content("direct")
    holder.store.put("direct", data, visible=True)

    def is_direct():
        for offset in range(20):
            assert reader.store.read_range("direct", offset, 9000, DEADLINE) == data[offset:][:9000]
        return reader.cluster()["direct"]["verbs_bytes" if OVER_VERBS else "tcp_bytes"] > 0

    wait_until(is_direct)
    data = content("other")
    holder.store.put("direct", data, replace=True, timeout=DEADLINE)
    is_direct()
    holder.store.delete("direct")
    with pytest.raises(objd.NotFoundError):
        reader.store.read_range("direct", 0, 9000, DEADLINE, if_exists=True)
    assert reader.transports() == {FASTEST}
    build = pathlib.Path(objd.__file__).resolve().parents[2]
    maps = pathlib.Path("/proc/self/maps").read_text()
    assert (f"{build}/client/libobj-verbs.so" in maps) == OVER_VERBS


def test_spilled_objects_travel_by_rdma_only_between_upgraded_nodes(pair):
    holder, reader = pair
    objects = {f"spilled {size}": content(size, size) for size in SIZES}
    holder.store.put_many(objects, durable=True, visible=True, timeout=DEADLINE)
    with holder.store.create("all memory", 16 * MIB - 64, timeout=DEADLINE):
        assert {each.state for each in holder.store.list("spilled")} == {"spilled"}
        for key, data in objects.items():
            assert reader.store.read_range(key, 3, len(data) - 5, DEADLINE) == data[3:-2]
            assert reader.store.get(key, DEADLINE) == data
    assert reader.transports() == {"ucx" if LIMITED in (holder.release, reader.release)
                                   else FASTEST}


def test_a_replace_with_replicas_fails_only_if_an_old_node_must_fetch_it_over_verbs(pair):
    writer, keeper = pair
    for size, compares in itertools.product(SIZES, [False, True]):
        old, new = content("old", size), content("new", size)
        writer.store.put("key", old, replicas=2, timeout=DEADLINE)
        [found] = writer.store.lookup(["key"], DEADLINE)
        how = {"if_version": found.version} if compares else {"replace": True}
        if OVER_VERBS and keeper.release == LIMITED:
            with pytest.raises(objd.UnavailableError) as failure:
                writer.store.put("key", new, replicas=2, timeout=3, **how)  # it tries until then
            assert not failure.value.outcome_unknown
            new = old
        else:
            writer.store.put("key", new, replicas=2, timeout=DEADLINE, **how)
        assert [node.store.get("key", 0) == new for node in pair] == [True, True]
        writer.store.delete("key")
    assert keeper.transports() == {FASTEST}


@pytest.mark.parametrize("release", [OLD, NEW])
def test_an_old_node_keeps_such_replicas_with_transport_ucx(release):
    """The workaround of docs/upgrading.md."""
    with MixedCluster() as cluster:
        cluster.may_use_tcp = True
        writer, keeper = cluster.add(release), cluster.add(OLD, transport="ucx")
        writer.store.put("key", content("old"), replicas=2, timeout=DEADLINE)
        writer.store.put("key", content("new"), replace=True, replicas=2, timeout=DEADLINE)
        assert keeper.store.get("key", 0) == content("new")
