# SPDX-License-Identifier: Apache-2.0
# python/core/files.pxi -- the calls of libobj for one file.


cdef RangeWatch watch_of(Client client):
    cdef RangeWatch watch = RangeWatch.__new__(RangeWatch)
    watch.client = client
    return watch


cdef int check_watched(RangeWatch watch, int status, key) except -1:
    error, watch.error = watch.error, None
    if error is not None:
        raise error
    if status != OBJ_OK:
        raise failure(status, key)
    return 0


@cython.final
@cython.no_gc
cdef class FileItem:
    """One version of a file, or a folder."""

    cdef obj_item item

    def __init__(self, Client client not None, name, bint partial):
        cdef bytes path = to_stored_name(name)
        cdef const char* text = path
        cdef uint32_t flags = OBJ_LIST_PARTIAL if partial else 0
        cdef int status
        cdef Session session = client.session()
        with nogil:
            status = obj_file_stat(session.client, text, flags, &self.item)
        if status != OBJ_OK:
            raise failure(status, name)

    @property
    def fields(self):
        return entry_fields(&self.item)

    @property
    def part_size(self):
        return self.item.part_bytes

    def part(self, uint64_t index):
        cdef obj_id part
        cdef int status = obj_file_part(&self.item, index, &part)
        if status != OBJ_OK:
            raise failure(status, None)
        return wrap_id(&part)

    def read_into(self, Client client not None, uint64_t offset, buffer, timeout):
        cdef obj_range target
        cdef obj_range_options options = default_range_options
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef int status
        cdef RangeWatch watch = watch_of(client)
        cdef Session session = client.session()
        cdef list owners = [set_range_target(&target, buffer)]
        options.is_cancelled = is_read_interrupted
        options.context = <void*>watch
        with nogil:
            status = obj_file_read(session.client, &self.item, offset, target.buffer,
                                   target.size_bytes, timeout_ms, &options)
        owners.clear()
        check_watched(watch, status, from_c_text(self.item.entry.name))


@cython.final
@cython.no_gc
cdef class FileWriter:
    """The owner of one obj_file. A call that waits ends when a signal handler raises."""

    cdef obj_file* handle  # NULL while a call uses it, and after its end
    cdef Session session
    cdef RangeWatch watch
    cdef object name

    def __init__(self, Client client not None, PutOptions put not None, size, uint64_t part_size,
                 grace):
        cdef obj_file_options options = default_file_options
        cdef int status
        self.session = client.session()
        self.watch = watch_of(client)
        self.name = from_c_text(put.value.name)
        if size is not None:
            options.size_bytes = size
        options.part_bytes = part_size
        options.grace_ms = <int64_t>ceil(grace * 1000)
        options.is_cancelled = is_read_interrupted
        options.context = <void*>self.watch
        with nogil:
            status = obj_file_create(self.session.client, &put.value, &options, &self.handle)
        check_watched(self.watch, status, self.name)

    def __dealloc__(self):
        cdef Remains remains
        if self.handle != NULL:
            remains = remains_of(NULL, (self.session, self.watch))
            remains.file = self.handle
            run_finalizer(remains.abort_file)

    @property
    def size(self):
        return obj_file_size(self.handle)

    def write(self, data, uint32_t replicas, timeout):
        """`replicas` is 0 for no change, here and below."""
        cdef Py_buffer memory
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef int status
        owner = contiguous(data)
        locate_bytes(owner, &memory)
        cdef obj_file* handle = self.take(replicas)
        with nogil:
            status = obj_file_write(handle, memory.buf, memory.len, timeout_ms)
        self.handle = handle
        check_watched(self.watch, status, self.name)

    def close(self, uint32_t replicas, timeout):
        cdef int32_t timeout_ms = to_ms(timeout)
        cdef int status
        cdef obj_file* handle = self.take(replicas)
        with nogil:
            status = obj_file_close(handle, timeout_ms, NULL)
        if status != OBJ_OK:
            self.handle = handle
        check_watched(self.watch, status, self.name)

    def abort(self):
        cdef obj_file* handle = self.handle
        self.handle = NULL
        with nogil:
            obj_file_abort(handle)

    cdef obj_file* take(self, uint32_t replicas) except NULL:
        cdef obj_file* handle = self.handle
        self.watch.client._check_open()
        if handle == NULL:
            raise _errors.ClosedError("the file is closed, or another thread is writing to it")
        if replicas != 0:
            obj_file_set_replicas(handle, replicas)
        self.handle = NULL
        return handle


def rename_file(Client client not None, source, PutOptions target not None, timeout):
    cdef bytes path = to_stored_name(source)
    cdef const char* text = path
    cdef int32_t timeout_ms = to_ms(timeout)
    cdef int status
    cdef Session session = client.session()
    with nogil:
        status = obj_rename(session.client, text, target.value.name, timeout_ms, &target.value)
    if status != OBJ_OK:
        raise failure(status, source)


def remove_file(Client client not None, name):
    """Returns False if there is no such file."""
    cdef obj_id value
    cdef int status
    to_id(name, &value)
    cdef Session session = client.session()
    with nogil:
        obj_delete_with(session.client, &value, 1, NULL, &status)
    if status != OBJ_OK and status != OBJ_ENOTFOUND:
        raise failure(status, name)
    return status == OBJ_OK
