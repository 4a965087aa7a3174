# SPDX-License-Identifier: Apache-2.0
"""Busy connections send their messages by RDMA, and no fault of a card harms them.

It runs on two mock cards, and in the guests of ci/rxe/run with one and with two devices.
"""
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import subprocess
import sys
import time
import unittest

import objd
import support
from rdma_links import MockLink, SoftRoceLink
from support import status, wait_until

PATIENCE_S = 120
CALLS = 200
HAS_MOCK_CARDS = "OBJ_CARDS_FOLDER" in os.environ
NODE = {"listen": "127.0.0.1:0", "objects_max": 8192, "poll_us": 0, "stop_timeout_s": 0,
        "same_host": "off"}
if HAS_MOCK_CARDS:
    import mock_cards
numbers = itertools.count()


def messages(store):
    return status(store)["cluster"]["messages"]


def tcp_segments():
    """Those with data, of this whole host."""
    lines = pathlib.Path("/proc/net/netstat").read_text().splitlines()
    names, counts = (line.split() for line in lines if line.startswith("TcpExt:"))
    return int(counts[names.index("TCPOrigDataSent")])


def findings(store, *flags):
    done = subprocess.run(["objctl", "--socket", store.socket, "--json", "doctor", *flags],
                          capture_output=True, text=True, check=False)
    return {each["check"]: each for each in map(json.loads, done.stdout.splitlines())}


@contextlib.contextmanager
def two_nodes(of_first=None, of_second=None):
    with (objd.start("8M", **NODE, **of_first or {}) as first,
          objd.start("8M", directory=status(first)["cluster"]["directory"], **NODE,
                     **of_second or {}) as second):
        yield first, second


class Case(unittest.TestCase):
    def work(self, writer, reader):
        key = f"key{next(numbers)}"
        for value in b"old", key.encode():
            writer.put(key, value, replace=True)
            self.assertEqual(reader.get(key, PATIENCE_S), value)
        reader.delete(key)
        self.assertFalse(writer.lookup([key], PATIENCE_S)[0])

    def work_until(self, writer, reader, condition):
        wait_until(lambda: self.work(writer, reader) or condition(), PATIENCE_S)

    def work_until_on_lanes(self, *stores):
        def are_on_lanes():
            before = [messages(each)["sent"] for each in stores]
            for _ in range(10):
                self.work(*stores)
            after = [messages(each)["sent"] for each in stores]
            return all(now["ucx"] == then["ucx"] and now["verbs"] > then["verbs"]
                       for now, then in zip(after, before))
        self.work_until(*stores, are_on_lanes)


class AnyCards(Case):
    def expect_lanes_without_reads(self):
        with two_nodes() as stores:
            self.assertTrue(status(stores[1])["cluster"]["transport"].startswith("ucx"))
            self.work_until_on_lanes(*stores)

    def test_leave_tcp_while_they_are_many(self):
        with two_nodes() as stores:
            self.work_until_on_lanes(*stores)
            found = findings(stores[1], "--peer", status(stores[0])["cluster"]["address"])
            self.assertGreater(found["lane"]["latency_ns"], 0, found)
            self.assertRegex(findings(stores[1])["messages"]["says"], r"^[1-9].* went by RDMA")

    def test_stay_on_tcp_with_a_node_that_has_turned_lanes_off(self):
        for key, value in ("rdma_messages", "off"), ("transport", "ucx"):
            with self.subTest(key), two_nodes(of_second={key: value}) as (first, second):
                self.work_until(first, second, lambda: messages(first)["directory_lanes"] > 0
                                and messages(second)["sent"]["ucx"] > CALLS)
                self.assertEqual(messages(second)["sent"]["verbs"], 0)
                self.assertEqual(messages(first)["lanes"], 1)
                self.assertIn(f"{key} = {value}", findings(second)["messages"]["says"])
                found = findings(first, "--peer", status(second)["cluster"]["address"])
                self.assertIn("has no message lanes", found["lane"]["says"])

    def test_go_on_through_a_restart(self):
        with two_nodes() as stores:
            self.work_until_on_lanes(*stores)
            support.objctl(stores[1], "restart")
            self.work_until_on_lanes(*stores)
            self.assertEqual(status(stores[0])["cluster"]["losses"], 0)


class OnMockCards(AnyCards):
    def test_carry_small_objects_so_that_a_get_needs_no_read(self):
        with two_nodes() as (holder, reader):
            def reads_of_gets():
                values = {f"small{next(numbers)}": os.urandom(4096) for _ in range(20)}
                holder.put_many(values)
                before = status(reader)["cluster"]["traffic"]
                reads = mock_cards.count("reads", status(reader)["pid"])
                for key, value in values.items():
                    self.assertEqual(reader.get(holder.ticket(key), PATIENCE_S), value)
                after = status(reader)["cluster"]["traffic"]
                holder.delete_prefix("small")
                ways = [way for way in ("verbs", "ucx")
                        if after[way]["received_bytes"] > before[way]["received_bytes"]]
                return mock_cards.count("reads", status(reader)["pid"]) - reads, ways
            wait_until(lambda: reads_of_gets() == (0, ["verbs"]), PATIENCE_S)
            self.assertEqual(status(holder)["cluster"]["traffic"]["ucx"]["sent_bytes"],
                             status(reader)["cluster"]["traffic"]["ucx"]["received_bytes"])

    def test_use_rdma_where_locked_memory_is_too_small_for_the_arena(self):
        self.addCleanup(mock_cards.set_conditions, limits_memory=0)
        mock_cards.set_conditions(limits_memory=8 << 20)
        self.expect_lanes_without_reads()


class OnOneDevice(AnyCards):
    def test_take_hardly_any_tcp_segments(self):
        quiet = {"heartbeat_ms": 5000}
        with two_nodes(quiet, quiet) as stores:
            wait_until(lambda: self.segments_of_a_call(*stores) <= 0.3, PATIENCE_S)
        with two_nodes(*[{"rdma_messages": "off"}] * 2) as stores:
            self.assertGreater(self.segments_of_a_call(*stores), 1)

    def segments_of_a_call(self, *stores):
        before = tcp_segments()
        for _ in range(CALLS // 6):
            self.work(*stores)
        return (tcp_segments() - before) / CALLS

    def test_use_rdma_with_8_mib_of_lockable_memory(self):
        subprocess.run(["prlimit", f"--memlock={8 << 20}", "setpriv", "--bounding-set=-ipc_lock",
                        sys.executable, __file__, "OnOneDevice.expect_lanes_without_reads"],
                       check=True)


class OnALink(Case):
    def test_survive_each_fault_of_a_card_and_return_to_it(self):
        link = MockLink() if HAS_MOCK_CARDS else SoftRoceLink()
        ends = [{"rdma_device": each, "net_devices": "lo"} for each in link.devices]
        for fault, reasons in [("silent", ["stall"]), ("broken", ["error"]),
                               ("down", ["no_port"]), ("removed", ["no_port", "error"])]:
            with self.subTest(fault), two_nodes(*ends) as stores:
                def fallbacks():
                    return sum(messages(store)["fallbacks"][reason]
                               for store in stores for reason in reasons)
                self.work_until_on_lanes(*stores)
                before = fallbacks()
                with concurrent.futures.ThreadPoolExecutor() as pool:
                    begun = pool.submit(link.set_fault, fault, True)
                    try:
                        end = time.monotonic() + 2  # two leases
                        while not (begun.done() and time.monotonic() > end):
                            self.work(*stores)
                            self.assertEqual(status(stores[0])["cluster"]["nodes_absent"], 0)
                        self.work_until(*stores, lambda: fallbacks() > before)
                        self.assertEqual(findings(stores[1])["messages"]["verdict"], "warning")
                    finally:
                        begun.result()
                        link.set_fault(fault, False)
                self.work_until_on_lanes(*stores)
                self.assertEqual(status(stores[0])["cluster"]["losses"], 0)


if __name__ == "__main__":
    cases = ["OnMockCards", "OnALink"] if HAS_MOCK_CARDS else {
        "one-device": ["OnOneDevice"], "two-devices": ["OnALink"]}.get(
            os.environ.get("OBJ_RXE_DEVICES"))
    if not cases:
        print("needs mock cards, or a guest of ci/rxe/run")
        sys.exit(77)
    unittest.main(defaultTest=cases)
