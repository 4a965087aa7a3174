# SPDX-License-Identifier: Apache-2.0
# python/core/scopes.pxi -- opens, closes and ends scopes in one session.


cdef int open_scope(Session session, bytes name, const obj_scope_options* options):
    cdef const char* text = name
    cdef int status
    with nogil:
        status = obj_scope_open(session.client, text, options)
    return status


cdef int close_scope(Session session, bytes name):
    cdef const char* text = name
    cdef int status
    with nogil:
        status = obj_scope_close(session.client, text)
    return status


cdef int end_scope(Session session, bytes name):
    cdef const char* text = name
    cdef int status
    with nogil:
        status = obj_scope_end(session.client, text)
    return status
