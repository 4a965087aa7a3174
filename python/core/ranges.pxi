# SPDX-License-Identifier: Apache-2.0
# python/core/ranges.pxi -- reads of byte ranges.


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
    cdef Py_buffer* memory
    if type(target) is int:
        owner = PyBytes_FromStringAndSize(NULL, target)
        entry.buffer = <char*>owner
        entry.size_bytes = target
        return owner
    owner = contiguous(target)
    memory = PyMemoryView_GET_BUFFER(owner)
    if memory.readonly:
        raise TypeError("the buffer of a range is read-only")
    entry.buffer = memory.buf
    entry.size_bytes = memory.len
    return owner


def read_ranges(Client client not None, list ranges not None, timeout, bint waits):
    """Reads each (key, offset, size or buffer).

    Returns a (status, size of the object, bytes or view) for each, and the message of the first
    failure.
    """
    cdef int32_t timeout_ms = to_ms(timeout)
    cdef size_t index, count = len(ranges)
    cdef bytearray array = bytearray(count * sizeof(obj_range))
    cdef obj_range* entries = <obj_range*><char*>array
    cdef list owners = []
    cdef int status
    for index in range(count):
        key, offset, target = ranges[index]
        to_id(key, &entries[index].id)
        entries[index].offset = offset
        owners.append(set_range_target(&entries[index], target))
    cdef RangeWatch watch = RangeWatch.__new__(RangeWatch)
    watch.client = client
    cdef obj_range_options options = default_range_options
    options.flags = 0 if waits else OBJ_RANGE_NO_WAIT
    options.is_cancelled = is_read_interrupted
    options.context = <void*>watch
    cdef Session session = client.session()
    with nogil:
        status = obj_read_ranges(session.client, entries, count, timeout_ms, &options)
    message = "" if status == OBJ_OK else last_error()
    if watch.error is not None:
        error, watch.error = watch.error, None
        raise error
    if status != OBJ_OK:
        client._check_open()
    return [(entries[index].status, entries[index].object_bytes, owners[index])
            for index in range(count)], message
