# SPDX-License-Identifier: Apache-2.0
"""Makes random values whose memory can be overwritten, and says what must come back of each.

This file needs only NumPy and pandas. A subclass of Generator adds the values of other libraries,
and registers them with facts(), row_major() and blank().
"""
import collections
import dataclasses
import functools
import math
import random

import numpy as np
import pandas as pd

LARGE_BYTES = 70_000  # a get maps such an array, and copies a small one
DTYPES = [np.dtype(each) for each in (
    "?", "i1", "u2", "i4", "u8", "f2", "f4", "f8", "c8", "c16", "M8[ns]", "m8[s]", "S3", "V5",
    [("a", "u1"), ("b", "f8")], [("pair", "i2", (2,)), ("inner", [("O", "f4")])])]
DTYPES += [np.dtype([("a", "u1"), ("b", "f8")], align=True)]
SWAPPED = [np.dtype(">i2"), np.dtype(">f8")]  # NumPy's pickle of a subclass would swap them


class Tagged(np.ndarray):
    """Wraps NumPy's state, as the arrays with units of some libraries do."""

    tag = None

    def __reduce__(self):
        function, arguments, state = super().__reduce__()
        return function, arguments, (state, self.tag)

    def __setstate__(self, state):
        super().__setstate__(state[0])
        self.tag = state[1]


class Bare(np.ndarray):
    pass


@dataclasses.dataclass
class Holder:
    items: list


class Generator(random.Random):
    def __init__(self, seed):
        super().__init__(seed)
        self.memory = []

    def overwrite(self):
        """Does to the values so far what a program does that reuses its buffers."""
        for each in self.memory:
            each[:] = bytes(len(each))
        self.memory.clear()

    def lent(self, data):
        self.memory.append(bytearray(data))
        return self.memory[-1]

    def sometimes(self, share=0.25):
        return self.random() < share

    def leaf_makers(self):
        return [*[self.array] * 3, self.subclassed, self.of_objects, self.frame, self.plain]

    def value(self, depth=0):
        if self.sometimes(0.7) or depth == 3:
            return self.choice(self.leaf_makers())()
        items = [self.value(depth + 1) for _ in range(self.randrange(4))]
        items += items[:self.randrange(2)]
        return self.choice([list, tuple, Holder, collections.deque,
                            lambda items: dict(enumerate(items))])(items)

    def whole_value(self):
        """A memoryview is a value, but no part of one."""
        if self.sometimes(0.05):
            return memoryview(self.array(np.dtype("i4"), self.shape(4, 1)))
        return self.value()

    def buffer(self):
        data = self.lent(self.randbytes(4 * self.choice([0, 1, 50, LARGE_BYTES // 4])))
        return self.choice([data, bytes(data), memoryview(data).toreadonly(),
                            np.frombuffer(data, "f4")])

    def plain(self):
        return self.choice([None, 1.5, "gr\u00fc\u00df\0", self.randbytes(9), "long" * 2000,
                            self.lent(self.randbytes(self.choice([0, 9, LARGE_BYTES])))])

    def shape(self, itemsize, length_min=0):
        shape = [self.choice([length_min, 1, 2, 3, 3, 4, 5, 7]) for _ in range(self.randrange(5))]
        if shape and self.sometimes(0.1):
            shape[self.randrange(len(shape))] *= LARGE_BYTES // itemsize // (math.prod(shape) or 1)
        return shape

    def layout(self, shape):
        """Returns strides, an offset and the size of the memory, all in elements."""
        strides, size = [0] * len(shape), 1
        axes = self.choice([range(len(shape)), reversed(range(len(shape))),
                            self.sample(range(len(shape)), len(shape))])
        is_dense = self.sometimes(0.5)
        for axis in axes:  # a step of 0 repeats the elements
            strides[axis] = size * (1 if is_dense else self.choice([0, 1, 1, 1, 2]))
            size = max(size, strides[axis] * shape[axis])
        if shape and self.sometimes(0.05):  # windows that overlap
            strides[0] = 1
            size += shape[0]
        offset = self.choice([0, 0, 3])
        return strides, offset, offset + size

    def elements(self, size_bytes, are_flags=False):
        data = self.randbytes(size_bytes)
        return self.lent(data.translate(b"\0\1" * 128) if are_flags else data)

    def array(self, dtype=None, shape=None):
        dtype = self.choice(DTYPES + SWAPPED) if dtype is None else dtype
        shape = self.shape(dtype.itemsize) if shape is None else shape
        strides, offset, size = self.layout(shape)
        skew = self.choice([0, 0, 0, 1])
        memory = self.elements(size * dtype.itemsize + skew, dtype == bool)
        array = np.ndarray(shape, dtype, memory, offset * dtype.itemsize + skew,
                           [each * dtype.itemsize for each in strides])
        if shape and self.sometimes(0.15):
            array = np.flip(array, self.randrange(len(shape)))
        array.flags.writeable = not self.sometimes()
        return array

    def subclassed(self):
        kind = self.choice([np.matrix, np.memmap, np.recarray, np.ma.MaskedArray, Tagged, Bare])
        if kind is np.ma.MaskedArray:
            array = self.array(np.dtype("i4"))
            return kind(array, self.array(np.dtype(bool), array.shape))
        array = self.array(self.choice(DTYPES), [3, 4] if kind is np.matrix else None).view(kind)
        if kind is Tagged:
            array.tag = self.array()
        return array

    def of_objects(self):
        texts = [[str(self.random()) for _ in range(3)] for _ in range(2)]
        dtypes = [object, "U20", [("text", object)]]
        if hasattr(getattr(np, "dtypes", None), "StringDType"):
            dtypes.append(np.dtypes.StringDType())
        array = np.array(texts, object).astype(self.choice(dtypes))
        return self.choice([array, array.T, array[:, ::2]])

    def frame(self):
        rows = self.choice([0, 1, 6, LARGE_BYTES // 8])
        frame = pd.DataFrame(self.array(np.dtype("i8"), [rows, 3]), copy=False)
        if self.sometimes(0.5):
            frame["text"] = [f"row {number % 4}" for number in range(rows)]
            frame["code"] = pd.Categorical.from_codes(np.arange(rows) % 2, ["a", "b"])
            frame["time"] = pd.date_range("2020", periods=rows, freq="s")
        return self.choice([frame, frame.iloc[1::2], frame[1]])


@functools.singledispatch
def facts(value):
    """Returns all that a get must preserve, in a form that compares exactly and owns its memory."""
    return type(value), repr(value)


@facts.register(list)
@facts.register(tuple)
@facts.register(collections.deque)
def _(items):
    return type(items), [*map(facts, items)]


@facts.register(dict)
def _(items):
    return dict, facts(list(items.items()))


@facts.register(Holder)
def _(holder):
    return Holder, facts(holder.items)


@facts.register(bytearray)
@facts.register(memoryview)
def _(data):
    return type(data), bytes(data)


@facts.register(np.ndarray)
def _(array):
    plain = np.asarray(array)
    if array.dtype.names:  # the bytes between fields are no part of the value
        content = [facts(plain[name]) for name in array.dtype.names]
    else:
        content = plain.tolist() if array.dtype.hasobject else plain.tobytes()
    mask = np.ma.getmaskarray(array).tobytes() if np.ma.isMaskedArray(array) else None
    return type(array), array.dtype, array.shape, content, mask, facts(getattr(array, "tag", None))


@facts.register(pd.Series)
def _(series):
    return pd.Series, series.name, str(series.dtype), list(series.index), facts(np.asarray(series))


@facts.register(pd.DataFrame)
def _(frame):
    return pd.DataFrame, [facts(frame[name]) for name in frame]


@functools.singledispatch
def row_major(value):
    """Returns the bytes with which the stored data must begin."""
    return bytes(value) if isinstance(value, (bytes, bytearray, memoryview)) else b""


@row_major.register(np.ndarray)
def _(array):
    if array.dtype.hasobject:
        return b""
    if type(array) in (Tagged, Bare) and array.dtype.isalignedstruct:
        return b""  # NumPy's pickle leaves the bytes between the fields undefined
    return np.asarray(array).view(f"V{array.itemsize}").tobytes("C")


@functools.singledispatch
def blank(value, chance):
    """Returns a target for get_into() that will have the facts of the value, or None."""
    if type(value) is not np.ndarray:
        return None
    return np.empty(value.shape, value.dtype, chance.choice("CF"))
