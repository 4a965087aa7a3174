# SPDX-License-Identifier: Apache-2.0
"""No rank takes another rank's shard of a DTensor for its own."""
import asyncio
import types

import pytest
import torch
from torch import distributed
from torch.distributed.tensor import DTensor, Partial, Replicate, Shard

import objd
from ranks import run_ranks, spread

WHOLE = torch.arange(8.0).view(4, 2)


def test_a_put_of_a_part_is_refused(store):
    def work(_):
        rows = spread(WHOLE, Shard(0))
        module = torch.nn.Module()
        module.weight = torch.nn.Parameter(rows)
        for value in (rows, DTensor.from_local(WHOLE, rows.device_mesh, [Partial()]), module,
                      spread(WHOLE, Replicate(), Shard(1), shape=(1, 2)),
                      {"state": [types.SimpleNamespace(weight=rows)]}):
            for put in (lambda: store.put("part", value),
                        lambda: asyncio.run(store.aio.put_many({"first": 1, "part": value}))):
                with pytest.raises(TypeError, match=r"to_local\(\).*checkpoint"):
                    put()

    run_ranks(2, work)
    assert store.list() == []


def test_a_replicated_tensor_fills_any_target(store):
    def work(rank):
        copies = spread(WHOLE, Replicate())
        if rank == 0:
            store.put("whole", copies)
        distributed.barrier()
        assert torch.equal(store.get("whole").to_local(), WHOLE)
        for placement in Replicate(), Shard(0), Shard(1):
            store.get_into("whole", target := spread(torch.zeros(4, 2), placement))
            assert torch.equal(target.full_tensor(), WHOLE)
        store.get_into("whole", target := torch.zeros(4, 2))
        assert torch.equal(target, WHOLE)

    run_ranks(2, work)


def test_a_stored_shard_opens_and_fills_only_the_same_shard(store):
    def work(rank):
        with pytest.MonkeyPatch.context() as patch:  # as release 0.5 has stored it
            patch.setattr(objd._tensors, "is_shard", lambda _: False)
            store.put(f"rank/{rank}", {"w": spread(WHOLE, Shard(0))})
        distributed.barrier()
        assert torch.equal(store.get("rank/1")["w"].to_local(), WHOLE[2:])
        rows, columns = (spread(torch.zeros(4, 2), Shard(axis)) for axis in range(2))
        for writer, target in (1 - rank, rows), (rank, columns), (rank, torch.zeros(4, 2)):
            with pytest.raises(ValueError, match="one rank's shard"):
                store.get_into(f"rank/{writer}", {"w": target})
        store.get_into(f"rank/{rank}", {"w": rows})
        assert torch.equal(rows.full_tensor(), WHOLE)

    run_ranks(2, work)
