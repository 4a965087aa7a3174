# SPDX-License-Identifier: Apache-2.0
"""A slice of Arrow data takes about its own size in the store."""
import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

from support import is_in_arena

import objd
import support

ROWS = 50_000
NUMBERS = pa.array(np.arange(ROWS), mask=np.arange(ROWS) % 7 == 0)
TEXTS = pa.array([f"a text of more than twelve bytes: {number}" for number in range(ROWS)])
CODES = pa.array(np.arange(ROWS) % 2, "int8")
SPARSE = pa.UnionArray.from_sparse(CODES, [NUMBERS, TEXTS])
COLUMNS = {
    "numbers": NUMBERS, "texts": TEXTS, "flags": pa.array(np.arange(ROWS) % 3 == 0),
    "views": TEXTS.cast(pa.string_view()),
    "lists": pa.ListArray.from_arrays(np.arange(ROWS + 1, dtype="i4"), TEXTS),
    "structs": pa.StructArray.from_arrays([NUMBERS, TEXTS.cast(pa.string_view())], ["n", "t"]),
    "codes": pa.array(np.arange(ROWS) % 5).dictionary_encode(),
    "tensors": pa.FixedShapeTensorArray.from_numpy_ndarray(np.ones((ROWS, 2, 2))),
    "maps": pa.MapArray.from_arrays(np.arange(ROWS + 1, dtype="i4"), TEXTS,
                                    TEXTS.cast(pa.string_view())),
    "list views": pa.ListViewArray.from_arrays(np.arange(ROWS) * (np.arange(ROWS) % 2),
                                               np.arange(ROWS) % 2, TEXTS),
    "runs": pa.RunEndEncodedArray.from_arrays(np.arange(1, ROWS + 1) * 3, TEXTS),
    "sparse unions": SPARSE,
    "dense unions": pa.UnionArray.from_dense(CODES, pa.array(np.arange(ROWS) // 2, "int32"),
                                             [NUMBERS, TEXTS]),
    "extensions": pa.ExtensionArray.from_storage(pa.opaque(SPARSE.type, "a", "b"), SPARSE)}


@pytest.fixture(scope="module")
def round_trip():
    def run(value):
        key = objd.Id.random()
        store.put(key, value, cache=True)
        return store.get(key), store.get_buffer(key)

    with support.start("64M") as store:
        yield run


@pytest.mark.parametrize("name", COLUMNS)
@pytest.mark.parametrize("start", [0, 1003])
def test_ten_rows_store_little(round_trip, name, start):
    table = pa.table({name: COLUMNS[name]}).slice(start, 10)
    for value in (table, table.to_batches()[0], table[name], table[name].chunk(0)):
        got, raw = round_trip(value)
        assert type(got) is type(value) and got.equals(value) and len(raw) < 2000


@pytest.mark.parametrize("name", COLUMNS)
def test_no_rows_store_little(round_trip, name):
    got, raw = round_trip(COLUMNS[name].slice(1003, 0))
    assert got.type == COLUMNS[name].type and len(got) == 0 and len(raw) < 2000


@pytest.mark.parametrize("name", ["sparse unions", "dense unions"])
def test_a_stream_with_an_empty_batch_of_unions_comes_back(round_trip, name):
    """Such a batch lacks its buffers, and Arrow's `nbytes` of it ends the process."""
    batches = [pa.record_batch([each], ["value"])
               for each in (pa.nulls(0, COLUMNS[name].type), COLUMNS[name][:100])]
    table = pa.Table.from_batches(pa.ipc.read_record_batch(each.serialize(), each.schema)
                                  for each in batches)
    assert round_trip(table)[0].equals(table)


def test_a_frame_of_arrow_columns_stores_its_rows(round_trip):
    frame = pa.table({"t": TEXTS}).to_pandas(types_mapper=pd.ArrowDtype).iloc[5:15]
    got, raw = round_trip(frame)
    assert got.equals(frame) and len(raw) < 2000


def test_batches_store_their_table_and_its_dictionary_once(round_trip):
    whole = pa.table({"n": NUMBERS, "d": TEXTS.dictionary_encode()})
    got, raw = round_trip(pa.Table.from_batches(whole.to_batches(2000)))
    assert got.equals(whole) and len(raw) < 1.1 * whole.nbytes
    address = got["n"].chunk(3).buffers()[1].address
    assert is_in_arena(address)
