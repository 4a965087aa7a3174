# SPDX-License-Identifier: Apache-2.0
# python/core/copies.pxi -- the package's own copies, for which libobj starts threads as for a put.

cdef enum:
    THREADED_BYTES = 8388608  # libobj starts no thread for less

THREADED_COPY_BYTES = THREADED_BYTES


cdef uint32_t copy_flags():
    """Returns OBJ_COPY_THREADS, unless the environment turns the threads off."""
    cdef const char* setting = getenv("OBJD_COPY_THREADS")
    if setting != NULL and (<bytes>setting).strip().lower() in (b"0", b"no", b"false", b"off"):
        return 0
    return OBJ_COPY_THREADS


cdef inline obj_copy_part copy_part(void* target, const void* source, size_t size) noexcept nogil:
    cdef obj_copy_part part
    part.destination = target
    part.source = source
    part.size_bytes = size
    return part


cdef void copy_with(uint32_t flags, void* target, const void* source, size_t size) noexcept nogil:
    cdef obj_copy_part part = copy_part(target, source, size)
    obj_copy(&part, 1, flags)


cdef void copy_bytes(void* target, const void* source, size_t size):
    cdef uint32_t flags
    if size < LARGE_BYTES:
        memcpy(target, source, size)
    else:
        flags = copy_flags()
        with nogil:
            copy_with(flags, target, source, size)


def copy_into(target, source):
    """Copies between contiguous buffers of one size. REQUIRES: they do not overlap."""
    cdef Py_buffer into, given
    views = contiguous(target), contiguous(source)
    locate_bytes(views[0], &into)
    locate_bytes(views[1], &given)
    if into.readonly or into.len != given.len:
        raise ValueError(f"the target is no writable buffer of {given.len} bytes")
    copy_bytes(into.buf, given.buf, given.len)


def bytes_of(view, bint is_mutable=False):
    """Returns bytes(view) or bytearray(view). REQUIRES: no other thread knows the view."""
    cdef Py_buffer source
    cdef char* data
    locate_bytes(view, &source)
    if source.len < THREADED_BYTES and not is_mutable:
        return PyBytes_FromStringAndSize(<const char*>source.buf, source.len)
    result = PyByteArray_FromStringAndSize(NULL, source.len) if is_mutable else new_bytes(source.len)
    data = result
    if source.len < THREADED_BYTES:
        memcpy(data, source.buf, source.len)
    else:
        copy_bytes(data, source.buf, source.len)
    return result
