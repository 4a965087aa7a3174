# SPDX-License-Identifier: Apache-2.0
"""The digest of a model's files follows their content, and nothing that differs between hosts."""
import json
import os
import shutil
import zipfile

import pytest

from objd.kv import _model_files
from objd.kv._model_files import ModelFiles

TENSORS = [3 << 20, 40, 40_000, 3 << 20]  # their sizes


def digest(path):
    return ModelFiles(str(path)).digest()


def write(path, tensors):
    path.parent.mkdir(exist_ok=True)
    if path.suffix == ".bin":
        with zipfile.ZipFile(path, "w") as archive:
            for number, tensor in enumerate(tensors):
                archive.writestr(zipfile.ZipInfo(f"data/{number}"), tensor)
        return
    header, end = {"__metadata__": {}}, 0
    for number, tensor in enumerate(tensors):
        header[str(number)] = {"data_offsets": [end, end := end + len(tensor)]}
    text = json.dumps(header).encode() if path.suffix == ".safetensors" else b"GGUF"
    path.write_bytes(len(text).to_bytes(8, "little") + text + b"".join(tensors))


@pytest.fixture
def sampled(monkeypatch):
    """A model of a few megabytes then counts as large."""
    monkeypatch.setattr(_model_files, "_WHOLE_BYTES_MAX", 0)
    monkeypatch.setattr(_model_files, "_SPREAD_PIECES", 16)


@pytest.mark.parametrize("name", [
    "model.safetensors", "pytorch_model.bin", "model.gguf", "part/model.pt", "config.json",
    "hf_quant_config.json", "modeling.py"])
def test_each_byte_of_a_small_model_counts(tmp_path, name):
    tensors = list(map(bytearray, TENSORS))
    write(tmp_path / name, tensors)
    before = digest(tmp_path)
    tensors[0][1_234_567] = 1
    write(tmp_path / name, tensors)
    assert digest(tmp_path) != before


@pytest.mark.parametrize("name", ["model.safetensors", "pytorch_model.bin"])
def test_both_ends_of_each_tensor_of_a_large_model_count(tmp_path, sampled, name):
    tensors = list(map(bytearray, TENSORS))
    write(tmp_path / name, tensors)
    digests = {digest(tmp_path)}
    for tensor in tensors:
        for place in 0, -1:
            tensor[place] = 1
            write(tmp_path / name, tensors)
            digests.add(digest(tmp_path))
    assert len(digests) == 1 + 2 * len(tensors)


def test_a_large_file_of_any_format_has_samples_all_over_and_in_all_its_parts(tmp_path, sampled):
    first, second = (tmp_path / f"m[1]-0000{number}-of-00002.gguf" for number in (1, 2))
    write(first, [bytes(4 << 20)])
    write(second, [bytes(4 << 20)])
    before = digest(first)
    write(second, [bytes(1 << 20), b"1" * (1 << 20), bytes(2 << 20)])
    assert digest(first) != before


def test_a_copy_with_other_times_and_notes_has_the_same_digest(tmp_path):
    write(tmp_path / "one/model.safetensors", [b"weights"])
    shutil.copytree(tmp_path / "one", other := tmp_path / "two")
    os.utime(other / "model.safetensors", (1, 1))
    for name in "README.md", "trainer_state.json", "checkpoint-9/model.pt", ".cache/config.json":
        write(other / name, [b"more"])
    (other / "loop").symlink_to(".")
    assert digest(tmp_path / "one") == digest(other) is not None
    assert digest(tmp_path / "absent") is None


@pytest.mark.parametrize("start", [b"", b"PK\3\4", b"\2" + bytes(7) + b"{]", b"\xff" * 8 + b"{",
                                   b"\7" + bytes(7) + b'{"a":1}'])
def test_a_damaged_file_has_a_digest(tmp_path, sampled, start):
    (tmp_path / "model.safetensors").write_bytes(start + bytes(2 << 20))
    assert digest(tmp_path)
