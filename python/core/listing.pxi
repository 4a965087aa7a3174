# SPDX-License-Identifier: Apache-2.0
# python/core/listing.pxi -- lists and deletes objects by name, one page for each call of libobj.

cdef enum:
    PAGE_ENTRIES = 256


cdef object from_c_text(const char* text):
    return text.decode("utf-8", "surrogateescape") if text[0] != 0 else None


cdef tuple entry_fields(const obj_entry* entry):
    """Returns the fields of an objd.Entry."""
    return (wrap_id(&entry.info.id), from_c_text(entry.name), entry.info.data_bytes,
            (None, "creating", "sealed", "evicting", "spilled")[entry.info.state], entry.copies,
            (entry.flags & OBJ_PUT_KEEP) != 0, (entry.flags & OBJ_PUT_CACHE) != 0,
            from_c_text(entry.scope), entry.ttl_ms / 1000.0 if entry.ttl_ms != 0 else None,
            (entry.flags & OBJ_PUT_EXCLUSIVE) != 0, entry.replicas,
            (entry.flags & OBJ_PUT_DURABLE) != 0)


def describe(Client client not None, key, bint cluster):
    cdef obj_id value
    cdef obj_entry entry
    cdef int status
    cdef uint32_t flags = OBJ_CLUSTER if cluster else 0
    to_id(key, &value)
    cdef Session session = client.session()
    with nogil:
        status = obj_describe(session.client, &value, flags, &entry)
    if status != OBJ_OK:
        raise failure(status, key)
    return entry_fields(&entry)


@cython.final
@cython.no_gc
cdef class Pages:
    """The position in one listing. It belongs to one thread."""

    cdef Client client
    cdef bytes prefix  # None: all objects
    cdef obj_cursor cursor

    def __cinit__(self, Client client not None, prefix, after):
        cdef bytes first = b"" if after is None else to_c_text(after, "a name")
        if len(first) > OBJ_NAME_BYTES_MAX:
            raise ValueError(f"after has {len(first)} bytes, more than any name")
        memcpy(self.cursor.after, <const char*>first, len(first))
        self.client = client
        self.prefix = None if prefix is None else to_c_text(prefix, "a prefix")

    @property
    def done(self):
        return self.cursor.done != 0

    @property
    def ordered(self):
        return self.cursor.ordered != 0

    def list_next(self, bint cluster):
        cdef bytearray page = bytearray(PAGE_ENTRIES * sizeof(obj_entry))
        cdef obj_entry* entries = <obj_entry*><char*>page
        cdef const char* prefix = NULL
        cdef uint32_t flags = OBJ_CLUSTER if cluster else 0
        cdef size_t index, count = 0
        cdef int status
        if self.prefix is not None:
            prefix = self.prefix
        cdef Session session = self.client.session()
        with nogil:
            status = obj_list_entries(session.client, prefix, flags, &self.cursor, entries,
                                      PAGE_ENTRIES, &count)
        if status != OBJ_OK:
            raise failure(status, None)
        return [entry_fields(&entries[index]) for index in range(count)]

    def delete_next(self):
        """Returns how many objects it deleted."""
        cdef const char* prefix = self.prefix
        cdef uint64_t deleted = 0
        cdef int status
        cdef Session session = self.client.session()
        with nogil:
            status = obj_delete_prefix(session.client, prefix, OBJ_ALL_NAMES, &self.cursor,
                                       &deleted)
        if status != OBJ_OK:
            raise failure(status, None)
        return deleted
