# SPDX-License-Identifier: Apache-2.0
# python/core/exports.pxi -- memory that passes to and from libraries without the buffer protocol.

cdef dict modules = sys.modules
cdef dict kept_for_tensors = {}


def _end_keeping(reference):
    del kept_for_tensors[id(reference)]


cdef bint keep_for_tensors(view, owner) except -1:
    """Lets `owner` live as long as the memoryview object, if PyTorch is in use.

    torch.frombuffer() keeps a reference to a memoryview but no export, so a release of the view
    succeeds although a tensor still points into it.
    """
    if "torch" not in modules:
        return False
    reference = weakref.ref(view, _end_keeping)
    kept_for_tensors[id(reference)] = reference, owner  # hashing a reference would hash the bytes
    return True


cpdef object view_of(owner):
    """Returns a memoryview that is safe to hand to the user."""
    view = PyMemoryView_FromObject(owner)
    keep_for_tensors(view, owner)
    return view


@cython.final
@cython.no_gc
cdef class Borrowed:
    """Exports `size` bytes at `address`, which `owner` keeps valid."""

    cdef char* data
    cdef size_t size
    cdef object owner
    cdef bint read_only

    def __cinit__(self, uintptr_t address, size_t size, owner, bint read_only=False):
        self.data = <char*>address
        if size == 0:
            self.data = b""  # empty tensors have no address
        self.size = size
        self.owner = owner
        self.read_only = read_only

    def __getbuffer__(self, Py_buffer* buffer, int flags):
        PyBuffer_FillInfo(buffer, self, self.data, self.size, self.read_only, flags)


def bytes_to_fill(Py_ssize_t size):
    """Returns new bytes, and a writable view through which the caller must fill them first."""
    cdef bytes result = new_bytes(size)
    return result, view_of(Borrowed(<uintptr_t><char*>result, size, result))


# The layouts of DLPack's DLTensor, and of its DLManagedTensorVersioned of major version 1.
cdef struct DlTensor:
    char* data
    int32_t device_type
    int32_t device_id
    int32_t ndim
    uint8_t type_code
    uint8_t bits
    unsigned short lanes
    int64_t* shape
    int64_t* strides  # in elements; NULL if the tensor is contiguous
    uint64_t byte_offset

cdef struct DlVersionedTensor:
    uint32_t major
    uint32_t minor
    void* context
    void* deleter
    uint64_t flags
    DlTensor tensor

cdef enum:
    DL_READ_ONLY = 1
    DL_COPIED = 2

# Ordinary memory, and host memory that CUDA or ROCm has pinned.
DL_HOST_DEVICES = (1, 3, 11)


def borrow_dlpack(capsule):
    """Returns an exporter of the bytes of a DLPack capsule. The capsule remains their owner."""
    cdef DlVersionedTensor* versioned
    cdef DlTensor* tensor
    cdef bint read_only = False
    cdef int64_t count = 1
    cdef int32_t axis
    cdef bint has_gaps = False
    if PyCapsule_IsValid(capsule, "dltensor_versioned"):
        versioned = <DlVersionedTensor*>PyCapsule_GetPointer(capsule, "dltensor_versioned")
        if versioned.major != 1:
            raise BufferError(f"the buffer has DLPack version {versioned.major}; objd knows 0 and 1")
        read_only = (versioned.flags & (DL_READ_ONLY | DL_COPIED)) != 0
        tensor = &versioned.tensor
    else:
        tensor = <DlTensor*>PyCapsule_GetPointer(capsule, "dltensor")
    if tensor.device_type not in DL_HOST_DEVICES:
        raise BufferError("the buffer is not in host memory: copy it there, or pass a torch.Tensor")
    for axis in range(tensor.ndim - 1, -1, -1):
        if tensor.strides != NULL and tensor.shape[axis] > 1 and tensor.strides[axis] != count:
            has_gaps = True
        count *= tensor.shape[axis]
    if has_gaps and count > 0:
        raise BufferError("the buffer is not contiguous")
    return Borrowed(<uintptr_t>tensor.data + tensor.byte_offset,
                    (count * tensor.bits * tensor.lanes + 7) // 8, capsule, read_only)
