# SPDX-License-Identifier: Apache-2.0
"""The weights of an SGLang server, as far as its options tell them."""
import logging
import os
from typing import Any

from objd.kv._sglang_release import Release, refusal

# With equal files, these options change the keys and values that a model computes or stores.
_MODEL_OPTIONS = ("revision", "quantization", "dtype", "json_model_override_args", "modelopt_quant",
                  "quantization_param_path", "kv_cache_dtype", "indexer_kv_cache_dtype",
                  "qsa_indexer_dtype", "training_free_loop", "inkling2_loop_num_passes",
                  "inkling2_loop_share_cache")
_DRAFT_OPTIONS = ("speculative_algorithm", "speculative_draft_model_revision",
                  "speculative_draft_model_quantization", "speculative_draft_kv_cache_dtype")

_log = logging.getLogger("objd")


class Weights:
    """`traits` and `draft_traits` describe the weights at the time of its construction.

    `alias` is the user's name for the files, and takes the place of their path.
    """

    def __init__(self, release: Release, alias: object) -> None:
        if alias is not None and not (isinstance(alias, str) and alias):
            raise refusal(f'"weights" is {alias!r}. Pass a string that names the weights')
        self._release, self._alias = release, alias
        self._path = release.option("model", "model_path")
        self._quantization = release.option("model", "quantization")
        self._edition = self._read_edition()
        self._updates = self._count_updates()
        self._have_changed = False
        self.traits = [self._name_of(self._path), self._edition[1:],
                       release.option("model", "load_format") == "dummy",
                       release.option("exec", "mamba.mamba_ssm_dtype"),
                       *(release.option("model", name) for name in _MODEL_OPTIONS)]
        self.draft_traits = [self._name_of(release.option("spec", "speculative_draft_model_path")),
                             *(release.option("spec", name) for name in _DRAFT_OPTIONS)]

    def without_path(self, model_name: str) -> str:
        """Puts the alias into a model's name that begins with the path, as it does by default."""
        is_default = self._release.option("serving", "served_model_name") in (self._path, None)
        if self._alias and is_default and self._path and model_name.startswith(self._path):
            return f"{self._alias}{model_name.removeprefix(self._path)}"
        return model_name

    def have_changed(self) -> bool:
        """Once true, it stays so: a queued write may hold pages of either weights."""
        if not self._have_changed and (self._read_edition() != self._edition or self._is_updated()):
            self._have_changed = True
            _log.warning("SGLang's weights have changed, so objd neither loads nor saves pages. "
                         "Give the new weights a new weight_version, then detach the storage "
                         "backend and attach it again")
        return self._have_changed

    def _name_of(self, path: str | None) -> object:
        if self._alias and path == self._path:
            return ["alias", self._alias]
        # A relative path or a symbolic link may lead to other files for the next server.
        return os.path.realpath(path) if path and os.path.exists(path) else path

    def _read_edition(self) -> list[Any]:
        option = self._release.option
        return [option("model", "model_path"), option("model", "revision"),
                option("serving", "weight_version")]

    def _is_updated(self) -> bool:
        """Notices what a comparison cannot. SGLang copies its log for us, so that comes last.

        A reload from the same folder leaves an equal path in another string. The quantization also
        differs while a draft runs, and only a lasting change is in the log.
        """
        option = self._release.option
        return ((option("model", "model_path") is not self._path
                 or option("model", "quantization") != self._quantization)
                and self._count_updates() != self._updates)

    def _count_updates(self) -> int:
        if not self._release.is_strict:
            return 0
        context = self._release.find("runtime_context", "get_context")()
        return sum("model_path" in fields or "quantization" in fields
                   for _, fields in self._release.read(context, "overrides_log")())
