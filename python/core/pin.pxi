# SPDX-License-Identifier: Apache-2.0
# python/core/pin.pxi -- the owner of one view, and the list of all of them.

# All pins of the process, for fork(). The links are not references.
cdef PyObject* newest_pin = NULL
cdef list recorded_pins = None


@cython.final
@cython.no_gc
cdef class Pin:
    """Exports the bytes of a sealed object, and pins the object while it exists.

    The pin ends with this object and not with its last export: numpy.ndarray(buffer=...) releases
    the export at once and keeps only a reference.
    """

    cdef Session session
    cdef obj_view held
    cdef obj_id value
    cdef PyObject* newer
    cdef PyObject* older
    cdef object attached

    def __dealloc__(self):
        global newest_pin
        if self.session is None:
            return
        if self.older != NULL:
            (<Pin>self.older).newer = self.newer
        if self.newer != NULL:
            (<Pin>self.newer).older = self.older
        else:
            newest_pin = self.older
        self.session.pin_count -= 1
        obj_release(self.session.client, &self.held)  # does nothing in a forked child

    def __getbuffer__(self, Py_buffer* buffer, int flags):
        PyBuffer_FillInfo(buffer, self, <void*>self.held.data, self.held.data_bytes, True, flags)

    @property
    def id(self):
        return wrap_id(&self.value)

    @property
    def socket(self):
        return None if self.session is None else self.session.path

    @property
    def placement(self):
        """Equal for two pins of one daemon only if they pin the same memory.

        It is libobj's pin word, which holds the object's slot and generation.
        """
        return self.held.private_[0]

    def metadata(self, uint64_t size_max):
        """Returns a copy of the first bytes of the metadata."""
        return PyBytes_FromStringAndSize(<const char*>self.held.metadata,
                                         min(size_max, self.held.metadata_bytes))

    def view(self):
        return PyMemoryView_FromObject(self)

    def attach(self, value):
        """Keeps `value` alive as long as this pin."""
        self.attached = (self.attached, value)


cdef Pin adopt_view(Session session, const obj_id* value, obj_view* view):
    """Moves `view` into a new Pin."""
    global newest_pin
    cdef Pin pin = Pin.__new__(Pin)
    pin.session = session
    pin.value = value[0]
    pin.held = view[0]
    memset(view, 0, sizeof(obj_view))
    session.pin_count += 1
    pin.older = newest_pin
    if newest_pin != NULL:
        (<Pin>newest_pin).newer = <PyObject*>pin
    newest_pin = <PyObject*>pin
    if recorded_pins is not None:
        recorded_pins.append(pin)
    return pin


def record_pins():
    """Starts a list of all pins, to which new ones are appended until take_recorded_pins()."""
    global recorded_pins
    recorded_pins = []
    cdef PyObject* pin = newest_pin
    while pin != NULL:
        recorded_pins.append(<object>pin)
        pin = (<Pin>pin).older


def take_recorded_pins():
    global recorded_pins
    pins, recorded_pins = recorded_pins, None
    return pins or []
