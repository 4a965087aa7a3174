# SPDX-License-Identifier: Apache-2.0
"""Exports reach each kind of URL whole or not at all. s3:// is s3fs with a server on loopback."""
import contextlib
import gc
import itertools
import json
import os
import pathlib
import signal
import subprocess
import sys
import uuid

import fsspec
import pytest
import safetensors.torch
import torch
import torch.distributed.checkpoint as dcp

import support
from objd.torch import _destination, _export
from objd.torch import CheckpointReader, CheckpointWriter

S3_FOLDER = pathlib.Path(__file__).resolve().parents[2] / "spill/s3/support"
# Swift answers a failed HEAD with a chunked body, which aiohttp rejects. A length prevents that.
S3_SERVER = """if True:
    import s3_server
    def serve(listener, app, serve=s3_server.serve):
        def answer(request, start):
            is_head = request["REQUEST_METHOD"] == "HEAD"
            def start_with_length(status, headers, *rest):
                if is_head and all(name.lower() != "content-length" for name, _ in headers):
                    headers = [*headers, ("Content-Length", "0")]
                return start(status, headers, *rest)
            return app(request, start_with_length)
        serve(listener, answer)
    s3_server.serve = serve
    s3_server.main()
"""
KINDS = ["file", "memory", "objd", "s3", "simplecache::s3", "filecache::objd", "blockcache::file"]
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def state(scale):
    return {"w": scale * torch.arange(5 << 20, dtype=torch.int32), "none": torch.zeros(0, 2),
            "half": scale * torch.ones(3, 2).bfloat16(), "rate": 0.5 * scale}


def assert_loads(url):
    dcp.load(loaded := state(0), checkpoint_id=url)
    torch.testing.assert_close(loaded, state(1), rtol=0, atol=0)


@pytest.fixture(scope="module")
def store():
    with support.start("1G") as store:
        dcp.save(state(1), storage_writer=CheckpointWriter(store, "run"))
        yield store


@pytest.fixture
def reader(store, tmp_path_factory, monkeypatch):
    monkeypatch.chdir(tmp_path_factory.mktemp("current"))
    yield CheckpointReader(store, "run")
    assert os.listdir() == []


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    command = ["/usr/bin/python3", "-Bc", S3_SERVER, tmp_path_factory.mktemp("s3"), "bucket"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          cwd=S3_FOLDER) as server:
        word, _, rest = server.stdout.readline().decode().partition(" ")
        if word == "skip":
            pytest.skip(rest)
        yield {"endpoint_url": f"http://127.0.0.1:{int(rest)}", "key": "test:tester",
               "secret": "testing", "client_kwargs": {"region_name": "us-east-1"},
               "config_kwargs": {"request_checksum_calculation": "when_required"}}


@pytest.fixture
def place(request, store, tmp_path, monkeypatch):
    """Returns the URL of a new folder, its options, and the innermost file system and URL."""
    protocol = request.param.split("::")[-1]
    options = {"socket": str(store.socket)} if protocol == "objd" else {}
    if protocol == "s3":  # a lost option must not send a request to the default endpoint
        options = request.getfixturevalue("s3")
        monkeypatch.setitem(fsspec.config.conf, "s3", {**options, "secret": "wrong"})
    path = f"{tmp_path if protocol == 'file' else 'bucket'}/{uuid.uuid4().hex}"
    return (f"{request.param}://{path}", {protocol: options} if "::" in request.param else options,
            fsspec.filesystem(protocol, **options), f"{protocol}://{path}")


def names(fs, url):
    fs.invalidate_cache()
    return sorted(os.path.basename(each) for each in fs.find(url))


def write_earlier(fs, url):
    fs.makedirs(url, exist_ok=True)
    fs.pipe_file(url + "/model", b"earlier")


@contextlib.contextmanager
def before_block(number, action):
    def block(*arguments, read=_export.Source.block, calls=itertools.count()):
        if next(calls) == number:
            action()
        return read(*arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(_export.Source, "block", block)
        yield


@pytest.mark.parametrize("place", KINDS, indirect=True)
def test_exports_open_at_their_url(reader, place, monkeypatch):
    url, options, fs, inner = place
    reader.export(url, storage_options=options)
    with pytest.raises(FileExistsError):
        reader.export(url + "/", storage_options=options)
    assert len(names(fs, inner)) == 2
    outer, path = fsspec.core.url_to_fs(url + "/new/model", **options)
    for prefix, name, original in ("ha", "lf", "half"), ("", "w", "w"):
        reader.export_safetensors(url + "/new/model", prefix, storage_options=options)
        with (fs if url.startswith("block") else outer).open(path) as file:
            assert torch.equal(safetensors.torch.load(file.read())[name], state(1)[original])
    with pytest.raises(IsADirectoryError):
        reader.export_safetensors(url + "/new", storage_options=options)
    assert len(names(fs, inner)) == 3
    monkeypatch.setitem(fsspec.config.conf, inner.split(":")[0], fs.storage_options)
    assert_loads(inner)


def test_a_full_file_is_followed_by_another(reader, monkeypatch):
    monkeypatch.setattr(_export, "_FILE_BYTES", 12 << 20)
    reader.export("memory://run[1]")
    assert len(fsspec.filesystem("memory").ls("run[1]")) == 3
    assert_loads("memory://run[1]")


@pytest.mark.parametrize("error", [OSError, KeyboardInterrupt])
@pytest.mark.parametrize("place", KINDS, indirect=True)
def test_a_failed_export_changes_nothing(reader, place, error, monkeypatch):
    def fail():
        raise error("injected")

    url, options, fs, inner = place
    write_earlier(fs, inner)
    monkeypatch.setattr(_export, "_FILE_BYTES", 1)
    for export, target in (reader.export, url), (reader.export_safetensors, url + "/model"):
        with before_block(2, fail), pytest.raises(error, match="injected"):
            export(target, storage_options=options)
    gc.collect()
    assert names(fs, inner) == ["model"] and fs.cat_file(inner + "/model") == b"earlier"
    if inner.startswith("s3"):
        assert inner.split("/")[-1] not in str(fs.list_multipart_uploads("bucket"))


@pytest.mark.parametrize("place", ["file", "objd", "s3"], indirect=True)
def test_an_export_needs_little_memory_and_may_be_killed(store, reader, place):
    source = """if True:
        import json, os, sys, fsspec, objd.torch._export, objd.torch
        def block(*arguments, read=objd.torch._export.Source.block, sizes=[]):
            sizes.append(int(open("/proc/self/status").read().split("RssAnon:")[1].split()[0]))
            if len(sizes) == 24:
                print(max(sizes) - sizes[0] >> 10, flush=True)
                os.kill(os.getpid(), 9)
            return read(*arguments)
        objd.torch._export.Source.block = block
        socket, url, options, fsspec.config.conf["s3"] = json.loads(sys.argv[1])
        if os.fork():
            os.wait()
            objd.torch.CheckpointReader(socket, "large").export(url, storage_options=options)
        else:
            objd.torch.CheckpointReader(socket, "large").export_safetensors(
                url + "/model", storage_options=options)
    """
    url, options, fs, _ = place
    write_earlier(fs, url)
    if not CheckpointReader(store, "large").exists():
        dcp.save({"w": torch.ones(48 << 20)}, storage_writer=CheckpointWriter(store, "large"))
    arguments = json.dumps([str(store.socket), url, options, fsspec.config.conf.get("s3", {})])
    result = subprocess.run([sys.executable, "-c", source, arguments], stdout=subprocess.PIPE)
    first, second = map(int, result.stdout.split())
    assert result.returncode == -signal.SIGKILL and max(first, second) < 128
    assert [name for name in names(fs, url) if not name.endswith(".tmp")] == ["model"]
    assert fs.cat_file(url + "/model") == b"earlier"
    reader.export(url, storage_options=options)


def test_an_export_that_is_overtaken_leaves_the_other(reader, tmp_path):
    with before_block(1, lambda: reader.export(tmp_path)), pytest.raises(FileExistsError):
        reader.export(tmp_path)
    assert len(os.listdir(tmp_path)) == 2
    assert_loads(tmp_path)


def test_an_interrupt_after_the_last_rename_keeps_the_data(reader, tmp_path, monkeypatch):
    def replace(source, target):
        os.rename(source, target)
        if target.endswith(".metadata"):
            raise KeyboardInterrupt

    monkeypatch.setattr(_destination.os, "replace", replace)
    with pytest.raises(KeyboardInterrupt):
        reader.export(tmp_path)
    assert_loads(tmp_path)


@pytest.mark.parametrize("url, options, error, text", [
    ("typo://bucket/run", None, ValueError, "no protocol 'typo'"),
    ("typo::memory://run", None, ValueError, "no protocol 'typo'"),
    ("simplecache::absent://run", None, ImportError, "absent://.*Install absentfs"),
    (pathlib.Path("memory://bucket/run"), None, ValueError, "pass a str"),
    ("zip://run::memory://all.zip", None, ValueError, "archive"),
    ("bucket/run", {"key": "k"}, ValueError, "local path")])
def test_a_bad_url_is_refused(reader, url, options, error, text):
    fsspec.register_implementation("absent", "absentfs.FileSystem", errtxt="Install absentfs")
    for export in reader.export, reader.export_safetensors:
        with pytest.raises(error, match=text):
            export(url, storage_options=options)


@pytest.mark.parametrize("place", ["s3"], indirect=True)
def test_a_wrong_bucket_or_secret_raises(reader, place):
    url, options, _, _ = place
    for export in reader.export, reader.export_safetensors:
        with pytest.raises(FileNotFoundError, match="bucket"):
            export("s3://missing/run", storage_options=options)
        with pytest.raises(PermissionError):
            export(url, storage_options={**options, "secret": "wrong"})


@pytest.mark.parametrize("name", ["a::b", "12:30", "run[1]*"])
def test_a_local_name_is_taken_literally(store, tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    CheckpointReader(store, "run").export(name)
    assert_loads(tmp_path / name)
