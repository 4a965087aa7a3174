#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Fails when an #include crosses the folder diagram in docs/architecture.md.

The table below is that diagram; a value names a folder, one file, or with /* the files of a folder
without its subfolders. The longest key that holds a source decides.
linters/python_layers.py has the rules for Python's imports.
Usage: check_layers.py [root]
"""
import pathlib
import re
import sys

from linters import python_layers

DIRECTORY = ["base", "fabric/message_transport.hh", "fabric/source_node.hh"]
DIRECT = [f"fabric/direct/{name}.hh" for name in ["wire", "batch", "channel", "holder_guess"]]
CLIENT = ["base", "store/shared", "client/*", "client/session"]
NODE = ["base", "store", "client/session", "directory", "fabric", "spill"]
# The floors of node/, from the bottom. A source may include its own floor and those below it.
FLOORS = {
    "state": ["base"],
    "services": ["members", "scope", "storage", "serve", "session", "network", "journal"],
    "requests": ["get", "put", "write", "ranges", "lookup", "replicas"],
    "wiring": ["wiring"],
    "daemon": ["*", "restart", "status"],
}
# The includes of node/ that point to a higher floor all the same.
UPWARD = {
    "base/local_puts.hh": ["write/staged_puts.hh", "storage/storage.hh"],
    "base/local_tombstones.hh": ["storage/storage.hh"],
    "base/node_parts.cc": ["put/scoped_puts.hh", "replicas/replication.hh", "scope/lifetimes.hh"],
    "base/node_parts.hh": ["storage/storage.hh"],
    "members/membership.cc": ["write/object_deleter.hh"],
    "members/return_review.cc": ["write/object_deleter.hh", "write/write_link.hh",
                                 "get/get_service.hh"],
    "scope/lifetimes.cc": ["write/object_deleter.hh", "write/writes.hh"],
    "scope/lone_folders.cc": ["write/writes.hh"],
    "session/loss_sockets.hh": ["get/loss_watch.hh"],
}
TOOLS = ["base", "tools/*"]
OBJBENCH = [*TOOLS, "tools/objbench/harness", "tools/objbench/commands.hh"]
MAY_INCLUDE = {
    "base": [],
    "store/shared": ["base"],
    "store": ["base"],
    "fabric": ["base", "store/shared/read_rule.hh"],
    # Reads the object table of another daemon on this host.
    "fabric/shm": ["base", "fabric", "store/shared"],
    # These read this daemon's table on threads of their own, and another node's from a client.
    "fabric/direct": ["base", "fabric", "store/shared"],
    "fabric/verbs/plugin": ["base", "fabric/verbs", "store/shared", *DIRECT],
    # Whom it talks to, and over what: the vocabulary of everything between nodes.
    "directory": DIRECTORY,
    "directory/client": [*DIRECTORY, "directory/*", "directory/wire"],
    "directory/server": [*DIRECTORY, "directory/*", "directory/wire"],
    "directory/etcd": ["base", "directory/*", "directory/server/decision_store.hh",
                       "spill/s3/curl_transport.hh", "spill/s3/http.hh"],
    "directory/host": ["base", "directory", "fabric", "spill/journal", "spill/why_away.hh"],
    "spill": ["base"],
    "spill/journal": ["base", "spill/*"],
    "spill/io": ["base", "spill/*"],
    "spill/disk": ["base", "spill/*", "spill/io"],
    "spill/s3": ["base", "spill/*"],
    # libobj sees the daemon only through what it shares with it.
    "client": ["base", "store/shared", *DIRECT],
    "client/direct": [*CLIENT, "client/connect", *DIRECT],
    "client/local": CLIENT,
    "client/local/copy_threads.cc": [*CLIENT, "client/local", "store/host/control_groups.hh"],
    "client/connect": CLIENT,
    "client/rpc": [*CLIENT, "client/local"],
    "node": NODE,
    # Operators' tools use the public C API, like everyone else.
    "tools": [],
    # What the tools share.
    "tools/argument_values.hh": ["base/parse.hh"],
    "tools/outcome.hh": ["base/result.hh"],
    "tools/child_process.hh": TOOLS,
    "tools/child_process.cc": TOOLS,
    "tools/program_start.cc": TOOLS,
    "tools/secret_file.cc": TOOLS,
    "tools/user_folders.hh": ["base"],
    "tools/objctl": TOOLS,
    "tools/objctl/term": ["base", "tools/objctl/io/descriptor.hh", "tools/objctl/io/failure.hh"],
    "tools/objctl/pages": ["base", "tools/objctl/io", "tools/objctl/term"],
    # What objd would make of the machine, also where no objd runs yet: its own code tells doctor.
    "tools/objctl/doctor/rdma_ports.cc": ["tools/objctl", "fabric/verbs"],
    "tools/objctl/doctor/tcp_attempt.cc": ["base", "tools/objctl", "fabric/listen_address.hh"],
    "tools/objctl/doctor/usable_memory.cc": ["tools/objctl", "store/host/shared_memory.hh",
                                             "store/host/system_memory.hh"],
    # What the daemons' mains share: configuration and signals.
    "tools/daemon": ["base", "node", "directory/etcd/etcd_options.hh", "fabric/port_rules.hh",
                     "fabric/subnet.hh", "fabric/verbs/port_settings.hh", "tools/program_start.hh",
                     "tools/secret_file.hh", "tools/user_folders.hh"],
    "tools/objd": ["base", "node", "fabric/listen_address.hh",
                   "tools/daemon", "tools/program_start.hh", "tools/standard_descriptors.hh"],
    "tools/objdir": ["base", "node", "directory/host", "tools/daemon",
                     "tools/program_start.hh", "tools/standard_descriptors.hh"],
    # Measures the directory as a node speaks to it: there is no public call for that.
    # The baseline of spill_cpu is spill's own checksum.
    "tools/objbench": TOOLS,
    "tools/objbench/harness": TOOLS,
    "tools/objbench/baselines": OBJBENCH,
    "tools/objbench/load": [*OBJBENCH, "tools/objbench/baselines"],
    "tools/objbench/accept": [*OBJBENCH, "tools/objbench/baselines", "tools/objbench/figures",
                              "tools/objbench/load"],
    "tools/objbench/figures": [*OBJBENCH, "tools/objbench/baselines", "directory", "fabric",
                               "spill/checksum.hh"],
    # Sizes the arena by the cgroup limits that objd itself reads.
    # Its coordinator's port has the daemons' handshake.
    "tools/objrun": [*TOOLS, "store/host/system_memory.hh", "fabric/ucx/gate/gate_handshake.hh"],
    "tools/objrun/state_folder.cc": ["tools/objrun", "node/storage/spill_entries.hh"],
    "examples": [],
    "bench": ["base", "store", "fabric", "directory", "spill", "node", "client",
              "tests/cards/mock_cards.h"],
    "tests": ["base", "store", "fabric", "directory", "spill", "node", "client", "tools"],
}
# Nothing else may look into these.
FOLDERS = {key.split("/")[0] for key in MAY_INCLUDE}
# A foreign API stays behind one folder, so that replacing or faking it touches one folder.
ONLY_IN = {
    r"infiniband/": ["fabric/verbs", "tests/fabric/verbs", "tests/cards"],
    r"rdma/": ["fabric/verbs", "tests/fabric/verbs"],
    r"uc[pst]/": ["fabric/ucx"],
    r"openssl/": ["fabric/ucx", "directory/etcd", "spill/s3", "tools/objrun/meeting_key.cc"],
    r"curl/": ["spill/s3"],
    r"pugixml": ["spill/s3"],
    r"numa(if)?\.h": ["store/host/shared_memory.cc", "node/network/numa_host.cc", "tests"],
    r"liburing": ["spill/io"],
    r"(lz4|zstd)\.h": ["spill"],
    r"boost/intrusive/": ["store"],
    r"tsl/": ["base/containers/flat_map.hh"],
    r"nlohmann/": ["node", "directory/etcd", "tools", "tests"],
    r"CLI/": ["tools"],
    r"benchmark/": ["bench"],
    r"(gtest|gmock)/": ["tests"],
}
INCLUDE = re.compile(r'^\s*#\s*include\s+[<"]([^>"]+)[>"]')


def within(path, allowed):
    beside = path.rpartition("/")[0] + "/*"
    return any(a in (path, beside) or path.startswith(a + "/") for a in allowed)


def rule_for(name):
    return max((key for key in MAY_INCLUDE if within(name, [key])), key=len, default=None)


def floor_of(name):
    """The number of a file's floor; None if its folder has none."""
    return next((number for number, folders in enumerate(FLOORS.values())
                 if within(name, [f"node/{folder}" for folder in folders])), None)


def floor_violations(name, targets):
    own = floor_of(name)
    if own is None:
        yield f"{name}: its folder has no level; add it to FLOORS"
        return
    upward = {target for target in targets if (floor_of(target) or 0) > own}
    listed = {f"node/{target}" for target in UPWARD.get(name.removeprefix("node/"), [])}
    for target in sorted(upward - listed):
        yield f"{name}: the level {list(FLOORS)[own]} may not include {target}"
    for target in sorted(listed - upward):
        yield f"{name}: remove {target} from UPWARD"


def sources(root):
    for folder in sorted(FOLDERS):
        for source in sorted((root / folder).rglob("*")):
            if source.suffix in {".c", ".cc", ".h", ".hh"}:
                yield source, source.relative_to(root).as_posix()


def violations(root):
    seen = 0
    for source, name in sources(root):
        seen += 1
        rule = rule_for(name)
        allowed = [rule, *MAY_INCLUDE[rule]]
        lines = source.read_text().splitlines()
        if within(name, ["node"]):
            yield from floor_violations(name, [each[1] for each in map(INCLUDE.match, lines) if each])
        for number, line in enumerate(lines, 1):
            match = INCLUDE.match(line)
            if not match:
                continue
            target = match[1]
            if target.split("/")[0] in FOLDERS and not within(target, allowed):
                yield f"{name}:{number}: {rule}/ may not include {target}"
            for pattern, owners in ONLY_IN.items():
                if re.match(pattern, target) and not within(name, owners):
                    yield f"{name}:{number}: only {', '.join(owners)} may include {target}"
    yield from python_layers.violations(root)
    if seen == 0:
        yield f"no sources under {root}: wrong root?"


if __name__ == "__main__":
    found = list(violations(pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else ".")))
    print("\n".join(found) or "layers: ok")
    sys.exit(bool(found))
