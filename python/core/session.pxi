# SPDX-License-Identifier: Apache-2.0
# python/core/session.pxi -- one obj_client, and its requests.

cdef enum:
    # A waiting thread takes the GIL this often, to run signal handlers and to notice close().
    SLICE_MS = 100

cdef set sessions = set()  # a weak reference to each Session


cdef void* reallocate(void* memory, size_t size) except NULL:
    memory = PyMem_Realloc(memory, size)
    if memory == NULL:
        raise MemoryError()
    return memory


cdef str last_error():
    cdef const char* message = obj_last_error()
    return message.decode("utf-8", "replace")


cdef object failure(int status, key):
    """Returns the exception for the call of libobj that just failed in this thread."""
    message = last_error()
    return _errors.from_status(status, message, key, False, obj_outcome_unknown() != 0)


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
    cdef bint is_change  # whether its outcome is unknown if the caller stops waiting
    cdef readonly bint is_put


@cython.final
@cython.internal
@cython.no_gc
cdef class Session:
    cdef obj_client* client
    cdef bytes path
    cdef uint32_t pins_max
    cdef uint32_t copy_flags  # for obj_copy()
    # The views of its Pins, in one array so that a fork need not touch the Pins.
    cdef obj_view* views
    cdef uint32_t* unused  # the indices of the empty views, which are capacity - pin_count
    cdef Py_ssize_t capacity
    cdef Py_ssize_t pin_count
    cdef Session heir  # in a forked child, the session that pins the views
    cdef dict members  # for the name of each scope, the number of stores that have joined it
    cdef set leaving  # the names of the scopes that a thread is closing at objd
    cdef object __weakref__
    cdef list abandoned  # requests that were cancelled, and that objd has not answered yet
    cdef set calls  # the calls that asyncio tasks await
    cdef size_t load  # the number of requests that these calls may use at once
    cdef size_t awaited_pins
    cdef bint is_full  # an awaited call has found no room, so _reconnect() replaces it

    def __cinit__(self, bytes path, uint32_t flags, uint32_t pins_max=0):
        cdef obj_open_options options = default_open_options
        cdef const char* socket = NULL
        cdef int status
        self.path = path
        self.pins_max = pins_max
        self.members = {}
        self.leaving = set()
        self.abandoned = []
        self.calls = set()
        if path is not None:
            socket = path
        options.pins_max = pins_max
        options.flags = flags
        self.copy_flags = flags & OBJ_COPY_THREADS
        with nogil:
            status = obj_open(socket, &options, &self.client)
        if status != OBJ_OK:
            raise failure(status, None)
        sessions.add(weakref.ref(self, sessions.discard))

    def __dealloc__(self):
        cdef obj_client* client = self.client
        self.client = NULL  # for session_of(), since other threads run during the close
        PyMem_Free(self.views)
        PyMem_Free(self.unused)
        if client != NULL:
            run_finalizer(remains_of(client, (self.calls, self.abandoned)).close_session)

    cdef Py_ssize_t keep_view(self, obj_view* view) except -1:
        """Moves `view` into the array, and returns its index."""
        if self.pin_count == self.capacity:
            self.grow(max(2 * self.capacity, 16))
        self.pin_count += 1
        cdef Py_ssize_t index = self.unused[self.capacity - self.pin_count]
        self.views[index] = view[0]
        memset(view, 0, sizeof(obj_view))
        return index

    cdef int grow(self, Py_ssize_t capacity) except -1:
        cdef Py_ssize_t index
        self.views = <obj_view*>reallocate(self.views, capacity * sizeof(obj_view))
        self.unused = <uint32_t*>reallocate(self.unused, capacity * sizeof(uint32_t))
        memset(self.views + self.capacity, 0, (capacity - self.capacity) * sizeof(obj_view))
        for index in range(capacity - self.capacity):
            self.unused[index] = capacity - 1 - index
        self.capacity = capacity
        return 0

    cdef void release_view(self, Py_ssize_t index):
        obj_release(self.client if self.heir is None else self.heir.client, &self.views[index])
        memset(&self.views[index], 0, sizeof(obj_view))
        self.unused[self.capacity - self.pin_count] = index
        self.pin_count -= 1

    cdef bint has_daemon(self):
        """Never waits. It is also False from a restart of objd until the next call."""
        return obj_is_connected(self.client) != 0

    cdef int touch(self):
        """Makes a call that only reconnects, and returns its status."""
        cdef obj_id unused_id
        cdef int status, present
        obj_id_random(&unused_id)
        with nogil:
            status = obj_contains(self.client, &unused_id, &present)
        return status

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


# The start of a request keeps the GIL, since taking it back from a busy thread costs milliseconds.
# But a start that must reconnect can wait for seconds. No Python may run between these two.
cdef inline void* enter_start(obj_client* client) noexcept:
    return NULL if obj_is_connected(client) else PyEval_SaveThread()


cdef inline void leave_start(void* thread) noexcept nogil:
    if thread != NULL:
        PyEval_RestoreThread(thread)


cdef Session session_of(reference):
    """Follows a weak reference, or None. Cython 0.29 clears one only after __dealloc__()."""
    cdef Session session = None if reference is None else reference()
    return None if session is None or session.client == NULL else session
