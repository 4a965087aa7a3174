# SPDX-License-Identifier: Apache-2.0
"""Which tests may be skipped on this machine: a skip that nobody expects is a failure, and so is an
expected one that did not happen, since the list then promises less than what runs."""
import collections
import ctypes
import fnmatch
import os
import pathlib
import platform
import re
import shutil
import socket
import subprocess
import tempfile

from outcomes import Outcome

Rule = collections.namedtuple("Rule", "condition tier test")


def cpu_has(flag):
    return flag in pathlib.Path("/proc/cpuinfo").read_text().split()


def rdma_device_up():
    """One with a port that is up; see tests/rxe/."""
    states = pathlib.Path("/sys/class/infiniband").glob("*/ports/*/state")
    return any("ACTIVE" in state.read_text() for state in states)


def io_uring_allowed():
    """Containers often forbid it, and so may the sysctl kernel.io_uring_disabled."""
    setup, parameters = 425, ctypes.create_string_buffer(120)  # io_uring_setup, struct io_uring_params
    ring = ctypes.CDLL(None).syscall(setup, 1, parameters)
    if ring >= 0:
        os.close(ring)
    return ring >= 0


def sockets_refuse_descriptors():
    """Linux 6.16."""
    so_passrights = 83
    with socket.socket(socket.AF_UNIX) as probe:
        try:
            probe.setsockopt(socket.SOL_SOCKET, so_passrights, 0)
        except OSError:
            return False
    return True


def may_unshare():
    """Root may, but for the root of most containers."""
    return subprocess.run(["unshare", "--mount", "--net", "true"], check=False,
                          capture_output=True).returncode == 0


def may_isolate():
    """As tests/python/engines/isolated does it."""
    user = ["--map-root-user"] if os.geteuid() else []
    return subprocess.run(["unshare", *user, "--net", "--pid", "--fork", "--mount-proc", "true"],
                          check=False, capture_output=True).returncode == 0


def may_make_drives():
    """As tests/cluster/chaos_disks.py asks for it. A container may refuse to open the devices."""
    try:
        for device in "/dev/fuse", "/dev/loop-control":
            os.close(os.open(device, os.O_RDWR))
    except OSError:
        return False
    return os.geteuid() == 0


def swift_installed():
    """As tests/spill/s3/support/s3_server.py needs it, for Debian's Python."""
    try:
        return subprocess.run(["/usr/bin/python3", "-c", "import eventlet, swift"], check=False,
                              capture_output=True).returncode == 0
    except FileNotFoundError:
        return False


def room_for_large_file():
    """As tests/tools/large_file_test.sh asks for it."""
    meminfo = pathlib.Path("/proc/meminfo").read_text()
    available_kib = int(re.search(r"^MemAvailable:\s+(\d+)", meminfo, re.MULTILINE)[1])
    disk_bytes = shutil.disk_usage(tempfile.gettempdir()).free
    return available_kib >= 4 << 20 and disk_bytes >= 3 << 30


def is_tested_system():
    """The rules are known only for these. Elsewhere, whatever cannot run may skip."""
    try:
        system = platform.freedesktop_os_release()
    except OSError:
        return False
    return (system["ID"] == "debian" and system.get("VERSION_ID") in ("12", "13")
            and platform.machine() == "x86_64")


CONDITIONS = {
    "always": lambda: True,
    "unprivileged": lambda: os.geteuid() != 0,
    "no-namespaces": lambda: not may_unshare(),
    "no-user-namespaces": lambda: not may_isolate(),
    "no-avx2": lambda: not cpu_has("avx2"),
    "no-avx512": lambda: not cpu_has("avx512f"),
    "no-passrights": lambda: not sockets_refuse_descriptors(),
    "no-io-uring": lambda: not io_uring_allowed(),
    "no-swift": lambda: not swift_installed(),
    "no-etcd": lambda: shutil.which("etcd") is None,
    "no-tun": lambda: not os.access("/dev/net/tun", os.W_OK),
    "no-drives": lambda: not may_make_drives(),
    "no-micromamba": lambda: shutil.which("micromamba") is None,
    "no-uml": lambda: not (os.path.exists("/usr/src/linux-source-6.1.tar.xz")
                           or os.environ.get("OBJ_RXE_UML_KERNEL")),
    "no-rdma": lambda: not rdma_device_up(),
    "little-room": lambda: not room_for_large_file(),
}


def parse(text):
    """The rules in `text`; "CONDITION TIER TEST -- REASON", # begins a comment."""
    rules = []
    for line in text.splitlines():
        if not line or line.startswith("#"):
            continue
        rule, separator, reason = line.partition(" -- ")
        if not separator or not reason:
            raise ValueError(f"no reason in: {line}")
        condition, tier, test = rule.split()
        if condition not in CONDITIONS:
            raise ValueError(f"no condition {condition} in: {line}")
        rules.append(Rule(condition, tier, test))
    return rules


def load(path):
    """The rules that hold on this machine."""
    return [rule for rule in parse(path.read_text()) if CONDITIONS[rule.condition]()]


def rules_for(rules, tier, outcome):
    return [rule for rule in rules if fnmatch.fnmatchcase(tier, rule.tier)
            and fnmatch.fnmatchcase(outcome.test, rule.test)]


def judge_one(rules, tier, outcome):
    expected = bool(rules_for(rules, tier, outcome))
    if outcome.kind == "skip" and not expected:
        return Outcome("fail", outcome.test, f"skipped: {outcome.reason}")
    if outcome.kind == "pass" and expected:
        return Outcome("fail", outcome.test, "ran, but expected_skips.txt says that it cannot here")
    return outcome


def judge(rules, tier, found):
    """`found`, with skips that nobody expects, and passes where a skip was, turned into failures."""
    return [judge_one(rules, tier, outcome) for outcome in found]


def awaits_other_tiers(rule, ran, tier_names):
    """Whether the rule is for tiers that exist and of which none ran."""
    its_tiers = set(fnmatch.filter(tier_names, rule.tier))
    return bool(its_tiers) and its_tiers.isdisjoint(ran)


def is_skipped_tier(found):
    return any(outcome.kind == "skip" and outcome.test == "tier" for outcome in found)


def unused(rules, found_by_tier, tier_names):
    """A failure for each rule that names no test of the tiers that ran. `tier_names`: all there are."""
    used = {rule for tier, found in found_by_tier.items() for outcome in found
            for rule in rules_for(rules, tier, outcome)}
    ran = [tier for tier, found in found_by_tier.items() if not is_skipped_tier(found)]
    return [Outcome("fail", rule.test, "is in expected_skips.txt but there is no such test")
            for rule in rules
            if rule not in used and not awaits_other_tiers(rule, ran, tier_names)]
