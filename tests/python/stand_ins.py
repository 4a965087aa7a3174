# SPDX-License-Identifier: Apache-2.0
"""Stand-ins for the arrays and data sets that users pass."""


class OnlyDlpack:
    def __init__(self, array):
        self.__dlpack__ = array.__dlpack__


class Counted(list):
    reads = 0
    fails_at = None

    def __getitem__(self, index):
        self.reads += 1
        if index == self.fails_at:
            raise OSError("the disk has failed")
        return super().__getitem__(index)
