# SPDX-License-Identifier: Apache-2.0
# ci/packages.sh -- the Debian packages that the project needs, and why. Sourced by ci/setup.
# shellcheck shell=bash disable=SC2034

# To build and run objd, objctl, objbench, libobj and their manual pages.
build_packages=(
  g++ meson ninja-build pkgconf
  libboost-dev        # Boost.Intrusive, in store/
  libcli11-dev        # command lines of the tools
  libfmt-dev          # text of the tools
  libmimalloc-dev     # the daemons' malloc
  robin-map-dev       # hash tables of what is in flight
  libcurl4-openssl-dev  # storage in S3; requests to etcd
  libpugixml-dev      # the XML answers of S3
  libssl-dev          # HMAC of the fabric's handshake and of requests to S3
  libucx-dev          # messages and reads between nodes
  libibverbs-dev      # reads as one-sided RDMA
  librdmacm-dev       # which RDMA port has an address
  libnuma-dev         # the arena and the reactor beside the RDMA ports
  liblz4-dev libzstd-dev  # compression of what is spilled
  liburing-dev        # direct I/O of what is spilled to disk
  libxxhash-dev       # hashes of ids, checksums of spilled objects
  nlohmann-json3-dev  # JSON of status and tools
  cython3 python3-dev # the Python package
  python3-numpy       # its example in ci/demo
  scdoc               # manual pages
  bash-completion     # says where completions are installed
)

# For examples/mpi, the tests of objrun, and the MPI job of ci/demo.
mpi_packages=(openmpi-bin libopenmpi-dev)

# To build and run the tests and benchmarks as well.
test_packages=(
  libgtest-dev libgmock-dev libbenchmark-dev
  python3-swift       # an S3 server to test against
  etcd-server openssl # an etcd for the tests and the tiers chaos and soak, and its certificates
  etcd-client         # etcdctl, which the test of the guide for administrators calls
  fio                 # the yardstick of what is spilled
  e2fsprogs           # mkfs.ext4, for a disk that is frozen
  xz-utils            # unpacks the fixture of storage format 1
  python3             # the driver of ci/test and the checks
  python3-pytest python3-pandas python3-mpi4py  # tests of the Python package
  cmake gfortran      # build the examples in C++ and Fortran from installed files
  ccache              # what one clone has compiled serves the next
  git                 # which files are the project's
  systemd procps      # systemd-analyze, which checks the units; kill, which they call
  "${mpi_packages[@]}"
  prometheus          # scrapes objctl metrics; promtool checks the alert rules
  ucx-utils           # ucx_perftest, the yardstick of the fabric's figures
  iproute2 util-linux # ip, unshare and setpriv, for tests that need other networks, users or file systems
)

# To check the sources.
check_packages=(clang-format-19 shellcheck)

# To build the manual as a site, with ci/site.
site_packages=(
  mkdocs mkdocs-material
  python3-markdown-it # reads lists and tables as GitHub does
  python3-pygments    # colours the code
)

# For the QEMU guest with an RDMA device. Its kernel is downloaded into a cache folder, not installed.
guest_packages=(
  qemu-system-x86 busybox-static cpio kmod
  zstd                # Ubuntu compresses the modules with it
  iproute2            # rdma, tc
  ibverbs-utils       # ibv_devinfo, ibv_rc_pingpong
  wireguard-tools     # the guide's recipe for an encrypted network
  perftest            # ib_read_bw, ib_read_lat: the baselines of the verbs figures
)

# Only for long tiers: the second compiler; the linters.
clang_packages=(clang-19)
lint_packages=("${clang_packages[@]}" clang-tidy-19 flake8 mypy)
# To build the User-Mode Linux kernel; Clang's sanitizers and libFuzzer.
uml_packages=(linux-source-6.1 make bc flex bison xz-utils patch)
sanitizer_packages=("${clang_packages[@]}" libclang-rt-19-dev)
# To build the Debian packages, check them, and install them in a chroot.
debs_packages=(build-essential debhelper dh-python lintian debootstrap)
# To make a bare Debian in a folder.
bare_packages=(debootstrap debian-archive-keyring)
# To boot such a system, and test the units in it.
systemd_packages=(debootstrap systemd-container)
# To build the image, and to run its containers.
containers_packages=(debootstrap podman runc)
# To build the Python wheel with pip, and to install it.
wheel_packages=(python3-mesonpy python3-pip python3-venv patchelf git)
# To build for 64-bit Arm, and to run what was built.
aarch64_packages=(g++-aarch64-linux-gnu qemu-user)

# Only for the tier slurm: the other launchers that objrun works under.
slurm_packages=(slurmctld slurmd slurm-client munge mpich)

# Only for the tier engines: the guide to vLLM calls it.
engines_packages=(curl)

# Only for the tier chaos: drives that lose power, and a second file system for them.
chaos_packages=(python3-fusepy xfsprogs)

# Only for the tier counts: bench/python/instructions.py.
counts_packages=(valgrind)

# Only for measurements that ci/test does not take. Debian has no Ray: docs/performance.md says how
# to get it.
peers_packages=(
  redis-server python3-redis python3-hiredis python3-mpi4py openmpi-bin  # bench/peers/compare.py
  memcached libopenmpi-dev  # bench/spread/measure.py, which also runs Redis
  iproute2 util-linux # their network namespaces
  "${counts_packages[@]}"
)
