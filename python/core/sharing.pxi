# SPDX-License-Identifier: Apache-2.0
# python/core/sharing.pxi -- the sessions that the stores of a process share.

# The keys of these are results of place_of().
cdef dict shared_sessions = {}  # weak references: a session ends with its last store and value
cdef dict kept_sessions = {}  # those of unpickled stores, which stay open between two tasks
cdef dict openings = {}  # a lock that is held while a thread opens the session


cdef tuple place_of(bytes path, uint32_t flags):
    """objd takes a session's user from its start, and a path may come to lead to another daemon."""
    try:
        inode = None if path is None else os.stat(path).st_ino
    except OSError:
        inode = None  # obj_open() names the cause
    return path, flags, os.geteuid(), inode


cdef Session shared_session(bytes path, uint32_t flags, Session full, bint keeps):
    """Returns the process's session with this daemon, or a new one if that is `full` or dead."""
    cdef tuple place = place_of(path, flags)
    opening = openings.get(place)
    if opening is not None:
        with opening:  # or many threads that begin together would each open one
            pass
    cdef Session session = usable_session(place, full)
    if session is None:
        session = open_shared(place, full)
    if keeps:
        kept_sessions[place] = session
    return session


cdef Session usable_session(tuple place, Session full):
    cdef Session session = session_of(shared_sessions.get(place))
    return session if session is not None and session is not full and session.has_daemon() else None


cdef Session open_shared(tuple place, Session full):
    cdef Session fresh, first
    opening = _thread.RLock()  # a finalizer may connect in this very thread
    with opening:
        openings[place] = opening
        try:
            forget_ended_daemons()
            fresh = Session(place[0], place[1])
            first = usable_session(place, full)  # another thread may have been first
            if first is not None:
                return first
            shared_sessions[place] = weakref.ref(fresh)
            kept_sessions.pop(place, None)
            return fresh
        finally:
            openings.pop(place, None)


def forget_ended_daemons():
    """Drops their kept sessions, each of which holds a whole arena in memory."""
    cdef Session session
    for place, reference in shared_sessions.copy().items():
        session = session_of(reference)
        if shared_sessions.get(place) is reference and (session is None or not session.has_daemon()):
            del shared_sessions[place]
            kept_sessions.pop(place, None)


cdef int forget_parents_sessions() except -1:
    shared_sessions.clear()
    kept_sessions.clear()
    openings.clear()
    return 0
