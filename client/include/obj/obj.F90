! SPDX-License-Identifier: Apache-2.0
! client/include/obj/obj.F90 -- libobj for Fortran 2018: puts and gets arrays in place.
!
! Compile this file with your program, since a module file fits only the compiler that made it.
! docs/reference/fortran.md describes the calls. The procedures that take arrays are in
! obj_arrays.inc, which this file includes once for each type.
module obj
  use, intrinsic :: iso_c_binding
  use, intrinsic :: iso_fortran_env, only: error_unit
  implicit none
  private

  public :: obj_open, obj_close, obj_put, obj_create, obj_seal, obj_abort, obj_get, obj_release
  public :: obj_read, obj_contains, obj_version_of, obj_delete, obj_outcome_unknown
  public :: obj_alloc, obj_free, obj_register, obj_unregister, obj_get_newer, obj_ticket_ahead
  public :: obj_stream_open_writer, obj_stream_put, obj_stream_create, obj_stream_end
  public :: obj_stream_open_reader, obj_stream_next, obj_stream_get, obj_step_name, obj_stream_close

  ! As in obj.h.
  integer, parameter, public :: OBJ_OK = 0, OBJ_ENOTFOUND = -1, OBJ_ETIMEOUT = -2, &
    OBJ_ENOMEM = -3, OBJ_EDISCONNECTED = -4, OBJ_EINVAL = -5, OBJ_ESYSTEM = -6, OBJ_EEXISTS = -7, &
    OBJ_EREADONLY = -8, OBJ_EFORKED = -9, OBJ_ELIMIT = -10, OBJ_EREFUSED = -11, &
    OBJ_ETOOLARGE = -12, OBJ_ECANCELLED = -13, OBJ_ENOTOWNER = -14, OBJ_EUNAVAILABLE = -15, &
    OBJ_EDAMAGED = -16, OBJ_ELOST = -17, OBJ_ERANGE = -18, OBJ_EEND = -19, &
    OBJ_EISFOLDER = -20, OBJ_ENOTFOLDER = -21, OBJ_EBUSY = -22
  integer, parameter, public :: OBJ_PUT_KEEP = 1, OBJ_PUT_CACHE = 2, OBJ_PUT_EXCLUSIVE = 4, &
    OBJ_PUT_DURABLE = 8, OBJ_PUT_REPLACE = 16, OBJ_PUT_VISIBLE = 32, OBJ_PUT_IF_VERSION = 64, &
    OBJ_PUT_MISS_FAST = 128, OBJ_PUT_NOT_DURABLE = 256, OBJ_PUT_KEEP_TTL = 512
  integer, parameter, public :: OBJ_GET_IF_EXISTS = 1, OBJ_GET_EXPECTED = 4
  integer, parameter, public :: OBJ_FOREVER = -1

  integer, parameter :: default_timeout_ms = 60000, default_put_timeout_ms = 30000
  integer, parameter :: rank_max = 7
  integer, parameter :: i64 = c_int64_t

  ! An array's metadata is this text, its type, and its extents: "fortran-array real64 100 200".
  character(*), parameter :: array_mark = 'fortran-array '

  ! struct obj_view, and struct obj_buffer.
  type, bind(c) :: c_bytes
    type(c_ptr) :: data = c_null_ptr
    type(c_ptr) :: metadata = c_null_ptr
    integer(i64) :: data_bytes = 0
    integer(i64) :: metadata_bytes = 0
    integer(i64) :: private_words(2) = 0
  end type

  type, bind(c) :: c_id
    integer(c_int8_t) :: bytes(16)
  end type

  type, bind(c) :: c_put_options
    integer(c_int32_t) :: struct_bytes = 0
    integer(c_int32_t) :: flags = 0
    integer(c_int32_t) :: replicas = 0
    integer(c_int32_t) :: reserved = 0
    integer(i64) :: ttl_ms = 0
    type(c_ptr) :: name = c_null_ptr
    type(c_ptr) :: scope = c_null_ptr
    integer(i64) :: if_version = 0
  end type

  type, bind(c) :: c_presence
    integer(c_int32_t) :: status = 0
    integer(c_int32_t) :: place = 0
    integer(i64) :: data_bytes = 0
    integer(i64) :: metadata_bytes = 0
  end type

  type, bind(c) :: c_range
    type(c_id) :: id
    integer(i64) :: offset
    integer(i64) :: size_bytes
    type(c_ptr) :: buffer
    integer(i64) :: object_bytes = 0
    integer(c_int32_t) :: status = 0
    integer(c_int32_t) :: reserved = 0
  end type

  type, bind(c) :: c_stream_options
    integer(c_int32_t) :: struct_bytes = 0
    integer(c_int32_t) :: rank = 0
    integer(c_int32_t) :: ranks = 1
    integer(c_int32_t) :: depth = 4
    integer(c_int32_t) :: readers = 1
    integer(c_int32_t) :: reserved = 0
    type(c_funptr) :: is_cancelled = c_null_funptr
    type(c_ptr) :: context = c_null_ptr
    integer(c_int32_t) :: restart_wait_ms = 0
    integer(c_int32_t) :: reserved_2 = 0
  end type

  ! A session with this node's objd. The handle is for calls of obj.h through iso_c_binding.
  type, public :: obj_client
    type(c_ptr) :: handle = c_null_ptr
  end type

  ! The pin of an array that obj_get has returned.
  type, public :: obj_view
    private
    type(c_ptr) :: client = c_null_ptr
    type(c_bytes) :: bytes
  end type

  ! An array that obj_create has returned, and that nobody else sees yet.
  type, public :: obj_draft
    private
    type(c_ptr) :: client = c_null_ptr
    type(c_bytes) :: bytes
    type(c_ptr) :: stream = c_null_ptr  ! set if it is a piece of that stream
  end type

  ! struct obj_ticket. Send it as 32 bytes.
  type, bind(c), public :: obj_ticket
    integer(c_int8_t) :: bytes(32) = 0
  end type

  ! One rank of a stream's writer, or a reader. The handle is for calls of obj.h.
  type, public :: obj_stream
    type(c_ptr) :: handle = c_null_ptr
    type(c_ptr), private :: client = c_null_ptr
  end type

  ! struct obj_step.
  type, bind(c), public :: obj_step
    integer(i64) :: number = 0
    integer(c_int32_t) :: ranks = 0
    integer(c_int32_t), private :: reserved = 0
    character(kind=c_char), private :: prefix(256) = c_null_char
  end type

  ! Memory that remote ranges reach without a copy.
  type, public :: obj_registered_buffer
    private
    type(c_ptr) :: client = c_null_ptr
    type(c_ptr) :: memory = c_null_ptr
  end type

  ! See struct obj_put_options.
  type, public :: obj_put_options
    integer :: flags = 0
    integer :: replicas = 0             ! 0: one, or what a replace inherits
    integer(i64) :: ttl_ms = 0
    character(:), allocatable :: scope  ! not allocated: inherited or $OBJD_SCOPE; blank: none
    integer(i64) :: if_version = 0      ! with OBJ_PUT_IF_VERSION
  end type

  ! How a call has ended, until finish() tells the caller.
  type :: outcome
    integer :: status = OBJ_OK
    character(:), allocatable :: message
  end type

  interface obj_put
    module procedure put_int8, put_int32, put_int64, put_real32, put_real64, put_complex32, &
      put_complex64
  end interface
  interface obj_create
    module procedure create_int8, create_int32, create_int64, create_real32, create_real64, &
      create_complex32, create_complex64
  end interface
  interface obj_get
    module procedure get_int8, get_int32, get_int64, get_real32, get_real64, get_complex32, &
      get_complex64
  end interface
  interface obj_alloc
    module procedure alloc_int8, alloc_int32, alloc_int64, alloc_real32, alloc_real64, &
      alloc_complex32, alloc_complex64
  end interface
  interface obj_read
    module procedure read_int8, read_int32, read_int64, read_real32, read_real64, read_complex32, &
      read_complex64
  end interface
  interface obj_get_newer
    module procedure get_newer_int8, get_newer_int32, get_newer_int64, get_newer_real32, &
      get_newer_real64, get_newer_complex32, get_newer_complex64
  end interface
  interface obj_stream_put
    module procedure stream_put_int8, stream_put_int32, stream_put_int64, stream_put_real32, &
      stream_put_real64, stream_put_complex32, stream_put_complex64
  end interface
  interface obj_stream_create
    module procedure stream_create_int8, stream_create_int32, stream_create_int64, &
      stream_create_real32, stream_create_real64, stream_create_complex32, stream_create_complex64
  end interface
  interface obj_stream_get
    module procedure stream_get_int8, stream_get_int32, stream_get_int64, stream_get_real32, &
      stream_get_real64, stream_get_complex32, stream_get_complex64
  end interface

  interface
    integer(c_size_t) function c_strlen(text) bind(c, name='strlen')
      import
      type(c_ptr), value :: text
    end function
    type(c_ptr) function c_last_error() bind(c, name='obj_last_error')
      import
    end function
    integer(c_int) function c_outcome_unknown() bind(c, name='obj_outcome_unknown')
      import
    end function
    subroutine c_id_from_name(name, id) bind(c, name='obj_id_from_name')
      import
      character(kind=c_char), intent(in) :: name(*)
      type(c_id), intent(out) :: id
    end subroutine
    integer(c_int) function c_open(socket, options, client) bind(c, name='obj_open')
      import
      type(c_ptr), value :: socket, options
      type(c_ptr), intent(inout) :: client
    end function
    subroutine c_close(client) bind(c, name='obj_close')
      import
      type(c_ptr), value :: client
    end subroutine
    integer(c_int) function c_put_with(client, id, data, data_bytes, metadata, metadata_bytes, &
                                       timeout_ms, options) bind(c, name='obj_put_with')
      import
      type(c_ptr), value :: client, id, data
      integer(i64), value :: data_bytes, metadata_bytes
      character(kind=c_char), intent(in) :: metadata(*)
      integer(c_int32_t), value :: timeout_ms
      type(c_put_options), intent(in) :: options
    end function
    integer(c_int) function c_create_with(client, id, data_bytes, metadata_bytes, timeout_ms, &
                                          options, buffer) bind(c, name='obj_create_with')
      import
      type(c_ptr), value :: client, id
      integer(i64), value :: data_bytes, metadata_bytes
      integer(c_int32_t), value :: timeout_ms
      type(c_put_options), intent(in) :: options
      type(c_bytes), intent(inout) :: buffer
    end function
    integer(c_int) function c_seal(client, buffer) bind(c, name='obj_seal')
      import
      type(c_ptr), value :: client
      type(c_bytes), intent(inout) :: buffer
    end function
    integer(c_int) function c_abort(client, buffer) bind(c, name='obj_abort')
      import
      type(c_ptr), value :: client
      type(c_bytes), intent(inout) :: buffer
    end function
    integer(c_int) function c_get_with(client, id, timeout_ms, flags, view) &
        bind(c, name='obj_get_with')
      import
      type(c_ptr), value :: client
      type(c_id), intent(in) :: id
      integer(c_int32_t), value :: timeout_ms, flags
      type(c_bytes), intent(inout) :: view
    end function
    integer(c_int) function c_ticket_ahead(client, id, beside, ticket) &
        bind(c, name='obj_ticket_ahead')
      import
      type(c_ptr), value :: client
      type(c_id), intent(in) :: id
      type(obj_ticket), intent(in), optional :: beside
      type(obj_ticket), intent(inout) :: ticket
    end function
    integer(c_int) function c_get_by_ticket(client, ticket, timeout_ms, flags, view) &
        bind(c, name='obj_get_by_ticket')
      import
      type(c_ptr), value :: client
      type(obj_ticket), intent(in) :: ticket
      integer(c_int32_t), value :: timeout_ms, flags
      type(c_bytes), intent(inout) :: view
    end function
    integer(c_int) function c_get_versioned(client, id, timeout_ms, flags, view, version) &
        bind(c, name='obj_get_versioned')
      import
      type(c_ptr), value :: client
      type(c_id), intent(in) :: id
      integer(c_int32_t), value :: timeout_ms, flags
      type(c_bytes), intent(inout) :: view
      integer(i64), intent(inout) :: version
    end function
    integer(c_int) function c_get_newer(client, id, after, timeout_ms, view, version) &
        bind(c, name='obj_get_newer')
      import
      type(c_ptr), value :: client
      type(c_id), intent(in) :: id
      integer(i64), value :: after
      integer(c_int32_t), value :: timeout_ms
      type(c_bytes), intent(inout) :: view
      integer(i64), intent(out) :: version
    end function
    integer(c_int) function c_release(client, view) bind(c, name='obj_release')
      import
      type(c_ptr), value :: client
      type(c_bytes), intent(inout) :: view
    end function
    integer(c_int) function c_read_ranges(client, ranges, count, timeout_ms, options) &
        bind(c, name='obj_read_ranges')
      import
      type(c_ptr), value :: client, options
      type(c_range), intent(inout) :: ranges
      integer(c_size_t), value :: count
      integer(c_int32_t), value :: timeout_ms
    end function
    integer(c_int) function c_lookup_versions(client, ids, count, timeout_ms, found, versions) &
        bind(c, name='obj_lookup_versions')
      import
      type(c_ptr), value :: client
      type(c_id), intent(in) :: ids
      integer(c_size_t), value :: count
      integer(c_int32_t), value :: timeout_ms
      type(c_presence), intent(inout) :: found
      integer(i64), intent(inout) :: versions
    end function
    integer(c_int) function c_alloc(client, size_bytes, memory) bind(c, name='obj_alloc')
      import
      type(c_ptr), value :: client
      integer(i64), value :: size_bytes
      type(c_ptr), intent(inout) :: memory
    end function
    integer(c_int) function c_register(client, memory, size_bytes, fd, offset) &
        bind(c, name='obj_register')
      import
      type(c_ptr), value :: client, memory
      integer(i64), value :: size_bytes, offset
      integer(c_int), value :: fd
    end function
    integer(c_int) function c_free(client, memory) bind(c, name='obj_free')
      import
      type(c_ptr), value :: client, memory
    end function
    integer(c_int) function c_unregister(client, memory) bind(c, name='obj_unregister')
      import
      type(c_ptr), value :: client, memory
    end function
    integer(c_int) function c_contains(client, id, found) bind(c, name='obj_contains')
      import
      type(c_ptr), value :: client
      type(c_id), intent(in) :: id
      integer(c_int), intent(inout) :: found
    end function
    integer(c_int) function c_delete(client, id) bind(c, name='obj_delete')
      import
      type(c_ptr), value :: client
      type(c_id), intent(in) :: id
    end function
    integer(c_int) function c_stream_open_writer(client, name, options, timeout_ms, stream) &
        bind(c, name='obj_stream_open_writer')
      import
      type(c_ptr), value :: client
      character(kind=c_char), intent(in) :: name(*)
      type(c_stream_options), intent(in) :: options
      integer(c_int32_t), value :: timeout_ms
      type(c_ptr), intent(inout) :: stream
    end function
    integer(c_int) function c_stream_open_reader(client, name, options, timeout_ms, stream) &
        bind(c, name='obj_stream_open_reader')
      import
      type(c_ptr), value :: client, options
      character(kind=c_char), intent(in) :: name(*)
      integer(c_int32_t), value :: timeout_ms
      type(c_ptr), intent(inout) :: stream
    end function
    integer(c_int) function c_stream_put(stream, data, data_bytes, metadata, metadata_bytes, &
                                         timeout_ms) bind(c, name='obj_stream_put')
      import
      type(c_ptr), value :: stream, data
      integer(i64), value :: data_bytes, metadata_bytes
      character(kind=c_char), intent(in) :: metadata(*)
      integer(c_int32_t), value :: timeout_ms
    end function
    integer(c_int) function c_stream_create(stream, data_bytes, metadata_bytes, timeout_ms, &
                                            buffer) bind(c, name='obj_stream_create')
      import
      type(c_ptr), value :: stream
      integer(i64), value :: data_bytes, metadata_bytes
      integer(c_int32_t), value :: timeout_ms
      type(c_bytes), intent(inout) :: buffer
    end function
    integer(c_int) function c_stream_seal(stream, buffer) bind(c, name='obj_stream_seal')
      import
      type(c_ptr), value :: stream
      type(c_bytes), intent(inout) :: buffer
    end function
    integer(c_int) function c_stream_end(stream, timeout_ms) bind(c, name='obj_stream_end')
      import
      type(c_ptr), value :: stream
      integer(c_int32_t), value :: timeout_ms
    end function
    integer(c_int) function c_stream_next(stream, timeout_ms, step) bind(c, name='obj_stream_next')
      import
      type(c_ptr), value :: stream
      integer(c_int32_t), value :: timeout_ms
      type(obj_step), intent(inout) :: step
    end function
    integer(c_int) function c_stream_get(stream, rank, timeout_ms, view) &
        bind(c, name='obj_stream_get')
      import
      type(c_ptr), value :: stream
      integer(c_int32_t), value :: rank, timeout_ms
      type(c_bytes), intent(inout) :: view
    end function
    subroutine c_stream_close(stream) bind(c, name='obj_stream_close')
      import
      type(c_ptr), value :: stream
    end subroutine
  end interface

contains

  subroutine obj_open(store, socket, stat, errmsg)
    type(obj_client), intent(out) :: store
    character(*), intent(in), optional :: socket
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    character(kind=c_char), allocatable, target :: path(:)
    type(c_ptr) :: address

    address = c_null_ptr
    if (present(socket)) then
      path = c_text(socket)
      address = c_loc(path)
    end if
    call finish(of_call(c_open(address, c_null_ptr, store%handle)), 'obj_open', stat, errmsg)
  end subroutine

  subroutine obj_close(store)
    type(obj_client), intent(inout) :: store

    call c_close(store%handle)
    store%handle = c_null_ptr
  end subroutine

  subroutine obj_seal(draft, stat, errmsg)
    type(obj_draft), intent(inout) :: draft
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg

    if (c_associated(draft%stream)) then
      call finish(of_call(c_stream_seal(draft%stream, draft%bytes)), 'obj_seal', stat, errmsg)
    else
      call finish(of_call(c_seal(draft%client, draft%bytes)), 'obj_seal', stat, errmsg)
    end if
  end subroutine

  subroutine obj_abort(draft, stat, errmsg)
    type(obj_draft), intent(inout) :: draft
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg

    call finish(of_call(c_abort(draft%client, draft%bytes)), 'obj_abort', stat, errmsg)
  end subroutine

  subroutine obj_release(view, stat, errmsg)
    type(obj_view), intent(inout) :: view
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg

    call finish(of_call(c_release(view%client, view%bytes)), 'obj_release', stat, errmsg)
  end subroutine

  ! The memory comes from mmap(), so the caller has its C address.
  subroutine obj_register(store, memory, size_bytes, fd, offset, buffer, stat, errmsg)
    type(obj_client), intent(in) :: store
    type(c_ptr), intent(in) :: memory
    integer(i64), intent(in) :: size_bytes, offset
    integer(c_int), intent(in) :: fd
    type(obj_registered_buffer), intent(out) :: buffer
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(outcome) :: ended

    ended = of_call(c_register(store%handle, memory, size_bytes, fd, offset))
    if (ended%status == OBJ_OK) buffer = obj_registered_buffer(store%handle, memory)
    call finish(ended, 'obj_register', stat, errmsg)
  end subroutine

  subroutine obj_free(buffer, stat, errmsg)
    type(obj_registered_buffer), intent(inout) :: buffer
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(outcome) :: ended

    ended = of_call(c_free(buffer%client, buffer%memory))
    if (ended%status /= OBJ_EINVAL) buffer%memory = c_null_ptr
    call finish(ended, 'obj_free', stat, errmsg)
  end subroutine

  subroutine obj_unregister(buffer, stat, errmsg)
    type(obj_registered_buffer), intent(inout) :: buffer
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(outcome) :: ended

    ended = of_call(c_unregister(buffer%client, buffer%memory))
    if (ended%status /= OBJ_EINVAL) buffer%memory = c_null_ptr
    call finish(ended, 'obj_unregister', stat, errmsg)
  end subroutine

  logical function obj_contains(store, name, stat, errmsg)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    integer(c_int) :: found

    found = 0
    call finish(of_call(c_contains(store%handle, id_of(name), found)), 'obj_contains ' // name, &
                stat, errmsg)
    obj_contains = found /= 0
  end function

  type(obj_ticket) function obj_ticket_ahead(store, name, stat, errmsg) result(ticket)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg

    call finish(of_call(c_ticket_ahead(store%handle, id_of(name), ticket=ticket)), &
                'obj_ticket_ahead ' // name, stat, errmsg)
  end function

  ! 0: no node has the object. A lost object is the error OBJ_ELOST.
  integer(i64) function obj_version_of(store, name, timeout_ms, stat, errmsg) result(version)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(c_presence) :: found
    type(outcome) :: ended
    integer(c_int) :: status

    version = 0
    status = c_lookup_versions(store%handle, id_of(name), 1_c_size_t, time_limit(timeout_ms), &
                               found, version)
    ended = of_call(status)
    if (found%status == OBJ_ELOST) then
      ended = outcome(OBJ_ELOST, 'the object was lost: put it again, or delete it')
    end if
    call finish(ended, 'obj_version_of ' // name, stat, errmsg)
  end function

  subroutine obj_delete(store, name, stat, errmsg)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg

    call finish(of_call(c_delete(store%handle, id_of(name))), 'obj_delete ' // name, stat, errmsg)
  end subroutine

  subroutine obj_stream_open_writer(store, name, stream, rank, ranks, depth, readers, timeout_ms, &
                                    stat, errmsg, restart_wait_ms)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    type(obj_stream), intent(out) :: stream
    integer, intent(in), optional :: rank, ranks, depth, readers, timeout_ms, restart_wait_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    type(c_stream_options) :: raw
    integer(c_int) :: status

    raw%struct_bytes = int(c_sizeof(raw), c_int32_t)
    if (present(rank)) raw%rank = int(rank, c_int32_t)
    if (present(ranks)) raw%ranks = int(ranks, c_int32_t)
    if (present(depth)) raw%depth = int(max(depth, 0), c_int32_t)  ! unsigned, -1 would be valid
    if (present(readers)) raw%readers = int(readers, c_int32_t)
    if (present(restart_wait_ms)) raw%restart_wait_ms = int(restart_wait_ms, c_int32_t)
    stream%client = store%handle
    status = c_stream_open_writer(store%handle, c_text(name), raw, time_limit(timeout_ms), &
                                  stream%handle)
    call finish(of_call(status), 'obj_stream_open_writer', stat, errmsg)
  end subroutine

  subroutine obj_stream_open_reader(store, name, stream, timeout_ms, stat, errmsg)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    type(obj_stream), intent(out) :: stream
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    integer(c_int) :: status

    stream%client = store%handle
    status = c_stream_open_reader(store%handle, c_text(name), c_null_ptr, time_limit(timeout_ms), &
                                  stream%handle)
    call finish(of_call(status), 'obj_stream_open_reader', stat, errmsg)
  end subroutine

  subroutine obj_stream_end(stream, timeout_ms, stat, errmsg)
    type(obj_stream), intent(in) :: stream
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg

    call finish(of_call(c_stream_end(stream%handle, time_limit(timeout_ms))), 'obj_stream_end', &
                stat, errmsg)
  end subroutine

  ! Whether there is a step. The end of the stream, OBJ_EEND, does not stop the program.
  logical function obj_stream_next(stream, step, timeout_ms, stat, errmsg) result(has_step)
    type(obj_stream), intent(in) :: stream
    type(obj_step), intent(inout) :: step
    integer, intent(in), optional :: timeout_ms
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    integer(c_int) :: status

    status = c_stream_next(stream%handle, time_limit(timeout_ms), step)
    has_step = status == OBJ_OK
    if (status == OBJ_EEND .and. .not. present(stat)) return
    call finish(of_call(status), 'obj_stream_next', stat, errmsg)
  end function

  ! The name of a piece, for obj_get or obj_read on any node.
  function obj_step_name(step, rank, stat, errmsg) result(name)
    type(obj_step), intent(in) :: step
    integer, intent(in) :: rank
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg
    character(:), allocatable :: name
    character(size(step%prefix)) :: prefix
    type(outcome) :: ended

    prefix = transfer(step%prefix, prefix)
    name = prefix(:index(prefix, c_null_char) - 1) // trim(adjustl(text_of([int(rank, i64)])))
    if (rank < 0 .or. rank >= step%ranks) then
      ended = refusal('the step has no rank' // text_of([int(rank, i64)]) // '; ranks count from 0')
    end if
    call finish(ended, 'obj_step_name', stat, errmsg)
  end function

  subroutine obj_stream_close(stream)
    type(obj_stream), intent(inout) :: stream

    call c_stream_close(stream%handle)
    stream%handle = c_null_ptr
  end subroutine

  ! Whether this thread's last call, which ended with `stat`, has failed but may take effect.
  logical function obj_outcome_unknown(stat)
    integer, intent(in) :: stat

    ! This module refuses bad arguments without a call of libobj.
    obj_outcome_unknown = .false.
    if (stat /= OBJ_OK .and. stat /= OBJ_EINVAL) obj_outcome_unknown = c_outcome_unknown() /= 0
  end function

#define ELEMENT integer(c_int8_t)
#define TYPE_NAME 'int8'
#define TYPED_PUT put_int8
#define TYPED_CREATE create_int8
#define TYPED_GET get_int8
#define TYPED_READ read_int8
#define TYPED_ALLOC alloc_int8
#define TYPED_GET_NEWER get_newer_int8
#define TYPED_STREAM_PUT stream_put_int8
#define TYPED_STREAM_CREATE stream_create_int8
#define TYPED_STREAM_GET stream_get_int8
#define TYPED_SHOW show_int8
#define TYPED_POINT point_int8
#include "obj_arrays.inc"

#define ELEMENT integer(c_int32_t)
#define TYPE_NAME 'int32'
#define TYPED_PUT put_int32
#define TYPED_CREATE create_int32
#define TYPED_GET get_int32
#define TYPED_READ read_int32
#define TYPED_ALLOC alloc_int32
#define TYPED_GET_NEWER get_newer_int32
#define TYPED_STREAM_PUT stream_put_int32
#define TYPED_STREAM_CREATE stream_create_int32
#define TYPED_STREAM_GET stream_get_int32
#define TYPED_SHOW show_int32
#define TYPED_POINT point_int32
#include "obj_arrays.inc"

#define ELEMENT integer(c_int64_t)
#define TYPE_NAME 'int64'
#define TYPED_PUT put_int64
#define TYPED_CREATE create_int64
#define TYPED_GET get_int64
#define TYPED_READ read_int64
#define TYPED_ALLOC alloc_int64
#define TYPED_GET_NEWER get_newer_int64
#define TYPED_STREAM_PUT stream_put_int64
#define TYPED_STREAM_CREATE stream_create_int64
#define TYPED_STREAM_GET stream_get_int64
#define TYPED_SHOW show_int64
#define TYPED_POINT point_int64
#include "obj_arrays.inc"

#define ELEMENT real(c_float)
#define TYPE_NAME 'real32'
#define TYPED_PUT put_real32
#define TYPED_CREATE create_real32
#define TYPED_GET get_real32
#define TYPED_READ read_real32
#define TYPED_ALLOC alloc_real32
#define TYPED_GET_NEWER get_newer_real32
#define TYPED_STREAM_PUT stream_put_real32
#define TYPED_STREAM_CREATE stream_create_real32
#define TYPED_STREAM_GET stream_get_real32
#define TYPED_SHOW show_real32
#define TYPED_POINT point_real32
#include "obj_arrays.inc"

#define ELEMENT real(c_double)
#define TYPE_NAME 'real64'
#define TYPED_PUT put_real64
#define TYPED_CREATE create_real64
#define TYPED_GET get_real64
#define TYPED_READ read_real64
#define TYPED_ALLOC alloc_real64
#define TYPED_GET_NEWER get_newer_real64
#define TYPED_STREAM_PUT stream_put_real64
#define TYPED_STREAM_CREATE stream_create_real64
#define TYPED_STREAM_GET stream_get_real64
#define TYPED_SHOW show_real64
#define TYPED_POINT point_real64
#include "obj_arrays.inc"

#define ELEMENT complex(c_float_complex)
#define TYPE_NAME 'complex32'
#define TYPED_PUT put_complex32
#define TYPED_CREATE create_complex32
#define TYPED_GET get_complex32
#define TYPED_READ read_complex32
#define TYPED_ALLOC alloc_complex32
#define TYPED_GET_NEWER get_newer_complex32
#define TYPED_STREAM_PUT stream_put_complex32
#define TYPED_STREAM_CREATE stream_create_complex32
#define TYPED_STREAM_GET stream_get_complex32
#define TYPED_SHOW show_complex32
#define TYPED_POINT point_complex32
#include "obj_arrays.inc"

#define ELEMENT complex(c_double_complex)
#define TYPE_NAME 'complex64'
#define TYPED_PUT put_complex64
#define TYPED_CREATE create_complex64
#define TYPED_GET get_complex64
#define TYPED_READ read_complex64
#define TYPED_ALLOC alloc_complex64
#define TYPED_GET_NEWER get_newer_complex64
#define TYPED_STREAM_PUT stream_put_complex64
#define TYPED_STREAM_CREATE stream_create_complex64
#define TYPED_STREAM_GET stream_get_complex64
#define TYPED_SHOW show_complex64
#define TYPED_POINT point_complex64
#include "obj_arrays.inc"

  ! Copies `data`, or with `draft` reserves room for it.
  type(outcome) function store_array(store, name, type_name, element_bytes, extents, data, &
                                     options, timeout_ms, draft) result(ended)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name, type_name
    integer, intent(in) :: element_bytes
    integer(i64), intent(in) :: extents(:)
    type(c_ptr), intent(in) :: data
    type(obj_put_options), intent(in), optional :: options
    integer, intent(in), optional :: timeout_ms
    type(obj_draft), intent(inout), optional :: draft
    character(kind=c_char), allocatable, target :: c_name(:), c_scope(:)
    character(:), allocatable :: metadata
    type(c_put_options) :: raw
    integer(i64) :: bytes

    allocate (c_name, source=c_text(name))
    raw%struct_bytes = int(c_sizeof(raw), c_int32_t)
    raw%name = c_loc(c_name)
    if (present(options)) then
      raw%flags = int(options%flags, c_int32_t)
      raw%replicas = int(options%replicas, c_int32_t)
      raw%ttl_ms = options%ttl_ms
      raw%if_version = options%if_version
      if (allocated(options%scope)) then
        c_scope = c_text(options%scope)
        raw%scope = c_loc(c_scope)
      end if
    end if
    metadata = array_mark // type_name // text_of(extents)
    bytes = bytes_of(extents, element_bytes)
    if (.not. present(draft)) then
      ended = of_call(c_put_with(store%handle, c_null_ptr, data, bytes, metadata, &
                                 len(metadata, i64), put_time_limit(timeout_ms), raw))
      return
    end if
    draft%client = store%handle
    ended = of_call(c_create_with(store%handle, c_null_ptr, bytes, len(metadata, i64), &
                                  put_time_limit(timeout_ms), raw, draft%bytes))
    if (ended%status == OBJ_OK) call write_metadata(draft, metadata)
  end function

  ! The same for this rank's piece of the next step.
  type(outcome) function store_piece(stream, type_name, element_bytes, extents, data, timeout_ms, &
                                     draft) result(ended)
    type(obj_stream), intent(in) :: stream
    character(*), intent(in) :: type_name
    integer, intent(in) :: element_bytes
    integer(i64), intent(in) :: extents(:)
    type(c_ptr), intent(in) :: data
    integer, intent(in), optional :: timeout_ms
    type(obj_draft), intent(inout), optional :: draft
    character(:), allocatable :: metadata

    metadata = array_mark // type_name // text_of(extents)
    if (.not. present(draft)) then
      ended = of_call(c_stream_put(stream%handle, data, bytes_of(extents, element_bytes), &
                                   metadata, len(metadata, i64), time_limit(timeout_ms)))
      return
    end if
    draft%client = stream%client
    draft%stream = stream%handle
    ended = of_call(c_stream_create(stream%handle, bytes_of(extents, element_bytes), &
                                    len(metadata, i64), time_limit(timeout_ms), draft%bytes))
    if (ended%status == OBJ_OK) call write_metadata(draft, metadata)
  end function

  subroutine write_metadata(draft, metadata)
    type(obj_draft), intent(inout) :: draft
    character(*), intent(in) :: metadata
    character(kind=c_char), pointer :: stored(:)

    call c_f_pointer(draft%bytes%metadata, stored, [len(metadata)])
    stored = transfer(metadata, stored)
  end subroutine

  type(outcome) function pin_object(store, name, view, flags, timeout_ms, version, ticket) &
      result(ended)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    type(obj_view), intent(inout) :: view
    integer, intent(in), optional :: flags, timeout_ms
    integer(i64), intent(inout), optional :: version
    type(obj_ticket), intent(in), optional :: ticket
    type(obj_ticket) :: own
    integer(c_int32_t) :: raw_flags

    raw_flags = 0
    if (present(flags)) raw_flags = int(flags, c_int32_t)
    view%client = store%handle
    if (present(ticket)) then
      ended = of_call(c_ticket_ahead(store%handle, id_of(name), ticket, own))
      if (ended%status /= OBJ_OK) return
      ended = of_call(c_get_by_ticket(store%handle, own, time_limit(timeout_ms), raw_flags, &
                                      view%bytes))
      if (ended%status /= OBJ_OK .or. .not. present(version)) return
      ! Only a get by id tells a version. It finds the copy that has just come.
      ended = of_call(c_release(store%handle, view%bytes))
    end if
    if (present(version)) then
      ended = of_call(c_get_versioned(store%handle, id_of(name), time_limit(timeout_ms), &
                                      raw_flags, view%bytes, version))
    else
      ended = of_call(c_get_with(store%handle, id_of(name), time_limit(timeout_ms), raw_flags, &
                                 view%bytes))
    end if
  end function

  ! Says with which extents an array of this rank shows the view. If none does, it releases that.
  type(outcome) function fit_array(view, type_name, element_bytes, rank, extents, shape) &
      result(ended)
    type(obj_view), intent(inout) :: view
    character(*), intent(in) :: type_name
    integer, intent(in) :: element_bytes, rank
    integer(i64), allocatable, intent(out) :: extents(:)
    class(*), intent(in), optional :: shape(:)
    character(:), allocatable :: stored_type
    integer(i64), allocatable :: stored_extents(:)
    integer(c_int) :: ignored

    call read_metadata(view%bytes, stored_type, stored_extents)
    if (present(shape)) then
      extents = extents_of(shape)
    else if (rank == 1) then
      extents = [view%bytes%data_bytes / element_bytes]
    else
      extents = stored_extents
    end if
    if (stored_type /= '' .and. stored_type /= type_name) then
      ended = refusal('it was put as ' // stored_type // ', not as ' // type_name)
    else if (size(extents) /= rank .and. .not. present(shape)) then
      ended = refusal('it was not put as an array of rank' // text_of([int(rank, i64)]) // &
                      '; give shape=, or a pointer of rank 1')
    else
      ended = check_shape(extents, rank)
    end if
    if (ended%status == OBJ_OK .and. bytes_of(extents, element_bytes) /= view%bytes%data_bytes) then
      ended = refusal('its' // text_of([view%bytes%data_bytes]) // ' bytes are no array of ' // &
                      type_name // ' with the shape (' // text_of(extents) // ' )')
    end if
    if (ended%status /= OBJ_OK) ignored = c_release(view%client, view%bytes)
  end function

  type(outcome) function read_elements(store, name, element_bytes, first, count, buffer, &
                                       timeout_ms) result(ended)
    type(obj_client), intent(in) :: store
    character(*), intent(in) :: name
    integer, intent(in) :: element_bytes
    class(*), intent(in) :: first
    integer(i64), intent(in) :: count
    type(c_ptr), intent(in) :: buffer
    integer, intent(in), optional :: timeout_ms
    type(c_range) :: range

    if (integer_of(first) < 1) then
      ended = refusal('first must be an integer, and elements count from 1')
      return
    end if
    range = c_range(id_of(name), bytes_of([integer_of(first) - 1], element_bytes), &
                    count * element_bytes, buffer)
    ended = of_call(c_read_ranges(store%handle, range, 1_c_size_t, time_limit(timeout_ms), &
                                  c_null_ptr))
  end function

  ! The type is blank if the object was not put from Fortran.
  subroutine read_metadata(bytes, type_name, extents)
    type(c_bytes), intent(in) :: bytes
    character(:), allocatable, intent(out) :: type_name
    integer(i64), allocatable, intent(out) :: extents(:)
    character(:), allocatable :: text
    character(16) :: word
    integer(i64) :: numbers(15)
    integer :: ignored

    word = ''
    numbers = -1
    text = fortran_text(bytes%metadata, min(bytes%metadata_bytes, 400_i64)) // ' /'
    if (index(text, array_mark) == 1) then
      read (text(len(array_mark):), *, iostat=ignored) word, numbers
    end if
    type_name = trim(word)
    extents = pack(numbers, numbers >= 0)
  end subroutine

  type(outcome) function check_shape(extents, rank) result(ended)
    integer(i64), intent(in) :: extents(:)
    integer, intent(in) :: rank

    ended = outcome(OBJ_OK, '')
    if (rank > rank_max) then
      ended = refusal('a pointer has a rank of at most 7')
    else if (size(extents) /= rank .or. any(extents < 0)) then
      ended = refusal('the shape needs an integer from 0 up for each dimension of the pointer')
    end if
  end function

  ! The largest integer if the product is larger, which no object is.
  pure integer(i64) function bytes_of(extents, element_bytes) result(bytes)
    integer(i64), intent(in) :: extents(:)
    integer, intent(in) :: element_bytes
    integer :: i

    bytes = merge(0, element_bytes, any(extents <= 0))
    do i = 1, size(extents)
      if (bytes == 0) exit
      if (extents(i) > huge(bytes) / bytes) then
        bytes = huge(bytes)
      else
        bytes = bytes * extents(i)
      end if
    end do
  end function

  ! Callers write default integers, and need 64 bits for large arrays. -1: it is neither.
  elemental integer(i64) function integer_of(number)
    class(*), intent(in) :: number

    integer_of = -1
    select type (number)
    type is (integer(c_int32_t))
      integer_of = number
    type is (integer(i64))
      integer_of = number
    end select
  end function

  pure function extents_of(shape) result(extents)
    class(*), intent(in) :: shape(:)
    integer(i64) :: extents(size(shape))

    extents = -1
    select type (shape)
    type is (integer(c_int32_t))
      extents = shape
    type is (integer(i64))
      extents = shape
    end select
  end function

  ! Each number after a blank.
  pure function text_of(numbers) result(text)
    integer(i64), intent(in) :: numbers(:)
    character(:), allocatable :: text
    character(21 * size(numbers) + 1) :: line

    write (line, '(*(1x, i0))') numbers
    text = trim(line)
  end function

  pure integer(c_int32_t) function time_limit(timeout_ms)
    integer, intent(in), optional :: timeout_ms

    time_limit = default_timeout_ms
    if (present(timeout_ms)) time_limit = int(timeout_ms, c_int32_t)
  end function

  pure integer(c_int32_t) function put_time_limit(timeout_ms)
    integer, intent(in), optional :: timeout_ms

    put_time_limit = default_put_timeout_ms
    if (present(timeout_ms)) put_time_limit = int(timeout_ms, c_int32_t)
  end function

  type(c_id) function id_of(name)
    character(*), intent(in) :: name

    call c_id_from_name(c_text(name), id_of)
  end function

  ! Without the blanks at the end, with which Fortran pads a variable.
  pure function c_text(text)
    character(*), intent(in) :: text
    character(kind=c_char) :: c_text(len_trim(text) + 1)

    c_text = transfer(trim(text) // c_null_char, c_text)
  end function

  function fortran_text(address, length) result(text)
    type(c_ptr), intent(in) :: address
    integer(i64), intent(in) :: length
    character(length) :: text
    character(kind=c_char), pointer :: letters(:)

    call c_f_pointer(address, letters, [length])
    if (length > 0) text = transfer(letters, text)
  end function

  ! Of the function of obj.h that has just returned.
  type(outcome) function of_call(status) result(ended)
    integer(c_int), intent(in) :: status
    type(c_ptr) :: message

    ended%status = status
    if (status == OBJ_OK) return
    message = c_last_error()
    ended%message = fortran_text(message, int(c_strlen(message), i64))
  end function

  type(outcome) function refusal(message)
    character(*), intent(in) :: message

    refusal%status = OBJ_EINVAL
    refusal%message = message
  end function

  ! As the statement allocate does: a failure stops the program unless the caller gives stat.
  subroutine finish(ended, what, stat, errmsg)
    type(outcome), intent(in) :: ended
    character(*), intent(in) :: what
    integer, intent(out), optional :: stat
    character(*), intent(inout), optional :: errmsg

    if (present(stat)) stat = ended%status
    if (ended%status == OBJ_OK) return
    if (present(errmsg)) errmsg = trim(what) // ': ' // ended%message
    if (present(stat)) return
    write (error_unit, '(3a)') trim(what), ': ', ended%message
    flush (error_unit)
    error stop 1
  end subroutine

end module
