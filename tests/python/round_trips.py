# SPDX-License-Identifier: Apache-2.0
"""Puts generated values in each way, overwrites their memory, and gets them back in each way.

OBJ_SEED is a number or "random". OBJ_ROUNDS sets the number of batches for each way to put.
"""
import asyncio
import collections.abc
import os
import random

from generated import blank, facts, row_major

_GIVEN_SEED = os.environ.get("OBJ_SEED", "2718281828")
SEED = random.randrange(1 << 32) if _GIVEN_SEED == "random" else int(_GIVEN_SEED, 0)
ROUNDS = int(os.environ.get("OBJ_ROUNDS", 20))
KEYS = [f"value/{number}" for number in range(6)]


class Lazy(collections.abc.Mapping):
    def __init__(self, make):
        self._make = make

    def __getitem__(self, key):
        return self._make(key)

    def __iter__(self):
        return iter(KEYS)

    def __len__(self):
        return len(KEYS)


class LazyDict(dict):
    def items(self):
        return self["source"].items()


def _generator(make, overwrite):
    for key in KEYS:
        yield key, make(key)
        overwrite()


def _reusing(make, overwrite):
    return lambda key: overwrite() or make(key)


# Each takes the function that makes the value of a key, and the one that overwrites all values.
BATCHES = {
    "dict": lambda make, _: {key: make(key) for key in KEYS},
    "list": lambda make, _: [(key, make(key)) for key in KEYS],
    "zip of lists": lambda make, _: zip(KEYS, [*map(make, KEYS)]),
    "generator": _generator,
    "zip of a map": lambda *given: zip(KEYS, map(_reusing(*given), KEYS)),
    "lazy mapping": lambda *given: Lazy(_reusing(*given)),
    "items of a lazy mapping": lambda *given: Lazy(_reusing(*given)).items(),
    "subclass of dict": lambda *given: LazyDict(source=Lazy(_reusing(*given)))}
WAYS = ["one by one", *BATCHES]


def _call(chance, store, name, *arguments, **options):
    if chance.sometimes(0.5):
        return getattr(store, name)(*arguments, **options)
    return asyncio.run(getattr(store.aio, name)(*arguments, **options))


def _rounds(kind, way):
    print(f"OBJ_SEED={SEED}")
    for number in range(ROUNDS):
        print(f"round {number}", flush=True)
        yield kind(f"{SEED} {way} {number}")


def check_values(store, kind, way):
    """`kind` is Generator or a subclass."""
    for chance in _rounds(kind, way):
        expected = {}

        def make(key):
            value = chance.whole_value()
            expected[key] = facts(value), row_major(value), blank(value, chance)
            return value

        if way in BATCHES:
            _call(chance, store, "put_many", BATCHES[way](make, chance.overwrite), replace=True)
        else:
            for key, value in _generator(make, chance.overwrite):
                _call(chance, store, "put", key, value, replace=True)
        chance.overwrite()
        _check_gets(chance, store, expected)


def _check_gets(chance, store, expected):
    options = chance.choice([{}, {"writable": True}, {"copy": True}])
    values = (_call(chance, store, "get_many", KEYS, **options) if chance.sometimes(0.5)
              else [_call(chance, store, "get", key, **options) for key in KEYS])
    for key, value in zip(KEYS, values, strict=True):
        wanted, data, target = expected[key]
        _require(facts(value) == wanted, f"get() of {key} with {options}", wanted)
        _require(store.read_range(key, 0, len(data)) == data, f"the data of {key}", wanted)
        if target is not None:
            _call(chance, store, "get_into", key, target)
            _require(facts(target) == wanted, f"get_into() of {key}", wanted)


def check_buffers(store, kind, way):
    for chance in _rounds(kind, way):
        expected, parts = {}, []

        def make(key):
            parts[:] = [chance.buffer() for _ in range(chance.randrange(4))]
            expected[key] = b"".join(map(row_major, parts))
            return parts if way == "generator" else parts.copy()

        _call(chance, store, "put_buffers", BATCHES[way](make, chance.overwrite), replace=True)
        chance.overwrite()
        for key, data in zip(KEYS, _call(chance, store, "get_buffers", KEYS), strict=True):
            _require(data == expected[key], f"the data of {key}", expected[key])


def _require(holds, what, wanted):
    """pytest would take minutes to show the difference of large values."""
    assert holds, f"OBJ_SEED={SEED}: {what} is not {wanted!r:.600}"
