# SPDX-License-Identifier: Apache-2.0
# ci/conda/variants.yaml -- the newest GCC, with the C library of RHEL 8.
c_compiler: [gcc]
cxx_compiler: [gxx]
c_stdlib: [sysroot]
c_stdlib_version: ["2.28"]
