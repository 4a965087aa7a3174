#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints libobj(3) for scdoc, with the calls, types and constants of obj.h filled in.

A line "; obj.h from NAME" of the page stands for the declarations from NAME up to the next one that
such a line names, so each appears once. The name "conventions" is the header's opening comment.
Usage: c_calls.py OBJ_H LIBOBJ_SCD
"""
import os
import pathlib
import re
import sys
import textwrap
from collections.abc import Iterator

MARKER = re.compile(r"^; obj\.h from (\w+)$", re.MULTILINE)
COMMENT = r"/\*(?:[^*]|\*(?!/))*\*/"
# A comment, and the declarations up to the next blank line or comment.
GROUP = re.compile(rf"^(?:({COMMENT})\n)?((?:[^/\n].*\n)+)", re.MULTILINE)
MEMBER = re.compile(rf"^(?:\t({COMMENT})\n)?([^/\n]+?) *({COMMENT})?$", re.MULTILINE)
CODE_COLUMNS = 68  # what man leaves of 80


def inline(text: str) -> str:
    text = re.sub(r"[\\*]|\b_|(?<=\.)_|_\b", r"\\\g<0>", " ".join(text.split()))
    text = re.sub(r"`([^`]+)`", r"_\1_", text)
    return re.sub(r"\b(?:lib)?obj\w*(?=\(\d?\))", r"*\g<0>*", text)


def prose(comment: str) -> str:
    """A comment's paragraphs, numbered lists and tables of arguments."""
    text = re.sub(r"^[ \t]*/?\* ?", "", comment.removesuffix("*/"), flags=re.MULTILINE).strip()
    text = re.sub(r"^[\w(), ]+ -- (\w+)",
                  lambda found: found[1] if "_" in found[1] else found[1].capitalize(), text)
    blocks = []
    for paragraph in text.split("\n\n"):
        if paragraph.startswith("  "):
            for row in re.split(r"\n  (?=\S)", paragraph.strip()):
                term, _, meaning = row.partition("  ")
                blocks.append(f"_{term}_\n\t{inline(meaning)}")
        else:
            first, *items = map(inline, re.split(r"\n \d+\. ", paragraph))
            blocks += [first, "\n".join(f". {item}" for item in items)]
    return "\n\n".join(filter(None, blocks))


def prototypes(code: str) -> Iterator[str]:
    for prototype in re.findall(r"\w[^;]+;", " ".join(code.split())):
        # Lines break only between parameters.
        yield textwrap.fill(re.sub(r"(?<!,) ", "~", prototype), CODE_COLUMNS,
                            subsequent_indent=" " * 8, break_long_words=False).replace("~", " ")


def members(code: str) -> Iterator[str]:
    """The fields and constants that have a comment of their own."""
    for above, member, beside in MEMBER.findall(code):
        if above or beside:
            name = re.findall(r"(?<=#define )\w+|\w+(?=[;\[)]| =)", member)[0]
            yield f"*{inline(name)}*\n\t{prose(above or beside)}"


def entry(comment: str, code: str) -> tuple[str, str]:
    """The first name that `code` declares, and its subsection."""
    bare = re.sub(rf"\s*{COMMENT}", "", code).strip().expandtabs(4)
    if names := re.findall(r"\b(obj_\w+)\(", bare):
        title, bare = ", ".join(names), "\n".join(prototypes(bare))
    elif kind := re.match(r"(?:struct|enum) (\w+)", bare):
        title, names = kind[0], [kind[1]]
    elif names := re.findall(r"#define (\w+)", bare):
        family = f"Constants {os.path.commonprefix(names)}..."
        title = ", ".join(names) if len(names) < 3 else family
    else:
        raise ValueError(f"obj.h has an unknown kind of declaration: {bare}")
    bare = bare.replace("_INIT {", "_INIT \\\\\n    {")
    parts = [f"## {title}", f"```\n{bare}\n```", prose(comment), *members(code)]
    return names[0], "\n\n".join(filter(None, parts))


def entries(header: str) -> Iterator[tuple[str, str]]:
    yield "conventions", prose(re.findall(COMMENT, header)[1]).split("\n\n", 2)[2]
    _, body, _ = re.split(r"#ifdef __GNUC__\n.*\n#endif\n", header)
    for comment, code in GROUP.findall(body):
        if comment or not re.fullmatch(r"(struct \w+;\n)+", code):
            yield entry(comment, code)


def expand(page: str, header: str) -> str:
    runs: dict[str, list[str]] = {name: [] for name in MARKER.findall(page)}
    run = runs["conventions"]
    for name, text in entries(header):
        run = runs.get(name, run)
        run.append(text)
    if unknown := [name for name in runs if not runs[name]]:
        raise ValueError(f"no group of declarations in obj.h begins with {', '.join(unknown)}")
    return MARKER.sub(lambda marker: "\n\n".join(runs[marker[1]]), page)


if __name__ == "__main__":
    obj_h, scd = (pathlib.Path(name).read_text(encoding="utf-8") for name in sys.argv[1:])
    sys.stdout.write(expand(scd, obj_h))
