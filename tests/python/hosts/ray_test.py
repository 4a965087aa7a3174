# SPDX-License-Identifier: Apache-2.0
"""Runs ray_cases.py in a network namespace that has only loopback."""
import pathlib
import subprocess
import sys


def test_the_transport_with_the_real_ray():
    subprocess.run([sys.executable, pathlib.Path(__file__).with_name("ray_cases.py")], check=True,
                   timeout=900)
