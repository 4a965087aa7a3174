# SPDX-License-Identifier: Apache-2.0
"""The weights behind the models' names in LMCache's keys. Engines pass their model's path."""
import dataclasses
import logging
import threading
import time

from objd.kv._model_files import ModelFiles

_CHECK_SECONDS = 1.0  # no engine starts on new files in less

_log = logging.getLogger("objd")


@dataclasses.dataclass(slots=True)
class _Model:
    files: ModelFiles
    prefix: str
    checked_at: float


class Models:
    """Threads may share it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._models: dict[str, _Model | None] = {}

    def prefix(self, name: str) -> str | None:
        """Returns what precedes the model's keys, which is empty if this host lacks its files.

        Once the files have changed it returns None for good: an engine may have either weights, and
        LMCache's own memory has chunks of the old ones.
        """
        with self._lock:
            try:
                if name not in self._models:
                    digest = (files := ModelFiles(name)).digest()
                    self._models[name] = _Model(files, f"{digest}/" if digest else "", 0.0)
                model, now = self._models[name], time.monotonic()
                if model is not None and now >= model.checked_at + _CHECK_SECONDS:
                    if ModelFiles(name) != model.files:
                        raise OSError("its files have changed")
                    model.checked_at = now
            except OSError as error:
                model = self._models[name] = None
                _log.warning("objd neither loads nor saves chunks of the model %r (%s). Restart "
                             "LMCache's server together with its engines", name, str(error))
            return None if model is None else model.prefix
