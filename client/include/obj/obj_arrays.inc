! SPDX-License-Identifier: Apache-2.0
! client/include/obj/obj_arrays.inc -- the procedures of obj.F90 for arrays of one type, ELEMENT.

  subroutine TYPED_PUT(store, name, array, options, timeout_ms, stat, errmsg)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    ELEMENT, intent(in), contiguous, target :: array(..)
    type(obj_put_options), intent(in), optional :: options
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(c_ptr) :: address

    address = c_null_ptr
    if (size(array, kind=i64) > 0) address = c_loc(array)
    call finish(store_array(store, name, TYPE_NAME, storage_size(array) / 8, shape(array, i64), &
                            address, options, timeout_ms), 'obj_put ' // name, stat, errmsg)
  end subroutine

  subroutine TYPED_CREATE(store, name, shape, array, draft, options, timeout_ms, stat, errmsg)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    class(*), intent(in) :: shape(:)
    ELEMENT, pointer, intent(inout) :: array(..)
    type(obj_draft), intent(out) :: draft
    type(obj_put_options), intent(in), optional :: options
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    ELEMENT :: sample
    type(outcome) :: ended

    ended = check_shape(extents_of(shape), rank(array))
    if (ended%status == OBJ_OK) then
      ended = store_array(store, name, TYPE_NAME, storage_size(sample) / 8, extents_of(shape), &
                          c_null_ptr, options, timeout_ms, draft)
    end if
    if (ended%status == OBJ_OK) call TYPED_POINT(array, draft%bytes%data, extents_of(shape))
    call finish(ended, 'obj_create ' // name, stat, errmsg)
  end subroutine

  subroutine TYPED_GET(store, name, array, view, shape, flags, timeout_ms, stat, errmsg, version, &
                       ticket)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    ELEMENT, pointer, intent(inout) :: array(..)
    type(obj_view), intent(out) :: view
    class(*), intent(in), optional :: shape(:)
    integer, intent(in), optional :: flags, timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    integer(i64), intent(inout), optional :: version
    type(obj_ticket), intent(in), optional :: ticket
    type(outcome) :: ended

    ended = pin_object(store, name, view, flags, timeout_ms, version, ticket)
    if (ended%status == OBJ_OK) call TYPED_SHOW(array, view, shape, ended)
    call finish(ended, 'obj_get ' // name, stat, errmsg)
  end subroutine

  subroutine TYPED_GET_NEWER(store, name, array, view, version, shape, timeout_ms, stat, errmsg)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    ELEMENT, pointer, intent(inout) :: array(..)
    type(obj_view), intent(out) :: view
    integer(i64), intent(inout) :: version
    class(*), intent(in), optional :: shape(:)
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    integer(i64) :: newer
    type(outcome) :: ended

    view%client = store%handle
    ended = of_call(c_get_newer(store%handle, id_of(name), max(version, 0_i64), &
                                time_limit(timeout_ms), view%bytes, newer))
    if (ended%status == OBJ_OK) call TYPED_SHOW(array, view, shape, ended)
    if (ended%status == OBJ_OK) version = newer
    call finish(ended, 'obj_get_newer ' // name, stat, errmsg)
  end subroutine

  subroutine TYPED_READ(store, name, first, array, timeout_ms, stat, errmsg)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    class(*), intent(in) :: first
    ELEMENT, intent(inout), contiguous, target :: array(..)
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(c_ptr) :: address

    address = c_null_ptr
    if (size(array, kind=i64) > 0) address = c_loc(array)
    call finish(read_elements(store, name, storage_size(array) / 8, first, size(array, kind=i64), &
                              address, timeout_ms), 'obj_read ' // name, stat, errmsg)
  end subroutine

  subroutine TYPED_ALLOC(store, shape, array, buffer, stat, errmsg)
    type(obj_client), intent(in) :: store
    class(*), intent(in) :: shape(:)
    ELEMENT, pointer, intent(inout) :: array(..)
    type(obj_registered_buffer), intent(out) :: buffer
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    ELEMENT :: sample
    type(outcome) :: ended

    buffer%client = store%handle
    ended = check_shape(extents_of(shape), rank(array))
    if (ended%status == OBJ_OK) then
      ended = of_call(c_alloc(store%handle, bytes_of(extents_of(shape), storage_size(sample) / 8), &
                              buffer%memory))
    end if
    if (ended%status == OBJ_OK) call TYPED_POINT(array, buffer%memory, extents_of(shape))
    call finish(ended, 'obj_alloc', stat, errmsg)
  end subroutine

  subroutine TYPED_STREAM_PUT(stream, array, timeout_ms, stat, errmsg)
    type(obj_stream), intent(in) :: stream
    ELEMENT, intent(in), contiguous, target :: array(..)
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(c_ptr) :: address

    address = c_null_ptr
    if (size(array, kind=i64) > 0) address = c_loc(array)
    call finish(store_piece(stream, TYPE_NAME, storage_size(array) / 8, shape(array, i64), &
                            address, timeout_ms), 'obj_stream_put', stat, errmsg)
  end subroutine

  subroutine TYPED_STREAM_CREATE(stream, shape, array, draft, timeout_ms, stat, errmsg)
    type(obj_stream), intent(in) :: stream
    class(*), intent(in) :: shape(:)
    ELEMENT, pointer, intent(inout) :: array(..)
    type(obj_draft), intent(out) :: draft
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    ELEMENT :: sample
    type(outcome) :: ended

    ended = check_shape(extents_of(shape), rank(array))
    if (ended%status == OBJ_OK) then
      ended = store_piece(stream, TYPE_NAME, storage_size(sample) / 8, extents_of(shape), &
                          c_null_ptr, timeout_ms, draft)
    end if
    if (ended%status == OBJ_OK) call TYPED_POINT(array, draft%bytes%data, extents_of(shape))
    call finish(ended, 'obj_stream_create', stat, errmsg)
  end subroutine

  subroutine TYPED_STREAM_GET(stream, rank, array, view, shape, timeout_ms, stat, errmsg)
    type(obj_stream), intent(in) :: stream
    integer, intent(in) :: rank
    ELEMENT, pointer, intent(inout) :: array(..)
    type(obj_view), intent(out) :: view
    class(*), intent(in), optional :: shape(:)
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(outcome) :: ended

    view%client = stream%client
    ended = of_call(c_stream_get(stream%handle, int(rank, c_int32_t), time_limit(timeout_ms), &
                                 view%bytes))
    if (ended%status == OBJ_OK) call TYPED_SHOW(array, view, shape, ended)
    call finish(ended, 'obj_stream_get', stat, errmsg)
  end subroutine

  ! Points the array at the view's data, or releases a view that does not fit it.
  subroutine TYPED_SHOW(array, view, shape, ended)
    ELEMENT, pointer, intent(inout) :: array(..)
    type(obj_view), intent(inout) :: view
    class(*), intent(in), optional :: shape(:)
    type(outcome), intent(out) :: ended
    ELEMENT :: sample
    integer(i64), allocatable :: extents(:)

    ended = fit_array(view, TYPE_NAME, storage_size(sample) / 8, rank(array), extents, shape)
    if (ended%status == OBJ_OK) call TYPED_POINT(array, view%bytes%data, extents)
  end subroutine

  ! REQUIRES: check_shape() has accepted the extents for this array.
  subroutine TYPED_POINT(array, address, extents)
    ELEMENT, pointer, intent(inout) :: array(..)
    type(c_ptr), intent(in) :: address
    integer(i64), intent(in) :: extents(:)

    select rank (array)
    rank (0)
      call c_f_pointer(address, array)
    rank (1)
      call c_f_pointer(address, array, extents(1:1))
    rank (2)
      call c_f_pointer(address, array, extents(1:2))
    rank (3)
      call c_f_pointer(address, array, extents(1:3))
    rank (4)
      call c_f_pointer(address, array, extents(1:4))
    rank (5)
      call c_f_pointer(address, array, extents(1:5))
    rank (6)
      call c_f_pointer(address, array, extents(1:6))
    rank (7)
      call c_f_pointer(address, array, extents(1:7))
    end select
  end subroutine

#undef ELEMENT
#undef TYPE_NAME
#undef TYPED_PUT
#undef TYPED_CREATE
#undef TYPED_GET
#undef TYPED_READ
#undef TYPED_ALLOC
#undef TYPED_GET_NEWER
#undef TYPED_STREAM_PUT
#undef TYPED_STREAM_CREATE
#undef TYPED_STREAM_GET
#undef TYPED_SHOW
#undef TYPED_POINT
