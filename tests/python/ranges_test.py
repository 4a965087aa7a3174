# SPDX-License-Identifier: Apache-2.0
"""Byte ranges through real daemons: from Python, and so through obj_read_ranges(), and objctl."""
import asyncio
import concurrent.futures
import contextlib
import pathlib
import random
import subprocess
import tarfile
import threading

import numpy as np
import pytest

import objd
import support
from support import DEADLINE, MIB, Background, stopped, wait_until
from support.places import is_here

LARGE = random.Random(1).randbytes(12 * MIB + 5)
SPANS = [(0, 1), (7, 5000), (MIB - 3, 20_000), (3, len(LARGE) - 3), (len(LARGE), 0)]


@contextlib.contextmanager
def cluster(same_host="off", of_reader=None, **settings):
    """A holder, and a reader whose arena is smaller than LARGE."""
    directory = support.free_address()
    options = {"listen": "127.0.0.1:0", "net_devices": "lo", "same_host": same_host,
               "transport": support.TRANSPORT}
    with (support.start(directory_listen=directory, **options, **settings) as holder,
          support.start("4M", directory=directory, **options, **(of_reader or {})) as reader):
        holder.put("large", LARGE)
        reader.read_range("large", 0, 0, DEADLINE)
        yield holder, reader


@pytest.fixture(scope="module")
def nodes():
    with cluster() as both:
        yield both


def check_spans(store, key="large"):
    got = store.read_ranges([(key, offset, size) for offset, size in SPANS], DEADLINE)
    assert [part == LARGE[at:at + size] for part, (at, size) in zip(got, SPANS)] == [True] * 5


def test_local_ranges_need_no_daemon(store):
    store.put("large", LARGE)
    with stopped(store):
        check_spans(store)
        assert store.read_ranges([]) == []


def test_a_read_only_client_reads_more_than_its_arena_holds(nodes):
    with objd.connect(nodes[1].socket, read_only=True) as reader:
        check_spans(reader)
        assert reader.list(cluster=False) == []
        assert reader.describe("large", cluster=True).copies == 1


def test_ranges_of_a_daemon_on_the_same_host():
    with cluster(same_host="on") as (_, reader):
        for _ in range(3):
            check_spans(reader)


def test_buffers_get_bytes_and_each_range_has_its_outcome(nodes):
    for store in nodes:
        array, tail = np.zeros((10, 10)), bytearray(b"old")
        ranges = [("large", 8, array), ("large", len(LARGE) - 2, tail), ("large", 1 << 70, tail),
                  ("nowhere", 0, tail), ("large", 0, bytearray())]
        size, beyond, overflowing, missing, empty = store.read_ranges_into(
            ranges, return_exceptions=True)
        assert size == empty == beyond.object_size == overflowing.object_size == len(LARGE)
        assert isinstance(missing, KeyError) and missing.key == "nowhere"
        assert array.tobytes() == LARGE[8:808] and tail == b"old"
        with pytest.raises(objd.RangeError, match=f"only {len(LARGE)} bytes"):
            store.read_ranges_into(ranges)


def test_if_exists_waits_for_no_put(nodes):
    assert nodes[1].read_range("large", 1, 2, if_exists=True) == LARGE[1:3]
    with pytest.raises(KeyError) as error:
        nodes[1].read_range("nowhere", 0, 1, DEADLINE, if_exists=True)
    assert not isinstance(error.value, TimeoutError)


@pytest.mark.parametrize("error, offset, buffer", [
    (TypeError, 0, b"read-only"), (TypeError, 0, 5), (ValueError, -1, bytearray(1)),
    (BufferError, 0, np.zeros(8)[::2])])
def test_bad_arguments(nodes, error, offset, buffer):
    with pytest.raises(error):
        nodes[0].read_ranges_into([("large", offset, buffer)])


def test_more_threads_than_lanes_wait_and_read(nodes):
    holder, reader = nodes
    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        late = [pool.submit(reader.read_range, "late", 1, 3, DEADLINE) for _ in range(20)]
        parts = pool.map(lambda at: reader.read_range("large", at, 2 * MIB, DEADLINE), range(20))
        assert all(part == LARGE[at:at + 2 * MIB] for at, part in enumerate(parts))
        holder.put("late", b"hello")
        assert {each.result() for each in late} == {b"ell"}
    with pytest.raises(objd.NotFoundInTimeError):
        reader.read_range("never", 0, 1, 1)


CLIPPED = [(-8, 8), (-8, 100), (-3 * MIB, 2 * MIB), (-(1 << 70), 5), (len(LARGE) - 2, 10),
           (len(LARGE) + 1, 10), (9 * MIB, 5 * MIB)]
OPEN_ENDED = [(-8, None), (11 * MIB, None), (len(LARGE) + 1, None), (5, 1 << 64), (3, 2)]


@pytest.mark.parametrize("spans", [CLIPPED, OPEN_ENDED])
@pytest.mark.parametrize("node", [0, 1])
def test_clipped_ranges_are_slices(nodes, node, spans):
    ranges = [("large", offset, size) for offset, size in spans]
    wanted = [LARGE[offset:][:size] for offset, size in spans]
    assert nodes[node].read_ranges(ranges, clip=True) == wanted
    assert asyncio.run(nodes[node].aio.read_ranges(ranges, clip=True)) == wanted


def test_a_clipped_range_fills_only_the_start_of_its_buffer(nodes):
    buffer = bytearray(b"." * 10)
    assert nodes[1].read_ranges_into([("large", -4, buffer)], clip=True) == [len(LARGE)]
    assert buffer == LARGE[-4:] + b"......"
    missing, = nodes[1].read_ranges([("absent", 0, None)], clip=True, return_exceptions=True)
    assert isinstance(missing, objd.NotFoundError)


def test_more_tasks_than_lanes_wait_and_read(nodes):
    holder, reader = nodes

    async def main():
        late = [asyncio.create_task(reader.aio.read_range("awaited", 1, 3, DEADLINE))
                for _ in range(50)]
        sizes = [4096, 3 * MIB] * 50
        parts = await asyncio.gather(*(reader.aio.read_range("large", at, size, DEADLINE)
                                       for at, size in enumerate(sizes)))
        assert all(part == LARGE[at:at + sizes[at]] for at, part in enumerate(parts))
        assert not any(task.done() for task in late)
        holder.put("awaited", b"hello")
        assert set(await asyncio.gather(*late)) == {b"ell"}
        buffer = bytearray(5)
        assert await reader.aio.read_ranges_into([("awaited", 0, buffer)]) == [5]
        assert buffer == b"hello"
        with pytest.raises(objd.RangeError):
            await reader.aio.read_range("awaited", 4, 2)
        with pytest.raises(objd.NotFoundError):
            await reader.aio.read_range("absent", 0, 1)

    asyncio.run(main())


def test_cancelled_tasks_give_their_lanes_back_and_write_nothing_later():
    buffers = [bytearray(2 * MIB) for _ in range(30)]

    async def cancel_reads(store):
        tasks = [asyncio.create_task(store.aio.read_ranges_into([("large", 0, buffer)], None))
                 for buffer in buffers]
        await asyncio.sleep(0.05)
        for task in tasks:
            task.cancel()
        outcomes = await asyncio.gather(*tasks, return_exceptions=True)
        assert all(isinstance(each, asyncio.CancelledError) for each in outcomes)

    with cluster() as (_, reader):
        with stopped(reader):
            asyncio.run(cancel_reads(reader))
        check_spans(reader)
    assert not any(any(buffer) for buffer in buffers)


def test_lookups_can_be_awaited_and_cancelled():
    async def cancel_lookups(store):
        for _ in range(200):  # more than the session has requests for, unless objd ends them
            task = asyncio.create_task(store.aio.lookup(keys, None))
            await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task])

    keys = [objd.Id.random() for _ in range(9000)]
    with cluster() as (holder, reader):
        found = asyncio.run(reader.aio.lookup([*keys, "large"]))
        assert [each.place for each in found] == ["nowhere"] * 9000 + ["remote memory"]
        assert found[-1].size == len(LARGE)
        with stopped(holder):
            assert asyncio.run(reader.aio.lookup(keys[:1], 0.1))[0].exists is None
            asyncio.run(cancel_lookups(reader))
            with pytest.raises(objd.UnavailableError):  # and not LimitError
                reader.put("after", b"", miss_fast=True)


def test_close_interrupts_a_read(nodes):
    reader = objd.connect(nodes[1].socket)
    waiting = Background(lambda: reader.read_range("never", 0, 1, None))
    waiting.wait_until_blocked()
    reader.close()
    assert isinstance(waiting.result(), objd.ClosedError)


def test_a_stopped_holder_and_a_client_that_dies_leave_the_reader_working():
    source = """
        import objd, sys
        store = objd.connect(sys.argv[1])
        print("reading")
        store.read_range("large", 0, 8 << 20, None)
    """
    with cluster() as (holder, reader):
        check_spans(reader)
        with stopped(holder), support.script(source, reader.socket) as client:
            assert client.stdout.readline() == "reading\n"
            with pytest.raises(objd.TimedOutError):
                reader.read_range("large", 0, 8 * MIB, 0.2)
        check_spans(reader)


def test_spilled_objects_stay_in_storage(tmp_path):
    with cluster(spill_directory=[tmp_path], local_fs_capacity_threshold=1) as (holder, reader):
        holder.put("small", LARGE[:9000])
        for number in range(3):
            holder.put(f"filler {number}", LARGE, timeout=DEADLINE)
        wait_until(lambda: holder.describe("large").state == "spilled")
        for store in (reader, holder):
            check_spans(store)
            assert store.read_range("small", 4000, 5000) == LARGE[4000:9000]
        assert holder.describe("large").state == "spilled"


@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_large_record_without_block_sums_is_verified_whole(tmp_path, is_damaged):
    data = bytes((31 * 8 + at // 64 + at % 3) % 256 for at in range(MIB + 5))
    segment = tmp_path / "00000000-00000001.seg"
    with tarfile.open(pathlib.Path(__file__).parents[1] / "spill/format_2/large.tar.xz") as tar:
        stored = tar.extractfile(f"disk/{segment.name}").read()
    segment.write_bytes(stored)
    with cluster(spill_directory=[tmp_path], local_fs_capacity_threshold=1) as (holder, reader):
        if is_damaged:
            with segment.open("r+b") as file:
                file.seek(stored.index(data[:MIB]) + 1000)
                file.write(b"damage")
        # The range lies in another piece than the damage.
        reads = [(lambda: reader.read_range("object-8", MIB, 5, DEADLINE), data[MIB:]),
                 (lambda: reader.get_buffer("object-8", DEADLINE), data),
                 (lambda: holder.read_range("object-8", MIB, 5, DEADLINE), data[MIB:])]
        for read, expected in reads:
            if is_damaged:
                with pytest.raises(objd.DamagedError):
                    read()
            else:
                assert bytes(read()) == expected


def check_records(stores, objects):
    """Reads the start, the middle and the end of each object, which must stay in storage."""
    spans = [(key, at, 700) for key, data in objects.items()
             for at in (0, len(data) // 2, len(data) - 700)]
    for store in stores:
        assert store.read_ranges(spans, 4 * DEADLINE) == [
            objects[key][at:at + size] for key, at, size in spans]
        assert {entry.state for entry in store.list()} <= {"spilled"}


def spill(holder, objects):
    for key, data in objects.items():
        holder.put(key, data)
    support.objctl(holder, "spill", "--all")
    holder.create("takes the whole arena", 32 * MIB, timeout=DEADLINE).abort()
    wait_until(lambda: {entry.state for entry in holder.list(cluster=False)} == {"spilled"})


@pytest.mark.parametrize("codec", ["lz4", "zstd"])
def test_ranges_of_compressed_records(tmp_path, codec):
    objects = {f"text {lines}": b"".join(b"%7d is a line like all the others\n" % number
                                         for number in range(lines)) for lines in (200, 25_000)}
    with cluster(spill_directory=[tmp_path], spill_compression=codec,
                 local_fs_capacity_threshold=1) as (holder, reader):
        holder.delete("large")
        spill(holder, objects)
        stored = support.status(holder)["storage"]["directories"][0]["live_bytes"]
        assert 0 < stored < sum(map(len, objects.values())) / 2
        check_records((reader, holder), objects)


@pytest.fixture
def bucket(tmp_path, monkeypatch):
    """The URL of an empty bucket on a server of its own."""
    script = pathlib.Path(__file__).parents[1] / "spill/s3/support/s3_server.py"
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "test:tester")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "testing")
    monkeypatch.delenv("AWS_SESSION_TOKEN", raising=False)
    with subprocess.Popen(["/usr/bin/python3", script, tmp_path, "bucket"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as server:
        try:
            word, _, rest = server.stdout.readline().strip().partition(" ")
            if word == "skip":
                pytest.skip(rest)
            yield f"s3://bucket/ranges?endpoint=http://127.0.0.1:{int(rest)}"
        finally:
            server.kill()


@pytest.mark.parametrize("is_shared", [False, True])
def test_ranges_in_a_bucket(bucket, is_shared):
    objects = {"packed": LARGE[:9000], "alone": LARGE[:3 * MIB + 5]}
    storage = {"spill_directory": [bucket]}
    with cluster(of_reader=storage if is_shared else None, **storage) as (holder, reader):
        holder.delete("large")
        spill(holder, objects)
        check_records((reader, holder), objects)


def test_ranges_of_one_id_are_from_one_put_while_it_is_replaced(nodes):
    holder, _ = nodes
    done = threading.Event()

    def replace():
        number = 0
        while not done.wait(0.002):
            number += 1
            holder.delete("replaced")
            holder.put("replaced", bytes([number % 256]) * 4096, timeout=DEADLINE)

    writer = Background(replace)
    try:
        for _ in range(50):
            head, _, tail = holder.read_ranges(
                [("replaced", 0, 8), ("large", 0, 12 * MIB), ("replaced", 4088, 8)], DEADLINE)
            assert head == tail
    finally:
        done.set()
    assert writer.result() is None


def test_ranges_in_the_fallback_file(tmp_path):
    with support.start("16M", fallback_directory=tmp_path, fallback_capacity="64M",
                       oom_grace_period_s=0, local_fs_capacity_threshold=1) as store:
        store.put("filler", LARGE)
        store.put("large", LARGE, timeout=DEADLINE)
        assert store.read_range("large", 5, 3 * MIB, 0) == LARGE[5:5 + 3 * MIB]
        check_spans(store)


def test_objctl(nodes):
    def get(*words):
        return subprocess.run(["objctl", "--socket", nodes[1].socket, "get", *words],
                              capture_output=True, timeout=DEADLINE)

    got = get("--range", "10:5", "name:large", "--range", "2M:", "-")
    assert got.returncode == 0 and (got.stdout == LARGE[10:15] + LARGE[2 * MIB:]) is True
    beyond = get("name:large", "--range", "12M:6")
    assert beyond.returncode == 1 and b"has 12582917 bytes" in beyond.stderr and not beyond.stdout
    assert get("name:nowhere", "--range", "0:1").returncode == 1
    for text in ("5", ":5", "-1:2", "1:x"):
        assert get("name:large", f"--range={text}").returncode == 2
    assert get("name:large", "--range", "0:1", "--metadata").returncode == 2


@pytest.mark.parametrize("size", [1 << 62, 1 << 64])
def test_a_size_that_cannot_be_allocated_fails_alone(store, size):
    store.put("short", b"0123456789")
    good, bad = store.read_ranges([("short", 0, 2), ("short", 0, size)], return_exceptions=True)
    assert good == b"01" and isinstance(bad, objd.RangeError) and bad.object_size == 10
    with pytest.raises(objd.RangeError):
        store.read_range("short", 0, size)


def test_a_get_without_timeout_waits_for_no_put_after_a_slow_directory(nodes):
    holder, reader = nodes
    with stopped(holder):
        gets = [Background(call) for call in (lambda: reader.get("absent"),
                                              lambda: reader.get_many(["absent"]),
                                              lambda: asyncio.run(reader.aio.get("absent")))]
        with pytest.raises(TimeoutError):
            reader.get("absent", 0.5)
    assert [type(get.result()) for get in gets] == [objd.NotFoundError] * 3


def test_read_gives_all_bytes_of_any_size_and_leaves_no_copy(nodes):
    holder, reader = nodes
    for size in (0, 5, 65536, 65537, 3 * MIB, 100):
        holder.put(f"read {size}", LARGE[:size])
        assert reader.read(f"read {size}", DEADLINE) == LARGE[:size] == holder.read(f"read {size}")
        assert not is_here(reader, f"read {size}")
    assert asyncio.run(reader.aio.read("read 5")) == LARGE[:5]
    with pytest.raises(KeyError):
        reader.read("never put", if_exists=True)
    with pytest.raises(TimeoutError):
        reader.read("never put", 0.05)


def test_read_and_get_into_need_no_daemon_once_they_are_direct():
    with cluster() as (holder, reader):
        holder.put("small", b"abc")
        wait_until(lambda: reader.read("small")
                   and support.status(reader)["cluster"]["direct"]["reads"])
        assert b" direct reads of clients" in support.objctl(reader, "status")
        assert b"objd_cluster_direct_granted_total 1" in support.objctl(reader, "metrics")
        holder.put("by ticket", b"def")
        ticket, target = holder.ticket("by ticket"), bytearray(3)
        with stopped(reader):
            assert reader.read(ticket, DEADLINE) == b"def"
            assert reader.get_into("small", target, DEADLINE) == 3 and target == b"abc"


@pytest.mark.parametrize("size", [100_000, MIB])
def test_the_bytes_of_growing_objects_travel_about_once(size):
    values = {f"growing {number}": LARGE[number:size + 2 * number] for number in range(12)}
    with cluster() as (holder, reader):
        holder.put_many(values)
        assert all(reader.read(key, DEADLINE) == value for key, value in values.items())
        assert 1 <= support.status(reader)["cluster"]["pulled_bytes"] / (12 * size) < 1.2


def test_a_read_after_many_of_one_size_has_its_own_size(store):
    store.put_many({str(size): LARGE[:size] for size in (0, MIB - 1, MIB, MIB + 1)})
    for other in (0, MIB - 1, MIB + 1):
        assert all(store.read(str(size)) == LARGE[:size] for size in [MIB] * 10 + [other])


def test_objctl_gets_an_object_that_is_larger_than_the_node(nodes, tmp_path):
    support.objctl(nodes[1], "get", "name:large", tmp_path / "file")
    assert (tmp_path / "file").read_bytes() == LARGE
    assert support.objctl(nodes[1], "get", "name:large") == LARGE


@pytest.mark.parametrize("deletes", [False, True])
def test_objctl_writes_no_bytes_of_a_second_put(deletes):
    with (cluster() as (holder, reader),
          subprocess.Popen(["objctl", "--socket", reader.socket, "get", "name:large"],
                           stdout=subprocess.PIPE) as process):
        first = process.stdout.read(1)  # the full pipe now stops objctl within its first range
        if deletes:
            holder.delete("large")
        holder.put("large", bytes(len(LARGE)), replace=not deletes)
        assert first + process.stdout.read() == LARGE[:8 * MIB]
        assert process.wait(DEADLINE) != 0


@pytest.mark.parametrize("awaits", [False, True])
def test_get_into_takes_values_that_are_larger_than_the_node(awaits):
    with cluster() as (holder, reader):
        def get_into(*given):
            return asyncio.run(reader.aio.get_into(*given)) if awaits else reader.get_into(*given)

        array, signed = np.zeros(len(LARGE), "u1"), np.frombuffer(LARGE, "i1")[:5 * MIB]
        holder.put_many({"signed": signed, "state": {"w": signed, "step": 7}})
        with pytest.raises(ValueError, match="int8"):
            get_into("signed", array[:5 * MIB])
        with pytest.raises(ValueError, match=str(len(LARGE))):
            get_into("large", array[1:])
        assert not array.any()
        assert get_into("large", array) == len(LARGE) and array.tobytes() == LARGE
        for key in "signed", holder.ticket("signed"):
            target = np.zeros_like(signed)
            assert get_into(key, target) == 5 * MIB and (target == signed).all()
        state = {"w": np.zeros_like(signed), "step": 0}
        get_into("state", state)
        assert (state["w"] == signed).all() and state["step"] == 7


def test_get_into_reads_a_large_array_without_a_copy_on_the_node():
    square = np.arange(600 * 600.0).reshape(600, 600)
    with cluster() as (holder, reader):
        holder.put_many({"rows": square, "columns": square.T})
        for key, wanted, order, place in [("rows", square, "C", "remote"),
                                          ("columns", square.T, "C", "remote"),
                                          ("columns", square.T, "F", "local")]:
            target = np.zeros((600, 600), order=order)
            assert reader.get_into(key, target) == square.nbytes and (target == wanted).all()
            assert reader.lookup([key])[0].place.startswith(place)


def test_ranges_of_metadata_are_the_same_here_and_on_another_node():
    with cluster() as (holder, reader):
        holder.put("odd", np.arange(3, dtype="u1"))
        whole = objd._values._encoding.encode(objd.Id.from_name("odd"), np.arange(3, dtype="u1"))[1]
        for store in holder, reader:
            read = objd._reads._ranges.Read(DEADLINE, False, True, True, in_metadata=True)
            spans = [("odd", 0, 9999), ("odd", -5, 2), ("odd", 9999, 1)]
            parts = objd._reads._ranges.run(store, read.as_bytes(spans))
            assert parts == [whole, whole[-5:-3], b""]
