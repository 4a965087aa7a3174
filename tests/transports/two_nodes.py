# SPDX-License-Identifier: Apache-2.0
"""Reads two_nodes.txt, and judges what the daemons of a test have traced."""
import collections
import fnmatch
import pathlib
import re

Rule = collections.namedtuple("Rule", "kind test case")
KINDS = {"run", "quiet", "never", "not-rxe"}
LEFT_OUT = {"cards": ["never"], "rxe": ["never", "not-rxe"]}
TRACED = re.compile(r"\bobjd\[\d+\] moves objects over (\w+)$", re.MULTILINE)


def parse(text):
    rules = []
    for line in text.splitlines():
        if not line or line.startswith("#"):
            continue
        words, _, reason = line.partition(" -- ")
        kind, *names = words.split()
        if kind not in KINDS or (kind != "run" and not reason):
            raise ValueError(f"two_nodes.txt: an unknown kind, or no reason, in: {line}")
        rules += [Rule(kind, *name.partition(":")[::2]) for name in names]
    return rules


RULES = parse(pathlib.Path(__file__).with_suffix(".txt").read_text())


def cases_of(test, *kinds):
    """An empty pattern stands for the whole test."""
    return [rule.case for rule in RULES
            if rule.kind in kinds and fnmatch.fnmatchcase(test, rule.test)]


def left_out(test, place):
    return cases_of(test, *LEFT_OUT[place])


def runs(test, place):
    return bool(cases_of(test, "run", "quiet")) and "" not in left_out(test, place)


def is_unlisted(test, output):
    """A test that has used a real device needs no second run."""
    transports = TRACED.findall(output)
    is_listed = "" in cases_of(test, "run", "quiet", "never")
    return bool(transports) and "verbs" not in transports and not is_listed


def complaint(test, output):
    """Empty if the run was one over verbs."""
    transports = set(TRACED.findall(output))
    if others := transports - {"verbs"}:
        return f"objects went over {' and '.join(sorted(others))}"
    return "" if transports or cases_of(test, "quiet") else "no object went over verbs"
