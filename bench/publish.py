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
          "peers": PAGE, "trouble": PAGE, "adapters": PAGE}
# The README's figures, each with plain words for itself and for its baseline.
HEADLINES = {
    "local_get_hit_10k": ("local get and release, 1 KiB", "a round trip through shared memory"),
    "local_put_64m": ("local put, 64 MiB", "the fastest copy in memory"),
    "ucx_tcp_get_4k_cold": ("remote get over TCP, 4 KiB", "the same hops without objd"),
    "verbs_pull_64m": ("remote get over soft-RoCE, 64 MiB", "`ib_read_bw`"),
    "spill_read_1m": ("read of 1 MiB objects from disk", "`fio`"),
}


def block(page: str, name: str) -> re.Match[str]:
    match = re.search(rf"^<!-- {name} -->\n(.*?)^<!-- end -->$", page, re.DOTALL | re.MULTILINE)
    if match is None:
        sys.exit(f"publish.py: a page lacks the lines <!-- {name} --> and <!-- end -->")
    return match


def fill(path: pathlib.Path, name: str, text: str) -> None:
    page = path.read_text()
    start, end = block(page, name).span(1)
    path.write_text(f"{page[:start]}\n{text.strip()}\n\n{page[end:]}")


def headlines(page: str) -> str:
    """Returns the README's selection of the page's figures, under their machine."""
    cells = {name: (value, baseline.rpartition(": ")[2]) for name, value, baseline in
             re.findall(r"^\| `(\w+)` \| (.*?) \| (.*?) \|", page, re.MULTILINE)}
    rows = [f"| {label} | {cells[name][0]} | {baseline}: {cells[name][1]} |"
            for name, (label, baseline) in HEADLINES.items() if name in cells]
    machine = block(page, "figures")[1].strip().splitlines()[0]
    return "\n".join([machine, "", "| operation | result | baseline in the same run |",
                      "|---|---|---|", *rows])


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
               else ["bench/python/instructions.py", "bench/python/direct_counts.py"])
    return "".join(output("env", f"PATH={path}", f"PYTHONPATH={arguments.build}/python",
                          ROOT / script) for script in scripts)


def publish(table: str, text: str) -> None:
    if table == "adapters":
        text, aims = split_aims(text)
        fill(FIGURES, "adapter aims", aims)
    fill(TABLES[table], table, text)
    if table in ("figures", "verbs"):
        fill(README, "headlines", headlines(FIGURES.read_text()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tables", nargs="+", choices=TABLES)
    parser.add_argument("--build", default=str(ROOT / "build"), metavar="FOLDER")
    parser.add_argument("--repeat", type=int, default=3, help="runs of each figure (default: 3)")
    parser.add_argument("--ray-python", default=sys.executable, metavar="PROGRAM")
    parser.add_argument("--hosts-python", default=sys.executable, metavar="PROGRAM",
                        help="a Python that has the hosts of the adapters")
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    for table in arguments.tables:
        publish(table, measure(table, arguments))


if __name__ == "__main__":
    main()
