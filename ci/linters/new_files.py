# SPDX-License-Identifier: Apache-2.0
"""Finds the files of a git checkout that did not exist at a baseline commit.

An old file stays old when it moves. Moves are followed commit by commit, then into the index and
the working tree, so edits after a move do not matter. Nothing in the repository is written.

Git's rename detection is not used, because small files mislead it in both directions: unrelated
files share their licence line and includes, and a move changes a file's title line and includes.
"""
import collections
import dataclasses
import functools
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator

# Lines that unrelated files have in common, or that a move changes.
BOILERPLATE = re.compile(
    rb"SPDX-License-Identifier|^#!|^#\s*(pragma once|include)\b|^(from \S+ )?import\b"
    rb"|^(}\s*//\s*)?namespace\b|^(//|#) \S+ -- |^(public|private|protected):$"
    rb"|^if __name__ ==|^\W*$")
MIN_SHARED_LINES = 3


class HistoryError(Exception):
    """Git cannot tell which files are new. The message is for the user."""


@dataclasses.dataclass(frozen=True, order=True)
class Version:
    path: str
    blob: str  # empty for the file in the working tree


@dataclasses.dataclass
class Change:
    added: list[Version] = dataclasses.field(default_factory=list)
    deleted: list[Version] = dataclasses.field(default_factory=list)


@dataclasses.dataclass(frozen=True)
class OldFiles:
    paths: frozenset[str]
    deleted: frozenset[Version] = frozenset()  # a later commit may restore them


def git(root: pathlib.Path, *arguments: str, stdin: str = "") -> bytes:
    # CI machines check out as one user and test as another.
    done = subprocess.run(["git", "-c", "safe.directory=*", "-C", str(root), *arguments],
                          input=stdin.encode(), capture_output=True, check=False)
    if done.returncode != 0:
        raise HistoryError(f"git {arguments[0]} failed: {os.fsdecode(done.stderr).strip()}")
    return done.stdout


def fields(output: bytes) -> list[str]:
    return [os.fsdecode(field) for field in output.split(b"\0") if field]


def project_files(root: pathlib.Path) -> list[str]:
    """Returns the regular files that git tracks or does not ignore."""
    listed = fields(git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard"))
    return sorted({name for name in listed
                   if (root / name).is_file() and not (root / name).is_symlink()})


def parse_changes(output: bytes) -> list[Change]:
    """Parses raw diffs with -z. Each commit id in the output starts another Change."""
    changes = [Change()]
    items = iter(fields(output))
    for item in items:
        if not item.startswith(":"):
            changes.append(Change())
            continue
        old_mode, new_mode, old_blob, new_blob, status = item[1:].split()
        path = next(items)
        if status == "A" and new_mode.startswith("100"):
            changes[-1].added.append(Version(path, new_blob))
        elif status == "D" and old_mode.startswith("100"):
            changes[-1].deleted.append(Version(path, old_blob))
    return changes


def content_lines(text: bytes) -> frozenset[bytes]:
    lines = (line.strip() for line in text.splitlines())
    return frozenset(line for line in lines if not BOILERPLATE.search(line))


class MoveTracker:
    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        self.lines: dict[Version, frozenset[bytes]] = {}

    def load(self, versions: list[Version]) -> None:
        missing = [version for version in versions if version not in self.lines]
        stored = [version for version in missing if version.blob]
        request = "".join(f"{version.blob}\n" for version in stored)
        output = git(self.root, "cat-file", "--batch", stdin=request) if stored else b""
        position = 0
        for version in stored:
            start = output.index(b"\n", position) + 1
            size = int(output[position:start].split()[2])
            self.lines[version] = content_lines(output[start:start + size])
            position = start + size + 1
        for version in missing:
            if not version.blob:
                self.lines[version] = content_lines((self.root / version.path).read_bytes())

    def candidates(self, deleted: list[Version],
                   added: list[Version]) -> Iterator[tuple[float, bool, Version, Version]]:
        """Yields (similarity, same base name, source, target) for each plausible move."""
        self.load(deleted + added)
        by_line = collections.defaultdict(list)
        by_name = collections.defaultdict(list)
        for source in deleted:
            by_name[os.path.basename(source.path)].append(source)
            for line in self.lines[source]:
                by_line[line].append(source)
        for target in added:
            namesakes = by_name[os.path.basename(target.path)]
            shared = collections.Counter(
                source for line in self.lines[target] for source in by_line[line])
            for source in {*shared, *namesakes}:
                longer = max(len(self.lines[source]), len(self.lines[target]))
                similarity = shared[source] / longer if longer else 1.0
                same_name = source in namesakes
                # One or two equal lines can be chance, unless the files have no others.
                convincing = same_name or similarity == 1.0 or shared[source] >= MIN_SHARED_LINES
                if similarity >= 0.5 and convincing:
                    yield similarity, same_name, source, target

    def apply(self, old: OldFiles, change: Change) -> OldFiles:
        """Returns the old files after `change`. A deleted file moves to one path at most."""
        gone = {version for version in change.deleted if version.path in old.paths}
        if not gone and not (old.deleted and change.added):
            return old
        paths = set(old.paths) - {version.path for version in gone}
        deleted = gone | old.deleted
        moves = sorted(self.candidates(list(deleted), change.added), reverse=True)
        for _, _, source, target in moves:
            if source in deleted and target.path not in paths:
                deleted.remove(source)
                paths.add(target.path)
        return OldFiles(frozenset(paths), frozenset(deleted))


def resolve_baseline(root: pathlib.Path, baseline: str) -> str:
    git(root, "rev-parse", "HEAD")  # outside a repository, git's own message is the right one
    try:
        git(root, "merge-base", "--is-ancestor", baseline, "HEAD")
    except HistoryError:
        raise HistoryError(
            f"the history of this clone does not reach commit {baseline[:7]}, which tells old "
            "files from new ones; in a shallow clone, run `git fetch --unshallow`") from None
    return git(root, "rev-parse", f"{baseline}^{{commit}}").decode().strip()


def tree_paths(root: pathlib.Path, commit: str) -> frozenset[str]:
    return frozenset(fields(git(root, "ls-tree", "-r", "-z", "--name-only", commit)))


def old_files_at(head: str, baseline: str, tracker: MoveTracker) -> OldFiles:
    root = tracker.root
    history = git(root, "rev-list", "--topo-order", "--reverse", "--parents", "--ancestry-path",
                  f"{baseline}..{head}")
    commits = [line.split() for line in history.decode().splitlines()]
    known = {baseline, *(commit for commit, *_ in commits)}
    parents_of = {commit: [parent for parent in parents if parent in known]
                  for commit, *parents in commits}
    edges = [(commit, parent) for commit, parents in parents_of.items() for parent in parents]
    diffs = git(root, "diff-tree", "--stdin", "--always", "-r", "-z", "--no-renames",
                stdin="".join(f"{commit} {parent}\n" for commit, parent in edges))
    changes = dict(zip(edges, parse_changes(diffs)[1:], strict=True))

    old = {baseline: OldFiles(tree_paths(root, baseline))}
    for commit, parents in parents_of.items():
        results = [tracker.apply(old[parent], changes[commit, parent]) for parent in parents]
        # After a merge, a file is old if it is old by way of any parent.
        old[commit] = functools.reduce(
            lambda a, b: OldFiles(a.paths | b.paths, a.deleted & b.deleted), results)
    return old[head]


def new_files(root: pathlib.Path, baseline: str) -> list[str]:
    """Returns the project's files that are neither in `baseline` nor moved from a file in it."""
    tracker = MoveTracker(root)
    baseline = resolve_baseline(root, baseline)
    head = git(root, "rev-parse", "HEAD").decode().strip()
    old = old_files_at(head, baseline, tracker)
    staged = git(root, "diff-index", "--cached", "-z", "--no-renames", head)
    old = tracker.apply(old, parse_changes(staged)[0])

    files = project_files(root)
    settled = tree_paths(root, head) | old.paths
    unstaged = parse_changes(git(root, "diff-files", "-z", "--no-renames"))[0]
    unstaged.added = [Version(name, "") for name in files if name not in settled]
    old = tracker.apply(old, unstaged)
    return [name for name in files if name not in old.paths]
