#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# service_test.sh -- one machine, several users: who finds which objd, and whom nobody is fooled by
#
# The users are numbers, and /etc, /run and /tmp are this test's own. Needs root, and CAP_SYS_ADMIN.
# Usage: service_test.sh BUILD_FOLDER UNIT
set -euo pipefail

if ! unshare --mount true 2> /dev/null; then
  echo "needs CAP_SYS_ADMIN, to have a /run and /tmp of its own"
  exit 77
fi
if [ "${1:-}" != --apart ]; then exec unshare --mount "$0" --apart "$@"; fi
build=$2 unit=$3

service=64001 member=64002 stranger=64003 impostor=64004
pids=()
finish() {
  if [ ${#pids[@]} -gt 0 ]; then kill -KILL "${pids[@]}" 2> /dev/null || true; fi
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# The programs stay within reach of users who may not enter the folder that the build is in.
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/build /run/logs
mount --bind "$build" /run/build
environment=$(sed -n 's/^Environment=//p' "$unit")
mount -t tmpfs -o mode=1777 tmpfs /tmp
cp -a /etc /run/etc
rm -rf /run/etc/objd
mount --bind /run/etc /etc
cd /
objd=/run/build/tools/objd/objd
objctl=/run/build/tools/objctl/objctl
small=(--object-store-memory 2M --objects-max 64 --huge-pages off)

fail() {
  echo "FAILED: $*"
  tail -n 5 /run/logs/*
  exit 1
}
# as USER GROUPS [NAME=VALUE]... PROGRAM ARGUMENT...
as() {
  local user=$1 groups=$2
  shift 2
  exec setpriv --reuid "$user" --regid "$user" --groups "$groups" \
    env -u OBJD_SOCKET -u XDG_RUNTIME_DIR -u TMPDIR "$@"
}
# start NAME ARGUMENT...: an objd as `as` runs it; returns when it is ready.
start() {
  local log=/run/logs/$1
  shift
  as "$@" "${small[@]}" > "$log" 2>&1 &
  pids+=($!)
  for _ in $(seq 300); do
    if grep -q 'event=ready' "$log"; then return 0; fi
    kill -0 "${pids[-1]}" 2> /dev/null || break
    sleep 0.1
  done
  fail "objd did not become ready"
}
stop() {
  kill -TERM "${pids[-1]}"
  wait "${pids[-1]}" || fail "objd ended with $?"
  unset 'pids[-1]'
}
# refused USER WORDS PROGRAM ARGUMENT...: it fails, and says why.
refused() {
  local user=$1 words=$2 said
  shift 2
  if said=$( (as "$user" "$user" "$@") 2>&1); then fail "user $user was let in: $*"; fi
  grep -qF "$words" <<< "$said" || fail "'$words' is not in: $said"
}

# Root's first daemon makes its secret in the folder in which those of all users look for objd.conf.
usual_umask=$(umask)
umask 077
start root 0 0 -u XDG_CONFIG_HOME "$objd" --socket /run/root.sock --listen 127.0.0.1:0 --state-directory /run/state
stop
umask "$usual_umask"
refused $stranger "Permission denied" env LC_ALL=C cat /etc/objd/secret

# As the unit has it: RuntimeDirectory, Environment, and a user who is not root.
install -d -m 755 -o $service -g $service /run/objd
start service $service $service "$environment" "$objd"

(as $member $service "$objctl" put /etc/hostname --name greeting) > /dev/null || fail "a member of the group is not let in"
(as 0 0 "$objctl" get name:greeting) | cmp - /etc/hostname || fail "root got something else"
refused $stranger "says how to get in" "$objctl" ls

# One's own comes first.
start own $member $service "$objd"
[ "$(stat -c '%a %u' /tmp/objd-$member)" = "700 $member" ] || fail "others get into the folder of a user's own objd"
if (as $member $service "$objctl" get name:greeting --timeout 0) > /dev/null 2>&1; then fail "a user's own objd was not found"; fi
stop
(as $member $service "$objctl" get name:greeting) | cmp - /etc/hostname || fail "the machine's objd was not found again"

# In /tmp whoever comes first has the folder.
install -d -m 755 -o $impostor -g $impostor /tmp/objd-$stranger
start impostor $impostor $impostor "$objd" --socket /tmp/objd-$stranger/objd.sock --socket-mode 0666
refused $stranger "user $impostor" "$objctl" ls
refused $stranger "belongs to user $impostor" "$objd" "${small[@]}"
(as $stranger $stranger "$objctl" --socket /tmp/objd-$stranger/objd.sock ls) > /dev/null || fail "the case is not met: that objd does not work"
stop
stop
echo "service: ok"
