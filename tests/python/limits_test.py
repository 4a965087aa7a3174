# SPDX-License-Identifier: Apache-2.0
"""Real daemons at memory_limit, objects_max and spill_capacity, judged by the kernel's counts."""
import itertools
import json
import re
import subprocess

import pytest

import objd
import support
from support import MIB

BATCH = 500


def name(number):
    return str(number).rjust(1000, "k")


def limited(limit=96, **settings):
    support.skip_if_alone_over_verbs(settings)
    return support.start("8M", memory_limit=f"{limit}M", **settings)


def on_disk(folder):
    return {"spill_directory": str(folder), "local_fs_capacity_threshold": 1}


def anonymous_and_shared_mib(store):
    return resident_mib(support.status(store)["pid"])


def resident_mib(pid):
    """The program's code is left out: its size depends on the build, and the kernel can drop it."""
    with open(f"/proc/{pid}/status") as lines:
        return sum(int(line.split()[1]) for line in lines
                   if line.startswith(("RssAnon", "RssShmem"))) >> 10


def put_batch(store, first, **options):
    return store.put_buffers({name(number): [b"x"] for number in range(first, first + BATCH)},
                             timeout=support.DEADLINE, **options)


def fill_with_kept(store):
    """Returns the numbers that were stored, and the first error."""
    for first in range(0, 200_000, BATCH):
        outcomes = put_batch(store, first, return_exceptions=True)
        if any(outcomes):
            last = [first + index for index, error in enumerate(outcomes) if error is None]
            return [*range(first), *last], next(filter(None, outcomes))
    raise AssertionError("no put was refused")


@pytest.mark.parametrize("has_storage", [False, True])
def test_cache_objects_make_way_and_kept_ones_stay(tmp_path, has_storage):
    with limited(128, **(on_disk(tmp_path) if has_storage else {})) as store:
        store.put("kept", 1)
        for first in range(0, 90_000, BATCH):
            put_batch(store, first, cache=True)
        assert anonymous_and_shared_mib(store) <= 112
        assert store.get("kept") == 1
        assert all(name(number) in store for number in range(85_000, 90_000))
        assert name(0) not in store
        assert support.status(store)["memory"]["evicted_objects"] > 0


def dead_share(store):
    """The cleaner lowers it after deletes."""
    folder = support.status(store)["storage"]["directories"][0]
    return folder["dead_bytes"] / folder["live_bytes"]


def test_kept_puts_are_refused_with_the_cause_and_survive_a_restart(tmp_path):
    with limited(128, **on_disk(tmp_path)) as store:
        stored, error = fill_with_kept(store)
        assert isinstance(error, objd.StoreFullError) and "memory_limit of 128" in str(error)
        assert len(stored) > 5000
    with limited(128, **on_disk(tmp_path)) as store:
        assert sum(1 for _ in store.iter()) == len(stored)
        assert bytes(store.get_buffer(name(0))) == b"x"
        before = anonymous_and_shared_mib(store)
        store.delete_many(map(name, stored[::2]))
        support.wait_until(lambda: dead_share(store) < 0.5)
        assert anonymous_and_shared_mib(store) <= before + 8
        put_batch(store, 200_000)
        assert anonymous_and_shared_mib(store) <= 112


def test_a_node_refuses_puts_that_the_directory_of_another_has_no_room_for():
    with limited(128, listen="127.0.0.1:0", transport=support.DEFAULT_TRANSPORT) as host:
        directory = support.status(host)["cluster"]["directory"]
        with objd.start("16M", objects_max=250_000, huge_pages="off", listen="127.0.0.1:0",
                        directory=directory, transport=support.DEFAULT_TRANSPORT) as writer:
            support.wait_until(lambda: len(support.objctl(host, "nodes").splitlines()) > 2)
            stored, error = fill_with_kept(writer)
            assert "directory is at its memory_limit" in str(error)
            assert bytes(host.get_buffer(name(stored[-1]), timeout=support.DEADLINE)) == b"x"
            assert anonymous_and_shared_mib(host) <= 112


def test_objdir_keeps_its_limit_and_its_nodes_say_so(tmp_path):
    log = tmp_path / "log"
    log.touch()
    command = ["objdir", "--config", "/dev/null", "--listen", "127.0.0.1:0", "--log-file", log]
    refused = subprocess.run([*command, "--memory-limit", "8M"], capture_output=True, text=True,
                             timeout=support.DEADLINE)
    assert refused.returncode == 1 and "memory_limit is 8" in refused.stderr
    with subprocess.Popen([*command, "--memory-limit", "60M"]) as objdir:
        try:
            support.wait_until(lambda: "listen=" in log.read_text())
            address = re.search(r"listen=(\S+)", log.read_text())[1]
            with objd.start("16M", objects_max=250_000, huge_pages="off", listen="127.0.0.1:0",
                            directory=address) as writer:
                writer.put("joined", 1)
                stored, error = fill_with_kept(writer)
                assert "directory is at its memory_limit" in str(error)
                assert len(stored) > 5000
                assert resident_mib(objdir.pid) < 44  # the limit counts 16 MiB of code
        finally:
            objdir.kill()


def test_a_client_touches_the_pages_of_its_session_before_objd_writes_them():
    """The kernel charges them to the control group of the first."""
    def own_segment_kib():
        with open("/proc/self/smaps") as maps:
            return sum(map(int, re.findall(r"objd-session.*?\nRss: +(\d+)", maps.read(), re.S)))

    before = own_segment_kib()
    with limited() as store:
        opened = own_segment_kib()
        assert opened - before >= 256
        with pytest.raises(objd.NotFoundError):
            store.read_range("absent", 0, MIB, if_exists=True)
        assert own_segment_kib() - opened >= 1024


def test_a_restart_that_would_pass_the_limit_is_refused():
    with limited() as store:
        fill_with_kept(store)
        done = subprocess.run(["objctl", "--socket", store.socket, "restart"], capture_output=True,
                              text=True, timeout=support.DEADLINE)
        assert done.returncode != 0 and "memory_limit is 96" in done.stderr
        assert name(0) in store


def test_a_full_cache_makes_way_for_a_restart():
    with limited() as store:
        store.put("kept", 1)
        end = 0
        while support.status(store)["memory"]["evicted_objects"] == 0:
            put_batch(store, end, cache=True)
            end += BATCH
        before = support.status(store)["table"]["objects"]
        subprocess.run(["objctl", "--socket", store.socket, "restart"], check=True,
                       timeout=support.DEADLINE)
        assert before / 8 < support.status(store)["table"]["objects"] < before
        assert store.get("kept") == 1 and name(end - 1) in store


def test_a_cache_of_short_names_keeps_a_third_although_its_heap_does_not_shrink():
    with objd.start("64M", memory_limit="160M", huge_pages="off") as store:
        for first in range(0, 200_000, 10_000):
            store.put_buffers({f"{first + each:073}": [b"x"] for each in range(10_000)},
                              cache=True, timeout=support.DEADLINE)
        assert support.status(store)["memory"]["evicted_objects"] > 0
        before = support.status(store)["table"]["objects"]
        subprocess.run(["objctl", "--socket", store.socket, "restart"], check=True,
                       timeout=support.DEADLINE)
        report = support.status(store)
        assert before / 3 < report["table"]["objects"] < before
        assert report["memory"]["used_bytes"] < 160 * MIB


def test_a_limit_that_leaves_no_room_is_refused_at_the_start():
    with pytest.raises(objd.Error, match="memory_limit is 64.*lower object_store_memory"):
        support.start("48M", memory_limit="64M")


def configured(*flags):
    return subprocess.run(["objd", "--config", "/dev/null", "--print-config", *flags],
                          capture_output=True, text=True, timeout=support.DEADLINE)


def test_the_defaults_follow_the_limit():
    assert "524288" in configured("--memory-limit=256M", "--object-store-memory=64M").stdout
    with objd.start("30%", memory_limit="100M", huge_pages="off") as store:
        report = json.loads(support.objctl(store, "status", "--json"))
    assert report["arena"]["capacity_bytes"] == 30 * MIB
    assert report["memory"]["limit_bytes"] == 100 * MIB > report["memory"]["used_bytes"] > 30 * MIB


@pytest.mark.parametrize("flags, cause", [
    (["--memory-limit=0"], "must be auto"),
    (["--memory-limit=much"], "or write auto"),
    (["--spill-directory=/a,/b", "--spill-capacity=20M"], "for each spill directory"),
])
def test_bad_limits_are_refused(flags, cause):
    assert cause in configured(*flags).stderr


@pytest.mark.parametrize("timeout", [0, 0.2])
def test_every_put_call_blames_a_full_table(timeout):
    with objd.start("8M", objects_max=64, huge_pages="off") as store:
        for call in (lambda: store.put_many({str(key): 1 for key in range(300)}, timeout=timeout),
                     lambda: store.put_buffers({f"b{key}": [bytes(5000)] for key in range(300)},
                                               timeout=timeout),
                     lambda: store.put("one", 1, timeout=timeout),
                     lambda: store.create("draft", 1, timeout=timeout)):
            with pytest.raises(objd.StoreFullError, match="table is full.*raise objects_max$"):
                call()


def disk_mib(store, folder):
    """A running daemon could free space in one file and use it in the next, between their stats."""
    with support.stopped(store):
        blocks = sum(path.stat().st_blocks for path in folder.rglob("*") if path.is_file())
    return blocks * 512 / MIB


def test_spill_capacity_evicts_cache_records_and_then_refuses_puts(tmp_path):
    half = bytes(range(256)) * 2048  # of a MiB, so that a restore fits into the reserve
    with support.start("16M", spill_capacity="32M", **on_disk(tmp_path)) as store:
        for number in range(200):
            store.put(f"cache/{number}", half, cache=True, timeout=support.DEADLINE)
        assert "cache/0" not in store and "cache/150" in store
        assert disk_mib(store, tmp_path) < 32.1
        store.put("large", bytes(10 * MIB), durable=True, timeout=support.DEADLINE)
        with pytest.raises(objd.StoreFullError, match="spill_capacity is 32"):
            for number in itertools.count():
                store.put(f"kept/{number}", half, timeout=support.DEADLINE)
        assert number > 50 and disk_mib(store, tmp_path) < 32.1
        assert store.get("kept/0") == half
        with pytest.raises(objd.LostError):  # the rest is in memory only
            store.close()


def test_a_large_put_uses_the_space_between_small_records(tmp_path):
    page = bytes(range(256)) * 256
    with support.start("48M", spill_capacity="16M", **on_disk(tmp_path)) as store:
        for number in range(14):
            store.put(f"kept/{number}", page, durable=True, timeout=support.DEADLINE)
            store.put_many({f"cache/{number}/{index}": page for index in range(15)}, cache=True)
            support.objctl(store, "spill", "--all")
        store.put("large", bytes(6 * MIB), durable=True, timeout=support.DEADLINE)
        assert disk_mib(store, tmp_path) < 16.1
        records = support.status(store)["storage"]["objects"]
        assert records > 100
        with pytest.raises(objd.UnavailableError, match="spill_capacity is 16"):
            store.put("too large", bytes(10 * MIB), durable=True, timeout=support.DEADLINE)
        assert support.status(store)["storage"]["objects"] == records
