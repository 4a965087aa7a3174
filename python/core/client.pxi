# SPDX-License-Identifier: Apache-2.0
# python/core/client.pxi -- the calls of a store; objd.Store derives from this class.

cdef enum:
    # A get without a timeout waits for no put, and this long for an object that exists.
    ARRIVAL_MS = 60000
    # How long objd may stay silent after a deadline; the blocking calls of libobj allow the same.
    SILENCE_MS = 10000
    DELETE_MS = 30000  # objd waits so long for other nodes

# A longer multi-get opens a session of its own. This is half of a session's default pins.
SHARED_PINS_MAX = 8192
ARRIVAL_SECONDS = ARRIVAL_MS / 1000.0


@cython.no_gc
cdef class Client:
    cdef Session current  # None before the first call, after a fork and after close
    cdef uint64_t read_bytes  # of the last read(); the next object is likely to have as many
    cdef uint64_t read_repeats  # how many reads in a row before it had that size too
    cdef object buffer_session  # a weak reference to the session with the registered buffers
    cdef bytes path
    cdef bint read_only
    cdef bint shares  # whether it uses the process's session, and not one of its own
    cdef public bint _lets_session_end  # with the last store and value that share it
    cdef public bint _copies_alone  # whether the sessions that it opens start no threads
    cdef public object _meanwhile  # None, or what runs every 2 ms while a call waits
    cdef readonly bint closed
    cdef set scopes  # the names of the scopes that the current session has opened or put into

    def __init__(self, bytes path, bint read_only, bint shares=False):
        self.path = path
        self.shares = shares
        self.read_only = read_only
        self.scopes = set()

    def get_buffer(self, key, timeout=..., *, bint if_exists=False):
        """Returns the bytes of an object as a read-only memoryview. Never copies or unpickles.

        The object stays pinned while anything refers to its memory. The rest is as for get().
        """
        return view_of(self._pin(key, timeout, if_exists))

    def read(self, key, timeout=..., *, bint if_exists=False):
        """Returns the bytes of an object, wherever it is. No copy stays on this node.

        Up to 64 KiB, or a size that keeps coming, take one round trip. The rest is as for get().
        """
        return read_whole(self, key, timeout, if_exists)

    cpdef Pin _pin(self, key, timeout, bint if_exists):
        cdef obj_id value
        cdef int32_t timeout_ms = ARRIVAL_MS if timeout is Ellipsis else to_ms(timeout)
        cdef bint waits = timeout is not Ellipsis and not if_exists
        cdef uint32_t flags = 0 if waits else OBJ_GET_IF_EXISTS
        to_id(key, &value)
        cdef Session session = self.session()
        cdef Request request = Request.__new__(Request)
        cdef int status = self.run_get(session, request, key, &value, timeout_ms, flags)
        if status == OBJ_ELIMIT:
            session = self.replace_session(session)
            status = self.run_get(session, request, key, &value, timeout_ms, flags)
        if status == OBJ_ELOST and timeout is Ellipsis and not if_exists:
            # Only a get that waits for a put also waits for a rebuild.
            status = self.run_get(session, request, key, &value, timeout_ms, 0)
        if status != OBJ_OK:
            raise _errors.from_status(status, last_error(), key, waits and timeout_ms != 0)
        return adopt_view(session, &value, &request.view)

    def _connect(self):
        """Opens a session of its own."""
        self.shares = False
        self.session()

    def _is_connected(self):
        """Returns whether a request starts without waiting for objd."""
        return (self.current is not None and obj_is_connected(self.current.client) != 0
                and obj_is_connected(self.range_session().client) != 0)

    def _reconnect(self):
        """Does the waiting after which start_call() can succeed."""
        cdef Session session = self.session()
        cdef int status
        if session.is_full:
            session.is_full = False
            self.replace_session(session)
        for session in {self.session(), self.range_session()}:
            status = OBJ_OK if obj_is_connected(session.client) else session.touch()
            if status != OBJ_OK:
                raise failure(status, None)

    def _check_open(self):
        if self.closed:
            raise _errors.ClosedError("the store is closed")

    def _disconnect(self):
        self.buffer_session = None
        self.current = None
        self.scopes = set()

    def _close(self):
        self.closed = True
        self._leave_session()

    def _leave_if_shared(self):
        if self.shares and self.scopes:
            run_finalizer(self._leave_session)

    def _leave_session(self):
        cdef Session session = self.current
        self.current = None
        while session is not None and self.scopes:
            # A session that ends with the store leaves its scopes by itself.
            leave_scope(session, self.scopes.pop(), session.pin_count > 0
                        or (self.shares and Py_REFCNT(<PyObject*>session) > 1))

    def _open_scope(self, name, int32_t lasting, int64_t grace_ms, int64_t quota_bytes):
        cdef bytes text = to_c_text(name, "the name of a scope")
        cdef obj_scope_options options = default_scope_options
        options.lasting = lasting
        options.grace_ms = grace_ms
        options.quota_bytes = quota_bytes
        cdef bint was_member = text in self.scopes
        self.note_member(text)
        cdef Session session = self.session()
        cdef int status = open_scope(session, text, &options)
        if status == OBJ_OK:
            return
        error = failure(status, None)
        if not was_member and text in self.scopes:
            self.scopes.remove(text)
            leave_scope(self.current, text, False)
        raise error

    def _close_scope(self, name):
        """Never fails, because a session that has ended has left its scopes too."""
        cdef bytes text = to_c_text(name, "the name of a scope")
        if text in self.scopes:
            self.scopes.remove(text)
            leave_scope(self.current, text, True)

    def _end_scope(self, name):
        cdef int status = end_scope(self.session(), to_c_text(name, "the name of a scope"))
        if status != OBJ_OK:
            raise failure(status, None)

    def _put(self, key, parts, bytes metadata not None, timeout, PutOptions options not None):
        """Stores the concatenation of `parts`."""
        cdef list views = [contiguous(part) for part in parts]
        self.note_scope(options)
        if len(views) == 1:
            self.put_one(key, views[0], metadata, to_ms(timeout), options)
        else:
            self.put_several(key, views, metadata, to_ms(timeout), options)

    def _create(self, key, uint64_t size, timeout, PutOptions options not None):
        self.note_scope(options)
        cdef Reservation reservation = self.reserve(key, size, b"", to_ms(timeout), options)
        cdef Memory memory = Memory.__new__(Memory)
        memory.map(<char*>reservation.buffer.data, size)
        reservation.memory = memory
        return reservation

    def _delete(self, key):
        cdef obj_id value
        to_id(key, &value)
        cdef Session session = self.session()
        cdef Request request = Request.__new__(Request)
        request.is_change = True
        cdef void* thread = enter_start(session.client)
        cdef int status = obj_delete_async(session.client, &value, &request.handle)
        leave_start(thread)
        if status == OBJ_OK:
            status = self.finish(session, request, DELETE_MS)
        if status != OBJ_OK:
            raise failure(status, key)

    def _contains(self, key):
        """Returns whether this node has the object, in memory or in storage."""
        cdef obj_id value
        cdef int status, present = 0
        to_id(key, &value)
        cdef Session session = self.session()
        with nogil:
            status = obj_contains(session.client, &value, &present)
        if status != OBJ_OK:
            raise failure(status, key)
        return present != 0

    def _start_drain(self, bint evict):
        cdef int status
        cdef Session session = self.session()
        with nogil:
            status = obj_drain_start_with(session.client, OBJ_DRAIN_EVICT if evict else 0)
        if status != OBJ_OK:
            raise failure(status, None)

    def _await_drain(self, timeout):
        """Waits in slices, so that Ctrl-C and close() interrupt it."""
        cdef int64_t left_ms = to_ms(timeout)
        cdef bint is_endless = left_ms == OBJ_FOREVER
        cdef int status
        cdef Session session = self.session()
        while True:
            with nogil:
                status = obj_drain_wait(session.client, SLICE_MS)
            left_ms -= SLICE_MS
            if status != OBJ_ETIMEOUT or (left_ms <= 0 and not is_endless):
                break
            PyErr_CheckSignals()
            self._check_open()
        if status != OBJ_OK:
            raise failure(status, None)

    def _cancel_drain(self):
        cdef int status
        cdef Session session = self.session()
        with nogil:
            status = obj_drain_cancel(session.client)
        if status != OBJ_OK:
            raise failure(status, None)

    def _subscribe_losses(self, scope):
        """Returns a descriptor, and the session that must outlive it."""
        cdef bytes name = None if scope is None else to_c_text(scope, "the name of a scope")
        cdef const char* text = NULL
        cdef int status, descriptor = -1
        cdef Session session = self.session()
        if name is not None:
            text = name
        with nogil:
            status = obj_subscribe_losses(session.client, text, &descriptor)
        if status != OBJ_OK:
            raise failure(status, None)
        return descriptor, session

    def _prefetch(self, tuple keys not None, timeout):
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef bytearray array = to_ids(keys)
        cdef const obj_id* ids = <obj_id*><char*>array
        cdef size_t count = len(keys)
        cdef int status
        cdef Session session = self.session()
        with nogil:
            status = obj_prefetch(session.client, ids, count, timeout_ms)
        # A node without a cluster reports objects that do not exist yet. They need no prefetch.
        if status != OBJ_OK and status != OBJ_ENOTFOUND:
            raise failure(status, None)

    def _wait(self, tuple keys not None, size_t wanted, timeout):
        """Returns a flag for each key: whether its object is here. Does not run signal handlers."""
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef bytearray array = to_ids(keys)
        cdef const obj_id* ids = <obj_id*><char*>array
        cdef size_t ready_count, count = len(keys)
        cdef bytearray flags = bytearray(count)
        cdef uint8_t* ready = <uint8_t*><char*>flags
        cdef int status
        cdef Session session = self.session()
        with nogil:
            status = obj_wait(session.client, ids, count, wanted, timeout_ms, ready, &ready_count)
        if status != OBJ_OK and status != OBJ_ETIMEOUT:
            raise failure(status, None)
        return flags

    def _get_many(self, tuple keys not None, timeout, bint if_exists=False):
        """Returns a Pin or a status for each key, and the message of the failures.

        The status OBJ_OK means that the session had no pin left: ask again. Does not run signal
        handlers.
        """
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef bytearray array = to_ids(keys)
        cdef const obj_id* ids = <obj_id*><char*>array
        cdef size_t index, count = len(keys)
        cdef int status
        cdef list results = []
        cdef uint32_t flags = OBJ_GET_IF_EXISTS if if_exists else 0
        cdef bytes ticket_array = to_tickets(keys)
        cdef const obj_ticket* tickets = NULL
        if ticket_array is not None:
            tickets = <const obj_ticket*><const char*>ticket_array
        cdef Session session = self.session()
        if count > SHARED_PINS_MAX:
            session = Session(self.path, self.open_flags(), count)
        cdef obj_view* views = <obj_view*>PyMem_Calloc(count, sizeof(obj_view) + sizeof(int))
        if views == NULL:
            raise MemoryError()
        cdef int* statuses = <int*>(views + count)
        try:
            with nogil:
                if tickets != NULL:
                    status = obj_get_many_by_ticket(session.client, tickets, count, timeout_ms, flags,
                                                    views, statuses)
                else:
                    status = obj_get_many_with(session.client, ids, count, timeout_ms, flags, views,
                                               statuses)
            message = "" if status == OBJ_OK else last_error()
            for index in range(count):
                if views[index].data != NULL:
                    results.append(adopt_view(session, &ids[index], &views[index]))
                else:
                    results.append(statuses[index] or status)
        finally:
            obj_release_many(session.client, views, count)
            PyMem_Free(views)
        if status != OBJ_OK and session.pin_count > 0 and OBJ_ELIMIT in results:
            self.replace_session(session)
            results = [OBJ_OK if result == OBJ_ELIMIT else result for result in results]
        return results, message

    cdef uint32_t open_flags(self):
        return (OBJ_READ_ONLY if self.read_only else 0) | (0 if self._copies_alone else copy_flags())

    cdef Session session(self):
        if self.current is None:
            return self.replace_session(None)
        return self.current

    cdef Session range_session(self):
        """Buffers are registered with one session, which reads ranges also after it is replaced."""
        cdef Session session = session_of(self.buffer_session)
        return self.session() if session is None or self.closed else session

    cdef Session replace_session(self, Session full):
        """Continues with a new session. The full one ends with its last pin."""
        cdef Session session = self.current
        if session is not None and session is not full:
            return session  # another thread was first
        self._check_open()
        if self.shares:
            session = shared_session(self.path, self.open_flags(), full, not self._lets_session_end)
        else:
            session = Session(self.path, self.open_flags())
        self._check_open()
        if self.current is not full and self.current is not None:
            return self.current
        self.current = session
        cdef list names = [] if full is None else list(self.scopes)
        for name in names:
            join_scope(session, name)
        for name in names:
            leave_scope(full, name, open_scope(session, name, NULL) == OBJ_OK)
        return session

    cdef int note_scope(self, PutOptions options) except -1:
        """A put makes the session a member of its scope."""
        cdef const char* name = options.value.scope
        if name == NULL:
            name = getenv("OBJD_SCOPE")
        if name != NULL and name[0] != 0 and not self.read_only:
            self.note_member(<bytes>name)
        return 0

    cdef int note_member(self, bytes name) except -1:
        cdef Session session = self.session()
        if name not in self.scopes:
            join_scope(session, name)
            if name in self.scopes:  # another thread of this store was first
                leave_scope(session, name, False)
            self.scopes.add(name)
        return 0

    cdef int run_get(self, Session session, Request request, key, const obj_id* value,
                     int32_t timeout_ms, uint32_t flags) except 1:
        cdef int status, done = 0
        cdef const obj_ticket* ticket = &(<Ticket>key).value if isinstance(key, Ticket) else NULL
        cdef void* thread = enter_start(session.client)
        if ticket != NULL:
            status = obj_get_by_ticket_async(session.client, ticket, timeout_ms, flags,
                                             &request.view, &request.handle)
        else:
            status = obj_get_with_async(session.client, value, timeout_ms, flags, &request.view,
                                        &request.handle)
        leave_start(thread)
        if status != OBJ_OK:
            return status
        if request.view.data != NULL:
            # A hit keeps the GIL: taking it back from a busy thread would cost milliseconds.
            obj_test(session.client, &request.handle, &done, &status)
        return status if done else self.finish(session, request, timeout_ms)

    cdef int put_one(self, key, view, bytes metadata, int32_t timeout_ms,
                     PutOptions options) except -1:
        cdef obj_id value
        to_id(key, &value)
        cdef Session session = self.session()
        cdef Request request = Request.__new__(Request)
        cdef Py_buffer data
        locate_bytes(view, &data)
        request.borrowed = (view, metadata)
        request.is_change = request.is_put = True
        cdef const char* described = metadata
        cdef size_t metadata_bytes = len(metadata)
        cdef void* thread = enter_start(session.client)
        cdef int status = obj_put_with_async(session.client, &value, data.buf, data.len,
                                             described, metadata_bytes, timeout_ms,
                                             &options.value, &request.handle)
        leave_start(thread)
        if status == OBJ_OK:
            status = self.finish(session, request, timeout_ms)
        if status != OBJ_OK:
            raise failure(status, key)
        return 0

    cdef int put_several(self, key, list views, bytes metadata, int32_t timeout_ms,
                         PutOptions options) except -1:
        cdef Py_buffer part
        cdef uint64_t size = sum([view.nbytes for view in views])
        cdef Reservation reservation = self.reserve(key, size, metadata, timeout_ms, options)
        cdef char* target = <char*>reservation.buffer.data
        cdef uint32_t flags = reservation.session.copy_flags
        cdef size_t index, count = len(views)
        cdef bytearray array = bytearray(count * sizeof(obj_copy_part))
        cdef obj_copy_part* parts = <obj_copy_part*><char*>array
        for index in range(count):
            locate_bytes(views[index], &part)
            parts[index] = copy_part(target, part.buf, part.len)
            target += part.len
        with nogil:
            populate(<char*>reservation.buffer.data, size)
            obj_copy(parts, count, flags)
        reservation.seal()
        return 0

    cdef Reservation reserve(self, key, uint64_t size, bytes metadata, int32_t timeout_ms,
                             PutOptions options):
        cdef obj_id value
        to_id(key, &value)
        cdef Session session = self.session()
        cdef Request request = Request.__new__(Request)
        request.is_put = True
        cdef size_t metadata_bytes = len(metadata)
        cdef void* thread = enter_start(session.client)
        cdef int status = obj_create_with_async(session.client, &value, size, metadata_bytes,
                                                timeout_ms, &options.value, &request.buffer,
                                                &request.handle)
        leave_start(thread)
        if status == OBJ_OK:
            status = self.finish(session, request, timeout_ms)
        if status != OBJ_OK:
            raise failure(status, key)
        return self.adopt_buffer(session, request, key, metadata, timeout_ms)

    cdef Reservation adopt_buffer(self, Session session, Request request, key, bytes metadata,
                                  int32_t timeout_ms):
        cdef Reservation reservation = Reservation.__new__(Reservation)
        reservation.session = session
        reservation.buffer = request.buffer
        reservation.key = key
        reservation.client = self
        reservation.timeout_ms = timeout_ms
        memcpy(reservation.buffer.metadata, <const char*>metadata, len(metadata))
        return reservation

    cdef int finish(self, Session session, Request request, int32_t timeout_ms) except 1:
        """Waits for a request without the GIL and returns its status."""
        cdef int waited, status = OBJ_OK
        # Counted in slices and not by the clock, so that the copy of a large put is not silence.
        cdef int64_t waited_ms = 0
        cdef int32_t slice_ms = SLICE_MS if self._meanwhile is None else 2
        try:
            if session.abandoned:
                session.collect_abandoned(0)
            while True:
                with nogil:
                    waited = obj_wait_all(session.client, &request.handle, 1, slice_ms, &status)
                if request.handle == NULL:
                    break
                if waited != OBJ_ETIMEOUT:
                    raise failure(waited, None)
                PyErr_CheckSignals()
                self._check_open()
                waited_ms += slice_ms
                if self._meanwhile is not None:
                    self._meanwhile()
                if waited_ms % SLICE_MS != 0:
                    continue
                _garbage.collect_in_wait(waited_ms // SLICE_MS, request.is_put or has_pins())
                if timeout_ms != OBJ_FOREVER and waited_ms - timeout_ms > SILENCE_MS:
                    raise _errors.TimedOutError("objd does not answer (stopped or overloaded?); "
                                                "the operation may still happen")
            if status != OBJ_OK:
                self._check_open()  # close() of a private store stops the daemon under its waiters
            elif session.abandoned:  # their answers may have come with this one
                session.collect_abandoned(0)
        except BaseException as error:
            if request.is_change and isinstance(error, _errors.Error):
                error.outcome_unknown = True
            if request.handle != NULL:
                session.abandon(request)
            raise
        return status
