#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Stands in for systemctl in a chroot, where systemd cannot run.

It starts and stops objd's installed units with their user, groups, environment and folders, and
waits for the readiness notice. It applies none of their sandboxing or limits.
"""
import grp
import os
import pathlib
import pwd
import re
import shutil
import signal
import socket
import subprocess
import sys
import time

DYNAMIC_USER = 61234


def pairs(path):
    return re.findall(r"^(\w+)=(.*)$", pathlib.Path(path).read_text(), re.MULTILINE)


def running_pid(name):
    pid_file = pathlib.Path(f"/run/{name}.pid")
    pid = pid_file.exists() and int(pid_file.read_text())
    return pid if pid and os.path.exists(f"/proc/{pid}") else None


def start(name):
    unit = dict(pairs(f"/lib/systemd/system/{name}.service"))
    environment = dict(word.split("=") for word in unit.get("Environment", "").split())
    if "EnvironmentFile" in unit:
        environment.update(pairs(unit["EnvironmentFile"].lstrip("-")))
    user = pwd.getpwnam(unit["User"]).pw_uid if "User" in unit else DYNAMIC_USER
    group = grp.getgrnam(unit["Group"]).gr_gid if "Group" in unit else DYNAMIC_USER
    for key, parent in ("RuntimeDirectory", "/run"), ("StateDirectory", "/var/lib"):
        folders = [f"{parent}/{each}" for each in unit.get(key, "").split()]
        for folder in folders:
            os.makedirs(folder, exist_ok=True)
            shutil.chown(folder, user, group)
        if folders:
            environment[key.replace("Directory", "_Directory").upper()] = ":".join(folders)
    notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    notices.bind(f"\0notify-{os.getpid()}")
    notices.settimeout(120)
    environment["NOTIFY_SOCKET"] = f"@notify-{os.getpid()}"
    command = re.sub(r"\$\{(\w+)\}", lambda found: environment[found[1]], unit["ExecStart"])
    with open(f"/var/log/{name}.log", "a") as log:
        process = subprocess.Popen(
            command.split(), env=environment, user=user, group=group, cwd="/",
            extra_groups=unit.get("SupplementaryGroups", "").split(), start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    pathlib.Path(f"/run/{name}.pid").write_text(str(process.pid))
    while unit["Type"] == "notify" and b"READY=1" not in notices.recv(4096):
        pass


def stop(name):
    os.kill(running_pid(name), signal.SIGTERM)
    deadline = time.monotonic() + 120
    while running_pid(name):
        assert time.monotonic() < deadline, f"{name} does not stop"
        time.sleep(0.05)


verb, *units = (word for word in sys.argv[1:] if not word.startswith("-"))
for name in (unit.removesuffix(".service") for unit in units if unit.startswith("objd")):
    was_running = running_pid(name)
    if verb == "is-active":
        sys.exit(0 if was_running else 3)
    if verb == "is-enabled":
        print("enabled")
    if was_running and verb in ("stop", "restart", "try-restart"):
        stop(name)
    starts = verb in ("start", "restart") or (verb == "enable" and "--now" in sys.argv)
    if (starts or (verb == "try-restart" and was_running)) and not running_pid(name):
        start(name)
