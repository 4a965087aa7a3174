# SPDX-License-Identifier: Apache-2.0
"""The checkpoint or folder that the options of `--load-format objd` name."""
import copy
import dataclasses
import hashlib
from contextlib import ExitStack
from typing import Any, NamedTuple

from objd._files import Files
from objd._store import Store
from objd.torch import _tensor_reads
from objd.torch._checkpoint_reader import CheckpointReader
from objd.vllm import _model_folder

_FLAG = "--model-loader-extra-config"
_TYPES: dict[str, tuple[type, ...]] = {
    "checkpoint": (str,), "folder": (str,), "prefix": (str,), "step": (int,), "back": (int,),
    "socket": (str,), "timeout": (float, int), "partial": (bool,)}


class Weights(NamedTuple):
    """One version of a source."""

    title: str  # for messages
    identity: str
    tensors: dict[str, _tensor_reads.Stored]


@dataclasses.dataclass(frozen=True, slots=True)
class Source:
    checkpoint: str = ""
    folder: str = ""
    prefix: str = ""
    step: int | None = None
    back: int = 0
    socket: str | None = None
    timeout: float = 60.0
    partial: bool = False

    @staticmethod
    def parse(options: Any) -> "Source":
        given = dict(options) if isinstance(options, dict) else {}
        for name, value in list(given.items()):
            if name not in _TYPES:
                raise ValueError(f"{_FLAG} has no option {name!r}: it takes {', '.join(_TYPES)}")
            if value is None:
                del given[name]
            elif type(value) not in _TYPES[name]:
                raise ValueError(f"{name!r} in {_FLAG} is {value!r}: pass a value of the type "
                                 f"{_TYPES[name][0].__name__}")
        source = Source(**given)
        if bool(source.checkpoint) == bool(source.folder):
            raise ValueError(f"--load-format objd needs {_FLAG} with either "
                             '{"checkpoint": "NAME"} or {"folder": "NAME"}')
        if source.folder and (source.step is not None or source.back):
            raise ValueError(f"a folder has no steps: remove 'step' and 'back' from {_FLAG}")
        if not source.timeout > 0:
            raise ValueError(f"'timeout' in {_FLAG} is {source.timeout}: pass seconds above 0")
        return source

    def open(self, store: Store, held: ExitStack) -> Weights:
        """Chooses the version. Saves do not free it until `held` is closed."""
        if self.checkpoint:
            reader = CheckpointReader(store, self.checkpoint, step=self.step, back=self.back,
                                      timeout=self.timeout)
            save = reader._hold(held.enter_context(copy.copy(store)))
            tensors = _tensor_reads.of_checkpoint(reader._saves.metadata(save))
            step = "" if save.step is None else f"step {save.step} of "
            title, version = f"{step}the checkpoint {self.checkpoint!r}", save.scope
        else:
            stored = Files(store, timeout=self.timeout, partial=self.partial)
            folder = stored.resolve(self.folder.removeprefix("objd://").strip("/"))
            files, tensors = _model_folder.describe(stored, folder)
            title = f"the folder {folder!r}"
            version = repr([(file.name, file.entry.version, file.entry.size) for file in files])
        identity = hashlib.sha256(repr((version, self.prefix)).encode()).hexdigest()[:32]
        return Weights(title, identity, _tensor_reads.select(tensors, self.prefix))
