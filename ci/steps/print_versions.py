# SPDX-License-Identifier: Apache-2.0
"""Prints the versions of this Python and of the packages that the arguments name."""
import importlib.metadata
import platform
import sys

packages = [f"{name} {importlib.metadata.version(name)}" for name in sys.argv[1:]]
print("versions:", ", ".join([f"Python {platform.python_version()}", *packages]))
