# SPDX-License-Identifier: Apache-2.0
"""The parts of ci/lint.py and ci/check_layers.py."""
