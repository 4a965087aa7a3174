# SPDX-License-Identifier: Apache-2.0
"""objd.start() and objrun say once that a store reads over TCP. It runs on the mock cards."""
import contextlib
import os
import signal
import subprocess
import sys
import threading

import mock_cards
import pytest

import objd
import support
from support import DEADLINE, MIB, wait_until

NODE = {"listen": "127.0.0.1:0", "same_host": "off", "rdma_timeout": 12, "rdma_retries": 2}
WARNING = "over TCP instead of RDMA"
# The cards obey it only with the condition limits_memory.
LITTLE_LOCKED_MEMORY = ["prlimit", f"--memlock={MIB}"]
# Each rank reads the object of the next one, and ends at once.
RANK = """
import os, mock_cards, objd
rank, store = int(os.environ["OBJRUN_RANK"]), objd.connect()
{}
store.put(str(rank), bytes(1 << 20))
store.get(str((rank + 1) % 3), 60)
"""


@pytest.fixture(autouse=True)
def healthy_cards():
    mock_cards.set_conditions(down=0, silent=0, removed=0, limits_memory=0)


@contextlib.contextmanager
def two_nodes():
    with support.start(**NODE) as reader:
        directory = support.status(reader)["cluster"]["directory"]
        with support.start(directory=directory, **NODE) as holder:
            holder.put_many({key: bytes(MIB) for key in "abc"})
            reader.get("a", DEADLINE)
            yield reader, holder


def pid_of(store):
    return support.status(store)["pid"]


def test_start_names_the_limit_of_locked_memory_on_standard_error():
    mock_cards.set_conditions(limits_memory=1)
    program = "import objd; objd.start('16M', objects_max=1000, listen='127.0.0.1:0')"
    done = subprocess.run([*LITTLE_LOCKED_MEMORY, sys.executable, "-c", program], check=True,
                          capture_output=True, text=True)
    assert done.stderr.count(WARNING) == 1 and "ulimit -l" in done.stderr


def test_a_limit_that_only_lacks_the_room_for_records_keeps_rdma():
    mock_cards.set_conditions(limits_memory=1)
    program = """if True:
        import objd, support
        store = objd.start('4M', objects_max=1000, listen='127.0.0.1:0')
        print(support.status(store)['cluster']['transport'])"""
    unprivileged = ["setpriv", "--bounding-set=-ipc_lock"] if os.geteuid() == 0 else []
    done = subprocess.run(["prlimit", f"--memlock={8 * MIB}", *unprivileged, sys.executable, "-c",
                           program], check=True, capture_output=True, text=True,
                          cwd=os.path.dirname(__file__))
    assert done.stdout.startswith("verbs") and WARNING not in done.stderr


def test_start_names_a_port_that_is_down_wherever_the_log_goes(caplog):
    mock_cards.set_conditions(down=1)
    with support.start(**NODE, log_level="error", log_file=os.devnull):
        [text] = caplog.messages
    assert "mock0:1" in text and "not active" in text and "Bring the port up" in text


@pytest.mark.parametrize("fault, settings", [
    ("removed", NODE), ("down", {}), ("down", NODE | {"transport": "ucx"})],
    ids=["no device", "no cluster", "tcp by choice"])
def test_a_store_that_has_lost_nothing_is_silent_and_has_no_thread(caplog, fault, settings):
    if fault == "removed" and os.path.exists("/sys/class/infiniband"):
        settings = settings | {"transport": "ucx"}  # the kernel shows this host's real devices
    mock_cards.set_conditions(**{fault: 1})
    with support.start(**settings):
        assert threading.active_count() == 1
    assert caplog.messages == []


@pytest.mark.parametrize("fault", ["down", "removed"])
def test_a_port_that_fails_later_is_named_also_after_a_restart_and_a_fork(caplog, fault):
    with support.start(**NODE) as store:
        support.objctl(store, "restart")
        with support.Child(lambda: iter([store.close()])) as child:
            child.step()
        wait_until(lambda: support.status(store)["cluster"]["transport"].startswith("verbs"))
        assert caplog.messages == []
        mock_cards.set_conditions(**{fault: 1})
        wait_until(lambda: caplog.messages)
    [text] = caplog.messages
    assert "mock0:1" in text


def test_a_port_that_fails_as_soon_as_a_restart_has_opened_it_is_named(caplog, tmp_path):
    with support.start(**NODE, log_level="info", log_file=tmp_path / "log") as store:
        support.objctl(store, "restart")
        wait_until(lambda: "event=verbs_port_back" in (tmp_path / "log").read_text())
        mock_cards.set_conditions(down=1)
        wait_until(lambda: caplog.messages)


def test_a_port_that_does_not_open_after_a_restart_is_named(caplog):
    with support.start(**NODE) as store:
        subprocess.run([*LITTLE_LOCKED_MEMORY, f"--pid={pid_of(store)}"], check=True)
        mock_cards.set_conditions(limits_memory=1)
        support.objctl(store, "restart")
        wait_until(lambda: caplog.messages)
    [text] = caplog.messages
    assert "ulimit -l" in text


def test_a_node_that_rdma_does_not_reach_is_named_once(caplog):
    with two_nodes() as (reader, holder):
        node = support.status(holder)["cluster"]["node"]
        mock_cards.set_conditions(pid_of(holder), silent=1)
        assert [reader.get(key, DEADLINE) for key in "bc"] == [bytes(MIB)] * 2
    [text] = caplog.messages
    assert f"from node {node} {WARNING}" in text and "objctl doctor --peer" in text


def test_the_death_of_a_node_is_no_downgrade(caplog):
    with two_nodes() as (reader, holder):
        ticket = holder.ticket("b")
        os.kill(pid_of(holder), signal.SIGKILL)
        with pytest.raises(objd.Error):
            reader.get(ticket, 1)
    assert caplog.messages == [] and threading.active_count() == 1


def run_job(folder, settings_of=None, fault=""):
    """Three hosts, a to c. Returns the lines that their ranks print."""
    ranks = []
    for rank, host in enumerate("abc"):
        slurm = {"JOB_ID": folder.name, "STEP_ID": 0, "PROCID": rank, "NODEID": rank,
                 "STEP_NUM_TASKS": 3, "STEP_NODELIST": "a,b,c", "STEP_TASKS_PER_NODE": "1,1,1"}
        settings = {**NODE, "objects_max": 1000, **(settings_of or {}).get(host, {})}
        ranks.append(subprocess.Popen(
            [*LITTLE_LOCKED_MEMORY, "objrun", "--memory", "4M",
             "--interface", "lo", "--rendezvous", folder,
             *(f"--set={key}={value}" for key, value in settings.items() if key != "listen"),
             sys.executable, "-c", RANK.format(fault)], stderr=subprocess.PIPE, text=True,
            env=os.environ | {f"SLURM_{name}": str(value) for name, value in slurm.items()}))
    output = "".join(rank.communicate(timeout=3 * DEADLINE)[1] for rank in ranks)
    assert [rank.returncode for rank in ranks] == [0] * 3, output
    return output.splitlines()


def test_objrun_says_once_that_its_hosts_lack_locked_memory(tmp_path):
    mock_cards.set_conditions(limits_memory=1)
    [line] = run_job(tmp_path)
    assert WARNING in line and "ulimit -l" in line


@pytest.mark.parametrize("host", "abc")
def test_objrun_names_the_one_host_without_rdma(tmp_path, host):
    [line] = run_job(tmp_path, {host: {"rdma_device": "absent0"}})
    assert line.startswith(f"objrun: host {host}: ") and WARNING in line and "absent0" in line


@pytest.mark.parametrize("fault", ["down", "silent"])
def test_objrun_tells_of_a_downgrade_just_before_the_end_of_the_job(tmp_path, fault):
    [line] = run_job(tmp_path, fault=f"mock_cards.set_conditions({fault}=1)")
    assert WARNING in line


def test_objrun_is_silent_over_rdma_and_where_tcp_is_chosen(tmp_path):
    assert run_job(tmp_path) == []
    mock_cards.set_conditions(down=1)
    assert run_job(tmp_path, dict.fromkeys("abc", {"transport": "ucx"})) == []
