# SPDX-License-Identifier: Apache-2.0
"""objd:// under fsspec's own suite, the races that it misses, parts, and the hosts by URL."""
import asyncio
import contextlib
import datetime
import errno
import gc
import gzip
import os
import pathlib
import pickle
import random
import re
import signal
import subprocess
import sys

import fsspec
import pandas as pd
import pyarrow as pa
import pyarrow.dataset
import pyarrow.fs
import pyarrow.parquet
import pytest
from fsspec.tests import abstract

import objd
import support
from leftovers import await_parts, parts, scopes
from objd.fsspec import FileSystem
from support import DEADLINE, MIB, Background, private_nodes, wait_until

PART = 1000
SIZES = pytest.mark.parametrize("size", [PART, 3 * PART + 1], ids=["small", "large"])


def files_of(store, **options):
    return FileSystem(store.socket, part_size=PART, **options)


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self, node):
        return FileSystem(node.socket, part_size=3)

    @pytest.fixture
    def fs_path(self):
        return "top"


class TestSuite(abstract.AbstractCopyTests, abstract.AbstractGetTests, abstract.AbstractPutTests,
                abstract.AbstractPipeTests, abstract.AbstractOpenTests, Fixtures):
    pass


@pytest.mark.parametrize("size", [0, 1, PART - 1, PART, PART + 1, 2 * PART, 5 * PART + 7])
def test_any_write_and_any_read_agree_with_bytes(node, size):
    fs, choose = files_of(node), random.Random(size)
    data = choose.randbytes(size)
    with fs.open("f", "wb") as file:
        while file.tell() < size:
            piece = bytearray(data[file.tell():][:choose.choice([0, 1, 300, PART, 2500])])
            assert file.write(piece) == len(piece)
            piece[:] = bytes(len(piece))
    assert len(parts(node)) == (0 if size <= PART else -(-size // PART))
    assert fs.ls("") == [fs.info("objd:///f")] and fs.size("f") == size
    with fs.open("f", block_size=500) as file:
        for _ in range(30):
            start, end = (choose.randint(-size - 2, size + 2) for _ in range(2))
            assert fs.cat_file("f", start, end) == data[start:end]
            start, buffer = abs(start), bytearray(abs(end))
            file.seek(start)
            assert file.read(len(buffer)) == data[start:][:len(buffer)]
            file.seek(start)
            count = file.readinto(buffer)
            assert buffer[:count] == data[start:][:len(buffer)] and file.tell() == start + count
    with fs.open("f", "ab") as file:
        file.write(b"more")
    fs.copy("f", "g")
    fs.rm("f")
    assert fs.cat("g") == data + b"more"
    fs.rm_file("g")
    await_parts(node)
    assert node.list() == []


def test_an_overwrite_leaves_no_gap_and_no_parts(nodes):
    near, far = map(files_of, nodes)
    values = [bytes([number]) * size for number, size in enumerate([10, 3500, 2500, 900])]
    near.pipe_file("d/f", values[0])
    writers = [Background(lambda fs=fs: [fs.pipe_file("d/f", each) for each in values * 15])
               for fs in (near, far)]
    seen = set()
    while any(each.is_alive() for each in writers):
        for fs in (near, far):
            seen.add(fs.cat_file("d/f"))
            assert fs.isfile("d/f") and fs.ls("d", detail=False) == ["d/f"]
    assert [each.result() for each in writers] == [[None] * 60] * 2
    assert 1 < len(seen) and seen <= set(values)
    assert near.cat("d/f") == far.cat("d/f") == values[-1]
    await_parts(nodes[0])


@SIZES
def test_another_node_sees_a_finished_change_at_once(nodes, size):
    near, far = map(files_of, nodes)
    for number in range(40):
        data = bytes([number]) * size
        near.pipe_file(f"d/{number}", data)
        assert far.cat_file(f"d/{number}") == data
        near.mv(f"d/{number}", "d/last")
        assert far.ls("d", detail=False) == ["d/last"] and far.cat_file("d/last") == data
        near, far = far, near


@SIZES
@pytest.mark.parametrize("change", ["overwrite", "remove", "remove and write"])
def test_an_open_file_never_mixes_two_versions(nodes, size, change):
    near, far = map(files_of, nodes)
    near.pipe_file("f", b"a" * size)
    with far.open("f", cache_type="none") as file:
        assert file.read(10) == b"a" * 10
        pickled = pickle.dumps(file)
        assert pickle.loads(pickled).read() == b"a" * (size - 10)
        if "remove" in change:
            near.rm("f")
        if "write" in change:
            near.pipe_file("f", b"b" * size)
        with pytest.raises(OSError) as caught:
            file.read()
        assert caught.value.errno == errno.ESTALE
    with pytest.raises(OSError):
        pickle.loads(pickled)


@SIZES
def test_one_of_two_creations_or_appends_succeeds(nodes, size):
    for mode, error, content in (("xb", "exists", b"a" * size), ("ab", "replaced", b"aa" * size)):
        first, second = (files_of(each).open("f", mode) for each in nodes)
        first.write(b"a" * size)
        second.write(b"b" * size)
        first.close()
        with pytest.raises(OSError, match=error):
            second.close()
        assert files_of(nodes[1]).cat("f") == content and len(scopes(nodes[0])) <= 1


def test_a_rename_moves_only_the_manifest(store):
    fs = FileSystem(store.socket, part_size=MIB)
    data = random.randbytes(20 * MIB)  # the store has no room for two
    fs.pipe({"a/big.tmp": data, "a/sub/small": b"x"})
    before = parts(store)
    fs.pipe_file("a/big", bytes(2 * MIB))
    fs.mv("a/big.tmp", "a/big")
    fs.mkdir("a/empty")
    fs.mv("a", "b")
    await_parts(store, len(before))
    assert fs.find("", withdirs=True) == ["b", "b/big", "b/empty", "b/sub", "b/sub/small"]
    assert parts(store) == before and fs.cat("b/big") == data
    fs.mv("b/big", "objd://b/big")
    fs.mv("b/big", "b/")
    with pytest.raises(OSError, match="into itself"):
        fs.mv("b", "b/sub")
    with pytest.raises(ValueError, match="1024"):
        fs.mv("b/big", "x" * 2000)
    assert fs.cat("b/big") == data
    fs.rm("b", recursive=True)
    await_parts(store)
    assert store.list() == []


@SIZES
def test_a_rename_beside_an_overwrite_of_its_source_loses_neither(nodes, size):
    near, far = map(files_of, nodes)
    old, new = b"a" * size, b"b" * size
    for _ in range(40):
        near.pipe_file("d/source", old)
        rename = Background(lambda: near.mv("d/source", "d/target"))
        far.pipe_file("d/source", new)
        assert rename.result() is None
        assert near.cat("d/*") in ({"d/source": new, "d/target": old}, {"d/target": new})
        near.rm("d", recursive=True)
    await_parts(nodes[0])


@SIZES
def test_a_rename_and_a_replace_keep_replicas_and_metadata(nodes, size, tmp_path):
    plain = files_of(nodes[0])
    files_of(nodes[0], replicas=2).pipe_file("a", bytes(size))
    plain.mv("a", "b")
    plain.pipe_file("b", bytes(size + 1))
    with plain.open("b", "ab") as file:
        file.write(b"more")
    wait_until(lambda: {each.replicas for each in nodes[0].list()} == {2})
    (tmp_path / "f").write_bytes(b"x")
    support.objctl(nodes[0], "put", tmp_path / "f", "--name", "c", "--metadata", "m", "--ttl", "99")
    plain.mv("c", "d")
    assert support.objctl(nodes[1], "get", "name:d", "--metadata") == b"m"
    assert nodes[0].describe("d").ttl <= 99


CHANGES = [lambda fs: fs.pipe_file("a", b"a" * 2 * PART), lambda fs: fs.pipe_file("a", b"n"),
           lambda fs: fs.pipe_file("b", b"b" * 2 * PART), lambda fs: fs.mv("a", "b"),
           lambda fs: fs.mv("b", "a"), lambda fs: fs.rm_file("a")]


def change_files(fs, seed, count):
    choose = random.Random(seed)
    for _ in range(count):
        with contextlib.suppress(FileNotFoundError):
            choose.choice(CHANGES)(fs)


def assert_only_files_have_parts(fs, store):
    found = fs.cat(names) if (names := fs.find("")) else {}
    assert set(found.values()) <= {b"n", b"a" * 2 * PART, b"b" * 2 * PART}
    for name, data in found.items():  # two names may share their parts
        assert fs.cat(name) == data
        fs.rm_file(name)
    wait_until(lambda: store.list() == [])


def test_a_process_that_dies_at_any_moment_leaves_whole_files_and_no_other_parts(node):
    fs = files_of(node, grace=0)
    for seed in range(40):
        if (child := os.fork()) == 0:
            try:
                signal.signal(signal.SIGALRM, signal.SIG_DFL)
                change_files(fs, seed, 3)
                signal.setitimer(signal.ITIMER_REAL, (seed + 1) / 4000)
                change_files(fs, -seed, 10**6)
            finally:
                os._exit(1)
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == -signal.SIGALRM
        wait_until(lambda: not support.status(node)["waiting"]["creates"])
        with contextlib.suppress(FileNotFoundError):  # its last call may still take effect
            assert_only_files_have_parts(fs, node)
    assert_only_files_have_parts(fs, node)


def test_rivals_leave_whole_files_and_no_other_parts(nodes):
    for seed in range(8):
        rivals = [Background(lambda fs=files_of(each), seed=seed + 100 * number:
                             change_files(fs, seed, 25)) for number, each in enumerate(nodes)]
        assert [each.result() for each in rivals] == [None, None]
        assert_only_files_have_parts(files_of(nodes[0]), nodes[0])


def test_a_failed_write_leaves_the_old_file_and_no_parts(store):
    fs = FileSystem(store.socket, part_size=MIB, timeout=0.1)
    fs.pipe_file("f", b"old")
    with pytest.raises(ZeroDivisionError), fs.open("f", "wb") as file:
        file.write(bytes(3 * MIB))
        assert len(parts(store)) == 2 and fs.cat("f") == b"old"
        raise ZeroDivisionError
    with fs.open("f", "wb") as file:
        with pytest.raises(MemoryError):
            file.write(bytes(40 * MIB))
        with pytest.raises(ValueError, match="failed"):
            file.write(b"x")
    with pytest.raises(ZeroDivisionError), fs.transaction:
        fs.pipe_file("f", bytes(3 * MIB))
        raise ZeroDivisionError
    assert fs.cat("f") == b"old" and len(store.list()) == 1
    with fs.transaction:
        fs.pipe_file("f", b"new")
        assert fs.cat("f") == b"old"
    assert fs.cat("f") == b"new"


class Interrupting:
    def __str__(self):
        raise KeyboardInterrupt


def write_half(opened, data, then=KeyboardInterrupt):
    with opened as file:
        file.write(data)
        raise then


FAILED_WRITES = {
    "parquet": lambda fs: pd.DataFrame({"a": [1]}).to_parquet("objd://f", compression="misspelt"),
    "csv": lambda fs: pd.DataFrame({"a": [1, Interrupting()]}).to_csv("objd://f", chunksize=1),
    "url": lambda fs: write_half(fsspec.open("objd://f", "wb"), b"half"),
    "url of text": lambda fs: write_half(fsspec.open("objd://f", "w", "gzip"), "half", ValueError),
    "text": lambda fs: write_half(fs.open("f", "w"), "half" * PART),
    "compressed": lambda fs: write_half(fs.open("f", "wb", compression="gzip"), b"half"),
    "dropped": lambda fs: fs.open("f", "wb").write(b"half" * PART),
    "dropped text": lambda fs: fs.open("f", "a").write("half"),
    "dropped compressed text": lambda fs: fs.open("f", "w", compression="gzip").write("half")}


@pytest.mark.parametrize("write", FAILED_WRITES)
def test_a_write_that_fails_in_a_wrapper_leaves_the_old_file(nodes, monkeypatch, caplog, write):
    monkeypatch.setenv("OBJD_SOCKET", nodes[0].socket)
    fs = files_of(nodes[0])
    fs.pipe_file("f", b"old")
    with contextlib.suppress(Exception, KeyboardInterrupt):
        FAILED_WRITES[write](fs)
    gc.collect()
    assert fs.cat("f") == b"old" and not parts(nodes[0]) and "objd://f" in caplog.text


def test_a_file_that_an_exception_handler_writes_is_stored(store):
    fs = FileSystem(store)
    try:
        raise ValueError
    except ValueError:
        with fs.open("report.gz", "w", compression="infer") as file:
            with contextlib.suppress(KeyError):
                raise KeyError
            file.write("why")
        assert gzip.decompress(fs.cat("report.gz")) == b"why"


def test_options_are_checked(store):
    FileSystem(store=store.socket, use_listings_cache=False, skip_instance_cache=True).touch("f")
    for name in ("replica", "ttl"):
        with pytest.raises(TypeError, match=f"no option '{name}'"):
            FileSystem(store, **{name: 2})
        with pytest.raises(TypeError, match=f"no option '{name}'"):
            FileSystem(socket=store).pipe("g", b"", **{name: 2})
    FileSystem(store).open("f", "wb", of_another_library=True).close()
    assert FileSystem(store).ls("", detail=False) == ["f"]


WRITES = {
    "pipe": lambda fs, _, **options: fs.pipe({"new": b"x"}, **options),
    "write_bytes": lambda fs, _, **options: fs.write_bytes("new", b"x", **options),
    "write_text": lambda fs, _, **options: fs.write_text("new", "x", **options),
    "compressed": lambda fs, _, **options: fs.open("new", "wb", compression="gzip",
                                                   **options).close(),
    "touch": lambda fs, _, **options: fs.touch("new", **options),
    "put": lambda fs, file, **options: fs.put(file, "new/file", **options),
    "cp": lambda fs, _, **options: fs.cp("old", "new", **options),
    "mv": lambda fs, _, **options: fs.mv("old", "new", **options),
    "mkdir": lambda fs, _, **options: fs.mkdir("new", **options)}


@pytest.mark.parametrize("write", WRITES)
def test_a_single_call_takes_options(nodes, write):
    fs = FileSystem(nodes[0])
    fs.pipe("old", b"x")
    WRITES[write](fs, __file__, replicas=2)
    assert {each.replicas for each in nodes[0].list("new")} == {2}
    fs.pipe("later", b"x")
    assert nodes[0].describe("later").replicas == 1


def test_a_call_with_options_joins_the_transaction_and_may_name_another_daemon(nodes):
    fs = FileSystem(nodes[0])
    with fs.transaction:
        fs.pipe("f", b"abc", part_size=2)
        assert not fs.exists("f")
    assert fs.cat("f") == b"abc" and len(parts(nodes[0])) == 2
    with support.start() as other:
        fs.pipe("f", b"other", socket=other.socket)
        assert fs.cat_ranges(["f"], 0, 5, store=other) == [b"other"] and fs.cat("f") == b"abc"
        assert pickle.loads(pickle.dumps(fs.open("f", store=other))).read() == b"other"


def test_options_may_be_text_from_the_environment(nodes, monkeypatch):
    def configured(**texts):
        monkeypatch.setitem(fsspec.config.conf, "objd", {})
        fsspec.config.set_conf_env(fsspec.config.conf, {
            f"FSSPEC_OBJD_{name.upper()}": text for name, text in texts.items()})
        return fsspec.filesystem("objd", socket=nodes[0].socket)

    for text in "no", "0", "False", "off", "yes", "1", "TRUE", "on":
        files = configured(partial=text, durable=text)._files
        assert files.partial == files.durable == (text in ("yes", "1", "TRUE", "on"))
    configured(replicas="2", part_size="2", timeout="None", grace="2.5").pipe("f", b"abc")
    assert nodes[0].describe("f").replicas == 2 and parts(nodes[0])
    for name in "partial", "durable", "replicas", "part_size", "timeout", "grace":
        with pytest.raises(ValueError, match=f"{name} is 'maybe': pass"):
            configured(**{name: "maybe"})


def test_one_name_is_never_a_file_and_a_directory(node):
    fs = files_of(node)
    fs.pipe({"d/f": b"x", "g": b"y"})
    for write in (fs.touch, lambda path: fs.pipe(path, b""), lambda path: fs.cp_file("g", path)):
        with pytest.raises(IsADirectoryError):
            write("d")
        with pytest.raises(NotADirectoryError):
            write("d/f/below/it")
    with pytest.raises(NotADirectoryError):
        fs.mkdir("g/below")
    assert fs.find("") == ["d/f", "g"] and fs.modified("d/f") < fs.modified("g")
    assert abs(datetime.datetime.now(datetime.timezone.utc) - fs.created("g")).seconds < 600


def test_no_call_shows_the_manifest_of_a_file_in_parts(nodes):
    data = random.randbytes(2 * PART + 5)
    files_of(nodes[0]).pipe({"large": data, "small": data[:32]})
    for store in nodes:
        for call in store.get, store.get_buffer, lambda key: store.get_many(["small", key]):
            with pytest.raises(objd.TooLargeError, match="file in parts"):
                call("large")
        assert store.read("large") == data and store.read("small") == data[:32]
        wanted = [("large", 0, 4), ("small", 9, 4), ("large", PART - 2, 4), ("large", -3, None)]
        assert (store.read_ranges(wanted, clip=True)
                == asyncio.run(store.aio.read_ranges(wanted, clip=True))
                == [data[:4], data[9:13], data[PART - 2:PART + 2], data[-3:]])
        with pytest.raises(objd.RangeError):
            store.read_range("large", len(data), 1)
        with pytest.raises(objd.ExistsError):
            store.read_range("large", 0, 1, if_version=1)
        assert [each.size for each in store.lookup(["large", "small"])] == [len(data), 32]
        assert store.describe("large").size == store.list("large")[0].size == len(data)
    for command in ["pin", "--owner", "me"], ["push", "--node", "1"]:
        done = subprocess.run(["objctl", "--socket", nodes[0].socket, command[0], "name:large",
                               *command[1:]], capture_output=True, text=True)
        assert "file in parts" in done.stderr, done.stderr


def test_a_file_of_known_size_is_one_object_up_to_half_of_the_arena(store, tmp_path):
    fs, half = FileSystem(store), support.status(store)["arena"]["capacity_bytes"] // 2
    (tmp_path / "f").write_bytes(bytes(9 * MIB))
    for write in (lambda: fs.pipe_file("f", bytes(9 * MIB)), lambda: fs.put(tmp_path / "f", "f"),
                  lambda: fs.cp("f", "g")):
        write()
        assert not parts(store) and len(store.get_buffer("f")) == 9 * MIB
    fs.rm(["f", "g"])
    fs.pipe_file("f", bytes(half + 1))
    assert parts(store) and fs.size("f") == half + 1


def test_a_close_that_discards_raises_and_a_clean_exit_stores(store):
    fs = FileSystem(store)
    for mode, data in ("wb", b"x"), ("w", "x"):
        file = fs.open("f", mode)
        file.write(data)
        try:
            raise KeyError
        except KeyError:
            with pytest.raises(OSError, match="not written"):
                file.close()
        with pytest.raises(KeyError):  # the cause is not hidden
            write_half(fs.open("f", mode), data, KeyError)
        with pytest.raises(SystemExit):
            write_half(fs.open("f", mode), data, SystemExit(1))
        assert not fs.exists("f")
        with pytest.raises(SystemExit):
            write_half(fs.open(mode, mode), data, SystemExit(0))
        assert fs.cat(mode) == b"x"


def test_a_killed_writer_leaves_its_finished_files_and_no_other_parts(store, monkeypatch):
    source = """
        import sys, objd.fsspec
        fs = objd.fsspec.FileSystem(sys.argv[1], part_size=1000, grace=0)
        fs.pipe({"large": bytes(1500), "small": b"x"})
        file = fs.open("large", "wb")
        print(file.write(bytes(5500)))
        input()
    """
    monkeypatch.setenv("OBJD_SCOPE", "job")
    with support.script(source, store.socket) as writer:
        assert writer.stdout.readline() == "5500\n" and len(parts(store)) == 7
    wait_until(lambda: len(parts(store)) == 2)
    store.scope("job").end()
    assert files_of(store).cat("*") == {"large": bytes(1500), "small": b"x"}


def test_a_missing_part_is_an_error_for_the_writer_and_the_reader(store):
    fs = files_of(store)
    with pytest.raises(objd.LostError), fs.open("f", "wb") as file:
        file.write(bytes(3 * PART))
        store.delete(parts(store).pop())
    assert store.list() == []
    fs.pipe_file("f", bytes(3 * PART))
    store.delete(parts(store).pop())
    with pytest.raises(objd.LostError):
        fs.cat_file("f")


def test_a_large_file_streams_in_bounded_memory():
    source = """
        import sys, objd.fsspec
        def private():
            return int(open("/proc/self/status").read().split("RssAnon:")[1].split()[0]) >> 10
        fs, block = objd.fsspec.FileSystem(sys.argv[1]), bytes(range(256)) * 4096
        before, most = private(), 0
        with fs.open("f", "wb") as file:
            for _ in range(100):
                file.write(block)
                most = max(most, private())
        with fs.open("f") as file:
            for _ in range(100):
                assert file.read(len(block)) == block
                most = max(most, private())
        print(most - before)
    """
    with support.start("128M") as store, support.script(source, store.socket) as process:
        assert int(process.communicate(timeout=4 * DEADLINE)[0]) < 16


def test_directories_and_errors(node):
    fs = files_of(node)
    fs.mkdir("a/empty")
    fs.pipe({"a/b/c": b"", "a/d": bytes(2 * PART)})
    node.put("a/plain", b"of put()")
    assert fs.cat("a/plain") == b"of put()" and fs.ls("a/empty") == []
    for path in ("", "a", "a/b", "a/d", "a/empty", "a/missing"):
        for withdirs in (False, True):
            assert fs.find(path, None, withdirs, True) == fs.find(path, 9, withdirs, True)
    assert fs.du("a") == 2 * PART + 8 and fs.ls("a/d", detail=False) == ["a/d"]
    for call in (fs.ls, fs.info, fs.open, fs.cat_file, fs.rm, fs.rmdir,
                 lambda path: fs.rm(path, recursive=True), lambda path: fs.mv(path, "x")):
        with pytest.raises(FileNotFoundError):
            call("a/missing")
    for call, path in ((fs.mkdir, "a"), (fs.rmdir, "a"), (fs.rm, "a"), (fs.rmdir, "a/d")):
        with pytest.raises(OSError):
            call(path)
    with pytest.raises(ValueError, match="root"):
        fs.rm("objd://", recursive=True)
    fs.rm("a", recursive=True, maxdepth=1)
    wait_until(lambda: [entry.name for entry in node.list()] == ["a/", "a/b/c"])


def test_a_daemon_that_is_gone_is_no_missing_file(tmp_path):
    fs = FileSystem(tmp_path / "no.sock")
    for call in (fs.exists, fs.isdir, fs.isfile, fs.find):
        with pytest.raises(ConnectionError):
            call("f")


def test_no_listing_omits_the_files_of_a_silent_node(tmp_path):
    with private_nodes(dict(node_loss_timeout_s=600), {}) as (first, second):
        fs, patient = files_of(first, timeout=0.1), files_of(first, timeout=None)
        patient.pipe("both/near", b"1")
        files_of(second).pipe({"both/far": b"2", "far/large": bytes(3 * PART)})
        with support.stopped(second):
            wait_until(lambda: not any(each.copies for each in first.list("far/")))
            for call, *arguments in [
                    (fs.find, "both"), (fs.ls, "both"), (fs.glob, "both/*"), (fs.du, "both"),
                    (list, fs.walk("both")), (fs.get, "both", str(tmp_path), True),
                    (fs.mv, "both", "new")]:
                with pytest.raises(objd.UnavailableError, match="silent node"):
                    call(*arguments)
            patient.pipe("both/new", b"3")
            patient.pipe("near/file", b"4")
            assert fs.isdir("far") and not fs.exists("near/other")
            assert fs.glob("near/*") == ["near/file"] and fs.glob("both/ne*r") == ["both/near"]
            assert files_of(first, partial=True).find("both") == ["both/near", "both/new"]
            assert fs.isdir("both") and patient.cat("both/near") == b"1"
            listing = Background(lambda: patient.find("both"))
            listing.wait_until_blocked()
        assert listing.result() == ["both/far", "both/near", "both/new"]
        patient.rm("far", recursive=True)
        wait_until(lambda: not parts(second))


def test_slashes_collapse_unless_a_name_was_stored_with_them(node):
    fs = files_of(node)
    node.put("out//old.csv", b"0")
    fs.pipe_file("out//new.csv", b"1")
    with fs.open("out///sub//file", "wb") as file:
        file.write(b"2")
    assert fs.find("out") == ["out//old.csv", "out/new.csv", "out/sub/file"]
    assert fs.ls("out", detail=False) == ["out//old.csv", "out/new.csv", "out/sub"]
    assert fs.glob("out//s*//f*") == ["out/sub/file"]
    assert [fs.cat(name) for name in ("out//old.csv", "out//new.csv")] == [b"0", b"1"]
    fs.rm("out//sub", recursive=True)
    fs.rm("out//old.csv")
    assert fs.find("out") == ["out/new.csv"]


@pytest.mark.parametrize("pattern", ["d/a*", "d/*/x", "d/**/x", "d/**", "d/a?/*", "*/ab", "d/*/",
                                     "d/[ab]*/*/x", "**/x", "d/z*"])
def test_a_pattern_matches_as_for_local_files(node, pattern, tmp_path):
    fs, local = files_of(node), fsspec.filesystem("file", auto_mkdir=True)
    for name in "d/a", "d/ab", "d/ac/x", "d/ac/e/x", "d/b/x", "d/b/y", "e/ab", "x":
        fs.pipe_file(name, b"")
        local.pipe_file(f"{tmp_path}/{name}", b"")
    assert fs.glob(pattern) == [name.removeprefix(f"{tmp_path}/")
                                for name in local.glob(f"{tmp_path}/{pattern}")]


def test_arrow_sees_times_and_emptied_parents(node):
    system = pa.fs.PyFileSystem(pa.fs.FSSpecHandler(fs := files_of(node)))
    system.create_dir("out/day")
    system.delete_dir_contents("out")
    fs.pipe_file("file", b"x")
    assert fs.isdir("out") and not fs.ls("out")
    assert abs(system.get_file_info("file").mtime - fs.modified("file")).total_seconds() < 1


def test_lost_files_stay_in_listings_and_fail_the_read_of_their_folder(tmp_path):
    with private_nodes(dict(node_loss_timeout_s=3), {}) as (first, second):
        fs = files_of(first)
        fs.pipe("d/near", b"1")
        files_of(second).pipe({"d/far": b"2", "d/gone": b"3", "d/sub/large": bytes(3 * PART),
                               "d/sub/small": b"4"})
        assert len(first.list("d/")) == 5  # the leader has heard of all
        with support.stopped(second):
            wait_until(lambda: not first.list("d/far")[0].copies)
            assert fs.find("d") == ["d/far", "d/gone", "d/near", "d/sub/large", "d/sub/small"]
            assert fs.ls("d", detail=False) == ["d/far", "d/gone", "d/near", "d/sub"]
            assert fs.isdir("d/sub") and fs.exists("d/far") and fs.info("d/far")["lost"]
            with pytest.raises(objd.LostError), fs.open("d/far", "ab") as file:
                file.write(b"more")
            for call, *arguments in [(fs.get, "d", str(tmp_path), True), (fs.cat, "d/sub/l*"),
                                     (fs.copy, "d", "e", True)]:
                with pytest.raises(objd.LostError):
                    call(*arguments)
            fs.pipe("d/far", b"5")
            fs.rm("d/gone")
            fs.rm("d/sub", recursive=True)
            assert fs.cat("d/*") == {"d/far": b"5", "d/near": b"1"}


def test_a_file_with_replicas_survives_its_node():
    with private_nodes({}, {}) as (first, second):
        files_of(second, replicas=2).pipe({"large.tmp": bytes(3 * PART), "small": b"x"})
        files_of(second, replicas=2).mv("large.tmp", "large")
        support.kill(second)
        assert files_of(first).cat(["large", "small"]) == {"large": bytes(3 * PART), "small": b"x"}


def test_pandas_and_arrow_by_url(nodes, monkeypatch):
    near, far = ({"socket": each.socket, "part_size": 4096} for each in nodes)
    frame = pd.DataFrame({"key": [0, 1] * 1000, "value": range(2000)})
    frame.to_parquet("objd://t/frame.parquet", storage_options=near)
    assert pd.read_parquet("objd://t/frame.parquet", storage_options=far).equals(frame)
    frame.to_csv("objd://t/frame.csv.gz", index=False, storage_options=near)
    assert pd.read_csv("objd://t/frame.csv.gz", storage_options=far).equals(frame)

    table = pa.Table.from_pandas(frame)
    pyarrow.dataset.write_dataset(table, "t/set", format="parquet", partitioning=["key"],
                                  filesystem=FileSystem(**near))
    found = pyarrow.dataset.dataset("t/set", filesystem=FileSystem(**far)).to_table()
    assert sorted(found["value"].to_pylist()) == list(range(2000))
    monkeypatch.setenv("OBJD_SOCKET", nodes[1].socket)
    assert pyarrow.parquet.read_table("fsspec+objd://t/frame.parquet").equals(table)


def test_fsspec_finds_the_protocol_without_an_import(store):
    source = "import fsspec, sys; fsspec.filesystem('objd', socket=sys.argv[1]).pipe('f', b'x')"
    subprocess.run([sys.executable, "-c", source, store.socket], check=True, timeout=DEADLINE)
    assert store.get("f") == b"x"


def test_the_code_of_the_guide_runs():
    guide = (pathlib.Path(__file__).resolve().parents[3] / "docs/guide/files.md").read_text()
    blocks = re.findall(r"^```python\n(.*?)^```$", guide, re.DOTALL | re.MULTILINE)
    assert blocks
    subprocess.run([sys.executable, "-c", "\n".join(blocks)], check=True, timeout=240)


def test_a_small_file_is_read_without_its_description(nodes, monkeypatch):
    writer, reader = map(files_of, nodes)
    with nodes[0].create("unsealed", 5), pytest.raises(FileNotFoundError):
        reader.cat_file("unsealed")
    writer.pipe_file("small", b"abcdef")
    monkeypatch.setattr("objd._files._PROBE_SECONDS", DEADLINE)
    monkeypatch.delattr("objd._core.FileItem")
    assert (reader.cat_file("small"), reader.cat_file("small", -4, -1)) == (b"abcdef", b"cde")


@SIZES
def test_a_failed_read_leaves_nothing_that_upsets_the_garbage_collector(node, size, monkeypatch):
    complaints, fs = [], files_of(node)
    monkeypatch.setattr(sys, "unraisablehook", complaints.append)
    fs.pipe_file("table", bytes(size))
    with fs.open("table") as file, pytest.raises(OSError, match=f"Errno {errno.ESTALE}"):
        fs.pipe_file("table", bytes(size))
        file.read()
    gc.collect()
    assert not complaints
