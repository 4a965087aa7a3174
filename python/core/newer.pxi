# SPDX-License-Identifier: Apache-2.0
# python/core/newer.pxi -- the get that waits for a newer version.

@cython.final
@cython.no_gc
cdef class NewerCall(Call):
    """Its result is a Pin, if it has succeeded."""

    cdef uint64_t after
    cdef readonly uint64_t version

    def __init__(self, key, after, timeout):
        after = PyNumber_Index(after)
        if after < 0 or after.bit_length() > 64:
            raise ValueError(f"after is {after}: pass the version of the last value, or 0")
        self.kind = GET_CALL
        self.count = 1
        self.after = after
        self.timeout_ms = to_ms(timeout)
        self.ids = to_ids((key,))

    cdef int start(self, Session session) except 1:
        cdef const obj_id* value = <obj_id*><char*>self.ids
        cdef int status
        with nogil:
            status = obj_get_newer_async(session.client, value, self.after, self.timeout_ms,
                                         &self.view, &self.version, &self.handle)
        return status

    cdef int begin(self, Session session) except -1:
        cdef int status = self.start(session)
        if status != OBJ_OK:
            raise failure(status, None)
        return 0

    cdef list collect_results(self, Session session, borrowed):
        if self.view.data == NULL:
            return []
        pin = adopt_view(session, <obj_id*><char*>self.ids, &self.view)
        return [] if self.is_cancelled else [pin]


def pin_newer(Client client not None, key, after, timeout):
    """Returns a Pin and its version."""
    cdef NewerCall call = NewerCall(key, after, timeout)
    cdef Session session = client.session()
    cdef int status = call.start(session)
    if status == OBJ_ELIMIT:
        session = client.replace_session(session)
        status = call.start(session)
    if status == OBJ_OK:
        status = client.finish(session, call, call.timeout_ms)
    if status != OBJ_OK:
        raise failure(status, key)
    # The cast: see version_of().
    return (<Call>call).collect_results(session, None)[0], call.version
