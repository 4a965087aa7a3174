# SPDX-License-Identifier: Apache-2.0
# python/core/listing.pxi -- lists and deletes objects by name, one page for each call of libobj.

cdef enum:
    PAGE_ENTRIES = 256


cdef object from_c_text(const char* text):
    return text.decode("utf-8", "surrogateescape") if text[0] != 0 else None


cdef tuple entry_fields(const obj_item* item):
    """Returns the fields of an objd.Entry."""
    cdef const obj_entry* entry = &item.entry
    cdef bint is_prefix = entry.info.state == OBJ_STATE_PREFIX
    cdef bint is_cache = (entry.flags & OBJ_PUT_CACHE) != 0
    return (wrap_id(&entry.info.id), from_c_text(entry.name), entry.info.data_bytes,
            (None, "creating", "sealed", "evicting", "spilled", "lost", "prefix",
             "missing")[entry.info.state],
            entry.copies,
            not (is_prefix or is_cache), is_cache,
            from_c_text(entry.scope), entry.ttl_ms / 1000.0 if entry.ttl_ms != 0 else None,
            not is_prefix, entry.replicas,
            (entry.flags & OBJ_PUT_DURABLE) != 0, item.version,
            is_prefix, item.owner if item.has_owner != 0 else None, item.mode)


def describe(Client client not None, key, bint cluster):
    cdef obj_id value
    cdef obj_item item
    cdef int status
    cdef uint32_t flags = OBJ_CLUSTER if cluster else 0
    to_id(key, &value)
    cdef Session session = client.session()
    with nogil:
        status = obj_describe_item(session.client, &value, flags, &item)
    if status != OBJ_OK:
        raise failure(status, key)
    return entry_fields(&item)


def gap_text(uint32_t gaps):
    return from_c_text(obj_gap_text(gaps))


@cython.final
@cython.no_gc
cdef class Pages:
    """The position in one listing. It belongs to one thread."""

    cdef Client client
    cdef bytes prefix  # None: all objects
    cdef bytes delimiter  # None: none
    cdef obj_cursor cursor
    cdef uint32_t flags

    def __cinit__(self, Client client not None, prefix, after, delimiter=None,
                  bint of_files=False, bint partial=True):
        self.flags = (OBJ_FILES if of_files else 0) | (OBJ_LIST_PARTIAL if partial else 0)
        cdef bytes first = b"" if after is None else to_c_text(after, "a name")
        if len(first) > OBJ_NAME_BYTES_MAX:
            raise ValueError(f"after has {len(first)} bytes, more than any name")
        memcpy(self.cursor.after, <const char*>first, len(first))
        self.client = client
        self.prefix = None if prefix is None else to_c_text(prefix, "a prefix")
        self.delimiter = None if delimiter is None else to_c_text(delimiter, "a delimiter")

    @property
    def done(self):
        return self.cursor.done != 0

    @property
    def gaps(self):
        return obj_list_gaps(&self.cursor)

    def list_next(self, bint cluster, limit=None):
        """Returns the next page, which has at most `limit` entries and may be empty."""
        cdef size_t capacity = PAGE_ENTRIES if limit is None or limit > PAGE_ENTRIES else limit
        cdef bytearray page = bytearray(capacity * sizeof(obj_item))
        cdef obj_item* items = <obj_item*><char*>page
        cdef const char* prefix = NULL
        cdef const char* delimiter = NULL
        cdef uint32_t flags = OBJ_CLUSTER | OBJ_LIST_WITH_MISSING if cluster else 0
        cdef size_t index, count = 0
        cdef int status
        if self.prefix is not None:
            prefix = self.prefix
        if self.delimiter is not None:
            delimiter = self.delimiter
        cdef Session session = self.client.session()
        with nogil:
            status = obj_list_items(session.client, prefix, delimiter, flags | self.flags,
                                    &self.cursor, items, capacity, &count)
        if status != OBJ_OK:
            raise failure(status, None)
        return [entry_fields(&items[index]) for index in range(count)]

    def delete_next(self):
        """Returns how many objects it deleted."""
        cdef const char* prefix = self.prefix
        cdef uint64_t deleted = 0
        cdef int status
        cdef Session session = self.client.session()
        with nogil:
            status = obj_delete_prefix(session.client, prefix, OBJ_ALL_NAMES | self.flags,
                                       &self.cursor, &deleted)
        if status != OBJ_OK:
            raise failure(status, None)
        return deleted
