# SPDX-License-Identifier: Apache-2.0
# Builds the examples in C++ and Fortran against an installed objd:
#
#   cmake -G Ninja -S examples/cmake -B build-examples [-DCMAKE_PREFIX_PATH=PREFIX]
#   cmake --build build-examples
cmake_minimum_required(VERSION 3.25...4.4)
project(obj_examples LANGUAGES CXX Fortran)

find_package(obj 0.2 REQUIRED)

add_executable(particles particles.cc)
target_link_libraries(particles PRIVATE obj::cxx)

add_executable(halo halo.f90)
target_link_libraries(halo PRIVATE obj::fortran)
