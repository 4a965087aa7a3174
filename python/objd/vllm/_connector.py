# SPDX-License-Identifier: Apache-2.0
"""vLLM's interface for KV connectors, from release 0.10.2 on."""
import math
from typing import Any

from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorBase_V1, KVConnectorRole

from objd.vllm._engine import caller_with, refusal
from objd.vllm._scheduler import SchedulerHalf
from objd.vllm._steps import Step
from objd.vllm._worker import WorkerHalf

_OPTIONS: dict[str, tuple[type, ...]] = {
    "socket": (str,), "namespace": (str,), "timeout": (int, float), "hold_bytes": (int,)}


class ObjdConnector(KVConnectorBase_V1):
    """Shares the KV cache of vLLM's servers. vLLM makes one for its scheduler and each worker."""

    requires_kv_delivery = False  # a save that is dropped is only a later miss

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any = None) -> None:
        super().__init__(vllm_config, role, *([] if kv_cache_config is None else [kv_cache_config]))
        transfer = vllm_config.kv_transfer_config
        self._options = transfer.kv_connector_extra_config
        _check_options(self._options)
        _check_model(vllm_config)
        _check_features(vllm_config)
        if hasattr(transfer, "kv_load_failure_policy"):
            transfer.kv_load_failure_policy = "recompute"  # the default fails the request
        if role == KVConnectorRole.SCHEDULER:
            scheduler = caller_with("reset_prefix_cache")
            # Another connector could load blocks of other weights, on which saves would depend.
            if scheduler.vllm_config.kv_transfer_config.kv_connector == "MultiConnector":
                raise refusal("as a part of MultiConnector", "make it the only connector")
            self._scheduler = SchedulerHalf(vllm_config, scheduler)

    # The scheduler calls these.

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

    def handle_preemptions(self, kv_connector_metadata: object) -> None:
        if isinstance(kv_connector_metadata, Step):  # some releases pass request ids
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


def _check_options(options: dict[str, Any]) -> None:
    for name, value in options.items():
        if name not in _OPTIONS:
            raise ValueError(f"ObjdConnector has no option {name!r}: use {', '.join(_OPTIONS)}")
        is_text = str in _OPTIONS[name]
        if type(value) not in _OPTIONS[name] or not (value if is_text else 0 < value < math.inf):
            raise ValueError(f"ObjdConnector's option {name!r} is {value!r}: pass a "
                             f"{'non-empty' if is_text else 'positive'} "
                             f"{_OPTIONS[name][-1].__name__}")


def _check_model(config: Any) -> None:
    model = config.model_config
    for applies, kind in (
            (model.is_encoder_decoder, "an encoder-decoder model"),
            (model.is_attention_free or model.is_hybrid, "a model with state-space layers"),
            (model.runner_type != "generate", f"a {model.runner_type} model")):
        if applies:
            raise refusal(f"{model.model}, which is {kind}")
    # A rank's checksum does not cover the experts of other engines.
    if (config.parallel_config.data_parallel_size > 1 and config.load_config.load_format != "objd"
            and any(size for name, size in vars(model.hf_text_config).items()
                    if name.endswith("_experts"))):
        raise refusal("experts with --data-parallel-size", "add --load-format objd")


def _check_features(config: Any) -> None:
    parallel, draft = config.parallel_config, getattr(config.speculative_config, "method", None)
    for applies, feature in (
            (parallel.decode_context_parallel_size > 1, "--decode-context-parallel-size"),
            (getattr(parallel, "prefill_context_parallel_size", 1) > 1,
             "--prefill-context-parallel-size"),
            # Each rank has a scheduler there, and they would decide differently.
            (parallel.distributed_executor_backend == "external_launcher"
             and parallel.world_size > 1, "several ranks under external_launcher"),
            # The scales would depend on a server's first request.
            (getattr(config.cache_config, "calculate_kv_scales", False), "--calculate-kv-scales"),
            # A draft model's keys and values depend on the token after the page.
            (draft not in (None, "ngram", "suffix"), f"speculative decoding with {draft}")):
        if applies:
            raise refusal(feature, "start vLLM without one of the two")
