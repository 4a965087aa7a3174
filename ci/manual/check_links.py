# SPDX-License-Identifier: Apache-2.0
"""Fails if a page of a built site has a broken link or anchor, or loads a file from another host.

Usage: check_links.py SITE
"""
import html
import os
import pathlib
import re
import sys
import urllib.parse
from collections.abc import Iterator

REFERENCE = re.compile(r'<(\w+)[^<>]*?\s(?:href|src)="([^"]*)"')


def faults(site: pathlib.Path) -> Iterator[str]:
    files = {str(path.relative_to(site)) for path in site.rglob("*") if path.is_file()}
    pages = {name: (site / name).read_text("utf-8") for name in files if name.endswith(".html")}
    anchors = {name: set(re.findall(r' id="([^"]+)"', text)) for name, text in pages.items()}
    for name, text in pages.items():
        for tag, link in set(REFERENCE.findall(text)):
            url = urllib.parse.urlsplit(urllib.parse.unquote(html.unescape(link)))
            path = os.path.normpath(os.path.join(name, "..", url.path)) if url.path else name
            path = "index.html" if path in (".", "/") else path.lstrip("/")
            if url.scheme or url.netloc:
                if tag != "a":
                    yield f"{name}: loads from another host: {link}"
            elif path not in files:
                yield f"{name}: broken link: {link}"
            elif url.fragment and url.fragment not in anchors.get(path, ()):
                yield f"{name}: broken anchor: {link}"


if __name__ == "__main__":
    sys.exit("\n".join(sorted(faults(pathlib.Path(sys.argv[1])))) or 0)
