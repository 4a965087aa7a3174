# SPDX-License-Identifier: Apache-2.0
"""The code of the README and the guide runs, and the reference names the whole API."""
import importlib.util
import inspect
import os
import pathlib
import re
import subprocess
import sys
import types

import pytest

import objd
import objd.kv

SOURCE = pathlib.Path(__file__).resolve().parents[2]
GUIDE = (SOURCE / "docs/guide/python.md").read_text()
README = (SOURCE / "README.md").read_text()


def test_each_code_block_of_the_readme_has_a_test():
    blocks = re.findall(r"^ *(?:```|~~~)(?s:.*?)^ *(?:```|~~~)$|(?:^(?: {4}|\t).*\n)+", README,
                        re.MULTILINE)
    tested = [
        r"(    ci/(demo|test) +#.*\n)+",  # CI runs these
        r"(?s)```python\n.*objd\.start.*",  # the next test
        r"(    \$ .*\n)+",  # tests/tools/readme_tour_test.sh
        r"(?s)```python\n.*CheckpointWriter.*",  # tests/python/hosts/training_test.py
    ]
    assert len(blocks) == len(tested), "give each block a test, and list it here"
    for pattern, block in zip(tested, blocks):
        assert re.fullmatch(pattern, block)


def test_the_put_and_get_of_the_readme_run():
    code = re.search(r"^```python\n(.*?)^```$", README, re.DOTALL | re.MULTILINE)[1]
    command = [sys.executable, "-c", code]
    assert subprocess.check_output(command, timeout=120) == b"4999950000\n"


@pytest.mark.parametrize("page", ["python.md", "streams.md"])
def test_the_code_of_the_guide_runs(page):
    text = (SOURCE / "docs/guide" / page).read_text()
    blocks = re.findall(r"^```python\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)
    assert blocks
    subprocess.run([sys.executable, "-W", "error::ResourceWarning", "-c", "\n".join(blocks)],
                   check=True, timeout=120)


def test_the_trainers_folder_comes_back_on_the_systems_python(tmp_path):
    guide = (SOURCE / "docs/guide/trainers.md").read_text()
    names = {"fs": types.SimpleNamespace(open=lambda path, mode="rb": open(path, mode))}
    exec(re.search(r"(?s)## Folders.*?```python\n(.*?)```", guide)[1], names)
    (tmp_path / "saved/step").mkdir(parents=True)
    (tmp_path / "saved/step/state").write_text("3")
    names["upload"](tmp_path / "saved", tmp_path / "archive")
    with names["downloaded"](tmp_path / "archive") as folder:
        assert pathlib.Path(folder, "step/state").read_text() == "3"


def test_the_mpi_command_of_the_guide_runs(tmp_path):
    command = re.search(r"^mpirun .*", GUIDE, re.MULTILINE)[0]
    command = command.replace("objrun python3", f"objrun --memory 32M {sys.executable}")
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith(("OBJD_", "OBJRUN_", "OMPI_", "PMI", "SLURM"))}
    environment.update(
        OMPI_ALLOW_RUN_AS_ROOT="1", OMPI_ALLOW_RUN_AS_ROOT_CONFIRM="1",
        OMPI_MCA_rmaps_base_oversubscribe="1", OMPI_MCA_mpi_yield_when_idle="1",
        OMPI_MCA_oob_tcp_if_include="lo", OMPI_MCA_pml="ob1", OMPI_MCA_btl="self,vader",
        PRTE_MCA_rmaps_default_mapping_policy="slot:oversubscribe",
        OMPI_MCA_osc="^ucx", HOME=str(tmp_path))
    output = subprocess.check_output(command.split(), cwd=SOURCE, env=environment, timeout=120)
    assert output == b"4 ranks summed 500000 rows: 249999500000\n"


@pytest.fixture
def calls():
    spec = importlib.util.spec_from_file_location("calls", SOURCE / "ci/manual/python_calls.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def test_the_reference_names_the_whole_api(calls):
    reference = calls.expand((SOURCE / "docs/reference/python.md").read_text())
    members = [name for kind in (objd.Store, objd.Draft, objd.Id, objd.Scope, objd.Ref,
                                 objd.AsyncStore, objd.StreamWriter, objd.StreamReader, objd.Step)
               for name in dir(kind)]
    names = {name for name in objd.__all__ + members if not name.startswith("_")}
    assert [name for name in names if not re.search(rf"[`.]{name}\b", reference)] == []


def entries_of(calls, page):
    text = calls.expand((SOURCE / "docs/reference" / page).read_text())
    return dict(re.findall(r"(?ms)^### `(.*?)`$(.*?)(?=^#|\Z)", text))


@pytest.mark.parametrize("page, module", [("python.md", objd), ("serving.md", objd.kv)])
def test_each_public_name_has_an_entry(calls, page, module):
    entries = entries_of(calls, page)
    for name in set(module.__all__) - {"Key"}:  # an alias
        if name.endswith("Error"):
            continue
        kind, entry = getattr(module, name), entries[f"{module.__name__}.{name}"]
        for member in {each for each in dir(kind) if each[0] != "_"} - set(dir(tuple)):
            if member in inspect.get_annotations(kind):
                assert f"`{member}`" in entry
            else:
                assert f"{name}.{member}" in entries


def test_the_entries_of_objd_torch_leave_out_the_hooks_of_pytorch(calls):
    entries = entries_of(calls, "training.md")
    assert {"CheckpointWriter.delete", "CheckpointReader.export", "Dataset.prefetch"} <= {*entries}
    assert "CheckpointWriter.write_data" not in entries


def test_the_plain_page_names_each_call_of_the_store():
    page = (SOURCE / "docs/reference/python.md").read_text()
    table = re.search(r"(?s)## Store\n(.*?)\n## ", page)[1]
    assert [name for name in dir(objd.Store) if name[0] != "_" and f"`{name}`" not in table] == []


@pytest.mark.parametrize("title, signature", [
    ("objd.connect", "connect(socket=None, *, read_only=False)"),
    ("objd.Id", "Id(raw)"),
    ("Store.closed", "closed: bool"),
    ("AsyncStore.read", "await read(key, timeout=..., *, if_exists=False)")])
def test_an_entry_begins_with_its_signature(calls, title, signature):
    assert entries_of(calls, "python.md")[title].startswith(f"\n\n```python\n{signature}\n```\n")


@pytest.mark.parametrize("page, message", [
    ("<!-- calls: shop.Till -->", "shop.Till is no class or function"),
    ("<!-- calls: shop.Cart -->", "shop.Cart.add has no docstring"),
    ("## shop.Cart\n<!-- calls: shop.Cart -->", "shop.Cart would take the anchor")])
def test_a_bad_marker_is_an_error(calls, tmp_path, page, message):
    (tmp_path / "shop.py").write_text('class Cart:\n    "A cart."\n    def add(self): ...\n')
    calls.SOURCES = tmp_path
    with pytest.raises(ValueError, match=message):
        calls.expand(page)
