# SPDX-License-Identifier: Apache-2.0
"""Tensors are copied on several threads, but not by a save that runs beside the training."""
import pytest
import torch
import torch.distributed.checkpoint as dcp

import support
from ended_threads import HAS_CPUS, has_threads
from objd.torch import CheckpointReader, CheckpointWriter
from support import MIB

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")
STATE = {"weight": torch.arange(3 * MIB + 1, dtype=torch.int32), "bias": torch.ones(3)}


@pytest.fixture(scope="module")
def roomy():
    with support.start("128M") as store:
        yield store


def assert_is_state(state):
    assert all(torch.equal(state[name], STATE[name]) for name in STATE)


def test_a_put_of_tensors_has_threads(roomy):
    assert has_threads(lambda: roomy.put("state", STATE)) == HAS_CPUS
    assert_is_state(roomy.get("state"))


def test_only_a_save_in_the_foreground_has_threads(roomy):
    seen = []

    class Watched(CheckpointWriter):
        def write_data(self, plan, planner):
            results, write = [], super().write_data
            seen.append(has_threads(lambda: results.append(write(plan, planner))))
            return results[0]

    writer = Watched(roomy, "run", keep=1)
    for save in (dcp.save, lambda *a, **k: dcp.async_save(*a, **k).result(), dcp.save):
        save(STATE, storage_writer=writer)
        loaded = {name: torch.zeros_like(each) for name, each in STATE.items()}
        dcp.load(loaded, storage_reader=CheckpointReader(roomy, "run"))
        assert_is_state(loaded)
    assert seen == [HAS_CPUS, False, HAS_CPUS]
