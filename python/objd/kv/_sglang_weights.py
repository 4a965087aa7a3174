# SPDX-License-Identifier: Apache-2.0
"""The weights of an SGLang server, as far as its options and files tell them."""
import logging
import os
from typing import Any

from objd.kv import _sglang_loads
from objd.kv import _sglang_release as release
from objd.kv._model_files import ModelFiles
from objd.kv._sglang_release import refusal

# With equal files, these options change the keys and values that a model computes or stores.
_MODEL_OPTIONS = ("revision", "quantization", "dtype", "json_model_override_args", "modelopt_quant",
                  "quantization_param_path", "kv_cache_dtype", "indexer_kv_cache_dtype",
                  "qsa_indexer_dtype", "training_free_loop", "inkling2_loop_num_passes",
                  "inkling2_loop_share_cache")
_DRAFT_OPTIONS = ("speculative_algorithm", "speculative_draft_model_revision",
                  "speculative_draft_model_quantization", "speculative_draft_kv_cache_dtype")
# With these formats, the files under the model's path need not have the weights.
_WITHOUT_FILES = ("remote", "remote_instance", "rdma", "private", "ipc_cache")
_NAME_THEM = 'Add "weights": "NAME" to the extra configuration, with a new name for all new weights'

_log = logging.getLogger("objd")


class Weights:
    """`traits` and `draft_traits` describe the weights at the time of its construction.

    `alias` is the user's name for the files, and takes the place of their path and content.
    """

    def __init__(self, alias: object) -> None:
        if alias is not None and not (isinstance(alias, str) and alias):
            raise refusal(f'"weights" is {alias!r}. Pass a string that names the weights')
        self._alias = alias
        self._path = release.option("model", "model_path")
        self._quantization = release.option("model", "quantization")
        self._edition = self._read_edition()
        self._updates = self._count_updates()
        self._loads = _sglang_loads.of_process()
        self._load_count = self._loads.count
        self._have_changed = False
        load_format = release.option("model", "load_format")
        if not alias and ("://" in (self._path or "") or load_format in _WITHOUT_FILES
                          or release.option("model", "weight_cache_mode") == "client"):
            raise refusal(f"it cannot read the weights of {self._path!r}, which do not come from "
                          f"this host's files. {_NAME_THEM}")
        self.traits = [self._name_of(self._path, self._edition[1]), self._edition[1:],
                       load_format == "dummy", list(map(self._name_of, self._adapters())),
                       self._name_of(release.option("model", "quantization_param_path")),
                       release.option("exec", "mamba.mamba_ssm_dtype"),
                       *(release.option("model", name) for name in _MODEL_OPTIONS)]
        self.draft_traits = [self._name_of(release.option("spec", "speculative_draft_model_path"),
                                           release.option("spec", _DRAFT_OPTIONS[1])),
                             *(release.option("spec", name) for name in _DRAFT_OPTIONS)]
        if not self._loads.claim((alias, self._edition[2])):
            self._stop("SGLang's weights were updated in memory, and still have their old name",
                       "Give them a new weight_version")

    def without_path(self, model_name: str) -> str:
        """Puts the alias into a model's name that begins with the path, as it does by default."""
        is_default = release.option("serving", "served_model_name") in (self._path, None)
        if self._alias and is_default and self._path and model_name.startswith(self._path):
            return f"{self._alias}{model_name.removeprefix(self._path)}"
        return model_name

    def have_changed(self) -> bool:
        """Once true, it stays so: a queued write may hold pages of either weights."""
        if not self._have_changed and (self._read_edition() != self._edition or self._is_updated()):
            self._stop("SGLang's weights have changed", "Give them a new weight_version")
        return self._have_changed

    def _stop(self, cause: str, remedy: str) -> None:
        self._have_changed = True
        _log.warning("%s, so objd neither loads nor saves pages. %s, then detach the storage "
                     "backend and attach it again", cause, remedy)

    def _name_of(self, path: str | None, revision: str | None = None) -> object:
        if self._alias and path == self._path:
            return ["alias", self._alias]
        if not path:
            return None
        try:
            files = ModelFiles(path, revision, release.option("model", "download_dir"))
            digest = files.digest()
            changed_at = ModelFiles(path).changed_at()  # also while the digest has read them
        except OSError as error:
            raise refusal(f"it cannot read the files of {path!r} ({error}). {_NAME_THEM}") from None
        if changed_at > self._loads.files_read_at:
            self._stop(f"the files of {path!r} have changed since SGLang began to load them",
                       "Restart the server, or update its weights from disk")
        # The digest has only samples of a large model, so the path counts too.
        return [os.path.realpath(path) if os.path.exists(path) else path, digest]

    def _adapters(self) -> list[str]:
        """Returns the paths of --lora-paths. An adapter that a request loads has random keys."""
        given = release.option("lora", "lora_paths") or ()
        return sorted(each.split("=", 1)[-1] if isinstance(each, str) else each.lora_path
                      for each in (given.values() if isinstance(given, dict) else given))

    def _read_edition(self) -> list[Any]:
        return [release.option("model", "model_path"), release.option("model", "revision"),
                release.option("serving", "weight_version")]

    def _is_updated(self) -> bool:
        """Notices what a comparison cannot. SGLang copies its log for us, so that comes last.

        A reload from the same folder leaves an equal path in another string. The quantization also
        differs while a draft runs, and only a lasting change is in the log.
        """
        if self._loads.count != self._load_count:
            return True
        return ((release.option("model", "model_path") is not self._path
                 or release.option("model", "quantization") != self._quantization)
                and self._count_updates() != self._updates)

    def _count_updates(self) -> int:
        context = release.find("runtime_context", "get_context")()
        return sum("model_path" in fields or "quantization" in fields
                   for _, fields in release.read(context, "overrides_log")())
