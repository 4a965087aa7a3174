# SPDX-License-Identifier: Apache-2.0
# python/core/registered.pxi -- the owner of one registered buffer.


@cython.final
@cython.internal
@cython.no_gc
cdef class Registered:
    """Exports memory that objd writes to directly. Views and running reads keep it alive."""

    cdef Session session  # None until objd has accepted the memory
    cdef void* data
    cdef size_t size
    cdef bint is_file  # whether the mapping is this object's, and not libobj's

    def __dealloc__(self):
        cdef Remains remains
        if self.session is not None:  # libobj does nothing here in a forked child
            remains = remains_of(self.session.client, self.session)
            remains.data, remains.size = self.data, self.size
            run_finalizer(remains.unregister if self.is_file else remains.free_buffer)
        elif self.is_file:
            munmap(self.data, self.size)

    def __getbuffer__(self, Py_buffer* buffer, int flags):
        PyBuffer_FillInfo(buffer, self, self.data, self.size, False, flags)


cdef object hand_out(Client client, Session session, Registered buffer):
    buffer.session = session
    client.buffer_session = weakref.ref(session)
    return view_of(buffer)


def allocate_buffer(Client client not None, size_t size):
    cdef Session session = client.range_session()
    cdef Registered buffer = Registered.__new__(Registered)
    cdef int status
    buffer.size = size
    with nogil:
        status = obj_alloc(session.client, size, &buffer.data)
    if status != OBJ_OK:
        raise failure(status, None)
    return hand_out(client, session, buffer)


def register_file(Client client not None, int descriptor, size_t size, int64_t offset):
    """REQUIRES: the file has these bytes, and the offset is a multiple of its page size."""
    cdef Session session = client.range_session()
    cdef Registered buffer = Registered.__new__(Registered)
    cdef int status
    buffer.data = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, offset)
    if buffer.data == MAP_FAILED:
        reason = strerror(errno).decode()
        raise ValueError(f"the file cannot be mapped ({reason}): pass a shared-memory file that is "
                         "open for reading and writing")
    buffer.size = size
    buffer.is_file = True
    with nogil:
        status = obj_register(session.client, buffer.data, size, descriptor, offset)
    if status != OBJ_OK:
        raise failure(status, None)
    return hand_out(client, session, buffer)
