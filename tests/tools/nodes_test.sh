#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# nodes_test.sh -- objctl's commands for several nodes, on three real ones
#
# A private cluster on the loopback: what is put on one node is found, brought, pushed and deleted from the
# others; doctor notices when the directory dies.
# Usage: nodes_test.sh OBJD OBJCTL
# shellcheck source=tests/tools/with_objd.sh
. "${0%/*}/with_objd.sh"

copies() { on 1 where "$1" | grep -c "$2" || true; }
has_copies() { [ "$(copies "$1" sealed)" -eq "$2" ]; }

start_nodes "$objd" "$folder" 3 --config /dev/null --object-store-memory 64M --transport "${OBJ_TEST_TRANSPORT:-auto}"
wait_for_nodes "$objctl"
[ "$(on 2 nodes | grep -c 'this node$')" -eq 1 ] || fail "nodes marks not exactly one node as this one"

# One life of a daemon has one name, whoever is asked.
incarnation_in() { grep -o '"incarnation":"[0-9a-f]*"'; }
incarnation=$(on 1 status --json | incarnation_in || true)
[ "${#incarnation}" -eq 32 ] || fail "status has no incarnation of 16 hex digits: $incarnation"
on 2 nodes --json | incarnation_in | grep -qxF "$incarnation" || fail "nodes writes another incarnation than status"

# Found, and brought by a get.
head -c 5000000 /dev/urandom > "$folder/there"
on 1 put --no-progress --name got "$folder/there" > /dev/null
on 2 get --no-progress --timeout 20000 name:got "$folder/back"
cmp "$folder/there" "$folder/back" || fail "other bytes came to node 2"
wait_until "where does not show both copies" has_copies name:got 2
[ "$(copies name:got primary)" -eq 1 ] || fail "there is not exactly one primary copy"

on 2 where --json name:got | incarnation_in | grep -qxF "$incarnation" || fail "where writes another incarnation"

# Brought without a get: by the node that wants it, and by another one.
on 3 put --no-progress --name pushed "$folder/there" > /dev/null
on 1 prefetch name:pushed
wait_until "prefetch brought nothing" has_copies name:pushed 2
second=$(on 2 nodes --json | sed 's/.*"self":\([0-9]*\).*/\1/')
on 3 push name:pushed --node "$second"
wait_until "push brought nothing" has_copies name:pushed 3
on 2 contains name:pushed > /dev/null || fail "contains does not know on node 2 what where shows there"
if on 3 push name:pushed --node 4294967295 2> "$folder/complaint"; then fail "a node that is not there was pushed to"; fi
grep -q 'objctl nodes' "$folder/complaint" || fail "push does not say where nodes are listed"
on 1 transfers | grep -q '^0 transfers' || fail "transfers go on after all is here"

# Gone everywhere.
on 2 rm name:got
if on 1 where name:got > "$folder/where"; then fail "where says yes to an object that no node has"; fi
grep -q 'on no node' "$folder/where" || fail "where does not say that no node has it"

# Doctor on a healthy node, and when the directory dies.
on 3 doctor > "$folder/healthy" || fail "doctor finds a problem: $(cat "$folder/healthy")"
kill -KILL "${node_pids[0]}"
wait "${node_pids[0]}" || true
node_pids[0]=''
directory_is_missed() { ! on 3 doctor > "$folder/sick"; }
wait_until "doctor does not notice that the directory is gone" directory_is_missed
grep -q '^PROBLEM  directory ' "$folder/sick" || fail "another problem: $(cat "$folder/sick")"
grep -q 'mend: start the objd ' "$folder/sick" || fail "doctor does not say what mends it"
# Nobody knows who else may have it: that is not "not found".
if on 3 get --json name:elsewhere 2> "$folder/complaint"; then fail "get finds what was never put"; fi
grep -q 'get name:elsewhere: .*OBJ_E\(TIMEOUT\|UNAVAILABLE\)' "$folder/complaint" || fail "without a directory, get says $(cat "$folder/complaint")"
stop_nodes || fail "a node ended with code $?"
