# SPDX-License-Identifier: Apache-2.0
"""vLLM's real manager of tiers and its host memory, without a model. It steps as an engine does."""
import contextlib
import itertools
import time
import uuid

import plain_cpu  # noqa: F401 (before vLLM)
from vllm.plugins import load_general_plugins
from vllm.v1.kv_offload import base, config
from vllm.v1.kv_offload.cpu import shared_offload_region
from vllm.v1.kv_offload.tiering.spec import TieringOffloadingSpec

_requests = itertools.count()


def of_objd(store, **options):
    return {"type": "ObjdTier", "module_path": "objd.vllm._tier", "socket": store.socket,
            "prefix_of": lambda _: "weights", "forget": lambda _: None, "saves": True, **options}


def keys_of(names):
    return [base.make_offload_key(str(name).encode().ljust(32), 0) for name in names]


class HostTier(contextlib.ExitStack):
    """`rows` is the workers' mapping of the memory, from which a GPU would copy."""

    def __init__(self, tier, page_bytes, count):
        super().__init__()
        load_general_plugins()
        name = uuid.uuid4().hex
        spec = TieringOffloadingSpec(config.OffloadingConfig(
            (config.OffloadingGroupConfig(256, ("layer",), 0),), page_bytes, False,
            {"cpu_bytes_to_use": count * page_bytes, "secondary_tiers": [tier]}, name,
            config.OffloadingModelConfig("model", "float16"), config.OffloadingCacheConfig(256, 1),
            config.OffloadingParallelConfig(0, 1, 1, 1, 1, 1, 1, 0, 1, None, False)))
        region = shared_offload_region.SharedOffloadRegion(
            name, count, 0, page_bytes, page_bytes,
            num_segments=shared_offload_region.REGION_SEGMENTS)
        self.callback(region._unlink)
        self.rows = region.base_tensor.view(count, page_bytes).numpy().view("u1")
        self.manager = spec.get_manager()
        self.callback(self.manager.shutdown)

    @contextlib.contextmanager
    def request(self):
        context = base.ReqContext(str(next(_requests)))
        self.manager.on_new_request(context)
        yield context
        self.manager.on_request_finished(context)

    def step(self):
        """Returns whether a transfer is running."""
        is_busy = self.manager.on_schedule_end(base.ScheduleEndContext((), (), ()))
        if is_busy:
            time.sleep(0.001)  # as vLLM does
        return is_busy

    def drain(self):
        while self.step():
            pass

    @contextlib.contextmanager
    def saving(self, keys):
        """Yields the rows to fill. The end of the block starts their save."""
        trigger = base.StoreTrigger.ON_COMPUTE
        with self.request() as context:
            places = self.manager.prepare_store(keys, context, trigger=trigger).store_spec.chunk_ids
            yield [self.rows[place] for place in places]
            self.manager.complete_store(keys, context, trigger=trigger)

    def load(self, keys, after_lookup=lambda: None):
        """Returns the rows of the leading pages that a request would get."""
        with self.request() as context:
            while True:
                answers = list(itertools.takewhile(
                    lambda each: each is not base.LookupResult.MISS,
                    (self.manager.lookup(key, context) for key in keys)))
                found = keys[:len(answers)]
                if set(answers) <= {base.LookupResult.HIT}:
                    break
                if base.LookupResult.RETRY not in answers:
                    after_lookup()
                    after_lookup = int
                    self.manager.commit_hits(found, context)
                if not self.step():
                    time.sleep(0.0001)
            places = self.manager.prepare_load(found, context).chunk_ids
            self.manager.complete_load(found, context)
        return [self.rows[place] for place in places]

    def forget(self):
        self.manager.reset_cache()
        self.manager.on_reset_flushed()
