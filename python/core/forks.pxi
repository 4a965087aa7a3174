# SPDX-License-Identifier: Apache-2.0
# python/core/forks.pxi -- passes the pins of a process on to its child; see objd/_fork.py.

cdef bint is_forking = False
cdef list holds = []  # each has the indices of the views of each session that a child relies on
cdef list postponed = []  # the (session, index) of views whose Pin has ended


cdef int release_or_postpone(Session session, Py_ssize_t index) except -1:
    cdef bint is_needed = is_forking
    for hold in holds:
        is_needed = is_needed or index in hold.get(session, ())
    if is_needed:
        postponed.append((session, index))
    else:
        session.release_view(index)
    return 0


cdef list sessions_with_pins():
    cdef Session session
    cdef list found = []
    for reference in sessions.copy():
        session = session_of(reference)
        if session is not None and session.pin_count > 0:
            found.append(session)
    return found


def begin_fork():
    """Postpones all releases until end_fork()."""
    global is_forking
    is_forking = True


def end_fork():
    global is_forking
    is_forking = False
    release_postponed()


def has_pins():
    return bool(sessions_with_pins())


def hold_pins():
    """Postpones the releases of the present pins until end_hold() gets the result."""
    cdef Session session
    cdef dict hold = {}
    for session in sessions_with_pins():
        hold[session] = {index for index in range(session.capacity)
                         if session.views[index].data != NULL}
    holds.append(hold)
    return hold


def end_hold(dict hold not None):
    global holds
    holds = [other for other in holds if other is not hold]
    release_postponed()


cdef int release_postponed() except -1:
    global postponed
    waiting, postponed = postponed, []
    for session, index in waiting:
        release_or_postpone(session, index)
    return 0


def inherit_pins():
    """Ends the fork in the child. Returns False if the parent must hold some of the pins."""
    cdef Session session
    cdef set refusing = set()
    forget_parents_sessions()
    holds.clear()
    for session in sessions_with_pins():
        session.heir = None
    end_fork()
    for session in sessions_with_pins():
        try:
            if session.path not in refusing:
                inherit(session)
        except _errors.DisconnectedError:
            pass  # nothing reuses the memory of a daemon that has ended
        except (_errors.Error, MemoryError):
            refusing.add(session.path)
    return not refusing


cdef int inherit(Session session) except -1:
    cdef Session heir = Session(session.path, OBJ_READ_ONLY, session.pins_max)
    cdef int status = obj_inherit(heir.client, session.client, session.views, session.capacity)
    if status != OBJ_OK:
        raise failure(status, None)
    session.heir = heir
    return 0
