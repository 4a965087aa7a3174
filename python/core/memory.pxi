# SPDX-License-Identifier: Apache-2.0
# python/core/memory.pxi -- the writable memory that Python code sees of an unsealed object.

cdef extern from "<sys/mman.h>" nogil:
    """
    #ifndef MADV_POPULATE_WRITE
    #define MADV_POPULATE_WRITE 23
    #endif
    """
    enum:
        PROT_READ, PROT_WRITE, MAP_SHARED, MAP_PRIVATE, MAP_ANONYMOUS, MAP_FIXED, MAP_NORESERVE
        MREMAP_MAYMOVE, MREMAP_FIXED, MADV_POPULATE_WRITE, MADV_HUGEPAGE
    void* MAP_FAILED
    void* mmap(void*, size_t, int, int, int, long)
    void* mremap(void*, size_t, size_t, int, ...)
    int munmap(void*, size_t)
    int madvise(void*, size_t, int)

cdef extern from "<unistd.h>" nogil:
    int getpagesize()

cdef enum:
    # Below this size, a copy or a few page faults cost less than a system call that avoids them.
    LARGE_BYTES = 65536
    HUGE_BYTES = 4194304  # so many bytes contain a whole huge page of 2 MiB


cdef size_t page_offset(const void* address) nogil:
    return <uintptr_t>address & <uintptr_t>(getpagesize() - 1)


cdef void* map_private(void* address, size_t size, int flags) nogil:
    return mmap(address, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0)


cdef int populate(char* data, size_t size) nogil:
    """Maps a large range in one call. If the kernel cannot, its pages fault one by one."""
    if size < LARGE_BYTES:
        return 0
    return madvise(data - page_offset(data), page_offset(data) + size, MADV_POPULATE_WRITE)


cdef bytes new_bytes(Py_ssize_t size):
    """Returns bytes for the caller to fill. Huge pages save a large buffer most page faults."""
    cdef bytes result = PyBytes_FromStringAndSize(NULL, size)
    cdef char* data = result
    if size >= HUGE_BYTES:
        madvise(data - page_offset(data), page_offset(data) + size, MADV_HUGEPAGE)
    return result


@cython.final
@cython.internal
@cython.no_gc
cdef class Memory:
    """Exports writable bytes at an address that is valid while this object exists.

    Python cannot revoke an export, so arrays may outlive a seal or an abort. They therefore point
    into a second mapping of the object's pages, which detach() replaces with private memory.
    Linux makes no second mapping of hugetlb pages or of a copy of the fallback file. The memory of
    those objects, and of small ones, is private from the start and is copied at the seal.
    """

    cdef char* mapping
    cdef size_t mapping_size
    cdef char* data
    cdef size_t size
    cdef bint is_shared
    cdef object pin  # of the sealed object, if the mapping shows that

    def __dealloc__(self):
        if self.mapping != NULL:
            munmap(self.mapping, self.mapping_size)

    def __getbuffer__(self, Py_buffer* buffer, int flags):
        PyBuffer_FillInfo(buffer, self, self.data, self.size, False, flags)

    cdef int map(self, char* data, size_t size) except -1:
        cdef size_t offset = page_offset(data)
        cdef void* mapping = MAP_FAILED
        self.mapping_size = max(offset + size, <size_t>1)
        if size >= LARGE_BYTES:
            mapping = mremap(data - offset, 0, self.mapping_size, MREMAP_MAYMOVE)
        self.is_shared = mapping != MAP_FAILED
        if not self.is_shared:
            mapping = map_private(NULL, self.mapping_size, 0)
        if mapping == MAP_FAILED:
            raise MemoryError(f"this process cannot map a buffer of {size} bytes")
        self.mapping = <char*>mapping
        self.data = self.mapping + offset
        self.size = size
        with nogil:
            populate(self.data, size)
        return 0

    cdef bint detach(self):
        """Replaces shared pages with zeros. Returns False if the kernel refuses."""
        if self.is_shared:
            self.is_shared = MAP_FAILED == map_private(self.mapping, self.mapping_size,
                                                       MAP_FIXED | MAP_NORESERVE)
        return not self.is_shared

    cdef int detach_with_copy(self) except -1:
        """Replaces shared pages with a copy, in one step for threads that use them."""
        cdef size_t offset = self.data - self.mapping
        cdef void* moved = MAP_FAILED
        cdef void* copy
        cdef uint32_t flags = copy_flags()
        with nogil:
            copy = map_private(NULL, self.mapping_size, 0)
            if copy != MAP_FAILED:
                populate(<char*>copy + offset, self.size)
                copy_with(flags, <char*>copy + offset, self.data, self.size)
                moved = mremap(copy, self.mapping_size, self.mapping_size,
                               MREMAP_MAYMOVE | MREMAP_FIXED, self.mapping)
                if moved == MAP_FAILED:
                    munmap(copy, self.mapping_size)
        if moved == MAP_FAILED:
            raise MemoryError("arrays or views still refer to the buffer, and there is no memory "
                              "to give them a copy: delete them before the seal")
        self.is_shared = False
        return 0
