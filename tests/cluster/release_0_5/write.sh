#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Writes disks.tar.xz beside itself, with the objd and objctl in PATH. See README.md.
set -euo pipefail
archive=$(realpath "${0%/*}")/disks.tar.xz
folder=$(mktemp -d)
trap 'jobs -p | xargs -r kill; rm -rf "$folder"' EXIT
cd "$folder"
mkdir -p 1/a 1/b 2/a model

on() { objctl --socket "$1/objd.sock" --timeout 30000 "${@:2}"; }
start() {
  objd --config /dev/null --object-store-memory 16M --objects-max 1024 --huge-pages off \
    --local-fs-capacity-threshold 1 --spill-capacity 32M --pool off \
    --socket "$folder/$1/objd.sock" --node-id "$@" &
  on "$1" status --wait
}
# store NODE NAME OPTION...: the object's content is its name.
store() { printf %s "$2" | on "$1" put - --durable --name "${@:2}"; }

start 1 --listen 127.0.0.1:7481 --spill-directory "$folder/1/a,$folder/1/b"
first=$!
start 2 --listen 127.0.0.1:0 --directory 127.0.0.1:7482 --spill-directory "$folder/2/a"
second=$!

on 1 scope create lasting --lasting --quota 8M
on 1 scope create ended --lasting
for node in 1 2; do
  store $node "plain-$node"
  store $node "lasting-$node" --scope lasting
  store $node "ended-$node" --scope ended
  store $node "deleted-$node"
  on 1 rm "name:deleted-$node"
  printf %s "model/$node" > "model/$node"
done
on 1 scope end ended
on 2 put model  # the stop stores it
store 1 replicated --replicas 2
store 2 missed

kill "$second"
wait "$second"
on 1 rm name:missed
kill "$first"
wait "$first"
tar --create --xz --sparse --owner 0 --group 0 --numeric-owner --file "$archive" 1 2
