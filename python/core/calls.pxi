# python/core/calls.pxi -- batches, and the requests that an event loop awaits.

cdef enum CallKind:
    PUT_CALL, DELETE_CALL, GET_CALL, WAIT_CALL, OTHER_CALL

cdef enum:
    # Of a session's 4,096 requests, libobj gives this many to batches, and one more to each batch.
    BATCH_REQUESTS = 3072
    # This many calls always find a request, and leave some for other threads' blocking calls.
    FEW_CALLS = 768
    # Awaited gets leave a quarter of a session's pins to other threads.
    AWAITED_PINS_MAX = 12288
    COLLECT_MAX = 256


@cython.no_gc
cdef class Call(Request):
    """A request for several objects. The functions below prepare one."""

    cdef CallKind kind
    cdef size_t count
    cdef int32_t timeout_ms
    cdef uint32_t flags
    cdef bytearray ids
    cdef bytes tickets  # None unless all keys of a get are tickets
    cdef int* statuses
    cdef obj_view* views
    cdef obj_put_entry* entries
    cdef obj_put_options* options
    cdef iovec* parts
    cdef list results
    cdef Session own_session  # from open_session() until the start
    cdef bint is_cancelled
    cdef readonly bint is_done
    cdef readonly int status
    cdef readonly str message
    cdef readonly bytearray unknown  # of a failed put or delete: 1 for each unknown outcome

    def __dealloc__(self):
        PyMem_Free(self.statuses)
        PyMem_Free(self.views)
        PyMem_Free(self.entries)
        PyMem_Free(self.options)
        PyMem_Free(self.parts)

    @property
    def needs_room(self):
        return self.kind == PUT_CALL or self.kind == GET_CALL or self.kind == WAIT_CALL

    @property
    def needs_session(self):
        return self.pins() > SHARED_PINS_MAX

    def open_session(self, Client client not None):
        self.own_session = Session(client.path, client.open_flags(), self.pins())

    def take_results(self):
        """Returns a status for each key, or the Pin of an object that was got."""
        results, self.results = self.results, None
        return results

    cdef size_t weight(self):
        return min(self.count, <size_t>BATCH_REQUESTS)

    cdef size_t pins(self):
        return self.count if self.kind == GET_CALL else 0

    cdef int begin(self, Session session) except -1:
        cdef obj_client* client = session.client
        cdef const obj_id* ids = <obj_id*><char*>self.ids
        cdef const obj_ticket* tickets = NULL
        if self.tickets is not None:
            tickets = <const obj_ticket*><const char*>self.tickets
        cdef int status
        cdef void* thread = enter_start(client)
        if self.kind == PUT_CALL:
            status = obj_put_many_async(client, self.entries, self.count, self.timeout_ms,
                                        self.statuses, &self.handle)
        elif self.kind == DELETE_CALL:
            status = obj_delete_many_async(client, ids, self.count, self.statuses, &self.handle)
        elif tickets != NULL:
            status = obj_get_many_by_ticket_async(
                client, tickets, self.count, self.timeout_ms,
                self.flags, self.views, self.statuses, &self.handle)
        elif self.kind == GET_CALL:
            status = obj_get_many_async(client, ids, self.count, self.timeout_ms, self.flags,
                                        self.views, self.statuses, &self.handle)
        else:
            status = obj_wait_object_async(client, ids, self.timeout_ms, &self.handle)
        leave_start(thread)
        if status != OBJ_OK:
            raise failure(status, None)
        return 0

    cdef int note_outcomes(self) except -1:
        """REQUIRES: this call is the last one that failed in this thread."""
        cdef size_t index
        if self.is_change:
            self.unknown = bytearray(self.count)
            for index in range(self.count):
                self.unknown[index] = obj_entry_outcome_unknown(index)
        return 0

    cdef int end(self, Session session, int status, str message) except -1:
        self.is_done = True
        self.status = status
        self.message = message
        borrowed, self.borrowed = self.borrowed, None
        self.results = self.collect_results(session, borrowed)
        return 0

    cdef list collect_results(self, Session session, borrowed):
        cdef const obj_id* ids = <obj_id*><char*>self.ids
        cdef size_t index
        cdef list results = []
        try:
            for index in range(0 if self.is_cancelled else self.count):
                if self.views != NULL and self.views[index].data != NULL:
                    results.append(adopt_view(session, &ids[index], &self.views[index]))
                else:
                    results.append(self.statuses[index])
        finally:
            obj_release_many(session.client, self.views, self.pins())
        return results


cdef void* allocate(size_t count, size_t size) except NULL:
    cdef void* memory = PyMem_Calloc(count, size)
    if memory == NULL:
        raise MemoryError()
    return memory


cdef Call new_call(CallKind kind, tuple keys, timeout):
    cdef Call call = Call.__new__(Call)
    call.kind = kind
    call.is_change = kind == PUT_CALL or kind == DELETE_CALL
    call.is_put = kind == PUT_CALL
    call.count = len(keys)
    call.timeout_ms = to_ms(timeout)
    call.ids = to_ids(keys)
    call.statuses = <int*>allocate(call.count, sizeof(int))
    return call


def put_call(tuple keys not None, list objects not None, timeout, PutOptions options not None):
    """`objects` has the parts and the metadata for each key. `options` has no name."""
    cdef Call call = new_call(PUT_CALL, keys, timeout)
    cdef list parts, borrowed = [options]
    cdef bytes metadata, name
    cdef Py_buffer buffer
    cdef size_t index, part_count = 0
    for index in range(call.count):
        parts, metadata = objects[index]
        part_count += len(parts)
    call.borrowed = borrowed
    call.entries = <obj_put_entry*>allocate(call.count, sizeof(obj_put_entry))
    call.options = <obj_put_options*>allocate(call.count, sizeof(obj_put_options))
    call.parts = <iovec*>allocate(part_count, sizeof(iovec))
    cdef obj_put_entry* entry
    cdef iovec* part_slot = call.parts
    for index in range(call.count):
        parts, metadata = objects[index]
        borrowed.append(metadata)
        entry = &call.entries[index]
        entry.id = <obj_id*><char*>call.ids + index
        entry.parts = part_slot
        entry.part_count = len(parts)
        entry.metadata = <const char*>metadata
        entry.metadata_bytes = len(metadata)
        entry.options = &options.value  # libobj encodes options once if entries share them
        if isinstance(keys[index], str):
            name = to_stored_name(keys[index])
            borrowed.append(name)
            call.options[index] = options.value
            call.options[index].name = name
            entry.options = &call.options[index]
        for part in parts:
            view = part if type(part) is bytes else contiguous(part)
            borrowed.append(view)
            locate_bytes(view, &buffer)
            part_slot.iov_base = buffer.buf
            part_slot.iov_len = buffer.len
            part_slot += 1
    return call


def delete_call(tuple keys not None):
    return new_call(DELETE_CALL, keys, 0)


def get_call(tuple keys not None, timeout, bint if_exists):
    cdef Call call = new_call(GET_CALL, keys, timeout)
    call.flags = OBJ_GET_IF_EXISTS if if_exists else 0
    call.tickets = to_tickets(keys)
    call.views = <obj_view*>allocate(call.count, sizeof(obj_view))
    return call


def wait_call(key, timeout):
    return new_call(WAIT_CALL, (key,), timeout)


@cython.final
@cython.no_gc
cdef class LookupCall(Call):
    """Its results are a `presence` for each key."""

    cdef type presence
    cdef bytearray answers  # of struct obj_presence
    cdef bytearray versions  # of uint64_t

    def __init__(self, tuple keys not None, timeout, type presence not None, bint miss_fast):
        self.kind = OTHER_CALL
        self.flags = OBJ_LOOKUP_MISS_FAST if miss_fast else 0
        self.presence = presence
        self.count = len(keys)
        self.timeout_ms = to_ms(timeout)
        self.ids = to_ids(keys)
        self.answers = bytearray(self.count * sizeof(obj_presence))
        self.versions = bytearray(self.count * sizeof(uint64_t))

    cdef int begin(self, Session session) except -1:
        cdef const obj_id* ids = <obj_id*><char*>self.ids
        cdef obj_presence* found = <obj_presence*><char*>self.answers
        cdef uint64_t* versions = <uint64_t*><char*>self.versions
        cdef void* thread = enter_start(session.client)
        cdef int status = obj_lookup_with_async(session.client, ids, self.count, self.timeout_ms,
                                                self.flags, found, versions, &self.handle)
        leave_start(thread)
        if status != OBJ_OK:
            raise failure(status, None)
        return 0

    cdef list collect_results(self, Session session, borrowed):
        return presences(self.presence, <obj_presence*><char*>self.answers,
                         <uint64_t*><char*>self.versions, self.count)


@cython.final
@cython.no_gc
cdef class VersionCall(Call):
    """Asks for the version of the bytes that a Pin holds."""

    cdef readonly uint64_t version

    def __init__(self, Pin pin not None):
        self.kind = OTHER_CALL
        self.count = 1
        self.borrowed = pin

    cdef int begin(self, Session session) except -1:
        cdef int status = obj_view_version_async(session.client, (<Pin>self.borrowed).held(),
                                                 &self.version, &self.handle)
        if status != OBJ_OK:
            raise failure(status, None)
        return 0

    cdef list collect_results(self, Session session, borrowed):
        return []


@cython.final
@cython.no_gc
cdef class CreateCall(Call):
    """Its result is a Reservation, if it succeeds."""

    cdef uint64_t size

    def __init__(self, Client client not None, key, uint64_t size, bytes metadata not None, timeout,
                 PutOptions options not None):
        self.kind = PUT_CALL
        self.is_put = True
        self.count = 1
        self.size = size
        self.timeout_ms = to_ms(timeout)
        self.ids = to_ids((key,))
        self.borrowed = options, metadata, client, key

    cdef int begin(self, Session session) except -1:
        cdef const obj_id* value = <obj_id*><char*>self.ids
        cdef PutOptions options = self.borrowed[0]
        cdef size_t metadata_bytes = len(self.borrowed[1])
        cdef void* thread = enter_start(session.client)
        cdef int status = obj_create_with_async(session.client, value, self.size, metadata_bytes,
                                                self.timeout_ms, &options.value, &self.buffer,
                                                &self.handle)
        leave_start(thread)
        if status != OBJ_OK:
            raise failure(status, self.borrowed[3])
        return 0

    cdef list collect_results(self, Session session, borrowed):
        if self.status != OBJ_OK:
            return []
        _, metadata, client, key = borrowed
        made = (<Client>client).adopt_buffer(session, self, key, metadata, self.timeout_ms)
        return [] if self.is_cancelled else [made]


def version_of(Client client not None, Pin pin not None, key):
    cdef VersionCall call = VersionCall(pin)
    # Without the cast, Cython 0.29 writes C with a wrong pointer type, which GCC 14 refuses.
    (<Call>call).begin(pin.session)
    cdef int status = client.finish(pin.session, call, 0)
    if status != OBJ_OK:
        raise failure(status, key)
    return call.version


def status_name(int status):
    return obj_status_name(status).decode()


cdef int note_scopes(Client client, Call call) except -1:
    if call.kind == PUT_CALL and call.count > 0:
        client.note_scope(call.borrowed[0])
    return 0


def run_call(Client client not None, Call call not None):
    """Runs a call to its end. A batch of puts or deletes notices a silent daemon by itself."""
    cdef Session session = client.session()
    note_scopes(client, call)
    call.begin(session)
    cdef int status = client.finish(session, call,
                                    OBJ_FOREVER if call.is_change else call.timeout_ms)
    if status != OBJ_OK:
        call.note_outcomes()
    call.end(session, status, "" if status == OBJ_OK else last_error())


cdef Session session_with_room(Client client, Call call):
    if isinstance(call, VersionCall):
        return (<Pin>call.borrowed).session
    cdef Session session = client.range_session()
    if isinstance(call, RangeCall) and session.load + call.weight() <= BATCH_REQUESTS:
        return session
    session = client.session()
    if call.pins() > SHARED_PINS_MAX:
        session, call.own_session = call.own_session, None
        return session
    cdef size_t pins = session.pin_count + session.awaited_pins + call.pins()
    if ((call.pins() > 0 and pins > AWAITED_PINS_MAX)
            or (len(session.calls) >= FEW_CALLS and session.load + call.weight() > BATCH_REQUESTS)):
        session.is_full = True
        return None
    return session


def start_call(Client client not None, Call call not None):
    """Returns the session that runs the call. Unless the call is done, watch_call() must follow.

    Returns None if the call first needs its open_session(), or the client's _reconnect().
    """
    cdef Session session = session_with_room(client, call)
    if session is None:
        return None
    cdef int done = 0, status = OBJ_OK
    completion_descriptor(session)
    note_scopes(client, call)
    session.calls.add(call)
    try:
        call.begin(session)
        if call.pins() > 0 and call.views != NULL and call.views[0].data != NULL:
            obj_test(session.client, &call.handle, &done, &status)
    finally:
        if call.handle == NULL:
            session.calls.remove(call)
    if done:
        call.end(session, status, "" if status == OBJ_OK else last_error())
    else:
        session.load += call.weight()
        session.awaited_pins += call.pins()
    return session


def completion_descriptor(Session session not None):
    cdef int descriptor = -1
    cdef void* thread = enter_start(session.client)
    cdef int status = obj_completion_fd(session.client, &descriptor)
    leave_start(thread)
    if status != OBJ_OK:
        raise failure(status, None)
    return descriptor


def watch_call(Session session not None, Call call not None):
    cdef int status = obj_watch(session.client, call.handle, <void*>call)
    if status != OBJ_OK:
        raise failure(status, None)


def cancel_call(Session session not None, Call call not None):
    """Drops the results, now or when they come. Must not run beside collect_calls()."""
    call.is_cancelled = True
    call.results = None
    if call.handle != NULL:
        obj_cancel(session.client, call.handle)


def collect_calls(Session session not None):
    """Returns some of the watched calls that have ended."""
    cdef obj_completion completions[COLLECT_MAX]
    cdef size_t index, count = 0
    cdef Call call
    cdef list ended = []
    cdef int status
    with nogil:
        obj_collect(session.client, completions, COLLECT_MAX, &count)
    # First, because an allocation may run a finalizer that cancels one of them.
    for index in range(count):
        (<Call>completions[index].context).handle = NULL
    message = ""
    if count > 0 and completions[count - 1].status != OBJ_OK:
        message = last_error()
        (<Call>completions[count - 1].context).note_outcomes()
    for index in range(count):
        call = <Call>completions[index].context
        status = completions[index].status
        session.calls.remove(call)
        session.load -= call.weight()
        session.awaited_pins -= call.pins()
        call.end(session, status, "" if status == OBJ_OK else message)
        ended.append(call)
    return ended
