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
    cdef object given  # a weak reference to the memoryview of `memory`
    cdef Client client
    cdef int32_t timeout_ms

    def __dealloc__(self):
        self.give_back(True)

    def view(self):
        self.check_open()
        view = PyMemoryView_FromObject(self.memory)
        self.given = weakref.ref(view)
        return view

    def write(self, uint64_t offset, part):
        """Returns the end of the part. REQUIRES: no other thread uses the reservation."""
        cdef Py_buffer source
        view = contiguous(part)
        locate_bytes(view, &source)
        self.check_open()
        self.client._check_open()
        if offset > self.buffer.data_bytes or <uint64_t>source.len > self.buffer.data_bytes - offset:
            raise ValueError("a buffer has grown during its put")
        cdef uint32_t flags = self.session.copy_flags
        with nogil:
            populate(<char*>self.buffer.data + offset, source.len)
            copy_with(flags, <char*>self.buffer.data + offset, source.buf, source.len)
        return offset + source.len

    def seal(self):
        cdef int status
        self.check_open()
        cdef Session session = self.session
        cdef Memory emptied
        self.session = None
        try:
            emptied = self.settle_memory(session.copy_flags)
        except BaseException:
            self.session = session
            raise
        status = self.run_seal(session)
        if status == OBJ_OK:
            if emptied is not None:
                self.show_object(emptied)
            return
        error = failure(status, self.key)
        if self.buffer.data != NULL:
            with nogil:
                obj_abort(session.client, &self.buffer)
        raise error

    def abort(self):
        self.give_back(False)

    def disown(self):
        """Cuts a forked child off from the object, even if the parent was about to seal it."""
        if self.memory is not None:
            self.memory.detach()
            self.keep_for_tensors()
        self.session = None

    cdef int run_seal(self, Session session) except 1:
        """Seals in a way that Ctrl-C can interrupt, since the seal may wait for the leader."""
        cdef int status
        cdef Request request = Request.__new__(Request)
        request.is_change = True
        with nogil:
            status = obj_seal_async(session.client, &self.buffer, &request.handle)
        if status != OBJ_OK:
            return status
        return self.client.finish(session, request, self.timeout_ms)

    cdef int check_open(self) except -1:
        if self.session is None:
            raise _errors.ClosedError(
                "the object was sealed or aborted, its store was closed, or it belongs to the "
                "parent process", self.key)
        return 0

    cdef Memory settle_memory(self, uint32_t flags):
        """Leaves the bytes in the object, and Python code without a way to change them.

        Returns the memory if tensors may still read it and it has lost its content.
        """
        cdef Memory emptied = None
        if self.memory is None:
            return None
        if not self.memory.is_shared:
            with nogil:
                populate(<char*>self.buffer.data, self.memory.size)
                copy_with(flags, self.buffer.data, self.memory.data, self.memory.size)
        elif Py_REFCNT(<PyObject*>self.memory) > 1:
            self.memory.detach_with_copy()
        if self.keep_for_tensors() and self.memory.is_shared:
            if self.memory.detach():
                emptied = self.memory
            else:
                self.memory.detach_with_copy()
        self.memory = None
        return emptied

    cdef bint keep_for_tensors(self) except -1:
        view = None if self.given is None else self.given()
        return view is not None and keep_for_tensors(view, self.memory)

    cdef int show_object(self, Memory memory) except -1:
        """Puts the sealed object where the draft was. That costs no copy if nothing reads it."""
        cdef Pin pin
        try:
            pin = self.client._pin(self.key, 0, False)
        except _errors.Error:
            return 0  # the object is already gone
        if pin.held().data_bytes == memory.size:
            pin.show_in(memory)
        return 0

    cdef int give_back(self, bint is_dropped) except -1:
        cdef Session session = self.session
        if session is None:
            return 0
        self.session = None
        if self.memory is not None and not self.memory.detach():
            # Arrays can still write to these pages, so objd must never reuse them.
            Py_INCREF(session)
            return 0
        self.keep_for_tensors()
        self.memory = None
        cdef Remains remains = remains_of(session.client, session)
        remains.buffer = self.buffer
        if is_dropped:
            return run_finalizer(remains.abort)
        remains.abort()
        return 0
