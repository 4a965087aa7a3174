# SPDX-License-Identifier: Apache-2.0
# python/core/arguments.pxi -- turns keys and timeouts into what libobj takes.


@cython.final
cdef class Id:
    """The 16 bytes that identify an object in every process and language."""

    cdef obj_id value

    def __cinit__(self, raw):
        cdef bytes copy = raw if type(raw) is bytes else memoryview(raw).tobytes()
        if len(copy) != OBJ_ID_BYTES:
            raise ValueError(f"an id has 16 bytes, not {len(copy)}; for a name, use Id.from_name()")
        memcpy(self.value.bytes, <const char*>copy, OBJ_ID_BYTES)

    @staticmethod
    def random():
        """Returns an id of 128 random bits."""
        cdef obj_id value
        obj_id_random(&value)
        return wrap_id(&value)

    @staticmethod
    def from_name(name):
        """Returns the id of a name: the one that objctl and obj_id_from_name() compute."""
        cdef obj_id value
        to_id(name, &value)
        return wrap_id(&value)

    @staticmethod
    def from_hex(text):
        """Returns the id with these 32 hex digits, as objctl prints them."""
        return Id(bytes.fromhex(text))

    def hex(self):
        """Returns the 32 hex digits."""
        return bytes(self).hex()

    def __bytes__(self):
        return PyBytes_FromStringAndSize(<const char*>self.value.bytes, OBJ_ID_BYTES)

    def __eq__(self, other):
        if not isinstance(other, Id):
            return NotImplemented
        return memcmp(self.value.bytes, (<Id>other).value.bytes, OBJ_ID_BYTES) == 0

    def __hash__(self):
        return hash(bytes(self))

    def __reduce__(self):
        return Id, (bytes(self),)

    def __str__(self):
        return self.hex()

    def __repr__(self):
        return f"objd.Id.from_hex('{self.hex()}')"


cdef Id wrap_id(const obj_id* value):
    return Id.__new__(Id, PyBytes_FromStringAndSize(<const char*>value.bytes, OBJ_ID_BYTES))


cdef int to_id(key, obj_id* value) except -1:
    cdef const char* name
    cdef Py_ssize_t size = 0
    cdef bytes escaped
    if isinstance(key, Id):
        value[0] = (<Id>key).value
        return 0
    if not isinstance(key, str):
        if isinstance(key, Ticket):
            value[0] = (<Ticket>key).object_id
            return 0
        raise TypeError(f"a key is a name (str) or an objd.Id, not {type(key).__name__}")
    name = PyUnicode_AsUTF8AndSize(key, &size)
    if name == NULL:
        # Python decodes arguments and file names that are not UTF-8 to surrogates.
        PyErr_Clear()
        escaped = str.encode(key, "utf-8", "surrogateescape")
        name = escaped
        size = len(escaped)
    if size == 0 or strlen(name) != <size_t>size:
        raise ValueError(f"{key!r} cannot be a name: it is empty or contains a NUL character")
    obj_id_from_name(name, value)
    return 0


cdef bytearray to_ids(tuple keys):
    """Returns an array of struct obj_id."""
    cdef bytearray ids = bytearray(len(keys) * sizeof(obj_id))
    cdef Py_ssize_t index
    for index in range(len(keys)):
        to_id(keys[index], <obj_id*><char*>ids + index)
    return ids


cdef int32_t to_ms(timeout) except -2:
    """None, and more than the 24 days that libobj can count, mean no limit."""
    cdef double seconds
    if timeout is None:
        return OBJ_FOREVER
    seconds = timeout
    if isnan(seconds):
        raise ValueError("timeout is NaN: pass seconds, or None for no limit")
    if seconds <= 0:
        return 0
    return <int32_t>ceil(seconds * 1000) if seconds * 1000 < INT32_MAX else <int32_t>OBJ_FOREVER


cdef int locate_bytes(view, Py_buffer* buffer) except -1:
    """Tells where the bytes of a memoryview are. That holds until the view is released."""
    PyObject_GetBuffer(view, buffer, PyBUF_FULL_RO)
    PyBuffer_Release(buffer)
    return 0


cdef object contiguous(part):
    """Returns a memoryview that no other thread knows, and so none can release during a copy."""
    cdef Py_buffer buffer
    view = PyMemoryView_FromObject(part)
    locate_bytes(view, &buffer)
    if not PyBuffer_IsContiguous(&buffer, b"C"):
        raise BufferError("the buffer is not contiguous")
    return view
