#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# ipv6_test.sh -- two nodes that call each other by IPv6, on an interface that has IPv4 as well
#
# In a network namespace of its own. Needs CAP_SYS_ADMIN.
# Usage: ipv6_test.sh OBJD OBJCTL
if ! unshare --net --mount true 2> /dev/null; then
  echo "needs CAP_SYS_ADMIN, to make a network namespace"
  exit 77
fi
if [ "${3:-}" != apart ]; then exec unshare --net --mount "$0" "$1" "$2" apart; fi
# shellcheck source=tests/tools/with_objd.sh
. "${0%/*}/with_objd.sh"

mount -t sysfs sysfs /sys  # UCX looks there for interfaces
ip link add one type veth peer name other
ip address add 10.77.0.7/24 dev one
ip address add fd00::7/64 dev one nodad
ip link set lo up
ip link set other up
ip link set one up

flags=(--config /dev/null --object-store-memory 64M --huge-pages off --same-host off
  --transport "${OBJ_TEST_TRANSPORT:-ucx}")
mkdir "$folder/one" "$folder/two"
start_objd "$objd" "$folder/one" "${flags[@]}" --listen '[fd00::7]:7461'
node_pids=("$objd_pid") node_sockets=("$OBJD_SOCKET")
start_objd "$objd" "$folder/two" "${flags[@]}" --listen '[fd00::7]:0' --directory '[fd00::7]:7462'
node_pids+=("$objd_pid") node_sockets+=("$OBJD_SOCKET")
objd_pid=
wait_for_nodes "$objctl"

head -c 3000000 /dev/urandom > "$folder/there"
on 1 put --name object "$folder/there" > /dev/null
on 2 get --timeout 20000 name:object "$folder/back"
cmp "$folder/there" "$folder/back" || fail "other bytes came over IPv6"
stop_nodes || fail "a node ended with code $?"

# What cannot work is refused in words: UCX would write past its memory.
if said=$("$objd" "${flags[@]}" --socket "$folder/s" --listen '[::1]:0' --directory '[::1]:1' 2>&1); then
  fail "objd listens on the IPv6 loopback"
fi
grep -q '127\.0\.0\.1' <<< "$said" || fail "there is no mend in: $said"
