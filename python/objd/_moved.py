# SPDX-License-Identifier: Apache-2.0
"""Keeps the pickles of earlier releases readable.

Users pickle data sets, checkpoints and their readers and writers, and a pickle names the module of
each class. The import must stay lazy, because these modules need PyTorch.
"""
import dataclasses
import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, TypeVar, cast

_Kind = TypeVar("_Kind", bound=type)

_NEW_NAMES = {f"objd.{name}": f"objd.torch.{name}" for name in (
    "_catalog", "_checkpoint", "_checkpoint_reader", "_dataset", "_samples", "_saves")}


class _Importer:
    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, cast(Any, self)) if name in _NEW_NAMES else None

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module(_NEW_NAMES[module.__name__])


def install() -> None:
    """The importer comes first, because `meson install` leaves an older release's files behind."""
    sys.meta_path.insert(0, _Importer())


def has_grown(kind: _Kind) -> _Kind:
    """For a frozen dataclass. The fields that an older pickle lacks get their defaults."""
    def set_state(self: object, state: list[object]) -> None:
        for number, field in enumerate(dataclasses.fields(kind)):
            value = state[number] if number < len(state) else field.default
            object.__setattr__(self, field.name, value)

    setattr(kind, "__setstate__", set_state)
    return kind
