# SPDX-License-Identifier: Apache-2.0
"""Runs an objd that ends with the process that started it."""
import contextlib
import os
import pathlib
import selectors
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Mapping

from objd import _fork
from objd._errors import LostError, StartError
from objd._tcp_warning import TcpWarning

# A shell supervises the daemon. Its input ends when the owner stops the daemon or dies, even by
# SIGKILL; it then stops its process group and removes the folder. PR_SET_PDEATHSIG would fire when
# the starting thread ends, and would leave the folder behind.
_SUPERVISOR = """
folder=$1; shift
"$@" < /dev/null &
trap '' TERM
exec > /dev/null
read -r _
kill -TERM 0; kill -CONT 0
wait $!; status=$?
command -p rm -rf -- "$folder"
exit $status
"""
_GAVE_UP = 3  # the exit status of a stop that has lost a kept object
_TEMPORARY_PATH_MAX = 80  # a socket's path has 107 bytes at most


def find_program() -> str:
    """Returns the objd that was installed with this package, or else the one in PATH."""
    package = pathlib.Path(__file__).resolve().parent
    packages = package.parent
    folders = [package / "bin",  # the wheel that brings its libraries
               packages / "bin"]  # pip install --target
    if packages.parent.parent.name.startswith("lib"):  # PREFIX/lib/python3.X/site-packages
        folders.append(packages.parent.parent.parent / "bin")
    for folder in folders:
        if program := shutil.which(folder / "objd"):
            return str(program)
    if found := shutil.which("objd"):
        return found
    raise StartError(f"there is no program objd in {folders[-1]} or in PATH: install it, or use "
                     "objd.connect() to reach a running daemon")


def _options(settings: Mapping[str, object]) -> list[str]:
    options = []
    for name, value in settings.items():
        if isinstance(value, (list, tuple)):
            value = ",".join(map(str, value))
        text = str(value).lower() if isinstance(value, bool) else str(value)
        option = "--" + name.replace("_", "-")
        options += [f"{option}={text}"] if text else [option, ""]
    return options


def _state_setting(settings: Mapping[str, object], folder: pathlib.Path) -> dict[str, object]:
    """The state ends with `folder`, unless a later daemon can be the same node."""
    named = settings.get("spill_directory", "")
    entries = named if isinstance(named, (list, tuple)) else str(named).split(",")
    paths = [str(entry).strip() for entry in entries]
    own = [path for path in paths if os.path.isabs(path) and os.path.isdir(path)]
    if own:  # a shared folder has parameters, and so is not among these
        used = [path for path in own if os.path.exists(os.path.join(path, "objd.journal"))]
        return {"state_directory": (used or own)[0]}
    has_identity = "socket" in settings or "node_id" in settings
    if "config" in settings or (has_identity and ("listen" in settings or any(paths))):
        return {}
    return {"state_directory": folder}


class PrivateDaemon:
    """The daemon is ready when the constructor returns, and stops when this object is dropped."""

    def __init__(self, settings: Mapping[str, object]) -> None:
        self._supervisor: subprocess.Popen[bytes] | None = None
        self._has_storage = "spill_directory" in settings
        self.tcp_warning = TcpWarning()
        self._lifeline, supervisor_input = socket.socketpair()
        _fork.register(self)
        try:
            with supervisor_input:
                supervisor_input.setblocking(True)  # whatever socket.setdefaulttimeout() says
                self._start(settings, supervisor_input)
        except BaseException:
            self.stop()
            raise

    def _start(self, settings: Mapping[str, object], supervisor_input: socket.socket) -> None:
        program = find_program()
        is_short = len(os.fsencode(tempfile.gettempdir())) <= _TEMPORARY_PATH_MAX
        folder = pathlib.Path(tempfile.mkdtemp(prefix="objd-", dir=None if is_short else "/tmp"))
        settings = {"config": os.devnull, "socket": folder / "objd.sock", "log_level": "warn",
                    **_state_setting(settings, folder), **settings}
        self.socket = os.path.abspath(str(settings["socket"]))
        # That of a service which runs this program is not the daemon's.
        environment = {name: value for name, value in os.environ.items()
                       if name != "STATE_DIRECTORY"}
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notices:
            try:
                notices.bind(str(folder / "notify"))
                with open(folder / "log", "wb") as log:
                    # In a session of its own, the daemon does not get the terminal's Ctrl-C.
                    self._supervisor = subprocess.Popen(
                        ["/bin/sh", "-c", _SUPERVISOR, "objd-supervisor", folder, program,
                         *_options(settings)],
                        stdin=supervisor_input.fileno(), stdout=subprocess.PIPE, stderr=log,
                        env={**environment, "NOTIFY_SOCKET": str(folder / "notify"),
                             **self.tcp_warning.bind(folder)},
                        start_new_session=True)
            except BaseException:
                shutil.rmtree(folder, ignore_errors=True)
                raise
            assert self._supervisor.stdout is not None
            with self._supervisor.stdout as output:
                if not _await_ready(notices, output.fileno()):
                    lines = (folder / "log").read_text(errors="replace").strip().splitlines()
                    reason = "\n".join(lines[-5:]) or "it gave no reason; is memory short?"
                    raise StartError(f"{program} did not start: {reason}")

    def is_own(self) -> bool:
        """Returns False after stop(), and in a forked child."""
        return self._lifeline.fileno() >= 0

    def stop(self) -> None:
        """Returns when the daemon has ended. Does nothing in a forked child.

        Raises LostError, once, if the daemon's storage has not taken all its kept objects.
        """
        with contextlib.suppress(OSError):  # closed already
            self._lifeline.shutdown(socket.SHUT_WR)
        self._lifeline.close()
        was_running = self._supervisor is not None and self._supervisor.returncode is None
        status = self._supervisor.wait() if self._supervisor is not None else 0
        self.tcp_warning.close()
        if was_running and status == _GAVE_UP and self._has_storage:
            raise LostError("objd has stopped, and has lost kept objects that it could not store: "
                            "give spill_directory more room, or delete what you do not need "
                            "before you close the store")

    def __del__(self) -> None:
        if hasattr(self, "_lifeline"):
            self.stop()

    def _after_fork(self) -> None:
        self.tcp_warning.leave_to_parent()
        self._lifeline.close()
        if self._supervisor is not None:
            self._supervisor.returncode = 0  # it is not a child of this process


def _await_ready(notices: socket.socket, output: int) -> bool:
    """Returns False if the daemon ends first, which closes its output."""
    with selectors.PollSelector() as selector:
        selector.register(notices, selectors.EVENT_READ)
        selector.register(output, selectors.EVENT_READ)
        while True:
            for key, _ in selector.select():
                if key.fd == output:
                    if not os.read(output, 4096):
                        return False
                elif b"READY=1" in notices.recv(4096).split(b"\n"):
                    return True
