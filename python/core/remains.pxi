# SPDX-License-Identifier: Apache-2.0
# python/core/remains.pxi -- what a finalizer gives back to objd, which may be silent.


cdef int run_finalizer(release) except -1:
    running_loop = getattr(modules.get("asyncio"), "_get_running_loop", None)
    if running_loop is None or running_loop() is None:
        release()
    else:
        _garbage.give_back(release)
    return 0


@cython.final
@cython.internal
@cython.no_gc
cdef class Remains:
    """The handles of a dropped object. One of the methods is called, once."""

    cdef obj_client* client
    cdef obj_stream* stream
    cdef obj_file* file
    cdef obj_buffer buffer
    cdef void* data
    cdef size_t size
    cdef object borrowed  # what must outlive that call

    def close_session(self):
        with nogil:
            obj_close(self.client)

    def close_stream(self):
        with nogil:
            obj_stream_close(self.stream)

    def abort_file(self):
        with nogil:
            obj_file_abort(self.file)

    def abort(self):
        with nogil:
            obj_abort(self.client, &self.buffer)

    def free_buffer(self):
        with nogil:
            obj_free(self.client, self.data)

    def unregister(self):
        with nogil:
            obj_unregister(self.client, self.data)
            munmap(self.data, self.size)


cdef Remains remains_of(obj_client* client, borrowed):
    cdef Remains remains = Remains.__new__(Remains)
    remains.client = client
    remains.borrowed = borrowed
    return remains
