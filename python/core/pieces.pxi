# SPDX-License-Identifier: Apache-2.0
# python/core/pieces.pxi -- copies between whole pages and their pieces in an engine's memory.

cdef struct Piece:
    uint64_t address  # in block 0
    int64_t stride_bytes  # from one block to the next
    uint64_t size_bytes


cdef struct PageCopy:
    char* whole
    const Piece* pieces
    size_t count
    int64_t block


def describe_pieces(list parts not None, size_t size_max):
    """Returns the bytes of an array of Piece, or None unless all parts are small and writable.

    It replaces each part by a view, which keeps its memory in place.
    """
    cdef bytearray table = bytearray(len(parts) * sizeof(Piece))
    cdef Py_buffer buffer
    cdef Py_ssize_t index
    for index in range(len(parts)):
        try:
            parts[index] = contiguous(parts[index])
        except (TypeError, BufferError):
            return None
        locate_bytes(parts[index], &buffer)
        if buffer.readonly or <size_t>buffer.len > size_max:
            return None
        (<Piece*><char*>table)[index] = Piece(<uintptr_t>buffer.buf, 0, buffer.len)
    return bytes(table)


def copy_pieces(list pages not None, bint gathers):
    """Takes for each page its whole buffer, the bytes of an array of Piece, and its block.

    REQUIRES: the pieces of those blocks are valid memory.
    """
    cdef size_t index, number, size, count = len(pages)
    cdef bytearray array = bytearray(count * sizeof(PageCopy))
    cdef PageCopy* copies = <PageCopy*><char*>array
    cdef list views = []
    cdef Py_buffer buffer
    cdef bytes table
    for index in range(count):
        whole, table, block = pages[index]
        views.append(contiguous(whole))
        locate_bytes(views[index], &buffer)
        copies[index] = PageCopy(<char*>buffer.buf, <const Piece*><const char*>table,
                                 len(table) // sizeof(Piece), block)
        size = 0
        for number in range(copies[index].count):
            size += copies[index].pieces[number].size_bytes
        if size != <size_t>buffer.len or (gathers and buffer.readonly):
            raise ValueError(f"a page of {size} bytes does not fit its buffer of {buffer.len}")
    with nogil:
        for index in range(count):
            copy_page(copies[index], gathers)


cdef void copy_page(PageCopy page, bint gathers) noexcept nogil:
    cdef size_t number
    cdef Piece piece
    cdef char* place
    for number in range(page.count):
        piece = page.pieces[number]
        place = <char*><uintptr_t>piece.address + page.block * piece.stride_bytes
        if gathers:
            memcpy(page.whole, place, piece.size_bytes)
        else:
            memcpy(place, page.whole, piece.size_bytes)
        page.whole += piece.size_bytes
