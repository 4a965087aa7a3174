# SPDX-License-Identifier: Apache-2.0
"""The modules of the package import each other in no circle.

The test reads the sources, so imports in functions and under TYPE_CHECKING count too.
"""
import ast
import graphlib
import pathlib
import re

import pytest

PYTHON = pathlib.Path(__file__).resolve().parents[2] / "python"


def imported_names(source):
    """Yields the full name of everything that a module of the package imports."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = f"objd.{node.module or ''}".rstrip(".") if node.level else node.module
            yield from (f"{module}.{alias.name}" for alias in node.names)


def find_circle(sources):
    """Returns the modules of one circle, or an empty list. `sources` has the text of each."""
    graph = graphlib.TopologicalSorter()
    for module, source in sources.items():
        for name in imported_names(source):
            package, member, *_ = *name.split("."), None
            if package == "objd":
                graph.add(module, member if member in sources else "__init__")
    try:
        graph.prepare()
    except graphlib.CycleError as error:
        return error.args[1]
    return []


def test_the_package_has_no_import_circle():
    sources = {path.stem: path.read_text() for path in (PYTHON / "objd").glob("*.py")}
    # The module ast cannot parse Cython, so only the import lines stand for the compiled module.
    cython = "".join(path.read_text() for path in (PYTHON / "core").glob("*.p*"))
    sources["_core"] = "\n".join([(PYTHON / "objd/_core.pyi").read_text(),
                                  *re.findall(r"\b(?:from|import) objd\b.*", cython)])
    assert "_store" in sources
    assert find_circle(sources) == []


@pytest.mark.parametrize("source", [
    "if TYPE_CHECKING:\n    from objd.upper import Upper", "def late():\n    import objd.upper",
    "from objd import upper", "from . import upper", "from .upper import Upper",
    "from objd import Upper", "import objd"])
def test_each_form_of_import_closes_a_circle(source):
    sources = {"__init__": "from objd.upper import Upper", "upper": "from objd import lower"}
    assert find_circle({**sources, "lower": "import os"}) == []
    assert "lower" in find_circle({**sources, "lower": source})
