# SPDX-License-Identifier: Apache-2.0
"""`objctl put` and `get` of folders, in exchange with objd:// and against real daemons."""
import json
import os
import pathlib
import signal
import subprocess

import pytest

import objd
import support
from leftovers import parts, scopes
from objd.fsspec import FileSystem
from support import MIB, objctl, private_nodes, wait_until
from support.trees import read, write

# None stands for an empty folder.
MODEL = {"config.json": b"{}", "empty": b"", "a/b/weights": os.urandom(3001), "a/void": None,
         **{name: name.encode() for name in ("-", ".hidden", "..x", " é #\t\n\\", "n" * 255)}}


@pytest.fixture(autouse=True)
def in_scratch(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def files_of(store):
    return FileSystem(store.socket, part_size=1000)


def names(store):
    return [entry.name for entry in store.list()]


def refusal(store, *arguments):
    with pytest.raises(subprocess.CalledProcessError) as failed:
        objctl(store, *arguments, stderr=subprocess.PIPE)
    assert failed.value.returncode == 1
    return failed.value.stderr.decode()


def test_fsspec_reads_what_objctl_has_put_on_another_node(nodes):
    assert objctl(nodes[0], "put", write("m", MODEL) + "/") == b"name:m/\n"
    files = files_of(nodes[1])
    assert {name[2:]: files.cat_file(name) for name in files.find("m")} | {"a/void": None} == MODEL
    assert files.isdir("m/a/void")


@pytest.mark.parametrize("how", [["name:m"], ["name:m/", "--sync"], ["--name", "objd://m"],
                                 ["name:m", "--timeout", "-1"], ["name:m", "--if-exists"]])
def test_objctl_gets_what_fsspec_has_put_on_another_node(nodes, how):
    files = files_of(nodes[0])
    files.put(write("m", MODEL), "m", recursive=True)
    files.pipe_file("m2/other", b"")
    assert parts(nodes[0])
    objctl(nodes[1], "get", *how, "new/out/")
    assert read("new/out") == MODEL and os.listdir("new") == ["out"]
    assert objctl(nodes[1], "get", "name:m/a/b/weights") == MODEL["a/b/weights"]


@pytest.mark.parametrize("tree", [{".": None}, {os.fsdecode(b"\xff"): b"1"}], ids=["void", "latin"])
def test_a_folder_comes_back_with_its_figures(node, tree):
    put = json.loads(objctl(node, "put", write("m", tree), "--name", "/x/y/", "--json"))
    got = json.loads(objctl(node, "get", "name:x/y", "out", "--json"))
    assert read("out") == tree and put["name"] == got["name"] == "x/y/"
    assert put["files"] == got["files"] == put["data_bytes"] == got["bytes"] == ("." not in tree)
    assert "it is a folder" in refusal(node, "get", "name:x/y")


def test_each_file_has_the_options(nodes):
    objctl(nodes[0], "put", write("m", MODEL), "--replicas", "2", "--scope", "job", "--ttl", "900",
           "--metadata", "about")
    assert {(each.scope, each.replicas) for each in nodes[1].list("m/", cluster=False)} \
        == {("job", 2)}
    assert objctl(nodes[1], "get", "name:m/empty", "--metadata") == b"about"
    assert "--name" in refusal(nodes[0], "put", "m", "--id", "0" * 32)
    assert "no version" in refusal(nodes[0], "put", "m", "--if-version", "1")


def test_a_put_follows_links_to_files_and_stores_the_others(store):
    write(".", {"blobs/1": b"1", "m": None})
    os.mkfifo("fifo")
    links = {"folder": "../blobs", "loop": ".", "self": "self", "gone": "/gone", "pipe": "../fifo"}
    for name, target in (links | {"file": "../blobs/1"}).items():
        os.symlink(target, f"m/{name}")
    objctl(store, "put", "m")
    for _ in range(2):
        objctl(store, "get", "name:m", "out")
        assert {name: os.readlink(f"out/{name}") for name in links} == links
        assert not os.path.islink("out/file") and pathlib.Path("out/file").read_bytes() == b"1"
    assert files_of(store).info("m/folder")["islink"]


def test_a_pipe_stops_a_put(store):
    os.mkfifo(write("m", MODEL) + "/z")
    told = refusal(store, "put", "m")
    assert "m/z" in told and "pipe" in told and not names(store)


def test_no_copy_is_more_public_than_its_original(store):
    write("m", {"open": b"", "token": b"", "run": b"", "fixed": b"", "private/open": b""})
    for name, mode in {".": 0o755, "open": 0o666, "token": 0o600, "run": 0o755, "fixed": 0o444,
                       "private/open": 0o644, "private": 0o700}.items():
        os.chmod(f"m/{name}", mode)
    objctl(store, "put", "m")
    objctl(store, "put", "m/token", "--name", "single")
    os.chmod(write("old", {"token": b""}) + "/token", 0o644)
    for target in "new", "old", "old":
        objctl(store, "get", "name:m", target, umask=0o022)
        objctl(store, "get", "name:single", "single", umask=0o022)
        assert [os.stat(f"{target}/{name}").st_mode & 0o777
                for name in ("open", "token", "run", "fixed", "private/open", "../single")] \
            == [0o644, 0o600, 0o755, 0o444, 0o600, 0o600]


def test_a_get_refuses_deletes_or_keeps_the_other_files_of_its_target(store):
    objctl(store, "put", write("m", stored := {"a": b"a", "d/b": b"b"}))
    write("out", old := {"a": b"old", "d/mine": b"mine", "e/f": b"f"})
    assert "--merge" in refusal(store, "get", "name:m", "out") and read("out") == old
    objctl(store, "get", "name:m", "out", "--merge")
    assert read("out") == old | stored
    objctl(store, "get", "name:m", "out", "--delete")
    assert read("out") == stored
    write("crossed", {"a/x": b"x", "d": b"file"})
    assert "in the way" in refusal(store, "get", "name:m", "crossed", "--merge")
    objctl(store, "get", "name:m", "crossed", "--delete")
    assert read("crossed") == stored


def test_delete_refuses_a_source_without_files(store):
    objctl(store, "put", write("m", {"a": b"a"}))
    told = refusal(store, "put", write("void", {"lost+found": None}), "--name", "m", "--delete")
    assert "rm --prefix" in told and names(store) == ["m/a"]


def test_a_second_put_needs_replace_and_frees_old_parts(node):
    files = files_of(node)
    files.pipe({"m/w": bytes(3000), "m/old": b"old", "single": bytes(3000)})
    assert "--replace" in refusal(node, "put", write("m", {"a": b"a", "w": b"w"}))
    assert not files.exists("m/a")
    assert b"name:m/old" in objctl(node, "put", "m", "--replace", stderr=subprocess.STDOUT)
    objctl(node, "put", "m/w", "--name", "single", "--replace")
    wait_until(lambda: names(node) == ["m/a", "m/old", "m/w", "single"] and not scopes(node))
    objctl(node, "get", "name:m", write("out", {"w": b"stale", "mine": b"mine"}), "--merge")
    assert read("out") == {"a": b"a", "w": b"w", "old": b"old", "mine": b"mine"}


@pytest.mark.parametrize("name", ["m", "m/a", "m/empty/below"])
def test_a_put_gives_no_name_to_both_a_file_and_a_folder(store, name):
    store.put(name, b"")
    assert "a file" in refusal(store, "put", write("m", MODEL), "--replace")
    assert names(store) == [name]


def test_a_file_may_be_larger_than_the_node(tmp_path):
    tree = {"w": os.urandom(40 * MIB + 1)}
    with support.start(spill_directory=str(tmp_path / write("spill", {".": None}))) as store:
        assert "in parts" in refusal(store, "put", write("m", tree), "--ttl", "900")
        objctl(store, "put", "m")
        objctl(store, "put", "m", "--replace", "--durable")
        [scope] = [each for each in json.loads(objctl(store, "scopes", "--json"))["scopes"]
                   if each["objects"]]
        objctl(store, "get", "name:m", "out")
        assert scope["lasting"] and read("out") == tree == {"w": files_of(store).cat_file("m/w")}
        assert objctl(store, "rm", "--prefix", "m/") == b"deleted 1 object\n"
        wait_until(lambda: not names(store))


@pytest.mark.parametrize("sizes", [(12, 12, 12), (17, 20)], ids=["objects", "parts"])
def test_a_put_without_room_leaves_nothing(store, sizes):
    write("m", {str(number): bytes(size * MIB) for number, size in enumerate(sizes)})
    assert "OBJ_ENOMEM" in refusal(store, "put", "m", "--timeout", "500", "--json")
    wait_until(lambda: not names(store))


def test_an_interrupted_put_leaves_nothing(store):
    write("m", {"a": b"a", "w": bytes(40 * MIB)})
    with subprocess.Popen(["objctl", "--socket", store.socket, "put", "m"]) as put:
        wait_until(lambda: parts(store) or put.poll())
        put.terminate()
    assert put.returncode == -signal.SIGTERM
    wait_until(lambda: not names(store))


@pytest.mark.parametrize("name", ["../x", "b/../../x", "..", "../", "./x", "{}/x", "a/x", "a/"])
def test_a_name_that_is_no_path_in_the_folder_stops_a_get(store, name, tmp_path):
    store.put("m/a", b"")
    store.put("m/" + name.format(tmp_path), b"")
    assert "rename or remove" in refusal(store, "get", "name:m", "out")
    assert not os.listdir()


@pytest.mark.parametrize("link, target", [("a", "../other"), ("empty", "../other/file"),
                                          ("empty", "../other/new")])
def test_a_get_follows_no_link_in_the_target(store, link, target):
    objctl(store, "put", write("m", MODEL))
    write(".", {"other/file": b"mine", "out": None})
    os.symlink(target, f"out/{link}")
    if link == "a":
        assert "symbolic link" in refusal(store, "get", "name:m", "out", "--merge")
    objctl(store, "get", "name:m", "out", *["--delete"] * (link == "a"))
    assert read("other") == {"file": b"mine"} and read("out") == MODEL


def test_a_failed_get_leaves_its_target_unchanged(store):
    files_of(store).pipe({"m/a": b"a", "m/w": bytes(3000)})
    store.delete(objd.Id.from_name(store.describe("m/w").scope + "/2"))
    for target in "new", write("old", {"w": b"old"}):
        assert "a part of file" in refusal(store, "get", "name:m", target)
    assert read(".") == {"old/w": b"old"}


def test_a_folder_that_lies_wholly_on_a_silent_node_is_not_taken_for_absent():
    with private_nodes({"node_loss_timeout_s": 600}, {}) as (first, second):
        files_of(second).pipe_file("m/a", b"a")

        def start_get(*arguments):
            return support.Background(lambda: objctl(first, "get", *arguments))
        with support.stopped(second):
            wait_until(lambda: support.status(first)["cluster"]["missing_objects"])
            folders = [start_get("name:m/", "one"), start_get("name:m", "two", "--timeout", "-1")]
            late = start_get("name:late", "late", "--timeout", "-1")
            for name in "name:m", "name:m/":
                told = refusal(first, "get", name, "--timeout", "600", "out", "--json")
                assert "OBJ_EUNAVAILABLE" in told and "a silent node has" in told
            first.put("late", b"late")
            late.result()
        for each in folders:
            each.result()
        assert read(".") == {"one/a": b"a", "two/a": b"a", "late": b"late"}


def test_the_wait_for_a_folder_ends_when_the_leader_dies():
    with private_nodes({"node_loss_timeout_s": 600}, {}, {}) as (leader, holder, reader):
        files_of(holder).pipe_file("m/a", b"a")
        support.kill(holder)
        wait_until(lambda: support.status(reader)["cluster"]["missing_objects"])
        get = support.Background(lambda: refusal(reader, "get", "name:m/", "out", "--timeout=-1"))
        assert "silent node" in refusal(reader, "get", "name:m/", "out", "--timeout", "600")
        support.kill(leader)
        assert "directory" in get.result()
        assert "directory" in refusal(reader, "get", "name:m/", "out", "--timeout=-1")


def test_a_get_does_not_leave_out_the_file_of_a_dead_node():
    with private_nodes({"node_loss_timeout_s": 2}, {}) as (first, second):
        files_of(first).pipe_file("m/a", b"a")
        files_of(second).pipe_file("m/b", b"b")
        wait_until(lambda: (support.status(first)["cluster"]["leader_figures"] or {})
                   .get("nodes_alive") == 2)
        support.kill(second)

        def is_lost():
            told = refusal(first, "get", "name:m", "out", "--timeout", "500")
            assert not os.listdir()
            return "name:m/b was lost" in told
        wait_until(is_lost)
        first.delete("m/b")
        objctl(first, "get", "name:m", "out")
        assert read("out") == {"a": b"a"}
