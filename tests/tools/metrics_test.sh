#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# metrics_test.sh -- objctl metrics, on a real objd with a directory and storage
#
# metrics_test.py judges the text; this one makes it, and sees what is left when objd ends.
# Usage: metrics_test.sh OBJD OBJCTL
# shellcheck source=tests/tools/with_objd.sh
. "${0%/*}/with_objd.sh"

mkdir "$folder/one" "$folder/two"
start_objd "$objd" "$folder" --config /dev/null --object-store-memory 64M --listen 127.0.0.1:0 \
  --directory-listen 127.0.0.1:0 --spill-directory "$folder/one,$folder/two"
has_directory() { "$objctl" status --json | grep '"nodes_alive":1' > /dev/null; }
wait_until "there is no directory" has_directory
head -c 1000000 /dev/urandom > "$folder/bytes"
for name in pinned spilled; do "$objctl" put --name "$name" "$folder/bytes" > /dev/null; done
"$objctl" pin --owner test name:pinned
"$objctl" spill name:spilled

"$objctl" status --json > "$folder/before"
"$objctl" metrics --output "$folder/objd.prom"
"$objctl" status --json > "$folder/after"
python3 "${0%/*}/metrics_test.py" "$folder/before" "$folder/objd.prom" "$folder/after"

# What was true of an objd that is gone does not stay.
stop_objd || fail "objd ended with code $?"
status=0
"$objctl" metrics --output "$folder/objd.prom" 2> /dev/null || status=$?
[ "$status" -eq 3 ] || fail "metrics of no objd ends with $status"
[ "$(grep -v '^#' "$folder/objd.prom")" = 'objd_up 0' ] || fail "there is more than: objd_up 0"
