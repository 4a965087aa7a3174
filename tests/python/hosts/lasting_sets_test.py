# SPDX-License-Identifier: Apache-2.0
"""Data sets outlive a node, their loading process and other jobs, and end with their last job."""
import time

import pytest
import torch

import objd
import support
from objd.torch import Dataset
from support import Background, private_nodes, wait_until
from stand_ins import Counted


@pytest.mark.parametrize("is_large", [False, True])
@pytest.mark.parametrize("was_read", [False, True])
def test_a_restart_puts_the_samples_of_a_dead_node_again_once(monkeypatch, is_large, was_read):
    monkeypatch.setattr(objd.torch._dataset_load, "_LOOKUP_BATCH", 32 if is_large else 64)
    with private_nodes({"node_loss_timeout_s": 3}, {}, {}) as (first, second, loader):
        Dataset(loader, "set", range(40))
        if was_read:
            assert Dataset(first, "set").__getitems__(range(10)) == list(range(10))
            wait_until(lambda: second.describe("set/samples/9", cluster=True).copies == 2)
        support.kill(loader)
        wait_until(lambda: not second.lookup(["set/samples/39"], 0.1)[0].exists)
        source = Counted(range(40))
        ranks = [Background(lambda node=node: Dataset(node, "set", source))
                 for node in (first, second, second)]
        assert [list(each.result()) for each in ranks] == [list(range(40))] * 3
        compared = 3 * 3 if was_read else 2 * 3  # the rank that repairs finds only survivors
        assert source.reads == (30 if was_read else 40) + compared


def test_a_repaired_data_set_is_still_read_without_copies():
    source = [torch.full((8000,), number) for number in range(100)]
    with private_nodes({}, {"memory": "4M"}) as (holder, small):
        Dataset(holder, "set", source)
        holder.delete_many(["set/samples/7", "set/samples/catalog"])
        with objd.connect(holder.socket, read_only=True) as read_only:
            assert len(Dataset(read_only, "set", source)) == 100
        Dataset(holder, "set", source)
        assert [each[-1] for each in Dataset(small, "set").__getitems__([7, 8])] == [7, 8]
        assert small.list("set/samples/", cluster=False) == []


def test_a_data_set_lasts_until_the_last_job_that_has_used_it_ends(monkeypatch):
    def in_process_of(job, node, source):
        def steps():
            monkeypatch.setenv("OBJD_SCOPE", job.name)
            assert list(Dataset(node, "set", source, timeout=0)) == [4, 5]
            yield

        with support.Child(steps) as child:
            child.step()

    settings = {"scope_grace_period_s": 1}
    with private_nodes(settings, settings) as (one, two):
        first, second = one.scope("first"), two.scope("second")
        in_process_of(first, one, [4, 5])
        time.sleep(3)  # beyond the grace period, and the job has no Python process
        in_process_of(second, two, None)
        first.end()
        time.sleep(4)
        in_process_of(second, two, None)
        second.close()
        wait_until(lambda: [each.name for each in one.list()] == ["joined"])


def test_a_lasting_scope_owns_its_data_set(store, monkeypatch):
    monkeypatch.setenv("OBJD_SOCKET", store.socket)
    monkeypatch.setenv("OBJD_SCOPE", "team")
    team = store.scope("team", lasting=True)
    assert list(Dataset("set", [4, 5])) == [4, 5]
    team.end()
    assert store.list() == []
