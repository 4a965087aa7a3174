#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# drain_test.sh -- objctl put --replicas and objctl drain, on three real nodes
#
# Usage: drain_test.sh OBJD OBJCTL
# shellcheck source=tests/tools/with_objd.sh
. "${0%/*}/with_objd.sh"

refuses() {
    local words=$1
    shift
    if "$@" > /dev/null 2> "$folder/complaint"; then fail "this succeeded: $*"; fi
    grep -q "$words" "$folder/complaint" || fail "no '$words' in: $(cat "$folder/complaint")"
}
is_draining() { on "$1" status | grep -q DRAINING; }

start_nodes "$objd" "$folder" 3 --config /dev/null --object-store-memory 8M --failure-domain rack-7 \
    --pull-bandwidth-prefetch 1M --transport "${OBJ_TEST_TRANSPORT:-auto}"
wait_for_nodes "$objctl"
head -c 100000 /dev/urandom > "$folder/small"
head -c 5000000 /dev/urandom > "$folder/large"

on 1 put --replicas 2 --name twice "$folder/small" > /dev/null
[ "$(on 3 where name:twice | grep -c primary)" -eq 2 ] || fail "the put has not two primary copies"
refuses 'only 3 nodes' on 1 --timeout 0 put --replicas 4 --name often "$folder/small"
if on 2 where name:often > /dev/null; then fail "a failed put left a copy"; fi

# The bandwidth limit makes this drain take seconds, so a signal can cancel it.
on 2 put --name large "$folder/large" > /dev/null
"$objctl" --socket "${node_sockets[1]}" drain 2> /dev/null &
drain=$!
wait_until "status does not show the drain" is_draining 2
refuses 'draining' on 2 put --name late "$folder/small"
on 1 nodes | grep -q 'draining .*domain rack-7' || fail "nodes shows no draining node with its domain"
kill -TERM "$drain"
if wait "$drain"; then fail "an interrupted drain succeeded"; fi
on 2 put --name late "$folder/small" > /dev/null

# No other node has room for the large object.
on 1 put --name large-1 "$folder/large" > /dev/null
on 3 put --name large-3 "$folder/large" > /dev/null
refuses 'no room' on 2 drain
on 1 contains name:large-1 > /dev/null || fail "the drain pushed out another node's object"
on 1 rm name:large name:large-1

# Node 1 may have handed its first replica on, while its large put waited for room.
on 1 put --replicas 2 --name last "$folder/small" > /dev/null
on 1 drain 2> "$folder/note" | grep -q 'can be stopped' || fail "the drain does not say that it is complete"
grep -q 'only directory' "$folder/note" || fail "the drain does not mention the directory"
on 1 metrics | grep -qx 'objd_cluster_draining 1' || fail "the metrics do not show the drain"
[ "$(on 3 where name:last | grep -c primary)" -eq 3 ] || fail "the other nodes lack a replica"
for node in 2 3; do
    on "$node" contains name:twice > /dev/null || fail "node $node lacks the first replica"
done
on 1 drain --cancel
on 1 put --name again "$folder/small" > /dev/null
