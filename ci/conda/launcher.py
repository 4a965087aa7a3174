# SPDX-License-Identifier: Apache-2.0
"""Replaces itself by the program of its name in the package objd.

pip decides how far its scripts are from a package, so the programs lie in the package, beside
their libraries.
"""
import importlib.util
import os
import signal
import sys

name = os.path.basename(os.path.realpath(__file__))
package = importlib.util.find_spec("objd")
if package is None or package.origin is None:
    sys.exit(f"{name}: {sys.executable} does not find the package objd: add it to PYTHONPATH")
program = os.path.join(os.path.dirname(package.origin), "bin", name)

# Python ignores these signals, which the program would inherit.
signal.signal(signal.SIGPIPE, signal.SIG_DFL)
signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
os.execv(program, [program, *sys.argv[1:]])
