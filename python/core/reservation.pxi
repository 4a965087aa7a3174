# SPDX-License-Identifier: Apache-2.0
# python/core/reservation.pxi -- the owner of one obj_buffer.


@cython.final
@cython.no_gc
cdef class Reservation:
    """An unsealed object. It is aborted if it is dropped."""

    # A thread that seals or aborts takes this first, so that no other thread does so too.
    cdef Session session
    cdef obj_buffer buffer
    cdef Memory memory  # None if Python code has no access to the bytes
    cdef object key
    cdef Client waiter  # None unless the seal waits for other nodes
    cdef int32_t timeout_ms

    def __dealloc__(self):
        self.give_back()

    def view(self):
        self.check_open()
        return PyMemoryView_FromObject(self.memory)

    def seal(self):
        cdef int status
        self.check_open()
        cdef Session session = self.session
        self.session = None
        try:
            self.settle_memory()
        except BaseException:
            self.session = session
            raise
        status = self.run_seal(session)
        if status == OBJ_OK:
            return
        error = failure(status, self.key)
        if self.buffer.data != NULL:
            with nogil:
                obj_abort(session.client, &self.buffer)
        raise error

    def abort(self):
        self.give_back()

    def disown(self):
        """Cuts a forked child off from the object, even if the parent was about to seal it."""
        if self.memory is not None:
            self.memory.detach()
        self.session = None

    cdef int run_seal(self, Session session) except 1:
        """Seals in a way that Ctrl-C can interrupt, if the seal may take long."""
        cdef int status
        cdef Request request
        if self.waiter is None:
            with nogil:
                status = obj_seal(session.client, &self.buffer)
            return status
        request = Request.__new__(Request)
        with nogil:
            status = obj_seal_async(session.client, &self.buffer, &request.handle)
        if status != OBJ_OK:
            return status
        return self.waiter.finish(session, request, self.timeout_ms)

    cdef int check_open(self) except -1:
        if self.session is None:
            raise _errors.ClosedError(
                "the object was sealed or aborted, its store was closed, or it belongs to the "
                "parent process", self.key)
        return 0

    cdef int settle_memory(self) except -1:
        """Leaves the bytes in the object, and Python code without a way to change them."""
        if self.memory is None:
            return 0
        if not self.memory.is_shared:
            with nogil:
                populate(<char*>self.buffer.data, self.memory.size)
                memcpy(self.buffer.data, self.memory.data, self.memory.size)
        elif Py_REFCNT(<PyObject*>self.memory) > 1:
            self.memory.detach_with_copy()
        self.memory = None
        return 0

    cdef int give_back(self) except -1:
        cdef Session session = self.session
        if session is None:
            return 0
        self.session = None
        if self.memory is not None and not self.memory.detach():
            # Arrays can still write to these pages, so objd must never reuse them.
            Py_INCREF(session)
            return 0
        self.memory = None
        with nogil:
            obj_abort(session.client, &self.buffer)
        return 0
