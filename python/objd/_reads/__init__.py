# SPDX-License-Identifier: Apache-2.0
"""Reads that leave no copy on this node: ranges, lookups and listings."""
