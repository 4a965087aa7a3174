# SPDX-License-Identifier: Apache-2.0
# python/core/reports.pxi -- the daemon's state as JSON text.


def read_report(Client client not None, uint32_t topic):
    """Returns the text of obj_status()."""
    cdef Session session = client.session()
    cdef bytearray text = bytearray()
    cdef size_t capacity = 0, needed = 1 << 15
    cdef char* start
    cdef int status
    while needed > capacity:
        capacity = 2 * needed  # the report may grow between two calls
        text = bytearray(capacity)
        start = text
        with nogil:
            status = obj_status(session.client, topic, start, capacity, &needed)
        if status != OBJ_OK:
            raise failure(status, None)
    return text[:needed - 1].decode("utf-8", "replace")
