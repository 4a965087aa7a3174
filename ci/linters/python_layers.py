# SPDX-License-Identifier: Apache-2.0
"""The rules for imports in the Python package and in tests; ci/check_layers.py applies them.

They read the sources, so imports in functions and under TYPE_CHECKING count too.
"""
import ast
import graphlib
import pathlib
import re
from collections.abc import Iterator

# Each adapter may import the core, and these other adapters. All other modules are the core.
ADAPTERS: dict[str, list[str]] = {"torch": ["fsspec"], "kv": [], "vllm": ["kv", "torch"],
                                  "fsspec": [], "zarr": [], "ray": []}
# The store is built from these packages, so they may not import it.
PARTS = {"_calls", "_device", "_reads", "_values"}
STORE = {"_base_store", "_store", "_async_store"}
TOP_MODULES_MAX = 30


def imported_names(source: str, package: tuple[str, ...]) -> Iterator[str]:
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = package[:len(package) + 1 - node.level] if node.level else ()
            for alias in node.names:
                yield ".".join(filter(None, [*base, node.module, alias.name]))


def import_graph(python: pathlib.Path) -> dict[str, set[str]]:
    """Returns the modules of the package that each of its modules imports."""
    names = {}
    for path in sorted([*python.glob("objd/**/*.py"), *python.glob("objd/*.pyi")]):
        parts, source = path.relative_to(python).with_suffix("").parts, path.read_text()
        if path.name == "_core.pyi":  # ast cannot parse Cython, so only its import lines count
            cython = "".join(each.read_text() for each in python.glob("core/*.p*"))
            source = "\n".join([source, *re.findall(r"\b(?:from|import) objd\b.*", cython)])
        names[".".join(parts).removesuffix(".__init__")] = [*imported_names(source, parts[:-1])]
    return {module: {name if name in names else name.rpartition(".")[0] for name in imported}
            & names.keys() for module, imported in names.items()}


def may_import(module: str, target: str) -> bool:
    own, other = (f"{name}.".split(".")[1] for name in (module, target))
    if other in ADAPTERS:
        return other == own or other in ADAPTERS.get(own, [])
    return own not in PARTS or other not in STORE


def violations(root: pathlib.Path) -> Iterator[str]:
    graph = import_graph(root / "python")
    for module, targets in graph.items():
        yield from (f"{module} may not import {target}" for target in sorted(targets)
                    if not may_import(module, target))
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        yield f"these modules import each other in a circle: {', '.join(error.args[1])}"
    if len([*root.glob("python/objd/*.py*")]) > TOP_MODULES_MAX:
        yield f"python/objd has more than {TOP_MODULES_MAX} modules: move some into a package"
    for path in sorted(root.glob("tests/**/*.py")):
        for name in imported_names(path.read_text(), ()):
            if any(part.endswith("_test") for part in name.split(".")):
                yield f"{path.relative_to(root)} imports the test {name}: move what both need out"
