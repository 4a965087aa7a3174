# SPDX-License-Identifier: Apache-2.0
"""vLLM's interface for KV connectors."""
from typing import Any

from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorBase_V1, KVConnectorRole

from objd.vllm import _checks
from objd.vllm._engine import BY_RANK, caller_with
from objd.vllm._scheduler import SchedulerHalf
from objd.vllm._steps import Step
from objd.vllm._worker import WorkerHalf


class ObjdConnector(KVConnectorBase_V1):
    """Shares the KV cache of vLLM's servers. vLLM makes one for its scheduler and each worker."""

    requires_kv_delivery = False  # a save that is dropped is only a later miss

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any) -> None:
        super().__init__(vllm_config, role, kv_cache_config)
        transfer = vllm_config.kv_transfer_config
        self._options = transfer.kv_connector_extra_config
        _checks.check_by_rank(vllm_config)
        transfer.kv_load_failure_policy = "recompute"  # the default fails the request
        if role == KVConnectorRole.SCHEDULER:
            scheduler = caller_with("reset_prefix_cache")
            _checks.check_partners(scheduler.vllm_config.kv_transfer_config, BY_RANK)
            _checks.warn(vllm_config, BY_RANK)
            self._scheduler = SchedulerHalf(vllm_config, scheduler)

    # The scheduler calls these.

    def on_new_request(self, request: Any) -> None:
        """vLLM would not let such a request wait for a new salt, so it reads no cached block."""
        if request.prefix_cache_hit_limit:
            request.prefix_cache_hit_limit = 0

    def get_num_new_matched_tokens(self, request: Any,
                                   num_computed_tokens: int) -> tuple[int | None, bool]:
        tokens = self._scheduler.match(request, num_computed_tokens)
        return tokens, bool(tokens)

    def update_state_after_alloc(self, request: Any, blocks: Any, num_external_tokens: int) -> None:
        self._scheduler.allocated(request, num_external_tokens)

    def build_connector_meta(self, scheduler_output: Any) -> Step:
        return self._scheduler.take_step(scheduler_output)

    def update_connector_output(self, connector_output: Any) -> None:
        if connector_output.finished_recving:
            self._scheduler.receive(connector_output.finished_recving)

    def request_finished(self, request: Any, block_ids: Any) -> tuple[bool, None]:
        """Keeps no blocks, since an idle engine would make no step that frees them."""
        self._scheduler.finished(request)
        return False, None

    # The workers call these.

    def register_kv_caches(self, kv_caches: dict[str, Any]) -> None:
        self.shutdown()
        self._worker = WorkerHalf(self._vllm_config, caller_with("model_runner"), kv_caches,
                                  **self._options)

    def handle_preemptions(self, kv_connector_metadata: Step) -> None:
        self._worker.prepare(kv_connector_metadata)

    def bind_connector_metadata(self, connector_metadata: Step) -> None:
        super().bind_connector_metadata(connector_metadata)
        self._worker.prepare(connector_metadata)

    def start_load_kv(self, forward_context: Any, **_: Any) -> None:
        self._worker.start(self._get_connector_metadata())

    def wait_for_layer_load(self, layer_name: str) -> None:
        """A request runs only after its load."""

    def save_kv_layer(self, *_: Any, **__: Any) -> None:
        """A page has all layers, so its save starts after the last."""

    def wait_for_save(self) -> None:
        self._worker.save(self._get_connector_metadata())

    def get_finished(self, finished_req_ids: set[str]) -> tuple[None, set[str]]:
        return None, self._worker.take_answers()

    def get_block_ids_with_load_errors(self) -> set[int]:
        return self._worker.take_failed_blocks()

    def shutdown(self) -> None:
        if hasattr(self, "_worker"):
            self._worker.close()
