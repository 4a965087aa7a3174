# SPDX-License-Identifier: Apache-2.0
# python/core/scopes.pxi -- opens, closes and ends scopes in one session.


cdef int open_scope(Session session, bytes name, const obj_scope_options* options):
    cdef const char* text = name
    cdef int status
    with nogil:
        status = obj_scope_open(session.client, text, options)
    return status


cdef int join_scope(Session session, bytes name) except -1:
    """Precedes the open or put that makes the session a member, so that no close can undo that."""
    while name in session.leaving:
        time.sleep(0.001)
    session.members[name] = session.members.get(name, 0) + 1
    return 0


cdef int leave_scope(Session session, bytes name, bint tells_daemon) except -1:
    """The session stays a member while another store that shares it is one."""
    cdef const char* text = name
    others = session.members.pop(name, 1) - 1
    if others > 0:
        session.members[name] = others
    elif tells_daemon:
        session.leaving.add(name)
        with nogil:
            obj_scope_close(session.client, text)
        session.leaving.discard(name)
    return 0


cdef int end_scope(Session session, bytes name):
    cdef const char* text = name
    cdef int status
    with nogil:
        status = obj_scope_end(session.client, text)
    return status
