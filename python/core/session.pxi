# SPDX-License-Identifier: Apache-2.0
# python/core/session.pxi -- one obj_client, and its requests.

cdef enum:
    # A waiting thread takes the GIL this often, to run signal handlers and to notice close().
    SLICE_MS = 100


cdef str last_error():
    cdef const char* message = obj_last_error()
    return message.decode("utf-8", "replace")


cdef object failure(int status, key):
    """Returns the exception for the call of libobj that just failed in this thread."""
    message = last_error()
    return _errors.from_status(status, message, key)


def read_loss(int descriptor):
    """Returns the key and the node of the next loss event, or None."""
    cdef obj_loss loss
    cdef int status = obj_read_loss(descriptor, &loss)
    if status == OBJ_ENOTFOUND:
        return None
    if status != OBJ_OK:
        raise failure(status, None)
    name = loss.name.decode("utf-8", "surrogateescape")
    return name or Id(PyBytes_FromStringAndSize(<const char*>loss.id.bytes, OBJ_ID_BYTES)), loss.node


@cython.internal
@cython.no_gc
cdef class Request:
    """An asynchronous call, with all that libobj borrows until the call is complete."""

    cdef obj_request* handle
    cdef obj_view view
    cdef obj_buffer buffer
    cdef object borrowed


@cython.final
@cython.internal
@cython.no_gc
cdef class Session:
    cdef obj_client* client
    cdef bytes path
    cdef Py_ssize_t pin_count
    cdef list abandoned  # requests that were cancelled, and that objd has not answered yet
    cdef set calls  # those that tasks await
    cdef size_t load  # the requests that those may take at once
    cdef size_t awaited_pins

    def __cinit__(self, bytes path, bint read_only, uint32_t pins_max=0):
        cdef obj_open_options options = default_open_options
        cdef const char* socket = NULL
        cdef int status
        self.path = path
        self.abandoned = []
        self.calls = set()
        if path is not None:
            socket = path
        options.pins_max = pins_max
        if read_only:
            options.flags = OBJ_READ_ONLY
        with nogil:
            status = obj_open(socket, &options, &self.client)
        if status != OBJ_OK:
            raise failure(status, None)

    def __dealloc__(self):
        with nogil:
            obj_close(self.client)

    cdef int abandon(self, Request request) except -1:
        self.abandoned.append(request)
        obj_cancel(self.client, request.handle)
        return self.collect_abandoned(SLICE_MS)

    cdef int collect_abandoned(self, int32_t timeout_ms) except -1:
        """Gives back what abandoned requests got although they were cancelled."""
        cdef Request request
        cdef int status
        cdef list requests = self.abandoned
        self.abandoned = []  # other threads run meanwhile
        for request in requests:
            with nogil:
                obj_wait_all(self.client, &request.handle, 1, timeout_ms, &status)
                if request.view.data != NULL:
                    obj_release(self.client, &request.view)
                if request.buffer.data != NULL:
                    obj_abort(self.client, &request.buffer)
            if request.handle != NULL:
                self.abandoned.append(request)
        return 0
