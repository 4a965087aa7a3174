# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy on C and C++ files, in parallel, and skips the files that passed before.

The flags come from a build folder without unity that is configured and never compiled. A header has
passed if a source that includes it has. Any other header is checked as a file of its own, with the
flags of a source that includes it.

Parsing headers takes most of the time, so sources with the same flags are first checked together,
as in a unity build. Only those that a finding may concern are then checked one by one.

The cache key of a file covers the version of clang-tidy, the .clang-tidy files, the flags, this
script and the contents of everything the file includes. It does not cover the clone's location.
"""
import collections
import concurrent.futures
import contextlib
import fcntl
import functools
import hashlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterator

TIDY = "clang-tidy-19"
SCAN_DEPS = "clang-scan-deps-19"
BUILD = "build-lint"
SOURCES = (".c", ".cc", ".cpp", ".cxx")
HEADERS = (".h", ".hh", ".hpp")
GROUP_MAX = 64
NOT_COMPILED = "no target compiles this file: add it to a meson.build, or delete it"

INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)[">]', re.MULTILINE)
DIAGNOSTIC = re.compile(r"^(?:(\S.*?):\d+:\d+: )?(?:warning|error): .*\[(\S+)\]$", re.MULTILINE)

Commands = dict[str, list[str]]  # compiler and flags, by the file's path in the project


class ConfigureError(Exception):
    """Meson failed. The message is its output."""


def run(command: list[str], directory: pathlib.Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, cwd=directory, capture_output=True, encoding="utf-8",
                          errors="replace", check=False)


def compiler_and_flags(command: str) -> list[str]:
    """Drops the input, the outputs and -Werror, which would make warnings in old headers fatal."""
    compiler, *arguments = shlex.split(command)
    kept = [shutil.which(compiler) or compiler]  # the scanner finds Clang's headers by this path
    words = iter(arguments)
    for word in words:
        if word in ("-o", "-c", "-MQ", "-MF"):
            next(words)
        elif word not in ("-MD", "-Werror", "-fcolor-diagnostics"):
            kept.append(word)
    return kept


def configure(root: pathlib.Path) -> Commands:
    """Returns the command of each source that a target compiles; the first if there are several."""
    build = root / BUILD
    build.mkdir(exist_ok=True)
    setup = ["env", "CC=clang-19", "CXX=clang++-19",
             "meson", "setup", BUILD, "--unity=off", "-Dfuzzers=true"]
    with (build / "lint.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Meson fails instead of waiting for another run
        # Without its saved state Meson starts afresh, so no stale option or path survives.
        shutil.rmtree(build / "meson-private", ignore_errors=True)
        done = run(setup, root)
        if done.returncode != 0:
            raise ConfigureError(f"{shlex.join(setup)} failed:\n{done.stdout}{done.stderr}")
        entries = json.loads((build / "compile_commands.json").read_bytes())
    commands: Commands = {}
    for entry in entries:
        name = os.path.relpath(build / entry["file"], root)
        commands.setdefault(name, compiler_and_flags(entry["command"]))
    return commands


def includers(root: pathlib.Path, files: list[str]) -> dict[str, set[str]]:
    """Maps each file to the files with an #include line that may name it."""
    by_base_name = collections.defaultdict(list)
    for name in files:
        by_base_name[os.path.basename(name)].append(name)
    found = collections.defaultdict(set)
    for name in files:
        for included in INCLUDE.findall((root / name).read_text("utf-8", "replace")):
            for candidate in by_base_name[os.path.basename(included)]:
                if f"/{candidate}".endswith("/" + included.lstrip("./")):
                    found[candidate].add(name)
    return found


def header_command(header: str, commands: Commands, included_by: dict[str, set[str]]) -> list[str]:
    """Borrows the flags of the nearest source that includes the header, or else of any source."""
    users: set[str] = set()
    pending = [header]
    while pending:
        more = included_by.get(pending.pop(), set()) - users
        users |= more
        pending += more
    usable = [name for name in commands if header.endswith(".h") or not name.endswith(".c")]
    source = max(usable, key=lambda name: (name in users, name.endswith(".c"),
                                           len(os.path.commonprefix([name, header]))))
    return commands[source] + ["-x", "c-header" if source.endswith(".c") else "c++-header"]


@functools.cache
def file_hash(path: str) -> str:
    return hashlib.sha256(pathlib.Path(path).read_bytes()).hexdigest()


class Tidy:
    def __init__(self, root: pathlib.Path, commands: Commands, exempt: set[str],
                 scratch: pathlib.Path) -> None:
        self.root = root
        self.commands = commands
        self.exempt = exempt
        self.passed: set[str] = set()  # in a group
        self.database = scratch / "compile_commands.json"
        self.database.write_text(json.dumps(
            [{"directory": str(root / BUILD), "file": str(root / name),
              "arguments": [*command, "-c", str(root / name)]}
             for name, command in commands.items()], ensure_ascii=False), "utf-8")
        cache_home = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
        self.cache = pathlib.Path(cache_home) / "objd-tidy"
        # The rest of the output names the host's CPU.
        self.version = re.findall(r".*version.*", run([TIDY, "--version"], root).stdout)
        self.dependencies = self.scan()

    def scan(self) -> dict[str, list[str]]:
        """Returns the files that each file reads. A file that fails to preprocess is left out."""
        done = run([SCAN_DEPS, f"--compilation-database={self.database}",
                    "--format=experimental-full"], self.root)
        units = json.loads(done.stdout or "{}").get("translation-units", [])
        return {self.project_name(command["input-file"]): command["file-deps"]
                for unit in units for command in unit["commands"]}

    def project_name(self, path: str) -> str:
        """Returns a path of Clang's relative to the root, or absolute if it is outside."""
        return os.path.normpath(self.root / BUILD / path).removeprefix(f"{self.root}/")

    def settings(self, name: str) -> list[str]:
        paths = [self.root / folder / ".clang-tidy" for folder in pathlib.Path(name).parents]
        return [str(path) for path in paths if path.exists()]

    def cache_entry(self, name: str) -> pathlib.Path | None:
        if name not in self.dependencies:
            return None
        inputs = [*self.dependencies[name], *self.settings(name)]
        key = [self.version, file_hash(__file__), name,
               [word.replace(str(self.root), "ROOT") for word in self.commands[name]],
               sorted({(self.project_name(path), self.project_name(path) in self.exempt,
                        file_hash(path)) for path in inputs})]
        return self.cache / hashlib.sha256(json.dumps(key).encode()).hexdigest()

    def findings(self, name: str) -> str:
        return self.run_tidy(["-p", str(self.database.parent), str(self.root / name)])

    def run_tidy(self, arguments: list[str]) -> str:
        done = run([TIDY, "--quiet", *arguments], self.root / BUILD)
        matches = list(DIAGNOSTIC.finditer(done.stdout))
        # clang-tidy reports a broken .clang-tidy, then succeeds with other settings.
        if (done.returncode not in ((0, 1) if matches else (0,))
                or "Error parsing" in done.stderr):
            return f"{done.stdout}{done.stderr}{TIDY}: exit code {done.returncode}"
        # A header filter is not enough: it lets a finding in an exempt header through when one
        # of the finding's notes is in the checked file.
        ends = [match.start() for match in matches[1:]] + [len(done.stdout)]
        return "".join(done.stdout[match.start():end] for match, end in zip(matches, ends)
                       if match[2] == "clang-diagnostic-error"
                       or self.project_name(match[1] or "") not in self.exempt)

    def groups(self, sources: list[str]) -> list[list[str]]:
        """Returns the unchecked C++ sources that can share a run, the longest groups first."""
        alike = collections.defaultdict(list)
        for name in sources:
            entry = self.cache_entry(name)
            if entry and not entry.exists() and name.endswith(".cc") and name not in self.exempt:
                alike[(*self.commands[name], *self.settings(name))].append(name)
        groups = [names[start:start + GROUP_MAX] for names in alike.values()
                  for start in range(0, len(names), GROUP_MAX)]
        return sorted((group for group in groups if len(group) > 1), key=len, reverse=True)

    def check_group(self, names: list[str]) -> None:
        config = run([TIDY, "--dump-config", str(self.root / names[0]), "--"], self.root)
        if config.returncode != 0 or config.stderr:
            return
        with tempfile.TemporaryDirectory() as scratch:
            # The analyzer treats included sources as its own only in a file of this name.
            source = pathlib.Path(scratch) / "UnifiedSource.cc"
            source.write_text("".join(f'#include "{self.root / name}"  // NOLINT\n'
                                      for name in names), "utf-8")
            found = self.run_tidy([f"--config={config.stdout}", str(source), "--",
                                   *self.commands[names[0]][1:]])
        matches = list(DIAGNOSTIC.finditer(found))
        if found and (not matches or f"{TIDY}: exit code" in found
                      or any(match[2] == "clang-diagnostic-error" for match in matches)):
            return
        reads = {name: {self.project_name(path) for path in self.dependencies[name]}
                 for name in names}
        blamed = {self.project_name(match[1] or "") for match in matches}
        if blamed <= set().union(*reads.values()):
            self.passed.update(name for name in names if not reads[name] & blamed)

    def check(self, name: str) -> str:
        entry = self.cache_entry(name)
        if entry and entry.exists():
            return ""
        found = "" if name in self.passed else self.findings(name)
        if entry and not found:
            with contextlib.suppress(OSError):  # a read-only cache only costs time
                self.cache.mkdir(parents=True, exist_ok=True)
                entry.touch()
        return found


def check(root: pathlib.Path, names: list[str], project: list[str],
          exempt: set[str]) -> Iterator[tuple[str, str]]:
    """Yields each of `names` with its findings, which are empty if the file passes."""
    if not names:
        return
    compiled = configure(root)
    included_by = includers(root, [name for name in project if name.endswith(SOURCES + HEADERS)])
    commands: Commands = {}
    for name in names:
        if name.endswith(HEADERS):
            commands[name] = header_command(name, compiled, included_by)
        elif name in compiled:
            commands[name] = compiled[name]
        else:
            yield name, f"{name}: error: {NOT_COMPILED}"
    with tempfile.TemporaryDirectory() as scratch:
        tidy = Tidy(root, commands, exempt, pathlib.Path(scratch))
        pool = concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0)))
        try:
            sources = [name for name in commands if name.endswith(SOURCES)]
            list(pool.map(tidy.check_group, tidy.groups(sources)))
            results = dict(zip(sources, pool.map(tidy.check, sources)))
            yield from results.items()
            clean = {tidy.project_name(path) for name in sources if not results[name]
                     for path in tidy.dependencies.get(name, [])} - exempt
            headers = [name for name in commands if name not in results]
            yield from zip(headers, pool.map(
                lambda name: "" if name in clean else tidy.check(name), headers))
        finally:
            pool.shutdown(cancel_futures=True)
