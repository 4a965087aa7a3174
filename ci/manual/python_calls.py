# SPDX-License-Identifier: Apache-2.0
"""Writes the Python calls into the reference pages, from their sources. It imports none of them.

A line `<!-- calls: objd.connect objd.Store -->` becomes an entry for each name, and for each public
member of a class. A constructor or another special method is public if it has a docstring.
"""
import ast
import copy
import functools
import pathlib
import re
import textwrap
from collections.abc import Iterator

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "python"
SIGNATURE_COLUMNS = 76
# Only PyTorch and Python call these methods of the classes in objd.torch.
TORCH_HOOKS = {
    "__init_subclass__", "finish", "prepare_global_plan", "prepare_local_plan", "read_data",
    "read_metadata", "reset", "set_up_storage_reader", "set_up_storage_writer", "stage",
    "storage_meta", "validate_checkpoint_id", "write_data"}
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)

Function = ast.FunctionDef | ast.AsyncFunctionDef
Definition = Function | ast.ClassDef


def expand(markdown: str) -> str:
    """Replaces each marker. Raises ValueError for an unknown name or a missing docstring."""
    taken = {_anchor(title) for title in re.findall(r"(?m)^#+ (.*)", markdown)}

    def replace(marker: re.Match[str]) -> str:
        parts = []
        for name in marker[1].split():
            for title, body in _entries(name):
                if _anchor(title) in taken:
                    raise ValueError(f"{title} would take the anchor of another heading")
                taken.add(_anchor(title))
                parts.append(f"### `{title}`\n\n{body}")
        return "\n\n".join(parts)

    return re.sub(r"(?m)^<!-- *calls:([^>]*)-->", replace, markdown)


def _anchor(title: str) -> str:
    return re.sub(r"[^\w -]", "", title).lower().replace(" ", "-")


@functools.cache
def _statements(stem: pathlib.Path) -> list[ast.stmt]:
    for path in (stem / "__init__.py", stem.with_suffix(".py"), stem.with_suffix(".pyi")):
        if path.is_file():
            return ast.parse(path.read_bytes(), str(path)).body
    return []


def _find(module: str, name: str) -> tuple[str, Definition] | None:
    """Follows imports to a definition, and returns it with its module."""
    for node in _statements(SOURCES.joinpath(*module.split("."))):
        if isinstance(node, DEFINITIONS) and node.name == name:
            return module, node
        if isinstance(node, ast.ImportFrom) and node.module and node.module != module:
            for alias in node.names:
                if (alias.asname or alias.name) == name:
                    return _find(node.module, alias.name)
    return None


def _methods(module: str, kind: Definition) -> dict[str, Function]:
    """Includes those of the bases that the sources define."""
    methods: dict[str, Function] = {}
    if isinstance(kind, ast.ClassDef):
        for base in reversed(kind.bases):
            if found := _find(module, ast.unparse(base)):
                methods |= _methods(*found)
        # Reversed, so that a property wins over its setter.
        methods |= {node.name: node for node in reversed(kind.body) if isinstance(node, FUNCTIONS)}
    return methods


def _entries(path: str) -> Iterator[tuple[str, str]]:
    """Yields the title and the body of each entry."""
    module, _, name = path.rpartition(".")
    if not (found := _find(module, name)):
        raise ValueError(f"{path} is no class or function in {SOURCES}: correct the marker")
    node, methods = found[1], _methods(*found)
    body = _docstring(path, node)
    constructor = methods.pop("__init__", None) or methods.pop("__new__", None)
    if isinstance(node, FUNCTIONS):
        body = _signature(name, node) + body
    elif constructor and (arguments := ast.get_docstring(constructor)):
        body = f"{_signature(name, constructor)}{body}\n\n{arguments}"
    yield f"class {name}" if "._" in module else path, body

    for member in sorted(methods, key=lambda member: (member.startswith("_"), member)):
        method = methods[member]
        is_public = member[0] != "_" or member.endswith("__") and ast.get_docstring(method)
        if is_public and not (module == "objd.torch" and member in TORCH_HOOKS):
            text = _docstring(f"{path}.{member}", method)
            yield f"{name}.{member}", _signature(member, method) + text


def _docstring(path: str, node: Definition) -> str:
    if not (text := ast.get_docstring(node)):
        raise ValueError(f"{path} has no docstring: write one, since the reference shows it")
    return text


def _signature(name: str, function: Function) -> str:
    """Returns a code block without the arguments' types, many of which are private aliases."""
    decorators = {ast.unparse(decorator) for decorator in function.decorator_list}
    if "property" in decorators:
        text = f"{name}: {ast.unparse(function.returns)}" if function.returns else name
    else:
        arguments = copy.deepcopy(function.args)
        arguments.args = [each for each in arguments.args if each.arg not in ("self", "cls")]
        for node in ast.walk(arguments):
            if isinstance(node, ast.arg):
                node.annotation = None
        start = f"await {name}(" if isinstance(function, ast.AsyncFunctionDef) else f"{name}("
        text = textwrap.fill(f"{start}{ast.unparse(arguments)})", SIGNATURE_COLUMNS,
                             subsequent_indent=" " * len(start))
        if decorators & {"staticmethod", "classmethod"}:
            text += "  # called on the class"
    return f"```python\n{text}\n```\n\n"
