# SPDX-License-Identifier: Apache-2.0
"""Gives MkDocs the pages of the navigation, and each file of the tree that they link to.

The site has the layout of the tree. MkDocs adds the theme and the search, and parses no Markdown.
"""
import collections
import html
import os
import pathlib
import re
import urllib.parse
from typing import Any

from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files
from mkdocs.structure.toc import get_toc

import pages

COPIED = (".svg", ".png", ".jpg", ".css")
RELATIVE_LINK = re.compile(r'(<a href="|<img src="|<img [^>]* src=")(?!\w+:|/)([^"#]+)')

contents: dict[str, str] = {}  # HTML, by MkDocs's name of the page


def site_name(path: str) -> str:
    """MkDocs makes pages only of names that end in .md."""
    return path if path.endswith((".md", *COPIED)) else path.removesuffix(".scd") + ".md"


def renamed(nav: Any, paths: list[str]) -> Any:
    """The navigation with MkDocs's names. `paths` receives those of the tree."""
    if isinstance(nav, str):
        paths.append(nav)
        return site_name(nav)
    return [{title: renamed(part, paths) for title, part in entry.items()} for entry in nav]


def add(path: str, files: dict[str, Any], site: str) -> Any:
    """Adds a file of the tree, and what it links to."""
    def follow(link: re.Match[str]) -> str:
        target = os.path.normpath(os.path.join(path, "..", urllib.parse.unquote(link[2])))
        if target.startswith("..") or not os.path.exists(target):
            return link[0]  # check_links.py reports it
        return f"{link[1]}{add(target, files, site).url_relative_to(files[path])}"

    if path not in files:
        files[path] = File(site_name(path), os.getcwd(), site, False)
        if not path.endswith(COPIED):
            contents[site_name(path)] = RELATIVE_LINK.sub(follow, pages.render(pathlib.Path(path)))
    return files[path]


def on_files(files: Any, config: Any) -> Any:
    listed: list[str] = []
    config["nav"] = renamed(config["nav"], listed)
    present = {str(path) for pattern in ("*.md", "docs/**/*.md", "docs/**/*.scd")
               for path in pathlib.Path().glob(pattern)}
    if wrong := sorted(present ^ set(listed)):
        raise PluginError("\n".join(
            f"mkdocs.yml: the navigation {'lacks' if path in present else 'names the absent'} "
            f"{path}" for path in wrong))
    ours: dict[str, Any] = {}
    try:
        for path in listed + config["extra_css"]:
            add(path, ours, config["site_dir"])
    except ValueError as error:  # from a generated reference
        raise PluginError(str(error)) from error
    theme = [file for file in files if not file.abs_src_path.startswith(config["docs_dir"])]
    return Files([*theme, *ours.values()])


def on_page_read_source(page: Any, **_: Any) -> str:
    """Only a title, for the pages that the navigation does not name."""
    return f"# {page.file.src_uri.removesuffix('.md')}"


def on_page_content(_html: str, page: Any, **_: Any) -> str:
    """Gives each heading its anchor, and its place in the table of contents."""
    parents: list[dict[str, Any]] = [{"level": 0, "children": []}]
    uses: collections.Counter[str] = collections.Counter()

    def heading(found: re.Match[str]) -> str:
        level, name = int(found[1]), re.sub(r"<[^>]+>", "", found[2])
        base = pages.anchor(html.unescape(name))
        anchor = f"{base}-{uses[base]}" if uses[base] else base
        uses[base] += 1
        while parents[-1]["level"] >= level:
            parents.pop()
        parents.append({"level": level, "id": anchor, "name": name, "children": []})
        parents[-2]["children"].append(parents[-1])
        return f'<h{level} id="{anchor}">{found[2]}</h{level}>'

    content = re.sub(r"<h([1-6])>(.*?)</h\1>", heading, contents[page.file.src_uri])
    page.toc = get_toc(parents[0]["children"])
    return content
