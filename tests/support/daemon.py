# SPDX-License-Identifier: Apache-2.0
"""One objd or objdir, and objctl for it."""
import functools
import json
import os
import re
import shutil
import signal
import subprocess
import sys

from support.waiting import DEADLINE, wait_until

OBJD, OBJDIR, OBJCTL = (shutil.which(name) for name in ("objd", "objdir", "objctl"))
SMALL = {"object_store_memory": "16M", "objects_max": 4096, "huge_pages": "off",
         "local_fs_capacity_threshold": 1}


class Daemon:
    """Its configuration file, socket, log, state and storage are in `folder`. Cluster owns it.

    `settings` go into the file, unless they are None, and `flags` override them. It starts through
    a symbolic link to `installed`, which a test can point at another program. The words of `on`
    precede each command, as for a network namespace. An objd is ready when the command `ready_by`
    of objctl succeeds.
    """

    def __init__(self, folder, *flags, installed=OBJD, objctl=OBJCTL, has_storage=False, on=(),
                 env=None, ready_by="status", **settings):
        self.folder, self.flags, self.installed = folder, flags, installed
        self.on, self.env, self.ready_by = on, env or {}, ready_by
        self.program, self.config = folder / os.path.basename(installed), folder / "conf"
        self.is_node = self.program.name == "objd"
        self.socket = str(settings.get("socket", folder / "objd.sock"))
        self.objctl = [*on, objctl, "--socket", self.socket]
        self.settings = {**SMALL, "socket": self.socket, **settings} if self.is_node else settings
        self.process = None
        (folder / "spill").mkdir(parents=True)
        (folder / "log").touch()
        if has_storage:
            self.settings["spill_directory"] = folder / "spill"

    def configure(self, **changes):
        """The changes last until the next start() or configure()."""
        self.config.write_text("".join(
            f"{key} = {value}\n" for key, value in (self.settings | changes).items()
            if value is not None))

    def install(self, program):
        self.installed = program
        self.program.unlink(missing_ok=True)
        self.program.symlink_to(os.path.abspath(program))

    def start(self, *flags, waits=True):
        """These flags are for this start only."""
        self.configure()
        self.install(self.installed)
        self.earlier_starts = self.log().count("event=ready ")
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(
                [*self.on, self.program, "--config", self.config, *self.flags, *flags],
                stdout=log, stderr=log,
                env={**os.environ, "XDG_STATE_HOME": str(self.folder / "state"), **self.env})
        if waits:
            self.wait_until_ready()
        return self

    def has_ended(self):
        return self.process.poll() is not None

    def is_ready(self):
        if self.is_node:
            return self.works(self.ready_by)
        return self.log().count("event=ready ") > self.earlier_starts

    def wait_until_ready(self):
        wait_until(lambda: self.has_ended() or self.is_ready(), what=f"the start of {self.program}")
        assert not self.has_ended(), self.log()

    def stop(self, how=signal.SIGTERM):
        """Returns the exit status when the last thread has ended, so ports and locks are free."""
        self.process.send_signal(how)
        return self.process.wait(2 * DEADLINE)

    def kill(self):
        self.stop(signal.SIGKILL)

    def restart(self):
        done = self.call("restart")
        assert done.returncode == 0, done.stderr + self.log()

    def close(self):
        if "store" in vars(self):
            self.store.close()
        if self.process:
            self.kill()
        print(f"== {self.program}\n{self.log()[-20_000:]}", file=sys.stderr)

    def log(self):
        """A thread writes it, so a line may follow its call's answer: see wait_for_log()."""
        return (self.folder / "log").read_text(errors="replace")

    def wait_for_log(self, pattern):
        """Returns the match. Fails at once if the daemon has ended without such a line."""
        wait_until(lambda: self.has_ended() or re.search(pattern, self.log()), what=pattern)
        found = re.search(pattern, self.log())
        assert found, f"{self.program} has ended without {pattern}"
        return found

    def call(self, *arguments, data=None, text=True):
        """Runs objctl in the daemon's folder, and returns the finished process."""
        return subprocess.run([*self.objctl, *arguments], input=data, text=text, cwd=self.folder,
                              capture_output=True, timeout=4 * DEADLINE)

    def works(self, *arguments):
        return self.call(*arguments).returncode == 0

    def run(self, *arguments, data=None):
        """The command must succeed. Its input and its result are bytes."""
        done = self.call("--timeout", "60000", *arguments, data=data, text=False)
        assert done.returncode == 0, (arguments, done.stderr)
        return done.stdout

    def report(self, *arguments):
        return json.loads(self.call("--json", *arguments).stdout)

    def status(self):
        return json.loads(self.run("status", "--json"))

    def cluster(self):
        return self.status()["cluster"]

    def put(self, name, size):
        self.run("put", "--name", name, "-", data=bytes(size))

    def get(self, name):
        """Returns the object's size."""
        return len(self.run("get", f"name:{name}", "-"))

    @functools.cached_property
    def store(self):
        import objd

        return objd.connect(self.socket)
