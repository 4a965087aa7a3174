# SPDX-License-Identifier: Apache-2.0
"""Gets that take several calls, blocking and awaited: copies that do not fit, and long lists."""
import asyncio

import numpy as np
import pytest

import objd
import support
from objd._calls import _parts
from support import DEADLINE, MIB, Background, stopped, views

SAMPLE_BYTES = 128 << 10


@pytest.fixture(scope="module")
def nodes():
    """The first has 25 MiB of samples. Half of the second's 16 MiB are taken."""
    with support.private_nodes({"memory": "64M", "pool": "off"},
                               {"memory": "16M", "pool": "off"}) as (holder, reader):
        holder.put_many({key: sample(key) for key in samples(200)}, timeout=DEADLINE)
        reader.put("kept", bytes(8 * MIB))
        yield holder, reader


@pytest.fixture(params=["blocking", "awaited"])
def get_many(request):
    def call(store, *arguments, **options):
        if request.param == "blocking":
            return store.get_many(*arguments, **options)
        return asyncio.run(store.aio.get_many(*arguments, **options))
    return call


def samples(count, prefix="sample"):
    return [f"{prefix}/{number}" for number in range(count)]


def sample(key):
    return np.full(SAMPLE_BYTES // 4, int(key.rpartition("/")[2]), "u4")


def are_right(values, keys):
    return len(values) == len(keys) and all(map(np.array_equal, values, map(sample, keys)))


@pytest.mark.parametrize("count", [90, 200], ids=["beyond the room", "beyond the arena"])
@pytest.mark.parametrize("timeout", [DEADLINE, ...])
def test_copies_need_no_room_for_the_whole_batch(nodes, get_many, count, timeout):
    keys = [*samples(count), "sample/0"]
    values = get_many(nodes[1], keys, timeout, copy=True)
    assert are_right(values, keys) and all(each.flags.writeable for each in values)
    assert views(nodes[1], keys[-2]) == 0


def test_copies_pass_through_the_room_that_views_leave(nodes, get_many):
    held = nodes[1].get_many(samples(50), DEADLINE)
    keys = samples(150)[50:]
    assert are_right(get_many(nodes[1], keys, DEADLINE, copy=True), keys)
    assert are_right(held, samples(50))


@pytest.mark.parametrize("options", [{}, {"timeout": DEADLINE, "if_exists": True}, {"timeout": 5}])
def test_a_missing_key_among_copies_costs_the_others_nothing(nodes, get_many, options):
    missing, *values = get_many(nodes[1], ["missing", *samples(90)], copy=True, default=7,
                                **options)
    assert missing == 7 and are_right(values, samples(90))


def test_each_failure_among_copies_has_its_place(nodes, get_many):
    holder, reader = nodes
    holder.put("huge", bytes(17 * MIB), replace=True)
    keys = ["missing", "huge", *samples(90)]
    missing, huge, *values = get_many(reader, keys, copy=True, return_exceptions=True)
    assert (type(missing), type(huge)) == (objd.NotFoundError, objd.TooLargeError)
    assert are_right(values, samples(90))
    for failing, error in ("missing", KeyError), ("huge", objd.TooLargeError):
        with pytest.raises(error) as raised:
            get_many(reader, [*samples(90), failing], copy=True)
        assert raised.value.key == failing
    holder.delete("huge")


def test_copies_wait_for_puts_that_do_not_fit_together(nodes, get_many):
    keys = samples(90, str(objd.Id.random()))
    getting = Background(lambda: get_many(nodes[1], keys, None, copy=True))
    getting.wait_until_blocked()
    nodes[0].put_many({key: sample(key) for key in keys}, timeout=DEADLINE)
    assert are_right(getting.result(), keys)
    nodes[0].delete_many(keys)


def test_all_slices_of_a_silent_holder_share_one_timeout(nodes, get_many):
    keys = samples(2000, str(objd.Id.random()))
    nodes[0].put_many(dict.fromkeys(keys, bytes(8000)), timeout=DEADLINE)
    with stopped(nodes[0]):
        *remote, local = Background(lambda: get_many(
            nodes[1], [*keys, "kept"], 1, copy=True, default=None, return_exceptions=True)).result()
    assert set(map(type, remote)) == {objd.TimedOutError} and len(local) == 8 * MIB
    nodes[0].delete_many(keys)


def test_copies_that_fit_ask_for_no_sizes(store, get_many, monkeypatch):
    monkeypatch.delattr(_parts.Copies, "_round")
    store.put_many({"a": 1, "b": KeyError("a value")})
    one, error, default = get_many(store, ["a", "b", "missing"], copy=True, default=2)
    assert (one, error.args, default) == (1, ("a value",), 2)
    assert get_many(store, ["a", "missing"], 0, copy=True, default=2) == [1, 2]


@pytest.mark.parametrize("copy", [False, True])
def test_a_missing_key_leaves_time_for_the_later_parts_of_a_long_list(nodes, get_many, copy):
    nodes[1].put("near", b"near", replace=True)
    nodes[0].put(far := objd.Id.random(), b"far")
    values = get_many(nodes[1], ["missing", *["near"] * 65535, far], 8, default=None, copy=copy)
    assert values == [None, *[b"near"] * 65535, b"far"]


@pytest.mark.parametrize("copy", [False, True])
def test_a_key_that_nobody_has_asked_about_is_not_absent(nodes, get_many, copy):
    nodes[0].put(far := objd.Id.random(), b"far")
    with stopped(nodes[0]):
        results = get_many(nodes[1], [far, far], 1e-9, default=None, return_exceptions=True,
                           copy=copy)
        assert nodes[1].lookup([far], 1e-9)[0].exists is not False
    assert list(map(type, results)) == [objd.TimedOutError] * 2
