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
    cdef size_t index, number, size, total = 0, piece_count = 0, count = len(pages)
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
        total += size
        piece_count += copies[index].count
    cdef uint32_t flags = copy_flags() if total >= THREADED_BYTES else 0
    cdef bytearray listed = bytearray(piece_count * sizeof(obj_copy_part) if flags else 0)
    cdef obj_copy_part* parts = <obj_copy_part*><char*>listed
    with nogil:
        number = 0
        for index in range(count):
            copy_page(copies[index], gathers, parts + number if flags else NULL)
            number += copies[index].count
        if flags:
            obj_copy(parts, piece_count, flags)


cdef void copy_page(PageCopy page, bint gathers, obj_copy_part* later) noexcept nogil:
    """Only lists the copies in `later`, unless that is NULL."""
    cdef size_t number
    cdef Piece piece
    cdef char* place
    cdef obj_copy_part part
    for number in range(page.count):
        piece = page.pieces[number]
        place = <char*><uintptr_t>piece.address + page.block * piece.stride_bytes
        if gathers:
            part = copy_part(page.whole, place, piece.size_bytes)
        else:
            part = copy_part(place, page.whole, piece.size_bytes)
        if later == NULL:
            memcpy(part.destination, part.source, part.size_bytes)
        else:
            later[number] = part
        page.whole += piece.size_bytes
