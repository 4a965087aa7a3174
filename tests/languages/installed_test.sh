#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# installed_test.sh -- C++, Fortran and CMake, from nothing but the installed files
#
# Run it from the source tree. It appends its results to $CI_RESULTS. The tier "install" calls it.
# Usage: installed_test.sh PREFIX
# shellcheck disable=SC2317 # check calls functions by name
set -euo pipefail
prefix=$1
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export PATH=$prefix/bin:$PATH
unset LD_LIBRARY_PATH  # the programs must find libobj by themselves
objrun=(objrun --memory 32M)

failed=0
check() {  # check NAME COMMAND...
  local name=$1 outcome=pass
  shift
  "$@" || { outcome=fail failed=1; }
  echo "$outcome $name" | tee -a "${CI_RESULTS:-/dev/null}"
}

build_examples() {
  cmake -S examples/cmake -B "$scratch" -G Ninja --log-level=WARNING -DCMAKE_PREFIX_PATH="$prefix" \
    -DCMAKE_CXX_STANDARD=11 -DCMAKE_CXX_FLAGS="-Wall -Wextra -Wpedantic -Wconversion ${OBJ_WERROR:+-Werror}" \
    -DCMAKE_Fortran_FLAGS="-std=f2018 -Wall -Wextra ${OBJ_WERROR:+-Werror} -fcheck=bounds" &&
    cmake --build "$scratch"
}

two_ranks_print() {  # two_ranks_print EXAMPLE LINE
  local rank=("${objrun[@]}" --job "$1-$$" --rendezvous "$scratch" --interface lo --ranks 2 --local-ranks 2)
  "${rank[@]}" --rank 1 "$scratch/$1" &
  [ "$("${rank[@]}" --rank 0 "$scratch/$1")" = "$2" ] && wait $!
}

# Links the module that CMake has compiled, which takes most of the time.
module_works() {
  local library
  library=$(dirname "$(find "$prefix" -name libobj.so)")
  gfortran -I"$scratch/obj_fortran" tests/languages/module_test.f90 "$scratch/libobj_fortran.a" \
    -L"$library" -Wl,-rpath,"$library" -lobj -o "$scratch/module_test" &&
    "${objrun[@]}" "$scratch/module_test"
}

failure_without_stat_stops() {
  local output
  ! output=$("${objrun[@]}" "$scratch/module_test" stop 2>&1) && [[ $output == obj_put:*name* ]]
}

finds() {  # finds ARGUMENTS_OF_FIND_PACKAGE
  local project
  project=$(mktemp -d "$scratch/XXXXXX")
  printf '%s\n' 'cmake_minimum_required(VERSION 3.19)' 'project(user NONE)' \
    "find_package(obj $1 REQUIRED PATHS $(dirname "$(find "$prefix" -name obj-config.cmake)"))" \
    > "$project/CMakeLists.txt"
  cmake -S "$project" -B "$project" -G Ninja &> /dev/null
}

package_checks_requests() { finds 0.1 && ! finds 99 && ! finds '0.1...<0.2' && ! finds 'COMPONENTS Fortran'; }

# Fortran cannot include obj.h, so the module repeats its status codes.
constants_are_those_of_the_header() {
  local errors='OBJ_(OK|E[A-Z]+) = -?[0-9]+'
  diff <(grep -oE "$errors" "$prefix/include/obj/obj.h") <(grep -oE "$errors" "$prefix/include/obj/obj.F90")
}

check cmake/builds build_examples
check cmake/checks_requests package_checks_requests
check cxx/particles two_ranks_print particles 'particles: 2 ranks have a mass of 300000'
check fortran/halo two_ranks_print halo 'halo: 2 blocks of 512 by 256'
check fortran/module module_works
check fortran/failure_stops failure_without_stat_stops
check fortran/constants constants_are_those_of_the_header
exit "$failed"
