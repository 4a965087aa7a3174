#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Measures and writes the tables of docs/performance.md, docs/internals/figures.md and the README.

A table stands between the lines "<!-- NAME -->" and "<!-- end -->". Use a release build and an
idle machine.
"""
import argparse
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGE, README, PLOT = ROOT / "docs/performance.md", ROOT / "README.md", ROOT / "docs" / "peers.svg"
FIGURES = ROOT / "docs/internals/figures.md"
TABLES = {"figures": FIGURES, "verbs": FIGURES, "instructions": FIGURES, "scale": FIGURES,
          "spread": PAGE, "peers": PAGE, "streams": PAGE, "trouble": PAGE, "adapters": PAGE}
# The rows of the table "spread" that the README shows.
HEADLINES = ["first read", "repeated read", "first read of 128 keys", "repeated read of 128 keys",
             "256 shuffled samples, by reads", "256 shuffled samples, by gets", "miss",
             "lookup of 128 keys, half absent", "replace", "delete of 1,000 keys",
             "hand-off of 4 KiB"]
HEADLINE_COLUMNS = 5  # the work, and the median time of each system


def block(page: str, name: str) -> re.Match[str]:
    match = re.search(rf"^<!-- {name} -->\n(.*?)^<!-- end -->$", page, re.DOTALL | re.MULTILINE)
    if match is None:
        sys.exit(f"publish.py: a page lacks the lines <!-- {name} --> and <!-- end -->")
    return match


def fill(path: pathlib.Path, name: str, text: str) -> None:
    page = path.read_text()
    start, end = block(page, name).span(1)
    path.write_text(f"{page[:start]}\n{text.strip()}\n\n{page[end:]}")


def headlines(text: str) -> str:
    """Returns the README's part of the table "spread", under its machine."""
    machine, *lines = text.strip().splitlines()
    rows = [line.split("|")[1:1 + HEADLINE_COLUMNS] for line in lines if line.startswith("|")]
    by_label = {row[0].strip(): row for row in rows}
    chosen = rows and [*rows[:2], *(by_label[label] for label in HEADLINES)]
    return "\n".join([machine, "", *(f"|{'|'.join(row)}|" for row in chosen)]).strip()


def split_aims(text: str) -> tuple[str, str]:
    """Returns the text without the last two columns of its table, and a table of the aims there."""
    results, aims = [], []
    for line in text.splitlines():
        if line.startswith("|"):
            _, work, *values, aim, met, _ = line.split("|")
            line = "|".join(["", work, *values, ""])
            if aim.strip() != "-":
                aims.append(f"|{work}|{aim}|{met}|")
        results.append(line)
    return "\n".join(results), "\n".join(aims)


def output(*command: str | pathlib.Path) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}publish.py: {command[0]} failed, so its table stays as it is")
    return done.stdout


def measure(table: str, arguments: argparse.Namespace) -> str:
    figures = [f"{arguments.build}/tools/objbench/objbench", "figures"]
    markdown = [*figures, "--markdown", "--repeat", str(arguments.repeat)]
    if table == "figures":
        return output(*markdown)
    if table == "verbs":
        on_host = block(FIGURES.read_text(), "figures")[1]
        names = [name for name in re.findall(r"^verbs_\w+", output(*figures, "--list"), re.M)
                 if f"`{name}`" not in on_host]
        if not names:
            return "This machine has an RDMA device, so the first table has these figures."
        limit = f"GUEST_LIMIT_S={600 * arguments.repeat}"
        lines = output("env", limit, ROOT / "ci/rxe/run", *markdown, *names).splitlines()
        print(*(line for line in lines if not line.startswith("|")), sep="\n", file=sys.stderr)
        return "\n".join(line for line in lines if line.startswith("|"))
    if table == "spread":
        return output(ROOT / "bench/spread/measure.py", "--build", arguments.build, "--all-peers")
    if table == "streams":
        options = {"build": arguments.build, "adios2": arguments.adios2,
                   "program": arguments.streams_program}
        return output(ROOT / "bench/streams/measure.py",
                      *(f"--{name}={value}" for name, value in options.items() if value))
    if table == "peers":
        text = output(ROOT / "bench/peers/compare.py", "--build", arguments.build, "--plot", PLOT,
                      "--ray-python", arguments.ray_python)
        return f"![The times of the table below]({PLOT.name})\n\n{text}"
    if table == "adapters":
        plot = PAGE.with_name("adapters.svg")
        text = output(arguments.hosts_python, ROOT / "bench/adapters/measure.py", "--build",
                      arguments.build, "--plot", plot)
        return f"![The speed-ups of the table below]({plot.name})\n\n{text}"
    if table == "scale":
        return output(f"{arguments.build}/bench/directory/bench_directory_scale", "100", "10000")
    tools = f"{arguments.build}/tools"
    path = ":".join([*(f"{tools}/{name}" for name in ("objd", "objdir", "objctl")),
                     f"{arguments.build}/bench/python", os.environ["PATH"]])
    scripts = (["tests/cluster/trouble_test.py"] if table == "trouble"
               else ["bench/python/instructions.py", "bench/python/direct_counts.py",
                     "bench/python/unhinted_counts.py"])
    return "".join(output("env", f"PATH={path}", f"PYTHONPATH={arguments.build}/python",
                          ROOT / script) for script in scripts)


def publish(table: str, text: str) -> None:
    if table == "adapters":
        text, aims = split_aims(text)
        fill(FIGURES, "adapter aims", aims)
    fill(TABLES[table], table, text)
    if table == "spread":
        fill(README, "headlines", headlines(text))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tables", nargs="+", choices=TABLES)
    parser.add_argument("--build", default=str(ROOT / "build"), metavar="FOLDER")
    parser.add_argument("--repeat", type=int, default=3, help="runs of each figure (default: 3)")
    parser.add_argument("--ray-python", default=sys.executable, metavar="PROGRAM")
    parser.add_argument("--hosts-python", default=sys.executable, metavar="PROGRAM",
                        help="a Python that has the hosts of the adapters")
    parser.add_argument("--adios2", metavar="PREFIX", help="an ADIOS2 for the table of streams")
    parser.add_argument("--streams-program", metavar="FILE",
                        help="the compiled bench/streams/steps.c (default: that of the build)")
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    for table in arguments.tables:
        publish(table, measure(table, arguments))


if __name__ == "__main__":
    main()
