# SPDX-License-Identifier: Apache-2.0
"""Only the secret opens a TCP port of a daemon without capabilities, and its Unix socket returns.

The strangers are sockets of this test, and knock only at the test's own daemons on loopback."""
import contextlib
import hmac
import os
import random
import re
import resource
import shutil
import signal
import socket
import struct
import subprocess
import time

import pytest

import objd
from support import DEADLINE, MIB, OBJD, Cluster, content, skip_if_alone_over_verbs, wait_until

SECRET, GREETING = b"thirty-two bytes of a test secret", b"OBJGATE1"
PENDING, PROVED, OTHER_SECRET, OTHER_NETWORK = range(4)
UCX_DATA = struct.pack("<Q", 0xcafebabe12345678) + b"\xff" * 64
UCX_REQUEST = struct.pack("<QQ", 64, 0) + b"\xff" * 64
STRAY = [b"GET /metrics HTTP/1.1\r\nHost: node\r\n\r\n", b"SSH-2.0-client_1.0\r\n", bytes(64),
         b"*1\r\n$4\r\nPING\r\n" * 4, b"\x16\x03\x01\x02\x00" + bytes(512), UCX_DATA,
         GREETING + bytes(200), *(random.Random(size).randbytes(size) for size in (1, 16, 9000))]


@pytest.fixture
def cluster(tmp_path):
    secret, program = tmp_path / "secret", tmp_path / "objd"
    secret.write_bytes(SECRET)
    secret.chmod(0o600)
    powerless = "setpriv --bounding-set=-all,+ipc_lock" if os.geteuid() == 0 else ""
    program.write_text(f'#!/bin/sh\nexec {powerless} {OBJD} "$@"\n')
    program.chmod(0o755)
    with Cluster(installed=program, same_host="off", secret_file=secret, net_devices="lo") as empty:
        yield empty


@pytest.fixture
def start(cluster):
    def start_apart(**settings):
        skip_if_alone_over_verbs(settings)
        shared = {key: cluster.common[key] for key in ("installed", "same_host", "secret_file")}
        return cluster.prepare(**shared, **settings).start()
    return start_apart


def ports_of(daemon):
    listing = subprocess.check_output(["ss", "-Hltnp"], text=True)
    return [int(port) for port in re.findall(rf":(\d+) .*pid={daemon.process.pid},", listing)]


def dial(port, source="127.0.0.1"):
    return socket.create_connection(("127.0.0.1", port), DEADLINE, (source, 0))


def await_hang_up(line):
    with line, contextlib.suppress(ConnectionError):
        while line.recv(100):
            pass


def ask(line, record):
    line.sendall(record)
    return line.recv(40)


def claim(answer, port, secret=SECRET):
    """As docs/internals/gate.md describes it."""
    nonce, label = os.urandom(16), b"gate dialler"
    text = struct.pack("<H", len(label)) + label + struct.pack("<Q", 32) + answer[8:24] + nonce
    return nonce + hmac.digest(secret, text + f"127.0.0.1:{port}".encode(), "sha256")


def check_reads(*daemons):
    for holder, reader in daemons, reversed(daemons):
        with objd.connect(holder.socket) as there, objd.connect(reader.socket) as here:
            for size in 100, MIB:
                key = os.urandom(8).hex()
                there.put(key, content(key, size), cache=True)
                assert here.get(key, DEADLINE) == content(key, size)


def test_no_stray_byte_reaches_ucx(cluster):
    first, second = [cluster.add() for _ in range(2)]
    assert len(ports_of(first)) == 5
    texts = [b"", GREETING[:5], *STRAY, UCX_REQUEST]
    before, lines = first.cluster(), []
    for port in ports_of(first):
        for text in texts:
            lines.append(dial(port))
            lines[-1].sendall(text)
    check_reads(first, second)
    for line in lines:
        await_hang_up(line)
    check_reads(first, second)
    after = first.cluster()
    assert after["refused_connections"] - before["refused_connections"] == 4 * len(texts)


def test_a_proof_holds_for_one_secret_connection_and_port(cluster):
    first, second = [cluster.add() for _ in range(2)]
    assert len(ports_of(first)) == 5
    for port in ports_of(first):
        with dial(port) as line:
            line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            recorded = claim(ask(line, GREETING), port)
            for byte in recorded[:-1]:
                line.sendall(bytes([byte]))
                time.sleep(0.001)
            assert ask(line, recorded[-1:])[7] == PROVED
        for wrong in (lambda answer: recorded, lambda answer: claim(answer, port, b"another"),
                      lambda answer: claim(answer, port + 1)):
            line = dial(port)
            assert ask(line, wrong(ask(line, GREETING)) + UCX_DATA)[7] == OTHER_SECRET
            await_hang_up(line)
    check_reads(first, second)


@pytest.mark.parametrize("text", [b"", GREETING])
def test_a_node_joins_through_a_crowd_at_each_port(cluster, text):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    first = cluster.add()
    files = f"/proc/{first.process.pid}/fd"
    before = len(os.listdir(files))
    with contextlib.ExitStack() as crowd:
        for port in ports_of(first) * 300:
            line = crowd.enter_context(dial(port))
            # Or their ports would stay in TIME_WAIT, and other tests could not listen there.
            line.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            line.sendall(text)
        # The node, its directory and the direct port have 256 places each, and the first two
        # may be about to close as many sockets.
        assert len(os.listdir(files)) - before <= 5 * 256 + 8
        check_reads(first, cluster.add())
        wait_until(lambda: len(os.listdir(files)) - before < 100)


def test_a_foreign_server_in_place_of_the_directory_is_named(start):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(DEADLINE)
        node = start(listen="127.0.0.1:0", directory=f"127.0.0.1:{server.getsockname()[1]}")
        for text in STRAY[:4]:
            line = server.accept()[0]
            with contextlib.suppress(ConnectionError):
                line.sendall(text)
            await_hang_up(line)
        wait_until(lambda: "the server is not objd" in node.log())


def test_allowed_networks_needs_no_capability(cluster):
    first, second = [cluster.add(allowed_networks="127.0.0.1") for _ in range(2)]
    verdicts = []
    for port in ports_of(first):
        with dial(port, "127.0.0.9") as line, contextlib.suppress(ConnectionError):
            verdicts += ask(line, GREETING)[7:8]
    assert verdicts == [OTHER_NETWORK] * 4  # the direct port hangs up without an answer
    wait_until(lambda: re.search("from=127.0.0.9 .*allowed_networks", first.log()))
    check_reads(first, second)


def test_no_daemon_starts_with_a_ucx_that_bypasses_the_gate(cluster, tmp_path):
    """The gate does not find libucs under another file name."""
    first = cluster.add()
    with open(f"/proc/{first.process.pid}/maps") as maps:
        (tmp_path / "other.so").symlink_to(re.search(r"/\S*libucs\.so\S*", maps.read())[0])
    first.kill()
    preload = {"LD_PRELOAD": f"{os.environ.get('LD_PRELOAD', '')} {tmp_path}/other.so"}
    for command in ([first.installed, "--config", first.folder / "conf"],
                    ["objdir", "--config", "/dev/null", "--listen", "127.0.0.1:0",
                     "--state-directory", tmp_path],
                    ["objrun", "--job", "gate", "--rendezvous", tmp_path, "--interface", "lo",
                     "--memory", "16M", "true"]):
        ended = subprocess.run(command, text=True, env=os.environ | preload, capture_output=True,
                               timeout=DEADLINE)
        assert ended.returncode > 0 and "bypass objd's check" in ended.stderr
        assert "free port" not in ended.stderr


def test_a_removed_socket_returns_and_that_of_a_replacement_stays(start, tmp_path):
    path = tmp_path / "run" / "s"
    first = start(socket=path)
    for remove in path.unlink, lambda: shutil.rmtree(path.parent):
        remove()
        first.wait_until_ready()
        first.restart()

    first.process.send_signal(signal.SIGSTOP)
    shutil.rmtree(path.parent)
    second = start(socket=path)
    first.process.send_signal(signal.SIGCONT)
    wait_until(lambda: "event=socket_lost" in first.log())
    first.stop(signal.SIGTERM)
    assert second.report("status")["pid"] == second.process.pid


@pytest.mark.parametrize("line, warning", [
    ("allowed_networks = 127.0.0.0/8 ; 10.9.0.0/24", "lacks '10.9.0.0/24'"),
    ("directory = 'one:7462' ; two:7462, three:7462", "lacks 'two:7462'"),
    ("directory = one:7462 ; in rack 7", ""), ("directory = one:7462 # two:7462", ""),
    ("secret_file = /dev/null", "not a regular file"), ("secret_file = /", "not a regular file")])
def test_a_mistake_in_these_settings_is_named(tmp_path, line, warning):
    (tmp_path / "conf").write_text(f"listen = lo:7461\n{line}\n")
    said = subprocess.run([OBJD, "--config", tmp_path / "conf", "--print-config"], text=True,
                          capture_output=True).stderr
    assert warning in said and bool(said) == bool(warning) and "chmod" not in said
