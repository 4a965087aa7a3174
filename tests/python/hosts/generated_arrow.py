# SPDX-License-Identifier: Apache-2.0
"""Makes random Arrow data of each layout, with slices at each level; see generated.py."""
import decimal
import itertools
import pickle

import pyarrow as pa

from generated import facts


class Unregistered(pa.ExtensionType):
    def __init__(self, storage):
        super().__init__(storage, "objd.test")

    def __arrow_ext_serialize__(self):
        return b""

    @classmethod
    def __arrow_ext_deserialize__(cls, storage, _):
        return cls(storage)


class ArrowMaker:
    def __init__(self, chance):
        self.chance = chance

    def value(self):
        chance = self.chance
        rows = chance.choice([0, 1, 5, 40, 300])
        batch = pa.record_batch({name: self.array(rows) for name in "ab"})
        cuts = sorted(chance.randint(0, rows) for _ in range(2))
        batches = [batch[start:end] for start, end in itertools.pairwise([0, *cuts, rows])]
        if chance.sometimes():  # the empty arrays of a stream lack their buffers
            batches = self._through_stream(batches)
        table = pa.Table.from_batches(batches)
        value = chance.choice([table, table.slice(cuts[0]), table["a"], batch, batch["a"]])
        buffers = []
        stream = pickle.dumps(value, 5, buffer_callback=buffers.append)
        # Arrow's pickle keeps slices as they are, so this only changes whose memory they have.
        return pickle.loads(stream, buffers=map(chance.lent, buffers))

    def _through_stream(self, batches):
        sink = pa.BufferOutputStream()
        try:
            with pa.ipc.new_stream(sink, batches[0].schema) as writer:
                for batch in batches:
                    writer.write_batch(batch)
            copies = list(pa.ipc.open_stream(sink.getvalue()))
            pa.Table.from_batches(copies).validate(full=True)
        except (pa.ArrowException, OSError):  # IPC cannot carry every array
            return batches
        return copies

    def array(self, rows, depth=0):
        """Returns an array of that length, which may be a slice."""
        before, after = (self.chance.choice([0, 0, 1, 11, 200]) for _ in range(2))
        makers = [self._flat, self._text]
        if depth < 3:
            makers += [self._list, self._list_view, self._fixed_list, self._map, self._struct,
                       self._sparse_union, self._dense_union, self._dictionary, self._runs,
                       self._extension]
        return self.chance.choice(makers)(before + rows + after, depth + 1).slice(before, rows)

    def _numbers(self, count, end, kind=pa.int32()):
        return pa.array([self.chance.randrange(end) for _ in range(count)], kind)

    def _mask(self, rows):
        if self.chance.sometimes(0.5):
            return None
        return pa.array([self.chance.sometimes() for _ in range(rows)], pa.bool_())

    def _offsets(self, rows):
        return [*itertools.accumulate(self.chance.randrange(3) for _ in range(rows + 1))]

    def _with_nulls(self, rows, kind, convert):
        share = self.chance.choice([0, 0.3])
        return pa.array([None if self.chance.sometimes(share)
                         else convert(self.chance.randrange(100)) for _ in range(rows)], kind)

    def _flat(self, rows, _):
        return self._with_nulls(rows, *self.chance.choice([
            (pa.null(), lambda _: None), (pa.bool_(), lambda number: number < 50),
            (pa.int8(), int), (pa.uint64(), int), (pa.timestamp("s"), int), (pa.float64(), float),
            (pa.decimal128(5), decimal.Decimal), (pa.binary(3), lambda number: b"%3d" % number)]))

    def _text(self, rows, _):
        kind = self.chance.choice([pa.string(), pa.large_string(), pa.binary(), pa.string_view(),
                                   pa.binary_view()])
        return self._with_nulls(rows, kind, lambda number: str(number) * (number % 20))

    def _list(self, rows, depth):
        offsets, kind = self._offsets(rows), self.chance.choice([pa.ListArray, pa.LargeListArray])
        return kind.from_arrays(offsets, self.array(offsets[-1], depth), mask=self._mask(rows))

    def _list_view(self, rows, depth):
        offsets = self._offsets(rows)[1:] if self.chance.sometimes(0.5) else [
            self.chance.randrange(rows) for _ in range(rows)]
        kind = self.chance.choice([pa.ListViewArray, pa.LargeListViewArray])
        return kind.from_arrays(offsets, self._numbers(rows, 3).to_pylist(),
                                self.array(max(offsets, default=0) + 2, depth),
                                mask=self._mask(rows))

    def _fixed_list(self, rows, depth):
        return pa.FixedSizeListArray.from_arrays(self.array(2 * rows, depth), 2,
                                                 mask=self._mask(rows))

    def _map(self, rows, depth):
        offsets = self._offsets(rows)
        return pa.MapArray.from_arrays(offsets, self._numbers(offsets[-1], 1000),
                                       self.array(offsets[-1], depth))

    def _struct(self, rows, depth):
        return pa.StructArray.from_arrays([self.array(rows, depth) for _ in "xy"], ["x", "y"],
                                          mask=self._mask(rows))

    def _sparse_union(self, rows, depth):
        return pa.UnionArray.from_sparse(self._numbers(rows, 2, pa.int8()),
                                         [self.array(rows, depth) for _ in range(2)])

    def _dense_union(self, rows, depth):
        codes, counters = self._numbers(rows, 2, pa.int8()), [itertools.count() for _ in range(3)]
        offsets = pa.array([next(counters[code]) for code in codes.to_pylist()], pa.int32())
        return pa.UnionArray.from_dense(codes, offsets,
                                        [self.array(next(each), depth) for each in counters])

    def _dictionary(self, rows, depth):
        return pa.DictionaryArray.from_arrays(self._with_nulls(rows, pa.int16(), lambda n: n % 5),
                                              self.array(5, depth))

    def _runs(self, rows, _):
        ends = [end for end in range(1, rows + 1) if end == rows or self.chance.sometimes(0.5)]
        make = self.chance.choice([self._flat, self._text, self._list])
        return pa.RunEndEncodedArray.from_arrays(pa.array(ends, pa.int32()),
                                                 make(len(ends) + 3, 3).slice(3))

    def _extension(self, rows, depth):
        storage = self.array(rows, depth)
        if isinstance(storage, pa.ExtensionArray):
            return storage
        kind = self.chance.choice([Unregistered(storage.type), pa.opaque(storage.type, "a", "b")])
        return pa.ExtensionArray.from_storage(kind, storage)


@facts.register(pa.Array)
@facts.register(pa.ChunkedArray)
def _(array):
    """Arrow compares the copies. Its to_pylist() misreads slices of sparse unions in release 22."""
    array.validate(full=True)
    return type(array), array.type, pickle.loads(pickle.dumps(array))


@facts.register(pa.Table)
@facts.register(pa.RecordBatch)
def _(table):
    return type(table), table.schema, [*map(facts, table.columns)]
