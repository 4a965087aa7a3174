# SPDX-License-Identifier: Apache-2.0
# python/core/_core.pyx -- the compiled part of the package objd; python/objd/_core.pyi types it.
# cython: language_level=3, auto_pickle=False
"""The calls into libobj, and the objects that own its memory.

Reference counts decide every lifetime. A Pin, a Reservation and each running call refer to their
Session, and obj_close() runs when the last reference goes. The GIL guards all fields.
"""
cimport cython
from cpython.buffer cimport (PyBUF_FULL_RO, PyBuffer_FillInfo, PyBuffer_IsContiguous,
                             PyBuffer_Release, PyObject_GetBuffer)
from cpython.bytes cimport PyBytes_FromStringAndSize
from cpython.exc cimport PyErr_CheckSignals, PyErr_Clear
from cpython.mem cimport PyMem_Free, PyMem_Realloc
from cpython.number cimport PyNumber_Index
from cpython.pycapsule cimport PyCapsule_GetPointer, PyCapsule_IsValid
from cpython.ref cimport Py_INCREF, PyObject
from libc.errno cimport errno
from libc.math cimport ceil, isnan
from libc.stdint cimport INT32_MAX, int32_t, int64_t, uint8_t, uint32_t, uint64_t, uintptr_t
from libc.stdlib cimport free, getenv
from libc.string cimport memcmp, memcpy, memset, strerror, strlen
from posix.stdlib cimport posix_memalign

from libobj cimport *

import _thread
import os
import sys
import time
import weakref

from objd import _errors, _garbage

cdef extern from "Python.h":
    const char* PyUnicode_AsUTF8AndSize(object, Py_ssize_t*)
    object PyType_GenericAlloc(type, Py_ssize_t)
    object PyByteArray_FromStringAndSize(const char*, Py_ssize_t)
    int PyObject_GenericSetAttr(object, object, object) except -1
    object PyMemoryView_FromObject(object)
    void* PyMem_Calloc(size_t, size_t)
    Py_ssize_t Py_REFCNT(PyObject*)
    void* PyEval_SaveThread()
    void PyEval_RestoreThread(void*) nogil

version = obj_version().decode()

include "arguments.pxi"
include "tickets.pxi"
include "put_options.pxi"
include "session.pxi"
include "sharing.pxi"
include "scopes.pxi"
include "exports.pxi"
include "memory.pxi"
include "copies.pxi"
include "remains.pxi"
include "pin.pxi"
include "forks.pxi"
include "reservation.pxi"
include "client.pxi"
include "calls.pxi"
include "listing.pxi"
include "reports.pxi"
include "ranges.pxi"
include "registered.pxi"
include "pieces.pxi"
include "newer.pxi"
include "streams.pxi"
include "files.pxi"
