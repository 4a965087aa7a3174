#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The start of a node with a spill directory costs no more than in proportion to its arena. It runs
# in a guest with Linux 6.1 whose CPU time counts instructions, the kernel's too (ci/parts/start).
# Usage: linear_start_test.sh OBJD
set -euo pipefail
objd=$1
ulimit -l unlimited

instructions_of_start() {
  local folder pid line total=0 used thread
  folder=$(mktemp -d)
  mkdir "$folder/spill"
  mkfifo "$folder/log"
  "$objd" --config /dev/null --socket "$folder/socket" --spill-directory "$folder/spill" \
    --object-store-memory "$1" --objects-max 4096 --huge-pages transparent 2> "$folder/log" &
  pid=$!
  exec 3< "$folder/log"
  while read -r line <&3 && [[ $line != *event=ready* ]]; do echo "$line" >&2; done
  [[ $line == *event=ready* ]] || exit 1
  for thread in /proc/"$pid"/task/*; do
    read -r used _ < "$thread/schedstat"
    total=$((total + used))
  done
  kill -KILL "$pid"
  wait "$pid" 2> /dev/null || true
  echo "$total"
}

small=$(instructions_of_start 1G)
large=$(instructions_of_start 2G)
echo "instructions of a start: $small with 1 GiB, $large with 2 GiB"
((small > 0 && 10 * large <= 22 * small))
