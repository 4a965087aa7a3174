# SPDX-License-Identifier: Apache-2.0
"""Prints the ten slowest tests of Meson's testlog.json, in lines that ci/test repeats."""
import json
import sys

with open(sys.argv[1], encoding="utf-8") as log:
    records = sorted(map(json.loads, log), key=lambda record: -float(record["duration"]))
for record in records[:10]:
    print(f"slowest: {record['duration']:4.0f} s  {record['name'].split(' / ')[-1]}")
