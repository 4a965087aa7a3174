# SPDX-License-Identifier: Apache-2.0
"""Turns a manual page from scdoc's markup into HTML."""
import html
import re
from collections.abc import Callable, Iterator

BLOCK = re.compile(r"""
    ```\n(?P<code>(?:.*\n)*?)```\n
  | (?P<level>\#+)\ (?P<heading>.*)\n
  | (?P<indented>(?:\t.*\n+)+)
  | (?P<list>(?:[-.]\ .*\n(?:\ \ .*\n)*)+)
  | (?P<table>\[[-\[<].*\n(?:.+\n)*)
  | ;.*\n
  | (?P<text>.+\n(?:(?!\t|```|[-.;]\ ).+\n)*)
""", re.VERBOSE)
# An underscore within a word is no markup.
SPAN = re.compile(r"\\(.)|\*((?:\\.|[^*\\])+)\*|(?<![^\W_])_((?:\\.|[^\\])+?)_(?![^\W_])")
# The terms of these sections get headings, so that a search leads to them.
INDEXED = ("COMMANDS", "KEYS")


def inline(text: str) -> str:
    def span(found: re.Match[str]) -> str:
        tag = "b" if found[2] else "i"
        return found[1] or f"<{tag}>{unescaped(found[2] or found[3])}</{tag}>"

    return SPAN.sub(span, html.escape(text.strip(), quote=False)).replace("++\n", "<br>\n")


def unescaped(text: str) -> str:
    return re.sub(r"\\(.)", r"\1", text)


def elements(tag: str, separator: str, text: str) -> str:
    parts = re.split(separator, text, flags=re.MULTILINE)[1:]
    return "\n".join(f"<{tag}>{inline(part)}</{tag}>" for part in parts)


def blocks(text: str, show_code: Callable[[str], str]) -> Iterator[str]:
    section = ""
    for block in BLOCK.finditer(text):
        if block["code"]:
            yield show_code(unescaped(block["code"]))
        elif block["heading"]:
            level = len(block["level"]) + 1
            section = block["heading"] if level == 2 else section
            yield f"<h{level}>{html.escape(block['heading'])}</h{level}>"
        elif block["indented"]:
            yield '<div class="indented">'
            yield from blocks(re.sub(r"(?m)^\t", "", block[0]), show_code)
            yield "</div>"
        elif block["list"]:
            tag = "ul" if block[0].startswith("-") else "ol"
            yield f"<{tag}>{elements('li', '^[-.] ', block[0])}</{tag}>"
        elif block["table"]:
            yield "<table>"
            for number, row in enumerate(re.split(r"\n(?=\|)", block[0])):
                yield f"<tr>{elements('td' if number else 'th', '^[|:[].', row)}</tr>"
            yield "</table>"
        elif block["text"]:
            terms = re.findall(r"(?m)(?:^|, )\*(\w[^*]*)\*", block[0])
            if terms and section in INDEXED and text.startswith("\t", block.end()):
                yield f"<h4>{inline(', '.join(dict.fromkeys(terms)))}</h4>"
            yield f"<p>{inline(block[0])}</p>"


def render(page: str, show_code: Callable[[str], str]) -> str:
    title, _, text = page.partition("\n")
    return "\n".join([f"<h1>{html.escape(title)}</h1>", *blocks(text, show_code)])
