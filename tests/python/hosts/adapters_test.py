# SPDX-License-Identifier: Apache-2.0
"""The benchmark of the adapters runs, and its table and its plot have the same rows."""
import pathlib
import re
import subprocess
import sys
from xml.etree import ElementTree

import objd

SCRIPT = pathlib.Path(__file__).resolve().parents[3] / "bench/adapters/measure.py"


def test_a_quick_run_measures_every_part(tmp_path):
    build = pathlib.Path(objd.__file__).parents[2]
    output = subprocess.check_output([sys.executable, SCRIPT, "--quick", "--build", build, "--plot",
                                      tmp_path / "plot.svg"], text=True, timeout=900)
    rows = re.findall(r"^\| (.*?) \| .*? \| (.*?): .*? \| ([\d.,]+) \|", output, re.MULTILINE)
    assert len(output.splitlines()) == len(rows) + 6
    assert {work.split()[0].rstrip(",") for work, _, _ in rows} \
        == {"state", "checkpoint", "Dataset", "Zarr", "file", "KV", "first", "Ray"}
    svg = ElementTree.parse(tmp_path / "plot.svg")
    labels = [each.text for each in svg.findall("{*}text")]
    assert all(f"{work} ({baseline})" in labels for work, baseline, _ in rows)
    bars = [[float(x) for x in re.fullmatch(r"M(\S+) \d+H(\S+)", each.get("d")).groups()]
            for each in svg.findall("{*}path[@stroke-width='12']")]
    for (start, end), (_, _, speed_up) in zip(bars, rows, strict=True):
        assert (end - start) * (float(speed_up.replace(",", "")) - 1) >= 0


def test_a_quick_run_measures_a_checkpoint_with_two_copies():
    build = pathlib.Path(objd.__file__).parents[2]
    output = subprocess.check_output([sys.executable, SCRIPT, "--quick", "--build", build, "--plot",
                                      "/dev/null", "--only", "replicas"], text=True, timeout=900)
    assert re.findall(r"(?m)^\| checkpoint (\w+), .*, two copies \|", output) == ["save", "load"]
