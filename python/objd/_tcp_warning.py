# SPDX-License-Identifier: Apache-2.0
"""Logs a private daemon's warning that it reads over TCP although its host has an RDMA device."""
import contextlib
import logging
import pathlib
import socket
import threading

_log = logging.getLogger("objd")
_TEXT_BYTES_MAX = 1 << 16


class TcpWarning:
    """The receiving end of OBJD_WARNING_SOCKET, to which a daemon sends at most one text."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.setblocking(True)  # whatever socket.setdefaulttimeout() says
        self._thread: threading.Thread | None = None

    def bind(self, folder: pathlib.Path) -> dict[str, str]:
        """Returns the variable for the daemon's environment."""
        path = str(folder / "warning")
        self._socket.bind(path)
        return {"OBJD_WARNING_SOCKET": path}

    def listen(self, uses_rdma: bool) -> None:
        """Logs the warning of the start. Only a daemon that can still lose RDMA costs a thread."""
        if not self._receive(socket.MSG_DONTWAIT) and uses_rdma:
            thread = threading.Thread(target=self._receive, name="objd warning", daemon=True)
            thread.start()
            self._thread = thread

    def close(self) -> None:
        """Logs a warning that is still on its way."""
        thread, self._thread = self._thread, None
        if thread is not None:
            self._socket.shutdown(socket.SHUT_RD)
            # A finalizer may run this in any thread, and while that holds the lock of the log.
            if thread is not threading.current_thread():
                with contextlib.suppress(RuntimeError):  # Python is ending
                    thread.join(1)
        self._socket.close()

    def leave_to_parent(self) -> None:
        self._thread = None
        self._socket.close()

    def _receive(self, flags: int = 0) -> bool:
        try:
            text = self._socket.recv(_TEXT_BYTES_MAX, flags)
        except OSError:
            return False
        if text:
            _log.warning("%s", text.decode(errors="replace"))
        return bool(text)
