# SPDX-License-Identifier: Apache-2.0
"""Turns Python values into the bytes of objects, and back."""
