# SPDX-License-Identifier: Apache-2.0
"""Daemons with default settings at sites that differ from the usual one, on two mock cards."""
import contextlib
import subprocess

import mock_cards
import pytest

import support
from support import DEADLINE, MIB, wait_until

NODE = {"listen": "127.0.0.1:0", "same_host": "off", "poll_us": 0, "transport": "auto"}
VALUE = bytes(range(256)) * (MIB // 256)


@pytest.fixture(autouse=True)
def healthy_cards():
    mock_cards.set_conditions(silent=0, delay_us=0, pair_us=0)


@contextlib.contextmanager
def two_nodes(**settings):
    with support.start("8M", **NODE, **settings) as reader:
        directory = cluster_of(reader)["directory"]
        with support.start("8M", directory=directory, **NODE, **settings) as holder:
            yield reader, holder


def cluster_of(store):
    return support.status(store)["cluster"]


def reads_over_cards(reader, holder):
    before = mock_cards.count("bytes", mock_cards.ALL)
    holder.put("x", VALUE)
    assert reader.get("x", DEADLINE) == VALUE
    holder.delete("x")
    return mock_cards.count("bytes", mock_cards.ALL) - before >= MIB


def test_the_first_read_waits_for_no_verdict_on_cards_that_lead_nowhere(monkeypatch):
    monkeypatch.delenv("OBJD_RDMA_WAIT_MS", raising=False)
    mock_cards.set_conditions(silent=3)
    with two_nodes() as (reader, holder):
        assert not reads_over_cards(reader, holder)
        assert cluster_of(reader)["downgrades"]["last"]["why"] == "no probe read has come back yet"
        mock_cards.set_conditions(silent=0)
        wait_until(lambda: reads_over_cards(reader, holder))
        assert cluster_of(reader)["downgrades"]["nodes"] == 0


def test_a_slow_set_up_leaves_no_downgrade_behind(monkeypatch):
    monkeypatch.delenv("OBJD_RDMA_WAIT_MS", raising=False)
    with two_nodes(rdma_lanes=1, rdma_device="mock0", rdma_messages="off") as (reader, holder):
        mock_cards.set_conditions(pair_us=700_000)
        assert not reads_over_cards(reader, holder)
        mock_cards.set_conditions(pair_us=0)
        wait_until(lambda: cluster_of(reader)["downgrades"]["nodes"] == 0)
        assert reads_over_cards(reader, holder)


@pytest.mark.parametrize("settings", [{}, {"rdma_traffic_class": 0, "rdma_service_level": 0}])
def test_all_queue_pairs_have_the_class_and_level_of_nccl_unless_they_are_set(
        monkeypatch, tmp_path, settings):
    (tmp_path / "nccl.conf").write_text("NCCL_IB_TC=106\nNCCL_IB_SL=3\n")
    monkeypatch.setenv("NCCL_CONF_FILE", str(tmp_path / "nccl.conf"))
    for name in "NCCL_IB_TC", "NCCL_IB_SL":
        monkeypatch.delenv(name, raising=False)

    def counts():
        return [mock_cards.count(name, mock_cards.ALL)
                for name in ("routes", "traffic_classes", "service_levels", "sends")]

    before = counts()
    with two_nodes(**settings) as (reader, holder):
        wait_until(lambda: reads_over_cards(reader, holder) and counts()[3] > before[3])
        holder.put("part", VALUE)
        own_bytes = mock_cards.count("bytes")
        wait_until(lambda: reader.read_range("part", 0, MIB, timeout=DEADLINE)
                   and mock_cards.count("bytes") >= own_bytes + MIB)
        doctor = subprocess.run(["objctl", "--socket", reader.socket, "doctor", "--json"],
                                stdout=subprocess.PIPE, text=True, timeout=DEADLINE).stdout
    routes, classes, levels, _ = (now - then for now, then in zip(counts(), before))
    assert (classes, levels) == ((0, 0) if settings else (106 * routes, 3 * routes))
    assert "site's traffic class 106, the site's service level 3" in doctor


@pytest.mark.parametrize("typed, cards", [
    ("Auto", "01"), ("yes", "01"), ("ALL", "01"), ("mock", "01"), ("mock*", "01"), ("MOCK1", "1"),
    ("mock1/1", "1"), ("=mock0:1", "0"), ("^mock0", "1"), ("^=mock1", "0")])
def test_rdma_device_takes_what_users_type(typed, cards):
    with support.start("8M", **NODE, rdma_device=typed) as store:
        transport = cluster_of(store)["transport"]
    assert transport.startswith("verbs")
    assert "".join(card for card in "01" if f"mock{card}:1" in transport) == cards, transport
