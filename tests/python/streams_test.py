# SPDX-License-Identifier: Apache-2.0
"""The rules of streams. After each case, no object and no scope is left."""
import contextlib
import ctypes
import signal
import struct
import time

import numpy
import pytest

import objd
from support import DEADLINE, MIB, Background, Child, Cluster, is_blocked, script, start, wait_until
from support.places import is_here


@pytest.fixture(scope="module")
def cluster():
    with Cluster(net_devices="lo", same_host="off", pool="off", node_loss_timeout_s=3) as three:
        yield [three.add() for _ in range(3)]


@pytest.fixture
def nodes(cluster):
    stores = [objd.connect(each.socket) for each in cluster]
    yield stores
    for store in stores:
        store.close()
    wait_until(lambda: not any(each.store.list(cluster=False) for each in cluster))
    wait_until(lambda: cluster[0].report("scopes")["scopes"] == [])


def writer(store, **options):
    return store.stream_writer("field", **{"timeout": DEADLINE, **options})


def reader(store):
    return store.stream_reader("field", timeout=DEADLINE)


def write(store, values, **options):
    with writer(store, **options) as stream:
        for value in values:
            stream.put(value)


def read(stream):
    with stream:
        return [[step.get(rank) for rank in range(step.ranks)] for step in stream]


def large(number, size=64 << 10):
    return bytes([number]) * size


def count_named(store, part):
    return sum(part in each.name for each in store.list())


def in_process(store, source):
    return script(f"import objd\nstore = objd.connect({store.socket!r})\n"
                  f"{source}\nprint()\ninput()")


@pytest.mark.parametrize("depth", [1, 2, 8])
def test_each_reader_gets_all_steps_of_ranks_that_start_together(nodes, depth):
    ranks = [Background(lambda rank=rank: write(
        nodes[rank % 3], ((number, rank) for number in range(100)), rank=rank, ranks=5, depth=depth,
        readers=2)) for rank in range(5)]
    for each in [Background(lambda store=store: read(reader(store))) for store in nodes[1:]]:
        assert each.result() == [[(number, rank) for rank in range(5)] for number in range(100)]
    assert [each.result() for each in ranks] == [None] * 5


def test_a_node_alone_streams_more_than_its_memory(store):
    writing = Background(lambda: write(store, (numpy.full(MIB, n, "u1") for n in range(100))))
    with reader(store) as stream:
        kept = next(stream).get()
        assert [(step.number, step.get()[-1]) for step in stream] == [(n, n) for n in range(1, 100)]
    assert writing.result() is None and not kept.any()
    wait_until(lambda: store.list() == [])


def test_the_c_api_reads_the_arrays_of_a_python_writer(nodes):
    lib = ctypes.CDLL(objd._core.__file__)  # which finds the symbols of its libobj
    client, steps = ctypes.c_void_p(), ctypes.c_void_p()
    step, view = (ctypes.c_uint64 * 34)(), (ctypes.c_uint64 * 6)()
    assert lib.obj_open(nodes[1].socket.encode(), None, ctypes.byref(client)) == 0
    assert lib.obj_stream_open_reader(client, b"field", None, 30_000, ctypes.byref(steps)) == 0
    arrays, pieces = [numpy.arange(size) for size in (3, 9999)], []
    write(nodes[0], arrays)
    while (status := lib.obj_stream_next(steps, 30_000, step)) == 0:
        assert lib.obj_stream_get(steps, 0, 30_000, view) == 0
        pieces.append(ctypes.string_at(view[0], view[2]))
    lib.obj_stream_close(steps)
    lib.obj_close(client)
    assert status == -19 and pieces == [each.tobytes() for each in arrays]


def test_a_writer_that_is_first_waits_at_its_close(nodes):
    stream = writer(nodes[0])
    stream.put(b"")
    with pytest.raises(TimeoutError, match="reader 0 of 1 has not joined"):
        stream.close(0.1)
    late = reader(nodes[1])
    stream.close()
    assert read(late) == [[b""]]


def test_a_rank_may_come_after_the_others_have_ended(nodes):
    stream = reader(nodes[2])
    with pytest.raises(TimeoutError, match="no writer"):
        stream.next(0.05)
    write(nodes[0], "ab", rank=0, ranks=2)
    with pytest.raises(TimeoutError, match="step 0 lacks the piece of rank 1"):
        stream.next(1.5)
    write(nodes[1], "cd", rank=1, ranks=2)
    assert read(stream) == [["a", "c"], ["b", "d"]]


def test_a_rank_holds_depth_pieces_and_names_the_slowest_reader(nodes):
    fast, slow = reader(nodes[1]), reader(nodes[2])
    with writer(nodes[0], depth=4, readers=2) as stream:
        for number in range(4):
            stream.put(large(number))
            assert next(fast).get()[0] == number
        with pytest.raises(TimeoutError, match="reader 1, the slowest, which is at step 0"):
            stream.put(4, timeout=1)
        assert [next(slow).get()[0] for _ in range(3)] == [0, 1, 2]
        stream.put(large(4))
        stream.put(large(5))
        wait_until(lambda: count_named(nodes[0], "/step/") == 4)
    assert [piece[0] for piece, in read(slow)] == [3, 4, 5]


def test_a_reader_reports_before_it_waits(nodes):
    with reader(nodes[1]) as steps, writer(nodes[0], depth=8) as stream:
        stream.put(0)
        next(steps)
        with pytest.raises(TimeoutError):
            steps.next(0.1)
        for number in range(1, 9):
            stream.put(number, timeout=DEADLINE)
        assert next(steps).get() == 1


def test_a_piece_is_filled_in_place_and_read_by_ranges_without_a_copy(nodes):
    with reader(nodes[1]) as steps, writer(nodes[0]) as stream:
        with pytest.raises(ZeroDivisionError), stream.create(MIB):
            1 / 0
        for number in range(6):
            with stream.create(MIB) as data:
                data[-1] = number
            step = next(steps)
            assert step.read_range(0, MIB - 1, 1) == bytes([number])
            assert not is_here(nodes[1], step.keys[0])
        assert nodes[2].get_buffer(step.keys[0])[-1] == step.get_buffer()[-1] == 5
        with pytest.raises(ValueError, match="rank 1 is outside"):
            step.get(1)
    with pytest.raises(ValueError, match="has passed step 5"):
        step.get()


def test_pieces_that_are_viewed_in_each_step_come_ahead(nodes):
    with reader(nodes[1]) as steps, writer(nodes[0]) as stream:
        for number in range(3):
            stream.put(number)
        assert [next(steps).get() for _ in range(2)] == [0, 1]
        wait_until(lambda: any(each.name.endswith("/step/2/0")
                               for each in nodes[1].list(cluster=False)))


def test_an_exception_is_a_loss_after_the_whole_steps(nodes):
    steps, other = reader(nodes[2]), writer(nodes[1], rank=0, ranks=2)
    other.put(1)
    with pytest.raises(ZeroDivisionError):
        write(nodes[0], (1 / n for n in (1, 0)), rank=1, ranks=2)
    assert next(steps).number == 0
    other.put(2)
    for _ in range(2):
        with pytest.raises(objd.LostError, match="rank 1 has closed without an end"):
            next(steps)


@pytest.mark.parametrize("count", [0, 3])
def test_a_killed_writer_is_a_loss_and_its_next_run_is_apart(nodes, count):
    old = reader(nodes[1])
    with in_process(nodes[0], f"""w = store.stream_writer("field")
for _ in range({count}): w.put("old")""") as process:
        process.stdout.readline()
    writing = Background(lambda: write(nodes[0], ["new"] * 6))
    assert read(reader(nodes[2])) == [["new"]] * 6 and writing.result() is None
    assert [next(old).get() for _ in range(count)] == ["old"] * count
    with pytest.raises(objd.LostError, match="writers have died"):
        next(old)


def test_a_rank_that_dies_before_the_others_come_is_a_loss(nodes):
    steps = reader(nodes[1])
    with in_process(nodes[0], "w = store.stream_writer('field', ranks=2); w.put(0)") as process:
        process.stdout.readline()
    with pytest.raises(objd.LostError, match="piece of rank 1"):
        next(steps)


def test_runs_follow_each_other_at_once(nodes):
    for run in range(1, 6):
        reader(nodes[2]).close()  # it meets no writer, and so does not count
        steps = reader(nodes[1])
        write(nodes[0], [run] * run, depth=run)
        assert read(steps) == [[run]] * run


def test_readers_that_die_or_close_are_dropped(nodes):
    stream, steps = writer(nodes[0], depth=2, readers=2), reader(nodes[1])
    with in_process(nodes[2], "r = store.stream_reader('field')") as process:
        process.stdout.readline()
    for number in range(10):
        stream.put(number)
        assert next(steps).get() == number
    steps.close()
    with pytest.raises(objd.LostError, match="no reader is left"):
        for number in range(3):
            stream.put(number)


def test_ranks_that_end_at_different_steps(nodes):
    steps = reader(nodes[2])
    write(nodes[0], "a", rank=0, ranks=2)
    write(nodes[1], "bc", rank=1, ranks=2)
    assert next(steps).number == 0
    with pytest.raises(objd.LostError, match="rank 0 has ended after 1 steps"):
        next(steps)


def test_a_deleted_piece_ends_both_sides(nodes):
    steps = reader(nodes[1])
    with pytest.raises(objd.LostError, match="of step 0"), writer(nodes[0], depth=1) as stream:
        stream.put(0)
        nodes[0].delete_many(each.name for each in nodes[0].list() if "/step/" in each.name)
        stream.put(1)
    with pytest.raises(objd.LostError):
        next(steps)


def test_refusals_leave_the_run_alone(nodes):
    steps = reader(nodes[2])
    with writer(nodes[0], ranks=2) as stream:
        stream.put("a")
        for options, text in [({"rank": 2}, "rank 2 is outside"), ({"rank": -1}, "rank is -1"),
                              ({"depth": 0}, "depth is 0"), ({"readers": 0}, "readers is 0"),
                              ({"ranks": 3}, "have ranks = 2"), ({"depth": 9}, "depth = 4")]:
            with pytest.raises(ValueError, match=text):
                writer(nodes[1], **{"rank": 1, "ranks": 2, **options})
        with pytest.raises(FileExistsError, match="rank 0 is taken"):
            writer(nodes[1], ranks=2)
        with pytest.raises(FileExistsError, match="all 1 readers"):
            reader(nodes[1])
        write(nodes[1], "b", rank=1, ranks=2)
    assert read(steps) == [["a", "b"]]


def test_bad_names(store):
    for name in "", "x" * 161:
        with pytest.raises(ValueError, match="1 to 160 bytes"):
            store.stream_reader(name)
    store.put("stream/field/head", "mine" * 20)
    with pytest.raises(ValueError, match="no record of a stream"):
        writer(store)
    assert store["stream/field/head"] == "mine" * 20


def test_a_depth_that_does_not_fit_loses_nothing(nodes):
    with reader(nodes[1]) as steps, writer(nodes[0], depth=4) as stream:
        for number in range(3):
            stream.put(bytes([number]) * 5 * MIB)
        with pytest.raises(MemoryError, match="depth = 4"):
            stream.put(b"\3" * 5 * MIB, timeout=0.3)
        assert [next(steps).get()[0] for _ in range(3)] == [0, 1, 2]
        stream.put(b"\3" * 5 * MIB)
        assert next(steps).get()[0] == 3


def test_ctrl_c_and_a_close_of_the_store_interrupt_a_wait(store):
    with in_process(store, "r = store.stream_reader('other'); print(); next(r)") as process:
        process.stdout.readline()
        wait_until(lambda: is_blocked(process.pid))
        process.send_signal(signal.SIGINT)
        assert process.wait(DEADLINE) == -signal.SIGINT
    with objd.connect(store.socket) as second:
        waiting = Background(reader(second).next)
        waiting.wait_until_blocked()
    assert isinstance(waiting.result(), objd.ClosedError)
    wait_until(lambda: store.list() == [])


def test_a_forked_child_leaves_the_stream_to_its_parent(store):
    def use_in_child():
        with pytest.raises(objd.ClosedError), stream:
            stream.put("child")
        yield

    steps = reader(store)
    with writer(store) as stream, Child(use_in_child) as child:
        child.step()
        stream.put("parent")
    assert read(steps) == [["parent"]]


def kill_a_reader(store, steps):
    with in_process(store, f"""r = store.stream_reader("field")
for _ in range({steps}): next(r)
import time; time.sleep(0.1)""") as process:
        process.stdout.readline()


@pytest.mark.parametrize("delay", [0.05, 2.5])
def test_ranks_that_reopen_a_name_keep_their_epochs_apart(nodes, delay):
    def write_epochs(rank):
        for epoch in range(3):
            time.sleep(delay if rank == 1 and epoch < 2 else 0)
            write(nodes[rank], [epoch] * 2, rank=rank, ranks=2)

    ranks = [Background(lambda rank=rank: write_epochs(rank)) for rank in range(2)]
    assert [read(reader(nodes[2])) for _ in range(3)] == [[[n, n]] * 2 for n in range(3)]
    assert [each.result() for each in ranks] == [None] * 2


def test_only_the_process_that_has_ended_a_rank_waits_for_its_run(nodes):
    with reader(nodes[2]):
        write(nodes[0], "a", ranks=2)
        with pytest.raises(TimeoutError, match="rank 0 has ended in its last run"):
            writer(nodes[0], ranks=2, timeout=1)
        opens = "w = store.stream_writer('field', ranks=2, timeout=30)"
        with in_process(nodes[0], opens) as process:
            assert process.stdout.readline() == "\n"


@pytest.fixture
def launch(monkeypatch):
    def become(name, ranks):
        monkeypatch.setenv("OBJRUN_LAUNCH", name)
        monkeypatch.setenv("OBJRUN_RANKS", str(ranks))
    return become


@pytest.mark.parametrize("ranks", [1, 2])
def test_a_new_launch_begins_a_new_run_although_the_old_one_lacks_its_rank(nodes, launch, ranks):
    launch("old", ranks)
    with reader(nodes[2]) as old:
        write(nodes[0], ["old"], ranks=2)
        launch("new", ranks)
        with writer(nodes[1], rank=1, ranks=2) as first:
            first.put("new")
            with pytest.raises(objd.LostError):
                old.next()
            new = reader(nodes[2])
            write(nodes[0], ["new"], ranks=2)
    assert read(new) == [["new", "new"]]


def test_a_new_run_follows_one_that_release_0_5_has_left_in_storage(nodes):
    run = "stream/field/00000000000000ab/"
    with nodes[0].scope(run + "pieces", grace=0) as left:
        for name, record in [("stream/field/head", b"\x93objdst1" + struct.pack("<QQ", 0xab, 2)),
                             (run + "plan", struct.pack("<III", 1, 2, 1))]:
            left.put(name, record)
        steps = reader(nodes[1])
        write(nodes[2], ["new"])
        assert read(steps) == [["new"]]


def test_a_late_rank_of_the_same_launch_completes_the_run(nodes, launch):
    launch("one", 2)
    steps = reader(nodes[2])
    for rank in range(2):
        write(nodes[rank], [rank], rank=rank, ranks=2)
    assert read(steps) == [[0, 1]]


def test_only_a_launch_with_too_few_ranks_joins_the_living_writers_of_another(nodes, launch):
    launch("first", 1)
    steps = reader(nodes[2])
    with writer(nodes[0], ranks=2) as first:
        first.put("a")
        launch("whole", 2)
        with pytest.raises(objd.ExistsError, match="another launch.*OBJRUN_LAUNCH"):
            writer(nodes[1], rank=1, ranks=2)
        launch("second", 1)
        write(nodes[1], ["b"], rank=1, ranks=2)
    assert read(steps) == [["a", "b"]]


def test_errors_show_no_control_character_of_a_name(store):
    name = "a\n\x1b[2J\u202e\udcff"
    with store.stream_reader(name) as steps, pytest.raises(TimeoutError) as caught:
        steps.next(0)
    assert r'stream "a\x0a\x1b[2J\xe2\x80\xae\xff": no writer' in str(caught.value)
    store.put(f"stream/{name}2/head", b"foreign")
    with pytest.raises(ValueError, match="no record of a stream") as caught:
        store.stream_writer(name + "2")
    assert str(caught.value).isprintable()
    with store.scope(name, quota=1) as scope, pytest.raises(objd.TooLargeError) as caught:
        scope.put(name, b"too large")
    assert str(caught.value).isprintable()
    with pytest.raises(ConnectionError) as caught:
        objd.connect(store.socket + name)
    assert str(caught.value).isprintable()


@pytest.mark.parametrize("in_place", [False, True])
def test_a_put_that_waits_for_room_frees_the_steps_that_are_read(nodes, in_place):
    def write_all():
        with writer(nodes[0], depth=100) as stream:
            for number in range(8):
                if in_place:
                    with stream.create(5 * MIB) as data:
                        data[0] = number
                else:
                    stream.put(large(number, 5 * MIB))

    steps, writing = reader(nodes[1]), Background(write_all)
    wait_until(lambda: count_named(nodes[0], "/step/") == 3)
    time.sleep(0.2)
    assert [step.read_range(0, 0, 1)[0] for step in steps] == list(range(8))
    assert writing.result() is None


def test_a_deep_stream_keeps_few_small_pieces_and_reports(nodes):
    with reader(nodes[1]) as steps, writer(nodes[0], depth=1 << 30) as stream:
        for number in range(2000):
            stream.put(number)
            assert next(steps).get() == number
        assert count_named(nodes[0], "/step/") < 300 and count_named(nodes[1], "/report/") < 1000


def test_a_program_within_its_depth_needs_no_further_call_of_the_reader(nodes):
    with reader(nodes[1]) as steps, writer(nodes[0], depth=8) as stream:
        for number in range(8):
            stream.put(number)
        for number in range(30):
            assert next(steps).get() == number
            if number > 0:
                stream.put(number + 7, timeout=DEADLINE)


def test_a_timeout_names_a_report_that_has_failed(nodes):
    with reader(nodes[1]) as steps, writer(nodes[0], depth=1) as stream:
        stream.put(0)
        next(steps)
        nodes[1].drain(timeout=DEADLINE)
        try:
            with pytest.raises(TimeoutError, match="this reader's report.*drain"):
                steps.next(0.5)
        finally:
            nodes[1].cancel_drain()
        writing = Background(lambda: stream.put(1))
        assert next(steps).get() == 1 and writing.result() is None


@pytest.mark.parametrize("how, count, is_lost", [
    (ZeroDivisionError, 3, True), ("killed", 3, True), ("killed", 2, False),
    ("uncaught", 3, True), ("store", 3, True),
    (KeyboardInterrupt, 3, False), ("closed", 3, False)])
def test_an_end_fails_if_all_readers_have_died_with_steps_unread(nodes, how, count, is_lost):
    stream = writer(nodes[0], depth=8)
    for number in range(count):
        stream.put(number)
    if how == "killed":
        kill_a_reader(nodes[1], 2)
    elif how == "uncaught":
        with in_process(nodes[1], "for step in store.stream_reader('field'): 1 / 0") as process:
            assert process.wait(DEADLINE) == 1
    elif how == "store":
        with pytest.raises(ZeroDivisionError), objd.connect(nodes[1].socket) as store:
            steps = reader(store)
            1 / next(steps).get()
    else:
        with contextlib.suppress(ZeroDivisionError, KeyboardInterrupt), reader(nodes[1]) as steps:
            next(steps), next(steps)
            if how != "closed":
                raise how
    wait_until(lambda: count_named(nodes[1], "/cursor/") == 0)
    loss = pytest.raises(objd.LostError, match="all have died")
    with loss if is_lost else contextlib.nullcontext():
        with stream:
            pass


def test_restarted_readers_go_on_with_the_step_that_was_not_passed(nodes):
    writing = Background(lambda: write(nodes[0], range(60), restart_wait=DEADLINE))
    kill_a_reader(nodes[1], 25)
    kill_a_reader(nodes[2], 3)
    assert read(reader(nodes[1])) == [[number] for number in range(26, 60)]
    assert writing.result() is None


def test_an_end_waits_for_a_restarted_reader(nodes):
    stream = writer(nodes[0], restart_wait=None)
    for number in range(3):
        stream.put(number)
    kill_a_reader(nodes[1], 1)
    wait_until(lambda: count_named(nodes[1], "/cursor/") == 0)
    with pytest.raises(TimeoutError, match="start the reader again"):
        stream.close(0.2)
    closing = Background(stream.close)
    assert read(reader(nodes[2])) == [[0], [1], [2]] and closing.result() is None


def test_a_reader_that_was_dropped_or_has_seen_the_end_has_no_successor(nodes):
    stream, steps = writer(nodes[0], depth=1, readers=2), reader(nodes[1])
    kill_a_reader(nodes[2], 0)
    for number in range(2):
        writing = Background(lambda: stream.put(number))
        assert next(steps).get() == number and writing.result() is None
    stream._stream.end(DEADLINE)
    assert read(steps) == []
    with pytest.raises(FileExistsError, match="all 2 readers"):
        nodes[2].stream_reader("field", timeout=1)
    stream.close()


def test_pieces_come_ahead_only_as_far_as_they_fit(cluster, nodes):
    def pulled():
        return cluster[2].cluster()["pulled_bytes"]

    nodes[2].put("plain", large(1, 5 * MIB))
    before, steps = pulled(), reader(nodes[2])
    ranks = [Background(lambda rank=rank: write(nodes[rank], [large(rank, 2 * MIB)] * 10, rank=rank,
                                                ranks=2, depth=6)) for rank in range(2)]
    for step in steps:
        assert [step.get_buffer(rank)[0] for rank in range(2)] == [0, 1]
        time.sleep(0.05)
    assert [each.result() for each in ranks] == [None] * 2
    assert pulled() - before < 44 * MIB and is_here(nodes[2], "plain")
    nodes[2].delete("plain")


@pytest.mark.parametrize("dies", ["writer", "reader"])
def test_a_side_hears_of_the_loss_of_the_only_other_node(dies):
    with Cluster(net_devices="lo", same_host="off") as two:
        two.add_directory(node_loss_timeout_s=1)
        daemons = {"writer": two.add(), "reader": two.add()}
        stream = writer(objd.connect(daemons["writer"].socket), depth=1)
        steps = reader(objd.connect(daemons["reader"].socket))
        stream.put(0)
        assert next(steps).get() == 0
        daemons[dies].kill()
        with pytest.raises(objd.LostError):
            next(steps) if dies == "writer" else stream.put(1)


def test_a_new_run_takes_the_place_of_one_whose_head_is_lost() -> None:
    with Cluster(net_devices="lo", same_host="off") as two:
        two.add_directory(node_loss_timeout_s=1)
        dying, living = two.add(), two.add()
        stream = writer(dying.store)
        stream.put("old")
        dying.kill()
        wait_until(lambda: b"stream/field/head" in living.run("ls", "--lost", "--partial"))
        steps = reader(living.store)
        write(living.store, ["new"])
        assert read(steps) == [["new"]]


def test_a_lost_piece_fails_its_step_while_another_rank_is_late() -> None:
    with Cluster(net_devices="lo", same_host="off") as two:
        two.add_directory(node_loss_timeout_s=1)
        dying, living = two.add(), two.add()
        ranks = [writer(living.store, rank=0, ranks=2), writer(dying.store, rank=1, ranks=2)]
        steps = reader(living.store)
        ranks[1].put(0)
        dying.kill()
        wait_until(lambda: b"/step/0/1" in living.run("ls", "--lost", "--partial"))
        with pytest.raises(objd.LostError, match="piece of rank 1: the piece was lost"):
            next(steps)


def test_a_reader_that_fails_before_any_writer_leaves_its_place(nodes):
    with pytest.raises(TimeoutError), reader(nodes[1]) as first:
        second = reader(nodes[2])
        first.next(0.05)
    stream = writer(nodes[0], readers=2)
    with nodes[1].stream_reader("field", timeout=1):
        stream.close()
    assert read(second) == [] and count_named(nodes[1], "/after/") == 0


def test_a_slow_copy_drops_no_reader():
    with start("1G") as store:
        with writer(store, depth=8) as stream:
            stream.put(0)
            kill_a_reader(store, 1)
            for _ in range(3):
                stream.put(numpy.zeros(200 * MIB, "u1"))
            steps = reader(store)
        assert [step.number for step in steps] == [0, 1, 2, 3]


@pytest.mark.parametrize("size", [4096, 64 << 10, MIB])
def test_a_deep_stream_goes_through_a_node_that_it_fills(size):
    with start("4M") as store:
        count = min(3000, 100 * MIB // size)
        steps = reader(store)
        writing = Background(lambda: write(store, [bytes(size)] * count, depth=1 << 20))
        time.sleep(1)
        assert sum(time.sleep(0.0002) is None for _ in steps) == count
        assert writing.result() is None
