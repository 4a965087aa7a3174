# SPDX-License-Identifier: Apache-2.0
"""A real model gives the same tokens from another node's pages as from its own prefill.

Pages of tensors also keep their dtypes, and the values that they had at the call.
"""
import pathlib
import re
import runpy
import subprocess
import sys
import types

import pytest
import torch

from support.fixtures import nodes  # noqa: F401
from objd.kv import PrefixCache, page_keys
from support import DEADLINE, stopped, wait_until

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "examples/python/prefix_cache.py"
example = types.SimpleNamespace(**runpy.run_path(str(EXAMPLE)))
torch.set_num_threads(1)


def test_the_tokens_depend_on_the_pages_and_not_on_where_they_are_from(nodes,  # noqa: F811
                                                                       tmp_path):
    prompt = example.make_prompt(4 * 64 + 5)
    keys, other = page_keys(prompt, 64), prompt[:150] + prompt[:100]
    with PrefixCache("test", nodes[0].socket, lookup_timeout=DEADLINE) as near, \
            PrefixCache("test", nodes[1].socket, lookup_timeout=DEADLINE) as far, \
            PrefixCache("test", tmp_path / "no daemon") as away:
        first, second, alone = map(example.Engine, (near, far, away))
        right = alone.answer(prompt).tokens
        assert len(set(right)) > 8 and first.answer(prompt)[:2] == (right, 0)
        wait_until(lambda: all(far.exists(keys).result()))
        assert second.answer(prompt)[:2] == (right, 256)
        assert not nodes[1].list("kv/", cluster=False)
        assert second.answer(other)[:2] == (alone.answer(other).tokens, 128)

        # The control: with a wrong page the model must say something else.
        size = nodes[0].list("kv/test/", cluster=False)[0].size
        assert near.delete(keys[1:2]).result() == near.write(keys[1:2], [bytes(size)]).result()
        wait_until(lambda: all(far.exists(keys).result()))
        spoilt = second.answer(prompt)
        assert spoilt.cached_tokens == 256 and spoilt.tokens != right


def test_the_example_runs(nodes):  # noqa: F811
    output = subprocess.check_output([sys.executable, EXAMPLE, *(node.socket for node in nodes)],
                                     text=True, timeout=240)
    first, second = re.findall(r"^(\d+) of .* ms: (.*)", output, re.MULTILINE)
    assert (first[0], second) == ("0", ("2048", first[1]))


@pytest.mark.parametrize("one, other", [
    (torch.float16, torch.bfloat16), (torch.float8_e4m3fn, torch.float8_e5m2),
    (torch.uint8, torch.float8_e4m3fn)], ids=str)
def test_a_page_of_tensors_hits_only_with_its_dtype(nodes, one, other):  # noqa: F811
    def forms(dtype):
        pool = torch.ones(8, 1, 32).to(dtype)
        return [pool], [list(pool)], [pool.transpose(0, 2)], cache.register_layout(pool).blocks([0])

    with PrefixCache(str(one), nodes[0], lookup_timeout=DEADLINE) as cache:
        for key, pages in zip("abcd", forms(one)):
            assert cache.write([key], pages).result() == [True]
            assert [cache.read([key], each).result() for each in forms(other) + forms(one)] \
                == [[False]] * 4 + [[True]] * 4


def test_the_caller_may_reuse_its_table_of_blocks_and_a_generator_its_page(nodes):  # noqa: F811
    pool, table, page = torch.arange(4.0).reshape(4, 1), torch.tensor([1, 2]), torch.zeros(1)
    with PrefixCache("reused", nodes[0], lookup_timeout=DEADLINE) as cache:
        with stopped(nodes[0]):
            write = cache.write(["a", "b"], cache.register_layout([pool]).blocks(table))
            table[:] = 3
        assert all(write.result() + cache.write(["c", "d"], map(page.fill_, (7, 8))).result())
        assert all(cache.read(list("abcd"), pool).result())
    assert pool.flatten().tolist() == [1, 2, 7, 8]
