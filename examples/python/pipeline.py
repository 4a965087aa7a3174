#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tasks of one event loop wait for shards that a producer puts in batches. No thread is started."""
import asyncio

import numpy as np

import objd

STEPS = 8
SHARDS = 8


def keys_of(step: int) -> list[str]:
    return [f"step/{step}/shard/{shard}" for shard in range(SHARDS)]


async def produce(store: objd.AsyncStore) -> None:
    for step in range(STEPS):
        await store.put_many({key: np.full(1000, step * SHARDS + shard)
                              for shard, key in enumerate(keys_of(step))})


async def consume(store: objd.AsyncStore, step: int) -> int:
    shards = await store.get_many(keys_of(step), timeout=60)
    await store.delete_many(keys_of(step))  # the arrays stay valid
    return sum(int(shard.sum()) for shard in shards)


async def main() -> None:
    with objd.start(memory="64M") as store:
        consumers = asyncio.gather(*(consume(store.aio, step) for step in range(STEPS)))
        await produce(store.aio)
        print(f"{STEPS} consumers summed {STEPS * SHARDS} shards: {sum(await consumers)}")


if __name__ == "__main__":
    asyncio.run(main())
