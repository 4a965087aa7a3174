#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What `objctl metrics` prints: by the letter of Prometheus's text format, and the whole status report.

The reports of before and after are those of `objctl status --json`. A number that is the same in both
must be a metric of that value, and one that moved must be a metric. So no new field is forgotten.
Usage: metrics_test.py STATUS_BEFORE METRICS STATUS_AFTER
"""
import json
import pathlib
import re
import sys
import unittest

BEFORE, PAGE, AFTER = (pathlib.Path(path).read_text() for path in sys.argv[1:])

NAME = r"[a-zA-Z_:][a-zA-Z0-9_:]*"
LABEL = r'([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\\n]|\\[\\"n])*)"'
HELP = re.compile(rf"# HELP ({NAME}) (?:[^\\]|\\[\\n])+")
TYPE = re.compile(rf"# TYPE ({NAME}) (counter|gauge|histogram)")
SAMPLE = re.compile(rf"({NAME})(?:\{{({LABEL}(?:,{LABEL})*)\}})? (\S+)")

# Parts of the report that are summed up, or are no metrics.
ELSEWHERE = {"pid", "blockers", "sessions", "config", "cluster.node", "cluster.downgrades.last", "cluster.drain",
             "get_latency", "cluster.traffic", "cluster.absent_nodes", "has_intents", "cluster.has_intents",
             "cluster.leader_figures.nodes_alive", "cluster.leader_figures.nodes_dead"}
OTHER_NAMES = {"cluster.downgrades.count": "cluster_downgrades", "buffers.count": "buffers",
               "gap_count": "gaps", "cluster.gap_count": "cluster_gaps"}
ACCOUNTS = {"unsealed", "sealed", "withdrawn", "withheld", "reserve", "fallback"}


def parse(page):
    """{(name, labels): value}; ValueError for what a strict reader would not take."""
    samples, kinds, helped = {}, {}, None
    name, sampled = None, set()
    if not page.endswith("\n"):
        raise ValueError("the last line has no end")
    for line in page[:-1].split("\n"):
        if found := HELP.fullmatch(line):
            name = helped = found[1]
            if name in kinds:
                raise ValueError(f"{name} comes in two groups")
        elif found := TYPE.fullmatch(line):
            if found[1] != helped or found[1] in kinds:
                raise ValueError(f"not right behind its help: {line}")
            kinds[name] = found[2]
        elif found := SAMPLE.fullmatch(line):
            labels = frozenset(re.findall(LABEL, found[2] or ""))
            value = float(found[found.re.groups])
            suffixes = ("_bucket", "_sum", "_count") if kinds.get(name) == "histogram" else ("",)
            if name not in kinds or found[1] not in (name + suffix for suffix in suffixes):
                raise ValueError(f"not in the group of its metric: {line}")
            if (found[1], labels) in samples:
                raise ValueError(f"twice: {line}")
            if (kinds[name] == "counter") != name.endswith("_total") or value < 0:
                raise ValueError(f"no {kinds[name]}: {line}")
            samples[found[1], labels] = value
            sampled.add(name)
        else:
            raise ValueError(f"neither comment nor sample: {line}")
    if set(kinds) != sampled:
        raise ValueError("a metric has no sample")
    return samples


def numbers_of(part, path=""):
    """(path, labels, value) of all numbers and flags in the report."""
    for key, value in part.items():
        here = f"{path}.{key}".lstrip(".")
        if here in ELSEWHERE:
            continue
        if isinstance(value, dict):
            yield from numbers_of(value, here)
        elif isinstance(value, list):
            for element in value:
                directory = element.get("path") or element["address"]
                for inner, _, number in numbers_of(element, here):
                    yield inner, frozenset({("directory", directory)}), number
        elif isinstance(value, (int, float)):
            yield here, frozenset(), value


def metric_of(path, labels):
    """Its name, less what only counters end in, and its labels."""
    ledger = re.fullmatch(r"ledger\.(\w+)\.(\w+)", path)
    if ledger and ledger[1] in ACCOUNTS:
        return f"objd_ledger_{ledger[2]}", frozenset({("account", ledger[1])})
    if reads := re.fullmatch(r"reads\.(\w+)\.(\w+)", path):
        return f"objd_{reads[1]}", frozenset({("place", reads[2])})
    if messages := re.fullmatch(r"cluster\.messages\.(sent|fallbacks)\.(\w+)", path):
        label = "transport" if messages[1] == "sent" else "reason"
        return f"objd_cluster_messages_{messages[1]}", frozenset({(label, messages[2])})
    name = OTHER_NAMES.get(path, path.removeprefix("counters.").replace(".", "_"))
    name = name.replace("leader_figures", "directory")
    return "objd_" + re.sub(r"_s$", "_seconds", name), labels


class Metrics(unittest.TestCase):
    def test_are_the_whole_report(self):
        samples = parse(PAGE)
        after = {(path, labels): value for path, labels, value in numbers_of(json.loads(AFTER))}
        checked = 0
        for path, labels, value in numbers_of(json.loads(BEFORE)):
            name, labels_there = metric_of(path, labels)
            found = samples.get((name, labels_there), samples.get((name + "_total", labels_there)))
            self.assertIsNotNone(found, f"{path} is no metric: {name}")
            if after[path, labels] == value:
                self.assertEqual(found, value, path)
                checked += 1
        self.assertGreater(checked, 50)

    def test_have_what_is_summed_up(self):
        samples = parse(PAGE)
        self.assertEqual(samples["objd_up", frozenset()], 1)
        self.assertEqual(samples["objd_sessions", frozenset()], 1)
        self.assertEqual(samples["objd_cluster_nodes", frozenset({("status", "alive")})], 1)
        self.assertGreater(samples["objd_blockers_bytes", frozenset({("why", "owner_pinned")})], 0)

    def test_have_the_histograms_of_the_report(self):
        samples = parse(PAGE)
        latency = json.loads(AFTER)["get_latency"]
        self.assertEqual(latency["restore"]["count"], 0)
        for phase in latency.keys() - {"bounds_s"}:
            buckets = {float(dict(labels)["le"]): value for (name, labels), value in samples.items()
                       if name == "objd_get_latency_seconds_bucket" and ("phase", phase) in labels}
            self.assertEqual(list(buckets), [*latency["bounds_s"], float("inf")])
            self.assertEqual(list(buckets.values()), [*latency[phase]["buckets"], latency[phase]["count"]])

    def test_would_not_pass_if_they_were_broken(self):
        for old, new in (("# HELP objd_up", "# HELP objd-up"), ("objd_up 1", "objd_up one"),
                         ("objd_up 1\n", "objd_up 1\nobjd_up 1\n"), (" counter\n", " gauge\n"),
                         ('{account="', "{account='"), ("# TYPE objd_up gauge\n", ""),
                         ("objd_up 1\n", "objd_up 1\n\n")):
            with self.subTest(old), self.assertRaises(ValueError):
                self.assertIn(old, PAGE)
                parse(PAGE.replace(old, new))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
