# SPDX-License-Identifier: Apache-2.0
# python/core/pin.pxi -- the owner of one view, and writable images of it.

cdef enum:
    ALIGNMENT = 64  # as in the arena
    # A quarter of the default of vm.max_map_count, so that the program keeps enough mappings.
    PRIVATE_MAPPINGS_MAX = 16384
    # Where there is no copy-on-write, larger arrays stay shared: each reader's copy may not fit.
    READ_ONLY_COPY_BYTES_MAX = 16777216
    # See obj_map_private().
    WHOLE_PAGES_FROM_BYTES = 262144
    HUGE_PAGE_BYTES = 2097152

cdef Py_ssize_t private_mappings = 0


cdef void unmap_margins(uintptr_t start, size_t size) noexcept:
    """Unmaps the rest of the huge pages around a range that has been moved away."""
    cdef uintptr_t end = start + size
    end += page_offset(<void*>(0 - end))  # up to the end of its page
    if start % HUGE_PAGE_BYTES != 0:
        munmap(<void*>(start - start % HUGE_PAGE_BYTES), start % HUGE_PAGE_BYTES)
    if end % HUGE_PAGE_BYTES != 0:
        munmap(<void*>end, HUGE_PAGE_BYTES - end % HUGE_PAGE_BYTES)


@cython.final
@cython.no_gc
cdef class Pin:
    """Exports the bytes of a sealed object, and pins the object while it exists.

    The pin ends with this object and not with its last export: numpy.ndarray(buffer=...) releases
    the export at once and keeps only a reference.
    """

    cdef Session session
    cdef Py_ssize_t index
    cdef obj_id value

    def __init__(self):
        raise TypeError("only a get makes a Pin")

    def __dealloc__(self):
        if self.session is not None:
            release_or_postpone(self.session, self.index)

    def __getbuffer__(self, Py_buffer* buffer, int flags):
        cdef const obj_view* view = self.held()
        PyBuffer_FillInfo(buffer, self, <void*>view.data, view.data_bytes, True, flags)

    @property
    def id(self):
        return wrap_id(&self.value)

    def metadata(self, uint64_t size_max):
        """Returns a copy of the first bytes of the metadata."""
        cdef const obj_view* view = self.held()
        return PyBytes_FromStringAndSize(<const char*>view.metadata,
                                         min(size_max, view.metadata_bytes))

    def view(self):
        return view_of(self)

    def private(self, size_t size, bint read_only=False, bint is_source=False):
        """Returns a memoryview of the first `size` bytes, whose writes stay private.

        With `read_only` it is marked so, and only native code can write. `is_source` says that the
        caller only copies from it, through a library that refuses that mark.
        """
        global private_mappings
        cdef obj_view view = self.held()[0]
        cdef PrivateBytes result = PrivateBytes.__new__(PrivateBytes)
        view.data_bytes = result.size = min(size, view.data_bytes)
        if (result.size >= LARGE_BYTES and private_mappings < PRIVATE_MAPPINGS_MAX
                and obj_map_private(self.session.client, &view, &result.data) == OBJ_OK):
            result.pin = self
            private_mappings += 1
        elif (read_only or is_source) and result.size > READ_ONLY_COPY_BYTES_MAX:
            return view_of(Borrowed(<uintptr_t>view.data, result.size, self, read_only))
        else:
            result.copy_from(view.data)
        return result.view(read_only)

    cdef const obj_view* held(self):
        """The result is valid until other Python code runs."""
        return &self.session.views[self.index]

    cdef int show_in(self, Memory memory) except -1:
        """Replaces the private pages of `memory`, which has the size of the data, by that data."""
        cdef void* data = NULL
        cdef size_t offset = memory.data - memory.mapping
        if (obj_map_private(self.session.client, self.held(), &data) == OBJ_OK
                and page_offset(data) == offset
                and MAP_FAILED != mremap(<char*>data - offset, memory.mapping_size,
                                         memory.mapping_size, MREMAP_MAYMOVE | MREMAP_FIXED,
                                         memory.mapping)):
            memory.pin = self
            if memory.size >= WHOLE_PAGES_FROM_BYTES:
                unmap_margins(<uintptr_t>data - offset, memory.mapping_size)
        else:
            obj_unmap_private(data, memory.size)
            copy_bytes(memory.data, self.held().data, memory.size)
        return 0


@cython.final
@cython.internal
@cython.no_gc
cdef class PrivateBytes:
    """Exports a copy-on-write mapping of a pinned object, or a copy of its data."""

    cdef void* data
    cdef size_t size
    cdef Pin pin  # None for a copy
    cdef bint read_only

    def __dealloc__(self):
        global private_mappings
        if self.pin is None:
            free(self.data)
        else:
            obj_unmap_private(self.data, self.size)
            private_mappings -= 1

    def __getbuffer__(self, Py_buffer* buffer, int flags):
        PyBuffer_FillInfo(buffer, self, self.data, self.size, self.read_only, flags)

    cdef object view(self, bint read_only):
        self.read_only = read_only
        return PyMemoryView_FromObject(self) if read_only else view_of(self)

    cdef int copy_from(self, const void* source) except -1:
        if posix_memalign(&self.data, ALIGNMENT, max(self.size, <size_t>1)) != 0:
            raise MemoryError(f"this process has no room for a copy of {self.size} bytes")
        copy_bytes(self.data, source, self.size)
        return 0


def aligned_copy(part, bint read_only=False):
    """Returns a memoryview of a copy that is aligned as objects are."""
    cdef Py_buffer source
    cdef PrivateBytes result = PrivateBytes.__new__(PrivateBytes)
    view = contiguous(part)
    locate_bytes(view, &source)
    result.size = source.len
    result.copy_from(source.buf)
    return result.view(read_only)


cdef Pin adopt_view(Session session, const obj_id* value, obj_view* view):
    """Moves `view` into a new Pin."""
    cdef Pin pin = Pin.__new__(Pin)
    pin.value = value[0]
    pin.index = session.keep_view(view)
    pin.session = session
    return pin
