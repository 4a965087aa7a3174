# SPDX-License-Identifier: Apache-2.0
# ci/conda/environment.yaml -- what pip needs to build objd, for users without root or apt.
channels:
  - conda-forge
dependencies:
  - cli11
  - cython
  - fmt
  - gcc_linux-64
  - gxx_linux-64
  - libboost-headers
  - libcurl
  - libnuma
  - liburing
  - lz4-c
  - meson-python
  - mimalloc
  - nlohmann_json
  - openssl
  - pip
  - pkg-config
  - pugixml
  - rdma-core
  - sysroot_linux-64 2.28
  - tsl_robin_map
  - ucx
  - xxhash
  - zlib
  - zstd
