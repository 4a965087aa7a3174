# SPDX-License-Identifier: Apache-2.0
"""Copies between objects and tensors on a device."""
