# SPDX-License-Identifier: Apache-2.0
# ci/demos/demo_steps.sh -- the output of ci/demo, and its parts that use RDMA or MPI. Sourced by ci/demo.
# The caller is in the project's root, has the programs in PATH, and sets $scratch to a temporary directory.
# It sets $headers and $libraries to the folders of libobj, and $python to an interpreter with the package.
# shellcheck shell=bash disable=SC2154
# shellcheck source=ci/steps/private_objd.sh
. ci/steps/private_objd.sh

say() { printf '\n== %s\n' "$*"; }
note() { printf '   %s\n' "$@"; }

# show PROGRAM ARGUMENT...: prints the command as it would be typed, then runs it in $scratch.
show() {
  printf '   $ %s\n' "$*"
  (cd "$scratch" && "$@" 2>&1) | sed 's/^/       /'
}

# Each of these three says that a step is left out, and fails, if the step's tool is missing.
has() { command -v "$1" > /dev/null || ! note "(Left out: $1 is not in PATH.)"; }
has_header() { [ -e "$headers/obj/obj.h" ] || ! note "(Left out: obj/obj.h is not in $headers.)"; }
has_python() { [ -n "$python" ] || ! note "(Left out: python3 cannot import objd and numpy.)"; }

# compile COMPILER SOURCE: makes a program of an example, in $scratch.
compile() {
  "$1" -O2 "$2" -o "$scratch/$(basename "$2" .c)" -I"$headers" -L"$libraries" -Wl,-rpath,"$libraries" -lobj
}

# active_rdma_ports: prints this machine's active ports as DEVICE:PORT, on one line.
active_rdma_ports() {
  { grep -ls ': ACTIVE' /sys/class/infiniband/*/ports/*/state || true; } \
    | awk -F/ '{ print $5 ":" $7 }' | paste -sd ' '
}

# start_cluster COUNT ARENA_MIB. With transport = auto, objd itself falls back to TCP and says why.
start_cluster() {
  ulimit -S -l hard  # verbs pins each arena
  # Only messages use the listen address. Reads use the port's own address, so no TCP port opens to the network.
  start_nodes objd "$scratch" "$1" --object-store-memory "$2M" --same-host off
  wait_for_nodes objctl
}

# two_nodes ARENA_MIB FILE_MIB: makes part.bin in $scratch, and moves it between two nodes, which then stop.
two_nodes() {
  local ports
  ports=$(active_rdma_ports)
  note "Two daemons run, as if on two machines. The first one runs the directory, which knows who has what."
  note "--same-host off keeps them from copying from each other's shared memory, as daemons on one host do."
  note "\$ objd --socket node1/objd.sock --listen 127.0.0.1:0 --same-host off --directory-listen 127.0.0.1:0"
  note "\$ objd --socket node2/objd.sock --listen 127.0.0.1:0 --same-host off --directory HOST:PORT"
  start_cluster 2 "$1"
  head -c "$2M" /dev/urandom > "$scratch/part.bin"
  show objctl --socket node1/objd.sock put --no-progress --name part part.bin
  show objctl --socket node2/objd.sock get --no-progress --timeout 30000 name:part copy.bin
  show sha256sum part.bin copy.bin
  cmp "$scratch/part.bin" "$scratch/copy.bin"
  note "The counters of node 2 say which transport moved the bytes:"
  if has python3; then
    objctl --socket "${node_sockets[1]}" status --json | python3 ci/demos/demo_transport.py | sed 's/^/       /'
  fi
  if [ -z "$ports" ]; then
    note "This machine has no RDMA device with an active port. \`ci/demo --rdma\` shows one-sided RDMA reads,"
    note "in a guest that brings its own device."
  elif grep -q event=transport_downgrade "$scratch"/node*/objd.log; then
    note "This machine has RDMA (active: $ports), but the nodes could not use it for the reason above."
    note "\`objctl doctor\` below examines the device and prints the fix."
  fi
  stop_nodes
  rm -rf "$scratch"/node[12] "$scratch/copy.bin"
}

# several_nodes ARENA_MIB: starts three nodes and moves files between them, among these README.md and part.bin
# of $scratch. The nodes keep running.
several_nodes() {
  local files file node started ms wanted
  note "Each node has an arena of $1 MiB."
  start_cluster 3 "$1"
  show objctl --socket node1/objd.sock nodes
  note "Three files go in on node 1: the README, the program objd itself, and random bytes."
  cp "$(command -v objd)" "$scratch/objd.bin"
  files=(README.md objd.bin part.bin)
  for file in "${files[@]}"; do
    objctl --socket "${node_sockets[0]}" put --no-progress --name "$file" "$scratch/$file" > /dev/null
  done
  note "Each is read on nodes 2 and 3. Nobody says where it is: the directory knows, and the bytes come straight"
  note "from one arena into the other."
  for node in 2 3; do
    for file in "${files[@]}"; do
      started=$(date +%s%N)
      objctl --socket "${node_sockets[node - 1]}" get --no-progress --timeout 30000 "name:$file" "$scratch/$file.$node"
      ms=$((($(date +%s%N) - started) / 1000000))
      wanted=$(sha256sum < "$scratch/$file")
      if [ "$(sha256sum < "$scratch/$file.$node")" != "$wanted" ]; then
        echo "$file came to node $node with other bytes" >&2
        exit 1
      fi
      printf '       node %d  %-10s %12d bytes  %5d ms  sha256 %s: equal\n' \
        "$node" "$file" "$(stat -c %s "$scratch/$file")" "$ms" "${wanted:0:12}"
    done
  done
  note "Now every node has a copy. The primary one stays; the secondary ones make room when memory runs short."
  show objctl --socket node3/objd.sock where name:part.bin
  show objctl --socket node1/objd.sock nodes
  note "Deleted on one node, it is gone on all:"
  show objctl --socket node2/objd.sock rm name:part.bin
  show objctl --socket node3/objd.sock where name:part.bin || true
}

# fill_from_one_node ARENA_MIB: puts one and a half arenas of kept objects on the first node of several_nodes.
fill_from_one_node() {
  local count=12 part_mib=$(($1 / 8)) number
  note "Node 1 takes $count files of $part_mib MiB, which is more than its memory. It hands the least recently"
  note "used ones to the other nodes, so no put fails."
  head -c "${part_mib}M" /dev/urandom > "$scratch/piece.bin"
  for number in $(seq "$count"); do
    objctl --socket "${node_sockets[0]}" --timeout 30000 put --no-progress --name "piece/$number" \
      "$scratch/piece.bin" > /dev/null
  done
  show objctl --socket node1/objd.sock nodes
  show objctl --socket node1/objd.sock where name:piece/1
  objctl --socket "${node_sockets[0]}" get --no-progress --timeout 30000 name:piece/1 "$scratch/piece.1"
  cmp "$scratch/piece.bin" "$scratch/piece.1"
  show objctl --socket node1/objd.sock rm --prefix piece/
}

# restart_under_a_reader: restarts the first node of several_nodes while a program reads from it.
restart_under_a_reader() {
  note "A program on node 1 holds a view and reads in a loop. Meanwhile the node is restarted, as for an upgrade:"
  cp ci/demos/demo_restart.py "$scratch"
  has_python || return 0
  show "$python" -B demo_restart.py node1/objd.sock
  grep event=took_over "$scratch/node1/objd.log" | sed 's/^/       /' || true
  wait_for_nodes objctl
}

# outlive_a_node: kills the third node of several_nodes, after it has put an object with two replicas.
outlive_a_node() {
  note "Node 3 puts a file with two replicas. The put returns when a second node keeps it."
  show objctl --socket node3/objd.sock put --no-progress --name model --replicas 2 objd.bin
  show objctl --socket node3/objd.sock where name:model
  note "Node 3 is killed without a warning, and the object outlives it:"
  note "\$ kill -9 ${node_pids[2]}"
  kill -KILL "${node_pids[2]}"
  wait "${node_pids[2]}" 2> /dev/null || true
  unset 'node_pids[2]'
  show objctl --socket node1/objd.sock get --no-progress --timeout 30000 name:model model.bin
  show sha256sum objd.bin model.bin
  cmp "$scratch/objd.bin" "$scratch/model.bin"
}

# mpi_job ARGUMENT...: runs objrun with these arguments as four ranks.
mpi_job() {
  # Any user, any number of cores, and no network.
  OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 \
    OMPI_MCA_oob_tcp_if_include=lo OMPI_MCA_pml=ob1 OMPI_MCA_btl=self,vader \
    OMPI_MCA_btl_vader_single_copy_mechanism=none show mpirun --oversubscribe -n 4 objrun "$@" < /dev/null
}

# stop_guest: switches off the guest of rdma_in_guest, if one runs.
guest_pid=
stop_guest() {
  if [ -n "$guest_pid" ] && kill -TERM "$guest_pid" 2> /dev/null; then wait "$guest_pid"; fi
}

# rdma_in_guest FILE: runs ci/demos/demo_rdma.py in the QEMU guest.
rdma_in_guest() {
  local file=$1 run=$PWD/ci/rxe/run name size_mib guest_mib free_mib sha256
  name=files/${file##*/}
  size_mib=$(($(stat -L -c %s "$file") >> 20))
  guest_mib=$((1024 + size_mib * 6))  # two arenas hold two versions, and /run holds one
  free_mib=$(awk '/^MemAvailable:/ { print int($2 / 1024) }' /proc/meminfo)
  if [ "$guest_mib" -gt "$free_mib" ]; then
    echo "ci/demo: the guest needs $guest_mib MiB of memory for $file, and $free_mib MiB are available." \
      "Name a smaller file: ci/demo --rdma FILE" >&2
    return 1
  fi
  # The guest has its own /run and /dev/shm, so it gets copies in a folder that is shared wherever it lies.
  mkdir "$scratch/files"
  cp -L "$(command -v objd)" "$(command -v objctl)" "$libraries"/libobj{.so.0,-verbs.so} \
    ci/demos/demo_{rdma,transport}.py "$scratch"
  cp -L "$file" "$scratch/$name"
  sha256=$(sha256sum < "$scratch/$name")

  say "A guest with an RDMA device"
  note "QEMU boots Debian's kernel, whose soft-RoCE driver is an RDMA device in software. The file to move is"
  note "$file ($(stat -c %s "$scratch/$name") bytes)."
  (cd "$scratch" && GUEST_MEMORY=${guest_mib}M GUEST_LIMIT_S=${GUEST_LIMIT_S:-$((900 + 3 * size_mib))} \
    exec "$run" --qemu --out . python3 -B demo_rdma.py "$name" "${sha256%% *}") &
  guest_pid=$!  # in the background, so that a signal reaches the caller's traps at once
  wait "$guest_pid" || { guest_pid=; return 1; }
  guest_pid=
  say "The end"
  note "The file moved, was replaced and outlived its writer, all by one-sided RDMA reads. The guest is gone."
  note "Next: docs/internals/verbs.md and docs/internals/rxe.md."
}
