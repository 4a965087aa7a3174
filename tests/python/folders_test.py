# SPDX-License-Identifier: Apache-2.0
"""A part of a folder never looks like the whole: objctl and listings, against real daemons.

hosts/folders_test.py has the exchange with objd://.
"""
import contextlib
import json
import os
import signal
import subprocess

import pytest

import objd
import support
from objd._files import Files
from support import MIB, Cluster, wait_until
from support.trees import read, write

SMALL = {f"f{number}": bytes([number]) * 100 for number in range(6)}
# A node of 16 MiB without storage takes only a part of it.
LARGE = {f"f{number:02}": bytes([number]) * MIB for number in range(24)}


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Cluster(transport=support.TRANSPORT, net_devices="lo", node_loss_timeout_s=2, poll_us=0,
                 pool="off") as daemons:
        daemons.reserve_directories()
        yield daemons


def add(cluster, *sizes, **settings):
    return [cluster.add(object_store_memory=size, ready_by="nodes", **settings) for size in sizes]


def call(node, *words):
    return subprocess.run([*node.objctl, *words], text=True, capture_output=True,
                          timeout=4 * support.DEADLINE)


def put(node, tree, name, *options):
    done = call(node, "put", write(f"put-{os.urandom(4).hex()}", tree), "--name", name, *options)
    assert done.returncode == 0, done.stderr
    return done


def get(node, name, *options):
    """Returns the folder, or the text of the error."""
    target = f"get-{os.urandom(4).hex()}"
    done = call(node, "--timeout", "700", "get", f"name:{name}", target, *options)
    assert os.path.exists(target) == (done.returncode == 0)
    return read(target) if done.returncode == 0 else done.stderr


def names(node):
    return [entry.name for entry in node.store.list()]


@contextlib.contextmanager
def stuck_put(node, name, *options, tree=LARGE):
    """Yields a put that waits for room."""
    source = write(f"put-{os.urandom(4).hex()}", tree)
    command = [*node.objctl, "--timeout", "60000", "put", source, "--name", name]
    with subprocess.Popen([*command, *options]) as process:
        try:
            wait_until(lambda: node.status()["waiting"]["creates"])
            yield process
        finally:
            process.kill()


def crash(node):
    node.kill()
    node.start()
    wait_until(lambda: node.works("ls", "--partial"))


def test_an_unfinished_put_blocks_readers_until_another_covers_it(cluster):
    writer, reader = add(cluster, "16M", "64M")
    put(reader, SMALL, "top/other")
    with stuck_put(writer, "top/m"):
        assert "has not finished" in get(reader, "top/m/")
    told = get(reader, "top/m")
    assert "--delete" in told and "--partial" in told
    assert "top/m/ has not finished" in get(reader, "top/")
    assert get(reader, "top/other/") == SMALL
    assert 0 < len(get(reader, "top/m/", "--partial")) < len(LARGE)
    folders = Files(reader.store, timeout=0.3)
    with pytest.raises(objd.UnavailableError, match="--delete"):
        folders.entries("top/m/")
    assert len(folders.entries("top/other/")) == len(SMALL)

    put(reader, {"f00": b"new"}, "top/m", "--replace")
    assert "pass --replace" in call(reader, "put", write("again", LARGE), "--name", "top/m").stderr
    assert "has not finished" in get(reader, "top/m/")
    put(reader, LARGE, "top/m", "--replace")
    assert get(reader, "top/m/") == LARGE and len(names(reader)) == len(LARGE) + len(SMALL)


def test_a_mark_above_a_folder_blocks_its_readers_and_its_removal(cluster):
    writer, reader = add(cluster, "16M", "64M")
    put(reader, SMALL, "top/other")
    with stuck_put(writer, "top", tree=LARGE | {"a/x": b"x", "a/y/z": b"z"}):
        pass
    for name in "top/a/y/", "top/other/", "top/absent":
        assert "top/ has not finished" in get(reader, name)
    with pytest.raises(objd.UnavailableError, match="top/ has not finished"):
        Files(reader.store, timeout=0.3).find("top/absent")
    assert "'top/' has not" in call(reader, "--timeout", "300", "rm", "--prefix", "top/a/").stderr
    put(reader, SMALL, "top", "--delete")
    assert get(reader, "top/") == SMALL and len(names(reader)) == len(SMALL)


def test_a_failing_put_removes_only_its_own_versions(cluster):
    small, large = add(cluster, "16M", "64M")
    with stuck_put(small, "m") as first:
        support.stop(first.pid)
        put(large, LARGE, "m", "--replace")
        first.terminate()
        first.send_signal(signal.SIGCONT)
        first.wait()
    assert get(large, "m/") == LARGE


def test_a_failing_put_keeps_its_mark_only_beside_a_file_that_it_has_replaced(cluster):
    [node] = add(cluster, "16M")
    for old, is_whole in ({"other": b"old"}, True), ({"f00": b"old"}, False):
        put(node, old, "m", "--delete")
        with stuck_put(node, "m", "--replace") as failing:
            failing.terminate()
            failing.wait()
        got = get(node, "m/")
        assert got == old if is_whole else "has not finished" in got


def test_a_put_fails_if_its_folder_is_replaced_meanwhile(cluster):
    small, large = add(cluster, "16M", "64M")
    with stuck_put(small, "m", tree={f"f{n:02}": bytes(MIB) for n in range(64)}) as first:
        put(large, SMALL, "m", "--delete")  # which makes room for the first
        assert first.wait(support.DEADLINE) == 1
    assert get(large, "m/") == SMALL


@pytest.mark.parametrize("size", [250 << 10, MIB, 9 * MIB])
def test_a_put_adds_no_file_to_the_folder_that_has_replaced_it(cluster, size):
    """The last file goes in a batch, alone, or in parts. A waiting get sees it however briefly."""
    small, large = add(cluster, "16M", "64M")
    small.store.put("filler", bytes(small.status()["arena"]["free_bytes"] - (200 << 10)))
    with stuck_put(small, "m", tree={"a": b"a", "b": bytes(size)}) as first:
        wait_until(lambda: "m/a" in names(large) and small.status()["waiting"]["creates"])
        put(large, SMALL, "m", "--delete")
        late = support.Background(lambda: small.store.get("m/b", 3))
        small.store.delete("filler")
        assert first.wait(support.DEADLINE) == 1
    assert isinstance(late.result(), objd.TimedOutError)
    assert get(large, "m/") == SMALL


def test_delete_ends_an_earlier_put_and_takes_its_files(cluster):
    nodes = add(cluster, "32M", "32M")
    for number, node in enumerate(nodes):
        node.store.put(f"filler{number}", bytes(16 * MIB))
    other = {f"g{name}": data for name, data in LARGE.items()}
    with (stuck_put(nodes[0], "m") as first,
          stuck_put(nodes[1], "m", "--delete", tree=other) as last):
        for number, (process, status) in enumerate([(first, 1), (last, 0)]):
            nodes[0].store.delete(f"filler{number}")
            assert process.wait(support.DEADLINE) == status
    assert names(nodes[0]) == [f"m/{name}" for name in other]


def test_the_mark_of_delete_covers_the_folders_that_it_will_remove(cluster):
    [node] = add(cluster, "16M")
    put(node, SMALL, "m/old")
    with stuck_put(node, "m", "--delete"):
        assert "has not finished" in get(node, "m/old/")


def test_delete_leaves_what_was_put_and_replace_warns(cluster):
    [node] = add(cluster, "32M")
    put(node, {"a": b"a", "dir/b": b"b", "void": None, "w": bytes(17 * MIB)}, "m")
    done = put(node, {"a": b"new"}, "m", "--replace", "--json")
    assert "name:m/dir/b" in json.loads(done.stderr)["warning"]
    assert json.loads(done.stdout)["other_files"] == 2
    put(node, {"a/x": b"x", "dir": b"file"}, "m", "--delete")
    assert get(node, "m") == {"a/x": b"x", "dir": b"file"}
    wait_until(lambda: names(node) == ["m/a/x", "m/dir"])


@pytest.mark.parametrize("name", ["name:m/", "name:m"])
def test_a_get_with_a_timeout_awaits_a_folder(cluster, name):
    writer, reader = add(cluster, "16M", "16M")
    with subprocess.Popen([*reader.objctl, "--timeout", "60000", "get", name, "out"]) as waiting:
        with pytest.raises(subprocess.TimeoutExpired):
            waiting.wait(0.5)
        put(writer, SMALL, "m")
    assert waiting.returncode == 0 and read("out") == SMALL


@pytest.mark.parametrize("name", ["m", "m/file"])
def test_a_get_with_a_timeout_goes_on_waiting_after_a_restart_of_the_directory(cluster, name):
    first, reader = add(cluster, "16M", "16M")
    with subprocess.Popen([*reader.objctl, "--timeout", "60000", "get", "name:m", "o"]) as waiting:
        for step in first.kill, first.start:
            with pytest.raises(subprocess.TimeoutExpired):
                waiting.wait(3)
            step()
        first.store.put(name, b"1")
        assert waiting.wait(20) == 0


def test_a_listing_shows_silent_files_and_a_removal_takes_them(cluster):
    first, second = add(cluster, "16M", "16M", node_loss_timeout_s=25)
    put(first, SMALL, "here")
    put(second, SMALL, "there")
    with support.stopped(second.store):
        wait_until(lambda: first.cluster()["missing_objects"])
        assert len(first.store.list("here/")) == len(SMALL)
        assert get(first, "here/") == SMALL
        assert [each.state for each in first.store.list("there/")] \
            == ["missing"] * len(SMALL)
        assert "silent node" in call(first, "ls", "--prefix", "there/").stderr
        assert "silent node" in get(first, "there")
        assert first.store.delete_prefix("there/") == len(SMALL)
    wait_until(lambda: not second.store.list("there/", cluster=False))


def test_a_crash_of_the_first_node_fails_only_the_folders_that_may_lack_files(cluster):
    first, second = add(cluster, "16M", "16M", has_storage=True)
    put(second, SMALL, "other")
    for name, *options in ["m/plain"], ["m/twice", "--replicas", "2"], ["m/durable", "--durable"]:
        put(second, SMALL, name, *options)
        put(first, {"more": b"1"}, name, "--replace", *options)
    first.restart()
    wait_until(lambda: get(second, "m/plain/") == SMALL | {"more": b"1"})
    crash(first)
    told = get(second, "m/plain/")
    assert "may have lost files" in told and "--partial" in told
    with pytest.raises(objd.LostError, match="partial"):
        Files(second.store).entries("m/plain/")
    assert get(second, "m/plain/", "--partial") == get(second, "other/") == SMALL
    assert get(second, "m/twice/") == get(second, "m/durable/") == SMALL | {"more": b"1"}
    wait_until(lambda: "m/plain/ may lack files" in call(second, "doctor").stdout)
    put(first, SMALL, "m/new")
    assert get(second, "m/new/") == SMALL
    assert call(second, "forget", "--gaps").returncode == 0
    assert get(second, "m/plain/") == SMALL


def test_a_node_that_is_alone_has_a_gap_only_after_a_crash(cluster):
    node = cluster.prepare(has_storage=True).start()
    put(node, SMALL, "m")
    put(node, SMALL, "durable", "--durable")
    node.restart()
    node.stop()
    node.start()
    assert get(node, "m/") == SMALL
    put(node, {"more": b"1"}, "m", "--replace")
    crash(node)
    assert "--partial" in get(node, "m/") and "may lack files" in call(node, "doctor").stdout
    put(node, SMALL, "new")
    assert get(node, "new/") == get(node, "durable/") == SMALL
    assert call(node, "forget", "--gaps").returncode == 0
    assert get(node, "m/") == SMALL


@pytest.mark.parametrize("has_storage", [False, True])
def test_a_stop_of_the_first_node_is_a_gap_only_if_it_loses_files(cluster, has_storage):
    first, second = add(cluster, "16M", "16M", has_storage=has_storage)
    put(second, SMALL, "m")
    put(first, {"more": b"1"}, "m", "--replace")
    first.stop()
    first.start()
    wait_until(lambda: second.works("ls", "--partial"))
    if has_storage:
        first.restart()  # before any object is in its memory
        wait_until(lambda: get(second, "m/") == SMALL | {"more": b"1"})
    else:
        assert "--partial" in get(second, "m/")


@pytest.mark.parametrize("command", ["rm", "put", "python"])
def test_a_lost_folder_can_be_removed_with_its_parts(cluster, command):
    first, second = add(cluster, "16M", "16M")
    put(second, {"a": b"a", "w": bytes(9 * MIB)}, "m")
    crash(second)
    wait_until(lambda: "was lost" in get(first, "m/"))
    if command == "rm":
        assert call(first, "rm", "--prefix", "m/").stdout == "deleted 2 objects\n"
    elif command == "python":
        assert Files(first.store).remove_all("m/") == 2
    put(first, SMALL, "m", *["--delete"] * (command == "put"))
    assert get(first, "m/") == SMALL
    wait_until(lambda: not first.cluster()["lost_objects"])


def test_nodes_pass_a_folder_on_through_free_memory_only(cluster):
    holder, roomy, tight = add(cluster, "32M", "32M", "16M")
    tree = {"w": os.urandom(14 * MIB)}
    put(holder, tree, "m")
    assert get(roomy, "m/") == get(tight, "m/") == tree
    assert roomy.store.list("m/", cluster=False) and not tight.store.list("m/", cluster=False)


def test_the_ranks_of_a_host_get_one_folder_into_one_new_place(cluster):
    [node] = add(cluster, "32M")
    tree = {f"{number % 9}/{number}": bytes(20_000) for number in range(600)}
    put(node, tree, "m")
    gets = [subprocess.Popen([*node.objctl, "get", "name:m/", "new/out"]) for _ in range(4)]
    assert [each.wait() for each in gets] == [0] * 4
    assert read("new/out") == tree and os.listdir("new") == ["out"]


def test_a_large_script_keeps_its_bit_and_gives_ranges(cluster):
    [node] = add(cluster, "16M")
    tree = {"plain": b"x", "run": b"#!/bin/sh\n", "large": os.urandom(9 * MIB)}
    write("m", tree)
    for name in "run", "large":
        os.chmod(f"m/{name}", 0o755)
    assert call(node, "put", "m").returncode == call(node, "get", "name:m", "out").returncode == 0
    assert {name for name in tree if os.access(f"out/{name}", os.X_OK)} == {"run", "large"}
    ranges = "--range", "0:8", "--range", f"{2 * MIB - 4}:8", "--range", f"{9 * MIB - 2}:"
    data = tree["large"]
    assert node.run("get", "name:m/large", *ranges, "-") == (
        data[:8] + data[2 * MIB - 4:2 * MIB + 4] + data[-2:])


@pytest.mark.parametrize("words", [["name:a/b/"], ["name:/a/b/"], ["--prefix", "/a/b/"],
                                   ["--prefix", "objd://a/b"], ["--prefix", "a//b/"]])
def test_a_removal_that_misses_its_folder_says_so(cluster, words):
    [node] = add(cluster, "16M")
    put(node, SMALL, "a//b")
    node.store.put("a/b/", b"")  # as mkdir of objd:// does
    done = call(node, "rm", *words)
    node.store.delete("a/b/")
    assert done.returncode == 1 and "rm --prefix a/b/" in done.stderr
    done = call(node, "rm", "name:a/b")
    assert done.returncode == 0 and "rm --prefix a/b/" in done.stderr
    assert call(node, "rm", "--prefix", "a/b/").stdout == f"deleted {len(SMALL)} objects\n"
    assert not names(node) and call(node, "rm", *words).returncode == 0


def test_a_put_prints_no_control_character_of_a_name(cluster):
    [node] = add(cluster, "16M")
    assert put(node, SMALL, "a\x1b[2J\nb").stdout == "$'name:a\\x1b[2J\\nb/'\n"
    assert put(node, SMALL, "it's plain").stdout == "name:it's plain/\n"


def test_a_removal_without_a_slash_marks_its_folder(cluster):
    [node] = add(cluster, "16M")
    put(node, SMALL, "m")
    before = node.status()["counters"]["puts"]
    assert call(node, "rm", "--prefix", "m").stdout == f"deleted {len(SMALL)} objects\n"
    assert node.status()["counters"]["puts"] == before + 1 and not names(node)


def test_a_killed_removal_leaves_no_folder_that_looks_whole(cluster):
    [node] = add(cluster, "16M")
    node.store.put_many({f"m/{number}": b"" for number in range(600)})
    assert objd._core.Pages(node.store, "m/", None, None, True, False).delete_next() < 600
    assert "has not finished" in get(node, "m/")
    assert Files(node.store).remove_all("m/") and not names(node)


def test_a_removal_that_loses_its_mark_waits_and_goes_on(cluster):
    [node] = add(cluster, "16M")
    node.store.put_many({f"m/{number}": b"" for number in range(900)})
    first, second = (objd._core.Pages(node.store, "m/", None, None, True, False) for _ in range(2))
    first.delete_next()
    second.delete_next()
    for _ in range(2):
        with pytest.raises(objd.UnavailableError, match="taken"):
            first.delete_next()
    for pages in second, first:
        node.store.put("m/!", b"")
        while not pages.done:
            pages.delete_next()
        assert names(node) == ["m/!"] * (pages is second)
        node.store.delete("m/!")


@pytest.mark.parametrize("how", ["full", "drained"])
def test_a_node_that_takes_no_put_still_removes_a_folder(cluster, how):
    node, _ = add(cluster, "16M", "64M")
    put(node, SMALL, "m")
    with contextlib.ExitStack() as stack:
        if how == "full":
            stack.enter_context(stuck_put(node, "other"))
        else:
            node.run("drain")
        before = node.status()["counters"]["puts"]
        assert call(node, "rm", "--prefix", "m/").stdout == f"deleted {len(SMALL)} objects\n"
        assert node.status()["counters"]["puts"] == before + 1


@pytest.mark.parametrize("change", ["f00", "new", "f23"])
def test_a_put_fails_if_its_source_changes(cluster, change):
    [node] = add(cluster, "32M")
    node.store.put("filler", bytes(20 * MIB))
    with stuck_put(node, "m") as process:
        write(process.args[-3], {change: b"other"})
        node.store.delete("filler")
        assert process.wait(support.DEADLINE) == 1
    assert not names(node)


def test_the_mark_of_a_jobs_put_ends_with_the_job_only_in_an_empty_folder(cluster):
    [node] = add(cluster, "16M")
    put(node, {"f00": b"old", "other": b"old"}, "used")
    for name in "used", "empty":
        with stuck_put(node, name, "--replace", "--scope", "job"):
            pass
        node.run("scope", "end", "job")
    assert "has not finished" in get(node, "used/") and not node.store.list("empty/")


def test_advice_quotes_the_name_of_a_folder(cluster):
    [node] = add(cluster, "16M")
    put(node, SMALL, "R&D; it's")
    assert "--prefix 'R&D; it'\\''s/'`" in call(node, "rm", "name:R&D; it's/").stderr


def test_a_folder_that_is_too_deep_is_refused(cluster):
    [node] = add(cluster, "16M")
    subprocess.run(["mkdir", "-p", "deep" + "/d" * 600], check=True)
    assert "1024 bytes" in call(node, "put", "deep").stderr and not names(node)


def test_a_job_stores_a_file_above_its_arena_only_in_its_own_store(cluster, tmp_path):
    [node] = add(cluster, "16M", has_storage=True)
    tree = {"w": os.urandom(20 * MIB)}
    write("m", tree)
    job = ["objrun", "--memory", "16M", "--spill", tmp_path, "--rendezvous", tmp_path, "--set",
           "local_fs_capacity_threshold=1"]
    subprocess.run([*job, "sh", "-c", "objctl put m && objctl get name:m out"], check=True)
    assert read("out") == tree
    other = subprocess.run([*job, *node.objctl, "put", "m"], text=True, capture_output=True)
    assert "in parts" in other.stderr and not names(node)


def test_a_listing_lacks_the_objects_of_a_scope_whose_end_has_returned(cluster):
    _, node = add(cluster, "16M", "16M")
    for number in range(20):
        with node.store.scope(f"job-{number}") as scope:
            scope.put_many({f"job/{each}": b"" for each in range(20)})
            scope.put(objd.Id.random(), b"")
            scope.end()
        assert not names(node)
