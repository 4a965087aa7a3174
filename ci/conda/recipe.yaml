# SPDX-License-Identifier: Apache-2.0
# ci/conda/recipe.yaml -- the conda package, for rattler-build. ci/conda/build also makes a wheel of it.
package:
  name: objd
  version: "0.6.0"

source:
  path: ../..

build:
  number: 0
  python:
    version_independent: true
  script:
    file: compile.sh
    env:
      OBJ_SETUP_ARGS: ${{ env.get("OBJ_SETUP_ARGS", default="") }}
      OBJ_CCACHE_DIR: ${{ env.get("OBJ_CCACHE_DIR", default="") }}

requirements:
  build:
    - ${{ compiler("c") }}
    - ${{ compiler("cxx") }}
    - ${{ stdlib("c") }}
    - ninja
    - pkgconf
  host:
    # Meson builds the module for the Python that runs it.
    - python 3.11.*
    - python-abi3 3.11.*
    - meson >=1.3
    - cython >=3.1
    - cli11
    - fmt
    - libboost-headers
    - libcurl
    - libnuma
    - liburing
    - lz4-c
    - mimalloc
    - nlohmann_json
    - openssl
    - pugixml
    - rdma-core
    - tsl_robin_map
    - ucx
    - xxhash
    - zlib  # libcurl.pc requires it
    - zstd
  run:
    - python >=3.11

tests:
  - python:
      imports: [objd]
      pip_check: false
  - script:
      - objrun --memory 32M python -c "import objd; objd.connect().put('a', 1)"

about:
  summary: A distributed object store for InfiniBand and RoCE clusters
  license: Apache-2.0
  license_file: LICENSE
