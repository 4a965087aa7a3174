# SPDX-License-Identifier: Apache-2.0
# python/core/streams.pxi -- the owner of one obj_stream.

@cython.final
@cython.no_gc
cdef class Stream:
    """A writer if it has a `plan` of rank, ranks, depth, readers and restart_wait, else a reader.

    A call that waits ends when a signal handler raises, or when `client` is closed.
    """

    cdef obj_stream* handle  # NULL while a call uses it, and after close()
    cdef Session session
    cdef RangeWatch watch
    cdef readonly bint closed

    def __init__(self, Client client not None, name, tuple plan, timeout):
        cdef bytes encoded = to_c_text(name, "the name of a stream")
        cdef const char* text = encoded
        cdef obj_stream_options options = default_stream_options
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef obj_stream* handle = NULL
        cdef int status
        self.session = client.session()
        self.watch = RangeWatch.__new__(RangeWatch)
        self.watch.client = client
        options.is_cancelled = is_read_interrupted
        options.context = <void*>self.watch
        cdef obj_client* opener = self.session.client
        if plan is None:
            with nogil:
                status = obj_stream_open_reader(opener, text, &options, timeout_ms, &handle)
        else:
            options.rank, options.ranks, options.depth, options.readers, wait = plan
            options.restart_wait_ms = to_ms(wait)
            with nogil:
                status = obj_stream_open_writer(opener, text, &options, timeout_ms, &handle)
        self.give_back(handle, status)

    def __dealloc__(self):
        cdef Remains remains
        if self.handle != NULL:
            remains = remains_of(NULL, (self.session, self.watch))
            remains.stream = self.handle
            run_finalizer(remains.close_stream)

    def reserve(self, timeout):
        """Returns the name and the scope of the next piece."""
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef obj_put_options options = default_put_options
        cdef obj_stream* handle = self.take()
        cdef int status
        with nogil:
            status = obj_stream_reserve(handle, timeout_ms, &options)
        self.give_back(handle, status)
        return (options.name.decode("utf-8", "surrogateescape"),
                options.scope.decode("utf-8", "surrogateescape"))

    def advance(self):
        cdef obj_stream* handle = self.take()
        self.give_back(handle, obj_stream_advance(handle))

    def end(self, timeout):
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef obj_stream* handle = self.take()
        cdef int status
        with nogil:
            status = obj_stream_end(handle, timeout_ms)
        self.give_back(handle, status)

    def next_step(self, timeout):
        """Returns the fields of struct obj_step, or None at the end."""
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef obj_step step
        cdef obj_stream* handle = self.take()
        cdef int status
        with nogil:
            status = obj_stream_next(handle, timeout_ms, &step)
        self.give_back(handle, OBJ_OK if status == OBJ_EEND else status)
        if status == OBJ_EEND:
            return None
        return step.number, step.ranks, step.prefix.decode("utf-8", "surrogateescape")

    def prefetch(self, uint32_t rank):
        """Does nothing beside another call, since several threads may read the pieces of a step."""
        if self.handle == NULL:
            return
        cdef obj_stream* handle = self.take()
        with nogil:
            obj_stream_prefetch(handle, rank)
        self.give_back(handle, OBJ_OK)

    def close(self, bint has_failed=False):
        """If another thread is inside a call, that thread closes the handle."""
        cdef obj_stream* handle = self.handle
        self.closed = True
        self.handle = NULL
        if handle != NULL:
            with nogil:
                if has_failed:
                    obj_stream_abort(handle)
                else:
                    obj_stream_close(handle)
            self.session = None

    cdef obj_stream* take(self) except NULL:
        cdef obj_stream* handle = self.handle
        if self.closed:
            raise _errors.ClosedError("the stream is closed, or belongs to the parent process")
        if handle == NULL:
            raise RuntimeError("another thread is inside a call of this stream")
        self.handle = NULL
        return handle

    cdef int give_back(self, obj_stream* handle, int status) except -1:
        self.handle = handle
        error, self.watch.error = self.watch.error, None
        if self.closed:
            self.close()
            raise _errors.ClosedError("the stream was closed during the call")
        if error is not None:
            raise error
        if status != OBJ_OK:
            raise failure(status, None)
        return 0
