# SPDX-License-Identifier: Apache-2.0
"""What frees the object of a Ref: a thread of its owner, or else the scope of its process."""
