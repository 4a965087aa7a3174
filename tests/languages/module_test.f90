! SPDX-License-Identifier: Apache-2.0
! The Fortran module against the daemon of objrun. installed_test.sh builds and runs it.
program module_test
  use, intrinsic :: iso_fortran_env
  use obj
  implicit none
  type(obj_client) :: store
  type(obj_view) :: view
  type(obj_draft) :: draft
  character(200) :: message
  integer :: stat, i, failures = 0
  integer(int32), target :: numbers(4, 3)

  numbers = reshape([(i, i=1, 12)], [4, 3])
  call obj_open(store)
  if (command_argument_count() > 0) call obj_put(store, '', numbers)  ! must stop the program
  call obj_put(store, 'numbers   ', numbers)
  call keeps_type_and_shape()
  call takes_each_type_and_rank()
  call takes_sections_and_empty_arrays()
  call refuses_another_type_or_shape()
  call reads_what_other_languages_put()
  call creates_in_place()
  call reads_ranges()
  call reads_into_a_registered_buffer()
  call registers_a_mapping()
  call gets_newer_versions()
  call streams_arrays()
  call tells_a_close_from_an_end()
  call reports_failures()
  call obj_close(store)
  if (failures > 0) error stop 1

contains

  subroutine expect(holds, what)
    logical, intent(in) :: holds
    character(*), intent(in) :: what

    if (holds) return
    print '(2a)', 'failed: ', what
    failures = failures + 1
  end subroutine

  subroutine expect_failure(status, text)
    integer, intent(in) :: status
    character(*), intent(in) :: text

    call expect(stat == status .and. index(message, text) > 0, text // ', but: ' // trim(message))
    message = ''
  end subroutine

  subroutine keeps_type_and_shape()
    integer(int32), pointer, contiguous :: matrix(:, :)
    integer(int32), pointer :: flat(:), again(:, :)
    type(obj_view) :: second

    call obj_get(store, 'numbers', matrix, view)
    call expect(all(shape(matrix) == [4, 3]) .and. all(matrix == numbers), 'the same matrix')
    call obj_get(store, 'numbers', again, second)
    call expect(associated(again, matrix), 'two gets see the same memory')
    call obj_release(second)
    call obj_release(view)
    call obj_get(store, 'numbers', flat, view)
    call expect(all(flat == [(i, i=1, 12)]), 'any array as one of rank 1')
    call obj_release(view)
    call obj_get(store, 'numbers', again, view, shape=[2_int64, 6_int64])
    call expect(again(2, 6) == 12, 'another shape')
    call obj_release(view)
  end subroutine

  subroutine takes_each_type_and_rank()
    integer(int8), pointer :: bytes(:)
    integer(int64), pointer :: scalar
    real(real32), pointer :: cube(:, :, :)
    real(real64), pointer :: seven(:, :, :, :, :, :, :)
    complex(real32), pointer :: short(:)
    complex(real64), pointer :: long(:)
    type(obj_view) :: views(6)

    call obj_put(store, 'bytes', [1_int8, 2_int8, 3_int8])
    call obj_put(store, 'scalar', 2_int64**40)
    call obj_put(store, 'cube', reshape([(real(i, real32), i=1, 24)], [2, 3, 4]))
    call obj_put(store, 'seven', reshape([(real(i, real64), i=1, 6)], [1, 2, 1, 1, 1, 1, 3]))
    call obj_put(store, 'short', [cmplx(1, 2, real32), cmplx(3, 4, real32)])
    call obj_put(store, 'long', [cmplx(1, 2, real64), cmplx(3, 4, real64)])
    call obj_get(store, 'bytes', bytes, views(1))
    call obj_get(store, 'scalar', scalar, views(2))
    call obj_get(store, 'cube', cube, views(3))
    call obj_get(store, 'seven', seven, views(4))
    call obj_get(store, 'short', short, views(5))
    call obj_get(store, 'long', long, views(6))
    call expect(sum(bytes) == 6 .and. scalar == 2_int64**40, 'integers')
    call expect(nint(cube(2, 3, 4)) == 24 .and. nint(seven(1, 1, 1, 1, 1, 1, 3)) == 5, 'reals')
    call expect(nint(sum(aimag(short))) == 6 .and. nint(sum(aimag(long))) == 6, 'complex numbers')
    do i = 1, size(views)
      call obj_release(views(i))
    end do
  end subroutine

  subroutine takes_sections_and_empty_arrays()
    integer(int32), pointer :: matrix(:, :), strided(:, :)

    call obj_put(store, 'section', numbers(1:3:2, 3:1:-1))
    call obj_get(store, 'section', matrix, view)
    call expect(all(matrix == numbers(1:3:2, 3:1:-1)), 'a section')
    call obj_release(view)
    strided => numbers(2:3, :)
    call obj_put(store, 'strided', strided)
    call obj_get(store, 'strided', matrix, view)
    call expect(all(matrix == numbers(2:3, :)), 'a pointer to a section')
    call obj_release(view)
    call obj_put(store, 'empty', numbers(:, 3:1))
    call obj_get(store, 'empty', matrix, view)
    call expect(all(shape(matrix) == [4, 0]), 'an empty array')
    call obj_release(view)
  end subroutine

  subroutine refuses_another_type_or_shape()
    real(real32), pointer :: reals(:, :)
    integer(int32), pointer :: cube(:, :, :)

    call obj_get(store, 'numbers', reals, view, stat=stat, errmsg=message)
    call expect_failure(OBJ_EINVAL, 'obj_get numbers: it was put as int32, not as real32')
    call obj_get(store, 'numbers', cube, view, stat=stat, errmsg=message)
    call expect_failure(OBJ_EINVAL, 'rank 3')
    call obj_get(store, 'numbers', cube, view, shape=[2, 2, 2], stat=stat, errmsg=message)
    call expect_failure(OBJ_EINVAL, '48 bytes')
    call obj_get(store, 'numbers', cube, view, shape=[-2, -2, 3], stat=stat, errmsg=message)
    call expect_failure(OBJ_EINVAL, 'from 0 up')
    call obj_release(view, stat)
    call expect(stat == OBJ_EINVAL, 'a refused get holds no pin')
  end subroutine

  subroutine reads_what_other_languages_put()
    integer(int8), pointer :: letters(:, :)
    integer(int32), pointer :: words(:)

    call execute_command_line('printf abcdef | objctl put --name text - > /dev/null')
    call obj_get(store, 'text', letters, view, shape=[3, 2])
    call expect(letters(1, 2) == iachar('d'), 'bytes of objctl')
    call obj_release(view)
    call obj_get(store, 'text', words, view, stat=stat, errmsg=message)
    call expect_failure(OBJ_EINVAL, '6 bytes')
  end subroutine

  subroutine creates_in_place()
    real(real64), pointer :: field(:, :)

    call obj_create(store, 'field', [2, 5], field, draft)
    call obj_abort(draft)
    call obj_create(store, 'field', [2, 5], field, draft, &
                    obj_put_options(ttl_ms=600000, scope='other'))
    field = 7
    call expect(.not. obj_contains(store, 'field'), 'a draft is hidden')
    call obj_seal(draft)
    call obj_get(store, 'field', field, view)
    call expect(size(field, 2) == 5 .and. nint(sum(field)) == 70, 'a sealed draft')
    call obj_release(view)
    call execute_command_line('objctl stat --json name:field | grep keep | grep -q other', &
                              exitstat=stat)
    call expect(stat == 0, 'the options of a put')
    call obj_delete(store, 'field')
    call expect(.not. obj_contains(store, 'field'), 'a delete')
    call obj_create(store, 'field', [5], field, draft, stat=stat, errmsg=message)
    call expect_failure(OBJ_EINVAL, 'each dimension')
    call obj_create(store, 'field', [2_int64**32, 2_int64**32], field, draft, stat=stat)
    call expect(stat == OBJ_ETOOLARGE, 'a size beyond 64 bits')
  end subroutine

  subroutine reads_ranges()
    integer(int32) :: part(2, 3)

    part = 0
    call obj_read(store, 'numbers', 5, part(1, :))
    call expect(all(part(1, :) == [5, 6, 7]) .and. all(part(2, :) == 0), 'a read into a section')
    call obj_read(store, 'numbers', 8_int64, part, stat=stat)
    call expect(stat == OBJ_ERANGE, 'a read beyond the end')
    call obj_read(store, 'numbers', 0, part, stat=stat, errmsg=message)
    call expect_failure(OBJ_EINVAL, 'count from 1')
  end subroutine

  subroutine reads_into_a_registered_buffer()
    use, intrinsic :: iso_c_binding, only: c_loc
    integer(int32), pointer :: columns(:, :)
    type(obj_registered_buffer) :: buffer

    call obj_alloc(store, [4, 1024], columns, buffer)
    call obj_read(store, 'numbers', 5, columns(:, 1024))
    call expect(sum(columns) == 26 .and. columns(4, 1024) == 8, 'a read into a registered buffer')
    call obj_free(buffer)
    call obj_free(buffer, stat)
    call expect(stat == OBJ_EINVAL, 'a second free')
    call obj_register(store, c_loc(numbers), 48_int64, -1, 0_int64, buffer, stat)
    call expect(stat /= OBJ_OK, 'a registration without a file')
  end subroutine

  subroutine registers_a_mapping()
    use, intrinsic :: iso_c_binding
    interface
      integer(c_int) function memfd_create(name, flags) bind(c)
        import
        character(kind=c_char), intent(in) :: name(*)
        integer(c_int), value :: flags
      end function
      integer(c_int) function ftruncate(fd, size_bytes) bind(c)
        import
        integer(c_int), value :: fd
        integer(c_long), value :: size_bytes
      end function
      type(c_ptr) function mmap(at, size_bytes, protection, flags, fd, offset) bind(c)
        import
        type(c_ptr), value :: at
        integer(c_long), value :: size_bytes, offset
        integer(c_int), value :: protection, flags, fd
      end function
    end interface
    integer(c_int), parameter :: read_write = 3, shared = 1
    integer(int64), parameter :: page_bytes = 65536
    integer(int32), pointer :: own(:)
    type(obj_registered_buffer) :: buffer
    type(c_ptr) :: memory
    integer(c_int) :: fd

    fd = memfd_create('buffer' // c_null_char, 0)
    call expect(ftruncate(fd, 3 * page_bytes) == 0, 'a memory file')
    memory = mmap(c_null_ptr, 2 * page_bytes, read_write, shared, fd, page_bytes)
    call c_f_pointer(memory, own, [4])
    call obj_register(store, memory, 2 * page_bytes, fd, page_bytes, buffer)
    call obj_read(store, 'numbers', 5, own)
    call obj_unregister(buffer)
    call expect(all(own == [5, 6, 7, 8]), 'a read into a registered mapping')
    call obj_unregister(buffer, stat)
    call expect(stat == OBJ_EINVAL, 'a second unregister')
  end subroutine

  subroutine gets_newer_versions()
    integer(int32), pointer :: matrix(:, :)
    real(real32), pointer :: reals(:)
    integer(int64) :: version

    version = 0
    call obj_put(store, 'changing', numbers)
    call obj_get_newer(store, 'changing', reals, view, version, stat=stat)
    call expect(stat == OBJ_EINVAL .and. version == 0, 'a refused get keeps the version')
    call obj_get_newer(store, 'changing', matrix, view, version)
    call obj_release(view)
    call obj_get_newer(store, 'changing', matrix, view, version, timeout_ms=0, stat=stat)
    call expect(stat == OBJ_ETIMEOUT, 'no newer version')
    call obj_put(store, 'changing', -numbers, obj_put_options(flags=OBJ_PUT_REPLACE))
    call obj_get_newer(store, 'changing', matrix, view, version, shape=[2, 6])
    call expect(matrix(2, 6) == -12, 'the newer values')
    call expect(version == obj_version_of(store, 'changing'), 'the newer version')
    call obj_release(view)
    version = 0
    call obj_get(store, 'changing', matrix, view, version=version, flags=OBJ_GET_EXPECTED, &
                 ticket=obj_ticket_ahead(store, 'any name'))
    call expect(version == obj_version_of(store, 'changing') .and. minval(matrix) == -12, &
                'a get by ticket')
    call obj_release(view)
    call obj_get(store, 'changing', matrix, view, ticket=obj_ticket(), stat=stat)
    call expect(stat == OBJ_EINVAL, 'no ticket')
  end subroutine

  subroutine streams_arrays()
    type(obj_stream) :: writers(0:1), reader
    type(obj_step) :: step
    integer(int32), pointer :: matrix(:, :)
    integer(int32) :: last

    call obj_stream_open_reader(store, 'steps  ', reader)
    do i = 0, 1
      call obj_stream_open_writer(store, 'steps', writers(i), rank=i, ranks=2, depth=2)
    end do
    call obj_stream_create(writers(1), [9, 9], matrix, draft)
    call obj_abort(draft)
    do i = 0, 1
      call obj_stream_put(writers(0), numbers(1:3:2, :) + i)
      call obj_stream_create(writers(1), [2, 5], matrix, draft)
      matrix = 20 + i
      call obj_seal(draft)
    end do
    call obj_stream_put(writers(0), numbers, timeout_ms=0, stat=stat, errmsg=message)
    call expect_failure(OBJ_ETIMEOUT, 'obj_stream_put: ')
    do i = 0, 1
      call obj_stream_end(writers(i))
      call obj_stream_close(writers(i))
    end do
    i = 0
    do while (obj_stream_next(reader, step))
      call expect(step%number == i .and. step%ranks == 2, 'the fields of a step')
      call obj_stream_get(reader, 0, matrix, view)
      call expect(all(matrix == numbers(1:3:2, :) + i), 'a piece that was put')
      call obj_release(view)
      call obj_stream_get(reader, 1, matrix, view)
      call expect(all(shape(matrix) == [2, 5]), 'a piece that was filled in place')
      call obj_release(view)
      call obj_read(store, obj_step_name(step, 1), 10, last)
      call expect(last == 20 + i, 'a piece by its name')
      i = i + 1
    end do
    call expect(i == 2, 'all steps')
    call expect(.not. obj_stream_next(reader, step, stat=stat), 'no step after the end')
    call expect(stat == OBJ_EEND, 'the status of the end')
    i = len(obj_step_name(step, 2, stat, message))
    call expect_failure(OBJ_EINVAL, 'no rank 2')
    call obj_stream_close(reader)
  end subroutine

  subroutine tells_a_close_from_an_end()
    type(obj_stream) :: writer, reader
    type(obj_step) :: step

    call obj_stream_open_writer(store, 'cut', writer, depth=-1, stat=stat)
    call expect(stat == OBJ_EINVAL, 'a negative depth')
    call obj_stream_open_writer(store, 'cut', writer, readers=0, stat=stat)
    call expect(stat == OBJ_EINVAL, 'no readers')
    call obj_stream_open_writer(store, 'cut', writer)
    call obj_stream_open_reader(store, 'cut', reader)
    call obj_stream_close(writer)
    call obj_stream_put(writer, numbers, stat=stat)
    call expect(stat == OBJ_EINVAL, 'a closed stream')
    call expect(.not. obj_stream_next(reader, step, stat=stat), 'no step after a close')
    call expect(stat == OBJ_ELOST, 'a close without an end')
    call obj_stream_close(reader)
  end subroutine

  subroutine reports_failures()
    integer(int32), pointer :: flat(:)
    type(obj_client) :: other
    type(obj_put_options) :: once

    call obj_put(store, 'numbers', numbers, stat=stat, errmsg=message)
    call expect_failure(OBJ_EEXISTS, 'obj_put numbers: ')
    once%flags = OBJ_PUT_IF_VERSION
    call obj_get(store, 'numbers', flat, view, version=once%if_version)
    call obj_release(view)
    call expect(once%if_version == obj_version_of(store, 'numbers'), 'the version of a get')
    call obj_put(store, 'numbers', numbers, options=once)
    call obj_put(store, 'numbers', numbers, options=once, stat=stat, errmsg=message)
    call expect_failure(OBJ_EEXISTS, 'it has version')
    call expect(.not. obj_outcome_unknown(stat), 'a conflict changes nothing')
    call obj_get(store, 'absent', flat, view, timeout_ms=0, stat=stat)
    call expect(stat == OBJ_ENOTFOUND, 'a get that does not wait')
    call obj_get(store, 'absent', flat, view, flags=OBJ_GET_IF_EXISTS, timeout_ms=OBJ_FOREVER, &
                 stat=stat)
    call expect(stat == OBJ_ENOTFOUND, 'a get if it exists')
    call obj_open(other, 'no.sock  ', stat, message)
    call expect_failure(OBJ_EDISCONNECTED, 'no.sock')
    call obj_put(other, 'a', numbers, stat=stat)
    call expect(stat == OBJ_EINVAL, 'a client that is not open')
  end subroutine

end program
