# SPDX-License-Identifier: Apache-2.0
# python/core/ranges.pxi -- reads of byte ranges.

cdef enum:
    RANGE_REQUESTS = 4  # that libobj has in flight for one call
    READ_BYTES_MIN = 65536  # that read() asks for before it knows the size
    READ_SPARE_BYTES_MAX = 786432  # a copy of more costs more than a second round trip
    READ_REPEATS_MIN = 8  # of one size, after which read() expects exactly that size


@cython.final
@cython.internal
cdef class RangeWatch:
    """Ends a read of ranges when a signal handler raises or the store is closed."""

    cdef Client client
    cdef object error


cdef int is_read_interrupted(void* context) noexcept with gil:
    cdef RangeWatch watch = <RangeWatch>context
    try:
        PyErr_CheckSignals()
        watch.client._check_open()
    except BaseException as error:
        watch.error = error
        return 1
    return 0


cdef object set_range_target(obj_range* entry, target):
    """Returns what owns the buffer: new bytes if `target` is a size, or else a view of it."""
    cdef Py_buffer memory
    if type(target) is int:
        owner = new_bytes(target)
        entry.buffer = <char*>owner
        entry.size_bytes = target
        return owner
    owner = contiguous(target)
    locate_bytes(owner, &memory)
    if memory.readonly:
        raise TypeError("the buffer of a range is read-only")
    entry.buffer = memory.buf
    entry.size_bytes = memory.len
    return owner


@cython.final
@cython.no_gc
cdef class RangeCall(Call):
    """Reads each (key, offset, size or buffer, version or None).

    Its results are a (status, size of the object, bytes read, bytes or view) for each range.
    """

    cdef bytearray array  # of struct obj_range
    cdef bytearray versions  # of uint64_t
    cdef bytearray some_tickets  # of struct obj_ticket; None unless a key is one

    def __init__(self, list ranges not None, timeout, bint waits, bint clip, bint miss_fast,
                 bint in_metadata):
        cdef size_t index
        self.kind = OTHER_CALL
        self.count = len(ranges)
        self.timeout_ms = to_ms(timeout)
        self.flags = ((0 if waits or miss_fast else OBJ_RANGE_NO_WAIT | OBJ_RANGE_TELL_LOSS)
                      | (OBJ_RANGE_FROM_END | OBJ_RANGE_CLIP if clip else 0)
                      | (OBJ_RANGE_MISS_FAST if miss_fast else 0)
                      | (OBJ_RANGE_METADATA if in_metadata else 0))
        self.array = bytearray(self.count * sizeof(obj_range))
        cdef obj_range* entries = <obj_range*><char*>self.array
        cdef list owners = []
        self.versions = bytearray(self.count * sizeof(uint64_t))
        cdef uint64_t* versions = <uint64_t*><char*>self.versions
        for index in range(self.count):
            key, offset, target, version = ranges[index]
            if version is not None:
                versions[index] = to_version(version)
                if versions[index] == 0:  # for libobj 0 is any version, and no object has this one
                    versions[index] = ~<uint64_t>0
            to_id(key, &entries[index].id)
            if isinstance(key, Ticket):
                if self.some_tickets is None:
                    self.some_tickets = bytearray(self.count * sizeof(obj_ticket))
                (<obj_ticket*><char*>self.some_tickets)[index] = (<Ticket>key).value
            entries[index].offset = <uint64_t><int64_t>offset
            owners.append(set_range_target(&entries[index], target))
        self.borrowed = owners

    cdef size_t weight(self):
        return RANGE_REQUESTS

    cdef obj_range_options range_options(self) except *:
        cdef obj_range_options options = default_range_options
        options.flags = self.flags
        options.if_versions = <const uint64_t*><char*>self.versions
        if self.some_tickets is not None:
            options.tickets = <const obj_ticket*><char*>self.some_tickets
        return options

    cdef int begin(self, Session session) except -1:
        cdef obj_range* entries = <obj_range*><char*>self.array
        cdef obj_range_options options = self.range_options()
        cdef int status
        with nogil:
            status = obj_read_ranges_async(session.client, entries, self.count, self.timeout_ms,
                                           &options, &self.handle)
        if status != OBJ_OK:
            raise failure(status, None)
        return 0

    cdef list collect_results(self, Session session, borrowed):
        cdef const obj_range* entries = <obj_range*><char*>self.array
        cdef size_t index
        return [(entries[index].status, entries[index].object_bytes,
                 obj_range_bytes(&entries[index]), borrowed[index])
                for index in range(0 if self.is_cancelled else self.count)]


cdef int read_ranges_now(Client client, Session session, obj_range* entries, size_t count,
                         int32_t timeout_ms, obj_range_options* options, list message) except? -1:
    """Returns the status, and appends its text to `message` if that is a failure."""
    cdef RangeWatch watch = RangeWatch.__new__(RangeWatch)
    watch.client = client
    options.is_cancelled = is_read_interrupted
    options.context = <void*>watch
    cdef int status
    with nogil:
        status = obj_read_ranges(session.client, entries, count, timeout_ms, options)
    if status != OBJ_OK:
        message.append(last_error())
    if watch.error is not None:
        error, watch.error = watch.error, None
        raise error
    if status != OBJ_OK:
        client._check_open()
    return status


cdef uint64_t first_read_bytes(Client client):
    """Returns how much read() asks for before it knows the size.

    Only the bytes of one call are from one put, so a call that was too short is wasted. It is
    therefore either likely to suffice, or small beside the object.
    """
    cdef uint64_t size = 0
    if client.read_repeats >= READ_REPEATS_MIN:
        size = client.read_bytes
    elif client.read_bytes <= READ_SPARE_BYTES_MAX // 2:
        size = min(4 * client.read_bytes, <uint64_t>READ_SPARE_BYTES_MAX)
    return max(size, <uint64_t>READ_BYTES_MIN)


cdef object read_whole(Client client, key, timeout, bint if_exists):
    """Returns an object's data."""
    cdef obj_range entry
    cdef obj_range_options options = default_range_options
    cdef int32_t timeout_ms = ARRIVAL_MS if timeout is Ellipsis else to_ms(timeout)
    cdef double end = <double>time.monotonic() + timeout_ms / 1000.0
    cdef bint waits = timeout is not Ellipsis and not if_exists
    cdef int status
    cdef list message = []
    options.flags = OBJ_RANGE_CLIP | (0 if waits else OBJ_RANGE_NO_WAIT | OBJ_RANGE_TELL_LOSS)
    if isinstance(key, Ticket):
        options.tickets = &(<Ticket>key).value
    to_id(key, &entry.id)
    entry.offset = 0
    entry.size_bytes = first_read_bytes(client)
    while True:
        data = new_bytes(entry.size_bytes)
        entry.buffer = <char*>data
        status = read_ranges_now(client, client.range_session(), &entry, 1, timeout_ms, &options,
                                 message)
        if status != OBJ_OK:
            raise _errors.from_status(status, message[0], key, waits and timeout_ms != 0)
        if entry.object_bytes <= entry.size_bytes:
            break
        entry.size_bytes = entry.object_bytes
        if timeout_ms > 0:
            timeout_ms = max(1, to_ms(max(end - time.monotonic(), 0)))
    client.read_repeats = client.read_repeats + 1 if entry.object_bytes == client.read_bytes else 0
    client.read_bytes = entry.object_bytes
    if entry.object_bytes == entry.size_bytes:
        return data
    return PyBytes_FromStringAndSize(<char*>data, entry.object_bytes)


def run_range_call(Client client not None, RangeCall call not None):
    cdef obj_range_options options = call.range_options()
    cdef Session session = client.range_session()
    cdef list message = []
    cdef int status = read_ranges_now(client, session, <obj_range*><char*>call.array, call.count,
                                      call.timeout_ms, &options, message)
    call.end(session, status, "".join(message))
