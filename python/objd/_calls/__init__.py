# SPDX-License-Identifier: Apache-2.0
"""Runs the calls and batches that the blocking store and `store.aio` share."""
