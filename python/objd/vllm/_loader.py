# SPDX-License-Identifier: Apache-2.0
"""vLLM's `--load-format objd`.

A load has two phases, and all ranks end each of them together. The first chooses the weights and
changes nothing. The second overwrites the model, which refuses to run until that has succeeded.
"""
import contextlib
import math
import weakref
from collections.abc import Iterator
from typing import Any

from vllm.config import LoadConfig
from vllm.model_executor import model_loader
from vllm.model_executor.layers.linear import MergedColumnParallelLinear, QKVParallelLinear

from objd import _reports
from objd._store import connect
from objd.torch._tensor_reads import TensorReads
from objd.vllm import _engine, _ranks, _weights
from objd.vllm._source import Source, Weights

_Tensors = Iterator[tuple[str, Any]]
_Shapes = dict[str, tuple[int, ...]]

_MIXED = "the weights are mixed, and the model refuses to run: restart the server"

# What each model was loaded from. vLLM may make a new loader for each reload.
_tensor_shapes: weakref.WeakKeyDictionary[Any, _Shapes] = weakref.WeakKeyDictionary()


def register() -> None:
    model_loader.register_model_loader("objd")(ObjdLoader)


class ObjdLoader(model_loader.BaseModelLoader):
    def download_model(self, model_config: Any) -> None:
        """The weights are fetched while they are loaded."""

    def load_model(self, vllm_config: Any, model_config: Any, *args: Any, **kwargs: Any) -> Any:
        if _is_draft(vllm_config, model_config):
            own = LoadConfig(download_dir=self.load_config.download_dir)
            return model_loader.get_model_loader(own).load_model(vllm_config, model_config, *args,
                                                                 **kwargs)
        return super().load_model(vllm_config, model_config, *args, **kwargs)

    def reload_model(self, vllm_config: Any, model_config: Any, *args: Any, **kwargs: Any) -> None:
        """A draft keeps its own files' weights. It may live on one stage of a pipeline alone."""
        if not _is_draft(vllm_config, model_config):
            self.load_config = vllm_config.load_config  # vLLM keeps a loader that has this method
            super().reload_model(vllm_config, model_config, *args, **kwargs)

    def load_weights(self, model: Any, model_config: Any) -> None:
        """The first load. vLLM then converts the weights for its kernels."""
        if model in _tensor_shapes:
            raise ValueError("objd has already loaded this model: call vLLM's reload_weights")
        with contextlib.ExitStack() as held:
            weights, tensors = self._prepare(model, model_config, held, is_reload=False)
            with self._overwriting(model, model_config, weights, is_reload=False):
                _fill(model, tensors, model_config.quantization is None)

    def get_all_weights(self, model_config: Any, model: Any) -> _Tensors:
        """A reload. vLLM takes the model apart before it asks for a tensor."""
        def overwrite(held: contextlib.ExitStack, weights: Weights, tensors: _Tensors) -> _Tensors:
            with held, self._overwriting(model, model_config, weights, is_reload=True):
                yield from tensors

        with contextlib.ExitStack() as held:
            weights, tensors = self._prepare(model, model_config, held, is_reload=True)
            still_held = held.pop_all()
        return overwrite(still_held, weights, tensors)

    def _prepare(self, model: Any, config: Any, held: contextlib.ExitStack,
                 is_reload: bool) -> tuple[Weights, _Tensors]:
        outcome = "objd cannot load the weights" + ", and has changed none" * is_reload
        with _ranks.together(outcome):
            source = Source.parse(self.load_config.model_loader_extra_config)
            _check_not_mixed(model)
            store = held.enter_context(connect(source.socket))
            chosen = source.open(store, held) if _ranks.is_first() else None
            node = _reports.Node(store).id
            readers = _ranks.meet(node).count(node)
            weights: Weights = _ranks.of_first(chosen)
            reads = TensorReads(store, weights.tensors, source.timeout, readers)
            held.callback(reads.close)
            if is_reload:
                _check_same_tensors(model, config, weights)
                reads.secure()
            return weights, _in_step(reads, min(_ranks.meet(reads.window_bytes)))

    @contextlib.contextmanager
    def _overwriting(self, model: Any, config: Any, weights: Weights,
                     is_reload: bool) -> Iterator[None]:
        for owner, name in _outputs(model):
            setattr(owner, name, _Refusal(getattr(owner, name)))
        _weights.begin_change()
        with _ranks.together(f"objd cannot load {weights.title}" + f": {_MIXED}" * is_reload):
            yield
        _weights.end_change(weights.identity)
        for owner, name in _outputs(model):
            setattr(owner, name, getattr(owner, name).replaced)
        _tensor_shapes[model] = _shapes_of_tensors(config, weights)
        _engine.log.info("objd has loaded %s", weights.title)


def _is_draft(config: Any, model_config: Any) -> bool:
    drafts = config.speculative_config
    return bool(drafts) and (
        drafts.draft_model_config is model_config is not drafts.target_model_config)


class _Refusal:
    def __init__(self, replaced: object) -> None:
        self.replaced = replaced

    def __call__(self, *args: Any, **kwargs: Any) -> None:
        raise RuntimeError(f"a load from objd has failed halfway: {_MIXED}")


def _outputs(model: Any) -> list[tuple[Any, str]]:
    """Returns the methods that end a step. Unlike forward(), no captured graph replaces them."""
    both = (model, "compute_logits"), (getattr(model, "pooler", None), "forward")
    return [(owner, name) for owner, name in both if hasattr(owner, name)]


def _in_step(reads: TensorReads, window_bytes: int) -> _Tensors:
    """A rank that ran ahead would evict the copies that the others of its node still need."""
    size = 0
    for name, tensor in reads:
        size += tensor.nbytes
        yield name, tensor
        if size >= window_bytes:
            _ranks.meet()
            size = 0


def _fill(model: Any, tensors: _Tensors, is_checked: bool) -> None:
    """A quantized model is not checked, since it computes some parameters itself."""
    # vLLM reports a fused parameter as loaded after any one of its parts.
    fused = {name: parameter.data for path, module in model.named_modules()
             if is_checked and isinstance(module, (MergedColumnParallelLinear, QKVParallelLinear))
             for name, parameter in module.named_parameters(path, recurse=False)
             if not parameter.is_meta}
    for each in fused.values():
        each.fill_(math.nan)
    wanted = dict(model.named_parameters()).keys()
    advice = "the names must be those of the model's own files, so check the model and 'prefix'"
    current = None  # the tensor that the model is working on

    def noted() -> _Tensors:
        nonlocal current
        for name, tensor in tensors:
            current = f"{name} of the shape {list(tensor.shape)}"
            yield name, tensor
            current = None

    try:
        loaded = model.load_weights(noted())
    except Exception as error:
        if current is None:
            raise
        raise ValueError(f"the model rejects {current} ({error!r}): {advice}") from error
    for _ in tensors:  # all ranks must meet equally often
        pass
    missing = {name for name, each in fused.items() if each.isnan().any()}
    if is_checked and loaded is not None:
        missing |= wanted - loaded
    if missing:
        raise ValueError(f"{len(missing)} of the model's parameters are missing, incomplete or "
                         f"NaN, such as {', '.join(sorted(missing)[:3])}: {advice}")


def _shapes_of_tensors(config: Any, weights: Weights) -> _Shapes:
    """A tied head is left out, since a state dict has it and a folder does not."""
    is_tied = getattr(config.hf_config, "tie_word_embeddings", False)
    return {name: each.shape for name, each in weights.tensors.items()
            if not (is_tied and name.endswith("lm_head.weight"))}


def _check_same_tensors(model: Any, config: Any, weights: Weights) -> None:
    new = _shapes_of_tensors(config, weights)
    old = _tensor_shapes.get(model, new)
    if differences := old.items() ^ new.items():
        name = min(differences)[0]
        raise ValueError(f"{name} is {new.get(name, 'missing')} in {weights.title}, and was "
                         f"{old.get(name, 'missing')} in the last load: save the same names and "
                         "shapes, or restart the server")


def _check_not_mixed(model: Any) -> None:
    if any(isinstance(getattr(owner, name), _Refusal) for owner, name in _outputs(model)):
        raise ValueError("the weights are mixed, and vLLM may keep tensors of the failed reload "
                         "for the next one: restart the server")
