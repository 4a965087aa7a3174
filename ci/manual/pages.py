# SPDX-License-Identifier: Apache-2.0
"""The HTML of a document, manual page, source file or folder. Paths start at the tree's top."""
import html
import pathlib
import re

import markdown_it
import pygments
import pygments.formatters
import pygments.lexers
import pygments.util

import c_calls
import man_html
import python_calls

HEADER = pathlib.Path("client/include/obj/obj.h")


def anchor(heading: str) -> str:
    """As GitHub and ci/check_text.py name it."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def code(text: str, language: str, _attributes: str = "") -> str:
    try:
        lexer = pygments.lexers.get_lexer_by_name(language or "text")
    except pygments.util.ClassNotFound:
        return code(text, "text")
    spans = pygments.highlight(text, lexer, pygments.formatters.HtmlFormatter(nowrap=True))
    return f'<pre class="highlight"><code>{spans}</code></pre>'


def markdown(text: str) -> str:
    parser = markdown_it.MarkdownIt("commonmark", {"highlight": code})
    return str(parser.enable(["table", "strikethrough"]).render(text))


def manual(path: pathlib.Path) -> str:
    """Names of calls and of other manual pages become links."""
    text, language = path.read_text("utf-8"), "text"
    if c_calls.MARKER.search(text):
        text, language = c_calls.expand(text, HEADER.read_text("utf-8")), "c"
    targets = {page.stem: page.name for page in path.parent.glob("*.scd")}
    for heading in re.findall(r"^## (obj_.*)", text, re.MULTILINE):
        targets |= {f"{call}.": f"#{anchor(heading)}" for call in heading.split(", ")}

    def linked(found: re.Match[str]) -> str:
        target = targets.get(f"{found[1]}.{found[2]}")
        return f'<a href="{target}">{found[1]}({found[2]})</a>' if target else found[0]

    return re.sub(r"<b>([\w.]+)</b>\((\d?)\)", linked,
                  man_html.render(text, lambda block: code(block, language)))


def render(path: pathlib.Path) -> str:
    if path.suffix == ".md":
        return markdown(python_calls.expand(path.read_text("utf-8")))
    if path.suffix == ".scd":
        return manual(path)
    title = f"<h1>{html.escape(str(path))}</h1>\n"
    if path.is_dir():
        names = sorted(each.name for each in path.glob("[!._]*"))
        return title + markdown("".join(f"- [`{name}`](<{path.name}/{name}>)\n" for name in names))
    suffix = path.suffix[1:].lower()
    language = {"h": "c", "hh": "cpp", "cc": "cpp"}.get(suffix, suffix)
    return title + code(path.read_text("utf-8", errors="replace"), language)
