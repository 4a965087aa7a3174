! SPDX-License-Identifier: Apache-2.0
! examples/cmake/halo.f90 -- each rank publishes its block of a field, and reads its neighbour's.
!
!   gfortran $(pkg-config --variable=fortran_source obj) halo.f90 $(pkg-config --libs obj) -o halo
!   mpirun -n 4 objrun ./halo
program halo
  use, intrinsic :: iso_fortran_env, only: real64
  use obj
  implicit none
  integer, parameter :: rows = 512, columns = 256
  type(obj_client) :: store
  type(obj_draft) :: draft
  type(obj_view) :: view
  real(real64), pointer :: own(:, :), next(:, :)
  real(real64) :: edge(rows)
  integer :: rank, ranks, neighbour, column

  rank = number_in('OBJRUN_RANK', 0)
  ranks = number_in('OBJRUN_RANKS', 1)
  neighbour = mod(rank + 1, ranks)
  call obj_open(store)

  ! The block is computed in the store's memory, so it is never copied on this host.
  call obj_create(store, name_of(rank), [rows, columns], own, draft)
  do column = 1, columns
    own(:, column) = rank * columns + column
  end do
  call obj_seal(draft)

  ! Only the last column travels. The read waits for the neighbour's seal.
  call obj_read(store, name_of(neighbour), (columns - 1) * rows + 1, edge)
  if (any(nint(edge) /= (neighbour + 1) * columns)) error stop 'halo: the edge is wrong'

  ! The whole block, in place and with the shape of its put.
  call obj_get(store, name_of(neighbour), next, view)
  if (nint(next(rows, 1)) /= neighbour * columns + 1) error stop 'halo: the block is wrong'
  if (rank == 0) print '(a, i0, a, i0, a, i0)', 'halo: ', ranks, ' blocks of ', size(next, 1), &
    ' by ', size(next, 2)
  call obj_release(view)
  call obj_close(store)

contains

  ! objrun says which rank this is, so the example needs no MPI library.
  integer function number_in(variable, otherwise)
    character(*), intent(in) :: variable
    integer, intent(in) :: otherwise
    character(16) :: text

    call get_environment_variable(variable, text)
    number_in = otherwise
    if (text /= '') read (text, *) number_in
  end function

  character(32) function name_of(owner)
    integer, intent(in) :: owner

    write (name_of, '(a, i0)') 'field/', owner
  end function

end program
