# SPDX-License-Identifier: Apache-2.0
# python/core/tickets.pxi -- tickets and lookups.


@cython.final
cdef class Ticket:
    """Names an object and a node that holds it. A get of it goes straight to that node."""

    cdef obj_ticket value
    cdef obj_id object_id

    def __cinit__(self, raw):
        cdef bytes copy = memoryview(raw).tobytes()
        if len(copy) != OBJ_TICKET_BYTES:
            raise ValueError(f"a ticket has {OBJ_TICKET_BYTES} bytes, not {len(copy)}")
        memcpy(self.value.bytes, <const char*>copy, OBJ_TICKET_BYTES)
        if obj_ticket_id(&self.value, &self.object_id) != OBJ_OK:
            raise ValueError("these bytes are no ticket, or a damaged one: pass bytes(ticket)")

    @staticmethod
    def from_text(text):
        """Returns the ticket that str() or `objctl ticket` has printed."""
        cdef obj_ticket value
        cdef bytes encoded = to_c_text(text, "the text of a ticket")
        if obj_ticket_from_text(encoded, &value) != OBJ_OK:
            raise ValueError(last_error())
        return wrap_ticket(&value)

    @property
    def id(self):
        """The id of the object."""
        return wrap_id(&self.object_id)

    def __bytes__(self):
        return PyBytes_FromStringAndSize(<const char*>self.value.bytes, OBJ_TICKET_BYTES)

    def __eq__(self, other):
        if not isinstance(other, Ticket):
            return NotImplemented
        return bytes(self) == bytes(other)

    def __hash__(self):
        return hash(bytes(self))

    def __reduce__(self):
        return Ticket, (bytes(self),)

    def __str__(self):
        cdef bytearray text = bytearray(OBJ_TICKET_TEXT_BYTES)
        obj_ticket_to_text(&self.value, <char*>text)
        return text[:-1].decode()

    def __repr__(self):
        return f"objd.Ticket.from_text('{self}')"


cdef Ticket wrap_ticket(const obj_ticket* value):
    return Ticket(PyBytes_FromStringAndSize(<const char*>value.bytes, OBJ_TICKET_BYTES))


cdef bytes to_tickets(tuple keys):
    """Returns an array of struct obj_ticket, or None unless all keys are tickets."""
    for key in keys:
        if not isinstance(key, Ticket):
            return None
    return b"".join([bytes(key) for key in keys])


def make_ticket(Client client not None, key):
    cdef obj_id value
    cdef obj_ticket ticket
    cdef int status
    to_id(key, &value)
    cdef Session session = client.session()
    with nogil:
        status = obj_ticket_make(session.client, &value, &ticket)
    if status != OBJ_OK:
        raise failure(status, key)
    return wrap_ticket(&ticket)


def make_ticket_ahead(Client client not None, key, Ticket beside):
    cdef obj_id value
    cdef obj_ticket ticket
    to_id(key, &value)
    cdef Session session = client.session()
    cdef int status = obj_ticket_ahead(session.client, &value,
                                       NULL if beside is None else &beside.value, &ticket)
    if status != OBJ_OK:
        raise failure(status, key)
    return wrap_ticket(&ticket)


# By enum obj_place.
cdef tuple PLACES = ("unknown", "nowhere", "creating", "local memory", "local storage",
                     "remote memory", "remote storage", "shared storage", "lost")


def look_up(Client client not None, tuple keys not None, timeout, type presence not None,
            bint miss_fast, bint is_use=True):
    """Returns a `presence` for each key, and whether any may be unknown.

    It does not run signal handlers. An objd that knows no versions gives 0 for each.
    """
    cdef int32_t timeout_ms = to_ms(timeout)
    cdef bytearray array = to_ids(keys)
    cdef const obj_id* ids = <obj_id*><char*>array
    cdef size_t count = len(keys)
    cdef bytearray answers = bytearray(count * sizeof(obj_presence))
    cdef obj_presence* found = <obj_presence*><char*>answers
    cdef bytearray numbers = bytearray(count * sizeof(uint64_t))
    cdef uint64_t* versions = <uint64_t*><char*>numbers
    cdef int status
    cdef Session session = client.session()
    cdef uint32_t flags = ((OBJ_LOOKUP_MISS_FAST if miss_fast else 0)
                           | (0 if is_use else OBJ_LOOKUP_NO_USE))
    with nogil:
        status = obj_lookup_with(session.client, ids, count, timeout_ms, flags, found, versions)
    if status not in (OBJ_OK, OBJ_ETIMEOUT, OBJ_ELOST):
        raise failure(status, None)
    return presences(presence, found, versions, count), status != OBJ_OK


cdef list presences(type presence, const obj_presence* found, const uint64_t* versions,
                    size_t count):
    """Fills the slots of objd.Presence, whose constructor would take most of a lookup's time."""
    cdef size_t index
    cdef list results = []
    nowhere = None  # it is immutable, so the absent keys share one
    for index in range(count):
        each = nowhere if found[index].place == OBJ_PLACE_NOWHERE else None
        if each is None:
            each = PyType_GenericAlloc(presence, 0)
            PyObject_GenericSetAttr(each, "place", PLACES[found[index].place])
            PyObject_GenericSetAttr(each, "size", found[index].data_bytes)
            PyObject_GenericSetAttr(each, "metadata_size", found[index].metadata_bytes)
            PyObject_GenericSetAttr(each, "version", versions[index])
            if found[index].place == OBJ_PLACE_NOWHERE:
                nowhere = each
        results.append(each)
    return results
