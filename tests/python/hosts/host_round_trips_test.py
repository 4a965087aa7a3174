# SPDX-License-Identifier: Apache-2.0
"""A get returns what was put, for random tensors and Arrow data; see ../round_trips.py."""
import pytest
import torch

import round_trips
import support
from generated import Generator, blank, facts, row_major
from generated_arrow import ArrowMaker

DTYPES = sorted({each for each in vars(torch).values()
                 if isinstance(each, torch.dtype) and not str(each).startswith("torch.q")}, key=str)
pytestmark = pytest.mark.filterwarnings("ignore:.*experimental")
torch.set_num_threads(1)  # its idle threads would spin beside the daemon


class Tagged(torch.Tensor):
    pass


class WithHosts(Generator):
    def leaf_makers(self):
        return [*super().leaf_makers(), *[self.tensor, ArrowMaker(self).value] * 5,
                self.other_tensor, self.other_tensor, self.tied]

    def buffer(self):
        return self.tensor() if self.sometimes(0.6) else super().buffer()

    def tensor(self, dtype=None):
        dtype = dtype or self.choice(DTYPES)
        shape = self.shape(dtype.itemsize)
        strides, offset, size = self.layout(shape)
        memory = self.elements(size * dtype.itemsize, dtype is torch.bool)
        return torch.frombuffer(memory, dtype=dtype).as_strided(shape, strides, offset)

    def relative(self, tensor):
        """Returns another view of the tensor's memory."""
        whole = torch.empty(0, dtype=torch.uint8).set_(tensor.untyped_storage())
        whole = whole[:len(whole) // 8 * 8].view(self.choice([torch.uint8, torch.int64]))
        start, end = sorted(self.randint(0, len(whole)) for _ in range(2))
        return self.choice([whole, whole[start:end], whole[start::2], tensor.detach()])

    def tied(self):
        tensor = self.tensor()
        return self.sample([tensor, self.relative(tensor), self.relative(tensor)], 3)

    def other_tensor(self):
        tensor = self.tensor(self.choice([torch.float32, torch.complex64]))
        tagged = self.choice([tensor.as_subclass(Tagged), tensor.detach(),
                              torch.nn.Parameter(tensor)])
        tagged.tag = self.choice([self.relative(tensor), self.array()])
        return self.choice([tagged, tagged, torch.nn.Parameter(tensor), tensor.conj(),
                            torch._neg_view(tensor), tensor.detach().requires_grad_()])


@row_major.register(torch.Tensor)
def _(tensor):
    tensor = tensor.detach().resolve_conj().resolve_neg()
    width = tensor.itemsize
    as_bytes = torch.empty(0, dtype=torch.uint8).set_(
        tensor.untyped_storage(), tensor.storage_offset() * width, (*tensor.shape, width),
        (*(each * width for each in tensor.stride()), 1))
    return as_bytes.numpy().tobytes("C")


@facts.register(torch.Tensor)
def _(tensor):
    return (type(tensor), tensor.dtype, tensor.shape, tensor.requires_grad, row_major(tensor),
            facts(vars(tensor)))


@blank.register(torch.Tensor)
def _(tensor, chance):
    if type(tensor) is not torch.Tensor or vars(tensor) or tensor.requires_grad:
        return None
    axes = chance.sample(range(tensor.dim()), tensor.dim())
    return torch.empty_permuted(tensor.shape, axes, dtype=tensor.dtype)


@pytest.fixture(scope="module")
def store():
    with support.start("128M") as started:
        yield started


@pytest.mark.parametrize("way", round_trips.WAYS)
def test_values_come_back(store, way):
    round_trips.check_values(store, WithHosts, way)


@pytest.mark.parametrize("way", round_trips.BATCHES)
def test_buffers_come_back(store, way):
    round_trips.check_buffers(store, WithHosts, way)
