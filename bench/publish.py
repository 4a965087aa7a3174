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
          "daemons": FIGURES, "folders": FIGURES, "spread": PAGE, "peers": PAGE, "streams": PAGE,
          "trouble": PAGE, "adapters": PAGE, "checkpoints": PAGE}
# The rows that the README shows: the table, the label there, and what the README adds to it.
HEADLINES = [("peers", "local get, 1 MiB", ""),
             ("peers", "remote get, 64 MiB", ""),
             ("checkpoints", "checkpoint save, 512 MiB, two copies", ""),
             ("checkpoints", "checkpoint load, 512 MiB, two copies", ""),
             ("peers", "remote read, 64 MiB", ""),
             ("spread", "first read", ", 4 KiB"),
             ("spread", "256 shuffled samples, by gets", ""),
             ("spread", "lookup of 128 keys, half absent", ""),
             ("spread", "replace", ", 4 KiB"),
             ("spread", "delete of 1,000 keys", ""),
             ("spread", "hand-off of 4 KiB", "")]
PEERS = ["Ray", "Redis", "memcached", "Open MPI"]

Row = dict[str, str]  # the cells of a table's row, by the heads of their columns


def block(page: str, name: str) -> re.Match[str]:
    match = re.search(rf"^<!-- {name} -->\n(.*?)^<!-- end -->$", page, re.DOTALL | re.MULTILINE)
    if match is None:
        sys.exit(f"publish.py: a page lacks the lines <!-- {name} --> and <!-- end -->")
    return match


def fill(path: pathlib.Path, name: str, text: str) -> None:
    page = path.read_text()
    start, end = block(page, name).span(1)
    path.write_text(f"{page[:start]}\n{text.strip()}\n\n{page[end:]}")


def rows_of(text: str) -> list[Row]:
    head, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]]
                      for line in text.splitlines() if line.startswith("|"))
    return [dict(zip(head, row)) for row in rows]


def table_of(rows: list[Row]) -> str:
    return "\n".join([f"| {' | '.join(rows[0])} |", "|---" * len(rows[0]) + "|",
                      *(f"| {' | '.join(row.values())} |" for row in rows)])


def ratio_in(cell: str) -> str:
    """Returns the "1,200" of a cell such as "3 ms (1,200x)"."""
    return cell.partition("(")[2].removesuffix("x)")


def comparisons(row: Row) -> str:
    """Names each other system of the row, with its time over objd's."""
    if "speed-up" in row:
        return f"{row['baseline in the same run'].partition(':')[0]} {row['speed-up']}x"
    return ", ".join(f"{peer} {ratio_in(row[peer])}x" for peer in PEERS
                     if ratio_in(row.get(peer, "")))


def headlines(page: str) -> str:
    """Returns the README's rows of the tables in `page`, under the machines that ran them."""
    machines, rows = [], []
    for table, label, addition in HEADLINES:
        text = block(page, table)[1]
        machines += re.findall(r"^(\d+ CPUs .*), Linux", text, re.MULTILINE)
        row = {each["work"]: each for each in rows_of(text)}[label]
        rows.append({"work": label + addition, "objd": row["objd"].strip("*"),
                     "others' time over objd's": comparisons(row)})
    return f"{' or '.join(dict.fromkeys(machines))}, TCP on loopback.\n\n{table_of(rows)}"


def shorten_spread(text: str) -> str:
    """Drops objd's mean from the table "spread", and all peers' CPU times but the least."""
    dropped = ["objd's mean", *(f"CPU, {peer}" for peer in PEERS)]
    rows = []
    for row in rows_of(text):
        cpu_times = [row[f"CPU, {peer}"] for peer in PEERS if ratio_in(row.get(f"CPU, {peer}", ""))]
        least = min(cpu_times, key=lambda cell: float(ratio_in(cell).replace(",", "")), default="-")
        kept = {head: cell for head, cell in row.items() if head not in dropped}
        rows.append({**kept, "CPU, best peer": least})
    return text.partition("|")[0] + table_of(rows)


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
    if table == "checkpoints":
        return split_aims(output(arguments.hosts_python, ROOT / "bench/adapters/measure.py",
                                 "--build", arguments.build, "--only", "replicas",
                                 "--plot", os.devnull))[0]
    if table == "scale":
        return output(f"{arguments.build}/bench/directory/bench_directory_scale", "100", "10000")
    tools = f"{arguments.build}/tools"
    path = ":".join([*(f"{tools}/{name}" for name in ("objd", "objdir", "objctl")),
                     f"{arguments.build}/bench/python", os.environ["PATH"]])
    scripts = (["tests/cluster/trouble_test.py"] if table == "trouble"
               else ["bench/python/instructions.py", "bench/python/direct_counts.py",
                     "bench/python/unhinted_counts.py"])
    modules = f"{arguments.build}/python:{ROOT}/tests"
    env = ("env", f"PATH={path}", f"PYTHONPATH={modules}")
    if table == "daemons":
        return output(*env, arguments.hosts_python, ROOT / "bench/scale/measure.py")
    if table == "folders":
        return output(*env, ROOT / "bench/folders/measure.py")
    return "".join(output(*env, ROOT / script) for script in scripts)


def publish(table: str, text: str, release: str) -> None:
    """Replaces a whole table, and names `release`, such as "objd 0.4.0", if `text` does not."""
    if release not in text:
        text = f"One run of {release}.\n\n{text}"
    if table == "adapters":
        text, aims = split_aims(text)
        fill(FIGURES, "adapter aims", aims)
    if table == "spread":
        text = shorten_spread(text)
    fill(TABLES[table], table, text)
    fill(README, "headlines", headlines(PAGE.read_text()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tables", nargs="+", choices=TABLES)
    parser.add_argument("--build", default=str(ROOT / "build"), metavar="FOLDER")
    parser.add_argument("--repeat", type=int, default=3, help="runs of each figure (default: 3)")
    parser.add_argument("--ray-python", default=sys.executable, metavar="PROGRAM")
    parser.add_argument("--hosts-python", default=sys.executable, metavar="PROGRAM",
                        help="a Python that has the adapters' frameworks")
    parser.add_argument("--adios2", metavar="PREFIX", help="an ADIOS2 for the table of streams")
    parser.add_argument("--streams-program", metavar="FILE",
                        help="the compiled bench/streams/steps.c (default: that of the build)")
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    release = output(f"{arguments.build}/tools/objd/objd", "--version").strip()
    for table in arguments.tables:
        publish(table, measure(table, arguments), release)


if __name__ == "__main__":
    main()
