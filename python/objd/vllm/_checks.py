# SPDX-License-Identifier: Apache-2.0
"""Refuses, while a server starts, the options and models that a connector cannot serve."""
import functools
import math
import os
import re
from typing import Any

import vllm
from vllm.config import VllmConfig

from objd.vllm._engine import BY_RANK, OFFLOADING, log, refusal

_OPTIONS: dict[str, tuple[type, ...]] = {
    "socket": (str,), "namespace": (str,), "timeout": (int, float), "hold_bytes": (int,)}
_OLDEST, _TESTED = (0, 36), "0.36"
# A request tells whether these will fill its blocks. Other connectors load without a sign.
_PARTNERS = {"NixlConnector", "NixlPullConnector", "NixlPushConnector"}
_ONE_OF_THEM = "start vLLM without one of the two"
_USE_OFFLOADING = f"use {OFFLOADING}"


def check_by_rank(config: Any) -> None:
    _check_both(config, BY_RANK, _OPTIONS)
    _check_no_states(config.model_config)
    # A draft model's keys and values depend on the token after the page.
    if (draft := getattr(config.speculative_config, "method", None)) not in (
            None, "ngram", "suffix"):
        raise refusal(f"speculative decoding with {draft}", _USE_OFFLOADING)


def check_offloading(config: Any) -> None:
    _check_both(config, OFFLOADING, _OPTIONS | {"page_tokens": (int,)})
    model = config.model_config
    # vLLM would keep no state at the end of a block.
    if _has_states(model) and not config.cache_config.enable_prefix_caching:
        raise refusal(f"the state layers of {model.model} without vLLM's prefix cache",
                      "pass --enable-prefix-caching", by=OFFLOADING)
    if config.parallel_config.nnodes_within_dp > 1:
        raise on_other_hosts()


def check_release() -> None:
    """A build from a clone without tags calls itself 0.1, and counts as new."""
    release = re.match(r"(\d+)\.(\d+)", vllm.__version__)
    if release and (0, 1) < (int(release[1]), int(release[2])) < _OLDEST:
        raise refusal(f"vLLM {vllm.__version__}", "install vLLM %d.%d or later" % _OLDEST,
                      by="objd")


def check_partners(transfer: Any, name: str) -> None:
    """`transfer` is the server's whole configuration, of which a connector sees only its part."""
    if transfer.kv_connector != "MultiConnector":
        return
    if name == BY_RANK:
        raise refusal("as a part of MultiConnector",
                      f"make it the only connector, or {_USE_OFFLOADING}")
    others = _connectors(transfer)
    if name in others:
        others.remove(name)
    if unknown := set(others) - _PARTNERS:
        raise refusal(f"beside {min(unknown)}, which could load blocks of other weights",
                      "combine it only with NixlConnector", by=name)


def on_other_hosts() -> ValueError:
    return refusal("ranks that do not share /dev/shm with the scheduler",
                   f"run all on one host, or use {BY_RANK}", by=OFFLOADING)


def warn(config: Any, name: str) -> None:
    if not vllm.__version__.startswith(f"{_TESTED}."):
        log.warning("objd has tested %s with vLLM %s, and this is %s", name, _TESTED,
                    vllm.__version__)
    algorithm = config.cache_config.prefix_caching_hash_algo
    if name == OFFLOADING and "xxhash" in algorithm and "PYTHONHASHSEED" not in os.environ:
        log.warning("no other server will find this one's pages in objd, because %s has a random "
                    "seed: give all servers one PYTHONHASHSEED, or use sha256", algorithm)


def watch_configurations() -> None:
    """Adds the checks that come too late in a connector's constructor, or never."""
    adapt_to_model = VllmConfig.try_verify_and_update_config

    @functools.wraps(adapt_to_model)
    def checked(config: Any) -> None:
        names = {BY_RANK, OFFLOADING}.intersection(_connectors(config.kv_transfer_config))
        if names or config.load_config.load_format == "objd":
            check_release()
        if not names or config.model_config is None:
            return adapt_to_model(config)  # type: ignore[no-any-return]
        name, cache = min(names), config.cache_config
        if cache.kv_offloading_size is not None:
            raise refusal("with --kv-offloading-size, which would replace it",
                          f"remove that flag; {OFFLOADING} has the option hold_bytes", by=name)
        check_partners(config.kv_transfer_config, name)
        if name == BY_RANK:
            _check_no_states(config.model_config)
        # vLLM turns its cache off if a block may depend on the tokens after it, which shows only
        # while the cache is on. State layers adapt to the flag, and are refused without it.
        wanted = cache.enable_prefix_caching
        was_caching = cache.enable_prefix_caching = wanted or not _has_states(config.model_config)
        try:
            adapt_to_model(config)
            is_caching = cache.enable_prefix_caching
        finally:
            cache.enable_prefix_caching = wanted
        if was_caching and not is_caching:
            raise refusal(f"{config.model_config.model}, for which vLLM turns its own prefix cache "
                          "off", by=name)

    VllmConfig.try_verify_and_update_config = checked


def _connectors(transfer: Any) -> list[str]:
    if transfer is None:
        return []
    if transfer.kv_connector != "MultiConnector":
        return [transfer.kv_connector]
    return [str(each.get("kv_connector"))
            for each in transfer.kv_connector_extra_config.get("connectors", ())]


def _has_states(model: Any) -> bool:
    return bool(model.is_attention_free or model.is_hybrid)


def _check_no_states(model: Any) -> None:
    if _has_states(model):
        raise refusal(f"{model.model}, which is a model with state-space layers", _USE_OFFLOADING)


def _check_both(config: Any, name: str, options: dict[str, tuple[type, ...]]) -> None:
    _check_options(config.kv_transfer_config.kv_connector_extra_config, name, options)
    _check_model(config, name)
    _check_features(config, name)


def _check_options(given: dict[str, Any], name: str, known: dict[str, tuple[type, ...]]) -> None:
    for option, value in given.items():
        if option not in known:
            raise ValueError(f"{name} has no option {option!r}: use {', '.join(known)}")
        is_text = str in known[option]
        if type(value) not in known[option] or not (value if is_text else 0 < value < math.inf):
            raise ValueError(f"{name}'s option {option!r} is {value!r}: pass a "
                             f"{'non-empty' if is_text else 'positive'} "
                             f"{known[option][-1].__name__}")


def _check_model(config: Any, name: str) -> None:
    model = config.model_config
    for applies, kind in ((model.is_encoder_decoder, "an encoder-decoder model"),
                          (model.runner_type != "generate", f"a {model.runner_type} model")):
        if applies:
            raise refusal(f"{model.model}, which is {kind}", by=name)
    # A rank's checksum does not cover the experts of other engines.
    if (config.parallel_config.data_parallel_size > 1 and config.load_config.load_format != "objd"
            and any(size for setting, size in vars(model.hf_text_config).items()
                    if setting.endswith("_experts"))):
        raise refusal("experts with --data-parallel-size", "add --load-format objd", by=name)


def _check_features(config: Any, name: str) -> None:
    parallel = config.parallel_config
    for applies, feature in (
            (parallel.decode_context_parallel_size > 1, "--decode-context-parallel-size"),
            (parallel.prefill_context_parallel_size > 1, "--prefill-context-parallel-size"),
            # Each rank has a scheduler there, and they would decide differently.
            (parallel.distributed_executor_backend == "external_launcher"
             and parallel.world_size > 1, "several ranks under external_launcher")):
        if applies:
            raise refusal(feature, _ONE_OF_THEM, by=name)
