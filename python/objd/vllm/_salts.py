# SPDX-License-Identifier: Apache-2.0
"""Puts the weights into each request's hashes, and so into vLLM's caches and objd's keys."""
import functools
import time
import uuid
from dataclasses import dataclass
from typing import Any

from objd.vllm import _engine, _keys

# These calls of the workers only read. A probe for readiness makes the first every few seconds.
_READING = "has_incomplete_weight_update", "compute_weight_checksums", "get_model_inspection"


@dataclass(slots=True)
class _Request:
    request: Any
    client_salt: str | None
    # Its blocks may differ from those that the weights make of its tokens, so they stay apart.
    is_apart: bool
    weights: str = ""  # their name, once the request has its salt
    is_shared: bool = False


class Salts:
    """Any call of the workers and any reset puts the weights in doubt, until the next step.

    A request that arrives in doubt has random hashes. It thus finds no block before it has its
    salt, even if vLLM does not let it wait.
    """

    def __init__(self, engine: Any, scheduler: Any, layout: object) -> None:
        """`engine` is vLLM's EngineCore, and `layout` what else the bytes of a page depend on."""
        self._engine, self._layout = engine, layout
        self._is_sure = False
        self._checksum = self._first_checksum = ""
        self._has_new_weights = False
        self._name = ""  # the checksum, unless that is spoiled
        self._spoiled: set[str] = set()  # requests have computed with other weights under these
        self._requests: dict[str, _Request] = {}
        events = engine.vllm_config.kv_events_config
        # Routers compute the hashes of KV events themselves, so the first weights get no salt.
        self._has_events = bool(events and events.enable_kv_cache_events)
        call_workers = engine.collective_rpc

        @functools.wraps(call_workers)
        def call_in_doubt(method: Any, *arguments: Any, **options: Any) -> Any:
            if method not in _READING:
                self._doubt()
            return call_workers(method, *arguments, **options)

        engine.collective_rpc = call_in_doubt
        # vLLM demands this call from a program that has written to the parameters by itself.
        _engine.call_before(scheduler, "reset_prefix_cache", self._doubt)

    def add(self, request: Any) -> None:
        params = request.kv_transfer_params or {}
        # NIXL brings blocks from a server whose weights are unknown. A resumable request may take
        # tokens back.
        is_apart = bool(params.get("do_remote_prefill") or params.get("remote_block_ids")
                        or request.resumable)
        state = self._requests[request.request_id] = _Request(request, request.cache_salt, is_apart)
        if self._is_sure:
            self._salt(state)
        else:
            _engine.set_salt(request, uuid.uuid4().hex)

    def remove(self, request_id: str) -> None:
        self._requests.pop(request_id, None)

    def check(self) -> None:
        """Ends the doubt. REQUIRES: the engine is about to run the model, so it does not sleep."""
        if self._is_sure:
            return
        began = time.monotonic()
        checksum = _keys.digest(self._engine.model_executor.collective_rpc(_keys.of_rank),
                                self._layout, self._has_events)[:32]
        _engine.log.info("objd has summed the weights in %.2f s: %s", time.monotonic() - began,
                         checksum)
        if checksum != self._checksum:
            self._change_to(checksum)
        self._is_sure = True
        for state in self._requests.values():
            if not state.weights:
                self._salt(state)

    def prefix(self, request_id: str) -> str | None:
        """Returns the start of the request's keys in objd, or None if it shares no page."""
        state = self._requests.get(request_id)
        return state.weights if state and state.is_shared else None

    def _doubt(self) -> None:
        self._is_sure = False

    def _change_to(self, checksum: str) -> None:
        for state in self._requests.values():
            if state.weights and not state.request.is_finished():
                self._spoiled.add(state.weights)
                state.is_shared = False
        self._has_new_weights = bool(self._checksum)
        self._first_checksum = self._first_checksum or checksum
        self._checksum = self._name = checksum
        if checksum in self._spoiled:
            self._name = uuid.uuid4().hex
            _engine.log.warning("this server shares no page of these weights in objd, since a "
                                "request was running when they were last replaced")

    def _salt(self, state: _Request) -> None:
        request, salt = state.request, state.client_salt
        if state.is_apart or not (self._has_events and self._name == self._first_checksum):
            salt = _keys.digest(self._name, salt, state.is_apart)
        if salt != request.cache_salt:
            _engine.set_salt(request, salt)
        state.weights = self._name
        # vLLM's cache of encoded images outlives the weights that have encoded them.
        state.is_shared = not state.is_apart and _keys.has_known_inputs(request) and all(
            _keys.is_hash(each.identifier) and not self._has_new_weights
            for each in request.mm_features)
