# SPDX-License-Identifier: Apache-2.0
"""Reads of objects that lie on several holders: their results, and what they cost in messages.

OBJ_SPREAD_SCALE=10 runs the counts with ten times the keys.
"""
import asyncio
import itertools
import time

import pytest

import objd
import support
from holders import (SCALE, SIZE, Holders, Meter, awaited, blocking, case_handles,
                     core_stopped, direct_reads, figures, gets, in_batches, whole)
from support import DEADLINE, Background, wait_until
from support.counts import counts_are_checked

WAYS = [(1, blocking), (50, blocking), (1, awaited), (20, awaited), (50, awaited), (1, gets)]
numbers = itertools.count()


@pytest.fixture(autouse=True)
def closes_its_readers():
    with case_handles:
        yield


@pytest.fixture(scope="module")
def four():
    """Its cases delete nothing, so that they can count messages."""
    with Holders() as cluster:
        yield cluster.open(4)


@pytest.fixture(scope="module")
def keys(four):
    return four.put("key", 8000 * SCALE)


@pytest.fixture(scope="module")
def changing():
    with Holders() as cluster:
        yield cluster.open(3)


def check_direct_share(cluster, reader, names, least=0.95):
    before = direct_reads(reader)
    cluster.check(reader, names)
    share = (direct_reads(reader) - before) / len(names)
    assert share > 0
    if counts_are_checked():
        assert share >= least


def check_first_reads(cluster, names):
    reader = cluster.reader()
    meter = Meter(cluster, reader)
    cluster.check(reader, names)
    read = meter.per(len(names))
    hints = figures(reader)["hints"]
    assert read.direct > 0 and hints["right"] > 0
    assert 0 < hints["read_ahead_ids"] <= 512 * hints["read_ahead_blocks"]
    if counts_are_checked():
        assert read.direct >= 0.95 and read.messages <= 0.05 and read.wake_ups <= 0.25, read
        assert hints["right"] >= 0.9 * len(names) and hints["wrong"] <= 0.01 * len(names)
        assert hints["read_ahead_ids"] >= 0.9 * len(names)


# ---- counts


def test_first_reads_from_16_holders_are_direct():
    with Holders() as cluster:
        check_first_reads(cluster, cluster.open(16).put("key", 16_000 * SCALE)[:4000 * SCALE])


def test_first_reads_from_4_holders_are_direct(four, keys):
    check_first_reads(four, keys[:2000 * SCALE])


def test_spread_batches_are_direct(four, keys):
    reader = four.reader()
    meter = Meter(four, reader)
    four.check(reader, keys, 100)
    call = meter.per(len(keys) / 100)
    assert call.direct > 0
    if counts_are_checked():
        assert call.direct >= 95 and call.messages <= 1.2, call


def test_repeated_reads_of_many_keys_are_direct(four):
    names, reader = four.put("many", 100_000 * SCALE), four.reader()
    four.check(reader, names, 2000)
    check_direct_share(four, reader, four.dice.sample(names, 2000), 0.98)


def test_a_second_process_and_asynchronous_reads_use_what_the_node_knows(four, keys):
    names, reader = keys[:1000], four.reader()
    four.check(reader, names)
    meter = Meter(four, reader)
    with support.script("""
            import objd, sys
            store = objd.connect(sys.argv[1])
            print(*(store.read(name, 30).hex() for name in sys.argv[2:]))
            """, reader.socket, *names) as second:
        assert second.stdout.readline().split() == [four.values[name].hex() for name in names]
    of_second = meter.per(len(names))
    four.check(reader, names[:200], 1, awaited)
    four.check(reader, names[:960], 32, awaited)
    of_awaited = meter.per(200 + 30)
    if counts_are_checked():
        assert of_second.messages <= 0.1 and of_awaited.messages <= 0.05, (of_second, of_awaited)


def test_single_gets_ask_the_hinted_holder(four, keys):
    names, reader = keys[:500], four.node()
    reader.lookup(names)
    right, meter = figures(reader)["hints"]["right"], Meter(four, reader)
    four.check(reader, names, 1, gets)
    assert figures(reader)["hints"]["right"] > right
    if counts_are_checked():
        assert meter.per(len(names)).messages <= 0.25  # the node also reports its new copies
        assert figures(reader)["hints"]["right"] - right >= 0.95 * len(names)


@pytest.mark.parametrize("options", [{"replace": True}, {"replicas": 2}], ids=min)
def test_first_reads_of_other_kinds_of_put_are_direct(changing, options):
    names = changing.put(min(options), 1500, **options)
    check_direct_share(changing, changing.reader(), names)  # a new node has no replica


def test_a_handle_uses_the_new_table_after_a_restart(changing):
    old, reader = changing.put("before", 1500), changing.reader()
    changing.check(reader, old, 100)
    support.objctl(reader, "restart")
    changing.connect(reader)
    check_direct_share(changing, reader, changing.put("after", 1500))
    check_direct_share(changing, reader, old)


# ---- where hints cannot help


def check_budget(reader, hints_max, reads):
    """Each of the `reads` may need a lookup."""
    hints = figures(reader)["hints"]
    assert 0 < hints["capacity"] <= hints_max
    assert 0 < hints["read_ahead_blocks"] <= hints_max / 256 + hints["right"] / 64 + reads / 16


def test_more_keys_than_the_table_holds(four, keys):
    reader = four.node(hints_max=1024)
    for names, (together, way) in zip(in_batches(keys, 400 * SCALE), WAYS):
        four.check(reader, names, together, way)
    check_budget(reader, 1024, len(WAYS) * 400 * SCALE)


def test_keys_that_move_all_the_time(changing):
    names, reader = changing.put("moving", 150), changing.node(hints_max=2048)
    for together, way in WAYS * 2 * SCALE:
        changing.check(reader, names)
        changing.delete([name for name in names if name in changing.values])
        changing.dice.shuffle(names)
        for holder, some in zip(changing.holders, in_batches(names, 45)):  # 15 stay absent
            changing.write(holder, some)
        changing.dice.shuffle(names)
        changing.check(reader, names, together, way)
    check_budget(reader, 2048, len(WAYS) * 2 * SCALE * 2 * len(names))
    assert figures(reader)["hints"]["wrong"] > 0


def test_reads_need_no_table(four, keys):
    reader = four.reader(hints_max=0)
    for together, way in WAYS:
        four.check(reader, [*keys[:99], "absent"], together, way)
    assert figures(reader)["hints"] == dict.fromkeys(
        ["capacity", "right", "wrong", "read_ahead_blocks", "read_ahead_ids"], 0)


# ---- a holder that hears late of a replace


@pytest.fixture(scope="module", params=["auto", 0], ids=["hinted", "guessed"])
def observer(request, changing):
    return changing.node(hints_max=request.param)


def test_no_old_value_follows_a_new_one(changing, observer):
    """The stopped holder still serves direct reads, and the replace waits for its lease."""
    old, new = changing.holders[:2]
    name, = changing.put(f"late{next(numbers)}", 1, [old], replace=True)
    before, values = changing.values[name], []
    with objd.connect(observer.socket) as reader:
        changing.read_until_direct(reader, [name])
        with core_stopped(old):
            replace = Background(lambda: changing.write(new, [name], replace=True))
            is_replacing = True
            while is_replacing:
                is_replacing = replace.is_alive()
                values += blocking(reader, [name])
                # objd asks the directory for so many ranges, and not the stopped holder.
                values.append(awaited(reader, [name] * 40)[0])
    assert replace.result() is None
    assert values[-2:] == [changing.values[name]] * 2
    assert before not in values[values.index(values[-1]):]


# ---- misses, unknown sizes, waits and tickets


@pytest.mark.parametrize("call", ["read", "awaited", "lookup"])
@pytest.mark.parametrize("count, name_bytes", [(90, 1000), (300, 600)])
def test_miss_fast_finds_objects_with_long_names(four, call, count, name_bytes):
    names = [*four.put(f"long{next(numbers)}".ljust(name_bytes, "-"), count), "absent"]
    ranges = [(name, 0, bytearray(SIZE)) for name in names]
    with objd.connect(four.head.socket) as reader:
        if call == "lookup":
            assert [*map(bool, reader.lookup(names, miss_fast=True))] == [True] * count + [False]
            return
        options = {"timeout": DEADLINE, "miss_fast": True, "return_exceptions": True}
        sizes = (reader.read_ranges_into(ranges, **options) if call == "read"
                 else asyncio.run(reader.aio.read_ranges_into(ranges, **options)))
    assert sizes.count(SIZE) == count and isinstance(sizes[-1], KeyError)
    assert all(buffer == four.values[name] for name, _, buffer in ranges[:-1])


@pytest.mark.parametrize("failure", [KeyError, objd.RangeError])
def test_calls_with_a_failed_range_get_direct_connections(four, keys, failure):
    reader, names = four.node(), keys[:40]
    failing = ("absent", 0, 1) if failure is KeyError else (keys[-1], SIZE, 1)

    def is_direct():
        before = direct_reads(reader)
        for _ in range(10):
            first, *got = reader.read_ranges([failing, *((name, 0, SIZE) for name in names)],
                                             DEADLINE, if_exists=True, return_exceptions=True)
            assert isinstance(first, failure) and got == [four.values[name] for name in names]
        return direct_reads(reader) - before >= 0.95 * 10 * len(names)

    wait_until(is_direct)


def test_absent_ids_cost_one_message_for_a_call(four, keys):
    reader, absent = four.reader(), [f"absent/{number}" for number in range(100)]
    meter = Meter(four, reader)
    for names in [absent[:8], absent, keys[:20] + absent[:20]] * 40:
        four.check(reader, names, len(names))
    if counts_are_checked():
        assert meter.per(120).messages <= 1.2
    four.write(four.holders[0], absent)
    four.check(reader, absent, 10)


def test_the_daemon_clips_a_range_with_one_message(four, keys):
    reader, names = four.node(direct_reads="off", hints_max=0), iter(keys)
    spans = [(10, 5000), (-9, 4), (-9, 100), (-5000, 7), (SIZE + 1, 3)]
    meter = Meter(four, reader)
    for (offset, size), name, other, third in zip(spans * 20, names, names, names):
        got = reader.read_range(name, offset, size, DEADLINE, clip=True)
        assert got == four.values[name][offset:][:size]
        got = asyncio.run(reader.aio.read_range(other, offset, size, DEADLINE, clip=True))
        assert got == four.values[other][offset:][:size]
        four.check(reader, [third], 1, whole)
    if counts_are_checked():
        assert meter.per(3 * 20 * len(spans)).messages <= 1.1


def test_reads_that_wait_do_not_poll_the_directory(four, keys):
    reader = four.reader()
    reads = [lambda name: reader.read(name, DEADLINE),
             lambda name: reader.read_ranges([(keys[0], 0, 1), (name, 0, SIZE)], DEADLINE)[1],
             lambda name: asyncio.run(reader.aio.read_range(name, 0, SIZE, DEADLINE))]
    meter = Meter(four, reader)

    def messages_of_a_read():
        for read, holder in zip(reads, four.holders):
            name = f"awaited/{next(numbers)}"
            waiting = Background(lambda: read(name))
            time.sleep(0.5)  # a shorter wait would only hide polls
            four.write(holder, [name])
            assert waiting.result() == four.values[name]
        with_reads = meter.per(len(reads)).messages
        for _, holder in zip(reads, four.holders):
            four.write(holder, [f"unawaited/{next(numbers)}"])
        return with_reads - meter.per(len(reads)).messages
    first = messages_of_a_read()
    if counts_are_checked():
        # A new node sends bursts of other messages. Polls would show in every round.
        assert first <= 3.5 or any(messages_of_a_read() <= 3.5 for _ in range(3))


@pytest.fixture(scope="module")
def headless():
    """A cluster whose directory has ended, a node that knows the holders' addresses, and the names
    of each holder that this node has never read."""
    with Holders() as cluster:
        reader = cluster.open(2).node()
        cluster.connect(reader)
        for holder, names in cluster.greetings.items():
            reader.get(holder.ticket(names[0]), DEADLINE)
        unread = {holder: cluster.put(f"ticket{next(numbers)}", 50, [holder])
                  for holder in cluster.holders}
        support.kill(cluster.head)
        wait_until(lambda: not figures(reader)["directory_connected"])
        yield cluster, reader, unread


@pytest.mark.parametrize("way, count", [(gets, 2), (whole, 2), (blocking, 1), (blocking, 40),
                                        (awaited, 1), (awaited, 40)])
def test_tickets_need_no_directory(headless, way, count):
    cluster, reader, unread = headless
    values = {}
    for holder in itertools.islice(itertools.cycle(cluster.holders), count):
        name = unread[holder].pop()
        values[holder.ticket(name)] = cluster.values[name]
    assert way(reader, list(values)) == list(values.values())
