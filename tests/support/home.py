# SPDX-License-Identifier: Apache-2.0
"""Keeps the daemons' default secret and state out of the real home and of /etc.

The import gives this process a temporary folder for both, which its children share.
"""
import atexit
import os
import pathlib
import shutil
import tempfile

# The same everywhere, since the daemons of one test may run in several guests.
SECRET = "the secret of all tests"


def _remove(folder, owner):
    if os.getpid() == owner:  # not in a forked child
        shutil.rmtree(folder, ignore_errors=True)


if not os.path.isdir(os.environ.get("OBJD_TEST_HOME", "")):
    _home = tempfile.mkdtemp(prefix="objd-home-")
    atexit.register(_remove, _home, os.getpid())
    os.environ.update(OBJD_TEST_HOME=_home, XDG_CONFIG_HOME=_home, XDG_STATE_HOME=f"{_home}/state")
    os.environ.pop("STATE_DIRECTORY", None)
    _secret = pathlib.Path(_home, "objd/secret")
    _secret.parent.mkdir(0o700)
    _secret.touch(0o600)
    _secret.write_text(SECRET)
