#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Goal: the shell commands of the README and of two guides work when they are pasted at once,
# even if objd is slow to start.
# Method: run them with free ports and a delayed objd, and those of the first guide with smaller sizes.
# Its two machines are two homes on the loopback.
# Usage: readme_tour_test.sh SOURCE_ROOT OBJD OBJCTL EXAMPLE_BATCHES
set -euo pipefail
root=$(realpath "$1") objd=$(realpath "$2") objctl=$(realpath "$3") example=$(realpath "$4")
guide=$root/docs/guide/first_steps.md
dir=$(mktemp -d)
stop_daemons() {
  xargs -r kill < "$dir/pids" 2> /dev/null || true  # the commands may have stopped them
  : > "$dir/pids"
}
trap 'stop_daemons; rm -rf "$dir"' EXIT

mkdir "$dir"/{bin,readme,disk,one,two}
: > "$dir/pids"
printf '#!/bin/sh\necho $$ >> "%s"\nsleep 1\nexec "%s" "$@"\n' "$dir/pids" "$objd" > "$dir/bin/objd"
chmod +x "$dir/bin/objd"
ln -s "$objctl" "$dir/bin/objctl"
ln -s "$example" "$dir/bin/batches"
export PATH=$dir/bin:$PATH OBJD_SOCKET=$dir/default.sock
export XDG_CONFIG_HOME=$dir/config XDG_STATE_HOME=$dir/state

# commands PAGE HEADING: the first block of commands in that section, with their prompts.
commands() {
  awk -v heading="## $2" '/^## / { inside = $0 == heading }
    inside && /^    [a-z]*\$ / { print substr($0, 5); seen = 1; next } seen { exit }' "$1"
}
# run FOLDER: runs the commands on standard input there.
run() {
  sed 's/^\$ //; s/1G/16M/; s/4G/64M/' > "$dir/script"
  (cd "$dir/$1" && timeout 60 bash -ev "$dir/script")
  stop_daemons
}

commands "$guide" 'A tour' | run one
cmp "$dir/one/model.bin" "$dir/one/copy.bin"

commands "$root/docs/guide/storage.md" 'A disk' | run disk
cmp /bin/bash "$dir/disk/copy.bin"

# The directory listens on the port after the node's, so both must be free. They lie below the ports that
# the kernel gives to other tests meanwhile.
free_port() {
  python3 -c '
import random, socket
while True:
    with socket.socket() as node, socket.socket() as directory:
        port = random.randrange(20000, 30000)
        try:
            node.bind(("127.0.0.1", port))
            directory.bind(("127.0.0.1", port + 1))
        except OSError:
            continue
    print(port)
    break'
}

port=$(free_port)
commands "$root/README.md" 'Put and get' | sed "
  s|:7471|:$port|; s|:7472|:$((port + 1))|
  s| objd | objd ${OBJ_TEST_TRANSPORT:+--transport $OBJ_TEST_TRANSPORT }|" | run readme
cmp /bin/bash "$dir/readme/copy.bin"

port=$(free_port)
commands "$guide" 'Two machines' | sed -E "
  s|scp -p 10.0.0.1:|cp -p ../one/|
  s|10.0.0.1:7461|127.0.0.1:$port|; s|10.0.0.1:7462|127.0.0.1:$((port + 1))|; s|10.0.0.2:7461|127.0.0.1:0|
  s| objd | objd --object-store-memory 64M --transport ${OBJ_TEST_TRANSPORT:-auto} |
  s|^([a-z]+)\\$ |cd ../\\1; export HOME=\$PWD XDG_CONFIG_HOME=\$PWD/.config OBJD_SOCKET=\$PWD/objd.sock; |" > "$dir/two_machines"
if grep -E 'scp|10\.0\.' "$dir/two_machines"; then
  echo "these commands would leave this machine: extend the substitutions above" >&2
  exit 1
fi
run one < "$dir/two_machines"
cmp "$dir/one/model.bin" "$dir/two/copy.bin"

{
  echo 'objd --config /dev/null --object-store-memory 64M &'
  echo 'objctl status --wait > /dev/null'
  echo 'rm copy.bin; objctl put model.bin --name model-7'
  commands "$guide" 'Batches, ranges and tickets'
  echo 'batches | grep -x "100 of 100 records exist, and their numbers add up to 4950"'
} | run one
cmp "$dir/one/model.bin" "$dir/one/copy.bin"
cmp -n 4096 -i 1048576:0 "$dir/one/model.bin" "$dir/one/part.bin"
cmp -n 4096 "$dir/one/model.bin" "$dir/one/twice.head"
